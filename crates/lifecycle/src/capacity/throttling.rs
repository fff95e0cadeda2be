//! Finds add-ons that are throttled at their CPU limits, from the cAdvisor metrics of a few kubelets.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::kube::{Client, ObjectPath};
use futures_util::future::join_all;
use tokio::time::timeout;

use super::{LimitedContainer, Strain, Symptom};

/// At most this many kubelets are asked, because the metrics of a busy node have several megabytes.
const KUBELETS_ASKED: usize = 3;
const METRICS_TIMEOUT: Duration = Duration::from_secs(1);
/// A container is reported if it was throttled in more than this percentage of its periods.
const THROTTLED_PERCENT: u64 = 25;
/// A period has 100 ms. With fewer periods, the counters show little more than the start of the container.
const MIN_PERIODS: f64 = 600.0;

/// The result of asking the kubelets.
#[derive(Debug, Default)]
pub(crate) struct Throttling {
    pub strains: Vec<Strain>,
    /// Names the add-ons that have a CPU limit and could not be checked.
    pub unseen: Option<String>,
}

/// Checks one Pod of each add-on that has a CPU limit. Without such add-ons, it makes no request.
pub(crate) async fn throttling(client: &Client, containers: &[&LimitedContainer]) -> Throttling {
    let (chosen, mut unseen) = choose(containers);
    let answers = join_all(chosen.iter().map(|(node, _)| metrics(client, node))).await;
    let mut strains = Vec::new();
    for ((_, there), metrics) in chosen.iter().zip(answers) {
        for &container in there {
            match metrics.as_deref().and_then(|metrics| throttled_percent(metrics, container)) {
                Some(percent) if percent > THROTTLED_PERCENT => {
                    strains.push(container.strain(Symptom::Throttled { percent }));
                }
                Some(_) => {}
                None => unseen.push(container),
            }
        }
    }
    let mut names: Vec<&str> = unseen.iter().map(|container| container.addon.as_str()).collect();
    names.sort_unstable();
    names.dedup();
    let sentence = format!("CPU throttling of {}: no metrics from their kubelets", names.join(", "));
    Throttling { strains, unseen: (!names.is_empty()).then_some(sentence) }
}

type Containers<'a> = Vec<&'a LimitedContainer>;

/// Chooses the nodes that run the most add-ons, each with its containers. Also returns the containers that run on none of them.
fn choose<'a>(containers: &[&'a LimitedContainer]) -> (Vec<(&'a str, Containers<'a>)>, Containers<'a>) {
    let mut open: Containers<'a> = containers.iter().copied().filter(|container| container.cpu > 0).collect();
    let mut chosen = Vec::new();
    while chosen.len() < KUBELETS_ASKED {
        let mut counts: BTreeMap<&'a str, usize> = BTreeMap::new();
        for &container in &open {
            *counts.entry(container.node.as_str()).or_default() += 1;
        }
        let Some((node, _)) = counts.into_iter().min_by_key(|(_, count)| Reverse(*count)) else { break };
        let mut there = Vec::new();
        while let Some(container) = open.iter().copied().find(|container| container.node == node) {
            open.retain(|other| !other.is_like(container));
            there.push(container);
        }
        chosen.push((node, there));
    }
    (chosen, open)
}

async fn metrics(client: &Client, node: &str) -> Option<String> {
    let node = ObjectPath::collection("v1", "Node", "").ok()?.named(node);
    let path = format!("{}/proxy/metrics/cadvisor", node.path());
    timeout(METRICS_TIMEOUT, client.text(&path)).await.ok()?.ok()
}

/// The share of its periods in which a container was throttled since it started; `None` if the metrics lack the container.
fn throttled_percent(metrics: &str, container: &LimitedContainer) -> Option<u64> {
    let wanted =
        [("namespace", KUBE_SYSTEM), ("pod", container.pod.as_str()), ("container", container.name.as_str())];
    let wanted = wanted.map(|(label, value)| format!("{label}=\"{value}\""));
    let counter = |name: &str| {
        metrics.lines().find_map(|line| {
            let (labels, sample) = line.strip_prefix(name)?.strip_prefix('{')?.rsplit_once("} ")?;
            let is_it = wanted.iter().all(|wanted| labels.split(',').any(|label| label == wanted));
            sample.split(' ').next().filter(|_| is_it)?.parse::<f64>().ok()
        })
    };
    let periods = counter("container_cpu_cfs_periods_total")?;
    let throttled = counter("container_cpu_cfs_throttled_periods_total")?;
    Some(if periods < MIN_PERIODS { 0 } else { (throttled * 100.0 / periods) as u64 })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn container(addon: &str, node: &str) -> LimitedContainer {
        let owner = json!({ "kind": "DaemonSet", "name": addon, "controller": true });
        let pod = json!({
            "metadata": { "name": format!("{addon}-{node}"), "ownerReferences": [owner] },
            "spec": { "nodeName": node, "containers": [{ "name": "main", "resources": { "limits": { "cpu": "100m" } } }] },
            "status": { "conditions": [{ "type": "Ready", "status": "True" }] },
        });
        LimitedContainer::all_of(&pod)[0].clone()
    }

    #[test]
    fn few_kubelets_are_asked_for_many_add_ons() {
        let places = [("log", "a"), ("log", "b"), ("dns", "b"), ("x", "c"), ("y", "d"), ("z", "e")];
        let all = places.map(|(addon, node)| container(addon, node));
        let (chosen, left) = choose(&all.each_ref());
        let chosen: Vec<(&str, usize)> = chosen.iter().map(|(node, there)| (*node, there.len())).collect();
        assert_eq!(chosen, [("b", 2), ("c", 1), ("d", 1)]);
        assert_eq!(left, [&all[5]]);
    }

    #[test]
    fn the_throttled_share_is_read_from_the_containers_own_counters() {
        let metrics = r#"# TYPE container_cpu_cfs_periods_total counter
container_cpu_cfs_periods_total{container="",id="/p",namespace="kube-system",pod="log-a"} 9000 1766000000000
container_cpu_cfs_periods_total{container="main",id="/o",namespace="other",pod="log-a"} 9000 1766000000000
container_cpu_cfs_periods_total{container="main",id="/p/c",namespace="kube-system",pod="log-a"} 2e+06 1766000000000
container_cpu_cfs_periods_total{container="main",id="/q/c",namespace="kube-system",pod="new-a"} 20 1766000000000
container_cpu_cfs_throttled_periods_total{container="main",id="/p/c",namespace="kube-system",pod="log-a"} 800000 1766000000000
container_cpu_cfs_throttled_periods_total{container="main",id="/q/c",namespace="kube-system",pod="new-a"} 20 1766000000000
"#;
        let found = ["log", "new", "absent"].map(|addon| throttled_percent(metrics, &container(addon, "a")));
        assert_eq!(found, [Some(40), Some(0), None]);
        assert_eq!(
            container("log", "a").strain(Symptom::Throttled { percent: 40 }).to_string(),
            "container main of log is throttled at its CPU limit of 100m in 40 % of its busy time"
        );
    }
}
