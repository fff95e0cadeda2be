//! Executes a plan. Decides the order of the steps, how many hosts run at once, and which failures stop the run.

mod actions;
pub mod backups;
mod baselines;
pub mod batches;
pub mod bundles;
pub(crate) mod changes;
pub mod conclusion;
pub(crate) mod creation;
mod drain;
mod drained;
mod endpoint;
mod features;
mod function;
pub mod function_check;
mod joins;
mod kube_proxy;
mod kube_proxy_trial;
mod locks;
mod maintenance;
mod manifests;
mod ports;
mod rollback;
mod rolling;
pub mod supply;

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Instant;

use host::parallel::in_parallel;
use lifecycle::agent::facts::HostFacts;
use lifecycle::agent::requests::ObserveFacts;
use serde_json::Value;

pub use self::locks::Hold;
use crate::FleetError;
use crate::connection::hosts::Fleet;
use crate::connection::{Connection, Site};
use crate::file::{HostSpec, Role};
use crate::plan::{Action, Plan, Step};
use crate::run::batches::Batches;
use crate::run::function_check::FormerFunction;
use crate::run::supply::Supplies;

/// The number of hosts that are changed at once. It is low because all images come from one place.
pub(crate) const PARALLEL_STEPS: usize = 10;

/// What happens on a host.
#[derive(Clone, Copy, Debug)]
pub enum HostEvent<'a> {
    /// A step begins.
    Begun(Action),
    /// An event of the operation, as `docs/reference/events.md` lists them.
    Event(&'a Value),
    /// The step is done.
    Done(Action),
    /// A sentence on the batch that begins with this host.
    Batch(&'a str),
    /// The node cannot be drained yet. It is retried after the other nodes.
    PassedOver(&'a FleetError),
    /// The step has failed.
    Failed(&'a FleetError),
}

/// The plan to execute, and what the run needs for it.
#[derive(Clone, Copy)]
pub struct Order<'a> {
    /// The steps to execute.
    pub plan: &'a Plan,
    /// The bundles that hosts need.
    pub supplies: &'a Supplies,
    /// The batches in which worker nodes join. With `None`, no join waits for other nodes to become Ready.
    pub batches: Option<Batches>,
    /// The description of this run that other runs see when they try to take its locks.
    pub holder: &'a str,
    /// Receives the events of the run, each with the name of its host.
    pub on_event: &'a (dyn Fn(&str, HostEvent<'_>) + Sync),
}

/// The result of a run.
#[derive(Debug, Default)]
pub struct RunSummary {
    /// The steps that have succeeded.
    pub done: Vec<Step>,
    /// The hosts that have failed, each with its error.
    pub failed: Vec<(String, FleetError)>,
    /// Whether a failure stopped the run before all steps were tried.
    pub is_cut_short: bool,
}

impl RunSummary {
    /// Whether another run has taken over the cluster. This run must then change nothing more.
    fn is_replaced(&self) -> bool {
        self.failed.iter().any(|(_, error)| matches!(error, FleetError::Busy { .. }))
    }
}

struct Run<'a> {
    fleet: &'a Fleet<'a>,
    order: Order<'a>,
    hosts: BTreeMap<&'a str, &'a HostSpec>,
    outcome: Mutex<RunSummary>,
    /// The facts of the member, fetched on first use.
    facts: OnceLock<HostFacts>,
    /// The control-plane node that has taken over from a member that reboots.
    stand_in: Mutex<Option<String>>,
    /// What worked on the nodes before the run.
    former_function: FormerFunction,
    /// When a drained control-plane node last returned to service.
    control_plane_changed: Mutex<Option<Instant>>,
}

