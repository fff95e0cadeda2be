//! Waits until the kubelet and the control-plane components report that they are healthy.

use std::path::Path;
use std::time::{Duration, Instant};

use cluster::artifacts::etcd_overrides::LIVEZ;
use cluster::artifacts::static_pod::Component;
use cluster::kube::{ApiError, Client, Connection, Deadline, Patience, Poll, Trust};
use cluster::ports::{API_SERVER_PORT, CONTROLLER_MANAGER_PORT, SCHEDULER_PORT};
use host::{Host, Observe};
use serde_json::Value;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::actions::cluster::api::ApiAccess;
use crate::actions::error::ChangeError;
use crate::context::event::Notice;
use crate::context::told::Told;
use crate::observed::manifest::Manifest;
use crate::{Event, Reporter};

/// The timeout of one health request.
pub const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);

/// A component and the URL of its health endpoint.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HealthTarget {
    /// `kube-apiserver`, ...
    pub name: &'static str,
    /// `https://10.0.0.1:6443`.
    pub server: String,
    /// `/livez`.
    pub path: String,
}

/// How to find a component's health endpoint: the argument with its address, the default address and port, and the path.
struct Endpoint {
    component: Component,
    address_argument: &'static str,
    default_address: Option<&'static str>,
    default_port: u16,
    path: &'static str,
}

const ENDPOINTS: [Endpoint; 3] = [
    Endpoint {
        component: Component::KubeApiServer,
        address_argument: "advertise-address",
        default_address: None,
        default_port: API_SERVER_PORT,
        path: "/livez",
    },
    Endpoint {
        component: Component::KubeControllerManager,
        address_argument: "bind-address",
        default_address: Some("127.0.0.1"),
        default_port: CONTROLLER_MANAGER_PORT,
        path: "/healthz",
    },
    Endpoint {
        component: Component::KubeScheduler,
        address_argument: "bind-address",
        default_address: Some("127.0.0.1"),
        default_port: SCHEDULER_PORT,
        path: "/livez",
    },
];

/// The health endpoints of the API server, the controller manager and the scheduler.
pub(crate) fn targets(
    host: &dyn Observe,
    manifests: &Path,
    api_server_address: &str,
) -> Result<Vec<HealthTarget>, ChangeError> {
    let target = |component| target(host, manifests, component, api_server_address);
    Component::CONTROL_PLANE.into_iter().map(target).collect()
}

/// The health endpoint of a component according to its manifest on disk, which may have been edited.
pub fn target(
    host: &dyn Observe,
    manifests: &Path,
    component: Component,
    api_server_address: &str,
) -> Result<HealthTarget, ChangeError> {
    let path = manifests.join(format!("{}.yaml", component.name()));
    let bytes = host.read(&path)?.ok_or(ChangeError::Missing {
        path: path.clone(),
        made_by: match component {
            Component::Etcd => "kubeadm init phase etcd local",
            _ => "kubeadm init phase control-plane all",
        },
    })?;
    let bad = |reason: String| ChangeError::Content { path: path.clone(), reason };
    let document = yaml::parse(&host::text::lossy(&bytes)).map_err(|e| bad(e.to_string()))?;
    let pod = document.root.to_json();
    match ENDPOINTS.iter().find(|endpoint| endpoint.component == component) {
        Some(endpoint) => by_arguments(endpoint, &pod, api_server_address).ok_or_else(|| {
            bad(format!("the Pod has no container command starting with {:?}", component.name()))
        }),
        None => by_probe(component, &pod).ok_or_else(|| bad("the Pod has no startup probe over HTTP".into())),
    }
}

