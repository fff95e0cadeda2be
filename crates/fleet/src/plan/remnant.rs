//! Decides what the cluster still has of an absent host, for the plan and for `cluster status`.

use host::ShellWord;
use lifecycle::settings::KnownNode;

use super::{FleetState, Note};
use crate::file::{ClusterFile, HostSpec, Role, State};
use crate::observed::etcd_members::EtcdMembers;
use lifecycle::etcd::known_members::KnownMember;

/// What the cluster still has of a host that is marked `absent`, and is unreachable or no longer a node.
#[derive(Clone, Copy, Debug)]
pub enum Remnant<'a> {
    /// The host's Node. Its etcd member, if any, is removed with it.
    Node(&'a KnownNode),
    /// Only an etcd member, which has the host's name and does not respond.
    LostMember,
    /// An etcd member that is left to the user, because it responds, may start again, or may be that of another machine.
    DoubtfulMember(&'a KnownMember),
    /// The etcd members cannot be listed, for this reason.
    Unknown(&'a str),
}

impl<'a> Remnant<'a> {
    /// Returns `None` if nothing remains, and for a host that is present or still set up as a node.
    pub fn of(file: &ClusterFile, seen: &'a FleetState, host: &HostSpec) -> Option<Self> {
        let found = seen.hosts.get(&host.name).map(|(found, _)| found);
        if host.state == State::Present || found.is_some_and(|found| found.node.is_some()) {
            return None;
        }
        let named = seen.nodes.iter().find(|node| node.name == host.name);
        if let Some(node) = named.filter(|node| found.is_none_or(|found| found.is_machine_of(node))) {
            return Some(Self::Node(node));
        }
        let members = match &seen.etcd_members {
            EtcdMembers::Listed(members) => members,
            EtcdMembers::Unknown(reason) if host.role == Role::ControlPlane => {
                return Some(Self::Unknown(reason));
            }
            EtcdMembers::Unknown(_) | EtcdMembers::Irrelevant => return None,
        };
        // A member may be at the default address of a host whose kubelet has another one.
        let addresses = [
            host.internal_address,
            found.and_then(|it| it.address),
            found.and_then(|it| it.addresses.default),
        ];
        let is_of_host = |member: &KnownMember| {
            member.name == host.name
                || member
                    .peer_hosts
                    .iter()
                    .any(|peer| *peer == host.name || host.ssh.address.as_ref() == Some(peer))
                || addresses.iter().flatten().any(|address| member.is_at(address))
        };
        // If the host is known to be no node, a member that responds is a service or runs on another machine.
        let is_in_use = |member: &KnownMember| {
            (member.responds && found.is_some()) || is_of_other(file, seen, host, member)
        };
        let remaining = members.iter().filter(|member| is_of_host(member) && !is_in_use(member));
        let member = remaining.max_by_key(|member| member.name == host.name)?;
        // A member that is a service, or a Pod without a node, may only be stopped.
        let may_return = member.may_be_service || found.is_some_and(|found| found.serves_others);
        let is_lost = member.name == host.name && !member.responds && named.is_none() && !may_return;
        Some(if is_lost { Self::LostMember } else { Self::DoubtfulMember(member) })
    }

    /// Returns the note for a remnant that no step removes.
    pub(super) fn note(self, host: &HostSpec) -> Option<Note> {
        let (message, help) = match self {
            Self::Node(_) | Self::LostMember => return None,
            Self::DoubtfulMember(member) => {
                let peer = member.peer_hosts.first().unwrap_or(&host.name);
                let name = if member.name.is_empty() { peer } else { &member.name };
                let doubt = if member.responds { "still responds" } else { "may still be needed" };
                (
                    format!("is absent, but the etcd member at {peer} stays, because it {doubt}"),
                    format!(
                        "once that member has stopped for good, run on a control-plane node: kubewright node remove {}",
                        ShellWord::new(name)
                    ),
                )
            }
            Self::Unknown(reason) => (
                format!("is absent, but the host may still have an etcd member: {reason}"),
                "find the cause on a control-plane node: kubewright etcd status".to_owned(),
            ),
        };
        Some(Note::new(Some(&host.name), "state", message, help))
    }
}

/// Whether a member belongs to a present host, or to another node than the absent one.
fn is_of_other(file: &ClusterFile, seen: &FleetState, absent: &HostSpec, member: &KnownMember) -> bool {
    // An address alone proves nothing, because a new host may have the address of the lost one.
    let runs_it = |host: &HostSpec| {
        seen.hosts.get(&host.name).is_some_and(|(found, _)| {
            let mut addresses = found.addresses.of_etcd.iter().chain(&found.addresses.advertised);
            addresses.any(|address| member.is_at(address))
        })
    };
    file.hosts.iter().any(|host| host.state == State::Present && (host.name == member.name || runs_it(host)))
        || file.etcd_hosts.iter().any(|host| host.name == member.name)
        || (member.name != absent.name && seen.nodes.iter().any(|node| node.name == member.name))
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use lifecycle::agent::facts::HostFacts;

    use super::*;
    use crate::plan::{Action, plan};

    const FILE: &str = "\
apiVersion: kubewright.dev/v1alpha1
kind: Cluster
kubernetesVersion: v1.37.0
endpoint: api:6443
hosts:
- {name: cp1, role: control-plane}
- {name: cp3, role: control-plane, state: absent, ssh: {address: 10.0.0.3}}
- {name: w1, state: absent}
";

    fn listed(name: &str, peer: &str, responds: bool) -> EtcdMembers {
        EtcdMembers::Listed(vec![KnownMember {
            name: name.into(),
            peer_hosts: vec![peer.into()],
            responds,
            may_be_service: false,
        }])
    }

    fn lost(etcd_members: EtcdMembers) -> FleetState {
        let mut cp1 = HostFacts {
            node: Some("cp1".into()),
            authority: Some("sha256:1".into()),
            kubelet: Some("v1.37.0".into()),
            is_control_plane: true,
            ..HostFacts::default()
        };
        cp1.addresses.of_etcd = vec!["10.0.0.1".parse().unwrap()];
        let hosts = [("cp1".into(), (cp1, 0))].into();
        FleetState {
            hosts,
            etcd_members,
            silent: ["cp3".into(), "w1".into()].into(),
            ..FleetState::default()
        }
    }

    fn wiped(etcd_members: EtcdMembers) -> FleetState {
        let mut seen = lost(etcd_members);
        let cp3 = HostFacts { identity: vec!["machine id: 3".into()], ..HostFacts::default() };
        seen.hosts.insert("cp3".into(), (cp3, 0));
        seen.silent.remove("cp3");
        seen
    }

    #[track_caller]
    fn check(seen: &FleetState, expected: &[&str]) {
        let file = ClusterFile::parse(Path::new("c"), FILE).unwrap();
        let planned = plan(&file, seen).unwrap();
        let steps = planned.steps.iter().filter(|step| step.action == Action::Forget).map(|_| "forget");
        let notes = planned.notes.iter().filter(|note| note.field == "state").map(|_| "note");
        assert_eq!(steps.chain(notes).collect::<Vec<_>>(), expected);
        assert_eq!(Remnant::of(&file, seen, &file.hosts[1]).is_none(), expected.is_empty());
    }

    #[test]
    fn a_member_without_a_node_is_removed_only_if_it_is_certainly_lost() {
        check(&lost(listed("cp3", "10.0.0.3", false)), &["forget"]);
        check(&wiped(listed("cp3", "10.0.0.3", false)), &["forget"]);
        check(&lost(listed("cp3", "10.0.0.3", true)), &["note"]);
        check(&lost(listed("etcd3", "10.0.0.3", false)), &["note"]);
        check(&lost(EtcdMembers::Unknown("timeout".into())), &["note"]);
    }

    #[test]
    fn a_member_that_may_start_again_stays() {
        let mut seen = wiped(listed("cp3", "10.0.0.3", false));
        seen.hosts.get_mut("cp3").unwrap().0.serves_others = true;
        check(&seen, &["note"]);
        let service =
            KnownMember { name: "cp3".into(), peer_hosts: Vec::new(), responds: false, may_be_service: true };
        check(&lost(EtcdMembers::Listed(vec![service])), &["note"]);
    }

    #[test]
    fn external_etcd_and_members_of_present_hosts_are_no_remnants() {
        check(&lost(EtcdMembers::Irrelevant), &[]);
        check(&wiped(listed("etcd3", "10.0.0.3", true)), &[]);
        check(&lost(listed("cp1", "10.0.0.3", false)), &[]);
        check(&lost(listed("cp3", "10.0.0.1", false)), &[]);
    }

    #[test]
    fn the_node_of_a_wiped_host_is_known_by_its_machine_id() {
        for (machine, expected) in [("3", "forget"), ("4", "note")] {
            let nodes =
                vec![KnownNode { name: "cp3".into(), machine: machine.into(), ..KnownNode::default() }];
            check(&FleetState { nodes, ..wiped(listed("cp3", "10.0.0.3", false)) }, &[expected]);
        }
    }
}
