//! A cluster that is several minor versions behind gets one after the other.

use cluster::api::version::KubernetesVersion;
use fleet::file::{Bundle, ClusterFile};
use fleet::plan::oldest;
use host::Code;
use kubeadm::actions::bundled::manifest;

use super::{Command, Failure, connect, waits};

/// The files that the hosts are to follow, one after the other. The last one is that of the user.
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
    let stage = |version: String, bundle: &Bundle| ClusterFile {
        kubernetes_version: version,
        bundle: Some(bundle.clone()),
        ..file.clone()
    };
    let ahead = between.into_iter().filter(|(version, ..)| is_ahead(version));
    Ok(ahead.map(|(_, version, bundle)| stage(version, bundle)).chain([file.clone()]).collect())
}
