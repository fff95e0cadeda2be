//! `cluster restore`: gives a cluster its data and one control-plane node back, whatever is left of its hosts. The rest is the
//! work of an ordinary `cluster apply`.
//!
//! This page has the order of work. `hosts` observes. `source`, `identity`, `endpoint` and `course` decide, without side effects.
//! `preparation` and `run` execute, and `clean_up` ends the run.
//!
//! - Nothing is stopped or reset before every member's room is checked, and the backup is uploaded and verified. The preparation
//!   stores no record, so a run that is killed in it leaves at most its upload, which the next run reuses or removes.
//! - One rule says whether data may be replaced (`lifecycle/src/etcd/restore/guard.rs`). `etcd restore` asks it too.
//! - The record lies on the host that gets the data (`lifecycle/src/etcd/restore_notes.rs`). New data has a stamp of the run, and both
//!   arrive in one rename, so a resumed run knows whether to restore.
//! - The other members are halted before the data is replaced. systemd refuses to start them until `rejoin`, `reset` or `abort` removes their mark
//!   (`kubeadm/src/actions/etcd/halt.rs`).
//! - No member rejoins before the first node is reconciled, because only that node has the keys of the backup.
//! - What the hosts' commands leave to the user (`leftovers`) goes into the record, so a resumed run reports it too.
//! - Backups are scheduled last. The nodes of a twin remember the target that belongs to their original, and `apply` leaves it alone
//!   (`plan/backups.rs`).

mod clean_up;
mod course;
mod endpoint;
mod hosts;
mod identity;
mod leftovers;
mod operator;
mod preparation;
mod remains;
mod run;
mod source;
mod steps;
#[cfg(test)]
mod tests;
mod wish;
mod workload_hold;

use std::collections::BTreeSet;

use host::Code;
use kubeadm::Event;
use kubeadm::observed::workload_hold::WorkloadHold;
use lifecycle::etcd::restore_notes::RestoreRecord;

pub use course::{Course, Data};
pub use leftovers::Leftovers;
pub use operator::{Proposal, RestoreOperator};
pub use remains::{Interrupted, Remains};
pub use run::RestoreSource;
pub use source::{check_waiting, own_folder};
pub use wish::{BackupWish, Choice, RestoreWish};

use self::course::{decide, decide_abort};
use self::hosts::Restore;
use self::identity::Observation;
use self::run::RestoreOrder;
use self::source::needs_backup;
use crate::FleetError;
use crate::connection::hosts::Fleet;
use crate::file::{ClusterFile, Role};
use crate::operations::apply::{Confirmation, Convergence, Notice, Purpose, Scope};
use crate::operations::identity::FileIdentity;
use crate::plan::{Action, Plan, Step};
use crate::run::bundles::{download_missing, verify_named};
use crate::run::function_check::{ClusterFunction, FormerFunction};

const REPEAT: &str = "then run the same command again";

/// The work of restoring the cluster of one file.
pub struct ClusterRestore<'a, O> {
    /// The `cluster apply` that follows, with the operator.
    pub convergence: Convergence<'a, O>,
    /// The hosts that are declared gone. The file no longer has them.
    pub gone: &'a [String],
}

/// A cluster that has its data and a working control-plane node again.
pub struct RestoredData {
    /// What was decided.
    pub course: Course,
    /// The record of the run.
    pub record: RestoreRecord,
    /// What the user must learn.
    pub left: Leftovers,
    /// The hosts that have survived.
    remains: Remains,
}

/// A restore that has ended.
pub struct RestoreOutcome<O: RestoreOperator> {
    /// How the data has come back.
    pub data: RestoredData,
    /// The report of applying the file.
    pub applied: O::Report,
    /// The hosts on which backups could not be scheduled.
    pub unscheduled: Vec<(String, FleetError)>,
    /// What the cluster has said about a hold on its workloads.
    pub hold: Result<Option<WorkloadHold>, FleetError>,
    /// The result of the smoke test.
    pub function: Result<ClusterFunction, O::Error>,
}