impl Fleet<'_> {
    /// Executes the steps of the plan.
    pub fn apply(&self, order: Order<'_>) -> RunSummary {
        let hosts = self.file.hosts_by_name();
        let run = Run {
            fleet: self,
            order,
            hosts,
            outcome: Mutex::default(),
            facts: OnceLock::new(),
            stand_in: Mutex::default(),
            former_function: function::observe_before(self, order),
            control_plane_changed: Mutex::default(),
        };
        run.check_earlier_changes();
        run.begin();
        // This precedes the steps that would take a backup, or schedule them.
        run.each(Action::StopLocalBackups, PARALLEL_STEPS);
        run.cautiously(Action::SetHttpProxy);
        run.each(Action::Prepare, PARALLEL_STEPS);
        run.each(Action::InstallPackages, PARALLEL_STEPS);
        run.each(Action::InstallRuntime, PARALLEL_STEPS);
        run.each(Action::LoadImages, PARALLEL_STEPS);
        run.each(Action::DownloadUpgrade, PARALLEL_STEPS);
        run.each(Action::CheckRuntime, PARALLEL_STEPS);
        run.each(Action::Uncordon, PARALLEL_STEPS);
        run.drained(Action::UpgradeRuntime);
        run.each(Action::UpgradeCluster, 1);
        run.drained(Action::UpgradeNode);
        run.finish_kube_proxy();
        run.each(Action::AddImages, PARALLEL_STEPS);
        run.drained(Action::ReplacePrograms);
        run.cautiously(Action::SetRegistries);
        run.each(Action::PlaceFiles, PARALLEL_STEPS);
        run.each(Action::Harden, PARALLEL_STEPS);
        run.each(Action::ConfigureCluster, 1);
        run.cautiously(Action::ConfigureNode);
        run.cautiously(Action::Patch);
        run.cautiously(Action::SetArguments);
        run.start_proxies();
        run.switch_endpoint();
        run.each(Action::Init, 1);
        run.each(Action::Encrypt, 1);
        run.each(Action::Forget, 1);
        // Each node becomes an etcd member before the next one starts to join.
        run.each(Action::JoinControlPlane, 1);
        run.join_workers();
        run.each(Action::ApplyNetwork, 1);
        // An add-on may need a label or a taint to change, and may never become ready.
        run.each(Action::Mark, PARALLEL_STEPS);
        run.all(&run.order.plan.removals(Action::FinishRemoval), 1);
        run.each(Action::RenewCertificates, PARALLEL_STEPS);
        run.each(Action::LeaveCertificates, PARALLEL_STEPS);
        run.each(Action::StartLocalBackups, 1);
        run.each(Action::ScheduleBackups, 1);
        run.each(Action::StartUnits, PARALLEL_STEPS);
        run.all(&run.order.plan.steps_at(Action::ApplyManifests), 1);
        run.each(Action::SizeAddons, 1);
        run.all(&run.order.plan.removals(Action::Remove), 1);
        // Reset control-plane nodes one at a time, so that their members leave etcd cleanly for as long as possible.
        let (control_planes, workers) = run.by_role(Action::Reset);
        run.all(&workers, PARALLEL_STEPS);
        run.all(&control_planes, 1);
        run.drained(Action::Maintain);
        run.record_baselines();
        run.check_new_endpoint();
        run.outcome.into_inner().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<'a> Run<'a> {
    fn steps(&self, action: Action) -> Vec<&'a Step> {
        self.order.plan.steps.iter().filter(|step| step.action == action).collect()
    }

    /// The steps of control-plane nodes, and those of worker nodes.
    fn by_role(&self, action: Action) -> (Vec<&'a Step>, Vec<&'a Step>) {
        let is_control_plane =
            |step: &&Step| self.host(step).is_some_and(|host| host.role == Role::ControlPlane);
        self.steps(action).into_iter().partition(is_control_plane)
    }

    fn host(&self, step: &Step) -> Option<&'a HostSpec> {
        self.hosts.get(step.host.as_str()).copied()
    }

    fn outcome(&self) -> MutexGuard<'_, RunSummary> {
        self.outcome.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// A control-plane node of the cluster, which may have been created in this run.
    fn member(&self) -> Option<&'a Connection> {
        let founder = self.outcome().done.iter().find(|step| step.action == Action::Init).cloned();
        let stand_in = self.stand_in.lock().unwrap_or_else(PoisonError::into_inner).clone();
        let name = stand_in.or(founder.map(|step| step.host)).or_else(|| self.order.plan.member.clone())?;
        self.fleet.connections.get(&name)
    }

    fn facts(&self, member: &Connection) -> Result<&HostFacts, FleetError> {
        match self.facts.get() {
            Some(facts) => Ok(facts),
            None => {
                let facts = member.query(&ObserveFacts)?;
                Ok(self.facts.get_or_init(|| facts))
            }
        }
    }

    fn each(&self, action: Action, at_once: usize) {
        self.all(&self.steps(action), at_once);
    }

    fn all(&self, steps: &[&Step], at_once: usize) {
        in_parallel(steps, at_once, |step| {
            self.step(step, &|site| self.perform(step, site)).unwrap_or_else(|e| self.fail(step, e));
        });
    }

    /// Changes control-plane nodes one after the other, then one worker node, then all others: settings that a kubelet
    /// refuses must not reach all of them.
    fn cautiously(&self, action: Action) {
        let (control_planes, workers) = self.by_role(action);
        self.all(&control_planes, 1);
        let (first, others) = workers.split_at(workers.len().min(1));
        self.all(first, 1);
        self.all(others, PARALLEL_STEPS);
    }

    /// Runs a step, unless the run has stopped or an earlier step has failed on this host.
    fn step(&self, step: &Step, work: &dyn Fn(Site<'_>) -> Result<(), FleetError>) -> Result<(), FleetError> {
        // A machine that is gone has no connection, so its step runs on a member of the cluster.
        let connection = self.fleet.connections.get(&step.host).or_else(|| self.member());
        let (Some(host), Some(connection)) = (self.host(step), connection) else { return Ok(()) };
        {
            let outcome = self.outcome();
            if outcome.is_cut_short || outcome.failed.iter().any(|(name, _)| *name == step.host) {
                return Ok(());
            }
        }
        crate::connection::interrupt::check()?;
        self.confirm(connection)?;
        (self.order.on_event)(&step.host, HostEvent::Begun(step.action));
        work(Site {
            connection,
            host,
            event: &|event| (self.order.on_event)(&step.host, HostEvent::Event(event)),
        })?;
        (self.order.on_event)(&step.host, HostEvent::Done(step.action));
        self.outcome().done.push(step.clone());
        Ok(())
    }

    /// Checks that no other run has taken over, which can happen if this one was suspended or disconnected for long.
    fn confirm(&self, connection: &Connection) -> Result<(), FleetError> {
        connection.confirm_with(self.member())
    }

    /// Records a failure. The run stops if a control-plane node or a trial has failed, if a node has stopped working, if another run has
    /// taken over, if `drain.waitFor` has timed out, or if `options.failures` is reached. Failed drains do not count towards that limit.
    fn fail(&self, step: &Step, error: FleetError) {
        (self.order.on_event)(&step.host, HostEvent::Failed(&error));
        let is_worker = self.host(step).is_some_and(|host| host.role == Role::Worker);
        let mut outcome = self.outcome();
        let concerns_all = matches!(error, FleetError::NotWorking { .. } | FleetError::WaitTimedOut { .. });
        outcome.failed.push((step.host.clone(), error));
        let is_failure = |(_, error): &&(String, FleetError)| !matches!(error, FleetError::Undrained { .. });
        let failures = outcome.failed.iter().filter(is_failure).count();
        outcome.is_cut_short |= outcome.is_replaced()
            || !is_worker
            || concerns_all
            || step.action.is_trial()
            || failures >= self.fleet.file.options.failures.map_or(1, usize::from);
    }
}
