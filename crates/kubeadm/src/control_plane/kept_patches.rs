//! The copy of its patches that a node keeps, for upgrades without `--patches`. Those of the add-ons are in the cluster.

use std::path::{Path, PathBuf};

use cluster::artifacts::patches::{PatchFile, PatchFileName, PatchTarget};
use cluster::release::Release;
use host::files::FileSpec;
use host::{HostError, Observe};

use super::addon_patches;
use crate::config::remembered::{NODE_MEMORY, former_patches_directory};
use crate::config::selection::Selection;
use crate::observed::facts::files_below;
use crate::{Context, Difference};

/// The directory of the copy. Every reset empties the kubelet's directory, so no later node inherits the patches.
pub fn path() -> PathBuf {
    Path::new(NODE_MEMORY).join("patches")
}

/// The patches below a directory, each with the phase of an upgrade that applies it.
pub(super) fn patches_in(
    host: &dyn Observe,
    directory: &Path,
) -> Result<Vec<(PatchFile, &'static str)>, HostError> {
    let with_phase = |file: PatchFile| {
        let name = Path::new(&file.path).file_name()?.to_str()?;
        let phase = match PatchFileName::parse(name, Release::newest()).ok()?.ok()?.target {
            PatchTarget::KubeletConfiguration => "kubelet-config",
            PatchTarget::CoreDnsDeployment => "addon/coredns",
            PatchTarget::KubeProxyDaemonSet => "addon/kube-proxy",
            _ => "control-plane",
        };
        Some((file, phase))
    };
    Ok(files_below(host, directory)?.into_iter().flatten().filter_map(with_phase).collect())
}

/// Whether `cluster apply` is upgrading this node, and the cluster file has given it patches for a phase. The file then decides
/// whether they stay.
pub(crate) fn are_from_cluster_file(host: &dyn Observe, phase: Option<&str>) -> Result<bool, HostError> {
    let former = patches_in(host, &former_patches_directory())?;
    Ok(former.iter().any(|(_, its)| phase.is_none_or(|phase| phase == *its)))
}

/// The directory that stands in for `--patches`, if there is one.
pub(crate) fn directory(context: Context<'_>) -> Result<Option<String>, HostError> {
    let host = context.host;
    let is_used = context.does(Difference::KeepsPatches)
        && !patches_in(host, &path())?.is_empty()
        && !are_from_cluster_file(host, None)?;
    Ok(is_used.then(|| host::portable::path_text(&path())))
}

/// Refuses to take an image from the copy to another version, at which its component would silently stay behind.
pub(crate) fn require_no_image(host: &dyn Observe) -> Result<(), HostError> {
    match patches_in(host, &path())?.into_iter().find(|(file, _)| sets_image(file)) {
        Some((file, _)) => {
            Err(outdated_image(&format!("this node's patch {}", path().join(file.path).display())))
        }
        None => Ok(()),
    }
}

pub(super) fn sets_image(file: &PatchFile) -> bool {
    let text = host::text::lossy(&file.content);
    ["image:", "image\""].iter().any(|field| text.contains(field))
}

pub(super) fn outdated_image(patch: &str) -> HostError {
    HostError::Foreign {
        reason: format!("{patch} sets an image, which may not fit the new version"),
        help: "check the image, and give the patches with --patches DIRECTORY; an empty directory drops them"
            .into(),
    }
}

/// Keeps the patches that the selected phases of an upgrade have used, in place of their earlier ones. Under the name `kubeadm`,
/// only the earlier ones go.
pub(crate) fn save(context: Context<'_>, used: Option<&str>, selection: &Selection) -> Result<(), HostError> {
    let (host, directory) = (context.host, path());
    let used = used.filter(|used| !used.is_empty() && context.does(Difference::KeepsPatches));
    let mut new = used.map(|used| patches_in(host, Path::new(used))).transpose()?.unwrap_or_default();
    new.retain(|(_, phase)| selection.includes(phase) && !addon_patches::PHASES.contains(phase));
    for (file, _) in &new {
        let copy = directory.join(&file.path);
        host.create_directories(copy.parent().unwrap_or(&directory), 0o700)?;
        host.write_file(&FileSpec::new(&copy, 0o600, &file.content))?;
    }
    for (file, phase) in patches_in(host, &directory)? {
        if selection.includes(phase) && new.iter().all(|(it, _)| it.path != file.path) {
            host.remove_file(&directory.join(file.path))?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::CalledAs;
    use crate::testbed::Testbed;
    use crate::testbed::fake_host::FakeHost;

    #[test]
    fn patches_stay_until_their_phase_runs_with_others() {
        let mut testbed = Testbed::new(FakeHost::ready());
        testbed.called_as = CalledAs::Kubewright;
        for name in [
            "a/corednsdeployment.yaml",
            "a/kubeletconfiguration.yaml",
            "a/kube-scheduler.yaml",
            "a/README",
            "b/kubeletconfiguration1.yaml",
        ] {
            testbed.machine.file(&format!("/{name}"), "imageGCHighThresholdPercent: 1");
        }
        testbed
            .machine
            .file("/c/etcd.yaml", "spec: {containers: [{name: etcd, image: own}]}")
            .directory("/empty");
        testbed.run(async |context| {
            let kept = |used, selection: Selection| {
                save(context, Some(used), &selection).unwrap();
                let names =
                    directory(context).unwrap().and_then(|it| context.host.list(it.as_ref()).unwrap());
                Vec::from_iter(names.into_iter().flatten().map(|name| name.into_string().unwrap())).join(" ")
            };
            assert_eq!(kept("/a", Selection::everything()), "kube-scheduler.yaml kubeletconfiguration.yaml");
            assert_eq!(
                kept("/b", Selection::only("kubelet-config")),
                "kube-scheduler.yaml kubeletconfiguration1.yaml"
            );
            require_no_image(context.host).unwrap();
            assert_eq!(kept("/c", Selection::everything()), "etcd.yaml");
            require_no_image(context.host).unwrap_err();
            assert_eq!(kept("/empty", Selection::everything()), "");
        });
    }
}
