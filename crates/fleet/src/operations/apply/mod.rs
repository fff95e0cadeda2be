//! `cluster apply`: brings the hosts in line with the cluster file. `cluster up`, `scale`, `down` and `restore` run a part of it.
//!
//! An upgrade across several minor versions has one stage for each. In a stage, nodes first move to the addresses of the file. Then the
//! hosts are compared with the file, the plan is shown and checked, and the user agrees. Only then are the hosts locked. The plan is made
//! again under the lock, and runs only if it is still the one that the user has seen. No progress is stored: after a failure, the same
//! command compares again and does what is left. A worker that is off in the first stage is left out of all, and the run is then done
//! only in part.

mod comparison;
mod moves;
mod operator;
mod scope;
mod stages;
mod trial;

use std::path::Path;

use host::Diagnostic;
use kubeadm::{Context, Event};

pub use operator::{Confirmation, Notice, Operator, Purpose, RejectedFiles};
pub use scope::Scope;

use self::scope::{Agreement, Consent};
use crate::FleetError;
use crate::connection::hosts::{Arrival, Fleet};
use crate::file::ClusterFile;
use crate::observed::FleetState;
use crate::observed::off_workers::LeftOut;
use crate::operations::identity::FileIdentity;
use crate::plan::{Action, Plan, Step, plan};
use crate::run::Batches;
use crate::run::bundles::{download_missing, verify_named};
use crate::run::supply::Supplies;
use crate::run::{Order, RunSummary};

/// An earlier move may have to end before those of the file begin.
const MOVES_IN_A_STAGE: usize = 2;

/// The work of bringing hosts in line with one cluster file.
pub struct Convergence<'a, O> {
    /// The machine that has the file, and the receiver of warnings.
    pub context: Context<'a>,
    /// The path of the cluster file.
    pub path: &'a Path,
    /// The batches in which worker nodes join.
    pub batches: Option<Batches>,
    /// Connects, asks and shows.
    pub operator: O,
}

