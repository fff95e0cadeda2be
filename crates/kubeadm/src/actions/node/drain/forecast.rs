//! Foresees the drains of a whole run: what would block them, and what they would lose. Changes nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cluster::kube::{ApiError, Client, ObjectPath};
use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::aftermath::{JobPods, of_finalizers, of_shutdown};
use super::budgets::Budgets;
use super::fate::{Fate, Loss, Losses, fate, is_over, losses_of};
use super::local_volumes::MountedClaims;
use super::places::{Place, Places};
use super::{closed_for, is_down, local_volumes, name_of};
use crate::observed::node_object::{controller, created, is_ready};

/// A Pod that is older, and belongs to no Job, is not expected to end soon.
const LONGEST_TASK: SignedDuration = SignedDuration::from_hours(1);

/// The drains and removals of a run.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct PlannedDrains {
    /// The nodes that are drained.
    pub drained: BTreeSet<String>,
    /// The nodes that leave the cluster for good, with or without a drain.
    pub leaving: BTreeSet<String>,
    /// The drained nodes whose Pods may find a node that the run adds or opens first.
    pub after_joins: BTreeSet<String>,
    /// What the user allows the drains to destroy.
    pub losses: Losses,
    /// How long each drain waits.
    pub timeout: Duration,
}

/// What the drains would meet, if they began now.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct DrainForecast {
    /// The gravest come first.
    pub findings: Vec<DrainFinding>,
    /// The nodes whose drain an earlier run has begun.
    pub begun: BTreeSet<String>,
}

/// A Pod or a volume that matters to a drain.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct DrainFinding {
    /// What follows for the run.
    pub effect: DrainEffect,
    /// Why the Pod or volume matters.
    pub concern: Concern,
    /// `None` for a Pod that has no node yet.
    pub node: Option<String>,
    /// A sentence that names the Pod or volume.
    pub message: String,
}

/// What follows from a finding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum DrainEffect {
    /// The drain is certain to fail.
    Blocks,
    /// The run continues, and the data or the Pod is lost.
    Loses,
    /// The drain fails, unless the cause ends in time.
    MayBlock,
    /// The Pod stays on the only node, where a reboot may destroy it or its data.
    Stays,
    /// The run continues, and Pods are down meanwhile.
    Interrupts,
    /// The run continues, and the ended Pod stays in the cluster, where it keeps a StatefulSet from starting its successor.
    Lingers,
}

/// The cause of a finding.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Concern {
    /// A PersistentVolume is bound to a node that leaves.
    LocalVolume,
    /// A PodDisruptionBudget requires all of its Pods. It has either `minAvailable` or `maxUnavailable`.
    UnmeetableBudget { namespace: String, name: String, has_minimum: bool },
    /// The API server evicts no Pod that several budgets select.
    SeveralBudgets { namespace: String, names: Vec<String> },
    /// A PodDisruptionBudget allows no eviction for now.
    ExhaustedBudget { namespace: String, name: String },
    /// A PodDisruptionBudget requires Pods that no other node can take.
    BudgetWithoutPlace { namespace: String, name: String, has_minimum: bool },
    /// No other node can take the Pods of a node.
    NoOtherNode,
    /// A Pod has no controller.
    Unmanaged,
    /// A Pod has an `emptyDir` volume.
    EmptyDir,
    /// A Pod has a finalizer.
    Finalizer,
    /// The grace period of a Pod is longer than the timeout of the drain.
    LongShutdown,
    /// The eviction of a Pod fails its Job for good.
    JobNotRetried,
}

