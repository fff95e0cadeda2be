//! `cargo xtask campaign multi-version-upgrade`: upgrades a cluster over several minor versions with `cluster apply`, while a client writes.

use std::process::ExitCode;
use std::time::Instant;

use super::trial::{ClusterSpec, Listed, Trial, attempt};
use crate::arguments::{Arguments, Flag};
use crate::commands::test::expect;
use crate::commands::writer::{Reads, Writer};
use crate::commands::{BUILD, Ground, build};
use crate::error::Error;
use crate::fixture::ensure_bundle;

const RELEASES: Flag = Flag {
    name: "--releases",
    value: Some("VERSION,..."),
    help: "one minor version after the other (default: the three newest)",
};
const CONTROL_PLANES: Flag = Flag {
    name: "--control-planes",
    value: Some("N"),
    help: "how many control-plane nodes there are (default: 3)",
};
const WORKERS: Flag =
    Flag { name: "--workers", value: Some("N"), help: "how many workers there are (default: 4)" };
pub const FLAGS: &[Flag] = &[BUILD, RELEASES, CONTROL_PLANES, WORKERS];

const NAME: &str = "cluster-upgrade";
/// Prints the version of each kubelet.
const VERSIONS: &str = "kubectl get nodes --output jsonpath='{range .items[*]}{.metadata.name}={.status.nodeInfo.kubeletVersion}{\"\\n\"}{end}'";
/// Creates a Pod on the first worker, with a PodDisruptionBudget that forbids its eviction.
pub const GUARDED: &str = r#"set -e
version=$(kubectl get node w1 --output jsonpath={.status.nodeInfo.kubeletVersion})
image=$(kubeadm config images list --kubernetes-version "$version" | grep /pause:)
kubectl create deployment guarded --image="$image" --replicas=0
kubectl patch deployment guarded --patch '{"spec":{"replicas":1,"template":{"spec":{"nodeSelector":{"kubernetes.io/hostname":"w1"}}}}}'
kubectl rollout status deployment guarded --timeout=120s
# With a Pod that finds no node, the budget is only exhausted for now, so no plan is refused for it.
kubectl run waiting --image="$image" --labels=app=guarded --overrides='{"spec":{"nodeSelector":{"no":"node"}}}'
kubectl create poddisruptionbudget guarded --selector=app=guarded --min-available=1"#;
/// Sets sizes of the add-ons, as a resizer and an administrator would.
const RESIZE: &str = r#"set -e
kubectl -n kube-system set resources deployment coredns --limits memory=340Mi --field-manager resizer
kubectl -n kube-system patch daemonset kube-proxy --patch '{"spec":{"updateStrategy":{"rollingUpdate":{"maxUnavailable":2}}}}'"#;
/// Prints those sizes.
const SIZES: &str = "kubectl -n kube-system get deployment/coredns daemonset/kube-proxy \
    --output jsonpath='{.items[0].spec.template.spec.containers[0].resources.limits.memory} \
    {.items[1].spec.updateStrategy.rollingUpdate.maxUnavailable}'";
/// The exit status of a `cluster apply` that has left some hosts unchanged.
const PARTLY: i32 = 10;

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let Ground { progress, lab, set } = Ground::prepare(&arguments)?;
    let program = build::chosen(&arguments)?;
    let mut newest: Vec<String> = dev::components::releases().take(3).collect();
    newest.reverse();
    let newest = newest.join(",");
    let releases = arguments.text(RELEASES.name).unwrap_or(&newest).split(',');
    let bundles = releases.map(|version| Ok((version.to_owned(), ensure_bundle(&program, version, &[])?)));
    let bundles = bundles.collect::<Result<Vec<_>, Error>>()?;
    let [(first, bundle), between @ .., (last, newest)] = bundles.as_slice() else {
        return Err(Error::NoValue { flag: RELEASES.name });
    };
    let wanted = ClusterSpec { version: first.clone(), bundle: bundle.clone(), ..ClusterSpec::default() };
    let size = (NAME, arguments.number(CONTROL_PLANES.name, 3)?, arguments.number(WORKERS.name, 4)?);
    let mut trial = Trial::begin(&lab, &set.rootfs, &progress, (program, wanted), size)?;
    trial.describe(|_| Listed::Present)?;
    trial.apply("all hosts become a cluster", "All hosts match the file")?;
    trial.on_first("a ConfigMap for the client", "kubectl create configmap clock")?;
    let (Some(cp1), Some(client)) = (trial.machines.first(), trial.machines.last()) else {
        return Ok(ExitCode::FAILURE);
    };
    let mut writer = Writer::begin_on(client, cp1, "", Reads::Each)?;

    trial.wanted = ClusterSpec {
        version: last.clone(),
        bundle: newest.clone(),
        through: between.iter().map(|(_, file)| file.clone()).collect(),
        further: "drain: {timeout: 30s}\n",
        ..ClusterSpec::default()
    };
    trial.describe(|_| Listed::Present)?;
    trial.on_first("others resize the add-ons", RESIZE)?;
    trial.on_first("a Pod that a disruption budget protects", GUARDED)?;
    let begin = Instant::now();
    let (status, said) = attempt(&mut trial.command())?;
    progress.tell(&format!("all but one node are upgraded: {:.1} s", begin.elapsed().as_secs_f64()));
    let reason = said.lines().rfind(|line| line.contains("w1") && line.contains("guarded"));
    expect("the budget is named", status == Some(PARTLY) && reason.is_some(), &said)?;
    progress.tell(reason.unwrap_or_default().trim());
    trial.on_first("the budget goes", "kubectl delete poddisruptionbudget guarded")?;
    trial.apply(&format!("from {first} to {last}"), "All hosts match the file")?;
    let writes = writer.stop()?;
    progress.tell(&format!(
        "{} writes; the longest time without one: {:.1} s",
        writes.acknowledged,
        writes.outage.as_secs_f64()
    ));
    // An API server that has just started refuses requests until it has loaded the roles.
    let is_early = |status: &String| status == "403";
    expect("no write is refused for good", writes.refused.iter().all(is_early), &writes.refused.join(" "))?;
    let versions = trial.on_first("the versions", VERSIONS)?;
    let is_new = |line: &str| line.ends_with(&format!("={last}"));
    expect("all nodes have the newest version", versions.lines().all(is_new), &versions)?;
    let sizes = trial.on_first("the sizes of the add-ons", SIZES)?;
    expect("the add-ons keep their sizes", sizes.trim() == "340Mi 2", &sizes)?;
    trial.nothing_to_do()?;
    trial.end()?;
    Ok(ExitCode::SUCCESS)
}
