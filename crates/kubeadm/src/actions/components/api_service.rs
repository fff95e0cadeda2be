//! Keeps the Service `kubernetes` useful for Pods while this host's API server restarts.
//!
//! An API server that is asked to stop takes its address out of the Service, and refuses connections in the same instant.
//!
//! - If there are other servers, kube-proxy still sends it connections for a moment. So its address is taken out earlier. The API
//!   servers put it back within ten seconds unless the server stops, so a killed run leaves nothing behind.
//! - If it is the only one, kube-proxy rejects all connections until its own back-off ends, up to 30 s after the server is back.
//!   So it is killed, and its address stays.

use std::time::Duration;

use cluster::artifacts::static_pod::Component;
use cluster::kube::{Client, ObjectPath};
use host::Observe;
use serde_json::Value;
use tokio::time::{sleep, timeout};

use super::stopping::GRACE;
use crate::actions::cluster::api::ApiAccess;
use crate::observed::manifest::Manifest;
use crate::observed::shutdown_delay;

/// kube-proxy changes its rules at most once a second.
const PROXY_DELAY: Duration = Duration::from_millis(1200);
/// After this time, the server is stopped as it is.
const LIMIT: Duration = Duration::from_secs(8);
/// The time that the kubelet would give a static Pod to stop.
const KUBELET_GRACE: Duration = Duration::from_secs(30);

/// How this host's API server is to be stopped.
pub(super) struct Departure {
    /// How long it may take: a grace period after its own delay, or no time at all.
    pub grace: Duration,
    /// Whether other API servers are known to take its clients.
    pub has_others: bool,
}

/// Prepares the stop of this host's API server.
///
/// DIFFERS: kubeadm leaves the stop to the kubelet.
pub(super) async fn prepare_stop(api: &ApiAccess, host: &dyn Observe) -> Departure {
    let Ok(Some(manifest)) = Manifest::read(host, Component::KubeApiServer) else {
        return Departure { grace: GRACE, has_others: false };
    };
    let mut servers = None;
    let prepared = async {
        if manifest.argument("endpoint-reconciler-type") == Some("none") {
            // The administrator keeps the addresses, and nobody would put this one back.
            return None;
        }
        let client = api.clone().client(host).await.ok()?;
        leave(&client, manifest.argument("advertise-address")?, PROXY_DELAY, &mut servers).await
    };
    let _ = timeout(LIMIT, prepared).await;
    let is_only = servers == Some(Servers::OnlyThis);
    Departure {
        grace: if is_only { Duration::ZERO } else { after_delay(shutdown_delay::of(&manifest)) },
        has_others: servers == Some(Servers::Others),
    }
}

/// The grace period of a server that goes on serving for a delay.
fn after_delay(delay: Option<Duration>) -> Duration {
    delay.unwrap_or_default().saturating_add(GRACE).min(KUBELET_GRACE)
}

/// Where the Service leads.
#[derive(Debug, PartialEq, Eq)]
enum Servers {
    OnlyThis,
    Others,
}

