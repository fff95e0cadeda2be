//! The observations that all rules share, gathered once.

use std::fmt::Display;
use std::path::Path;
use std::time::{Duration, Instant, SystemTime};

use cluster::artifacts::etcd_overrides::{EtcdOverrides, LIVEZ};
use cluster::artifacts::layout::{ADMIN_KUBECONFIG, KUBELET_CONFIG, KUBELET_KUBECONFIG, MANIFESTS_DIR};
use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::artifacts::static_pod::Component;
use cluster::kube::Client;
use cri::{Condition, Container, ContainerState, Detail, Limits, Runtime};
use host::service::Query;
use host::{Diagnostic, HostError, Observe};
use jiff::Timestamp;
use kubeadm::Context;
use kubeadm::actions::components::health::{self, HealthTarget};
use kubeadm::observed::anonymous_access::{AnonymousRefusal, observe_discovery};
use kubeadm::observed::etcd::events::{self, EventsEtcdHealth};
use kubeadm::observed::evidence::{self, LastWords};
use kubeadm::observed::kubelet_service::KubeletService;
use kubeadm::observed::kubelet_settings::KubeletSettings;
use kubeadm::observed::manifest::Manifest;
use kubeadm::observed::node_files::{self, Reader};
use kubeadm::observed::this_node;
use pki::{Certificate, Validity};
use serde_json::Value;
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::configured::ConfiguredManifests;
use super::connections::{self, ConnectionView};
use super::fix;
use super::kubectl_config::{self, KubectlAnswer, KubectlConfig};
use super::objects::Objects;
use super::own_node::OwnNode;
use super::unseen::FailedObservations;
use crate::etcd::utility::{self, UtilityShortage};
use crate::function_check::FunctionReport;
use crate::readdress::Whereabouts;
use crate::repair::RepairPlan;
use crate::status::{Status, timeout_for_nodes};

/// A container younger than this may still be starting.
const BEGINNING: Duration = Duration::from_secs(60);

/// The observed state of a node and its cluster.
pub(super) struct Look<'a> {
    pub host: &'a dyn Observe,
    pub now: Timestamp,
    pub status: &'a Status,
    /// This machine's node name; `None` if it is not a node.
    pub node: Option<String>,
    /// Whether this user may read all files of the machine.
    pub is_administrator: bool,
    /// The kubeconfig that the user's `kubectl` reads; `None` unless it names this cluster.
    pub kubectl: Option<KubectlConfig>,
    /// Whether the user's `kubectl` reaches the diagnosed cluster without `--kubeconfig`.
    pub kubectl_reaches_cluster: bool,
    pub whereabouts: Whereabouts,
    pub kubelet: KubeletView,
    /// `None` if the kubelet's credentials have got no response.
    pub own_node: Option<OwnNode>,
    /// Where the kubelet expects the container runtime.
    pub endpoint: String,
    pub runtime: Result<RuntimeView, cri::Error>,
    /// The static Pods whose manifests are on this node and readable by this user.
    pub components: Vec<ComponentView>,
    /// The components that do not reach the API server.
    pub cut_off: Vec<ConnectionView>,
    /// What this node lacks to restore a snapshot of etcd without a network.
    pub restore_shortage: Option<UtilityShortage>,
    pub configured: ConfiguredManifests,
    /// `None` if this node's API server has no etcd for events, or if that etcd cannot be asked.
    pub events_etcd: Option<EventsEtcdHealth>,
    /// The etcd members on separate hosts that the API server uses, each with the validity of the certificate that it serves.
    pub etcd_hosts: Vec<(String, Validity)>,
    /// The kubelet's API server URL and the error, if that server does not respond.
    pub endpoint_complaint: Option<(String, Complaint)>,
    /// Why the API server refuses the first request of a node that joins with a token.
    pub discovery_refusal: Option<AnonymousRefusal>,
    /// `None` if the API server does not respond in time.
    pub objects: Option<Objects>,
    /// The lost files, and how they would come back without fetching anything.
    pub repair: RepairPlan,
    /// Whether a repair was interrupted before it had restarted the readers of its files.
    pub is_restart_due: bool,
    /// What the smoke test has found.
    pub function: FunctionReport,
    pub failed: FailedObservations,
}

