//! `cluster restore`: gives a cluster its data and one control-plane node back, whatever is left of its hosts. The rest is the
//! work of an ordinary `cluster apply`.
//!
//! This file observes. `source`, `identity` and `course` decide, without side effects. `preparation` and `run` execute, and `clean_up`
//! ends the run.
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
mod identity;
mod leftovers;
mod preparation;
mod remains;
mod run;
mod source;
#[cfg(test)]
mod tests;
mod workload_hold;

use std::path::PathBuf;

use host::Code;
use host::parallel::in_parallel;
use jiff::Timestamp;
use lifecycle::agent::reach::{Port, Protocol, Reach, Target};
use lifecycle::agent::requests::ProbeTargets;
use lifecycle::backup::Inventory;
use lifecycle::backup::requests::ListWaitingBackups;
use lifecycle::etcd::requests::ObserveSurvivor;
use lifecycle::etcd::survivor::Survivor;

use crate::FleetError;
use crate::connection::Connection;
use crate::file::Role;
use crate::hosts::{Fleet, PARALLEL_QUERIES, all};
use crate::plan::{Action, FleetState, Plan, Step, plan};
pub use course::{Course, Data, Observation, decide, decide_abort};
pub use identity::check_practice;
pub use leftovers::Leftovers;
pub use remains::{Interrupted, Remains};
pub use run::{RestoreOrder, RestoreSource};
pub use source::{check_waiting, needs_backup, own_folder};

/// What the user has said about data that is newer than the backup.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Choice {
    /// Nothing yet.
    #[default]
    Open,
    /// The cluster goes on from it.
    Recover,
    /// It is discarded, even if a majority of members works.
    Force,
}

/// What the user has said about the target of backups.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum BackupWish {
    /// Nothing: the cluster takes it over if the hosts are the original's.
    #[default]
    Open,
    /// The original is gone for good.
    TakeOver,
    /// The original lives, and keeps it.
    Practice,
}

/// What the command line asks for.
#[derive(Clone, Debug, Default)]
pub struct RestoreWish {
    /// What happens to newer data.
    pub choice: Choice,
    /// What happens to the target.
    pub backups: BackupWish,
    /// The value of `--copy`.
    pub copy: Option<String>,
    /// The SHA-256 of the file that `--copy` names, if it names one.
    pub copy_digest: Option<String>,
    /// The path of the cluster file.
    pub path: PathBuf,
    /// The command without `--copy`, `abort` and `--yes`, for advice.
    pub command: String,
    /// Whether hosts are declared gone.
    pub has_gone_hosts: bool,
    /// When the command was given.
    pub now: Timestamp,
}

fn refused(code: Code, reason: String, help: impl Into<String>) -> FleetError {
    FleetError::Refused { code, reason, help: help.into() }
}

/// The hosts of a cluster file that are not gone, and those of its external etcd.
pub struct Restore<'a> {
    /// The nodes, and the hosts that become nodes.
    pub nodes: &'a Fleet<'a>,
    /// The hosts in `etcdHosts`.
    pub etcd: &'a Fleet<'a>,
}

