//! The parts of a node and a cluster, and their dependencies.

use serde::{Deserialize, Serialize};

/// A part that can be broken, in the order in which to investigate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Part {
    Machine,
    Runtime,
    Kubelet,
    Etcd,
    ApiServer,
    /// The route to the API server, which may pass through a load balancer or proxy.
    Endpoint,
    ControllerManager,
    Scheduler,
    Proxy,
    PodNetwork,
    Dns,
    Node,
    Pods,
    /// The etcd for events. No running part depends on it.
    Events,
    /// Administrators' files and unfinished commands. No other part depends on these.
    Administration,
}

/// The direct dependencies of each part.
const NEEDS: [(Part, &[Part]); 13] = [
    (Part::Runtime, &[Part::Machine]),
    (Part::Kubelet, &[Part::Runtime]),
    (Part::Etcd, &[Part::Kubelet]),
    (Part::ApiServer, &[Part::Etcd]),
    (Part::Endpoint, &[Part::ApiServer]),
    (Part::ControllerManager, &[Part::ApiServer]),
    (Part::Scheduler, &[Part::ApiServer]),
    (Part::Proxy, &[Part::Endpoint]),
    (Part::PodNetwork, &[Part::Proxy, Part::ControllerManager]),
    (Part::Dns, &[Part::PodNetwork, Part::Scheduler]),
    (Part::Node, &[Part::PodNetwork]),
    (Part::Pods, &[Part::Dns, Part::Node]),
    (Part::Administration, &[]),
];

impl Part {
    /// Whether this part depends on `other`, directly or indirectly.
    pub fn needs(self, other: Self) -> bool {
        let direct = NEEDS.iter().filter(|(part, _)| *part == self).flat_map(|(_, needed)| *needed);
        direct.into_iter().any(|part| *part == other || part.needs(other))
    }

    /// The name in machine-readable output.
    pub fn name(self) -> &'static str {
        match self {
            Self::Machine => "machine",
            Self::Runtime => "runtime",
            Self::Kubelet => "kubelet",
            Self::Etcd => "etcd",
            Self::ApiServer => "api-server",
            Self::Endpoint => "endpoint",
            Self::ControllerManager => "controller-manager",
            Self::Scheduler => "scheduler",
            Self::Proxy => "proxy",
            Self::PodNetwork => "pod-network",
            Self::Dns => "dns",
            Self::Node => "node",
            Self::Pods => "pods",
            Self::Events => "events",
            Self::Administration => "administration",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_part_needs_comes_before_it() {
        for (part, needed) in NEEDS {
            assert!(needed.iter().all(|other| *other < part), "{part:?}");
        }
    }

    #[test]
    fn needs_reach_through_other_parts() {
        let check =
            |part: Part, other, expected| assert_eq!(part.needs(other), expected, "{part:?} {other:?}");
        check(Part::Dns, Part::Machine, true);
        check(Part::Dns, Part::Dns, false);
        check(Part::Etcd, Part::ApiServer, false);
        check(Part::Administration, Part::Machine, false);
    }
}
