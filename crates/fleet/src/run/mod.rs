//! The run: executes the steps of a plan in the order of the table of actions, each through the gate, and decides which failures stop it.

mod actions;
pub mod backups;
mod baselines;
pub mod bundles;
pub(crate) mod changes;
pub mod conclusion;
pub(crate) mod creation;
mod drain;
mod drained;
mod endpoint;
mod features;
mod first_upgrade;
pub mod function_check;
mod gate;
mod joins;
mod kube_proxy;
mod kube_proxy_trial;
mod locks;
mod maintenance;
mod manifests;
mod pace;
mod ports;
mod recovery;
mod rollback;
mod supplied_bundle;
pub mod supply;
mod workloads;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};

use lifecycle::agent::facts::HostFacts;
use lifecycle::agent::requests::ObserveFacts;
use serde_json::Value;

use self::gate::GateState;
pub use self::joins::Batches;
pub use self::locks::Hold;
use self::supply::Supplies;
use crate::FleetError;
use crate::connection::hosts::Fleet;
use crate::connection::{Connection, Site, interrupt};
use crate::file::{HostSpec, Role};
use crate::plan::{Action, Gate, Plan, Recovery, Step};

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
    /// Work begins that is no step, such as a check or a rollback. [`Self::Batch`] has its outcome.
    Activity(&'a str),
    /// A sentence on the batch that begins with this host, or the outcome of its activity.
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
    /// The batches in which worker nodes join. With `None`, no join waits for other nodes.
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
    /// The failures from which the run has yet to recover. They then move into the outcome.
    failures: Mutex<Vec<(Step, FleetError)>>,
    /// The steps whose node could not be drained at the first attempt, by action and host.
    passed_over: Mutex<BTreeSet<(Action, &'a str)>>,
    gate: Mutex<GateState>,
    /// The facts of the member, fetched on first use.
    facts: OnceLock<HostFacts>,
    /// Set once the run has checked that one host holds the virtual address.
    has_one_holder: OnceLock<()>,
    /// The control-plane node that has taken over from a member that reboots.
    stand_in: Mutex<Option<String>>,
}

impl Fleet<'_> {
    /// Executes the steps of the plan.
    pub fn apply(&self, order: Order<'_>) -> RunSummary {
        let run = Run {
            fleet: self,
            order,
            hosts: self.file.hosts_by_name(),
            outcome: Mutex::default(),
            failures: Mutex::default(),
            passed_over: Mutex::default(),
            gate: Mutex::default(),
            facts: OnceLock::new(),
            has_one_holder: OnceLock::new(),
            stand_in: Mutex::default(),
        };
        if let Err(error) = run.observe_verdicts() {
            run.stop(order.plan.member.as_deref().unwrap_or_default(), error);
        }
        run.begin();
        let mut places = order.plan.steps_by_place();
        // Workers need only one API server. Batches wait for the gate, which needs all of them.
        if order.batches.is_none()
            && places.contains_key(&Action::JoinControlPlane)
            && let Some(workers) = places.remove(&Action::Join)
        {
            places.entry(Action::JoinControlPlane).or_default().extend(workers);
        }
        for (place, mut steps) in places {
            steps.retain(|step| place != Action::UpgradeNode || !run.is_done(step));
            run.run_steps(place, &steps);
        }
        run.require_awaited();
        run.require_suspects(&[]);
        run.record_baselines();
        run.recover();
        run.outcome.into_inner().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<'a> Run<'a> {
    /// Runs the steps that have the place of one action.
    fn run_steps(&self, action: Action, steps: &[&'a Step]) {
        let included = steps.first().and_then(|step| self.included_in(step));
        self.guard(included.map_or(action, |step| step.action), steps);
        if matches!(action, Action::SwitchEndpoint | Action::Init | Action::JoinControlPlane) {
            self.require_one_holder(steps);
        }
        match action {
            Action::SwitchEndpoint => self.switch_endpoint(steps),
            Action::JoinControlPlane => self.join_side_by_side(steps),
            Action::Join => self.join_workers(steps),
            _ => self.at_pace(action, steps),
        }
        match action {
            Action::UpgradeCluster => self.finish_included(steps),
            Action::UpgradeNode => self.finish_kube_proxy(),
            Action::StartProxy => self.require_one_holder(steps),
            _ => self.require_cluster(steps),
        }
        self.recover();
    }

    /// Runs a step, unless the run has stopped or an earlier step has failed on this host.
    fn step(&self, step: &Step) -> Result<(), FleetError> {
        if self.stops(step) || self.count_failures(|host, _| host == step.host) > 0 {
            return Ok(());
        }
        if !self.tries_stored_settings(step) {
            interrupt::check()?;
        }
        self.on_site(step, |site| {
            self.confirm(site.connection)?;
            (self.order.on_event)(&step.host, HostEvent::Begun(step.action));
            if let Some(member) = self.member().filter(|_| step.action.drains()) {
                self.drain(site, member)?;
                // The drain may have taken long enough to lose the locks.
                self.confirm(site.connection)?;
            }
            let work = if step.action.drains_for_a_while() { Self::upgrade } else { Self::perform };
            let gated = || self.through_gate(step, site, || work(self, step, site));
            // A later run could not roll back, because only this one knows the former settings.
            if self.can_roll_back(step) { interrupt::postponed(gated) } else { gated() }?;
            (self.order.on_event)(&step.host, HostEvent::Done(step.action));
            self.outcome().done.push(step.clone());
            Ok(())
        })
    }

    fn on_site(
        &self,
        step: &Step,
        work: impl FnOnce(Site<'_>) -> Result<(), FleetError>,
    ) -> Result<(), FleetError> {
        // A machine that is gone has no connection, so its step runs on a member of the cluster.
        let connection = self.fleet.connections.get(&step.host).or_else(|| self.member());
        let Some((host, connection)) = self.host(step).zip(connection) else { return Ok(()) };
        work(Site {
            connection,
            host,
            event: &|event| (self.order.on_event)(&step.host, HostEvent::Event(event)),
        })
    }

    fn host(&self, step: &Step) -> Option<&'a HostSpec> {
        self.hosts.get(step.host.as_str()).copied()
    }

    fn outcome(&self) -> MutexGuard<'_, RunSummary> {
        lock(&self.outcome)
    }

    /// A control-plane node of the cluster, which may have been created in this run.
    fn member(&self) -> Option<&'a Connection> {
        let known = lock(&self.stand_in).clone().or_else(|| self.order.plan.member.clone());
        let founder =
            || Some(self.outcome().done.iter().find(|step| step.action == Action::Init)?.host.clone());
        self.fleet.connections.get(&known.or_else(founder)?)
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

    /// Checks that no other run has taken over, which can happen if this one was suspended or disconnected for long.
    fn confirm(&self, connection: &Connection) -> Result<(), FleetError> {
        connection.confirm_with(self.member())
    }

    fn can_roll_back(&self, step: &Step) -> bool {
        self.gate_of(step).and_then(Gate::recovery) == Some(Recovery::RollBack)
    }

    /// Whether this step gives the settings that the run has stored to their first node. Until then, nobody knows whether they work.
    fn tries_stored_settings(&self, step: &Step) -> bool {
        let is_last = |action| self.outcome().done.last().is_some_and(|done| done.action == action);
        step.action == Action::ConfigureNode && is_last(Action::ConfigureCluster)
    }

    fn is_done(&self, step: &Step) -> bool {
        self.outcome().done.contains(step)
    }

    fn is_cut_short(&self) -> bool {
        self.outcome().is_cut_short
    }

    /// Whether the run has stopped for this step. Workers that fail to join beside the control plane must not leave etcd with two members.
    fn stops(&self, step: &Step) -> bool {
        let have_workers_stopped_it = || {
            let failures = Vec::from_iter(lock(&self.failures).iter().map(|(failed, _)| failed.action));
            self.outcome().failed.is_empty()
                && failures.iter().all(|action| *action == Action::Join)
                && !failures.is_empty()
        };
        self.is_cut_short() && !(step.action == Action::JoinControlPlane && have_workers_stopped_it())
    }

    fn count_failures(&self, is_meant: impl Fn(&str, &FleetError) -> bool) -> usize {
        let recent = lock(&self.failures).iter().filter(|(step, error)| is_meant(&step.host, error)).count();
        recent + self.outcome().failed.iter().filter(|(host, error)| is_meant(host, error)).count()
    }

    /// Records the failure of a step. Workers may fail until `options.failures` is reached, and failed drains do not count. That
    /// does not hold for a failure that other nodes would share.
    fn fail(&self, step: &Step, error: FleetError) {
        (self.order.on_event)(&step.host, HostEvent::Failed(&error));
        let is_worker = self.host(step).is_some_and(|host| host.role == Role::Worker);
        let concerns_all = match error {
            FleetError::NotWorking { .. } => !step.action.creates_node(),
            FleetError::WaitTimedOut { .. } | FleetError::Busy { .. } | FleetError::Interrupted => true,
            _ => step.action.is_trial() || self.can_roll_back(step),
        };
        lock(&self.failures).push((step.clone(), error));
        let failures = self.count_failures(|_, error| !matches!(error, FleetError::Undrained { .. }));
        let limit = self.fleet.file.options.failures.map_or(1, usize::from);
        self.outcome().is_cut_short |= !is_worker || concerns_all || failures >= limit;
    }

    /// Ends the run for a failure that belongs to no step.
    fn stop(&self, host: &str, error: FleetError) {
        (self.order.on_event)(host, HostEvent::Failed(&error));
        let mut outcome = self.outcome();
        outcome.failed.push((host.into(), error));
        outcome.is_cut_short = true;
    }
}

/// A thread that has panicked ends the program anyway.
fn lock<T>(shared: &Mutex<T>) -> MutexGuard<'_, T> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}
