//! Splits an upgrade across several minor versions into one stage for each version.

use cluster::api::version::KubernetesVersion;
use fleet::file::{Bundles, ClusterFile, State};
use fleet::plan::{FleetState, oldest};
use host::Code;
use kubeadm::actions::bundled::manifest;

use super::{Command, Failure, connect, waits};

/// Returns the cluster files to apply, in order. The last one is the user's own.
pub(super) fn stages(command: &Command<'_>, file: &ClusterFile) -> Result<Vec<ClusterFile>, Failure> {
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
        return Ok(vec![file.clone()]);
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
                ..file.clone()
            }),
        }
    }
    stages.push(file.clone());
    if stages.len() > 1 {
        stages.iter().try_for_each(|stage| require_bundles(stage, &seen))?;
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
                "the file names no bundle of {version} for {processor}, the processor of {}",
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
