//! Checks the arguments that patches give the components, by the rules for `extraArgs`.

use std::path::Path;

use cluster::api::internal::Arg;
use cluster::api::version::KubernetesVersion;
use cluster::artifacts::patches::{PatchFile, Patches};
use cluster::artifacts::static_pod::Component;
use cluster::release::Release;
use host::Observe;
use host::diagnostic::Fault;
use kubeadm::preflight::refused;
use serde_json::json;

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
}

/// The arguments that a patch file gives a Pod without any. Returns `None` if the patch applies only to a node's real manifest.
fn added_arguments(component: Component, file_name: &str, text: &str) -> Option<Vec<Arg>> {
    let name = component.name();
    let container = json!({ "name": name, "command": [name], "volumeMounts": [] });
    let bare = json!({ "metadata": { "name": name }, "spec": { "containers": [container], "volumes": [] } });
    let file = PatchFile { path: file_name.into(), content: text.into() };
    let patches = Patches::parse("", vec![file], Release::newest()).ok()?;
    let mut pod = patches.apply(component.patch_target(), &bare).ok()?.document;
    component.normalize(&mut pod);
    let argument = |(name, value)| Arg { name, value, ..Arg::default() };
    Some(component.arguments_in(&pod).into_iter().map(argument).collect())
}
