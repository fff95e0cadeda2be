//! Removes what kube-proxy creates in IPVS mode besides firewall rules: virtual servers, IP sets, and an interface that
//! holds all Service addresses. While that interface exists, those addresses lead nowhere.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::ops::RangeInclusive;

use host::action::Action;
use host::packet_filter::PacketFilter;
use host::{Diagnostic, Host};

use super::rules::change;

const DEVICE: &str = "kube-ipvs0";
/// The name prefix of kube-proxy's IP sets.
const SETS: &str = "KUBE-";
/// The default NodePort range.
const NODE_PORTS: RangeInclusive<u16> = 30000..=32767;

/// Removes all three. Returns a message for each kind that remains, with the command that removes it.
pub(super) fn remove(host: &dyn Host) -> Vec<String> {
    let interfaces = host.network().map(|network| network.interfaces).unwrap_or_default();
    let Some(device) = interfaces.into_iter().find(|interface| interface.name == DEVICE) else {
        return Vec::new();
    };
    let addresses = device.addresses.into_iter().map(|(address, _)| address).collect();
    let servers = change(host, PacketFilter::VirtualServers, |listed| without_servers(listed, &addresses));
    let sets = change(host, PacketFilter::IpSets, |listed| without_sets(listed, &[SETS]));
    let outcomes = [
        ("virtual servers (to remove them: ipvsadm --clear)", servers),
        ("IP sets (to remove them: ipset destroy)", sets),
        ("the interface kube-ipvs0", host.act(Action::RemoveInterface(DEVICE))),
    ];
    let failed = outcomes.into_iter().filter_map(|(what, outcome)| Some((what, outcome.err()?)));
    failed.map(|(what, e)| format!("{what}: {}", Diagnostic::of(&e).one_line())).collect()
}

/// The input for `ipvsadm --restore` that removes the virtual servers of Services, given the output of `ipvsadm --save`.
/// Other virtual servers are kept.
fn without_servers(listed: &str, addresses: &BTreeSet<IpAddr>) -> String {
    let removal = |line: &str| {
        let mut words = line.strip_prefix("-A ")?.split(' ');
        let (protocol, server) = (words.next()?, words.next()?);
        let address: SocketAddr = server.parse().ok()?;
        let is_ours = addresses.contains(&address.ip()) || NODE_PORTS.contains(&address.port());
        is_ours.then(|| format!("-D {protocol} {server}\n"))
    };
    listed.lines().filter_map(removal).collect()
}

/// The input for `ipset restore` that destroys the sets with these prefixes, given the output of `ipset save`.
pub(super) fn without_sets(listed: &str, prefixes: &[&str]) -> String {
    let names = listed.lines().filter_map(|line| line.strip_prefix("create ")?.split(' ').next());
    names
        .filter(|name| prefixes.iter().any(|prefix| name.starts_with(prefix)))
        .map(|name| format!("destroy {name}\n"))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_virtual_servers_of_services_go() {
        let listed = "-A -t 10.96.0.1:443 -s rr\n-a -t 10.96.0.1:443 -r 10.0.0.11:6443 -m -w 1\n\
                      -A -u [fd00:96::a]:53 -s rr\n-A -t 10.0.0.11:30080 -s rr -p 10800\n-A -t 192.0.2.1:443 -s wlc\n-A -f 7 -s rr\n";
        let addresses = ["10.96.0.1", "fd00:96::a"].map(|address| address.parse().unwrap()).into();
        let expected = "-D -t 10.96.0.1:443\n-D -u [fd00:96::a]:53\n-D -t 10.0.0.11:30080\n";
        assert_eq!(without_servers(listed, &addresses), expected);
    }

    #[test]
    fn only_sets_of_kube_proxy_go() {
        let listed = "create KUBE-CLUSTER-IP hash:ip,port family inet\nadd KUBE-CLUSTER-IP 10.96.0.1,tcp:443\ncreate mine hash:ip\n";
        assert_eq!(without_sets(listed, &[SETS]), "destroy KUBE-CLUSTER-IP\n");
    }
}
