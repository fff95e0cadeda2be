//! The quotas that a provider must grant before a cluster grows, in the order of Kubernetes' guide.

use super::{Facts, bits_for};

/// Providers keep up to this many addresses of a subnet for themselves.
const RESERVED_ADDRESSES: u64 = 5;

/// How much of something the whole cluster needs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Quota {
    pub name: &'static str,
    /// `None` if it cannot be estimated.
    pub amount: Option<u64>,
    /// How the amount comes about.
    pub basis: String,
}

pub(super) fn quotas(facts: &Facts, wanted: u64) -> Vec<Quota> {
    if wanted <= facts.nodes {
        return Vec::new();
    }
    let grown = |amount: Option<u64>, more: u64| Some(facts.grown(amount?, wanted).saturating_add(more));
    let subnets = facts.zones.max(1);
    let prefix = 32_u32.saturating_sub(bits_for(wanted.div_ceil(subnets).saturating_add(RESERVED_ADDRESSES)));
    let subnet = format!("one in each zone, /{prefix} or larger");
    let all = [
        ("machines", Some(wanted), "one for each node"),
        ("processors", grown(facts.processors, 0), "machines of today's average size"),
        ("volumes", grown(facts.volumes, wanted), "a disk for each machine, and PersistentVolumes"),
        ("addresses", Some(wanted), "one for each machine, and more if Pods get the provider's addresses"),
        ("packet filter rules", Some(wanted), "only if rules name single addresses"),
        ("load balancers", grown(facts.load_balancers, 1), "one for the API servers, and those of Services"),
        ("subnets", Some(subnets), subnet.as_str()),
        ("log streams", Some(wanted), "one for each machine"),
    ];
    all.into_iter().map(|(name, amount, basis)| Quota { name, amount, basis: basis.to_owned() }).collect()
}
