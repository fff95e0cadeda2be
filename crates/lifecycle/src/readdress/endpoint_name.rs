//! A control-plane endpoint whose name is in `/etc/hosts`.
//!
//! The kubelet gives each container on the host's network a copy of that file. So kube-proxy learns a new address of the endpoint only
//! if the file changes first, and its Pod is replaced afterwards. With DNS, it follows by itself.

use std::net::IpAddr;

use cluster::api::address_moves::AddressMoves;
use cluster::api::endpoint::parse_host_port;
use host::{HostError, Observe};
use kubeadm::Context;

use super::error::ReaddressError;
use crate::endpoint;

/// The file in which a host resolves names before it asks DNS.
pub(crate) const HOSTS_FILE: &str = "/etc/hosts";

/// The endpoint's name, and what `/etc/hosts` says about it.
pub(super) struct EndpointName {
    name: String,
    /// Empty if the file does not have the name.
    addresses: Vec<IpAddr>,
}

impl EndpointName {
    /// `None` if the node's kubeconfig names no server.
    pub fn observe(context: Context<'_>) -> Result<Option<Self>, HostError> {
        let Some((name, _)) = endpoint::reaches(context).and_then(|server| parse_host_port(&server).ok())
        else {
            return Ok(None);
        };
        Ok(Some(Self { addresses: addresses_in_hosts_file(context.host, &name)?, name }))
    }

    /// Whether the name stands for a new address.
    pub fn has_moved(&self, moves: &AddressMoves) -> bool {
        self.addresses.iter().any(|address| moves.leads_to(*address))
    }

    /// Fails if the name still stands for a former address. Returns a warning if that address is also a new one, as in a swap.
    pub fn check(&self, moves: &AddressMoves) -> Result<Option<String>, ReaddressError> {
        let name = &self.name;
        let is_listed = |(from, _): &(IpAddr, IpAddr)| self.addresses.contains(from);
        if let Some((from, to)) = moves.given_up().pairs().find(is_listed) {
            return Err(ReaddressError::refused(
                format!(
                    "the endpoint {name} still has the address {from} in {HOSTS_FILE}, and kube-proxy would keep a copy of that file"
                ),
                format!(
                    "give {name} the address {to} in {HOSTS_FILE} of each node, and run the command again"
                ),
            ));
        }
        Ok(moves.pairs().find(is_listed).map(|(from, _)| {
            format!("the endpoint {name} has the address {from} in {HOSTS_FILE}; make sure that this is its address after the move")
        }))
    }
}

/// The addresses that `/etc/hosts` has for a name.
pub(crate) fn addresses_in_hosts_file(host: &dyn Observe, name: &str) -> Result<Vec<IpAddr>, HostError> {
    let content = host.read(HOSTS_FILE.as_ref())?.unwrap_or_default();
    let address = |line: &str| -> Option<IpAddr> {
        let mut words = line.split('#').next()?.split_whitespace();
        let address = words.next()?.parse().ok()?;
        words.any(|word| word.eq_ignore_ascii_case(name)).then_some(address)
    };
    Ok(host::text::lossy(&content).lines().filter_map(address).collect())
}

#[cfg(test)]
mod tests {
    use host::Explain;
    use kubeadm::testbed::fake_host::FakeHost;

    use super::*;

    fn endpoint(hosts: &str) -> EndpointName {
        let mut machine = FakeHost::ready();
        machine.file(HOSTS_FILE, hosts);
        EndpointName {
            name: "api.test".into(),
            addresses: addresses_in_hosts_file(&machine, "api.test").unwrap(),
        }
    }

    #[test]
    fn the_name_changes_before_the_node() {
        let moves = AddressMoves::between("10.0.0.1", "10.0.1.1");
        let refusal = endpoint("10.0.0.1\tcp1 API.test\n").check(&moves).unwrap_err();
        assert!(refusal.help().unwrap().contains("give api.test the address 10.0.1.1 in /etc/hosts"));
        let changed = endpoint("#10.0.0.1 api.test\n10.0.0.1 cp1 # api.test\n10.0.1.1 api.test\n");
        assert!(changed.has_moved(&moves) && changed.check(&moves).unwrap().is_none());
    }

    #[test]
    fn a_load_balancer_or_a_name_in_dns_is_not_affected() {
        let moves = AddressMoves::between("10.0.0.1", "10.0.1.1");
        for unaffected in ["10.0.0.9 api.test\n", "10.0.0.1 cp1\n"].map(endpoint) {
            assert!(!unaffected.has_moved(&moves) && unaffected.check(&moves).unwrap().is_none());
        }
    }

    #[test]
    fn in_a_swap_only_the_user_knows_whether_the_name_has_changed() {
        let [first, second] = ["10.0.0.1", "10.0.0.2"].map(|address| address.parse::<IpAddr>().unwrap());
        let swap: AddressMoves = [(first, second), (second, first)].into_iter().collect();
        let ambiguous = endpoint("10.0.0.1 api.test\n");
        assert!(ambiguous.has_moved(&swap) && ambiguous.check(&swap).unwrap().is_some());
    }
}
