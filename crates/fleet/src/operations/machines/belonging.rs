//! Decides which machines of a provider belong to the cluster of a cluster file. Has no side effects.
//!
//! A provider finds machines by a name that anyone can assign, so its list proves nothing. Proof comes from the cluster
//! file or from the cluster.

use std::collections::BTreeMap;

use host::ShellWord;
use lifecycle::agent::facts::{HostFacts, INTERFACE};
use lifecycle::settings::KnownNode;

use crate::connection::hosts::Dated;
use crate::file::{ClusterFile, HostSpec, Ssh, State};
use crate::observed::{is_of_cluster, of_other_cluster};
use crate::operations::machines::provider::Machine;

const SSH_PORT: u16 = 22;

/// How the cluster file lists a machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mention {
    /// The file lists the machine with the address that the provider reports.
    Same,
    /// The file lists the machine as being created: absent, and without an address.
    Announced,
    /// The file has a different address for this name.
    Elsewhere,
    /// The file does not list the machine.
    None,
}

impl Mention {
    /// Looks for a machine among the hosts of a file.
    pub fn of(machine: &Machine, hosts: &[HostSpec]) -> Self {
        let Some(host) = hosts.iter().find(|host| host.name == machine.name) else { return Self::None };
        let place = |ssh: &Ssh| (ssh.address.clone(), ssh.port.unwrap_or(SSH_PORT), ssh.jump.clone());
        match machine.ssh.as_ref() {
            ssh if place(&host.ssh) == place(ssh.unwrap_or(&Ssh::default())) => Self::Same,
            _ if host.state == State::Absent && host.ssh.address.is_none() => Self::Announced,
            _ => Self::Elsewhere,
        }
    }
}

/// Which cluster a machine belongs to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Belonging {
    /// The machine belongs to the cluster of the file.
    Ours,
    /// The machine certainly belongs to another cluster.
    Foreign,
    /// The owner cannot be determined, for the given reason.
    Unknown(String),
}

/// What is known of a cluster, and of machines that may belong to it.
#[derive(Clone, Debug, Default)]
pub struct Evidence {
    /// The cluster file that the machines are compared with.
    pub file: ClusterFile,
    /// The facts of the hosts in the file, by name.
    pub hosts: BTreeMap<String, Dated>,
    /// The facts of each machine, gathered at the address that the provider reports, or why gathering them failed.
    pub machines: BTreeMap<String, Result<HostFacts, String>>,
    /// The nodes of the cluster, or `None` if the cluster does not respond.
    pub nodes: Option<Vec<KnownNode>>,
}

impl Evidence {
    /// Decides which cluster a machine belongs to, from its name and how the file lists it.
    pub fn judge(&self, name: &str, mention: Mention) -> Belonging {
        let own = self.hosts.get(name).map(|(found, _)| found);
        match (mention, self.machines.get(name)) {
            (Mention::Same, _) => match own.filter(|own| own.node.is_some()) {
                Some(own) if self.is_foreign(own) => Belonging::Unknown(
                    "the file names it, but it is a node of another cluster; take it out of the file if it is not yours".into(),
                ),
                // Without evidence of another cluster, the file decides.
                _ => Belonging::Ours,
            },
            (Mention::Announced, None) => Belonging::Ours,
            // Someone else may have created a machine with this name in the meantime.
            (Mention::Announced, Some(Err(reason))) => Belonging::Unknown(format!(
                "it cannot be compared with the machine that was being created: {reason}"
            )),
            (Mention::Announced, Some(Ok(found))) if found.node.is_none() => Belonging::Ours,
            (Mention::Elsewhere, Some(Ok(found))) if own.is_some_and(|own| is_one(own, found)) => {
                Belonging::Ours
            }
            (Mention::Elsewhere, found) => match found {
                Some(Ok(found)) if self.doubt(name, found).is_none() => Belonging::Ours,
                _ => Belonging::Unknown(
                    "the file names another machine than the provider does; correct its address in the file, or rename it there".into(),
                ),
            },
            (_, Some(Ok(found))) if found.node.is_some() && self.is_foreign(found) => Belonging::Foreign,
            (_, Some(Ok(found))) => self.doubt(name, found).map_or(Belonging::Ours, Belonging::Unknown),
            (_, Some(Err(reason))) => Belonging::Unknown(format!(
                "the file does not name it, and nobody knows whether it is a node: {reason}. If it is gone for good, remove its node \
                 first: kubewright node remove {}",
                ShellWord::new(name)
            )),
            (_, None) => Belonging::Unknown("the file does not name it, and it has no address".into()),
        }
    }

