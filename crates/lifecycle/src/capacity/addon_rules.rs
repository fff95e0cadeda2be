//! Rules for the sizes of add-ons.

use cluster::artifacts::addons::coredns::COREDNS;
use cluster::artifacts::addons::kube_proxy::KUBE_PROXY;

use super::addon::{Resource, named};
use super::rules::{Finding, Findings};
use super::settings::Field;
use super::{Facts, Recommendation, Strain, scaled};

const NODES_PER_DNS_REPLICA: u64 = 16;
const PROCESSORS_PER_DNS_REPLICA: u64 = 256;
/// CoreDNS needs this many megabytes, and one more for every thousand Pods and Services.
const DNS_BASE_MEGABYTES: u64 = 54;
/// The memory limit of CoreDNS in Kubernetes' test with 5000 nodes.
const LARGE_DNS_MEMORY: u64 = 340 << 20;
/// Above this many nodes, kube-proxy should be updated on several at once.
const NODES_FOR_PARALLEL_UPDATES: u64 = 100;
/// An estimate of the time in which one Pod of kube-proxy is replaced.
const PROXY_UPDATE_SECONDS: u64 = 5;
const UNAVAILABLE_PERCENT: u64 = 10;
/// A recommendation changes all the time, so a request within this percentage of it is left alone.
const TOLERANCE_PERCENT: u64 = 10;

pub(super) fn dns_replicas(facts: &Facts, wanted: u64) -> Findings {
    let Some(dns) = named(facts.addons.as_ref()?, COREDNS) else { return Some(Vec::new()) };
    let processors = facts.grown(facts.processors.unwrap_or_default(), wanted);
    let needed = wanted.div_ceil(NODES_PER_DNS_REPLICA).max(processors.div_ceil(PROCESSORS_PER_DNS_REPLICA));
    let finding = |replicas: u64| {
        let advice = format!(
            "it has {replicas} and needs {needed}: one for every {NODES_PER_DNS_REPLICA} nodes or {PROCESSORS_PER_DNS_REPLICA} \
             processors"
        );
        Finding::advice(advice, vec![dns.set(None, Field::Replicas, needed)])
    };
    Some(dns.replicas.filter(|replicas| *replicas < needed).map(finding).into_iter().collect())
}

pub(super) fn dns_memory(facts: &Facts, wanted: u64) -> Findings {
    let Some(dns) = named(facts.addons.as_ref()?, COREDNS) else { return Some(Vec::new()) };
    let (limit, _) = dns.amounts(COREDNS, Resource::Memory)?;
    let objects = facts.grown(facts.pods?.saturating_add(facts.services?), wanted);
    let steady = (objects / 1000 + DNS_BASE_MEGABYTES).saturating_mul(1_000_000);
    let peak = steady.saturating_mul(2);
    if limit == 0 || limit >= peak {
        return Some(Vec::new());
    }
    let [steady, limit] = [steady, limit].map(|amount| Resource::Memory.render(amount));
    let advice = format!(
        "with {objects} Pods and Services it uses about {steady}, and twice as much when an API server restarts; its limit is {limit}"
    );
    let setting = dns.set(Some(COREDNS), Field::Limit(Resource::Memory), peak.max(LARGE_DNS_MEMORY));
    Some(vec![Finding::advice(advice, vec![setting])])
}

pub(super) fn proxy_updates(facts: &Facts, wanted: u64) -> Findings {
    if wanted <= NODES_FOR_PARALLEL_UPDATES {
        return Some(Vec::new());
    }
    let proxy = named(facts.addons.as_ref()?, KUBE_PROXY).filter(|proxy| proxy.updates_one_by_one);
    let Some(proxy) = proxy else { return Some(Vec::new()) };
    let minutes = scaled(wanted, PROXY_UPDATE_SECONDS, 60);
    let advice = format!(
        "it is updated on one node at a time, which takes {minutes} min if a node takes {PROXY_UPDATE_SECONDS} s"
    );
    Some(vec![Finding::advice(advice, vec![proxy.set(None, Field::MaxUnavailable, UNAVAILABLE_PERCENT)])])
}

pub(super) fn strained(facts: &Facts, _wanted: u64) -> Findings {
    let addons = facts.addons.as_ref()?;
    let finding = |strain: &Strain| match strain.remedy(addons) {
        Some((remedy, settings)) => Finding::advice(format!("{strain}; {remedy}"), settings),
        None => Finding::advice(strain.to_string(), Vec::new()),
    };
    Some(facts.strains.as_ref()?.iter().map(finding).collect())
}

pub(super) fn recommended(facts: &Facts, _wanted: u64) -> Findings {
    let addons = facts.addons.as_ref()?;
    let finding = |Recommendation { addon, container, target }: &Recommendation| {
        let found = named(addons, addon)?;
        let (mut amounts, mut settings) = (Vec::new(), Vec::new());
        for (resource, word) in [(Resource::Memory, "memory"), (Resource::Cpu, "CPU")] {
            let (limit, request) = found.amounts(container, resource)?;
            // A container without a request gets its limit as one.
            let (request, target) = (if request == 0 { limit } else { request }, resource.amount(target));
            if target == 0 || target.abs_diff(request) <= scaled(target, TOLERANCE_PERCENT, 100) {
                continue;
            }
            amounts.push(format!("{} of {word}", resource.render(target)));
            settings.push(found.set(Some(container.as_str()), Field::Request(resource), target));
            // Like the autoscaler, keep the ratio of limit to request.
            if limit > 0 && target > request {
                let limit = scaled(limit, target, request);
                settings.push(found.set(Some(container.as_str()), Field::Limit(resource), limit));
            }
        }
        let advice = format!(
            "the VerticalPodAutoscaler of {addon} recommends {} for container {container}, at today's size",
            amounts.join(" and ")
        );
        (!settings.is_empty()).then(|| Finding::advice(advice, settings))
    };
    Some(facts.recommendations.as_ref()?.iter().filter_map(finding).collect())
}