fn by_arguments(endpoint: &Endpoint, pod: &Value, api_server_address: &str) -> Option<HealthTarget> {
    let name = endpoint.component.name();
    endpoint.component.container_in(pod)?;
    let manifest = Manifest::of(pod.clone(), endpoint.component);
    let value = |name: &str| manifest.argument(name);
    let address = value(endpoint.address_argument).or(endpoint.default_address).unwrap_or(api_server_address);
    let port = value("secure-port").map_or_else(|| endpoint.default_port.to_string(), str::to_owned);
    // A lost etcd for events does not count if the kubelet ignores it too.
    let mut containers = pod.pointer("/spec/containers")?.as_array()?.iter();
    let ignores_events = containers.any(|container| container["livenessProbe"]["httpGet"]["path"] == LIVEZ);
    let path = if ignores_events { LIVEZ } else { endpoint.path };
    Some(HealthTarget { name, server: url("https", address, &port), path: path.to_owned() })
}

/// The health endpoint from the startup probe. etcd has a separate port for health checks, which only its probes name.
fn by_probe(component: Component, pod: &Value) -> Option<HealthTarget> {
    let containers = pod.pointer("/spec/containers")?.as_array()?;
    let container = containers.iter().find(|container| container["name"] == component.name())?;
    let probe = container.pointer("/startupProbe/httpGet")?;
    let text = |field: &str| probe.get(field).and_then(Value::as_str).unwrap_or_default();
    let port = match probe.get("port")? {
        Value::Number(port) => port.to_string(),
        named => {
            let ports = container.get("ports")?.as_array()?;
            ports.iter().find(|port| port.get("name") == Some(named))?.get("containerPort")?.to_string()
        }
    };
    let address = Some(text("host")).filter(|host| !host.is_empty()).unwrap_or("127.0.0.1");
    let scheme = text("scheme").to_lowercase();
    let scheme = if scheme.is_empty() { "http" } else { &scheme };
    Some(HealthTarget {
        name: component.name(),
        server: url(scheme, address, &port),
        path: text("path").to_owned(),
    })
}

fn url(scheme: &str, address: &str, port: &str) -> String {
    let host = if address.contains(':') { format!("[{address}]") } else { address.to_owned() };
    format!("{scheme}://{host}:{port}")
}

/// Waits for all components at once, and reports each as it becomes healthy.
pub async fn wait_for_components(
    targets: &[HealthTarget],
    api: &ApiAccess,
    host: &dyn Host,
    limit: Duration,
    reporter: &dyn Reporter,
) -> Result<(), ChangeError> {
    reporter.event(&Notice::WaitingForComponents(limit).into());
    for target in targets {
        let url = format!("{}{}", target.server, target.path);
        reporter.event(&Notice::CheckingComponent { name: target.name.into(), url }.into());
    }
    let begin = Instant::now();
    let told = Told { reporter, level: 5, prefix: "" };
    let deadline = Deadline::after(limit).told_to(&told);
    let mut waiting = Vec::new();
    for target in targets {
        waiting.push((target, client_for(target, api, host).await?));
    }
    let mut patience = Patience::with("the control plane", deadline, Poll::local());
    loop {
        let mut failures = Vec::new();
        let mut still = Vec::new();
        for (target, client) in waiting {
            match patience.attempt(look(&client, target)).await {
                Ok(()) => {
                    let name = target.name.into();
                    reporter.event(&Notice::ComponentHealthy { name, after: begin.elapsed() }.into());
                }
                Err(reason) => {
                    failures.push(format!(
                        "{} check failed at {}{}: {reason}",
                        target.name, target.server, target.path
                    ));
                    still.push((target, client));
                }
            }
        }
        let Some(first) = failures.first() else { return Ok(()) };
        waiting = still;
        if !patience.pause(first, first).await {
            for (target, _) in &waiting {
                let name = target.name.into();
                reporter.event(&Notice::ComponentUnhealthy { name, after: begin.elapsed() }.into());
            }
            return Err(ChangeError::ComponentsUnhealthy { failures });
        }
    }
}

/// The client for a health check. The API server is queried as the administrator, because anonymous requests may be
/// disabled.
async fn client_for(
    target: &HealthTarget,
    api: &ApiAccess,
    host: &dyn Observe,
) -> Result<Client, ChangeError> {
    match target.name {
        "kube-apiserver" => api.client_of(host, &target.server).await,
        _ => {
            let failed = |source| ChangeError::Connect { kubeconfig: target.server.clone().into(), source };
            anonymous(&target.server, REQUEST_TIMEOUT).await.map_err(failed)
        }
    }
}

