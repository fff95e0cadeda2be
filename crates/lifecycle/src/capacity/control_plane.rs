//! Rules for what the control plane needs in a large cluster.

use cluster::api::endpoint::parse_host_port;
use cluster::api::ip::parse_ip;

use super::Facts;
use super::configuration::number_of;
use super::limits::etcd_usage;
use super::rules::{Finding, Findings};
use super::settings::{Component, Setting};

/// Above this many nodes, a cluster gets the settings of Kubernetes' scalability tests, as it gets their machines.
const LARGE: u64 = 500;
/// Pairs of a number of nodes, and the processors of a control-plane node in a cluster that has more.
const PROCESSORS: [(u64, u64); 5] = [(LARGE, 32), (100, 16), (50, 8), (10, 4), (0, 2)];

/// The arguments that limit the calls of the controller manager, with their defaults.
const RATE_ARGUMENTS: [(&str, u64); 2] = [("kube-api-qps", 20), ("kube-api-burst", 30)];
const PROPOSED_RATE: u64 = 100;
/// Approving a node's certificate takes a SubjectAccessReview and an update.
const CALLS_PER_JOIN: u64 = 2;
/// 80 % of the five minutes that `join` waits for its certificate.
const JOIN_SECONDS: u64 = 240;

const QUOTA_ARGUMENT: &str = "quota-backend-bytes";
const DEFAULT_QUOTA: u64 = 2 << 30;
/// etcd warns about a higher quota.
const MAX_QUOTA: u64 = 8 << 30;

/// An API server should get about this many readiness checks a second from the proxies of all nodes.
const CHECKS_PER_SECOND: u64 = 100;
const MAX_CHECK_SECONDS: u64 = 20;

pub(super) fn machines(facts: &Facts, wanted: u64) -> Findings {
    let (_, needed) = PROCESSORS.into_iter().find(|(nodes, _)| wanted > *nodes)?;
    let today = match facts.control_plane_processors {
        Some(processors) if processors >= needed => return Some(Vec::new()),
        Some(processors) => format!("the smallest has {processors}"),
        None => "their size was not seen".to_owned(),
    };
    let advice = format!(
        "each needs {needed} processors; {today}. Run one or two in each zone. Use larger machines first, and add more only when \
         that no longer helps"
    );
    Some(vec![Finding::advice(advice, Vec::new())])
}

pub(super) fn call_rate(facts: &Facts, wanted: u64) -> Findings {
    if wanted <= LARGE {
        return Some(Vec::new());
    }
    let arguments = &facts.configuration.as_ref()?.controller_manager;
    let limits = RATE_ARGUMENTS.map(|(name, usual)| (name, number_of(arguments, name).unwrap_or(usual)));
    let [(_, rate), _] = limits;
    if rate >= PROPOSED_RATE {
        return Some(Vec::new());
    }
    let joins = rate / CALLS_PER_JOIN;
    let advice = format!(
        "kube-api-qps is {rate}, so {joins} nodes join in a second, and at most {} at once; raise it to {PROPOSED_RATE}",
        joins * JOIN_SECONDS
    );
    let low = limits.into_iter().filter(|(_, value)| *value < PROPOSED_RATE);
    let settings = low.map(|(name, _)| Setting::Argument(Component::ControllerManager, name, PROPOSED_RATE));
    Some(vec![Finding::advice(advice, settings.collect())])
}

pub(super) fn etcd_quota(facts: &Facts, wanted: u64) -> Findings {
    let estimate = etcd_usage(facts, wanted).filter(|usage| usage.then.is_some());
    let reason = match estimate {
        Some(usage) if usage.needs_attention() => "the database needs more",
        None if wanted > LARGE => "the size of the database cannot be estimated yet",
        _ => return Some(Vec::new()),
    };
    let arguments = facts.configuration.as_ref()?.etcd.as_ref();
    let configured = arguments.map(|arguments| number_of(arguments, QUOTA_ARGUMENT).unwrap_or(DEFAULT_QUOTA));
    let quota = facts.etcd.map(|etcd| etcd.quota).or(configured)?;
    if quota >= MAX_QUOTA {
        return Some(Vec::new());
    }
    let place = if arguments.is_some() { "" } else { " on the hosts of etcd" };
    let advice = format!(
        "{QUOTA_ARGUMENT} is {} MiB, and {reason}; raise it{place} to {} GiB, the most that etcd advises",
        quota >> 20,
        MAX_QUOTA >> 30
    );
    let setting = arguments.map(|_| Setting::Argument(Component::Etcd, QUOTA_ARGUMENT, MAX_QUOTA));
    Some(vec![Finding::advice(advice, setting.into_iter().collect())])
}

pub(super) fn events(facts: &Facts, wanted: u64) -> Findings {
    if wanted <= LARGE {
        return Some(Vec::new());
    }
    let arguments = facts.configuration.as_ref()?.api_server.iter();
    let overrides = arguments.filter(|(name, _)| name == "etcd-servers-overrides");
    if overrides.flat_map(|(_, value)| value.split(',')).any(|one| one.starts_with("/events#")) {
        return Some(Vec::new());
    }
    let advice = "events share etcd with all other objects. Give them an etcd on separate hosts: kubewright etcd create --events \
                  NAME=ADDRESS...";
    Some(vec![Finding::advice(advice.to_owned(), Vec::new())])
}

pub(super) fn proxy_checks(facts: &Facts, wanted: u64) -> Findings {
    let [today, seconds] =
        [facts.nodes, wanted].map(|nodes| nodes.div_ceil(CHECKS_PER_SECOND).clamp(1, MAX_CHECK_SECONDS));
    if seconds <= today {
        return Some(Vec::new());
    }
    let endpoint = parse_host_port(&facts.configuration.as_ref()?.endpoint);
    if !endpoint.is_ok_and(|(host, _)| parse_ip(&host).is_some_and(|host| host.is_loopback())) {
        return Some(Vec::new());
    }
    let advice = format!(
        "each node should check the API servers only every {seconds} s. The proxies adapt by themselves, except on nodes with a fixed \
         interval or an earlier release. Run there, with this release: kubewright endpoint proxy start --check-every 0s"
    );
    Some(vec![Finding::advice(advice, Vec::new())])
}
