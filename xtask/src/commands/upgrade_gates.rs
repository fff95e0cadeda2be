//! `cargo xtask campaign upgrade-gates`: clusters with a problem that stands in the way of an upgrade. The problem must be
//! reported before anything changes.

use std::fmt::Write as _;
use std::process::ExitCode;

use dev::components;

use super::test::expect;
use super::upgrade_faults::stage::{End, Stage};
use super::{BUILD, DEFAULT_VERSION, build, open_lab};
use crate::arguments::{Arguments, Flag};
use crate::documents::results::{WRITE, publish};
use crate::error::Error;
use crate::progress::Progress;

pub const FLAGS: &[Flag] = &[
    WRITE,
    Flag { name: "--only", value: Some("NAME"), help: "only the cases whose names contain this" },
    BUILD,
];

const FROM: &str = upstream::PREVIOUS;

/// Whether the upgrade starts despite the problem.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Verdict {
    /// The upgrade is refused, and `plan` predicts that.
    Refused,
    /// The upgrade is refused, but only after trying something that `plan` does not try.
    Tried,
    /// The upgrade goes ahead after a warning.
    Told,
}

/// A problem that stands in the way of an upgrade.
struct Case {
    name: &'static str,
    /// The script that causes the problem.
    inject: &'static str,
    /// The script that removes the problem.
    repair: &'static str,
    /// The target version.
    version: &'static str,
    verdict: Verdict,
    /// Text that the output must contain.
    says: &'static [&'static str],
}

const fn case(
    name: &'static str,
    inject: &'static str,
    repair: &'static str,
    verdict: Verdict,
    says: &'static [&'static str],
) -> Case {
    Case { name, inject, repair, version: DEFAULT_VERSION, verdict, says }
}

const ENVIRONMENT: &str = "export KUBECONFIG=/etc/kubernetes/admin.conf ETCDCTL_CACERT=/etc/kubernetes/pki/etcd/ca.crt \
    ETCDCTL_CERT=/etc/kubernetes/pki/etcd/server.crt ETCDCTL_KEY=/etc/kubernetes/pki/etcd/server.key";
const NO_EFFECT: &str = "true";

/// Fills etcd's database up to its limit, and waits until the API server reads from the restarted etcd.
pub const RAISE_ALARM: &str = "sed -i 's/^    - etcd$/&\\n    - --quota-backend-bytes=1000000/' /etc/kubernetes/manifests/etcd.yaml && \
    until etcdctl alarm list | grep NOSPACE; do head -c 700000 /dev/zero | tr '\\0' x | etcdctl put x; sleep 1; done >&2 && \
    until kubectl --kubeconfig /etc/kubernetes/admin.conf --request-timeout 5s get deployments -A; do sleep 1; done >&2";
/// Frees the space and disarms the alarm.
pub const LOWER_ALARM: &str = "sed -i '/quota-backend-bytes/d' /etc/kubernetes/manifests/etcd.yaml && sleep 3; until etcdctl del x && etcdctl alarm disarm; do sleep 1; done; \
         until kubectl get --raw /readyz && [ -z \"$(etcdctl alarm list)\" ]; do sleep 1; done";

