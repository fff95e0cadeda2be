//! The closed list of changes that plans consist of, and their interpreters for real runs and dry runs.
//!
//! Each group of changes is defined beside the code that performs it. A new kind of change therefore affects only its group
//! and the plans that use it.

mod foresight;
mod keys;
mod run;
pub(crate) mod static_pods;
mod upgrade;

use host::Observe;
use host::failed_reads::AfterFailedRead;

pub use foresight::foresee;
pub(crate) use keys::forge_for;
pub use run::Run;
pub use static_pods::StaticPods;

pub use upgrade::UpgradeChange;

use crate::actions::act::{Act, DryRun, Executor, Progress};
use crate::actions::certificates::change::CertificateChange;
use crate::actions::cluster::change::ClusterChange;
use crate::actions::components::change::ComponentChange;
use crate::actions::components::disruption::Outage;
use crate::actions::error::ChangeError;
use crate::actions::etcd::change::EtcdChange;
use crate::actions::host::change::HostChange;
use crate::actions::kubelet::change::KubeletChange;
use crate::actions::node::change::NodeChange;
use crate::context::event::{Notice, PhaseEvent};
use crate::plan::{Interpreter, Step, Survey, Touch};
use crate::{Context, Event};

/// One change to the host or the cluster.
#[derive(Clone, Debug)]
pub enum Change {
    /// Reports something; changes nothing.
    Say(Event),
    Host(HostChange),
    /// Changes certificates, keys and kubeconfigs.
    Certificate(CertificateChange),
    Component(ComponentChange),
    Kubelet(KubeletChange),
    /// Changes objects in the cluster.
    Cluster(ClusterChange),
    /// Changes etcd's members.
    Etcd(EtcdChange),
    /// Changes what runs on a node.
    Node(NodeChange),
    /// Changes a running control plane.
    Upgrade(UpgradeChange),
}

/// Evaluates the same expression for every group of changes.
macro_rules! of_group {
    ($change:expr, $say:pat => $said:expr, $it:ident => $does:expr) => {
        match $change {
            $say => $said,
            Change::Host($it) => $does,
            Change::Certificate($it) => $does,
            Change::Component($it) => $does,
            Change::Kubelet($it) => $does,
            Change::Cluster($it) => $does,
            Change::Etcd($it) => $does,
            Change::Node($it) => $does,
            Change::Upgrade($it) => $does,
        }
    };
}

impl Change {
    /// A change that only reports a notice.
    pub fn say(notice: Notice) -> Self {
        Self::Say(notice.into())
    }

    /// Whether the change imports an image, which does not disturb the node.
    pub(crate) fn is_image(&self) -> bool {
        matches!(self, Self::Host(HostChange::Bundled(bundled)) if !bundled.entry.path.starts_with(bundle::ROOT))
    }

    /// The components that the change is going to stop.
    pub(crate) fn outage(&self, context: Context<'_>) -> Result<Option<Outage>, ChangeError> {
        match self {
            Self::Component(ComponentChange::BeginDisruption(outage)) => Ok(Some(outage.clone())),
            Self::Upgrade(UpgradeChange::StaticPods(pods)) => pods.outage(context),
            _ => Ok(None),
        }
    }

    /// What it touches, for the record.
    pub fn touch(&self) -> Option<Touch> {
        of_group!(self, Change::Say(_) => None, it => it.touch())
    }

    fn survey(&self, host: &dyn Observe) -> Result<Survey, ChangeError> {
        of_group!(self, Change::Say(_) => Ok(Survey::Needed), it => it.survey(host))
    }
}

impl Interpreter for Executor<'_> {
    type Change = Change;
    type Error = ChangeError;

    fn touch(&self, change: &Change) -> Option<Touch> {
        change.touch()
    }

    async fn survey(&mut self, change: &Change) -> Result<Survey, ChangeError> {
        survey(self.progress.context, change)
    }

    async fn perform(&mut self, change: &Change) -> Result<(), ChangeError> {
        let outcome = of_group!(change, Change::Say(event) => {
            self.progress.context.tell(event.clone());
            Ok(())
        }, it => it.perform(self).await);
        self.progress.context.after_change(outcome)
    }

    fn enter(&mut self, step: &Step<Change>) {
        enter(&mut self.progress, step);
    }

    fn leave(&mut self, step: &Step<Change>) {
        leave(&self.progress, step);
    }
}

impl Interpreter for DryRun<'_> {
    type Change = Change;
    type Error = ChangeError;

    fn touch(&self, change: &Change) -> Option<Touch> {
        change.touch()
    }

    async fn survey(&mut self, change: &Change) -> Result<Survey, ChangeError> {
        survey(self.progress.context, change)
    }

    async fn perform(&mut self, change: &Change) -> Result<(), ChangeError> {
        let outcome = of_group!(change, Change::Say(event) => {
            self.progress.context.tell(event.clone());
            Ok(())
        }, it => it.dry_run(self).await);
        self.progress.context.after_change(outcome)
    }

    fn enter(&mut self, step: &Step<Change>) {
        enter(&mut self.progress, step);
    }

    fn leave(&mut self, step: &Step<Change>) {
        leave(&self.progress, step);
    }
}

/// Whether a change is still needed. Fails if this answer, or the plan itself, may rest on a read that has failed.
fn survey(context: Context<'_>, change: &Change) -> Result<Survey, ChangeError> {
    let failed_reads = context.host.failed_reads();
    let survey = change.survey(context.host).and_then(|survey| Ok(failed_reads.check().map(|()| survey)?));
    // A rollback may follow, and nothing may stop that.
    survey.inspect_err(|_| failed_reads.set_rule(AfterFailedRead::Continue))
}

fn enter(progress: &mut Progress<'_>, step: &Step<Change>) {
    progress.entered = std::time::Instant::now();
    progress.context.tell(PhaseEvent::Started { phase: step.phase, step: step.id.clone() }.into());
}

fn leave(progress: &Progress<'_>, step: &Step<Change>) {
    let took = progress.entered.elapsed();
    let finished = PhaseEvent::Finished { phase: step.phase, step: step.id.clone(), took };
    progress.context.tell(finished.into());
}
