//! The registration of a joining node by its kubelet.
//!
//! `join` obtains the kubelet's certificate itself, so only the registration shows that the kubelet reaches the API server. A Node of
//! the same name may be left from an earlier machine or run. So a report counts only if its time is after the kubelet's start. The kubelet
//! takes these times from this host's clock.

use std::ops::RangeInclusive;
use std::path::Path;
use std::time::{Duration, Instant};

use cluster::artifacts::layout::KUBELET_KUBECONFIG;
use cluster::artifacts::object::NODE_LEASES;
use cluster::kube::{ApiError, Client, Deadline, ObjectPath, Patience, Poll};
use host::{Diagnostic, Observe};
use jiff::Timestamp;
use serde_json::Value;
use tokio::time::timeout;

use super::tls_bootstrap::JOIN_CONNECTION;
use super::unregistered::{self, Unregistered};
use crate::actions::error::ChangeError;
use crate::observed::kubelet_settings::KubeletSettings;
use crate::observed::node_object::condition;
use crate::observed::this_node::name_on_disk;
use crate::{Context, Event};

/// The timeout for a kubelet that has a proxy, or that has joined earlier. Waiting longer does not help these.
const SHORT_TIMEOUT: Duration = Duration::from_secs(20);
/// The timeout for asking whether a node that has joined earlier still has its Node.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(5);
/// The interval at which the Lease of an existing Node is read. A kubelet may not watch its Lease.
const LEASE_INTERVAL: Duration = Duration::from_millis(100);
const FAILURE: &str = "failed while waiting for the kubelet to register its Node";

/// Whether the kubelet of a control-plane node waits to retry its registration when the local API server begins to respond.
///
/// That API server needs the new etcd member, so it starts long after the kubelet. By then the kubelet retries its registration
/// only every seven seconds. After a restart it tries at once. If the server does not respond, [`wait`] reports the cause.
pub(crate) async fn is_backing_off(local: &Client, node: &str, deadline: Deadline<'_>) -> bool {
    let find = async |local: &Client| local.find(&node_path(node)?).await;
    matches!(local.persist(deadline, Poll::local(), |_| false, find).await, Ok(None))
}

/// Waits until this host's kubelet has registered its Node, or has reported on an existing one, at or after `since`. The kubelet's
/// certificate decides the Node's name; `configured` applies if it cannot be read.
pub(crate) async fn wait(
    context: Context<'_>,
    configured: &str,
    since: Timestamp,
    limit: Duration,
) -> Result<(), ChangeError> {
    let (host, begin) = (context.host, Instant::now());
    if !KubeletSettings::observe(host).registers_node {
        return Ok(());
    }
    let node = name_on_disk(host).unwrap_or_else(|| configured.to_owned());
    let deadline = Deadline::after(limit).told_to(&context.reporter);
    let client = kubelet_client(host).await?.until(deadline);
    let awaited = format!("the kubelet has not registered the Node {node} yet");
    let mut patience = Patience::with(client.address(), deadline, Poll::shared());
    loop {
        patience.expect(&awaited);
        let watched = patience.attempt(timeout(deadline.left(), watch(context, &client, &node, since))).await;
        let failure = match watched.unwrap_or(Ok(false)) {
            Ok(true) => return Ok(()),
            Ok(false) => None,
            Err(e) => Some(e),
        };
        let is_hopeless = failure.is_none()
            && begin.elapsed() >= SHORT_TIMEOUT
            && unregistered::proxy(host, client.server()).is_some();
        let cause = failure.as_ref().map_or_else(|| awaited.clone(), ApiError::cause);
        if is_hopeless || !patience.pause(&cause, &cause).await {
            return Err(match failure {
                Some(source) => ChangeError::Api { context: FAILURE.into(), source },
                None => Unregistered::observe(host, &node, client.server(), begin.elapsed()).into(),
            });
        }
    }
}

/// Fails if the cluster has no Node for this host, which has joined earlier. If the cluster cannot be asked, that is a warning.
pub(crate) async fn confirm(context: Context<'_>) -> Result<(), ChangeError> {
    let Some(node) = name_on_disk(context.host) else { return Ok(()) };
    let lookup = async {
        let client = kubelet_client(context.host).await?.until(Deadline::after(LOOKUP_TIMEOUT));
        let found = async { client.find(&node_path(&node)?).await };
        found.await.map_err(ChangeError::api(format!("cannot get the Node {node}")))
    };
    match lookup.await {
        Ok(Some(_)) => Ok(()),
        Ok(None) => wait(context, &node, Timestamp::UNIX_EPOCH, SHORT_TIMEOUT).await,
        Err(e) => {
            let reason = Diagnostic::of(&e).one_line();
            context.tell(Event::unfinished(format!(
                "it is unknown whether this host is still a node: {reason}"
            )));
            Ok(())
        }
    }
}

