//! The Pod CIDRs of a cluster: one for each IP family.

use cluster::api::ip::Subnet;
use cluster::artifacts::static_pod::Component;
use host::{HostError, Observe};

use crate::observed::manifest::Manifest;

/// The candidate ranges, by number. Ten of each family should be enough.
const IPV4: fn(u8) -> String = |number| format!("10.{}.0.0/16", 244 + number);
const IPV6: fn(u8) -> String = |number| format!("fd00:10:{}::/56", 244 + u16::from(number));
const PROPOSALS: u8 = 10;

/// The ranges of a cluster's Pods.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct PodRanges {
    pub v4: Option<String>,
    pub v6: Option<String>,
}

impl PodRanges {
    /// Reads `10.244.0.0/16,fd00::/56`; `None` if there is no range.
    pub fn parse(list: &str) -> Option<Self> {
        let ranges = Subnet::parse_list(list)?;
        let of =
            |is_v4: bool| ranges.iter().find(|range| range.address.is_ipv4() == is_v4).map(Subnet::to_string);
        Some(Self { v4: of(true), v6: of(false) })
    }
}

/// Whether one of a manifest's pools, separated by spaces or commas, lies within a range. Somebody has then chosen them for it.
pub(super) fn are_chosen_for(pools: &str, range: &str) -> bool {
    let Some(range) = Subnet::parse(range) else { return false };
    pools
        .split([' ', ','])
        .filter_map(Subnet::parse)
        .any(|pool| pool.prefix >= range.prefix && range.contains(pool.address))
}

/// Chooses the Pod CIDRs for a new cluster with these Service CIDRs: those of an earlier run, or else ranges that no
/// network of this host uses.
pub fn choose(host: &dyn Observe, services: &str) -> Result<String, HostError> {
    // A cluster that was created without a Pod CIDR does not get one by repeating `init`.
    if let Some(earlier) = Manifest::read(host, Component::KubeControllerManager)? {
        return Ok(earlier.argument("cluster-cidr").unwrap_or_default().to_owned());
    }
    let services = Subnet::parse_list(services).unwrap_or_default();
    let network = host.network()?;
    let routes = network.routes.iter().flatten().map(|route| route.destination);
    let addresses = network.interfaces.iter().flat_map(|interface| interface.addresses.iter().copied());
    let networks = routes.chain(addresses).filter(|(_, prefix)| *prefix > 0);
    let networks = networks.filter_map(|(address, prefix)| Subnet::parse(&format!("{address}/{prefix}")));
    let used: Vec<Subnet> = networks.chain(services.iter().copied()).collect();
    let families = services.iter().map(|range| if range.address.is_ipv4() { IPV4 } else { IPV6 });
    let chosen = families.map(|propose| {
        let is_free = |proposed: &String| {
            let proposed = Subnet::parse(proposed);
            proposed.is_some_and(|range| !used.iter().any(|used| overlap(*used, range)))
        };
        // If no candidate is free, preflight checks report the overlap.
        (0..PROPOSALS).map(propose).find(is_free).unwrap_or_else(|| propose(0))
    });
    Ok(chosen.collect::<Vec<_>>().join(","))
}

fn overlap(one: Subnet, other: Subnet) -> bool {
    one.contains(other.address) || other.contains(one.address)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testbed::fake_host::FakeHost;

    #[test]
    fn a_new_cluster_gets_a_range_that_is_free_and_keeps_it() {
        let check = |host: &FakeHost, services: &str, expected: &str| {
            assert_eq!(choose(host, services).unwrap(), expected, "{services}");
        };
        let mut host = FakeHost::ready();
        check(&host, "10.96.0.0/12", "10.244.0.0/16");
        check(&host, "10.244.0.0/15,fd00:10:96::/112", "10.246.0.0/16,fd00:10:244::/56");
        host.routes = vec![(([10, 244, 7, 0].into(), 24), "eth0")];
        check(&host, "10.96.0.0/12", "10.245.0.0/16");
        let command = "[kube-controller-manager, --cluster-cidr=10.9.0.0/16]";
        let manifest = format!("spec: {{containers: [{{command: {command}}}]}}\n");
        host.file("/etc/kubernetes/manifests/kube-controller-manager.yaml", manifest);
        check(&host, "10.96.0.0/12", "10.9.0.0/16");
        let manifest = "spec: {containers: [{command: [kube-controller-manager]}]}\n";
        host.file("/etc/kubernetes/manifests/kube-controller-manager.yaml", manifest);
        check(&host, "10.96.0.0/12", "");
    }
}