/// Why a health check has failed.
#[derive(Clone, Debug)]
pub(super) struct Complaint {
    pub reason: String,
    /// Whether the check has run out of time, and was not refused or answered with an error.
    pub is_timeout: bool,
}

impl Complaint {
    async fn of(check: impl Future<Output = Option<String>>) -> Option<Self> {
        let begin = Instant::now();
        let reason = check.await?;
        Some(Self { reason, is_timeout: begin.elapsed() >= health::REQUEST_TIMEOUT })
    }
}

/// The kubelet of this machine.
pub(super) struct KubeletView {
    pub service: KubeletService,
    /// The kubelet's configuration; null if the file is missing or unreadable.
    pub config: Value,
    /// Why the kubelet is not healthy.
    pub complaint: Option<Complaint>,
}

/// A field of the kubelet's configuration, and the flag that overrides it.
pub(super) type KubeletSetting = (&'static str, &'static str);

impl KubeletView {
    /// The value of a flag in the kubelet's command line.
    pub fn flag(&self, name: &str) -> Option<&str> {
        self.service.0.as_ref()?.flag(&[&format!("--{name}")])
    }

    /// The text that the kubelet has for a setting.
    pub fn setting(&self, (field, flag): KubeletSetting) -> Option<&str> {
        self.flag(flag).or_else(|| self.config[field].as_str())
    }
}

/// The container runtime of this machine.
pub(super) struct RuntimeView {
    /// The runtime's conditions that are false.
    pub missing: Vec<Condition>,
    /// The images of static Pods that the runtime does not have.
    pub missing_images: Vec<String>,
}

/// A component that runs as a static Pod.
pub(super) struct ComponentView {
    pub component: Component,
    /// `None` if the manifest cannot be parsed.
    pub manifest: Option<Manifest>,
    /// Why the component is not healthy.
    pub complaint: Option<Complaint>,
    /// The latest container.
    pub container: Option<Container>,
    /// How long the previous container ran.
    pub earlier_lifetime: Option<Duration>,
    /// The most informative line of the latest container's log.
    pub last_words: Option<LastWords>,
}

impl ComponentView {
    /// Whether the latest container runs.
    pub fn is_running(&self) -> bool {
        self.container.as_ref().is_some_and(|container| container.state == ContainerState::Running)
    }

    /// Whether the component runs, and has only not responded in time.
    pub fn is_slow(&self) -> bool {
        self.is_running() && self.complaint.as_ref().is_some_and(|complaint| complaint.is_timeout)
    }

    /// Whether the component was started for the first time, and only a moment ago.
    pub fn is_beginning(&self) -> bool {
        self.container.as_ref().is_some_and(|container| {
            let age = SystemTime::now().duration_since(container.created).unwrap_or_default();
            container.attempt == 0 && container.state != ContainerState::Exited && age < BEGINNING
        })
    }
}

