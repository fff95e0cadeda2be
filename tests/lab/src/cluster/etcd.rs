//! Lists the members of a stacked etcd.

use dev::cluster::ClusterError;
use dev::machine::Machine;

/// Asks etcd with the certificate that kubeadm makes for this.
const MEMBERS: &str = "cd /etc/kubernetes/pki/etcd && etcdctl --endpoints https://127.0.0.1:2379 --cacert ca.crt \
                       --cert healthcheck-client.crt --key healthcheck-client.key member list";

/// An etcd member.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct EtcdMember {
    /// The name of the member's node. Empty until the member has started once.
    pub name: String,
    /// Whether the member has ever started.
    pub started: bool,
    /// Whether the member is a learner, which does not vote.
    pub learner: bool,
}

impl EtcdMember {
    /// Reads a line such as `8e9e05c52164694d, started, cp1, https://…:2380, https://…:2379, false`.
    fn parse(line: &str) -> Option<Self> {
        let mut fields = line.split(", ").skip(1);
        let (state, name) = (fields.next()?, fields.next()?);
        Some(Self {
            name: name.to_owned(),
            started: state == "started",
            learner: fields.last()?.trim() == "true",
        })
    }

    /// Whether this is a voting member that has started.
    pub fn votes(&self) -> bool {
        self.started && !self.learner
    }
}

/// The etcd members, according to the member on this machine.
pub fn etcd_members(machine: &Machine) -> Result<Vec<EtcdMember>, ClusterError> {
    let listed = machine.command(&["sh", "-c", MEMBERS]).succeed()?.text();
    let members: Option<Vec<_>> = listed.lines().map(EtcdMember::parse).collect();
    members.ok_or(ClusterError::Unexpected { command: "etcdctl member list".into(), found: listed })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_are_read() {
        let check = |line: &str, name: &str, votes: bool| {
            let member = EtcdMember::parse(line).unwrap();
            assert_eq!((member.name.as_str(), member.votes()), (name, votes), "{line}");
        };
        check(
            "8e9e05c52164694d, started, cp1, https://10.0.0.1:2380, https://10.0.0.1:2379, false",
            "cp1",
            true,
        );
        check(
            "8e9e05c52164694d, started, cp2, https://10.0.0.2:2380, https://10.0.0.2:2379, true",
            "cp2",
            false,
        );
        check("8e9e05c52164694d, unstarted, , https://10.0.0.2:2380, , true", "", false);
        assert_eq!(EtcdMember::parse("Error: context deadline exceeded"), None);
    }
}