    /// Returns the name in the cluster file of a machine that has a different name at the provider.
    pub fn other_name(&self, name: &str) -> Option<&str> {
        let found = self.machines.get(name)?.as_ref().ok()?;
        let is_it = |(other, (own, _)): &(&String, &Dated)| *other != name && is_one(own, found);
        self.hosts.iter().find(is_it).map(|(other, _)| other.as_str())
    }

    /// Whether a node certainly belongs to the cluster of the file.
    pub fn is_ours(&self, found: &HostFacts) -> bool {
        is_of_cluster(&self.file, &self.hosts, found)
    }

    /// Whether a node certainly belongs to another cluster.
    fn is_foreign(&self, found: &HostFacts) -> bool {
        of_other_cluster(&self.file, &self.hosts, found).is_some()
    }

    /// Returns why a machine cannot be confirmed as a node of the cluster by its CA, name and machine id, or `None` if
    /// it can.
    fn doubt(&self, name: &str, found: &HostFacts) -> Option<String> {
        if let Some(other) = self.other_name(name) {
            return Some(format!("the file calls it {other}; give it this name at the provider again"));
        }
        let Some(node) = &found.node else {
            return Some("the file does not name it, and it is no node".into());
        };
        if !self.is_ours(found) {
            return Some("it is a node, and nobody knows whether its cluster is that of the file".into());
        }
        if node != name {
            return Some(format!("the cluster knows it as {node}"));
        }
        let Some(nodes) = &self.nodes else {
            return Some("the cluster does not answer whether it is one of its nodes".into());
        };
        match nodes.iter().find(|node| node.name == name) {
            Some(node) if found.is_machine_of(node) => None,
            Some(node) => Some(format!(
                "the cluster knows another machine by this name, with the id {:?}",
                node.machine
            )),
            None => Some("the cluster has no node of this name".into()),
        }
    }
}

