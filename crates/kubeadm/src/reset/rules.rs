//! Removes the firewall rules of the kubelet and kube-proxy, and rules that a container runtime has left for the simple
//! network of `node prepare`.
//!
//! `kube-proxy --cleanup` does the same, but its image may be gone. [`super::ipvs`] removes the other state of IPVS mode.

use host::action::Action;
use host::packet_filter::PacketFilter;
use host::service::Query;
use host::{Diagnostic, Host, HostError};

/// The name prefix of the kubelet's and kube-proxy's chains.
const CHAINS: &str = "KUBE-";
/// The name prefix of the chains of CNI plugins, which other programs than the kubelet use too.
const CHAINS_OF_PLUGINS: &str = "CNI-";
/// The comment that marks the rules of the network of `node prepare`.
const OWN_NETWORK: &str = r#"--comment "name: \"kubewright\" id: "#;
/// The table of kube-proxy in nftables mode.
const TABLE: &str = "kube-proxy";

/// Removes these rules and keeps all others. Returns a message for each failure.
pub fn remove(host: &dyn Host) -> Vec<String> {
    let remove = |filter| match filter {
        PacketFilter::Nftables => change(host, filter, without_table),
        _ => change(host, filter, |listed| without_chains(listed, &[CHAINS])),
    };
    let failures = PacketFilter::RULES.into_iter().filter_map(|filter| remove(filter).err());
    failures.map(|error| Diagnostic::of(&error).one_line()).collect()
}

/// Removes the iptables chains whose names have these prefixes.
pub fn remove_chains(host: &dyn Host, prefixes: &[&str]) -> Result<(), HostError> {
    let mut filters = PacketFilter::RULES.into_iter().filter(|filter| *filter != PacketFilter::Nftables);
    filters.try_for_each(|filter| change(host, filter, |listed| without_chains(listed, prefixes)))
}

/// Lists the state of a filter, and applies the changes that `changes` derives from it.
pub(super) fn change(
    host: &dyn Host,
    filter: PacketFilter,
    changes: impl FnOnce(&str) -> String,
) -> Result<(), HostError> {
    let listed = host.query(Query::Rules(filter)).and_then(|listed| listed.require_success(&filter.list()));
    let changes = match listed {
        Err(error) if means_no_rules(filter, &error) => return Ok(()),
        listed => changes(&listed?.stdout),
    };
    if changes.is_empty() { Ok(()) } else { host.act(Action::ChangeRules(filter, &changes)) }
}

/// A tool that is not installed has created no rules. The kernel may lack IPv6 and every back end but the default one.
fn means_no_rules(filter: PacketFilter, error: &HostError) -> bool {
    PacketFilter::RULES.contains(&filter)
        && match error {
            HostError::NoProgram { .. } => true,
            HostError::Failed { .. } => filter != PacketFilter::Iptables,
            _ => false,
        }
}

/// The input for `iptables-restore --noflush` that removes the chains, all jumps to them, and the rules whose comments have
/// their prefixes, given the output of `iptables-save`.
fn without_chains(listed: &str, prefixes: &[&str]) -> String {
    let mut changes = String::new();
    for table in listed.split("\nCOMMIT") {
        let lines = || table.lines();
        let chains: Vec<&str> = lines()
            .filter_map(|line| line.strip_prefix(':')?.split(' ').next())
            .filter(|chain| {
                prefixes.iter().any(|prefix| chain.starts_with(prefix)) || is_of_own_network(table, chain)
            })
            .collect();
        let Some(name) = lines().find_map(|line| line.strip_prefix('*')).filter(|_| !chains.is_empty())
        else {
            continue;
        };
        let leads = |rule: &&str| {
            let target = rule.rsplit_once(" -j ").and_then(|(_, target)| target.split(' ').next());
            let chain = rule.split(' ').next().unwrap_or_default();
            let is_marked = prefixes.iter().any(|prefix| rule.contains(&format!("--comment \"{prefix}")));
            !chains.contains(&chain) && (is_marked || target.is_some_and(|target| chains.contains(&target)))
        };
        let rules = lines().filter_map(|line| line.strip_prefix("-A ")).filter(leads);
        changes.push_str(&format!("*{name}\n"));
        // Declaring a chain flushes it, so no chain refers to another one when they are deleted.
        chains.iter().for_each(|chain| changes.push_str(&format!(":{chain} - [0:0]\n")));
        rules.for_each(|rule| changes.push_str(&format!("-D {rule}\n")));
        chains.iter().for_each(|chain| changes.push_str(&format!("-X {chain}\n")));
        changes.push_str("COMMIT\n");
    }
    changes
}