impl<'a> Look<'a> {
    pub async fn gather(
        context: Context<'a>,
        status: &'a Status,
        client: Option<&Client>,
        repair: RepairPlan,
        patience: Duration,
    ) -> Self {
        let host: &dyn Observe = context.host;
        let settings = KubeletSettings::observe(host);
        let endpoint = settings.cri_socket(host);
        let is_node = [KUBELET_KUBECONFIG, KUBELET_CONFIG].iter().any(|path| host.exists(path.as_ref()))
            || repair.lost().any(|lost| lost.readers.contains(&Reader::Kubelet));
        let node = is_node.then(|| this_node::name_on_disk(host).unwrap_or_else(|| host_name(host)));
        let is_administrator = !host.facts().is_ok_and(|facts| facts.uid != 0);
        let failed = FailedObservations::default();
        let (kubectl_files, references) = kubectl_config::files(host, context.environment, &failed);
        let kubectl = KubectlConfig::load(host, &kubectl_files, references);
        let mut kubectl =
            kubectl.inspect_err(|reason| failed.add("whether kubectl works", reason)).unwrap_or_default();
        let is_same_kubeconfig = kubectl_files == std::slice::from_ref(&status.kubeconfig);
        if node.is_some() && settings.health_port == 0 {
            failed.add("the health of the kubelet", "its healthzPort is 0");
        }
        let mut components = manifests(host, &failed);
        let checked =
            Vec::from_iter(components.iter().filter(|it| it.manifest.is_some()).map(|it| it.component));
        let (complaints, runtime, complaint, endpoint_complaint, restore_shortage, whereabouts, objects, ()) = tokio::join!(
            complaints(host, &checked, &failed),
            runtime(&endpoint, &mut components, &failed),
            async {
                match &node {
                    Some(_) if settings.health_port != 0 => {
                        let asked = health::kubelet_health(
                            &settings.health_address,
                            settings.health_port,
                            Duration::ZERO,
                        );
                        Complaint::of(async { asked.await.err().map(|e| Diagnostic::of(&e).one_line()) })
                            .await
                    }
                    _ => None,
                }
            },
            endpoint_complaint(host),
            utility::shortage(host),
            async {
                if is_administrator && host.windows().is_none() {
                    Box::pin(Whereabouts::observe(host, patience)).await
                } else {
                    Whereabouts::default()
                }
            },
            async {
                match client {
                    Some(client) => timeout(
                        timeout_for_nodes(
                            patience,
                            status.cluster.as_ref().map_or(0, |view| view.nodes.len()),
                        ),
                        Objects::gather(context.host, client, status, node.as_deref(), &failed),
                    )
                    .await
                    .ok(),
                    None => None,
                }
            },
            async {
                match (&mut kubectl, client) {
                    (Some(kubectl), Some(_)) if is_same_kubeconfig => {
                        kubectl.answer = KubectlAnswer::Accepted
                    }
                    (Some(kubectl), Some(_)) => kubectl.ask(patience).await,
                    // A server that is down would cost a second timeout, and say nothing about these credentials.
                    _ => {}
                }
            },
        );
        for view in &mut components {
            let found = complaints.iter().find(|(component, _)| *component == view.component);
            view.complaint = found.map(|(_, complaint)| complaint.clone());
        }
        let (events_etcd, etcd_hosts, discovery_refusal, own_node, cut_off) = tokio::join!(
            events::observe(host),
            etcd_hosts(host, &failed),
            async {
                objects.as_ref().filter(|_| status.has_control_plane)?;
                let refusal = discovery_refusal(host, &status.kubeconfig, patience).await;
                refusal
                    .inspect_err(|reason| failed.add("whether nodes can join with a token", reason))
                    .ok()?
            },
            async {
                node.as_ref().filter(|_| endpoint_complaint.is_none())?;
                OwnNode::observe(context, patience).await
            },
            async {
                // This node's components cannot reach its API server if that is down.
                let is_down = complaints.iter().any(|(component, _)| *component == Component::KubeApiServer);
                match client.filter(|_| !is_down) {
                    Some(client) => connections::cut_off(host, client, &components, patience, &failed).await,
                    None => Vec::new(),
                }
            },
        );
        let service = KubeletService::observe(host);
        let config_maps = objects.as_ref().and_then(|objects| objects.config_maps.as_ref());
        let configured = match (&node, config_maps) {
            (Some(node), Some(config_maps)) if checked.contains(&Component::KubeApiServer) => {
                ConfiguredManifests::render(context, node, config_maps)
                    .inspect_err(|reason| {
                        failed.add("whether the manifests fit the stored configuration", reason)
                    })
                    .unwrap_or_default()
            }
            _ => ConfiguredManifests::default(),
        };
        let is_accepted = |own: &KubectlConfig| own.has_own_server && own.answer == KubectlAnswer::Accepted;
        // Another kubeconfig than `admin.conf` may be for another cluster than this node's.
        let is_own_cluster = status.kubeconfig == Path::new(ADMIN_KUBECONFIG);
        let is_restart_due = match fix::is_restart_due(context) {
            // The diagnosis lists all failed reads at its end.
            Err(fix::FixError::Host(_)) => false,
            loaded => failed.unless_failed("whether `doctor --fix` was interrupted", loaded).unwrap_or(false),
        };
        let mut look = Self {
            host,
            now: context.clock.now(),
            status,
            node,
            is_administrator,
            whereabouts,
            kubectl_reaches_cluster: is_same_kubeconfig
                || is_own_cluster && kubectl.as_ref().is_some_and(is_accepted),
            kubectl,
            kubelet: KubeletView { service, config: Value::Null, complaint },
            configured,
            endpoint,
            runtime,
            components,
            cut_off,
            own_node,
            restore_shortage,
            events_etcd,
            etcd_hosts,
            endpoint_complaint,
            discovery_refusal,
            objects,
            repair,
            is_restart_due,
            function: FunctionReport::default(),
            failed,
        };
        let config = yaml::parse(&look.text(look.kubelet.service.config()).unwrap_or_default());
        look.kubelet.config = config.map(|document| document.root.to_json()).unwrap_or_default();
        look
    }

