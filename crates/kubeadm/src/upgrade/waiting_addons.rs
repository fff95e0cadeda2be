//! CoreDNS and kube-proxy wait for the last control-plane node.
//!
//! Whether a node is the last is decided when their steps are due. Another node may finish while this one works, or waits for its
//! turn, and no later run would upgrade them.

use std::time::Duration;

use cluster::api::endpoint::local_url;
use cluster::artifacts::static_pod::Component;
use cluster::kube::{ApiError, Client, Deadline, Poll};
use host::Observe;

use super::steps::tell;
use super::versions::image_version;
use crate::actions::cluster::api::ApiAccess;
use crate::actions::error::ChangeError;
use crate::change::Change;
use crate::context::event::upgrade::UpgradeNotice;
use crate::observed::api_servers::{self, ApiServer, Incomplete};
use crate::observed::manifest::Manifest;
use crate::plan::{Plan, RunError, Step};

/// The beginning of kubeadm's message if the other nodes cannot be listed.
pub(super) const UNDETERMINED: &str =
    "failed to determine whether all the control plane instances have been upgraded";
/// How long an outdated mirror Pod may take to be replaced, if its server does not answer. It usually takes two seconds.
const SILENCE_TIMEOUT: Duration = Duration::from_secs(6);

/// Takes the steps from the first addon onward out of a plan.
pub(super) fn split_off(plan: &mut Plan<Change>) -> Plan<Change> {
    let first = plan.steps.iter().position(upgrades_addon).unwrap_or(plan.steps.len());
    Plan { operation: plan.operation, steps: plan.steps.split_off(first) }
}

/// Replaces the addons' steps by notices, if the API server of another node has another version than that of `node`.
///
/// `foreseen` is the version that a dry run would have given this node.
pub(super) async fn put_off_unless_last(
    plan: &mut Plan<Change>,
    (api, host): (&ApiAccess, &dyn Observe),
    node: &str,
    foreseen: Option<&str>,
) -> Result<(), RunError<ChangeError>> {
    let Some(first) = plan.steps.iter().find(|step| upgrades_addon(step)) else { return Ok(()) };
    let failed = |source| RunError::Step { step: first.id.clone(), phase: first.phase, source };
    let version = foreseen.map_or_else(|| own_version(host), |it| Ok(it.to_owned())).map_err(failed)?;
    let client = api.clone().client(host).await.map_err(failed)?;
    let reported = async |server: &ApiServer| reported_version(api, host, server).await;
    let find = async || {
        nodes_behind(host, &client, node, &version, &reported, Deadline::after(SILENCE_TIMEOUT)).await
    };
    let behind = Poll::patient().retry(api.deadline(), find).await;
    let behind =
        behind.map_err(|source| failed(ChangeError::Api { context: UNDETERMINED.into(), source }))?;
    for step in plan.steps.iter_mut().filter(|step| !behind.is_empty() && upgrades_addon(step)) {
        *step = tell(step.phase, UpgradeNotice::AddonsWait(behind.clone()));
    }
    Ok(())
}

/// The version in the manifest of this node's API server. A patch may have given it a tag of the administrator's own.
fn own_version(host: &dyn Observe) -> Result<String, ChangeError> {
    let manifest = Manifest::read(host, Component::KubeApiServer)?.ok_or_else(|| ChangeError::Missing {
        path: Component::KubeApiServer.manifest().into(),
        made_by: "kubeadm init phase control-plane apiserver",
    })?;
    Ok(image_version(&manifest.pod()["spec"]))
}

/// The step of an addon that is disabled or removed only says so.
pub(super) fn upgrades_addon(step: &Step<Change>) -> bool {
    step.phase.starts_with("addon/") && step.changes.iter().any(|change| change.touch().is_some())
}

