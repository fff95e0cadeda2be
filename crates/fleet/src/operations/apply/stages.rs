//! Splits an upgrade across several minor versions into one stage for each version.

use cluster::api::version::KubernetesVersion;
use cluster::release::Release;
use kubeadm::actions::bundled::manifest;

use super::{Convergence, Operator};
use crate::FleetError;
use crate::connection::hosts::{Arrival, Fleet};
use crate::file::{Bundles, ClusterFile, State};
use crate::observed::FleetState;
use crate::plan::minor_versions_before;

/// The way to the user's cluster file.
pub(super) struct Stages<'f> {
    /// The cluster files to apply before the user's, in order.
    before: Vec<ClusterFile>,
    last: &'f ClusterFile,
}

impl Stages<'_> {
    /// The file of each stage, with the Kubernetes versions of the stages after it.
    pub(super) fn iter(&self) -> impl Iterator<Item = (&ClusterFile, Vec<String>)> {
        let files = || self.before.iter().chain([self.last]);
        let versions = move || files().map(|file| file.kubernetes_version.clone());
        files().enumerate().map(move |(number, file)| (file, versions().skip(number + 1).collect()))
    }
}

impl<O: Operator> Convergence<'_, O> {
    /// Finds the stages: those of the named bundles, or else one for each minor version that the nodes would leave out. Also returns the
    /// connections for the user's file, if they are open. They serve the first stage.
    pub(super) fn stages<'f>(
        &self,
        file: &'f ClusterFile,
    ) -> Result<(Stages<'f>, Option<Arrival<'f>>), O::Error> {
        if !file.bundle.0.is_empty() || !file.upgrade_through.is_empty() {
            return self.stages_of_bundles(file);
        }
        let arrival = self.connect(file, None, &FleetState::default())?;
        Ok((Stages { before: stages_of_minor_versions(&arrival)?, last: file }, Some(arrival)))
    }

    fn stages_of_bundles<'f>(
        &self,
        file: &'f ClusterFile,
    ) -> Result<(Stages<'f>, Option<Arrival<'f>>), O::Error> {
        let target: Option<KubernetesVersion> = file.kubernetes_version.parse().ok();
        let mut between = Vec::new();
        for bundle in &file.upgrade_through {
            let version =
                manifest(self.context.host, &bundle.path).map_err(FleetError::Bundle)?.kubernetes_version;
            let parsed: Option<KubernetesVersion> = version.parse().ok();
            let Some((parsed, _)) = parsed.zip(target.as_ref()).filter(|(found, to)| found.minor < to.minor)
            else {
                let reason = format!("{} in upgradeThrough has Kubernetes {version}", bundle.name);
                let help = format!("name bundles of minor versions before {}", file.kubernetes_version);
                return Err(FleetError::Usage { reason, help }.into());
            };
            between.push((parsed, version, bundle));
        }
        if between.is_empty() {
            return Ok((Stages { before: Vec::new(), last: file }, None));
        }
        between.sort_by(|(a, ..), (b, ..)| a.precedence(b));
        let arrival = self.connect(file, None, &FleetState::default())?;
        let needed = minor_versions_before(&arrival.hosts, target.map_or(0, |version| version.minor));
        let is_ahead = |version: &KubernetesVersion| needed.iter().any(|(minor, _)| *minor == version.minor);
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
                .try_for_each(|stage| require_bundles(stage, &arrival.fleet))?;
        }
        Ok((Stages { before: stages, last: file }, Some(arrival)))
    }
}

fn stages_of_minor_versions(arrival: &Arrival<'_>) -> Result<Vec<ClusterFile>, FleetError> {
    let file = arrival.fleet.file;
    let target = file.kubernetes_version.parse().map_or(0, |version: KubernetesVersion| version.minor);
    let mut stages = Vec::new();
    for (minor, begun) in minor_versions_before(&arrival.hosts, target) {
        let known = &Release::nearest(minor).version;
        if known.minor != minor {
            let reason = format!(
                "the upgrade to {} leads through v1.{minor}, which is not supported",
                file.kubernetes_version
            );
            let help = "see which versions this release supports: kubewright version".into();
            return Err(FleetError::Usage { reason, help });
        }
        let offered = || arrival.newest_package(minor);
        let version = begun.map_or_else(offered, |begun| Ok(Some(begun)))?.unwrap_or_else(|| known.clone());
        stages.push(ClusterFile {
            kubernetes_version: format!("v{version}"),
            manifests: None,
            ..file.clone()
        });
    }
    Ok(stages)
}

/// Fails before the first stage if a host has no bundle for one of the stages.
fn require_bundles(stage: &ClusterFile, fleet: &Fleet<'_>) -> Result<(), FleetError> {
    for host in stage.hosts.iter().filter(|host| host.state == State::Present) {
        if let Some(processor) = fleet.connections.get(&host.name).map(|connection| connection.processor)
            && stage.bundle.for_processor(processor).is_none()
        {
            let version = &stage.kubernetes_version;
            let reason = format!(
                "the file names no bundle of {version} for {processor}, the architecture of {}",
                host.name
            );
            let help = format!(
                "create one on such a machine, and add it: kubewright bundle create --kubernetes-version {version}"
            );
            return Err(FleetError::Usage { reason, help });
        }
    }
    Ok(())
}