fn is_of_own_network(table: &str, chain: &str) -> bool {
    let is_own = |rule: &str| rule.split(' ').nth(1) == Some(chain) && rule.contains(OWN_NETWORK);
    chain.starts_with(CHAINS_OF_PLUGINS) && table.lines().any(is_own)
}

/// The nftables commands that delete kube-proxy's tables, given lines such as `table ip kube-proxy`.
fn without_table(listed: &str) -> String {
    let tables = listed.lines().map(str::trim).filter(|line| line.split(' ').nth(2) == Some(TABLE));
    tables.map(|table| format!("delete {table}\n")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_their_chains_go_and_what_leads_to_them() {
        let listed = "# Generated by iptables-save\n*nat\n:PREROUTING ACCEPT [0:0]\n:KUBE-SERVICES - [0:0]\n:KUBE-SEP-A - [3:180]\n\
                      :MINE - [0:0]\n-A PREROUTING -m comment --comment \"service portals\" -j KUBE-SERVICES\n-A PREROUTING -j MINE\n\
                      -A KUBE-SERVICES -d 10.96.0.1/32 -j KUBE-SEP-A\nCOMMIT\n# Completed\n# Generated by iptables-save\n*filter\n\
                      :INPUT ACCEPT [0:0]\n-A INPUT -m comment --comment \"no -j KUBE-X\" -j ACCEPT\nCOMMIT\n";
        let expected = "*nat\n:KUBE-SERVICES - [0:0]\n:KUBE-SEP-A - [0:0]\n\
                        -D PREROUTING -m comment --comment \"service portals\" -j KUBE-SERVICES\n\
                        -X KUBE-SERVICES\n-X KUBE-SEP-A\nCOMMIT\n";
        assert_eq!(without_chains(listed, &[CHAINS]), expected);
        assert_eq!(without_chains("", &[CHAINS]), "");
    }

    #[test]
    fn what_plugins_have_made_goes_if_it_is_for_our_network() {
        let rule = |name: &str, chain: &str| {
            format!(
                "-A POSTROUTING -s 10.244.0.3/32 -j {chain}\n\
                 -A {chain} -m comment --comment \"name: \\\"{name}\\\" id: \\\"1\\\"\" -j ACCEPT\n"
            )
        };
        let (own, other) = (rule("kubewright", "CNI-1"), rule("podman", "CNI-2"));
        let listed = format!("*nat\n:CNI-1 - [0:0]\n:CNI-2 - [0:0]\n{own}{other}COMMIT\n");
        let expected = "*nat\n:CNI-1 - [0:0]\n-D POSTROUTING -s 10.244.0.3/32 -j CNI-1\n-X CNI-1\nCOMMIT\n";
        assert_eq!(without_chains(&listed, &[CHAINS]), expected);
    }

    #[test]
    fn the_rules_by_which_calico_accepts_all_forwarded_packets_go() {
        let rule = "FORWARD -m comment --comment \"cali:S93h\" -m mark --mark 0x10000/0x10000 -j ACCEPT";
        let listed = format!("*filter\n:cali-FORWARD - [0:0]\n-A {rule}\n-A FORWARD -j DROP\nCOMMIT\n");
        let expected = format!("*filter\n:cali-FORWARD - [0:0]\n-D {rule}\n-X cali-FORWARD\nCOMMIT\n");
        assert_eq!(without_chains(&listed, &["cali-", "cali:"]), expected);
    }

    #[test]
    fn rules_that_cannot_be_listed_are_not_taken_for_absent() {
        let failed =
            HostError::Failed { command: String::new(), status: String::new(), stderr: String::new() };
        let timed_out = HostError::TimedOut { command: String::new(), seconds: 1 };
        assert!(means_no_rules(PacketFilter::Ip6tablesLegacy, &failed));
        assert!(!means_no_rules(PacketFilter::Iptables, &failed));
        assert!(!means_no_rules(PacketFilter::Nftables, &timed_out));
    }

    #[test]
    fn only_the_tables_of_kube_proxy_go() {
        let listed = "table ip kube-proxy\ntable ip6 kube-proxy\ntable inet mine\n";
        assert_eq!(without_table(listed), "delete table ip kube-proxy\ndelete table ip6 kube-proxy\n");
    }
}
