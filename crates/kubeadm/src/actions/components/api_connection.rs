//! Whether the scheduler and the controller manager reach the API server. Their health endpoints pass without one.
//!
//! Both let the API server authorize each request to their own port, except those for the health endpoints. So a component that
//! refuses an anonymous request with 403 has just reached the API server, and one that has failed to responds with 500 and the reason.
//! Unlike a Lease, this shows at once, also for a standby instance and without leader election.

use std::path::Path;
use std::time::Duration;

use cluster::api::endpoint::parse_host_port;
use cluster::api::proxies::ProxyEnvironment;
use cluster::artifacts::kubeconfig::Kubeconfig;
use cluster::artifacts::static_pod::Component;
use cluster::kube::{ApiError, Client, Deadline, Patience, Poll};
use futures_util::future::join_all;
use host::{HostError, Observe};

use super::health;
use crate::actions::cluster::api::ApiAccess;
use crate::actions::error::ChangeError;
use crate::context::told::Told;
use crate::observed::evidence;
use crate::observed::manifest::Manifest;
use crate::{Context, Difference, Event};

/// The components that are clients of the API server.
pub const CLIENTS: [Component; 2] = [Component::KubeControllerManager, Component::KubeScheduler];

/// A path that needs authorization. Many clusters exempt `/metrics`.
const GUARDED_PATH: &str = "/configz";
/// A component gives the API server 10 s to authorize a request, and then reports why that has failed.
const AUTHORIZATION_TIMEOUT: Duration = Duration::from_secs(12);
/// How long a healthy component may fail to reach a healthy API server. A load balancer may stand between them.
const CONNECTION_TIMEOUT: Duration = Duration::from_secs(60);
const HTTPS_PORT: u16 = 443;

/// The way from a scheduler or controller manager of this host to the API server.
#[derive(Clone, Debug)]
pub struct ApiConnection {
    pub component: Component,
    /// The URL of the component's own port.
    own_url: String,
    /// The API server that the component works with, if that is not the one that authorizes requests.
    other_server: Option<String>,
    /// The HTTP proxy that the manifest puts before the API server.
    pub proxy: Option<ComponentProxy>,
}

/// A proxy between a component and its API server. That is a fault only if the component does not get through.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ComponentProxy {
    /// The variable as the manifest spells it. Its value may have a password.
    pub variable: String,
    /// The API server's name or address, which `NO_PROXY` lacks.
    pub server_host: String,
}

impl ComponentProxy {
    fn of(manifest: &Manifest, server: &str) -> Option<Self> {
        let variables = manifest.container()["env"].as_array()?.iter();
        let variables: Vec<(String, String)> = variables
            .filter_map(|it| Some((it["name"].as_str()?.into(), it["value"].as_str()?.into())))
            .collect();
        let (server_host, port) =
            parse_host_port(server.trim_start_matches("https://").split('/').next()?).ok()?;
        ProxyEnvironment::from_variables(&variables)
            .for_https(&server_host, port.parse().unwrap_or(HTTPS_PORT))?;
        let (variable, _) =
            variables.into_iter().find(|(name, _)| name.eq_ignore_ascii_case("HTTPS_PROXY"))?;
        Some(Self { variable, server_host })
    }

    /// The clause that names the cause.
    pub fn message(&self) -> String {
        let Self { variable, server_host } = self;
        format!("its manifest sets the HTTP proxy {variable}, and NO_PROXY lacks {server_host}")
    }
}

impl ApiConnection {
    /// Reads the connection from a component's manifest in this directory, and from the files that it names.
    pub fn observe(host: &dyn Observe, manifests: &Path, component: Component) -> Result<Self, ChangeError> {
        let own_url = health::target(host, manifests, component, "")?.server;
        let text = read(host, Some(manifests.join(format!("{}.yaml", component.name()))))?;
        let Some(manifest) = Manifest::parse(&text, component) else {
            return Ok(Self { component, own_url, other_server: None, proxy: None });
        };
        let server = working_server(host, &manifest)?;
        let authorizing = server_in(&read(host, manifest.file("authorization-kubeconfig"))?);
        Ok(Self {
            component,
            own_url,
            proxy: server.as_deref().and_then(|server| ComponentProxy::of(&manifest, server)),
            other_server: server.filter(|server| Some(server) != authorizing.as_ref()),
        })
    }

