//! Sends a readiness probe once, as the kubelet would. By default the kubelet needs half a minute to notice a fault.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use cri::Runtime;
use host::Observe;
use host::probe::{Probe, ProbeError, ProbeOrigin};
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// A probe that may take longer is left to the kubelet.
const LONGEST_TIMEOUT_SECONDS: u64 = 15;

/// The readiness probe of one container.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct ReadinessProbe {
    container: String,
    action: ProbeAction,
    timeout_seconds: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum ProbeAction {
    /// A TCP connection, and an HTTP request if there is one.
    Connect { target: SocketAddr, request: Option<String> },
    /// A command in the container with this ID.
    Exec { id: String, command: Vec<String> },
}

impl ReadinessProbe {
    /// The probes of a Pod that can be sent. Of HTTPS and gRPC, only the connection is tried.
    pub fn all_of(pod: &Value) -> Vec<Self> {
        items(&pod["spec"]["containers"]).filter_map(|container| Self::of(pod, container)).collect()
    }

    fn of(pod: &Value, container: &Value) -> Option<Self> {
        let probe = &container["readinessProbe"];
        let action = match probe["exec"]["command"].as_array() {
            Some(words) => {
                let command: Vec<String> =
                    words.iter().filter_map(Value::as_str).map(str::to_owned).collect();
                let status =
                    items(&pod["status"]["containerStatuses"]).find(|it| it["name"] == container["name"])?;
                let id = status["containerID"].as_str()?.split_once("://")?.1.to_owned();
                // The kubelet replaces `$(NAME)` with the container's variables.
                let has_variable = items(&container["env"])
                    .filter_map(|it| it["name"].as_str())
                    .any(|name| command.iter().any(|word| word.contains(&format!("$({name})"))));
                (!has_variable).then_some(ProbeAction::Exec { id, command })?
            }
            None => connection(pod, container, probe)?,
        };
        let timeout_seconds = probe["timeoutSeconds"].as_u64().unwrap_or(1);
        let container = container["name"].as_str()?.to_owned();
        (timeout_seconds <= LONGEST_TIMEOUT_SECONDS).then_some(Self { container, action, timeout_seconds })
    }

    /// Why the probe fails. Returns `None` if it passes, or cannot be sent.
    pub async fn failure(&self, host: &dyn Observe, runtime: Option<&Runtime>) -> Option<String> {
        let timeout = Duration::from_secs(self.timeout_seconds);
        let evidence = match &self.action {
            ProbeAction::Exec { id, command } => {
                let status = runtime?.execute(id, command, timeout).await.ok()?;
                (status != 0).then(|| format!("its command ends with status {status}"))?
            }
            ProbeAction::Connect { target, request } => {
                let request = request.as_deref().map(str::as_bytes);
                let probe =
                    Probe { origin: ProbeOrigin::Host, target: *target, datagram: None, request, timeout };
                match host.probe(&probe) {
                    Err(ProbeError::NotSent(_)) => return None,
                    Err(error) => format!("{target}: {error}"),
                    Ok(reply) if request.is_some() && reply.is_empty() => {
                        format!("{target} sends no response")
                    }
                    Ok(reply) => format!("{target} responds with status {}", http_failure(&reply)?),
                }
            }
        };
        Some(format!("the readiness probe of the container {} fails ({evidence})", self.container))
    }
}

/// The status in the first line of an HTTP response, if it is that of an error.
pub(super) fn http_failure(line: &[u8]) -> Option<u16> {
    str::from_utf8(line).ok()?.split_whitespace().nth(1)?.parse().ok().filter(|status| *status >= 400)
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn connection(pod: &Value, container: &Value, probe: &Value) -> Option<ProbeAction> {
    let handler = ["httpGet", "tcpSocket", "grpc"].into_iter().find_map(|kind| probe.get(kind))?;
    let named =
        || items(&container["ports"]).find(|it| it["name"] == handler["port"])?["containerPort"].as_u64();
    let port = u16::try_from(handler["port"].as_u64().or_else(named)?).ok()?;
    let address: IpAddr = match handler["host"].as_str() {
        Some("localhost") => [127, 0, 0, 1].into(),
        host => host.or(pod["status"]["podIP"].as_str())?.parse().ok()?,
    };
    let target = SocketAddr::new(address, port);
    let request = (probe.get("httpGet").is_some() && handler["scheme"] != "HTTPS").then(|| {
        let path = handler["path"].as_str().unwrap_or_default().trim_start_matches('/');
        let own =
            items(&handler["httpHeaders"]).filter_map(|it| it["name"].as_str().zip(it["value"].as_str()));
        let authority = target.to_string();
        let usual = [
            ("Host", authority.as_str()),
            ("User-Agent", "kube-probe/1"),
            ("Accept", "*/*"),
            ("Connection", "close"),
        ];
        let headers: BTreeMap<String, &str> =
            usual.into_iter().chain(own).map(|(name, value)| (name.to_lowercase(), value)).collect();
        let lines: String = headers.iter().map(|(name, value)| format!("{name}: {value}\r\n")).collect();
        format!("GET /{path} HTTP/1.1\r\n{lines}\r\n")
    });
    Some(ProbeAction::Connect { target, request })
}

#[cfg(test)]
mod tests {
    use kubeadm::testbed::Testbed;
    use kubeadm::testbed::fake_host::FakeHost;
    use serde_json::json;

    use super::*;

    #[test]
    fn only_a_probe_that_was_sent_can_fail() {
        let container = json!({
            "name": "a",
            "ports": [{ "name": "web", "containerPort": 80 }],
            "readinessProbe": { "httpGet": { "path": "/ready", "port": "web" } },
        });
        let pod = json!({ "spec": { "containers": [container] }, "status": { "podIP": "10.244.0.2" } });
        let probe = ReadinessProbe::all_of(&pod).remove(0);
        let failure = |network| {
            let mut machine = FakeHost::ready();
            machine.on_probe = network;
            Testbed::new(FakeHost::ready()).run(async |_| probe.failure(&machine, None).await).0
        };
        assert_eq!(failure(FakeHost::ready().on_probe), None);
        assert_eq!(failure(|_| Ok(b"HTTP/1.1 302 Found\r\n".into())), None);
        assert!(
            failure(|_| Ok(b"HTTP/1.1 503 Unavailable\r\n".into()))
                .unwrap()
                .contains("10.244.0.2:80 responds with status 503")
        );
        assert!(failure(|_| Err(ProbeError::TimedOut)).is_some());
    }
}
