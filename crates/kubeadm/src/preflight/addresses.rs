//! Checks that the node's address and the cluster's ranges fit the machine and each other.

use std::path::Path;

use cluster::api::internal::InitConfiguration;
use cluster::api::ip::{Subnet, parse_ip};
use cluster::artifacts::arguments;
use host::Observe;

use super::View;
use super::extra::Extra;
use super::port::foreign_address;
use crate::config::load::own_addresses;
use crate::context::finding::Problem;
use crate::observed::restored::is_restored;

/// An API server points the `kubernetes` Service at its own address, and does not start if their IP families differ. The
/// address may have been detected rather than configured.
pub(super) fn other_family(config: &InitConfiguration) -> Option<Extra> {
    let address = &config.local_api_endpoint.advertise_address;
    let services = config.cluster.networking.service_subnet.split(',').next()?;
    let arguments = &config.cluster.api_server.component.extra_args;
    let leads_nowhere = arguments::last(arguments, "endpoint-reconciler-type")
        .is_some_and(|argument| argument.value == "none");
    let differ = parse_ip(address)?.is_ipv4() != Subnet::parse(services)?.address.is_ipv4();
    (differ && !leads_nowhere)
        .then(|| Extra::AddressFamily { address: address.clone(), services: services.to_owned() })
}

/// With these sysctls on, as is common with keepalived, programs can bind addresses that no interface has. With them off,
/// the port checks already detect such an address.
const FOREIGN_ADDRESSES: [&str; 2] =
    ["/proc/sys/net/ipv4/ip_nonlocal_bind", "/proc/sys/net/ipv6/ip_nonlocal_bind"];

pub(super) fn check_own_address(host: &dyn Observe, address: &str) -> Option<Problem> {
    let is_on = |path: &&str| {
        let value = host.read(Path::new(path)).ok().flatten();
        value.is_some_and(|value| value.trim_ascii() == b"1")
    };
    let (wanted, network) = (parse_ip(address)?, host.network().ok()?);
    let is_foreign = FOREIGN_ADDRESSES.iter().any(is_on) && !own_addresses(&network).contains(&wanted);
    is_foreign.then(|| foreign_address(host, address))
}

/// With an overlap, packets for the machine's neighbours would be routed into the cluster, or the other way round.
pub(super) fn check_overlap(
    view: &View<'_>,
    field: &str,
    subnet: &str,
    own_address: &str,
) -> Option<Problem> {
    let wanted = Subnet::parse(subnet)?;
    let remedy = format!("choose a range that your network does not use: {field}");
    // A restored cluster has its ranges already.
    if parse_ip(own_address).is_some_and(|address| wanted.contains(address))
        && !is_restored(view.host).unwrap_or_default()
    {
        let message = format!("{field} {subnet} contains {own_address}, the address of this node");
        return Some(Problem::error(message).fixed_by(remedy));
    }
    let network = view.host.network().ok()?;
    let route = network.routes.iter().flatten().find(|route| {
        let (address, prefix) = route.destination;
        let known = Subnet { address, prefix };
        prefix > 0 && (known.contains(wanted.address) || wanted.contains(address))
    })?;
    let (address, prefix) = route.destination;
    Some(
        Problem::warning(format!(
            "{field} {subnet} overlaps with {address}/{prefix}, an existing network of this machine on {}",
            route.interface
        ))
        .fixed_by(remedy),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::preflight::check::Check;
    use crate::testbed::configuration::{INIT, init};
    use crate::testbed::fake_host::{FakeHost, lines};

    #[test]
    fn the_address_is_one_of_the_machine_even_if_others_can_be_listened_on() {
        let check = |address: &str, setting: &str, expected: bool| {
            let mut host = FakeHost::ready();
            host.addresses = vec![[10, 0, 0, 5].into()];
            host.file(FOREIGN_ADDRESSES[0], setting);
            let extra = Extra::OwnAddress { address: address.into() };
            assert_eq!(!lines(&host, Check::Extra(extra)).is_empty(), expected, "{address} {setting}");
        };
        check("10.0.0.5", "1\n", false);
        check("10.0.0.9", "1\n", true);
        check("10.0.0.9", "0\n", false);
    }

    #[test]
    fn an_api_server_and_its_service_have_addresses_of_one_family() {
        let check = |address: &str, further: &str, is_refused: bool| {
            let config = INIT.replace("10.1.2.3", address) + further;
            assert_eq!(other_family(&init(&config)).is_some(), is_refused, "{config}");
        };
        check("10.1.2.3", "", false);
        check("'fd00::5'", "", true);
        check("'fd00::5'", "networking: {serviceSubnet: 'fd00:2::/112,10.96.0.0/12'}\n", false);
        let argument = "apiServer: {extraArgs: [{name: endpoint-reconciler-type, value: none}]}\n";
        check("'fd00::5'", argument, false);
    }

    #[test]
    fn only_a_restored_cluster_may_have_a_subnet_with_the_address_of_the_node() {
        let (subnet, address) = ("10.96.0.0/12".into(), "10.100.0.5".into());
        let extra = Extra::RouteOverlap { field: "networking.serviceSubnet", subnet, address };
        let mut host = FakeHost::ready();
        let expected = "[ERROR RouteOverlap]: networking.serviceSubnet 10.96.0.0/12 contains 10.100.0.5, the address of this node";
        assert_eq!(lines(&host, Check::Extra(extra.clone())), [expected]);
        host.file(crate::observed::restored::CONFIGURATION, "");
        assert_eq!(lines(&host, Check::Extra(extra)), [""; 0]);
    }

    #[test]
    fn a_subnet_that_is_in_use_is_warned_about() {
        let check = |destination: ([u8; 4], u8), expected: &[&str]| {
            let mut host = FakeHost::ready();
            host.routes = vec![((destination.0.into(), destination.1), "eth0")];
            let extra = Extra::RouteOverlap {
                field: "networking.podSubnet",
                subnet: "10.244.0.0/16".into(),
                address: "192.0.2.1".into(),
            };
            assert_eq!(lines(&host, Check::Extra(extra)), expected, "{destination:?}");
        };
        let overlaps = |known: &str| {
            format!(
                "[WARNING RouteOverlap]: networking.podSubnet 10.244.0.0/16 overlaps with {known}, an existing \
                 network of this machine on eth0"
            )
        };
        check(([0, 0, 0, 0], 0), &[]);
        check(([192, 168, 0, 0], 16), &[]);
        check(([10, 0, 0, 0], 8), &[&overlaps("10.0.0.0/8")]);
        check(([10, 244, 7, 0], 24), &[&overlaps("10.244.7.0/24")]);
    }
}
