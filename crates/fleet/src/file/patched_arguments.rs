//! Checks what patches give the components, without their nodes: arguments by the rules for `extraArgs`, and fields as a host does.

use std::path::Path;

use cluster::api::internal::Arg;
use cluster::api::version::KubernetesVersion;
use cluster::artifacts::patches::{ApplyReason, PatchFile, PatchTarget, Patches};
use cluster::artifacts::static_pod::Component;
use cluster::release::Release;
use host::Observe;
use host::diagnostic::Fault;
use kubeadm::preflight::refused;
use serde_json::{Value, json};

use super::documents::refuse;
use super::{ClusterFile, Role};
use crate::FleetError;

impl ClusterFile {
    /// Fails if a patch gives a component an argument or a feature gate that it does not know in the version of the user's file.
    pub(crate) fn check_patched_arguments(&self, path: &Path, host: &dyn Observe) -> Result<(), FleetError> {
        let Ok(version) = self.kubeadm.last_version.parse::<KubernetesVersion>() else { return Ok(()) };
        let mut faults = Vec::new();
        for patches in self.present(Role::ControlPlane).filter_map(|spec| spec.patches.as_ref()) {
            for (name, text) in &patches.files {
                let checks = Component::CONTROL_PLANE.map(|component| {
                    let arguments = added_arguments(component, name, text).unwrap_or_default();
                    refused::checks_of_patch(component.name(), &arguments, version.minor)
                });
                for objection in self.objections(&checks.concat(), host) {
                    let fault = Fault::at(patches.directory.join(name).display(), objection);
                    // Several hosts can inherit the same patches from a group.
                    if !faults.contains(&fault) {
                        faults.push(fault);
                    }
                }
            }
        }
        refuse(path, &faults)
    }

    /// Fails if a patch for the kubelet or a static Pod has a field that its target lacks.
    pub(crate) fn check_patched_fields(&self, path: &Path) -> Result<(), FleetError> {
        let Ok(version) = self.kubernetes_version.parse::<KubernetesVersion>() else { return Ok(()) };
        let (release, mut faults) = (Release::nearest(version.minor), Vec::new());
        let pods = Component::ALL.map(|component| (component.patch_target(), bare_pod(component)));
        let targets =
            Vec::from_iter(pods.into_iter().chain([(PatchTarget::KubeletConfiguration, json!({}))]));
        for own in self.hosts.iter().filter_map(|spec| spec.patches.as_ref()) {
            let parse = |files| Patches::parse("", files, release).ok();
            // A patch that needs what only the node's real document has would hide those after it.
            let applies = |file: &PatchFile| {
                parse(vec![file.clone()])
                    .is_some_and(|one| targets.iter().all(|(target, bare)| one.apply(*target, bare).is_ok()))
            };
            let files = own
                .files
                .iter()
                .map(|(name, text)| PatchFile { path: name.clone(), content: text.as_str().into() });
            let Some(patches) = parse(files.filter(applies).collect()).map(|it| it.judged_by(release)) else {
                continue;
            };
            for error in targets.iter().filter_map(|(target, bare)| patches.apply(*target, bare).err()) {
                let ApplyReason::Misfit(misfit) = *error.reason else { continue };
                let fault = Fault {
                    suggestion: misfit.fault.suggestion.clone(),
                    ..Fault::at(own.directory.display(), misfit.to_string())
                };
                if !faults.contains(&fault) {
                    faults.push(fault);
                }
            }
        }
        refuse(path, &faults)
    }
}

fn bare_pod(component: Component) -> Value {
    let name = component.name();
    let container = json!({ "name": name, "image": name, "command": [name], "volumeMounts": [] });
    json!({ "metadata": { "name": name }, "spec": { "containers": [container], "volumes": [] } })
}

/// The arguments that a patch file gives a Pod without any. Returns `None` if the patch applies only to a node's real manifest.
fn added_arguments(component: Component, file_name: &str, text: &str) -> Option<Vec<Arg>> {
    let file = PatchFile { path: file_name.into(), content: text.into() };
    let patches = Patches::parse("", vec![file], Release::newest()).ok()?;
    let mut pod = patches.apply(component.patch_target(), &bare_pod(component)).ok()?.document;
    component.normalize(&mut pod);
    let argument = |(name, value)| Arg { name, value, ..Arg::default() };
    Some(component.arguments_in(&pod).into_iter().map(argument).collect())
}
