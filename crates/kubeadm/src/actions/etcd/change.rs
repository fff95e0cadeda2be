//! The changes to the members of a stacked etcd.

use cluster::artifacts::static_pod::Component;

use super::first_start::{self, FirstStart};
use super::join_etcd::{self, CheckEtcd, JoinEtcd};
use crate::actions::act::{Act, DryRun, Executor};
use crate::actions::components::disruption::Disruption;
use crate::actions::components::static_pod_host::StaticPodHost;
use crate::actions::error::ChangeError;
use crate::context::event::Notice;
use crate::plan::Touch;

/// A change of etcd's members.
#[derive(Clone, Debug)]
pub enum EtcdChange {
    /// Founds the cluster before the kubelet starts its first member.
    FirstStart(FirstStart),
    /// Restarts the first member, if its first start was left to the kubelet.
    FinishFirstStart(StaticPodHost),
    /// Takes the turn, and checks that a majority of members is healthy.
    Check(CheckEtcd),
    /// Removes the learner of the next holder of the lock, if that node has disappeared.
    Tidy(CheckEtcd),
    /// Adds a member on this node.
    Join(Box<JoinEtcd>),
}

impl Act for EtcdChange {
    fn touch(&self) -> Option<Touch> {
        match self {
            Self::Check(_) | Self::Tidy(_) => None,
            Self::FirstStart(_) | Self::FinishFirstStart(_) => {
                Some(Touch::new("write", Component::Etcd.manifest()))
            }
            Self::Join(wanted) => {
                Some(Touch::new("write", wanted.manifests.join("etcd.yaml").display().to_string()))
            }
        }
    }

    async fn dry_run(&self, run: &mut DryRun<'_>) -> Result<(), ChangeError> {
        let context = run.progress.context;
        match self {
            Self::Check(_) => context.tell(Notice::WouldCheckEtcd.into()),
            Self::FirstStart(_) | Self::FinishFirstStart(_) | Self::Tidy(_) => {}
            Self::Join(wanted) => join_etcd::dry_run(context.host, wanted, context.reporter)?,
        }
        Ok(())
    }

    async fn perform(&self, run: &mut Executor<'_>) -> Result<(), ChangeError> {
        let context = run.progress.context;
        match self {
            Self::FirstStart(wanted) => first_start::perform(context, &run.api, wanted).await?,
            Self::FinishFirstStart(pods) => first_start::finish(run, pods).await?,
            Self::Check(wanted) => {
                context.tell(Notice::CheckingEtcd.into());
                let client = run.api.administrator(context.host).await?;
                run.turn = join_etcd::check(context, &client, wanted).await?;
            }
            Self::Tidy(wanted) => {
                let client = run.api.administrator(context.host).await?;
                // Errors are ignored: this node has joined, and the next `join` removes the learner too.
                let _: Result<(), ChangeError> = join_etcd::tidy(context, &client, wanted).await;
            }
            Self::Join(wanted) => {
                let client = run.api.administrator(context.host).await?;
                let disruption = Disruption::exempt(run.permit()?)?;
                join_etcd::perform(context, &client, wanted, run.turn.take(), &disruption).await?;
            }
        }
        Ok(())
    }
}
