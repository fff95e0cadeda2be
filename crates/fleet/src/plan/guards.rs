//! Compares the hosts with each other before a run. Each check has a name for `ignorePreflightErrors`.

use std::collections::BTreeMap;

use host::diagnostic::Fault;

use crate::connection::hosts::Dated;
use crate::file::{ClusterFile, HostSpec, State};

/// The check of machine IDs. `join` has a check of this name too.
const UNIQUE_VALUES: &str = "UniqueValues";
const MAC_ADDRESSES: &str = "MacAddresses";
const CLOCKS: &str = "Clocks";
/// The largest allowed difference between the clocks of hosts. Certificates and tokens are valid only from a given time.
const HOST_SKEW_SECONDS: u64 = 60;
/// The same between this machine and a new cluster, whose certificates `kubectl` and Helm verify here. They are backdated by this time.
const WORKSTATION_SKEW_SECONDS: u64 = 300;

type Hosts = BTreeMap<String, Dated>;

/// Finds hosts that a cluster or its network would take for one machine, as it would clones.
pub(crate) fn twins(file: &ClusterFile, hosts: &Hosts) -> Vec<Fault> {
    let mut holders: BTreeMap<(&str, &str), Vec<&str>> = BTreeMap::new();
    for host in &file.hosts {
        let Some((facts, _)) = hosts.get(&host.name) else { continue };
        let mac_address = host.address(Some(facts)).and_then(|address| facts.mac_address(address));
        for (check, value) in [(UNIQUE_VALUES, facts.machine_id()), (MAC_ADDRESSES, mac_address)] {
            if let Some(value) = value.filter(|_| !file.ignores(check)) {
                holders.entry((check, value)).or_default().push(&host.name);
            }
        }
    }
    let fault = |((check, value), names): ((&str, &str), Vec<&str>)| {
        let message = if check == UNIQUE_VALUES {
            format!(
                "they have the same machine id {value}; check their addresses in the file, or give each clone its own ID and reboot it: \
                 rm -f /etc/machine-id /var/lib/dbus/machine-id && systemd-machine-id-setup"
            )
        } else {
            format!(
                "the adapters with their nodes' addresses have the same MAC address {value}; change it on all but one, or choose another \
                 adapter with internalAddress"
            )
        };
        skippable(&names.join(", "), &message, check)
    };
    holders.into_iter().filter(|(_, names)| names.len() > 1).map(fault).collect()
}

/// Finds hosts whose clocks differ from those of the others. The clock of this machine counts only if the run creates the cluster.
pub(super) fn clocks(file: &ClusterFile, hosts: &Hosts, creates_cluster: bool) -> Vec<Fault> {
    const HELP: &str = "check with timedatectl, and enable NTP";
    let offset = |host: &HostSpec| {
        hosts.get(&host.name).map(|(facts, now)| (facts.clock.saturating_sub(*now), host.name.clone()))
    };
    let mut offsets =
        Vec::from_iter(file.hosts.iter().filter(|host| host.state == State::Present).filter_map(offset));
    offsets.sort();
    // The hosts are compared with the median. Of two in the middle, that is the one nearer to this machine's clock.
    let middle = [offsets.len().saturating_sub(1) / 2, offsets.len() / 2]
        .into_iter()
        .filter_map(|index| offsets.get(index));
    let Some((usual, reference)) =
        middle.min_by_key(|(offset, _)| offset.unsigned_abs()).filter(|_| !file.ignores(CLOCKS))
    else {
        return Vec::new();
    };
    let mut faults = Vec::new();
    for (offset, name) in &offsets {
        let skew = offset.abs_diff(*usual);
        if skew > HOST_SKEW_SECONDS {
            faults.push(skippable(
                name,
                &format!("clock skew: its clock differs from that of {reference} by {skew} s; {HELP}"),
                CLOCKS,
            ));
        }
    }
    if creates_cluster && usual.unsigned_abs() > WORKSTATION_SKEW_SECONDS {
        let message = format!(
            "its clock differs from the one here by {} s, so one of the two machines may reject the new certificates; on both, {HELP}",
            usual.unsigned_abs()
        );
        faults.push(skippable(reference, &message, CLOCKS));
    }
    faults
}

fn skippable(place: &str, message: &str, check: &str) -> Fault {
    let message = format!("{message}; to skip this check, add {check} to ignorePreflightErrors");
    Fault { place: Some(place.into()), message, suggestion: None }
}

#[cfg(test)]
mod tests {
    use std::net::IpAddr;

    use lifecycle::agent::facts::{HostFacts, INTERFACE};

    use super::*;

    fn fleet(facts: impl IntoIterator<Item = HostFacts>) -> (ClusterFile, Hosts) {
        let hosts: Hosts =
            ["a", "b", "c"].map(String::from).into_iter().zip(facts.into_iter().map(|it| (it, 0))).collect();
        let listed =
            hosts.keys().map(|name| HostSpec { name: name.clone(), ..HostSpec::default() }).collect();
        (ClusterFile { hosts: listed, ..ClusterFile::default() }, hosts)
    }

    fn places(faults: Vec<Fault>) -> Vec<String> {
        faults.into_iter().filter_map(|fault| fault.place).collect()
    }

    #[test]
    fn only_the_machine_id_and_the_adapter_of_the_node_must_be_unique() {
        let machine = |number: u8, id: &str, mac_address: &str| {
            let address = IpAddr::from([10, 0, 0, number]);
            let identity = vec![
                format!("{INTERFACE}eth{number}: {mac_address}"),
                format!("{INTERFACE}usb0: 02:ff"),
                "product_uuid: 0300".into(),
                format!("machine id: {id}"),
            ];
            let adapters =
                [(address, format!("eth{number}")), ([169, 254, 3, 1].into(), "usb0".into())].into();
            HostFacts { identity, adapters, address: Some(address), ..HostFacts::default() }
        };
        let (file, hosts) = fleet([machine(1, "x", "02:01"), machine(2, "y", "02:02")]);
        assert!(twins(&file, &hosts).is_empty());
        for (second, check) in
            [(machine(2, "x", "02:02"), UNIQUE_VALUES), (machine(2, "y", "02:01"), MAC_ADDRESSES)]
        {
            let (mut file, hosts) = fleet([machine(1, "x", "02:01"), second]);
            assert_eq!(places(twins(&file, &hosts)), ["a, b"]);
            file.ignore_preflight_errors.push(check.to_lowercase());
            assert!(twins(&file, &hosts).is_empty());
        }
    }

    #[test]
    fn clocks_are_compared_with_each_other_and_for_a_new_cluster_with_this_one() {
        let check = |offsets: &[i64], creates_cluster, expected: &[&str]| {
            let (mut file, hosts) =
                fleet(offsets.iter().map(|&clock| HostFacts { clock, ..HostFacts::default() }));
            assert_eq!(places(clocks(&file, &hosts, creates_cluster)), expected, "{offsets:?}");
            file.ignore_preflight_errors.push(CLOCKS.into());
            assert!(clocks(&file, &hosts, creates_cluster).is_empty());
        };
        check(&[], true, &[]);
        check(&[3600, 3660, 3601], false, &[]);
        check(&[3600, 0, 3601], false, &["b"]);
        check(&[-61, 0], false, &["a"]);
        check(&[0, 61], false, &["b"]);
        check(&[300], true, &[]);
        check(&[301], true, &["a"]);
    }
}