/// The other nodes whose API server is not known to run `version`.
///
/// A mirror Pod keeps the former image until its kubelet replaces it, which may be after the node's upgrade has ended. So the server
/// of such a Pod is asked itself. If that does not answer, the kubelet has until the deadline. As for kubeadm, only servers with
/// a Pod count, and the right to list Pods is enough.
async fn nodes_behind(
    host: &dyn Observe,
    client: &Client,
    node: &str,
    version: &str,
    reported: impl AsyncFn(&ApiServer) -> Option<String>,
    deadline: Deadline<'_>,
) -> Result<Vec<String>, ApiError> {
    let mut poll = Poll::patient();
    loop {
        let (mut behind, mut is_certain) = (Vec::new(), false);
        let servers = match api_servers::observe(host, client).await {
            Ok(servers) | Err(Incomplete { seen: servers, has_pods: true, .. }) => servers,
            Err(incomplete) => return Err(incomplete.cause),
        };
        for server in servers {
            if server.name == node
                || server.pods.iter().all(|pod| image_version(&pod.pod()["spec"]) == version)
            {
                continue;
            }
            let answer = reported(&server).await;
            if answer.as_deref() != Some(version) {
                behind.push(server.name);
                is_certain |= answer.is_some();
            }
        }
        if behind.is_empty() || is_certain || !poll.pause(deadline).await {
            return Ok(behind);
        }
    }
}

/// The version that an API server reports. `None` if it does not answer.
async fn reported_version(api: &ApiAccess, host: &dyn Observe, server: &ApiServer) -> Option<String> {
    let client = api.client_of(host, &local_url(server.address.as_ref()?)).await.ok()?;
    api_servers::reported_version(&client).await
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::actions::cluster::change::ClusterChange;
    use crate::testbed::api::{Api, status};
    use crate::testbed::fake_host::FakeHost;

    /// A node, the tag of its mirror Pod, and the version that its server reports.
    type Node = (&'static str, &'static str, Option<&'static str>);

    /// What the node `a` finds behind v2 within some seconds, if the Pods are listed as in `listings`. The last one is repeated,
    /// and nothing else may be read.
    async fn behind_among(listings: &'static [&[Node]], seconds: u64) -> Vec<String> {
        let pod = |(name, tag, reported): &Node| {
            let container = json!({ "image": format!("x:{tag}"), "reported": reported });
            json!({ "spec": { "nodeName": name, "containers": [container] } })
        };
        let mut listings = listings.iter().chain(listings.last().into_iter().cycle());
        let api = Api::reading(move |request, _| {
            if !request.starts_with("GET pods") {
                return status(403, "Forbidden");
            }
            (200, json!({ "items": listings.next().unwrap().iter().map(pod).collect::<Vec<_>>() }))
        });
        let reported = async |server: &ApiServer| {
            server.pods[0].pod()["spec"]["containers"][0]["reported"].as_str().map(str::to_owned)
        };
        nodes_behind(
            &FakeHost::ready(),
            &api.client().await,
            "a",
            "v2",
            reported,
            Deadline::after(Duration::from_secs(seconds)),
        )
        .await
        .unwrap()
    }

    #[tokio::test]
    async fn other_nodes_with_the_former_version_are_behind_also_if_they_are_down() {
        const NODES: &[Node] =
            &[("a", "v1", None), ("d", "v1", None), ("c", "v1", Some("v1")), ("b", "v2", None)];
        assert_eq!(behind_among(&[NODES], 0).await, ["c", "d"]);
        assert_eq!(behind_among(&[&[("b", "v1", None)]], 0).await, ["b"]);
    }

    #[tokio::test]
    async fn a_node_whose_mirror_pod_is_outdated_is_not_behind() {
        assert_eq!(behind_among(&[&[("b", "v1", Some("v2"))]], 0).await, [""; 0]);
        assert_eq!(behind_among(&[&[("b", "v1", None)], &[("b", "v2", None)]], 60).await, [""; 0]);
    }

    #[test]
    fn the_decision_comes_after_all_steps_before_the_first_addon() {
        let changing = |phase| Step::one(phase, phase, Change::Cluster(ClusterChange::AdminBinding));
        let disabled = || tell("addon/coredns", UpgradeNotice::PrepullSkipped);
        let split = |steps| {
            let mut plan = Plan { operation: "upgrade", steps };
            let rest = split_off(&mut plan);
            (plan.steps.len(), rest.steps.len())
        };
        let [control_plane, kube_proxy, last] =
            ["control-plane", "addon/kube-proxy", "post-upgrade"].map(changing);
        assert_eq!(split(vec![control_plane.clone(), disabled(), kube_proxy, last.clone()]), (2, 2));
        assert_eq!(split(vec![control_plane, disabled(), last]), (3, 0));
    }
}
