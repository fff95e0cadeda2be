//! Rules for the limits of Kubernetes, of the Pod range and of etcd.

use cluster::api::ip::Subnet;
use kubeadm::observed::node_limit::{MAX_NODES, NEAR_PERCENT};

use super::rules::{Finding, Findings};
use super::{Facts, Unit, Usage, bits_for, scaled};

const MAX_PODS: u64 = 150_000;
const MAX_CONTAINERS: u64 = 300_000;
/// The kubelet's default for `maxPods`, and the most that Kubernetes supports.
pub const MAX_PODS_PER_NODE: u64 = 110;
/// A Pod range is divided into at most 2^16 node ranges, and a node range with as many addresses is never full.
const MAX_RANGE_BITS: u8 = 16;
/// The etcd of a smaller cluster holds mostly objects that do not multiply with its nodes.
const NODES_FOR_ETCD_ESTIMATE: u64 = 50;

const SPLIT: &str = "Kubernetes supports no more in one cluster; plan a second cluster";

pub(super) fn nodes(facts: &Facts, wanted: u64) -> Findings {
    let usage = Usage { now: facts.nodes, then: Some(wanted), limit: MAX_NODES, unit: Unit::Count };
    Some(vec![Finding::limit(usage, SPLIT)])
}

pub(super) fn pods(facts: &Facts, wanted: u64) -> Findings {
    let now = facts.pods?;
    let usage = Usage { now, then: Some(facts.grown(now, wanted)), limit: MAX_PODS, unit: Unit::Count };
    Some(vec![Finding::limit(usage, &format!("delete Pods that have finished. {SPLIT}"))])
}

pub(super) fn containers(facts: &Facts, wanted: u64) -> Findings {
    let now = facts.containers?;
    let usage =
        Usage { now, then: Some(facts.grown(now, wanted)), limit: MAX_CONTAINERS, unit: Unit::Estimate };
    Some(vec![Finding::limit(usage, SPLIT)])
}

fn setting(now: u64, limit: u64) -> Usage {
    Usage { now, then: Some(now), limit, unit: Unit::Setting }
}

pub(super) fn max_pods(facts: &Facts, _wanted: u64) -> Findings {
    let advice =
        "Kubernetes supports no more Pods on one node; lower maxPods in KubeletConfiguration, and add nodes";
    Some(vec![Finding::limit(setting(facts.max_pods?, MAX_PODS_PER_NODE), advice)])
}

pub(super) fn node_range(facts: &Facts, _wanted: u64) -> Findings {
    let (max_pods, ranges) = (facts.max_pods?, facts.configuration.as_ref()?.pod_ranges());
    let bits = ranges.iter().filter_map(|(range, mask)| range.bits().checked_sub(*mask)).min();
    let finding = |bits: u8| {
        // No Pod gets the first or the last address, or the gateway's.
        let addresses = (1_u64 << bits).saturating_sub(3);
        let advice = format!(
            "further Pods get no address, unless the Pod network has ranges of its own; lower maxPods to {addresses}"
        );
        Finding::limit(setting(max_pods, addresses), &advice)
    };
    Some(bits.filter(|bits| *bits <= MAX_RANGE_BITS).map(finding).into_iter().collect())
}

pub(super) fn pod_range(facts: &Facts, wanted: u64) -> Findings {
    let ranges = facts.configuration.as_ref()?.pod_ranges();
    let with_room = |(range, mask): (Subnet, u8)| {
        Some((range, mask, 1_u64.checked_shl(mask.checked_sub(range.prefix)?.into())?))
    };
    let finding = |(range, mask, limit): (Subnet, u8, u64)| {
        // The proposed range is not near its limit either.
        let bits = bits_for(scaled(wanted, 100, NEAR_PERCENT).saturating_add(1)).min(MAX_RANGE_BITS.into());
        let larger = Subnet::parse(&format!("{}/{}", range.address, u32::from(mask).saturating_sub(bits)));
        let advice = format!(
            "each node takes a /{mask} of podSubnet {range}, unless the Pod network has ranges of its own. A running cluster \
             cannot change podSubnet; create the cluster with {} or larger",
            larger.unwrap_or(range)
        );
        Finding::limit(Usage { now: facts.nodes, then: Some(wanted), limit, unit: Unit::Count }, &advice)
    };
    let smallest = ranges.into_iter().filter_map(with_room).min_by_key(|(.., room)| *room);
    Some(smallest.map(finding).into_iter().collect())
}

/// The size of etcd's database against its quota.
pub(super) fn etcd_usage(facts: &Facts, wanted: u64) -> Option<Usage> {
    let etcd = facts.etcd?;
    let then = if wanted <= facts.nodes {
        Some(etcd.used)
    } else {
        (facts.nodes >= NODES_FOR_ETCD_ESTIMATE).then(|| facts.grown(etcd.used, wanted))
    };
    Some(Usage { now: etcd.used, then, limit: etcd.quota, unit: Unit::Bytes })
}

pub(super) fn etcd_size(facts: &Facts, wanted: u64) -> Findings {
    let advice = "at its quota, etcd refuses all changes. Raise quota-backend-bytes, up to 8 GiB, or free space: kubewright etcd defrag";
    Some(vec![Finding::limit(etcd_usage(facts, wanted)?, advice)])
}