const CASES: &[Case] = &[
    case(
        "a manifest was edited by hand",
        "sed -i 's/^    - kube-scheduler$/&\\n    - --v=2/' /etc/kubernetes/manifests/kube-scheduler.yaml",
        "sed -i '/^    - --v=2$/d' /etc/kubernetes/manifests/kube-scheduler.yaml",
        Verdict::Refused,
        &["ManifestEdits", "kube-scheduler.yaml", "--v=2", "--manifest-edits=keep"],
    ),
    case(
        "the cluster configuration has a flag that the new version has removed",
        "kubectl -n kube-system get configmap kubeadm-config -o yaml >/root/kept.yaml && \
         sed 's/^    scheduler: {}$/    scheduler:\\n      extraArgs:\\n      - {name: gone, value: \"1\"}/' /root/kept.yaml | kubectl replace -f -",
        "kubectl replace --force -f /root/kept.yaml",
        Verdict::Refused,
        &["ComponentArguments", "scheduler.extraArgs has the argument gone"],
    ),
    case(
        "the kubelet configuration has a feature gate that the new kubelet does not know",
        "kubectl -n kube-system get configmap kubelet-config -o yaml >/root/kept.yaml && \
         sed 's/^    kind: KubeletConfiguration$/&\\n    featureGates: {SidecarContainers: true}/' /root/kept.yaml | kubectl replace -f -",
        "kubectl replace --force -f /root/kept.yaml",
        Verdict::Refused,
        &["FeatureGates", "SidecarContainers=true", "kubelet-config"],
    ),
    case(
        "stored objects belong to an API that the new version cannot read",
        "sed -i 's/^    - kube-apiserver$/&\\n    - --runtime-config=scheduling.k8s.io\\/v1alpha2=true\\n    - --feature-gates=GenericWorkload=true/' \
         /etc/kubernetes/manifests/kube-apiserver.yaml && until kubectl get --raw /apis/scheduling.k8s.io/v1alpha2; do sleep 1; done && \
         kubectl create -f - <<EOF\n\
         {apiVersion: scheduling.k8s.io/v1alpha2, kind: PodGroup, metadata: {name: old, namespace: default}, spec: {schedulingPolicy: {basic: {}}}}\nEOF",
        "kubectl delete podgroups.v1alpha2.scheduling.k8s.io -A --all --wait=false && \
         kubectl patch podgroups.v1alpha2.scheduling.k8s.io old --type merge --patch '{\"metadata\":{\"finalizers\":null}}'; \
         sed -i '/runtime-config=scheduling/d; /GenericWorkload=true/d' /etc/kubernetes/manifests/kube-apiserver.yaml && \
         while kubectl get --raw /apis/scheduling.k8s.io/v1alpha2; do sleep 1; done; until kubectl get --raw /readyz; do sleep 1; done",
        Verdict::Refused,
        &["StoredObjects", "podgroups of scheduling.k8s.io/v1alpha2", "kubectl delete"],
    ),
    case(
        "a webhook with failurePolicy Fail does not respond",
        "kubectl create -f - <<EOF\n\
         {apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingWebhookConfiguration, metadata: {name: gone}, webhooks: [{name: gone.example.com, \
         admissionReviewVersions: [v1], sideEffects: None, clientConfig: {service: {namespace: default, name: gone}}, \
         rules: [{apiGroups: [apps], apiVersions: ['*'], operations: ['*'], resources: [daemonsets]}]}]}\nEOF",
        "kubectl delete validatingwebhookconfiguration gone",
        Verdict::Refused,
        &["Webhooks", "gone.example.com", "default/gone"],
    ),
    case(
        "a PodDisruptionBudget allows no eviction",
        "kubectl -n kube-system create poddisruptionbudget all --selector k8s-app=kube-dns --min-available 100% && \
         until [ \"$(kubectl -n kube-system get poddisruptionbudget all -o jsonpath={.status.expectedPods})\" -gt 0 ]; do sleep 0.5; done",
        "kubectl -n kube-system delete poddisruptionbudget all",
        Verdict::Told,
        &["PodDisruptionBudgets", "kube-system/all"],
    ),
    case(
        "the new etcd version cannot follow the running one",
        "kubectl -n kube-system get configmap kubeadm-config -o yaml >/root/kept.yaml && \
         sed 's/^        dataDir: .*/&\\n        imageTag: 3.9.0-0/' /root/kept.yaml | kubectl replace -f -",
        "kubectl replace --force -f /root/kept.yaml",
        Verdict::Refused,
        &["EtcdVersion", "3.9.0"],
    ),
    case(
        "the machine of an etcd learner does not exist",
        "etcdctl member add ghost --learner --peer-urls https://10.255.255.1:2380",
        "etcdctl member remove $(etcdctl member list | sed -n 's/, unstarted.*//p')",
        Verdict::Told,
        &["EtcdMembers", "10.255.255.1"],
    ),
    case("etcd has raised an alarm", RAISE_ALARM, LOWER_ALARM, Verdict::Refused, &["EtcdAlarms", "NOSPACE"]),
    case(
        "an image cannot be pulled",
        concat!(
            "ctr -n k8s.io images tag registry.k8s.io/kube-scheduler:",
            upstream::newest!(),
            " docker.io/library/kept:1 && ctr -n k8s.io images rm registry.k8s.io/kube-scheduler:",
            upstream::newest!()
        ),
        concat!(
            "ctr -n k8s.io images tag docker.io/library/kept:1 registry.k8s.io/kube-scheduler:",
            upstream::newest!(),
            " && ctr -n k8s.io images rm docker.io/library/kept:1"
        ),
        Verdict::Tried,
        &["ImagePull", concat!("kube-scheduler:", upstream::newest!())],
    ),
    case(
        "a kubelet is newer than the new version",
        "kubectl create -f - <<EOF\n{apiVersion: v1, kind: Node, metadata: {name: newer}}\nEOF\n\
         kubectl patch node newer --subresource status --patch '{\"status\":{\"nodeInfo\":{\"kubeletVersion\":\"v1.38.0\",\"architecture\":\"\",\
         \"bootID\":\"\",\"containerRuntimeVersion\":\"\",\"kernelVersion\":\"\",\"kubeProxyVersion\":\"\",\"machineID\":\"\",\"operatingSystem\":\"\",\
         \"osImage\":\"\",\"systemUUID\":\"\"}}}'",
        "kubectl delete node newer",
        Verdict::Refused,
        &["Nodes", "newer is v1.38.0"],
    ),
    Case {
        version: "v1.38.0",
        ..case("the upgrade would skip a minor version", NO_EFFECT, NO_EFFECT, Verdict::Refused, &["v1.38.0"])
    },
    Case {
        version: "v1.35.4",
        ..case(
            "the version is a minor version older, and its release does not know the running CoreDNS",
            NO_EFFECT,
            NO_EFFECT,
            Verdict::Refused,
            &["CoreDNSMigration"],
        )
    },
    case(
        "the Corefile has a plugin that CoreDNS does not know",
        "kubectl -n kube-system get configmap coredns -o yaml >/root/kept.yaml && \
         sed 's/^        errors$/&\\n        nonsense/' /root/kept.yaml | kubectl replace -f -",
        "kubectl replace --force -f /root/kept.yaml",
        Verdict::Refused,
        &["CoreDNSUnsupportedPlugins", "nonsense"],
    ),
    case(
        "a node is not Ready",
        "kubectl create -f - <<EOF\n{apiVersion: v1, kind: Node, metadata: {name: away}}\nEOF\n",
        "kubectl delete node away",
        Verdict::Told,
        &["Nodes", "node away is not Ready"],
    ),
    case(
        "the disk has too little free space",
        "mkdir -p /etc/kubernetes/tmp && mount -t tmpfs -o size=1m tmpfs /etc/kubernetes/tmp",
        "umount /etc/kubernetes/tmp",
        Verdict::Refused,
        &["DiskSpace", "/etc/kubernetes/tmp"],
    ),
];

