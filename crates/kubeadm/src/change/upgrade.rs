//! The changes that only an upgrade makes. They also renew certificates.

use cluster::api::internal::ClusterConfiguration;

use super::static_pods::{self, StaticPods};
use crate::actions::act::{Act, DryRun, Executor};
use crate::actions::error::ChangeError;
use crate::observed::manifest_notes::{ManifestNote, ManifestNotes};
use crate::plan::Touch;
use crate::situation::records::REPLACE;

/// A change to a running control plane.
#[derive(Clone, Debug)]
pub enum UpgradeChange {
    /// Replaces static Pods by those of another version.
    StaticPods(Box<StaticPods>),
    /// Renews the certificates that no component uses: those of administrators and tools.
    Renew(Box<ClusterConfiguration>),
    /// Remembers how the new manifests were made.
    Note(ManifestNotes),
    /// Remembers how the kubelet's new configuration was made.
    KubeletNote(Box<ManifestNote>),
}

impl Act for UpgradeChange {
    fn touch(&self) -> Option<Touch> {
        Some(match self {
            Self::StaticPods(pods) => Touch::new(REPLACE, pods.backup.display().to_string()),
            Self::Note(_) | Self::KubeletNote(_) => Touch::new("note", "manifests"),
            Self::Renew(cluster) => Touch::new("renew", &cluster.certificates_dir),
        })
    }

    async fn dry_run(&self, run: &mut DryRun<'_>) -> Result<(), ChangeError> {
        match self {
            Self::StaticPods(pods) => run.progress.tell_all(pods.would_write(run.progress.context.host)),
            Self::Renew(_) | Self::Note(_) | Self::KubeletNote(_) => {}
        }
        Ok(())
    }

    async fn perform(&self, run: &mut Executor<'_>) -> Result<(), ChangeError> {
        let context = run.progress.context;
        match self {
            Self::StaticPods(pods) => {
                run.is_handed_over =
                    static_pods::perform(context, &run.permit()?.clone(), pods, &mut run.api).await?;
                Ok(())
            }
            Self::Note(notes) => Ok(notes.save(context)?),
            Self::KubeletNote(note) => {
                Ok(ManifestNotes::load(context)?.with_kubelet(*note.clone()).save(context)?)
            }
            Self::Renew(cluster) => static_pods::renew(context, cluster, None).await,
        }
    }
}