/// Takes an address out of the Service, unless it is the last, until it has stayed out for `delay`.
///
/// `servers` says where the Service was last seen to lead, even if a later request fails or takes too long, as it does when
/// etcd's leader has just changed. A server that has others must stop before its etcd. Otherwise it cannot delete its lease,
/// the others keep its address in the Service, and Pods reach its successor while that still answers 403.
async fn leave(client: &Client, address: &str, delay: Duration, servers: &mut Option<Servers>) -> Option<()> {
    let path =
        ObjectPath::collection("discovery.k8s.io/v1", "EndpointSlice", "default").ok()?.named("kubernetes");
    let is_own = |endpoint: &Value| endpoint["addresses"][0] == address;
    loop {
        match client.get(&path).await {
            Ok(mut slice) => {
                let endpoints = slice.get_mut("endpoints")?.as_array_mut()?;
                let is_listed = endpoints.iter().any(is_own);
                endpoints.retain(|endpoint| !is_own(endpoint));
                let has_others = !endpoints.is_empty();
                *servers =
                    if has_others { Some(Servers::Others) } else { is_listed.then_some(Servers::OnlyThis) };
                if !(is_listed && has_others) {
                    return Some(());
                }
                // An API server may have written first. The next round shows whether the address is out.
                let _ = client.replace(&slice).await;
            }
            // A server that does not respond at all is not waited for.
            Err(_) if servers.is_none() => return None,
            Err(_) => {}
        }
        sleep(delay).await;
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Mutex};

    use cluster::kube::Connection;
    use serde_json::json;

    use super::*;
    use crate::testbed::api::Api;

    fn slice(addresses: &[&str]) -> Value {
        let endpoints: Vec<Value> =
            addresses.iter().map(|address| json!({ "addresses": [address] })).collect();
        json!({
            "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice",
            "metadata": { "name": "kubernetes", "namespace": "default" }, "endpoints": endpoints,
        })
    }

    /// Lets 10.0.0.1 leave a Service that is found with these addresses, one read after the other. Also returns what is written.
    async fn leave_from(found: &'static [&[&str]]) -> (Option<Servers>, Vec<Value>) {
        let (written, mut found) = (Arc::new(Mutex::new(Vec::new())), found.iter());
        let log = Arc::clone(&written);
        let api = Api::reading(move |request, body| {
            if request.starts_with("PUT") {
                log.lock().unwrap().push(body.clone());
                return (200, body.clone());
            }
            (200, slice(found.next().unwrap()))
        });
        let client = Client::from_kubeconfig(&api.kubeconfig(""), &Connection::default()).await.unwrap();
        let mut servers = None;
        leave(&client, "10.0.0.1", Duration::ZERO, &mut servers).await;
        (servers, written.lock().unwrap().clone())
    }

    #[test]
    fn the_delay_of_a_server_is_waited_for_as_long_as_the_kubelet_would() {
        let seconds = |argument: &str| {
            let pod = json!({ "spec": { "containers": [{ "name": "kube-apiserver", "command": ["kube-apiserver", argument] }] } });
            let manifest = Manifest::parse(&pod.to_string(), Component::KubeApiServer).unwrap();
            after_delay(shutdown_delay::of(&manifest)).as_secs()
        };
        let with = |delay| seconds(&format!("--shutdown-delay-duration={delay}"));
        assert_eq!((seconds("--v=1"), ["10s", "2m", "-1s", "soon"].map(with)), (3, [13, 30, 3, 3]));
    }

    #[tokio::test]
    async fn the_last_address_stays() {
        assert_eq!(leave_from(&[&["10.0.0.1"]]).await, (Some(Servers::OnlyThis), vec![]));
        assert_eq!(leave_from(&[&["10.0.0.2"]]).await, (Some(Servers::Others), vec![]));
        assert_eq!(leave_from(&[&[]]).await, (None, vec![]));
    }

    #[tokio::test]
    async fn other_servers_stay_known_while_the_address_cannot_be_taken_out() {
        let writes = Arc::new(Mutex::new(0));
        let counted = Arc::clone(&writes);
        let api = Api::reading(move |request, _| {
            if request.starts_with("PUT") {
                *counted.lock().unwrap() += 1;
                return (409, json!({ "kind": "Status", "code": 409, "reason": "Conflict" }));
            }
            (200, slice(&["10.0.0.1", "10.0.0.2"]))
        });
        let client = Client::from_kubeconfig(&api.kubeconfig(""), &Connection::default()).await.unwrap();
        let mut servers = None;
        {
            let mut leaving = std::pin::pin!(leave(&client, "10.0.0.1", Duration::ZERO, &mut servers));
            while *writes.lock().unwrap() < 3 {
                assert!(timeout(Duration::from_millis(10), &mut leaving).await.is_err(), "it keeps trying");
            }
        }
        assert_eq!(servers, Some(Servers::Others));
    }

    #[tokio::test]
    async fn an_address_that_comes_back_is_taken_out_again() {
        const BOTH: &[&str] = &["10.0.0.1", "10.0.0.2"];
        let other = slice(&["10.0.0.2"]);
        assert_eq!(
            leave_from(&[BOTH, BOTH, &["10.0.0.2"]]).await,
            (Some(Servers::Others), vec![other.clone(), other])
        );
    }
}