/// Reads the Nodes, budgets, Pods and volumes of the cluster once, page by page.
pub async fn foresee(client: &Client, planned: &PlannedDrains) -> Result<DrainForecast, ApiError> {
    let (mut forecast, mut nodes) = (DrainForecast::default(), 0_usize);
    // A volume outlives the Node that an earlier run has removed.
    let mut leaving: BTreeMap<_, _> =
        planned.leaving.iter().map(|name| (name.clone(), name.clone())).collect();
    let mut down = BTreeSet::new();
    let mut places = Places::default();
    let note_node = |node: Value| {
        let name = node["metadata"]["name"].as_str().unwrap_or_default().to_owned();
        nodes += 1;
        places.add(&name, &node);
        let host_name = node["metadata"]["labels"]["kubernetes.io/hostname"].as_str();
        let alias = host_name.filter(|_| planned.leaving.contains(&name));
        leaving.extend(alias.map(|alias| (alias.to_owned(), name.clone())));
        down.extend(is_down(&node).then(|| name.clone()));
        forecast.begun.extend(closed_for(&node).map(|_| name));
    };
    client.for_each(&ObjectPath::collection("v1", "Node", "")?, note_node).await?;
    let mut mounted = MountedClaims::default();
    if !planned.drained.is_empty() {
        forecast.findings = of_pods(client, planned, &down, &places, &mut mounted).await?;
    }
    // The only node keeps the Pods that cannot be evicted. If it leaves, another has joined before its drain.
    if nodes == 1 && leaving.is_empty() {
        for finding in &mut forecast.findings {
            let is_evicted = finding.concern == Concern::LongShutdown;
            if matches!(finding.effect, DrainEffect::Blocks | DrainEffect::MayBlock) && !is_evicted {
                finding.effect = DrainEffect::Stays;
            }
        }
    }
    if !leaving.is_empty() {
        let volumes = ObjectPath::collection("v1", "PersistentVolume", "")?;
        forecast
            .findings
            .extend(client.summarize(&volumes, None, |volume| of_volume(&volume, &leaving, &mounted)).await?);
    }
    forecast.findings.sort();
    Ok(forecast)
}

/// An evicted Pod may move to a node that is drained later. It passes there as it did at first, so only its present node counts.
async fn of_pods(
    client: &Client,
    planned: &PlannedDrains,
    down: &BTreeSet<String>,
    places: &Places,
    mounted: &mut MountedClaims,
) -> Result<Vec<DrainFinding>, ApiError> {
    let mut budgets = Budgets::default();
    let path = ObjectPath::collection("policy/v1", "PodDisruptionBudget", "")?;
    client.scan(&path, None, |budget| budgets.add(&budget)).await?;
    let (mut findings, mut guarded, mut of_jobs) = (Vec::new(), Vec::new(), JobPods::default());
    let mut stranded: BTreeMap<String, Vec<String>> = BTreeMap::new();
    let note_pod = |pod: Value| {
        mounted.add(&pod, &planned.leaving);
        let (node, summary) = (pod["spec"]["nodeName"].as_str(), budgets.count(&pod));
        let (fate, is_elsewhere) =
            (fate(&pod, planned.losses), node.is_some_and(|it| !planned.drained.contains(it)));
        if fate == Fate::Stays || is_elsewhere {
            return;
        }
        findings.extend(losses_of(&pod).iter().filter_map(|loss| of_loss(&pod, node, loss, planned.losses)));
        if let Some(node) = node.filter(|_| fate == Fate::Goes) {
            findings.extend(of_finalizers(&pod, node));
            // The drain of a node that is down waits for no shutdown.
            findings.extend(of_shutdown(&pod, node, planned.timeout).filter(|_| !down.contains(node)));
            of_jobs.add(&pod, node);
        }
        if let Some(node) = node.filter(|_| is_ready(&pod) && !is_over(&pod)) {
            let place = places.of(&pod, node, planned);
            if place != Place::Open {
                stranded.entry(node.to_owned()).or_default().push(name_of(&pod));
                summary.iter().for_each(|summary| budgets.strand(summary, node, place));
            }
        }
        guarded.extend(node.zip(summary).map(|(node, summary)| (node.to_owned(), name_of(&pod), summary)));
    };
    client.scan(&ObjectPath::collection("v1", "Pod", "")?, None, note_pod).await?;
    findings.extend(of_jobs.findings(client).await?);
    findings.extend(stranded.into_iter().filter_map(|(node, pods)| of_stranded(node, &pods)));
    for (node, pod, summary) in guarded {
        let Some((concern, is_lasting)) = budgets.obstacle(&summary, &node) else { continue };
        // The drain of a node that is down waits for no Pod that is not ready.
        if down.contains(&node) && !summary.is_ready {
            continue;
        }
        let effect = if is_lasting { DrainEffect::Blocks } else { DrainEffect::MayBlock };
        let message = match &concern {
            Concern::UnmeetableBudget { name, .. } => {
                format!("Pod {pod} has the PodDisruptionBudget {name}, which can never allow an eviction")
            }
            Concern::ExhaustedBudget { name, .. } => {
                format!("Pod {pod} has the PodDisruptionBudget {name}, which allows no eviction for now")
            }
            Concern::SeveralBudgets { names, .. } => {
                format!(
                    "Pod {pod} cannot be evicted, because it has several PodDisruptionBudgets: {}",
                    names.join(", ")
                )
            }
            Concern::BudgetWithoutPlace { name, .. } => {
                format!(
                    "Pod {pod} has the PodDisruptionBudget {name}, which requires Pods that no other node can take"
                )
            }
            Concern::NoOtherNode
            | Concern::LocalVolume
            | Concern::Unmanaged
            | Concern::EmptyDir
            | Concern::Finalizer
            | Concern::LongShutdown
            | Concern::JobNotRetried => continue,
        };
        findings.push(DrainFinding { effect, concern, node: Some(node), message });
    }
    Ok(findings)
}