impl<O: RestoreOperator> ClusterRestore<'_, O> {
    /// Restores the cluster, or resumes an interrupted restore.
    pub fn run(&self, file: &ClusterFile, wish: RestoreWish) -> Result<RestoreOutcome<O>, O::Error> {
        let data = self.restore_data(file, wish)?;
        // On an empty host the backup's CA has come back, and the file may still have a later one.
        let ca_cert_hash = file.ca_cert_hash.clone().filter(|_| !data.record.is_founding);
        self.restore_nodes(&ClusterFile { ca_cert_hash, ..file.clone() }, data).map_err(|error| {
            O::advise(error, &format!("The data is restored, and is not replaced a second time; {REPEAT}"))
        })
    }

    /// Gives the data to etcd, and to one control-plane node. The connections and locks end with this function.
    fn restore_data(&self, file: &ClusterFile, mut wish: RestoreWish) -> Result<RestoredData, O::Error> {
        let Convergence { context, operator, .. } = &self.convergence;
        let etcd_file = file.of_etcd_hosts();
        let hosts = Restore { nodes: &self.connect(file)?, etcd: &self.connect(&etcd_file)? };

        // Observe.
        let remains = self.observe(&hosts)?;
        remains.warnings().for_each(|warning| context.tell(Event::warning(warning)));
        identity::check_practice(&remains, &wish)?;
        let fetched = needs_backup(file, &remains, &wish)
            .then(|| operator.fetch(hosts.nodes, &remains, &wish))
            .transpose()?;
        let source = fetched.as_ref().map(AsRef::as_ref);
        let backup = source.map(|source| &source.inventory);
        let elsewhere = backup.map_or(Ok(Vec::new()), |backup| hosts.living_elsewhere(&remains, backup))?;
        let seen = Observation { remains: &remains, backup, elsewhere: &elsewhere };

        // Decide, and ask.
        let mut course = decide(file, seen, &wish)?;
        if let (Some((host, revision)), Some(backup)) = (&course.offer, backup)
            && operator.prefers_survivor(host, *revision, backup.revision)?
        {
            wish.choice = Choice::Recover;
            course = decide(file, seen, &wish)?;
        }
        let (plan, state) = hosts.plan(&remains, &course)?;
        let bundles = verify_named(context.host, file, &state, &plan)?;
        let story = self.show(&hosts, &plan);
        let (wish, gone) = (&wish, self.gone);
        operator.confirm_restore(&Proposal {
            file,
            wish,
            remains: &remains,
            backup: fetched.as_ref(),
            course: &course,
            gone,
        })?;
        let supplies =
            &download_missing(context.host, file, &state, &plan, bundles, |it| operator.download(it))?;

        // Lock. The hosts may have changed during the prompt, and may change again during the upload.
        let _holds = hosts.hold(&remains, &operator.holder())?;
        let require_same_course =
            || course.require_current(file, Observation { remains: &self.observe(&hosts)?, ..seen }, wish);
        if !operator.is_agreed() {
            require_same_course()?;
        }

        // Back up, upload and verify, and only then stop and replace.
        let (record, left) = operator.follow(&story, |on_event| {
            let order = RestoreOrder {
                plan: &plan,
                remains: &remains,
                course: &course,
                wish,
                source,
                gone,
                supplies,
                on_event,
            };
            let unprepared =
                |error: FleetError| O::advise(error.into(), &preparation::advice(&remains, wish));
            hosts.prepare(order, require_same_course).map_err(unprepared)?;
            let left = hosts.carry_out(order).map_err(|error| O::advise(error.into(), REPEAT))?;
            Ok::<_, O::Error>((order.record(), left))
        })?;

        // The file of a practice run may be the original's, whose CA can be newer than the backup's.
        let founder = plan.steps.iter().find(|step| step.action == Action::Refound).map(|step| &step.host);
        if let Some(member) = founder.or(course.control_plane.as_ref()).filter(|_| !record.is_practice) {
            let on_note = |note: &str| operator.notify(Notice::FileNote(note));
            FileIdentity { context: *context, path: &wish.path, on_note: &on_note }
                .follow(hosts.nodes, member);
        }
        Ok(RestoredData { remains: remains.without(&course.displaced), course, record, left })
    }

    /// Joins the empty hosts, recalls the workers, schedules the backups, ends the record, and checks all nodes.
    fn restore_nodes(
        &self,
        file: &ClusterFile,
        mut data: RestoredData,
    ) -> Result<RestoreOutcome<O>, O::Error> {
        let (operator, twin_of) = (&self.convergence.operator, data.course.twin_of.as_deref());
        // No host's return may depend on the target.
        let without_backups = ClusterFile { backup: None, ..file.clone() };
        let applied = self.convergence.apply_confirmed(&without_backups, &Scope::Restore)?;

        let etcd_file = file.of_etcd_hosts();
        let hosts = Restore { nodes: &self.connect(file)?, etcd: &self.connect(&etcd_file)? };
        let story = operator.begin(file);
        data.left
            .tasks
            .extend(operator.follow(&story, |on_event| hosts.recall_workers(&data.remains, on_event))?);
        let mut unscheduled = Vec::new();
        if file.backup.is_some() && twin_of.is_none() {
            unscheduled = operator.follow(&story, |on_event| hosts.take_over_backups(on_event));
        }
        hosts.nodes.record_missing_baselines()?;
        hosts.end(twin_of)?;

        let hold = hosts.nodes.observe_workload_hold();
        let first = file.present(Role::ControlPlane).next().map(|host| &host.name);
        let member = data.course.control_plane.as_ref().or(first).map_or("", String::as_str);
        let function = operator.follow(&story, |on_event| {
            hosts.nodes.require_function(member, &FormerFunction::default(), on_event)
        });
        Ok(RestoreOutcome { data, applied, unscheduled, hold, function: function.map_err(Into::into) })
    }

    /// `abort`: lets the former cluster continue. Returns the steps that this has taken.
    pub fn abort(&self, file: &ClusterFile, wish: &RestoreWish) -> Result<Vec<Step>, O::Error> {
        let (operator, etcd_file) = (&self.convergence.operator, file.of_etcd_hosts());
        let hosts = Restore { nodes: &self.connect(file)?, etcd: &self.connect(&etcd_file)? };
        let remains = self.observe(&hosts)?;
        let plan = Plan { steps: decide_abort(&remains, wish)?, ..Plan::default() };
        let story = self.show(&hosts, &plan);
        if !plan.steps.is_empty() {
            operator.confirm(Confirmation::Plan)?;
        }
        let _holds = hosts.hold(&remains, &operator.holder())?;
        // Another run may have replaced the data before the hosts were locked.
        let remains = self.observe(&hosts)?;
        let steps = decide_abort(&remains, wish)?;
        let given_up = operator.follow(&story, |on_event| hosts.give_up(&remains, &steps, on_event));
        given_up.map(|()| steps).map_err(|error| O::advise(error.into(), REPEAT))
    }

    /// Connects to all hosts. One that is unreachable may still run the former cluster.
    fn connect<'f>(&self, file: &'f ClusterFile) -> Result<Fleet<'f>, O::Error> {
        let arrival = self.convergence.operator.connect(file, &BTreeSet::new())?;
        let (names, errors): (Vec<&str>, Vec<FleetError>) =
            arrival.errors.into_iter().map(|(host, error)| (host.name.as_str(), error)).unzip();
        let advice = format!("If they are switched off or destroyed, add: --gone {}", names.join(","));
        match FleetError::join(errors) {
            Some(error @ FleetError::Unreachable { .. }) => Err(O::advise(error.into(), &advice)),
            Some(error) => Err(error.into()),
            None => Ok(arrival.fleet),
        }
    }

    fn observe(&self, hosts: &Restore<'_>) -> Result<Remains, FleetError> {
        let operator = &self.convergence.operator;
        hosts.observe(|host, command| operator.notify(Notice::Waiting { host, command }))
    }

    fn show(&self, hosts: &Restore<'_>, plan: &Plan) -> O::Story {
        let (operator, everyone) = (&self.convergence.operator, hosts.everyone());
        if plan.steps.is_empty() {
            operator.begin(&everyone)
        } else {
            operator.show(&everyone, plan, Purpose::PartOfCommand)
        }
    }
}

fn refused(code: Code, reason: String, help: impl Into<String>) -> FleetError {
    FleetError::Refused { code, reason, help: help.into() }
}
