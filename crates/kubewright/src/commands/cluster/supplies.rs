//! Provides the bundles that the steps of a plan upload: those that the cluster file names, or downloaded ones.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use bundle::Verified;
use downloads::ContainerdChoice;
use fleet::connection::Upload;
use fleet::file::ClusterFile;
use fleet::plan::{Action, FleetState, Plan, Step};
use fleet::supply::{Supplies, Supply};
use kubeadm::actions::bundled::{Pin, read_program, verify};
use kubeadm::observed::containerd::{NAME, version_in};

use super::{Command, Failure, usage};
use crate::commands::bundle::published::Wanted;
use crate::commands::bundle::{PROGRAMS, fetch, fetch_runtime};

/// Verifies the bundles of the file that the plan needs.
pub(super) fn named(
    command: &Command<'_>,
    file: &ClusterFile,
    seen: &FleetState,
    plan: &Plan,
) -> Result<Supplies, Failure> {
    let (for_kubernetes, for_runtime) = processors(seen, plan);
    let (host, mut supplies) = (command.context.host, Supplies::default());
    for processor in for_kubernetes.union(&for_runtime) {
        let Some(bundle) = file.bundle.for_processor(processor) else { continue };
        let verified = verify(host, &bundle.path, &Pin::Unpinned).map_err(|e| Failure::of(&e))?;
        let (found, wanted) = (&verified.manifest.kubernetes_version, &file.kubernetes_version);
        if for_kubernetes.contains(processor) && found != wanted {
            let message =
                format!("{} has Kubernetes {found}, and the file asks for {wanted}", bundle.path.display());
            return Err(usage(message, &format!("kubewright bundle create --kubernetes-version {wanted}")));
        }
        let program =
            for_runtime.contains(processor).then(|| read_program(host, &bundle.path, &verified, NAME));
        let offered = program
            .transpose()
            .map_err(|e| Failure::of(&e))?
            .flatten()
            .and_then(|program| version_in(&program));
        let is_installed = plan.steps.iter().any(|step| step.action == Action::Prepare);
        if let Some(offered) = offered.filter(|offered| is_installed && Some(*offered) > file.containerd()) {
            let message = format!(
                "{} gives new hosts containerd {offered}, which is newer than containerdVersion",
                bundle.path.display()
            );
            return Err(usage(
                message,
                &format!("set containerdVersion to {}, or name another bundle", offered.with_fixes()),
            ));
        }
        let has_runtime = offered.is_some() && offered == file.containerd();
        let supply = supply(&bundle.path, verified)?;
        supplies.runtime.extend(has_runtime.then(|| (*processor, supply.clone())));
        supplies.kubernetes.insert(processor, supply);
    }
    Ok(supplies)
}

/// Adds what the plan needs beyond the `named` bundles, by downloading it. The bundles of later stages are downloaded too, so
/// that a missing one stops the run before its first change.
pub(super) fn complete(
    command: &Command<'_>,
    file: &ClusterFile,
    seen: &FleetState,
    plan: &Plan,
    named: Supplies,
) -> Result<Supplies, Failure> {
    let ((for_kubernetes, for_runtime), mut supplies) = (processors(seen, plan), named);
    let open = |(path, pin): (PathBuf, Pin)| {
        supply(&path, verify(command.context.host, &path, &pin).map_err(|e| Failure::of(&e))?)
    };
    for architecture in for_kubernetes.into_iter().filter(|_| file.bundle.0.is_empty()) {
        let wanted = |version| Wanted {
            architecture,
            containerd: file.containerd(),
            ..Wanted::here(version, &PROGRAMS)
        };
        supplies.kubernetes.insert(architecture, open(fetch(command, wanted(&file.kubernetes_version))?)?);
        plan.then.iter().try_for_each(|version| fetch(command, wanted(version)).map(drop))?;
    }
    for architecture in for_runtime {
        if let Some(version) = file.containerd().filter(|_| !supplies.runtime.contains_key(architecture)) {
            supplies.runtime.insert(
                architecture,
                open(fetch_runtime(command, ContainerdChoice::Exactly(version), architecture)?)?,
            );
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

fn supply(path: &Path, Verified { manifest, digest }: Verified) -> Result<Supply, Failure> {
    let file = Upload::new(path).map_err(|e| Failure::of(&e))?;
    Ok(Supply { file, digest: format!("sha256:{digest}"), contents: manifest.into() })
}