/// Whether a component is healthy now.
pub(crate) async fn is_healthy(target: &HealthTarget, api: &ApiAccess, host: &dyn Observe) -> bool {
    match client_for(target, api, host).await {
        Ok(client) => look(&client, target).await.is_ok(),
        Err(_) => false,
    }
}

/// Whether a component reports that it is healthy to an anonymous request.
pub(crate) async fn answers(target: &HealthTarget) -> bool {
    matches!(ask(&target.server, &target.path, REQUEST_TIMEOUT).await, Ok((200..300, _)))
}

/// Why a component is not healthy, if it is not. A response of 401 or 403 counts as healthy.
pub async fn complaint(target: &HealthTarget) -> Option<String> {
    match ask(&target.server, &target.path, REQUEST_TIMEOUT).await {
        Ok((200..300 | 401 | 403, _)) => None,
        Ok((status, _)) => Some(format!("status: {status}")),
        Err(reason) => Some(reason),
    }
}

/// The status and the text of the response to an anonymous request, or why there is none.
pub(super) async fn ask(server: &str, path: &str, timeout: Duration) -> Result<(u16, String), String> {
    let client = anonymous(server, timeout).await.map_err(|e| e.to_string())?;
    client.health(path).await.map(|(status, text)| (status.as_u16(), text)).map_err(reason_of)
}

fn reason_of(error: ApiError) -> String {
    match error {
        ApiError::Unreachable { reason, .. } | ApiError::Untrusted { reason, .. } => reason,
        other => other.to_string(),
    }
}

async fn look(client: &Client, target: &HealthTarget) -> Result<(), String> {
    match client.health(&target.path).await {
        Ok((status, _)) if status.is_success() => Ok(()),
        Ok((status, _)) => Err(format!("status: {}", status.as_u16())),
        Err(e) => Err(reason_of(e)),
    }
}

/// A client without identity. The certificate is not verified: only a status is read, and from this host.
async fn anonymous(server: &str, request_timeout: Duration) -> Result<Client, cluster::kube::ConnectError> {
    let kubeconfig = "{apiVersion: v1, kind: Config, current-context: c, \
         clusters: [{name: c, cluster: {server: \"https://localhost\"}}], \
         contexts: [{name: c, context: {cluster: c, user: u}}], users: [{name: u, user: {}}]}";
    let connection = Connection { server: Some(server), trust: Trust::Unverified, request_timeout };
    Client::from_kubeconfig(kubeconfig, &connection).await
}

/// Waits until the kubelet's plain HTTP health endpoint returns `ok`, and reports the result.
pub(crate) async fn wait_for_kubelet(
    address: &str,
    port: u16,
    limit: Duration,
    reporter: &dyn Reporter,
) -> Result<(), ChangeError> {
    if port == 0 {
        reporter.event(&Notice::KubeletHealthOff.into());
        return Ok(());
    }
    reporter.event(&Notice::WaitingForKubelet { url: health_url(address, port), limit }.into());
    let begin = Instant::now();
    let healthy = kubelet_health(address, port, limit).await;
    if healthy.is_ok() {
        reporter.event(&Notice::KubeletHealthy(begin.elapsed()).into());
    } else {
        reporter.event(&Notice::KubeletUnhealthy(begin.elapsed()).into());
        reporter.event(&Notice::KubeletHelp.into());
    }
    healthy
}

fn health_url(address: &str, port: u16) -> String {
    let shown = if address.contains(':') { format!("[{address}]") } else { address.to_owned() };
    format!("http://{shown}:{port}/healthz")
}

/// Waits until the kubelet is healthy.
pub async fn kubelet_health(address: &str, port: u16, limit: Duration) -> Result<(), ChangeError> {
    let deadline = Deadline::after(limit);
    let mut poll = Poll::local();
    loop {
        let attempt = tokio::time::timeout(REQUEST_TIMEOUT, ask_kubelet(address, port)).await;
        let reason = match attempt {
            Ok(Ok(200)) => return Ok(()),
            Ok(Ok(status)) => format!("status code: {status}"),
            Ok(Err(e)) => format!("error: {e}"),
            Err(_) => "error: no response".into(),
        };
        if !poll.pause(deadline).await {
            return Err(ChangeError::KubeletUnhealthy { url: health_url(address, port), reason });
        }
    }
}

