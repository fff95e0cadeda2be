//! Splits an upgrade across several minor versions into one stage for each version.

use cluster::api::version::KubernetesVersion;
use cluster::release::Release;
use fleet::file::{Bundles, ClusterFile, State};
use fleet::hosts::Arrival;
use fleet::plan::{FleetState, minor_versions_before, oldest};
use host::Code;
use kubeadm::actions::bundled::manifest;

use super::{Command, Failure, connect, usage, waits};

/// The way to the user's cluster file.
pub(super) struct Stages<'f> {
    /// The cluster files to apply before it, in order.
    pub before: Vec<ClusterFile>,
    /// The connections for the user's file, if they are open and no stage comes before it.
    pub arrival: Option<Arrival<'f>>,
}

/// Finds the stages: those of the named bundles, or else one for each minor version that the nodes would leave out.
pub(super) fn stages<'f>(command: &Command<'_>, file: &'f ClusterFile) -> Result<Stages<'f>, Failure> {
    if !file.bundle.0.is_empty() || !file.upgrade_through.is_empty() {
        return Ok(Stages { before: of_bundles(command, file)?, arrival: None });
    }
    let arrival = connect(command, file)?;
    let target = file.kubernetes_version.parse().map_or(0, |version: KubernetesVersion| version.minor);
    let mut before = Vec::new();
    for (minor, begun) in minor_versions_before(&arrival.hosts, target) {
        let known = &Release::nearest(minor).version;
        if known.minor != minor {
            let message = format!(
                "the upgrade to {} leads through v1.{minor}, which is not supported",
                file.kubernetes_version
            );
            return Err(usage(message, "see which versions this release supports: kubewright version"));
        }
        let offered = || arrival.newest_package(minor).map_err(|e| Failure::of(&e));
        let version = begun.map_or_else(offered, |begun| Ok(Some(begun)))?.unwrap_or_else(|| known.clone());
        before.push(ClusterFile {
            kubernetes_version: format!("v{version}"),
            manifests: None,
            ..file.clone()
        });
    }
    Ok(Stages { arrival: before.is_empty().then_some(arrival), before })
}

fn of_bundles(command: &Command<'_>, file: &ClusterFile) -> Result<Vec<ClusterFile>, Failure> {
    let target: Option<KubernetesVersion> = file.kubernetes_version.parse().ok();
    let mut between = Vec::new();
    for bundle in &file.upgrade_through {
        let version =
            manifest(command.context.host, &bundle.path).map_err(|e| Failure::of(&e))?.kubernetes_version;
        let parsed: Option<KubernetesVersion> = version.parse().ok();
        let Some((parsed, _)) = parsed.zip(target.as_ref()).filter(|(found, to)| found.minor < to.minor)
        else {
            let message = format!("{} in upgradeThrough has Kubernetes {version}", bundle.name);
            let help = format!("name bundles of minor versions before {}", file.kubernetes_version);
            return Err(Failure::invalid(Code("cluster.usage"), message, Some(help)));
        };
        between.push((parsed, version, bundle));
    }
    if between.is_empty() {
        return Ok(Vec::new());
    }
    between.sort_by(|(a, ..), (b, ..)| a.precedence(b));
    let (_, seen) = connect(command, file)?.complete(waits).map_err(|e| Failure::of(&e))?;
    let is_ahead =
        |version: &KubernetesVersion| oldest(&seen.hosts).is_some_and(|it| it.minor < version.minor);
    let mut stages: Vec<ClusterFile> = Vec::new();
    for (_, version, bundle) in between.into_iter().filter(|(version, ..)| is_ahead(version)) {
        match stages.last_mut().filter(|stage| stage.kubernetes_version == version) {
            Some(stage) => stage.bundle.0.push(bundle.clone()),
            None => stages.push(ClusterFile {
                kubernetes_version: version,
                bundle: Bundles(vec![bundle.clone()]),
                manifests: None,
                ..file.clone()
            }),
        }
    }
    if !stages.is_empty() {
        stages
            .iter()
            .chain([file])
            .filter(|stage| !stage.bundle.0.is_empty())
            .try_for_each(|stage| require_bundles(stage, &seen))?;
    }
    Ok(stages)
}

/// Fails before the first stage if a host has no bundle for one of the stages.
fn require_bundles(stage: &ClusterFile, seen: &FleetState) -> Result<(), Failure> {
    for host in stage.hosts.iter().filter(|host| host.state == State::Present) {
        if let Some(processor) = seen.processors.get(&host.name)
            && stage.bundle.for_processor(processor).is_none()
        {
            let version = &stage.kubernetes_version;
            let message = format!(
                "the file names no bundle of {version} for {processor}, the architecture of {}",
                host.name
            );
            let help = format!(
                "create one on such a machine, and add it: kubewright bundle create --kubernetes-version {version}"
            );
            return Err(Failure::invalid(Code("cluster.usage"), message, Some(help)));
        }
    }
    Ok(())
}
