//! Identifies the clients that an API server rejects. Only its log has their addresses, and only at a higher verbosity.
//! The log is informational: the counters decide whether a trial fails.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::artifacts::static_pod::Component;
use cluster::kube::{Client, ObjectPath};
use host::Diagnostic;
use kubeadm::observed::manifest::Manifest;
use serde_json::Value;
use tokio::time::sleep;

use super::RotationError;
use super::run::Run;
use super::state::Process;

/// From this verbosity on, the API server logs failed handshakes and every request.
const VERBOSITY: &str = "5";
/// How long the verbosity is raised. Clients are still rejected during this time.
const LOG_DURATION: Duration = Duration::from_secs(8);
const LONGEST_LOG: usize = 16 << 20;
const MOST_CLIENTS: usize = 20;
const LONGEST_USER_AGENT: usize = 80;

/// Returns a line for each rejected client, or one line that says why they cannot be identified.
pub(super) async fn name(run: &mut Run<'_>) -> Vec<String> {
    let log = match verbose_log(run).await {
        Ok(log) => log,
        Err(RotationError::Api(e)) if e.is_not_found() => {
            return vec!["the API server cannot name them, because it runs with --profiling=false".into()];
        }
        Err(e) => {
            return vec![format!("the API server's log cannot name them: {}", Diagnostic::of(&e).one_line())];
        }
    };
    let clients: BTreeSet<(IpAddr, String)> = log.lines().filter_map(parse).collect();
    let owners = owners(&run.client, clients.iter().map(|(address, _)| *address).collect()).await;
    let line = |(address, problem): (IpAddr, String)| match owners.get(&address) {
        Some(owner) => format!("{address} ({owner}) {problem}"),
        None => format!("{address} {problem}"),
    };
    clients.into_iter().take(MOST_CLIENTS).map(line).collect()
}

async fn verbose_log(run: &mut Run<'_>) -> Result<String, RotationError> {
    let Run { node, client, state: Some(state), .. } = run else { return Ok(String::new()) };
    let component = Component::KubeApiServer;
    let manifest = Manifest::read(node.context.host, component)?;
    let usual = manifest.as_ref().and_then(|it| it.argument("v")).unwrap_or("0");
    // If this run is killed, the next one restarts the API server, which resets its verbosity.
    state.restarts.insert(Process::ApiServer);
    node.save(state)?;
    let raised = client.set_verbosity(VERBOSITY).await;
    if raised.is_ok() {
        sleep(LOG_DURATION).await;
        client.set_verbosity(usual).await?;
    }
    state.restarts.remove(&Process::ApiServer);
    node.save(state)?;
    raised?;
    let pod = ObjectPath::collection("v1", "Pod", KUBE_SYSTEM).map_err(cluster::kube::ApiError::from)?;
    let pod = pod.named(&format!("{}-{}", component.name(), node.name)).path();
    let seconds = LOG_DURATION.as_secs() + 2;
    Ok(client.text(&format!("{pod}/log?sinceSeconds={seconds}&limitBytes={LONGEST_LOG}")).await?)
}

/// If the log line shows a rejected client, returns its address and the reason.
fn parse(line: &str) -> Option<(IpAddr, String)> {
    let address = |text: &str| text.parse::<SocketAddr>().ok().map(|address| address.ip().to_canonical());
    if let Some((_, rest)) = line.split_once("] http: TLS handshake error from ") {
        let (peer, reason) = rest.split_once(": ")?;
        // Skip a load balancer's checks, which close the connection without a TLS error.
        return reason
            .contains("tls: ")
            .then_some((address(peer)?, "does not trust the API server's certificate".into()));
    }
    let field = |name: &str| Some(line.rsplit_once(&format!(" {name}=\""))?.1.split_once('"')?.0);
    let agent: String = field("userAgent")?.chars().take(LONGEST_USER_AGENT).collect();
    let problem = format!("has a certificate or a token that is refused; it calls itself {agent:?}");
    line.split(' ').any(|word| word == "resp=401").then_some((address(field("srcIP")?)?, problem))
}

/// Returns the Pods and nodes that have these addresses. If a request fails, the addresses stay unnamed.
async fn owners(client: &Client, addresses: BTreeSet<IpAddr>) -> BTreeMap<IpAddr, String> {
    let mut owners = BTreeMap::new();
    for (kind, list, field) in [("Node", "addresses", "address"), ("Pod", "podIPs", "ip")] {
        let visit = |object: Value| {
            let name = super::dependents::name_of(&object);
            for entry in object["status"][list].as_array().into_iter().flatten() {
                let address = entry[field].as_str().and_then(|text| text.parse().ok());
                if let Some(address) = address.filter(|address| addresses.contains(address)) {
                    owners.entry(address).or_insert_with(|| format!("{kind} {name}"));
                }
            }
        };
        if let Ok(path) = ObjectPath::collection("v1", kind, "") {
            let _: Result<(), cluster::kube::ApiError> = client.for_each(&path, visit).await;
        }
    }
    owners
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_are_found_in_the_log() {
        let found = |line: &str| parse(line).map(|(address, problem)| format!("{address} {problem}"));
        let handshake = "I0101 10:00:00.1 1 secure_serving.go:303] http: TLS handshake error from";
        assert_eq!(
            found(&format!("{handshake} [fd00::7]:4100: remote error: tls: bad certificate")).as_deref(),
            Some("fd00::7 does not trust the API server's certificate")
        );
        assert_eq!(found(&format!("{handshake} 10.0.0.9:4100: EOF")), None);
        let request = "I0101 10:00:00.1 1 httplog.go:134] \"HTTP\" verb=\"GET\" URI=\"/api\" userAgent=\"curl/8\" \
                       srcIP=\"10.0.0.7:4100\"";
        assert_eq!(
            found(&format!("{request} resp=401")).as_deref(),
            Some("10.0.0.7 has a certificate or a token that is refused; it calls itself \"curl/8\"")
        );
        assert_eq!(found(&format!("{request} resp=200")), None);
    }
}
