//! Warnings about how a cluster is spread over zones.

use std::collections::BTreeSet;

use cluster::artifacts::node_labels::{REGION, ZONE};

use super::{Capacity, Node, Zones};

/// A zone is small if its capacity is below this percentage of the largest zone's.
const SMALL: u128 = 80;
const LABELS: [&str; 2] = [ZONE, REGION];

/// A problem with the zones of a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Warning {
    /// A stable name.
    pub code: &'static str,
    pub message: String,
    pub help: Option<String>,
}

impl Zones {
    pub fn warnings(&self) -> Vec<Warning> {
        let mut all = Vec::new();
        let mut warn =
            |code, message: String, help: Option<String>| all.push(Warning { code, message, help });
        let parts = [("etcd", &self.etcd), ("the API server", &self.api_servers), ("CoreDNS", &self.dns)];
        for (what, parts) in parts {
            for part in parts.iter().filter(|part| !part.is_healthy) {
                let message = format!("{what} on {} does not respond, so it does not count", part.name);
                warn("not-responding", message, None);
            }
        }
        let unplaced = self.nodes_in(None).filter(|node| node.old.iter().all(Option::is_none));
        let unplaced: Vec<&str> = unplaced.map(|node| node.name.as_str()).collect();
        if !unplaced.is_empty() {
            warn(
                "no-zone",
                format!("nobody knows the zone of {}", unplaced.join(", ")),
                Some(format!("kubewright zone label {} --zone ZONE", unplaced.join(" "))),
            );
        }
        for node in &self.nodes {
            let name = &node.name;
            for ((label, new), old) in LABELS.into_iter().zip([&node.zone, &node.region]).zip(&node.old) {
                match (new, old) {
                    (None, Some(_)) => warn(
                        "old-label",
                        format!("{name} has only an older label for {label}, which Kubernetes does not read"),
                        Some(format!("kubewright zone label {name}")),
                    ),
                    (Some(new), Some(old)) if new != old => warn(
                        "labels-differ",
                        format!("the label {label} of {name} says {new}, and the older label says {old}"),
                        Some(format!("kubewright zone label {name} --zone ZONE --region REGION")),
                    ),
                    _ => {}
                }
            }
        }
        let several = |value: fn(&Node) -> Option<&String>| {
            let all: BTreeSet<&str> = self.nodes.iter().filter_map(value).map(String::as_str).collect();
            (all.len() > 1).then(|| all.into_iter().collect::<Vec<_>>().join(", "))
        };
        if let Some(regions) = several(|node| node.region.as_ref()) {
            let message = format!("the nodes are in several regions: {regions}; Kubernetes expects one");
            warn("several-regions", message, None);
        }
        if let Some(providers) = several(|node| node.provider.as_ref()) {
            let message = format!("the nodes are of several providers: {providers}; Kubernetes expects one");
            warn("several-providers", message, None);
        }
        if let ([zone], true) =
            (Vec::from_iter(self.control_plane_zones()).as_slice(), self.names().len() > 1)
        {
            let help = "add control-plane nodes in two other zones";
            warn(
                "one-control-plane-zone",
                format!("the whole control plane is in zone {zone}"),
                Some(help.into()),
            );
        } else if let Some(zones) = self.zones_without_api_server() {
            let help = "add one in each zone, and keep the number of etcd members odd";
            let message = format!("there is no control-plane node in zone {zones}");
            warn("zone-without-control-plane", message, Some(help.into()));
        }
        let dns: BTreeSet<_> = self.dns.iter().filter(|pod| pod.is_healthy).map(|pod| &pod.zone).collect();
        if let ([Some(zone)], true) = (Vec::from_iter(dns).as_slice(), self.names().len() > 1) {
            let help =
                "spread them again: kubectl --namespace kube-system rollout restart deployment coredns";
            warn("one-dns-zone", format!("all replicas of CoreDNS are in zone {zone}"), Some(help.into()));
        }
        all.extend(self.systems_in_one_zone());
        all.extend(self.small_zones());
        all
    }

    /// Names the zones that have nodes and no API server; `None` if there are none, or the zone of an API server is unknown.
    fn zones_without_api_server(&self) -> Option<String> {
        let served: BTreeSet<&str> =
            self.api_servers.iter().map(|server| server.zone.as_deref()).collect::<Option<_>>()?;
        let others: Vec<&str> = self.names().difference(&served).copied().collect();
        (!served.is_empty() && !others.is_empty()).then(|| others.join(" or "))
    }

    /// In a cluster with Windows nodes, the nodes that are left in other zones may all have the wrong system for a Pod.
    fn systems_in_one_zone(&self) -> Vec<Warning> {
        if self.names().len() < 2 || !self.nodes.iter().any(|node| node.is_windows) {
            return Vec::new();
        }
        let warning = |(system, is_windows): (&str, bool)| {
            let nodes = self.nodes.iter().filter(|node| node.takes_pods && node.is_windows == is_windows);
            let zones: BTreeSet<Option<&str>> = nodes.map(|node| node.zone.as_deref()).collect();
            let zone = zones.first().copied().flatten().filter(|_| zones.len() == 1)?;
            Some(Warning {
                code: "system-in-one-zone",
                message: format!("all {system} nodes that take Pods are in zone {zone}"),
                help: Some(format!("add a {system} node in another zone")),
            })
        };
        [("Linux", false), ("Windows", true)].into_iter().filter_map(warning).collect()
    }

    /// Warns about zones with much less capacity than others, because Pods cannot be spread evenly over them.
    fn small_zones(&self) -> Vec<Warning> {
        let capacity = |zone: &str| -> Capacity {
            self.nodes_in(Some(zone)).filter(|node| node.takes_pods).map(|node| node.capacity).sum()
        };
        let all: Vec<(&str, Capacity)> =
            self.names().into_iter().map(|zone| (zone, capacity(zone))).collect();
        let largest =
            |part: fn(&Capacity) -> u64| all.iter().map(|(_, it)| part(it)).max().unwrap_or_default();
        let (cpu, memory) = (largest(|it| it.cpu), largest(|it| it.memory));
        let share = |part: u64, whole: u64| (u128::from(part) * 100).checked_div(whole.into()).unwrap_or(100);
        let share = |it: &Capacity| share(it.cpu, cpu).min(share(it.memory, memory));
        let small = all.iter().map(|(zone, it)| (zone, share(it))).filter(|(_, share)| *share < SMALL);
        small
            .map(|(zone, share)| Warning {
                code: "small-zone",
                message: match share {
                    0 => format!("zone {zone} has no node that takes Pods"),
                    _ => format!(
                        "zone {zone} has {share} % of what the largest zone has for Pods, so they are not spread evenly"
                    ),
                },
                help: None,
            })
            .collect()
    }
}
