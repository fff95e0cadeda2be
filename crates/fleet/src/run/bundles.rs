//! Provides the bundles that the steps of a plan upload: those that the cluster file names, or downloaded ones.

use std::collections::BTreeSet;
use std::path::PathBuf;

use cluster::api::http_proxy::HttpProxy;
use host::Observe;
use kubeadm::actions::bundled::{Pin, VerifiedFile};
use kubeadm::observed::containerd::{NAME, version_in};
use upstream::containerd::ContainerdVersion;

use crate::FleetError;
use crate::file::ClusterFile;
use crate::observed::FleetState;
use crate::plan::{Action, Plan, Step};
use crate::run::supply::{Supplies, Supply};

/// A bundle that a plan needs, and that the cluster file does not name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WantedBundle<'a> {
    /// Everything that a node needs.
    Kubernetes {
        /// The Kubernetes version.
        version: &'a str,
        /// The hosts' architecture, by its Kubernetes name.
        architecture: &'static str,
        /// The version of containerd, if the file names one.
        containerd: Option<ContainerdVersion>,
        /// The HTTP proxy of the file.
        proxy: Option<&'a HttpProxy>,
    },
    /// Only the container runtime.
    Runtime {
        /// The version of containerd.
        version: ContainerdVersion,
        /// The hosts' architecture, by its Kubernetes name.
        architecture: &'static str,
        /// The HTTP proxy of the file.
        proxy: Option<&'a HttpProxy>,
    },
}

/// Verifies the bundles of the file that the plan needs.
pub fn verify_named(
    host: &dyn Observe,
    file: &ClusterFile,
    seen: &FleetState,
    plan: &Plan,
) -> Result<Supplies, FleetError> {
    let (for_kubernetes, for_runtime) = processors(seen, plan);
    let mut supplies = Supplies::default();
    for processor in for_kubernetes.union(&for_runtime) {
        let Some(bundle) = file.bundle.for_processor(processor) else { continue };
        let verified = VerifiedFile::open(host, &bundle.path, &Pin::Unpinned).map_err(FleetError::Bundle)?;
        let (found, wanted) = (&verified.contents.manifest.kubernetes_version, &file.kubernetes_version);
        if for_kubernetes.contains(processor) && found != wanted {
            let reason =
                format!("{} has Kubernetes {found}, and the file asks for {wanted}", bundle.path.display());
            let help = format!("kubewright bundle create --kubernetes-version {wanted}");
            return Err(FleetError::Usage { reason, help });
        }
        let program = for_runtime.contains(processor).then(|| verified.read_program(host, NAME));
        let offered = program
            .transpose()
            .map_err(FleetError::Bundle)?
            .flatten()
            .and_then(|program| version_in(&program));
        let is_installed = plan.steps.iter().any(|step| step.action == Action::Prepare);
        if let Some(offered) = offered.filter(|offered| is_installed && Some(*offered) > file.containerd()) {
            let reason = format!(
                "{} gives new hosts containerd {offered}, which is newer than containerdVersion",
                bundle.path.display()
            );
            let help = format!("set containerdVersion to {}, or name another bundle", offered.with_fixes());
            return Err(FleetError::Usage { reason, help });
        }
        let has_runtime = offered.is_some() && offered == file.containerd();
        let supply = Supply::new(host, verified);
        supplies.runtime.extend(has_runtime.then(|| (*processor, supply.clone())));
        supplies.kubernetes.insert(processor, supply);
    }
    Ok(supplies)
}

/// Adds what the plan needs beyond the `named` bundles, by downloading it. The bundles of later stages are downloaded too, so
/// that a missing one stops the run before its first change.
pub fn download_missing<E: From<FleetError>>(
    host: &dyn Observe,
    file: &ClusterFile,
    seen: &FleetState,
    plan: &Plan,
    named: Supplies,
    download: impl Fn(WantedBundle<'_>) -> Result<(PathBuf, Pin), E>,
) -> Result<Supplies, E> {
    let ((for_kubernetes, for_runtime), mut supplies) = (processors(seen, plan), named);
    let proxy_of_file = file.proxy_for_downloads();
    let proxy = proxy_of_file.as_ref();
    let open = |(path, pin): (PathBuf, Pin)| {
        VerifiedFile::open(host, &path, &pin)
            .map(|bundle| Supply::new(host, bundle))
            .map_err(FleetError::Bundle)
    };
    for architecture in for_kubernetes.into_iter().filter(|_| file.bundle.0.is_empty()) {
        let wanted = |version| WantedBundle::Kubernetes {
            version,
            architecture,
            containerd: file.containerd(),
            proxy,
        };
        supplies.kubernetes.insert(architecture, open(download(wanted(&file.kubernetes_version))?)?);
        plan.then.iter().try_for_each(|version| download(wanted(version)).map(drop))?;
    }
    for architecture in for_runtime {
        if let Some(version) = file.containerd().filter(|_| !supplies.runtime.contains_key(architecture)) {
            let downloaded = download(WantedBundle::Runtime { version, architecture, proxy })?;
            supplies.runtime.insert(architecture, open(downloaded)?);
        }
    }
    Ok(supplies)
}

/// The processors of the hosts that need a bundle of Kubernetes, and of those that need one of containerd.
fn processors(seen: &FleetState, plan: &Plan) -> (BTreeSet<&'static str>, BTreeSet<&'static str>) {
    let of = |needs: &dyn Fn(&&Step) -> bool| {
        plan.steps.iter().filter(needs).filter_map(|step| seen.processors.get(&step.host).copied()).collect()
    };
    (of(&|step| plan.needs_bundle(step)), of(&|step| step.action.needs_runtime()))
}