impl<O: Operator> Convergence<'_, O> {
    /// Applies the file, stage by stage. A `saved` plan is followed without a prompt. Each stage and each move has its own report.
    pub fn apply(
        &self,
        file: &ClusterFile,
        scope: &Scope,
        saved: Option<Plan>,
        mut on_report: impl FnMut(O::Report),
    ) -> Result<(), O::Error> {
        let (stages, mut connected) = self.stages(file)?;
        let mut consent = saved.map_or(Consent::Pending, |plan| Consent::Saved(plan.into()));
        let mut earlier = FleetState::default();
        for (stage, then) in stages.iter() {
            let mut arrival = self.connect(stage, connected.take(), &earlier)?;
            for _ in 0..MOVES_IN_A_STAGE {
                let Some(moves) = arrival.moves()? else { break };
                on_report(self.move_nodes(&arrival.fleet, &moves, consent.saved_plan())?);
                // A saved plan covers nothing else.
                if consent.saved_plan().is_some() {
                    return Ok(());
                }
                // The agents give up their locks when their sessions end.
                drop(arrival);
                arrival = self.connect(stage, None, &earlier)?;
            }
            let is_last = then.is_empty();
            let (report, seen) = self.apply_stage(arrival, &Agreement { scope, consent, then })?;
            if let Some(left_out) = LeftOut::of(&seen.off).filter(|_| is_last) {
                return Err(self.operator.end_partly(report, left_out));
            }
            on_report(report);
            earlier = seen;
            // The first plan lists the later versions, so its confirmation covers them.
            consent = Consent::Given;
        }
        Ok(())
    }

    /// Applies the changes in `scope`, which the user has confirmed before there was a plan. No host is left out.
    pub fn apply_confirmed(&self, file: &ClusterFile, scope: &Scope) -> Result<O::Report, O::Error> {
        let agreement = Agreement { scope, consent: Consent::Given, then: Vec::new() };
        let mut arrival = self.connect(file, None, &FleetState::default())?;
        arrival.unresponsive.clear();
        Ok(self.apply_stage(arrival, &agreement)?.0)
    }

    /// Connects to the hosts of a stage, unless they are `connected`. The hosts that the `earlier` stage has done without are not tried,
    /// because each attempt would take a timeout.
    fn connect<'f>(
        &self,
        stage: &'f ClusterFile,
        connected: Option<Arrival<'f>>,
        earlier: &FleetState,
    ) -> Result<Arrival<'f>, O::Error> {
        if let Some(arrival) = connected {
            return Ok(arrival.for_stage(stage));
        }
        let skipped = earlier.off.iter().map(|worker| &worker.host).chain(&earlier.silent).cloned().collect();
        Ok(Arrival { off: earlier.off.clone(), ..self.operator.connect(stage, &skipped)? })
    }

    /// The phases of one stage. Returns its report, and the state before the steps.
    fn apply_stage(
        &self,
        arrival: Arrival<'_>,
        agreement: &Agreement<'_>,
    ) -> Result<(O::Report, FleetState), O::Error> {
        let (fleet, seen, shown) = self.make_plan(arrival, agreement)?;
        let story = self.show_plan(&fleet, &shown, agreement.scope)?;
        if shown.steps.is_empty() {
            self.catch_up(&fleet, &seen, &shown, agreement.scope, &story)?;
            return Ok((self.operator.end(story, &shown, &[]), seen));
        }
        let supplies = self.prepare(&fleet, &seen, &shown, &agreement.consent)?;
        let _locks = fleet.hold(&seen, &self.operator.holder())?;
        let (seen, plan) = self.confirm_plan(&fleet, &seen, &shown, agreement)?;
        self.renew_units(&fleet, &seen);
        self.forget_former_cluster(&fleet, &plan)?;
        let summary = self.run_steps(&fleet, &plan, &supplies, &story);
        // A cluster that was created is this file's, even if a later step has failed.
        self.identify(&fleet, founder(&summary.done).or(plan.member.as_deref()), agreement.scope);
        let done = summary.conclude(fleet.file, &plan)?;
        fleet.remember(&seen, &plan)?;
        end_restore(&fleet, &seen, &plan, agreement.scope)?;
        Ok((self.operator.end(story, &plan, &done), seen))
    }

    /// Compares the hosts with the file, and asks what the drains would meet.
    fn make_plan<'f>(
        &self,
        arrival: Arrival<'f>,
        agreement: &Agreement<'_>,
    ) -> Result<(Fleet<'f>, FleetState, Plan), FleetError> {
        let (fleet, seen, found) = self.compare(arrival)?;
        agreement.scope.require_covered(self.path, &found)?;
        let mut plan = agreement.adapt(fleet.file, found);
        fleet.foresee_drains(self.context.host, &mut plan)?;
        plan.require_way_back(fleet.file)?;
        plan.verdicts = fleet.verdicts(plan.member.as_deref(), plan.interrupted_hosts());
        Ok((fleet, seen, plan))
    }

    /// A plan that is certain to be blocked is shown before it is refused.
    fn show_plan(&self, fleet: &Fleet<'_>, plan: &Plan, scope: &Scope) -> Result<O::Story, FleetError> {
        let story = self.operator.show(fleet.file, plan, scope.traits().purpose);
        plan.require_backup_files(fleet.file)?;
        plan.require_no_obstacle(fleet.file)?;
        plan.drains.require_unblocked(&fleet.file.drain)?;
        Ok(story)
    }

    /// Plans again under the locks, because others may have changed the hosts since the user agreed.
    fn confirm_plan(
        &self,
        fleet: &Fleet<'_>,
        earlier: &FleetState,
        shown: &Plan,
        agreement: &Agreement<'_>,
    ) -> Result<(FleetState, Plan), FleetError> {
        let seen = fleet.look(earlier, |host, command| self.report_wait(host, command))?;
        let current =
            Plan { drains: shown.drains.clone(), ..agreement.adapt(fleet.file, plan(fleet.file, &seen)?) };
        require_unchanged(&current, agreement.consent.saved_plan().unwrap_or(shown))?;
        Ok((seen, current))
    }

    fn forget_former_cluster(&self, fleet: &Fleet<'_>, plan: &Plan) -> Result<(), FleetError> {
        let is_replaced = founder(&plan.steps).is_some() && fleet.file.ca_cert_hash.is_some();
        if is_replaced { self.with_identity(|identity| identity.forget()) } else { Ok(()) }
    }

    fn run_steps(&self, fleet: &Fleet<'_>, plan: &Plan, supplies: &Supplies, story: &O::Story) -> RunSummary {
        let (batches, holder) = (self.batches, &self.operator.holder());
        self.operator
            .follow(story, |on_event| fleet.apply(Order { plan, supplies, batches, holder, on_event }))
    }

    /// Does all that can refuse a plan without a lock, so that nothing of it stops the run halfway. Downloads follow the prompt.
    fn prepare(
        &self,
        fleet: &Fleet<'_>,
        seen: &FleetState,
        plan: &Plan,
        consent: &Consent,
    ) -> Result<Supplies, O::Error> {
        let host = self.context.host;
        let named = verify_named(host, fleet.file, seen, plan)?;
        self.try_files(fleet, plan, consent)?;
        self.ask(consent, plan.key_change().map_or(Confirmation::Plan, |_| Confirmation::PlanWithOtherKey))?;
        download_missing(host, fleet.file, seen, plan, named, |wanted| self.operator.download(wanted))
    }

    /// Ends a run that has no steps. An earlier one may have ended after its last step, before it had checked and recorded the result.
    fn catch_up(
        &self,
        fleet: &Fleet<'_>,
        seen: &FleetState,
        plan: &Plan,
        scope: &Scope,
        story: &O::Story,
    ) -> Result<(), O::Error> {
        let is_unsettled = seen.hosts.values().any(|(facts, _)| facts.is_unsettled);
        let has_news = plan.has_news(seen);
        let needs_gate = plan.initialization.is_some() || !fleet.suspects(plan)?.is_empty();
        let _locks = (is_unsettled || has_news || needs_gate)
            .then(|| fleet.hold(seen, &self.operator.holder()))
            .transpose()?;
        if is_unsettled {
            fleet.record_baselines(&plan.edits)?;
        }
        if has_news {
            fleet.remember(seen, plan)?;
        }
        self.renew_units(fleet, seen);
        self.identify(fleet, plan.member.as_deref(), scope);
        end_restore(fleet, seen, plan, scope)?;
        if needs_gate {
            self.run_steps(fleet, plan, &Supplies::default(), story).conclude(fleet.file, plan)?;
        }
        Ok(())
    }

    fn ask(&self, consent: &Consent, confirmation: Confirmation) -> Result<(), O::Error> {
        match consent {
            Consent::Pending => self.operator.confirm(confirmation),
            Consent::Saved(_) | Consent::Given => Ok(()),
        }
    }

    /// Outdated units are no reason to stop.
    fn renew_units(&self, fleet: &Fleet<'_>, seen: &FleetState) {
        if let Err(error) = fleet.renew_units(seen) {
            let reason = Diagnostic::of(&error).one_line();
            self.context.tell(Event::unfinished(format!(
                "timers still run an older release of Kubewright: {reason}"
            )));
        }
    }

    fn identify(&self, fleet: &Fleet<'_>, member: Option<&str>, scope: &Scope) {
        if let Some(member) = member.filter(|_| scope.traits().identifies_cluster) {
            self.with_identity(|identity| identity.follow(fleet, member));
        }
    }

    fn with_identity<T>(&self, work: impl FnOnce(FileIdentity<'_>) -> T) -> T {
        let on_note = |note: &str| self.operator.notify(Notice::FileNote(note));
        work(FileIdentity { context: self.context, path: self.path, on_note: &on_note })
    }

    fn report_wait(&self, host: &str, command: &str) {
        self.operator.notify(Notice::Waiting { host, command });
    }

    fn warn(&self, messages: impl IntoIterator<Item = String>) {
        messages.into_iter().for_each(|message| self.context.tell(Event::warning(message)));
    }
}

/// The host on which these steps create the cluster.
fn founder(steps: &[Step]) -> Option<&str> {
    steps.iter().find(|step| step.action == Action::Init).map(|step| step.host.as_str())
}

fn require_unchanged(current: &Plan, agreed: &Plan) -> Result<(), FleetError> {
    let hosts = current.changed_since(agreed);
    if hosts.is_empty() { Ok(()) } else { Err(FleetError::Stale { hosts }) }
}

fn end_restore(fleet: &Fleet<'_>, seen: &FleetState, plan: &Plan, scope: &Scope) -> Result<(), FleetError> {
    if scope.traits().ends_restore { fleet.end_restore(&seen.hosts, plan.takes_over) } else { Ok(()) }
}

#[cfg(test)]
mod tests;