/// One plain HTTP/1.0 request; only the status matters.
async fn ask_kubelet(address: &str, port: u16) -> std::io::Result<u16> {
    let mut stream = TcpStream::connect((address, port)).await?;
    stream.write_all(b"GET /healthz HTTP/1.0\r\nHost: localhost\r\n\r\n").await?;
    let mut head = Vec::new();
    stream.take(1024).read_to_end(&mut head).await?;
    let text = String::from_utf8_lossy(&head);
    let status = text.split_whitespace().nth(1).and_then(|word| word.parse().ok());
    status.ok_or_else(|| std::io::Error::from(std::io::ErrorKind::InvalidData))
}

/// The notice that explains how to troubleshoot unhealthy components.
pub(crate) fn help(cri_socket: &str) -> Event {
    Notice::ControlPlaneHelp { cri_socket: cri_socket.to_owned() }.into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[track_caller]
    fn check(component: usize, command: &[&str], server: &str) {
        let pod = json!({"spec": {"containers": [{"command": command}]}});
        let found = by_arguments(&ENDPOINTS[component], &pod, "10.0.0.1").map(|t| t.server);
        assert_eq!(found.as_deref(), Some(server));
    }

    #[test]
    fn addresses_and_ports_come_from_the_manifest() {
        check(0, &["kube-apiserver"], "https://10.0.0.1:6443");
        check(
            0,
            &["kube-apiserver", "--advertise-address=fd00::1", "--secure-port=7443"],
            "https://[fd00::1]:7443",
        );
        check(1, &["kube-controller-manager"], "https://127.0.0.1:10257");
        check(2, &["kube-scheduler", "--bind-address=0.0.0.0", "--bind-address=::1"], "https://[::1]:10259");
    }

    #[test]
    fn the_etcd_for_events_counts_if_it_counts_for_the_kubelet() {
        let path = |probed: &str| {
            let container =
                json!({"command": ["kube-apiserver"], "livenessProbe": {"httpGet": {"path": probed}}});
            by_arguments(&ENDPOINTS[0], &json!({"spec": {"containers": [container]}}), "::1").unwrap().path
        };
        assert_eq!(path("/livez"), "/livez");
        assert_eq!(path("/healthz"), "/livez");
        assert_eq!(path(LIVEZ), "/livez?exclude=etcd-override-0");
    }

    #[test]
    fn a_manifest_without_the_component_is_no_target() {
        let pod = json!({"spec": {"containers": [{"command": ["sh"]}]}});
        assert_eq!(by_arguments(&ENDPOINTS[0], &pod, "10.0.0.1"), None);
    }

    #[test]
    fn the_health_of_etcd_is_where_its_startup_probe_asks() {
        #[track_caller]
        fn check(probe: Value, expected: Option<&str>) {
            let container = json!({
                "name": "etcd",
                "ports": [{"name": "probe-port", "containerPort": 2381}],
                "startupProbe": {"httpGet": probe},
            });
            let found = by_probe(Component::Etcd, &json!({"spec": {"containers": [container]}}));
            assert_eq!(found.map(|target| target.server + &target.path).as_deref(), expected);
        }
        let probe = |host: &str, port: Value| json!({"host": host, "port": port, "path": "/readyz", "scheme": "HTTP"});
        check(probe("127.0.0.1", "probe-port".into()), Some("http://127.0.0.1:2381/readyz"));
        check(probe("::1", 9000.into()), Some("http://[::1]:9000/readyz"));
        check(
            json!({"port": 2381, "path": "/health?serializable=false"}),
            Some("http://127.0.0.1:2381/health?serializable=false"),
        );
        check(probe("", "other".into()), None);
        check(Value::Null, None);
    }
}