/// Watches the Node until the kubelet has reported, or the server ends the watch.
async fn watch(
    context: Context<'_>,
    client: &Client,
    name: &str,
    since: Timestamp,
) -> Result<bool, ApiError> {
    let mut changes = client.follow(&node_path(name)?).await?;
    let Some(mut node) = changes.next().await? else { return Ok(false) };
    let lease_path = ObjectPath::collection("coordination.k8s.io/v1", "Lease", NODE_LEASES)?.named(name);
    loop {
        if has_heartbeat(&node, &(since..=context.clock.now())) {
            return Ok(true);
        }
        // A kubelet leaves a status alone that is right, but renews its Lease at once.
        if is_of_this_machine(context.host, &node)
            && let Some(lease) = client.find(&lease_path).await?
            && is_within(&lease["spec"]["renewTime"], &(since..=context.clock.now()))
        {
            return Ok(true);
        }
        if let Ok(change) = timeout(LEASE_INTERVAL, changes.next()).await {
            let Some(changed) = change? else { return Ok(false) };
            node = changed;
        }
    }
}

/// Whether a kubelet has written the Node's status in this period. Only the node controller writes `Unknown`.
fn has_heartbeat(node: &Value, period: &RangeInclusive<Timestamp>) -> bool {
    // The time of a heartbeat has no fraction of a second.
    let start = Timestamp::from_second(period.start().as_second()).unwrap_or(*period.start());
    condition(node, "Ready").is_some_and(|ready| {
        ready["status"] != "Unknown" && is_within(&ready["lastHeartbeatTime"], &(start..=*period.end()))
    })
}

fn is_within(time: &Value, period: &RangeInclusive<Timestamp>) -> bool {
    time.as_str().and_then(|time| time.parse().ok()).is_some_and(|time| period.contains(&time))
}

/// The kubelet of another machine may still renew the Lease of this name. Windows has no such file.
fn is_of_this_machine(host: &dyn Observe, node: &Value) -> bool {
    host.read(Path::new("/etc/machine-id")).is_ok_and(|own| {
        own.is_none_or(|own| node["status"]["nodeInfo"]["machineID"] == String::from_utf8_lossy(&own).trim())
    })
}

async fn kubelet_client(host: &dyn Observe) -> Result<Client, ChangeError> {
    let path = Path::new(KUBELET_KUBECONFIG);
    let client = Client::open(host, path, &JOIN_CONNECTION).await;
    client.map_err(ChangeError::opening(path, "kubeadm join phase kubelet-start"))
}

fn node_path(name: &str) -> Result<ObjectPath, ApiError> {
    Ok(ObjectPath::collection("v1", "Node", "")?.named(name))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::testbed::fake_host::FakeHost;

    #[test]
    fn only_a_report_after_the_start_of_the_kubelet_counts() {
        let period = "2027-01-05T12:00:00.7Z".parse().unwrap()..="2027-01-05T12:00:02Z".parse().unwrap();
        let check = |status: &str, time: &str, expected: bool| {
            let ready = json!({ "type": "Ready", "status": status, "lastHeartbeatTime": time });
            let node = json!({ "status": { "conditions": [ready] } });
            assert_eq!(has_heartbeat(&node, &period), expected, "{status} {time}");
        };
        check("False", "2027-01-05T12:00:00Z", true);
        check("True", "2027-01-05T12:00:01Z", true);
        check("False", "2027-01-05T11:59:59Z", false);
        check("False", "2027-01-05T13:00:00Z", false);
        check("Unknown", "2027-01-05T12:00:01Z", false);
        assert!(!has_heartbeat(&json!({ "metadata": { "name": "w1" } }), &period));
        assert!(!is_within(&json!("2027-01-05T12:00:00.600000Z"), &period));
    }

    #[test]
    fn the_lease_of_another_machine_does_not_count() {
        let mut host = FakeHost::ready();
        host.file("/etc/machine-id", "4f1d\n");
        let node = |id: &str| json!({ "status": { "nodeInfo": { "machineID": id } } });
        assert!(is_of_this_machine(&host, &node("4f1d")));
        assert!(!is_of_this_machine(&host, &node("77aa")));
    }
}
