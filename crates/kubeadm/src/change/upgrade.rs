//! The changes that only an upgrade makes. They also renew certificates.

use cluster::api::internal::ClusterConfiguration;

use super::static_pods::{self, StaticPods};
use crate::actions::act::{Act, DryRun, Executor};
use crate::actions::error::ChangeError;
use crate::plan::Touch;

/// The record's verb for replacing static Pods. Its target is the backup directory.
pub(crate) const REPLACE: &str = "replace";

/// A change to a running control plane.
#[derive(Clone, Debug)]
pub enum UpgradeChange {
    /// Replaces static Pods by those of another version.
    StaticPods(Box<StaticPods>),
    /// Renews the certificates that no component uses: those of administrators and tools.
    Renew(Box<ClusterConfiguration>),
}

impl Act for UpgradeChange {
    fn touch(&self) -> Option<Touch> {
        Some(match self {
            Self::StaticPods(pods) => Touch::new(REPLACE, pods.backup.display().to_string()),
            Self::Renew(cluster) => Touch::new("renew", &cluster.certificates_dir),
        })
    }

    async fn dry_run(&self, run: &mut DryRun<'_>) -> Result<(), ChangeError> {
        match self {
            Self::StaticPods(pods) => run.progress.tell_all(pods.would_write()),
            Self::Renew(_) => {}
        }
        Ok(())
    }

    async fn perform(&self, run: &mut Executor<'_>) -> Result<(), ChangeError> {
        let context = run.progress.context;
        match self {
            Self::StaticPods(pods) => static_pods::perform(context, pods, &mut run.api).await,
            Self::Renew(cluster) => static_pods::renew(context, cluster, None),
        }
    }
}