    pub fn component(&self, component: Component) -> Option<&ComponentView> {
        self.components.iter().find(|view| view.component == component)
    }

    /// The value of an argument in a component's manifest.
    pub fn argument(&self, component: Component, name: &str) -> Option<&str> {
        self.component(component)?.manifest.as_ref()?.argument(name)
    }

    /// Whether a service exists and is stopped. systemd also reports a service that does not exist as inactive.
    pub fn is_stopped(&self, service: &str) -> bool {
        let says = |query, state| self.query(query).is_some_and(|answer| answer.trim() == state);
        says(Query::ServiceActive(service), "inactive")
            && says(Query::ServiceExists(service), "LoadState=loaded")
    }

    /// What the service manager prints. Returns `None` if the machine has none, or if it cannot be asked.
    pub fn query(&self, query: Query<'_>) -> Option<String> {
        self.host.service_manager()?;
        Some(self.observed("the services of this machine", self.host.query(query))?.stdout)
    }

    /// Returns the result of an observation, or notes that its subject was not seen.
    pub fn observed<T>(&self, subject: impl Display, result: Result<T, HostError>) -> Option<T> {
        match result {
            // One line covers all that only root may read.
            Err(e) if e.is_denied() && !self.is_administrator => None,
            result => self.failed.unless_failed(subject, result),
        }
    }

    /// Whether a file cannot be read, so that nothing may be concluded from its absence.
    pub fn is_hidden(&self, path: impl AsRef<Path>) -> bool {
        self.observed(path.as_ref().display(), self.host.read(path.as_ref())).is_none()
    }

    /// A file's content, if it exists and can be read.
    pub fn read(&self, path: impl AsRef<Path>) -> Option<Vec<u8>> {
        self.observed(path.as_ref().display(), self.host.read(path.as_ref()))?
    }

    /// A file's text, if it exists and can be read.
    pub fn text(&self, path: impl AsRef<Path>) -> Option<String> {
        Some(host::text::lossy(&self.read(path)?))
    }
}

fn host_name(host: &dyn Observe) -> String {
    host.facts().map(|facts| facts.host_name.to_lowercase()).unwrap_or_default()
}

async fn endpoint_complaint(host: &dyn Observe) -> Option<(String, Complaint)> {
    let server = node_files::kubeconfig(host, KUBELET_KUBECONFIG)?.current_server()?.to_owned();
    let target = HealthTarget { name: Component::KubeApiServer.name(), server, path: LIVEZ.into() };
    let complaint = Complaint::of(health::complaint(&target)).await?;
    Some((target.server, complaint))
}

async fn discovery_refusal(
    host: &dyn Observe,
    kubeconfig: &Path,
    patience: Duration,
) -> Result<Option<AnonymousRefusal>, String> {
    let text =
        host.read(kubeconfig).map_err(|e| Diagnostic::of(&e).one_line())?.ok_or("the kubeconfig is gone")?;
    timeout(patience, observe_discovery(&host::text::lossy(&text)))
        .await
        .map_err(|_| "the API server is slow")?
}

