//! What is left of a cluster, and of earlier attempts to restore it.

use std::collections::BTreeMap;
use std::net::IpAddr;

use lifecycle::agent::facts::HostFacts;
use lifecycle::backup::WaitingBackup;
use lifecycle::etcd::restore_notes::{RestoreNotes, RestoreRecord};
use lifecycle::etcd::survivor::Survivor;

use super::{Choice, RestoreWish};
use crate::connection::hosts::Dated;
use crate::file::{ClusterFile, Role};

/// What is left of a cluster.
#[derive(Clone, Debug, Default)]
pub struct Remains {
    /// The facts of the nodes, and of the hosts that become nodes.
    pub hosts: BTreeMap<String, Dated>,
    /// The facts of the hosts in `etcdHosts`.
    pub etcd_hosts: BTreeMap<String, Dated>,
    /// The etcd members that still have their hosts, by host, in the order of the file.
    pub members: Vec<(String, Survivor)>,
    /// The backups that have not reached the target, each with its host.
    pub waiting: Vec<(String, WaitingBackup)>,
    /// Where the endpoint of the file leads, if no control-plane node is left.
    pub endpoint_addresses: Vec<IpAddr>,
}

/// An interrupted run whose data stays.
#[derive(Clone, Copy, Debug)]
pub struct Interrupted<'a> {
    /// Its record.
    pub record: &'a RestoreRecord,
    /// The host whose member has its data; `None` if `init` has yet to finish on that host.
    pub member: Option<&'a str>,
}

impl Remains {
    /// The members that know their cluster: the host, the UID, and the member.
    pub(super) fn clusters(&self) -> impl Iterator<Item = (&str, &str, &Survivor)> {
        self.members
            .iter()
            .filter_map(|(host, member)| Some((host.as_str(), member.cluster.as_deref()?, member)))
    }

    /// Whether a member has data of this cluster.
    pub(super) fn has_cluster(&self, uid: &str) -> bool {
        self.clusters().any(|(_, own, _)| own == uid)
    }

    /// The hosts of this role that are nodes.
    pub fn nodes<'a>(
        &'a self,
        file: &'a ClusterFile,
        role: Role,
    ) -> impl Iterator<Item = (&'a str, &'a HostFacts)> {
        let found =
            file.present(role).filter_map(|host| Some((host.name.as_str(), &self.hosts.get(&host.name)?.0)));
        found.filter(|(_, facts)| facts.node.is_some() && facts.unfinished.is_none())
    }

    /// Whether any host is a node, even an unfinished one, or has an etcd member.
    pub(super) fn has_survivors(&self) -> bool {
        !self.members.is_empty() || self.hosts.values().any(|(facts, _)| facts.node.is_some())
    }

    /// The member on a host.
    pub(super) fn member(&self, host: &str) -> Option<&Survivor> {
        self.members.iter().find(|(name, _)| name == host).map(|(_, member)| member)
    }

    /// The notes of all hosts.
    pub(super) fn notes(&self) -> impl Iterator<Item = (&str, &RestoreNotes)> {
        self.hosts.iter().chain(&self.etcd_hosts).map(|(host, (facts, _))| (host.as_str(), &facts.restore))
    }

    /// What the hosts could not read of their members, each on one line.
    pub(super) fn warnings(&self) -> impl Iterator<Item = String> {
        self.members.iter().flat_map(|(host, member)| {
            member.unreadable.iter().map(move |warning| format!("{host}: {}", warning.replace('\n', "\\n")))
        })
    }

    /// The hosts whose members are halted.
    pub fn halted(&self) -> Vec<&str> {
        let halted = self.notes().filter(|(host, notes)| notes.is_halted && self.member(host).is_some());
        halted.map(|(host, _)| host).collect()
    }

    /// The record of the last run, if it is unfinished.
    pub(super) fn record(&self) -> Option<&RestoreRecord> {
        self.notes()
            .filter_map(|(_, notes)| notes.record.as_ref())
            .max_by_key(|record| (record.began, record.is_cleaned))
    }

    /// The host of a member that accepts writes. It is not a halted one, which may only be about to stop.
    pub(super) fn working(&self) -> Option<&str> {
        let halted = self.halted();
        let mut running = self.members.iter().filter(|(host, _)| !halted.contains(&host.as_str()));
        running
            .find(|(_, member)| member.working_voters.is_some() && member.responds())
            .map(|(host, _)| host.as_str())
    }

    /// Whether data was replaced, so that halted members must never serve their former data again.
    pub(super) fn is_past_return(&self) -> bool {
        match self.record() {
            Some(record) => record.is_past_return || self.notes().any(|(_, notes)| notes.is_replaced),
            // The run has ended without these members, because their hosts were declared gone.
            None => !self.halted().is_empty() && self.working().is_some(),
        }
    }

    /// The run that this wish resumes. A wish for other data begins a new one.
    pub fn interrupted(&self, wish: &RestoreWish) -> Option<Interrupted<'_>> {
        let record = self.record()?;
        let mut holders = self
            .notes()
            .filter(|(_, notes)| notes.record.as_ref().is_some_and(|it| it.began == record.began));
        let is_founding = |(facts, _): &Dated| {
            let own = facts.restore.record.as_ref();
            facts.unfinished.is_some()
                && own.is_some_and(|own| own.began == record.began && own.init.is_some())
        };
        let member = holders
            .find(|(host, notes)| notes.is_replaced && self.member(host).is_some())
            .map(|(host, _)| host);
        let is_wanted = match (wish.choice, &record.backup, &wish.copy) {
            // The restored cluster may have lost its majority in turn.
            (Choice::Recover, ..) => !member
                .and_then(|host| self.member(host))
                .is_some_and(|it| it.responds() && it.working_voters.is_none()),
            (choice, None, _) => choice == Choice::Open,
            (_, Some(_), None) => true,
            // A file can be overwritten with another backup, or be renamed.
            _ if wish.copy_digest.is_some() && record.digest.is_some() => wish.copy_digest == record.digest,
            (_, Some(restored), Some(named)) => restored == named || restored.ends_with(&format!("/{named}")),
        };
        (is_wanted && (member.is_some() || self.hosts.values().any(is_founding)))
            .then_some(Interrupted { record, member })
    }

    /// What is left once these hosts were reset.
    pub fn without(&self, reset: &[String]) -> Self {
        let mut left = self.clone();
        left.members.retain(|(host, _)| !reset.contains(host));
        for (_, (facts, _)) in left.hosts.iter_mut().filter(|(host, _)| reset.contains(host)) {
            let HostFacts { host_name, identity, clock, address, kubelet, has_runtime, .. } =
                std::mem::take(facts);
            *facts = HostFacts {
                host_name,
                identity,
                clock,
                address,
                kubelet,
                has_runtime,
                ..HostFacts::default()
            };
        }
        left
    }
}
