//! What the user has agreed to, and how the runs of different commands differ.

use std::collections::BTreeSet;
use std::path::Path;

use host::{Code, ShellWord};
use kubeadm::situation::{Condition, Remark};

use super::Purpose;
use crate::FleetError;
use crate::file::ClusterFile;
use crate::plan::{Action, GateScope, Plan, Step};

/// The steps that turn a host into a node.
const ARRIVAL: [Action; 8] = [
    Action::Prepare,
    Action::InstallPackages,
    Action::InstallRuntime,
    Action::StartProxy,
    Action::Init,
    Action::JoinControlPlane,
    Action::Join,
    Action::Uncordon,
];
/// Like the steps of features, these belong to an arrival only on a host that becomes a node.
const OF_NEW_NODES: [Action; 3] = [Action::AddImages, Action::ApplyManifests, Action::SizeAddons];

/// The changes that a command may make.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Scope {
    /// All changes that the file requires.
    File,
    /// The same, and the cluster takes the target of its backups from another instance.
    TakeOver,
    /// All changes that the file requires, as a part of `cluster restore`, which updates the file and ends its record itself.
    Restore,
    /// Only the steps that turn hosts into nodes.
    Arriving,
    /// The removal of these hosts, whose machines are deleted afterwards, and the steps that turn hosts into nodes.
    Leaving(Vec<String>),
}

/// What a run does beside the steps of its plan.
pub(super) struct Traits {
    pub(super) purpose: Purpose,
    /// The run writes into the file which cluster it describes.
    pub(super) identifies_cluster: bool,
    /// The run ends a restore that lacked only its hosts.
    pub(super) ends_restore: bool,
}

impl Scope {
    pub(super) fn traits(&self) -> Traits {
        match self {
            Self::File | Self::TakeOver | Self::Arriving | Self::Leaving(_) => {
                Traits { purpose: Purpose::WholeFile, identifies_cluster: true, ends_restore: true }
            }
            Self::Restore => {
                Traits { purpose: Purpose::PartOfCommand, identifies_cluster: false, ends_restore: false }
            }
        }
    }

    /// Fails if the plan would change or remove nodes outside this scope.
    pub(super) fn require_covered(&self, path: &Path, plan: &Plan) -> Result<(), FleetError> {
        let uncovered = plan.steps.iter().filter(|step| !self.covers(plan, step));
        let hosts: BTreeSet<&str> = uncovered.map(|step| step.host.as_str()).collect();
        if hosts.is_empty() {
            return Ok(());
        }
        let named = Vec::from_iter(hosts).join(", ");
        Err(FleetError::Refused {
            code: Code("cluster.other-changes"),
            reason: format!("{} has other changes that were not applied yet, for {named}", path.display()),
            help: format!(
                "if this file is old, get the current version; otherwise run first: kubewright cluster apply {}",
                ShellWord::of(path)
            ),
        })
    }

    fn covers(&self, plan: &Plan, step: &Step) -> bool {
        match self {
            Self::File | Self::TakeOver | Self::Restore => true,
            Self::Arriving => is_of_arrival(plan, step) || resumes_initialization(plan, step),
            Self::Leaving(hosts) => {
                hosts.contains(&step.host) || is_of_arrival(plan, step) || only_waits(step)
            }
        }
    }
}

fn is_of_arrival(plan: &Plan, step: &Step) -> bool {
    let equips_node = OF_NEW_NODES.contains(&step.action) || step.action.is_of_feature();
    ARRIVAL.contains(&step.action) || (equips_node && plan.creates_node(&step.host))
}

/// Whether a step is left from a run that has ended before the cloud controller manager and its nodes were ready.
fn resumes_initialization(plan: &Plan, step: &Step) -> bool {
    let is_waiting = plan.initialization.as_ref().is_some_and(|it| it.concerns(&step.host));
    (is_waiting && OF_NEW_NODES.contains(&step.action)) || (plan.has_cloud_controller && only_waits(step))
}

/// Whether a step is for an entry that is applied, and was not seen to be ready.
fn only_waits(step: &Step) -> bool {
    step.action == Action::ApplyManifests && step.changes.is_empty()
}

/// Whether the user has agreed to the plan of a stage.
pub(super) enum Consent {
    /// The user is asked once the plan is shown.
    Pending,
    /// The user has agreed to this plan of `cluster plan`, and to no other.
    Saved(Box<Plan>),
    /// The user has agreed before there was a plan.
    Given,
}

impl Consent {
    pub(super) fn saved_plan(&self) -> Option<&Plan> {
        match self {
            Self::Saved(plan) => Some(plan),
            Self::Pending | Self::Given => None,
        }
    }
}

/// The terms on which one stage runs.
pub(super) struct Agreement<'a> {
    pub(super) scope: &'a Scope,
    pub(super) consent: Consent,
    /// The Kubernetes versions of the later stages.
    pub(super) then: Vec<String>,
}

impl Agreement<'_> {
    /// Adds to a plan what the hosts and the file do not say.
    pub(super) fn adapt(&self, file: &ClusterFile, mut plan: Plan) -> Plan {
        plan.precede(self.then.clone());
        match self.scope {
            Scope::TakeOver => plan.take_over(file),
            // The running restore is not an unfinished operation to advise on.
            Scope::Restore => {
                plan.gate_scope = GateScope::Nothing;
                let is_other = |remark: &Remark| remark.help != Condition::ClusterRestore.advice();
                plan.situations.values_mut().for_each(|summary| summary.unfinished.retain(is_other));
            }
            // Neither a node nor an add-on that is not ready may keep machines from being deleted.
            Scope::Leaving(hosts) => {
                plan.drains.deleted_machines = hosts.iter().cloned().collect();
                (plan.initialization, plan.gate_scope) = (None, GateScope::OwnChanges);
                plan.steps.retain(|step| !only_waits(step));
            }
            Scope::File | Scope::Arriving => {}
        }
        plan
    }
}