/// Whether two hosts are the same machine. Different machines may share single values, such as the MAC address of a management port.
fn is_one(one: &HostFacts, other: &HostFacts) -> bool {
    let lasting = |facts: &HostFacts| {
        Vec::from_iter(facts.identity.iter().filter(|it| !it.starts_with(INTERFACE)).cloned())
    };
    !lasting(one).is_empty() && lasting(one) == lasting(other)
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::file::Role;

    const FILE: &str = "\
apiVersion: kubewright.dev/v1alpha1
kind: Cluster
kubernetesVersion: v1.37.0
hosts:
- {name: cp1, role: control-plane, ssh: {address: 10.0.0.1}}
- {name: w1, ssh: {address: 10.0.0.2}}
- {name: w2, state: absent}
";

    fn machine(name: &str, address: Option<&str>) -> Machine {
        let ssh = address.map(|address| Ssh { address: Some(address.into()), ..Ssh::default() });
        Machine { name: name.into(), ssh, ..Machine::default() }
    }

    fn node(name: &str, ca: &str, id: &str) -> HostFacts {
        HostFacts {
            identity: vec![format!("machine id: {id}")],
            node: Some(name.into()),
            authority: Some(ca.into()),
            is_control_plane: name.starts_with("cp"),
            ..HostFacts::default()
        }
    }

    fn evidence(machines: &[(&str, Result<HostFacts, String>)]) -> Evidence {
        let known = |name: &str, id: &str| KnownNode {
            name: name.into(),
            machine: id.into(),
            ..KnownNode::default()
        };
        Evidence {
            file: ClusterFile::parse(Path::new("c"), FILE).unwrap(),
            hosts: [
                ("cp1".into(), (node("cp1", "ours", "1"), 0)),
                ("w1".into(), (node("w1", "ours", "2"), 0)),
            ]
            .into(),
            machines: machines.iter().map(|(name, found)| ((*name).to_owned(), found.clone())).collect(),
            nodes: Some(vec![known("cp1", "1"), known("w1", "2"), known("w3", "3")]),
        }
    }

    #[test]
    fn a_file_names_a_machine_by_its_name_and_address() {
        let hosts = ClusterFile::parse(Path::new("c"), FILE).unwrap().hosts;
        let check = |name: &str, address: Option<&str>, expected: Mention| {
            assert_eq!(Mention::of(&machine(name, address), &hosts), expected, "{name} {address:?}");
        };
        check("w1", Some("10.0.0.2"), Mention::Same);
        check("w1", Some("10.0.0.3"), Mention::Elsewhere);
        check("w1", None, Mention::Elsewhere);
        check("w2", Some("10.0.0.3"), Mention::Announced);
        check("w2", None, Mention::Same);
        check("w3", Some("10.0.0.2"), Mention::None);
    }

    #[test]
    fn only_name_id_and_ca_prove_that_an_unlisted_machine_is_of_the_cluster() {
        #[track_caller]
        fn check(found: Result<HostFacts, String>, expected: Result<Belonging, &str>) {
            let judged = evidence(&[("w3", found)]).judge("w3", Mention::None);
            match (&judged, expected) {
                (Belonging::Unknown(reason), Err(expected)) => assert!(reason.contains(expected), "{reason}"),
                (judged, expected) => assert_eq!(Ok(judged), expected.as_ref()),
            }
        }
        check(Ok(node("w3", "ours", "3")), Ok(Belonging::Ours));
        check(Ok(node("w3", "theirs", "3")), Ok(Belonging::Foreign));
        check(Ok(node("w3", "ours", "4")), Err("another machine by this name"));
        check(Ok(node("w4", "ours", "3")), Err("knows it as w4"));
        check(Ok(HostFacts { node: None, ..node("w3", "ours", "3") }), Err("it is no node"));
        check(Err("no route".into()), Err("no route. If it is gone for good"));
    }

    #[test]
    fn the_name_of_a_machine_is_one_word_of_a_command() {
        let evidence = evidence(&[("w3; echo hi", Err("no route".into()))]);
        let Belonging::Unknown(reason) = evidence.judge("w3; echo hi", Mention::None) else { panic!() };
        assert!(reason.ends_with("kubewright node remove 'w3; echo hi'"), "{reason}");
    }

    #[test]
    fn a_machine_with_two_names_is_told_by_both() {
        let evidence =
            evidence(&[("w1-new", Ok(node("w1", "ours", "2"))), ("w3", Ok(node("w3", "ours", "3")))]);
        assert_eq!((evidence.other_name("w1-new"), evidence.other_name("w3")), (Some("w1"), None));
        let judged = evidence.judge("w1-new", Mention::None);
        assert!(
            matches!(&judged, Belonging::Unknown(reason) if reason.contains("calls it w1;")),
            "{judged:?}"
        );
    }

    #[test]
    fn a_cluster_that_nobody_knows_proves_nothing() {
        let mut evidence = evidence(&[("w3", Ok(node("w3", "theirs", "3")))]);
        evidence.hosts.clear();
        assert!(matches!(evidence.judge("w3", Mention::None), Belonging::Unknown(_)));
        // A control-plane node that the file does not list does not define the cluster's CA.
        evidence.machines.insert("cp9".into(), Ok(node("cp9", "theirs", "9")));
        assert!(matches!(evidence.judge("cp9", Mention::None), Belonging::Unknown(_)));
        assert_eq!(evidence.judge("w1", Mention::Same), Belonging::Ours);
        evidence.file.ca_cert_hash = Some("ours".into());
        assert_eq!(evidence.judge("w3", Mention::None), Belonging::Foreign);
        assert_eq!(evidence.file.present(Role::ControlPlane).count(), 1);
    }

    #[test]
    fn what_the_file_names_is_doubtful_if_the_machine_says_otherwise() {
        let judge = |name: &str, mention, found: HostFacts| {
            let evidence = evidence(&[(name, Ok(found))]);
            evidence.judge(name, mention) == Belonging::Ours
        };
        // The same machine at two addresses.
        assert!(judge("w1", Mention::Elsewhere, node("x", "theirs", "2")));
        assert!(!judge("w1", Mention::Elsewhere, node("w1", "theirs", "3")));
        assert!(!judge("w1", Mention::Elsewhere, HostFacts::default()));
        // A machine that is being created is not a node yet.
        assert!(judge("w2", Mention::Announced, HostFacts::default()));
        assert!(!judge("w2", Mention::Announced, node("w2", "theirs", "3")));
        let silent = evidence(&[("w2", Err("no route".into()))]);
        assert!(matches!(silent.judge("w2", Mention::Announced), Belonging::Unknown(_)));
        let mut evidence = evidence(&[]);
        evidence.hosts.insert("w1".into(), (node("w1", "theirs", "2"), 0));
        assert!(matches!(evidence.judge("w1", Mention::Same), Belonging::Unknown(_)));
    }
}