    /// Why the component does not reach the API server, if it does not.
    pub async fn complaint(&self, timeout: Duration) -> Option<String> {
        match health::ask(&self.own_url, GUARDED_PATH, timeout).await {
            Ok((500, text)) => {
                let reason = text.split_once("\": ").map_or(text.as_str(), |(_, reason)| reason);
                return Some(evidence::telling(&[reason]).unwrap_or_else(|| "status: 500".into()));
            }
            Ok(_) => {}
            Err(reason) => return Some(format!("asked to authorize a request, it failed with: {reason}")),
        }
        let server = self.other_server.as_ref()?;
        let reason = health::ask(server, "/livez/ping", timeout).await.err()?;
        Some(format!("{server} does not respond: {reason}"))
    }
}

/// The API server in `--master`, or else in the kubeconfig. A scheduler with a configuration file ignores `--kubeconfig`.
fn working_server(host: &dyn Observe, manifest: &Manifest) -> Result<Option<String>, HostError> {
    if let Some(server) = manifest.argument("master").filter(|server| !server.is_empty()) {
        return Ok(Some(if server.contains("://") { server.into() } else { format!("https://{server}") }));
    }
    let kubeconfig = match manifest.file("config") {
        None => manifest.file("kubeconfig"),
        config => yaml::parse(&read(host, config)?)
            .ok()
            .and_then(|it| manifest.on_host(it.root.to_json()["clientConnection"]["kubeconfig"].as_str()?)),
    };
    Ok(server_in(&read(host, kubeconfig)?))
}

fn server_in(kubeconfig: &str) -> Option<String> {
    Some(Kubeconfig::parse(kubeconfig).ok()?.current_server()?.to_owned())
}

/// The text of a file; empty if there is none.
fn read(host: &dyn Observe, path: Option<impl AsRef<Path>>) -> Result<String, HostError> {
    Ok(path.map(|path| host.read_lossy(path.as_ref())).transpose()?.flatten().unwrap_or_default())
}

/// Fails if the API server authorizes requests for nobody, as when an admission webhook for all resources is down. A complaint then
/// says nothing about a component.
pub async fn check_authorization(client: &Client) -> Result<(), ApiError> {
    match client.may_list("system:anonymous", "", "nodes").await {
        Err(e) if !e.is_forbidden() => Err(e),
        _ => Ok(()),
    }
}

/// Waits until the scheduler and the controller manager of a healthy control plane reach the API server.
pub(crate) async fn wait(
    context: Context<'_>,
    api: &ApiAccess,
    manifests: &Path,
    api_server_address: &str,
) -> Result<(), ChangeError> {
    if !context.does(Difference::RequiresApiConnections) {
        return Ok(());
    }
    let host = context.host;
    let connections = CLIENTS.map(|component| ApiConnection::observe(host, manifests, component));
    let mut waiting = connections.into_iter().collect::<Result<Vec<_>, _>>()?;
    let told = Told { reporter: context.reporter, level: 5, prefix: "" };
    let deadline = Deadline::after(CONNECTION_TIMEOUT).told_to(&told);
    let mut patience = Patience::with("the control plane", deadline, Poll::shared());
    let failures = loop {
        let complaints = join_all(waiting.iter().map(|it| it.complaint(AUTHORIZATION_TIMEOUT))).await;
        let failing = waiting.into_iter().zip(complaints).filter_map(|(it, complaint)| {
            let cause = it.proxy.as_ref().map(|proxy| format!(", because {}", proxy.message()));
            let (name, cause) = (it.component.name(), cause.unwrap_or_default());
            Some((it, format!("{name} does not reach the API server{cause} ({})", complaint?)))
        });
        let failures: Vec<String>;
        (waiting, failures) = failing.unzip();
        let Some(first) = failures.first() else { return Ok(()) };
        if !patience.pause(first, first).await {
            break failures;
        }
    };
    let api_server = health::target(host, manifests, Component::KubeApiServer, api_server_address)?;
    match check_authorization(&api.client_of(host, &api_server.server).await?).await {
        Err(e) if health::is_healthy(&api_server, api, host).await => {
            context.tell(Event::warning(format!(
                "it was not checked whether the scheduler and the controller manager reach the API server, which fails to review access: {}",
                e.cause()
            )));
            Ok(())
        }
        _ => Err(ChangeError::ComponentsUnhealthy { failures }),
    }
}

