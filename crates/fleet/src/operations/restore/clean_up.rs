//! The end of a restore, once all hosts have joined: the workers, the backups, and the record.

use std::collections::BTreeMap;

use host::parallel::in_parallel;
use lifecycle::backup::Ownership;
use lifecycle::etcd::requests::EndRestore;
use lifecycle::reconcile::Task;

use super::leftovers::StepReport;
use super::{Remains, Restore};
use crate::FleetError;
use crate::connection::hosts::{Dated, Fleet, PARALLEL_QUERIES, all};
use crate::connection::{Connection, Site};
use crate::file::{HostSpec, Role};
use crate::plan::Action;
use crate::run::{HostEvent, PARALLEL_STEPS};

impl Restore<'_> {
    /// Lets the surviving workers register again, if they joined after the backup was made. Returns what they must still do.
    pub fn recall_workers(
        &self,
        remains: &Remains,
        on_event: &(dyn Fn(&str, HostEvent<'_>) + Sync),
    ) -> Result<Vec<Task>, FleetError> {
        let workers: Vec<&str> = remains.nodes(self.nodes.file, Role::Worker).map(|(name, _)| name).collect();
        let recall = |host: &&str| -> Result<Vec<Task>, FleetError> {
            let (connection, tell) = (self.connection(host)?, |event: HostEvent<'_>| on_event(host, event));
            tell(HostEvent::Begun(Action::Reconcile));
            let report = connection
                .operate_for_report(&["etcd", "reconcile"], &[], |event| tell(HostEvent::Event(event)));
            tell(report.as_ref().map_or_else(HostEvent::Failed, |_| HostEvent::Done(Action::Reconcile)));
            report.map(|StepReport { tasks, .. }| tasks)
        };
        Ok(all(in_parallel(&workers, PARALLEL_STEPS, recall))?.concat())
    }

    /// Lets each control-plane node send the backups. Returns the hosts that have failed, which does not fail a restore.
    pub fn take_over_backups(&self, on_event: &dyn Fn(&str, HostEvent<'_>)) -> Vec<(String, FleetError)> {
        let schedule = |host: &HostSpec| {
            let tell = |event: HostEvent<'_>| on_event(&host.name, event);
            tell(HostEvent::Begun(Action::ScheduleBackups));
            let done = self.connection(&host.name).and_then(|connection| {
                let site = Site { connection, host, event: &|event| tell(HostEvent::Event(event)) };
                self.nodes.schedule_backups(site, Ownership::TakeOver, false)
            });
            tell(done.as_ref().map_or_else(HostEvent::Failed, |()| HostEvent::Done(Action::ScheduleBackups)));
            done.err().map(|error| (host.name.clone(), error))
        };
        self.nodes.file.present(Role::ControlPlane).filter_map(schedule).collect()
    }

    /// Ends the record on all hosts. They remember `twin_of`.
    pub fn end(&self, twin_of: Option<&str>) -> Result<(), FleetError> {
        [self.nodes, self.etcd].iter().try_for_each(|fleet| end_on(fleet.connections.values(), twin_of))
    }

    /// Removes the records of a run that has replaced nothing.
    pub(super) fn forget_records(&self, remains: &Remains) -> Result<(), FleetError> {
        for (host, notes) in remains.notes().filter(|(_, notes)| notes.record.is_some()) {
            // The hosts stay what they were: those of a twin, of an original, or empty.
            let is_member = remains.member(host).is_some();
            end_on([self.connection(host)?].into_iter(), notes.twin_of.as_deref().filter(|_| is_member))?;
        }
        Ok(())
    }
}

impl Fleet<'_> {
    /// Ends what an `apply` has settled by succeeding: a restore that lacked only its hosts, and with `takes_over`, the life as a twin.
    pub fn end_restore(&self, hosts: &BTreeMap<String, Dated>, takes_over: bool) -> Result<(), FleetError> {
        let notes = || hosts.values().map(|(facts, _)| &facts.restore);
        let records = || notes().filter_map(|notes| notes.record.as_ref());
        let twin_of = notes().find_map(|notes| notes.twin_of.as_deref());
        let has_news = records().next().is_some() || takes_over && twin_of.is_some();
        if !has_news || records().any(|record| !record.is_cleaned) {
            return Ok(());
        }
        end_on(self.connections.values(), twin_of.filter(|_| !takes_over))
    }
}

fn end_on<'a>(hosts: impl Iterator<Item = &'a Connection>, twin_of: Option<&str>) -> Result<(), FleetError> {
    let request = EndRestore { twin_of: twin_of.map(String::from) };
    all(in_parallel(&hosts.collect::<Vec<_>>(), PARALLEL_QUERIES, |host| host.query(&request))).map(drop)
}