fn of_stranded(node: String, pods: &[String]) -> Option<DrainFinding> {
    let (first, others) = pods.split_first()?;
    let more = if others.is_empty() { String::new() } else { format!(" and {} more", others.len()) };
    let message = format!("no other node can take Pod {first}{more}");
    Some(DrainFinding {
        effect: DrainEffect::Interrupts,
        concern: Concern::NoOtherNode,
        node: Some(node),
        message,
    })
}

fn of_loss(pod: &Value, node: Option<&str>, loss: &Loss, losses: Losses) -> Option<DrainFinding> {
    let (effect, remark) = match node {
        None if losses.allow(loss) => return None,
        None => (DrainEffect::MayBlock, ", and may start on a node before its drain"),
        Some(_) if losses.allow(loss) => (DrainEffect::Loses, ""),
        Some(_) if ends_by_itself(pod) => (DrainEffect::MayBlock, ", and has not ended yet"),
        Some(_) => (DrainEffect::Blocks, ""),
    };
    let concern = if *loss == Loss::Unmanaged { Concern::Unmanaged } else { Concern::EmptyDir };
    let message = format!("Pod {} {loss}{remark}", name_of(pod));
    Some(DrainFinding { effect, concern, node: node.map(str::to_owned), message })
}

/// Notebooks and virtual machines have the restart policy of CI runners too, but they run for days.
fn ends_by_itself(pod: &Value) -> bool {
    let is_young = created(pod).is_some_and(|it| Timestamp::now().duration_since(it) < LONGEST_TASK);
    let is_of_job = controller(pod).is_some_and(|owner| owner["kind"] == "Job");
    matches!(pod["spec"]["restartPolicy"].as_str(), Some("Never" | "OnFailure")) && (is_young || is_of_job)
}

