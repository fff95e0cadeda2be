//! What others have given a node, and a step of a cluster file overwrites: manual edits of the kubelet's configuration, and patches
//! of `init`, `join` or `upgrade`.

use std::path::Path;

use cluster::artifacts::layout::KUBELET_CONFIG;
use cluster::artifacts::patches::PatchFile;
use host::files::FileSpec;
use host::{HostError, Observe};
use kubeadm::Context;
use kubeadm::control_plane::kept_patches;
use kubeadm::observed::facts::files_below;
use kubeadm::observed::manifest_notes::{KUBELET, ManifestNote, ManifestNotes};
use kubeadm::situation::{Operation, Permit};
use serde::{Deserialize, Serialize};

use super::PatchFiles;
use super::{arguments, patches};
use crate::node::NodeError;

/// A node's own changes before a step. They may contain secrets.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub struct FormerEdits {
    kubelet_config: Option<String>,
    kubelet_note: ManifestNote,
    kept_patches: PatchFiles,
}

impl FormerEdits {
    pub(super) fn observe(context: Context<'_>) -> Result<Self, HostError> {
        let config = context.host.read(Path::new(KUBELET_CONFIG))?;
        Ok(Self {
            kubelet_config: config.and_then(|content| String::from_utf8(content).ok()),
            kubelet_note: ManifestNotes::load(context)?.0.remove(KUBELET).unwrap_or_default(),
            kept_patches: load_kept_patches(context.host)?,
        })
    }

    /// Restores the edits on a node that has its former settings again. Returns whether the node had lost its copy of the patches, which
    /// its manifests then lack too.
    pub(super) async fn restore(self, context: Context<'_>) -> Result<bool, NodeError> {
        let (host, path, present) = (context.host, Path::new(KUBELET_CONFIG), Self::observe(context)?);
        let has_lost_patches = present.kept_patches != self.kept_patches;
        if has_lost_patches {
            patches::write(host, &kept_patches::path(), &self.kept_patches)?;
        }
        // A node that had missed an earlier change of the cluster's settings has that change now, and keeps it.
        let generated = &self.kubelet_note.generated;
        let has_same_base = generated.is_none() || *generated == present.kubelet_note.generated;
        let config =
            self.kubelet_config.filter(|it| has_same_base && Some(it) != present.kubelet_config.as_ref());
        if let Some(config) = config {
            let _permit = Permit::on_host(context, Operation::KubeletArguments)?;
            let mode = host.info(path)?.map_or(0o644, |info| info.mode);
            host.write_file(&FileSpec::new(path, mode, config.as_bytes()))?;
            ManifestNotes::load(context)?.with_kubelet(self.kubelet_note).save(context)?;
            arguments::restart(context).await?;
        }
        Ok(has_lost_patches)
    }
}

fn load_kept_patches(host: &dyn Observe) -> Result<PatchFiles, HostError> {
    let text = |PatchFile { path, content }| (path, host::text::lossy(&content));
    Ok(files_below(host, &kept_patches::path())?.into_iter().flatten().map(text).collect())
}

#[cfg(test)]
mod tests {
    use kubeadm::testbed::Testbed;
    use kubeadm::testbed::fake_host::FakeHost;
    use serde_json::json;

    use super::*;

    #[test]
    fn patches_of_others_come_back_and_newer_settings_of_the_cluster_stay() {
        let own = PatchFiles::from([("etcd.yaml".into(), "a: 1".into())]);
        let mut machine = FakeHost::ready();
        machine.file(KUBELET_CONFIG, "maxPods: 200");
        Testbed::new(machine).run(async |context| {
            let former = || FormerEdits {
                kubelet_config: Some("maxPods: 110".into()),
                kubelet_note: ManifestNote {
                    generated: Some(json!({ "maxPods": 110 })),
                    ..Default::default()
                },
                kept_patches: own.clone(),
            };
            assert!(former().restore(context).await.unwrap());
            assert!(!former().restore(context).await.unwrap());
            let present = FormerEdits::observe(context).unwrap();
            assert_eq!(present.kept_patches, own);
            assert_eq!(present.kubelet_config.as_deref(), Some("maxPods: 200"));
        });
    }
}