impl Restore<'_> {
    fn connection(&self, host: &str) -> Result<&Connection, FleetError> {
        let found = self.nodes.connections.get(host).or_else(|| self.etcd.connections.get(host));
        found.ok_or_else(|| FleetError::unfit(host, "it was not reached", None))
    }

    /// Asks the hosts for their state and their etcd members. `on_wait` reports a wait for a command of an interrupted run.
    pub fn observe(&self, on_wait: impl Fn(&str, &str) + Sync) -> Result<Remains, FleetError> {
        let (hosts, etcd_hosts) = (self.nodes.facts(&on_wait)?, self.etcd.facts(&on_wait)?);
        let mut remains = Remains { hosts, etcd_hosts, ..Remains::default() };
        if let Some((host, damage)) =
            remains.notes().find_map(|(host, notes)| Some((host, notes.damage.as_ref()?)))
        {
            let help = "check whether an earlier restore has replaced data there; then move the file away, and run the command again";
            return Err(FleetError::unfit(host, damage, Some(help.into())));
        }
        let of_etcd = self.etcd.file.hosts.iter().map(|host| host.name.as_str());
        let asked: Vec<&str> =
            remains.nodes(self.nodes.file, Role::ControlPlane).map(|(name, _)| name).chain(of_etcd).collect();
        let found = in_parallel(&asked, PARALLEL_QUERIES, |host| {
            let member = self.connection(host)?.query(&ObserveSurvivor)?;
            Ok(member.map(|member| ((*host).to_owned(), member)))
        });
        remains.members = all(found)?.into_iter().flatten().collect();
        // A reset leaves such a backup on its host.
        let senders: Vec<&str> =
            self.nodes.file.present(Role::ControlPlane).map(|host| host.name.as_str()).collect();
        let waiting = in_parallel(&senders, PARALLEL_QUERIES, |host| {
            let backups = self.connection(host)?.query(&ListWaitingBackups)?;
            Ok(backups.into_iter().map(|backup| ((*host).to_owned(), backup)).collect::<Vec<_>>())
        });
        remains.waiting = all(waiting)?.concat();
        Ok(remains)
    }

    /// The members of the copy that still accept connections, although no host of the file has one.
    pub fn living_elsewhere(&self, remains: &Remains, copy: &Inventory) -> Result<Vec<String>, FleetError> {
        let is_of_copy = |member: &Survivor| {
            member.cluster.is_none() || copy.cluster.is_none() || member.cluster == copy.cluster
        };
        let has_member = remains.members.iter().any(|(_, member)| is_of_copy(member));
        let first = self
            .nodes
            .file
            .present(Role::ControlPlane)
            .next()
            .filter(|_| !has_member && !copy.has_external_etcd);
        let Some(first) = first else { return Ok(Vec::new()) };
        let is_of_file = |address| remains.hosts.values().any(|(facts, _)| facts.has_address(address));
        let others: Vec<_> = copy.members.iter().filter(|member| !is_of_file(member.ip())).collect();
        let targets = others.iter().map(|it| Target {
            address: it.ip(),
            port: Port { protocol: Protocol::Tcp, number: it.port() },
            echoes: false,
        });
        let found = self.connection(&first.name)?.query(&ProbeTargets { targets: targets.collect() })?;
        Ok(others
            .iter()
            .zip(found)
            .filter(|(_, found)| *found == Reach::Open)
            .map(|(member, _)| member.to_string())
            .collect())
    }

    /// The steps up to a cluster with one working control-plane node.
    pub fn plan(&self, remains: &Remains, course: &Course) -> Result<(Plan, FleetState), FleetError> {
        let (file, clearing) = (self.nodes.file, course.clearing(remains));
        let remains = &remains.without(&course.displaced);
        let (mut founding, mut seen) = (Plan::default(), FleetState::default());
        if course.control_plane.is_none() {
            // As for a new cluster, to which the surviving workers do not belong yet.
            let workers: Vec<&str> = remains.nodes(file, Role::Worker).map(|(name, _)| name).collect();
            let empty = remains.hosts.iter().filter(|(name, _)| !workers.contains(&name.as_str()));
            seen = self.nodes.survey(
                empty.map(|(name, facts)| (name.clone(), facts.clone())).collect(),
                Default::default(),
            )?;
            founding = plan(file, &seen)?;
            founding.steps.retain(|step| step.action <= Action::Init);
            let with_proxy = file
                .present(Role::Worker)
                .filter(|host| file.endpoint.as_ref().is_some_and(|it| it.is_on(host)));
            let surviving = with_proxy.filter(|host| workers.contains(&host.name.as_str()));
            founding.steps.extend(surviving.map(|host| Step::new(&host.name, Action::StartProxy)));
            founding.steps.sort_by_key(|step| step.action);
        }
        let founder = founding
            .steps
            .pop_if(|step| step.action == Action::Init)
            .map(|step| Step::new(&step.host, Action::Refound));
        let changes =
            [clearing, founding.steps.clone(), course.steps(remains), founder.into_iter().collect()].concat();
        let steps = [preparation::steps(file, remains, course, &changes), changes].concat();
        Ok((Plan { steps, api_servers: founding.api_servers, ..Plan::default() }, seen))
    }
}
