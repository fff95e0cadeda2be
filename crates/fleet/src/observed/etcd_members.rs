//! Lists the etcd members of a cluster. A member outlives a Node that was deleted by hand.

use std::collections::BTreeMap;

use lifecycle::protocol::Refusal;

use crate::connection::hosts::{Dated, Fleet};
use crate::file::{HostSpec, Role, State};
use crate::observed::is_of_cluster;
use lifecycle::etcd::known_members::{KnownMember, ListEtcdMembers};

/// What is known of the etcd members.
#[derive(Clone, Debug, Default)]
pub enum EtcdMembers {
    /// No host is marked `absent`, or no control-plane node runs etcd.
    #[default]
    Irrelevant,
    /// All members, including learners.
    Listed(Vec<KnownMember>),
    /// The members cannot be listed, for this reason.
    Unknown(String),
}

impl Fleet<'_> {
    /// Asks the control-plane nodes for the etcd members, until one lists them.
    pub fn etcd_members(&self, hosts: &BTreeMap<String, Dated>) -> EtcdMembers {
        let mut members = EtcdMembers::Irrelevant;
        if self.file.hosts.iter().all(|host| host.state == State::Present) {
            return members;
        }
        let connection = |host: &HostSpec| {
            let (found, _) = hosts.get(&host.name)?;
            let is_node = found.node.is_some() && found.unfinished.is_none();
            self.connections.get(&host.name).filter(|_| is_node && is_of_cluster(self.file, hosts, found))
        };
        for node in self.file.present(Role::ControlPlane).filter_map(connection) {
            match node.query(&ListEtcdMembers) {
                Ok(Some(listed)) => return EtcdMembers::Listed(listed),
                Ok(None) => {}
                Err(error) => members = EtcdMembers::Unknown(Refusal::of(&error).reason),
            }
        }
        members
    }
}