#[cfg(test)]
mod tests {
    use cluster::artifacts::layout::MANIFESTS_DIR;
    use serde_json::{Value, json};

    use super::*;
    use crate::testbed::Testbed;
    use crate::testbed::api::Api;
    use crate::testbed::fake_host::FakeHost;

    fn kubeconfig(server: &str) -> String {
        format!(
            "{{apiVersion: v1, kind: Config, current-context: c, clusters: [{{name: c, cluster: {{server: '{server}'}}}}], \
             contexts: [{{name: c, context: {{cluster: c, user: u}}}}], users: [{{name: u, user: {{}}}}]}}"
        )
    }

    fn scheduler(arguments: &[&str], variables: Value) -> ApiConnection {
        let usual = ["kube-scheduler", "--kubeconfig=/k/usual", "--authorization-kubeconfig=/k/usual"];
        let command = [&usual[..], arguments].concat();
        let mounts = json!([{ "name": "k", "mountPath": "/k" }]);
        let pod = json!({ "spec": {
            "containers": [{ "name": "kube-scheduler", "command": command, "env": variables, "volumeMounts": mounts }],
            "volumes": [{ "name": "k", "hostPath": { "path": "/srv" } }],
        } });
        let mut host = FakeHost::ready();
        host.file(&Component::KubeScheduler.manifest(), pod.to_string())
            .file("/srv/usual", kubeconfig("https://10.0.0.1:6443"))
            .file("/srv/other", kubeconfig("https://other:6443"))
            .file("/srv/config", "clientConnection: {kubeconfig: /k/other}\n");
        ApiConnection::observe(&host, Path::new(MANIFESTS_DIR), Component::KubeScheduler).unwrap()
    }

    #[test]
    fn only_a_proxy_that_applies_to_the_api_server_is_named_and_without_its_password() {
        let proxy = |direct: &str| {
            let proxy = json!({ "name": "https_proxy", "value": "http://ann:hunter2@proxy:3128" });
            let variables = json!([proxy, { "name": "no_proxy", "value": direct }]);
            scheduler(&[], variables).proxy.map(|proxy| proxy.message())
        };
        let expected = "its manifest sets the HTTP proxy https_proxy, and NO_PROXY lacks 10.0.0.1";
        assert_eq!(proxy("localhost").unwrap(), expected);
        assert_eq!(proxy("localhost,10.0.0.0/8"), None);
    }

    #[test]
    fn a_server_that_authorizes_no_requests_is_found() {
        let other = |arguments: &[&str]| scheduler(arguments, Value::Null).other_server;
        assert_eq!(other(&[]), None);
        for argument in ["--master=other:6443", "--kubeconfig=/k/other", "--config=/k/config"] {
            assert_eq!(other(&[argument]).unwrap(), "https://other:6443", "{argument}");
        }
    }

    #[test]
    fn a_refusal_proves_the_connection_and_an_internal_error_has_the_reason() {
        let complaint = |status: u16| {
            let component = Api::start(move |_| (status, json!("proxyconnect tcp: connection refused")));
            let connection = ApiConnection { own_url: component.server, ..scheduler(&[], Value::Null) };
            Testbed::new(FakeHost::ready()).run(async |_| connection.complaint(AUTHORIZATION_TIMEOUT).await).0
        };
        assert_eq!(complaint(403), None);
        assert!(complaint(500).unwrap().contains("proxyconnect"));
    }
}
