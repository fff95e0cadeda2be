//! The observations that all rules share, gathered once.

use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use cluster::artifacts::etcd_overrides::{EtcdOverrides, LIVEZ};
use cluster::artifacts::kubeconfig::Kubeconfig;
use cluster::artifacts::layout::{KUBELET_CONFIG, KUBELET_KUBECONFIG, MANIFESTS_DIR};
use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::artifacts::static_pod::Component;
use cluster::kube::Client;
use cri::{Condition, Container, ContainerState, Detail, Limits, Runtime};
use host::service::Query;
use host::{Diagnostic, Observe};
use jiff::Timestamp;
use kubeadm::Context;
use kubeadm::actions::components::health::{self, HealthTarget};
use kubeadm::observed::etcd::events::{self, EventsEtcdHealth};
use kubeadm::observed::evidence::{self, LastWords};
use kubeadm::observed::kubelet_service::KubeletService;
use kubeadm::observed::kubelet_settings::KubeletSettings;
use kubeadm::observed::manifest::Manifest;
use kubeadm::observed::this_node;
use pki::{Certificate, Validity};
use serde_json::Value;
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::fix;
use super::objects::Objects;
use crate::etcd::utility;
use crate::repair::{Reader, RepairPlan};
use crate::status::Status;

/// A container younger than this may still be starting.
const BEGINNING: Duration = Duration::from_secs(60);

/// The observed state of a node and its cluster.
pub(super) struct Look<'a> {
    pub host: &'a dyn Observe,
    pub now: Timestamp,
    pub status: &'a Status,
    /// This machine's node name; `None` if it is not a node.
    pub node: Option<String>,
    /// The kubeconfig that the user's `kubectl` reads.
    pub kubeconfig: Option<PathBuf>,
    pub kubelet: KubeletView,
    /// Where the kubelet expects the container runtime.
    pub endpoint: String,
    pub runtime: Result<RuntimeView, cri::Error>,
    /// The static Pods whose manifests are on this node and readable by this user.
    pub components: Vec<ComponentView>,
    /// What this node lacks to restore a snapshot of etcd without a network, and how to get it.
    pub restore_shortage: Option<String>,
    /// `None` if this node's API server has no etcd for events, or if that etcd cannot be asked.
    pub events_etcd: Option<EventsEtcdHealth>,
    /// The etcd members on separate hosts that the API server uses, each with the validity of the certificate that it serves.
    pub etcd_hosts: Vec<(String, Validity)>,
    /// The kubelet's API server URL and the error, if that server does not respond.
    pub endpoint_complaint: Option<(String, String)>,
    /// `None` if the API server does not respond in time.
    pub objects: Option<Objects>,
    /// The lost files, and how they would come back without fetching anything.
    pub repair: RepairPlan,
    /// Whether a repair was interrupted before it had restarted the readers of its files.
    pub is_restart_due: bool,
}

/// The kubelet of this machine.
pub(super) struct KubeletView {
    pub service: KubeletService,
    /// The kubelet's configuration; null if the file is missing or unreadable.
    pub config: Value,
    /// Why the kubelet is not healthy.
    pub complaint: Option<String>,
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
    pub complaint: Option<String>,
    /// The latest container.
    pub container: Option<Container>,
    /// How long the previous container ran.
    pub earlier_lifetime: Option<Duration>,
    /// The most informative line of the latest container's log.
    pub last_words: Option<LastWords>,
}

impl ComponentView {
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
        let mut components = manifests(host);
        let (complaints, runtime, complaint, endpoint_complaint, restore_shortage, objects) = tokio::join!(
            complaints(host),
            runtime(&endpoint, &mut components),
            async {
                match &node {
                    Some(_) if settings.health_port != 0 => {
                        let asked = health::kubelet_health(
                            &settings.health_address,
                            settings.health_port,
                            Duration::ZERO,
                        );
                        asked.await.err().map(|e| Diagnostic::of(&e).one_line())
                    }
                    _ => None,
                }
            },
            endpoint_complaint(host),
            utility::shortage(host),
            async {
                match client {
                    Some(client) => {
                        timeout(patience, Objects::gather(client, status, node.as_deref())).await.ok()
                    }
                    None => None,
                }
            },
        );
        for view in &mut components {
            let found = complaints.iter().find(|(component, _)| *component == view.component);
            view.complaint = found.map(|(_, complaint)| complaint.clone());
        }
        let (events_etcd, etcd_hosts) = tokio::join!(events::observe(host), etcd_hosts(host));
        let service = KubeletService::observe(host);
        let config = host.read(&service.config()).ok().flatten().unwrap_or_default();
        let config = yaml::parse(&String::from_utf8_lossy(&config));
        Self {
            host,
            now: context.clock.now(),
            status,
            node,
            kubeconfig: own_kubeconfig(context),
            kubelet: KubeletView {
                service,
                config: config.map(|document| document.root.to_json()).unwrap_or_default(),
                complaint,
            },
            endpoint,
            runtime,
            components,
            restore_shortage,
            events_etcd,
            etcd_hosts,
            endpoint_complaint,
            objects,
            repair,
            is_restart_due: fix::is_restart_due(context),
        }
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
        let says = |query, state| self.host.query(query).is_ok_and(|answer| answer.stdout.trim() == state);
        says(Query::ServiceActive(service), "inactive")
            && says(Query::ServiceExists(service), "LoadState=loaded")
    }

    /// Whether this user lacks permission to read a file.
    pub fn is_hidden(&self, path: impl AsRef<Path>) -> bool {
        self.host.read(path.as_ref()).is_err_and(|e| e.is_denied())
    }

    /// A file's text, if it exists and this user can read it.
    pub fn text(&self, path: impl AsRef<Path>) -> Option<String> {
        let bytes = self.host.read(path.as_ref()).ok()??;
        Some(String::from_utf8_lossy(&bytes).into_owned())
    }
}