async fn etcd_hosts(host: &dyn Observe, failed: &FailedObservations) -> Vec<(String, Validity)> {
    let Ok(Some(api_server)) = Manifest::read(host, Component::KubeApiServer) else { return Vec::new() };
    let external =
        api_server.argument("etcd-servers").filter(|_| !host.exists(Component::Etcd.manifest().as_ref()));
    let mut urls: Vec<String> =
        external.into_iter().flat_map(|urls| urls.split(',')).map(str::to_owned).collect();
    urls.extend(EtcdOverrides::parse(&api_server.arguments()).servers().flatten().cloned());
    let mut handshakes = JoinSet::new();
    for url in urls.into_iter().filter(|url| url.starts_with("https://")) {
        handshakes.spawn(async move { (cluster::etcd::handshake(&url).await, url) });
    }
    let validity = |(shown, url): (Result<cluster::kube::Handshake, _>, String)| {
        let shown =
            failed.unless_failed(format_args!("the certificate of the etcd member at {url}"), shown)?;
        Some((url, Certificate::from_der(shown.chain.first()?).ok()?.validity()))
    };
    let mut found: Vec<_> = handshakes.join_all().await.into_iter().filter_map(validity).collect();
    found.sort_by(|(a, _), (b, _)| a.cmp(b));
    found
}

fn manifests(host: &dyn Observe, failed: &FailedObservations) -> Vec<ComponentView> {
    let there = Component::ALL.into_iter().filter(|component| host.exists(component.manifest().as_ref()));
    let view = |component: Component| {
        let manifest = match Manifest::read(host, component) {
            Err(e) if e.is_denied() => return None,
            found => failed.unless_failed(component.manifest(), found).flatten(),
        };
        let last_words = evidence::last_words(host, component.name());
        Some(ComponentView {
            component,
            manifest,
            complaint: None,
            container: None,
            earlier_lifetime: None,
            last_words,
        })
    };
    there.filter_map(view).collect()
}

/// Queries the container runtime, and fills in each component's containers.
async fn runtime(
    endpoint: &str,
    components: &mut [ComponentView],
    failed: &FailedObservations,
) -> Result<RuntimeView, cri::Error> {
    let runtime = Runtime::connect(endpoint, Limits::default()).await?;
    let status = runtime.status(Detail::Conditions).await?;
    let (pods, containers) = (runtime.pod_sandboxes().await?, runtime.containers().await?);
    // Ignore containers of the same name outside `kube-system`.
    let is_of_cluster = |container: &&Container| {
        pods.iter().any(|pod| pod.id == container.sandbox && pod.namespace == KUBE_SYSTEM)
    };
    let mut missing_images = Vec::new();
    for view in components {
        let own = containers.iter().filter(is_of_cluster).filter(|it| it.name == view.component.name());
        let mut own: Vec<&Container> = own.collect();
        own.sort_by_key(|container| container.created);
        view.container = own.pop().cloned();
        if let Some(earlier) = own.pop() {
            // The container may have been removed in the meantime.
            view.earlier_lifetime = runtime.lifetime(&earlier.id).await.ok().flatten();
        }
        if let Some(image) = view.manifest.as_ref().and_then(Manifest::image)
            && runtime
                .has_image(image)
                .await
                .inspect_err(|e| failed.add(format_args!("the image {image}"), &e.failure))
                .is_ok_and(|has| !has)
        {
            missing_images.push(image.to_owned());
        }
    }
    let missing = status.conditions.into_iter().filter(|condition| !condition.holds).collect();
    Ok(RuntimeView { missing, missing_images })
}

/// Checks the health of all components concurrently, and returns the failures. Broken manifests are reported elsewhere.
async fn complaints(
    host: &dyn Observe,
    components: &[Component],
    failed: &FailedObservations,
) -> Vec<(Component, Complaint)> {
    let mut questions = JoinSet::new();
    for component in components.iter().copied() {
        let target = health::target(host, Path::new(MANIFESTS_DIR), component, "127.0.0.1");
        if let Some(target) = failed.unless_failed(format_args!("the health of {}", component.name()), target)
        {
            questions
                .spawn(async move { Some((component, Complaint::of(health::complaint(&target)).await?)) });
        }
    }
    questions.join_all().await.into_iter().flatten().collect()
}