fn of_volume(
    volume: &Value,
    leaving: &BTreeMap<String, String>,
    mounted: &MountedClaims,
) -> Option<DrainFinding> {
    let node = local_volumes::holder(volume, leaving).or_else(|| mounted.holder(volume))?;
    let text = |pointer: &str| volume.pointer(pointer).and_then(Value::as_str).unwrap_or_default();
    let message = format!(
        "the local PersistentVolume {} of the claim {}/{} leaves the cluster with the node",
        text("/metadata/name"),
        text("/spec/claimRef/namespace"),
        text("/spec/claimRef/name")
    );
    Some(DrainFinding {
        effect: DrainEffect::Loses,
        concern: Concern::LocalVolume,
        node: Some(node.clone()),
        message,
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::DrainEffect::{Blocks, Interrupts, Lingers, Loses, MayBlock, Stays};
    use super::*;
    use crate::testbed::Testbed;
    use crate::testbed::api::Api;
    use crate::testbed::fake_host::FakeHost;

    const TWO_NODES: &[&str] = &["True", "True"];

    fn ready(status: &str) -> Value {
        json!({ "phase": "Running", "conditions": [{ "type": "Ready", "status": status }] })
    }

    fn with(mut object: Value, part: &str, field: &str, value: Value) -> Value {
        object[part][field] = value;
        object
    }

    /// A ready Pod on the node `w0`.
    fn pod(controller: &str) -> Value {
        let owners = json!([{ "kind": controller, "uid": "c", "controller": !controller.is_empty() }]);
        let metadata =
            json!({ "name": "p", "namespace": "n", "labels": { "app": "a" }, "ownerReferences": owners });
        json!({ "metadata": metadata, "spec": { "nodeName": "w0" }, "status": ready("True") })
    }

    fn budget(name: &str, expected: u8, desired: u8, allowed: u8) -> Value {
        json!({
            "metadata": { "name": name, "namespace": "n" },
            "spec": { "selector": { "matchLabels": { "app": "a" } } },
            "status": { "expectedPods": expected, "desiredHealthy": desired, "disruptionsAllowed": allowed },
        })
    }

    /// Foresees the drain of `w0`, the first of the nodes with these states.
    fn effects(nodes: &[&str], pods: &[&Value], budgets: &[Value], losses: Losses) -> Vec<DrainEffect> {
        let node = |(number, status): (usize, &&str)| {
            let node = json!({ "metadata": { "name": format!("w{number}") }, "status": ready(status) });
            let taints = json!([{ "key": "k", "effect": "NoSchedule" }]);
            if *status == "Tainted" { with(node, "spec", "taints", taints) } else { node }
        };
        let nodes = Vec::from_iter(nodes.iter().enumerate().map(node));
        let jobs = json!([{ "metadata": { "uid": "c" }, "spec": { "backoffLimit": 0 } }]);
        let lists = [
            ("/jobs", jobs),
            ("/nodes", json!(nodes)),
            ("/pods", json!(pods)),
            ("/poddisruptionbudgets", json!(budgets)),
        ];
        let api = Api::start(move |request| {
            (200, json!({ "items": lists.iter().find(|(path, _)| request.contains(path)).unwrap().1 }))
        });
        let timeout = Duration::from_secs(600);
        let planned =
            PlannedDrains { drained: ["w0".to_owned()].into(), losses, timeout, ..PlannedDrains::default() };
        let (forecast, _) =
            Testbed::new(FakeHost::ready()).run(async |_| foresee(&api.client().await, &planned).await);
        forecast.unwrap().findings.iter().map(|finding| finding.effect).collect()
    }

    #[test]
    fn a_loss_blocks_unless_it_is_allowed_or_may_end() {
        let with_data = |kind| with(pod(kind), "spec", "volumes", json!([{ "name": "v", "emptyDir": {} }]));
        let on = |node: Value| with(with_data("ReplicaSet"), "spec", "nodeName", node);
        let of = |pod: Value| effects(TWO_NODES, &[&pod], &[], Losses::default());
        assert_eq!(of(with_data("")), [Blocks, Blocks]);
        let started = |kind, hours_ago, policy: &str| {
            let time = Timestamp::now() - SignedDuration::from_hours(hours_ago);
            let pod = with(with_data(kind), "metadata", "creationTimestamp", json!(time.to_string()));
            of(with(pod, "spec", "restartPolicy", json!(policy)))
        };
        let restarting = |policy| started("Runner", 0, policy);
        assert_eq!(["Never", "OnFailure", "Always"].map(restarting), [[MayBlock], [MayBlock], [Blocks]]);
        assert_eq!(["Job", "Notebook"].map(|kind| started(kind, 2, "Never")), [[MayBlock], [Blocks]]);
        assert_eq!(of(on(Value::Null)), [MayBlock]);
        assert!([pod("ReplicaSet"), with_data("DaemonSet"), on(json!("w1"))].map(of).concat().is_empty());
        let data = Losses { local_data: true, unmanaged: false };
        assert_eq!(effects(TWO_NODES, &[&with_data("")], &[], data), [Blocks, Loses]);
        assert_eq!(
            effects(&["True"], &[&with_data("")], &[budget("b", 1, 1, 0)], data),
            [Loses, Stays, Stays, Interrupts]
        );
    }

    #[test]
    fn what_follows_an_accepted_eviction_is_named() {
        let of = |pod: &Value| effects(TWO_NODES, &[pod], &[], Losses::default());
        let held = |name| with(pod("ReplicaSet"), "metadata", "finalizers", json!([name]));
        assert_eq!(of(&held("example.com/keep")), [Lingers]);
        assert_eq!(of(&held("batch.kubernetes.io/job-tracking")), []);
        let slow = |seconds| with(pod("ReplicaSet"), "spec", "terminationGracePeriodSeconds", json!(seconds));
        assert_eq!([of(&slow(600)), of(&slow(601))], [vec![], vec![MayBlock]]);
        assert_eq!(effects(&["True"], &[&slow(601)], &[], Losses::default()), [MayBlock, Interrupts]);
        assert_eq!(effects(&["Unknown", "True"], &[&slow(601)], &[], Losses::default()), []);
        assert_eq!(of(&with(slow(601), "metadata", "deletionTimestamp", json!("2020-01-01T00:00:00Z"))), []);
        assert_eq!(of(&pod("Job")), [Loses]);
        assert_eq!(of(&with(pod("Job"), "status", "phase", json!("Succeeded"))), []);
    }

    #[test]
    fn a_volume_is_found_after_its_node_was_removed() {
        let expression = json!({ "key": "kubernetes.io/hostname", "operator": "In", "values": ["w9"] });
        let affinity = json!({ "required": { "nodeSelectorTerms": [{ "matchExpressions": [expression] }] } });
        let volume = json!({ "spec": { "claimRef": {}, "nodeAffinity": affinity } });
        let api = Api::start(move |request| {
            (
                200,
                json!({ "items": Vec::from_iter(request.contains("/persistentvolumes").then_some(&volume)) }),
            )
        });
        let planned = PlannedDrains { leaving: ["w9".to_owned()].into(), ..PlannedDrains::default() };
        let (forecast, _) =
            Testbed::new(FakeHost::ready()).run(async |_| foresee(&api.client().await, &planned).await);
        assert_eq!(forecast.unwrap().findings[0].node.as_deref(), Some("w9"));
    }

    #[test]
    fn only_a_budget_that_cannot_yield_blocks() {
        let (web, never) = (pod("ReplicaSet"), || budget("b", 1, 1, 0));
        let of = |pods: &[&Value], budgets: &[Value]| effects(TWO_NODES, pods, budgets, Losses::default());
        assert_eq!(of(&[&web], &[never()]), [Blocks]);
        assert_eq!(of(&[&web], &[budget("b", 2, 1, 1), budget("c", 2, 1, 1)]), [Blocks]);
        assert_eq!(of(&[&web], &[budget("b", 2, 1, 0)]), [MayBlock]);
        assert_eq!(of(&[&web], &[budget("b", 2, 1, 1)]), []);
        assert_eq!(of(&[&web], &[with(never(), "spec", "selector", Value::Null)]), []);
        // Operators of storage and databases react to the cordon.
        assert_eq!(of(&[&pod("InstanceManager")], &[never()]), [MayBlock]);
        assert_eq!(of(&[&web], &[with(never(), "metadata", "ownerReferences", json!([{}]))]), [MayBlock]);
        assert_eq!(of(&[&web, &with(web.clone(), "metadata", "labels", json!({}))], &[never()]), [MayBlock]);

        let unready = with(web.clone(), "status", "conditions", json!([]));
        assert_eq!(of(&[&unready], &[never()]), [Blocks]);
        assert_eq!(
            of(&[&unready], &[with(never(), "spec", "unhealthyPodEvictionPolicy", json!("AlwaysAllow"))]),
            []
        );
        assert_eq!(effects(&["Unknown", "True"], &[&unready], &[never()], Losses::default()), []);
    }

    #[test]
    fn a_budget_blocks_if_its_pods_have_nowhere_to_go() {
        let web = pod("ReplicaSet");
        let of =
            |other, pods: &[&Value], budget| effects(&["True", other], pods, &[budget], Losses::default());
        assert_eq!(of("True", &[&web, &web], budget("b", 2, 1, 1)), []);
        assert_eq!(of("Tainted", &[&web, &web], budget("b", 2, 1, 1)), [Blocks, Blocks, Interrupts]);
        assert_eq!(of("Unknown", &[&web, &web], budget("b", 2, 1, 1)), [MayBlock, MayBlock, Interrupts]);
        assert_eq!(of("Tainted", &[&web, &web], budget("b", 2, 0, 2)), [Interrupts]);
        assert_eq!(of("Tainted", &[&web], budget("b", 2, 1, 1)), [Interrupts]);
        assert_eq!(of("Tainted", &[&web], budget("b", 2, 1, 0)), [MayBlock, Interrupts]);
    }
}