/// The file that `kubectl` of this user reads.
fn own_kubeconfig(context: Context<'_>) -> Option<PathBuf> {
    let chosen =
        context.environment.kubeconfig.as_deref().and_then(|list| std::env::split_paths(list).next());
    match chosen.filter(|path| !path.as_os_str().is_empty()) {
        Some(path) => Some(path),
        None => Some(context.environment.home.as_ref()?.join(".kube/config")),
    }
}

fn host_name(host: &dyn Observe) -> String {
    host.facts().map(|facts| facts.host_name.to_lowercase()).unwrap_or_default()
}

async fn endpoint_complaint(host: &dyn Observe) -> Option<(String, String)> {
    let text = host.read(KUBELET_KUBECONFIG.as_ref()).ok()??;
    let kubeconfig = Kubeconfig::parse(&String::from_utf8_lossy(&text)).ok()?;
    let server = kubeconfig.current_cluster()?.1.server().to_owned();
    let target = HealthTarget { name: Component::KubeApiServer.name(), server, path: LIVEZ.into() };
    let complaint = health::complaint(&target).await?;
    Some((target.server, complaint))
}

async fn etcd_hosts(host: &dyn Observe) -> Vec<(String, Validity)> {
    let Ok(Some(api_server)) = Manifest::read(host, Component::KubeApiServer) else { return Vec::new() };
    let external =
        api_server.argument("etcd-servers").filter(|_| !host.exists(Component::Etcd.manifest().as_ref()));
    let mut urls: Vec<String> =
        external.into_iter().flat_map(|urls| urls.split(',')).map(str::to_owned).collect();
    urls.extend(EtcdOverrides::parse(&api_server.arguments()).servers().flatten().cloned());
    let mut handshakes = JoinSet::new();
    for url in urls.into_iter().filter(|url| url.starts_with("https://")) {
        handshakes.spawn(async move {
            let shown = cluster::etcd::handshake(&url).await.ok()?;
            Some((url, Certificate::from_der(shown.chain.first()?).ok()?.validity()))
        });
    }
    let mut found: Vec<_> = handshakes.join_all().await.into_iter().flatten().collect();
    found.sort_by(|(a, _), (b, _)| a.cmp(b));
    found
}

fn manifests(host: &dyn Observe) -> Vec<ComponentView> {
    let there = Component::ALL.into_iter().filter(|component| host.exists(component.manifest().as_ref()));
    let view = |component: Component| {
        let manifest = match Manifest::read(host, component) {
            Err(e) if e.is_denied() => return None,
            found => found.ok().flatten(),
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
async fn runtime(endpoint: &str, components: &mut [ComponentView]) -> Result<RuntimeView, cri::Error> {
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
            && runtime.has_image(image).await.is_ok_and(|has| !has)
        {
            missing_images.push(image.to_owned());
        }
    }
    let missing = status.conditions.into_iter().filter(|condition| !condition.holds).collect();
    Ok(RuntimeView { missing, missing_images })
}

/// Checks the health of all components concurrently, and returns the failures. Broken manifests are reported elsewhere.
async fn complaints(host: &dyn Observe) -> Vec<(Component, String)> {
    let mut questions = JoinSet::new();
    for component in Component::ALL {
        if let Ok(target) = health::target(host, Path::new(MANIFESTS_DIR), component, "127.0.0.1") {
            questions.spawn(async move { Some((component, health::complaint(&target).await?)) });
        }
    }
    questions.join_all().await.into_iter().flatten().collect()
}