/// Prints a fingerprint of the files that change when an upgrade begins.
const TOUCHED: &str = "cat /etc/kubernetes/manifests/*.yaml /var/lib/kubelet/config.yaml /etc/kubernetes/*.conf \
    /etc/kubernetes/pki/*.crt | sha256sum; ls /etc/kubernetes";

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    arguments.check_only(|only| CASES.iter().any(|case| case.name.contains(only)))?;
    let progress = Progress::begin();
    let tell = |line: &str| progress.tell(line);
    let lab = open_lab()?;
    let earlier = components::ensure(&lab.dirs().cache, FROM, &mut &progress)?;
    let later = components::ensure(&lab.dirs().cache, DEFAULT_VERSION, &mut &progress)?;
    let program = build::chosen(&arguments)?;
    let mut stage = Stage::new(&lab, &earlier, &later, &program)?;
    let mut body = format!(
        "A cluster of {FROM} has one problem at a time, and `kubewright upgrade plan` and `apply` are run. Where the upgrade is refused, manifests, \
         certificates, kubeconfigs and the kubelet's configuration have not changed.\n\n| problem | the upgrade |\n|---|---|\n"
    );
    let only = arguments.text("--only").unwrap_or_default();
    for case in CASES.iter().filter(|case| case.name.contains(only)) {
        stage.shell(&prepared(case.inject))?;
        let said = match case.verdict {
            Verdict::Refused => vec![plan(&stage, case)?, refuse(&stage, case)?],
            Verdict::Tried => vec![refuse(&stage, case)?],
            Verdict::Told => vec![plan(&stage, case)?],
        };
        for said in &said {
            expect(case.name, case.says.iter().all(|words| said.contains(words)), said)?;
        }
        stage.shell(&prepared(case.repair))?;
        stage.settle(End::Earlier)?;
        let what = if case.verdict == Verdict::Told { "warns first, and goes ahead" } else { "refused" };
        tell(&format!("{}: {what}", case.name));
        let _ = writeln!(body, "| {} | {what} |", case.name);
    }

    publish(&arguments, "upgrade-gates", "Problems found before anything changes", &body)?;
    Ok(ExitCode::SUCCESS)
}

fn prepared(line: &str) -> String {
    format!("{ENVIRONMENT}\n{line}")
}

/// Runs `plan`, which changes nothing, checks its verdict and returns its output.
fn plan(stage: &Stage<'_>, case: &Case) -> Result<String, Error> {
    let text = stage.plan(case.version)?.both();
    let is_free = text.contains("Nothing blocks the upgrade");
    expect("`plan` knows whether the upgrade begins", is_free == (case.verdict == Verdict::Told), &text)?;
    Ok(text)
}

fn refuse(stage: &Stage<'_>, case: &Case) -> Result<String, Error> {
    let before = stage.shell(TOUCHED)?.text();
    let output = stage.upgrade_to(case.version)?;
    let text = output.both();
    expect("the upgrade is refused", !output.success(), &text)?;
    let after = stage.shell(TOUCHED)?.text();
    expect("nothing was touched", before == after, &format!("{before}\n{after}"))?;
    Ok(text)
}
