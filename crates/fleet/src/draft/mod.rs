//! Generates a cluster file from a list of addresses, a running cluster, or the files of another tool.
//!
//! Each source becomes a [`Draft`], and a draft becomes a file with comments. A setting without an equivalent becomes a
//! note.

mod addresses;
mod adoption;
mod certificates;
mod companions;
mod features;
mod foreign;
mod k0sctl;
mod kubelet_arguments;
mod kubespray;
mod notes;
mod refused;
mod render;
mod ssh_arguments;
mod words;

use cluster::api::dns_name::is_valid_subdomain;
use cluster::artifacts::node::CONTROL_PLANE_LABEL;
use cluster::release::Release;
use host::diagnostic::Fault;
use lifecycle::encryption::ProviderChoice;
use serde_json::{Value, json};

use crate::file::{Effect, HostSpec, Role, State, Taint};

pub use addresses::{Login, from_addresses};
pub use adoption::{Objects, from_cluster, from_described};
pub use companions::Companion;
pub use features::of_features;
pub use k0sctl::from_k0sctl;
pub use kubespray::from_kubespray;
pub use render::item;

/// The note for a host that another tool reaches without SSH, because the tool runs on that host.
const RUNS_HERE: &str = "this host is the machine itself, which must be reached over SSH, too; write its address instead of localhost";

/// Returns the note for a virtual address that other software provided in the old cluster.
fn without_holder(address: &str) -> String {
    format!(
        "no host has this virtual address yet; to let the control-plane nodes share it, write endpoint: {{virtualAddress: {address}}}"
    )
}

/// The description of a cluster, before it is written as a file.
#[derive(Clone, Debug)]
pub struct Draft {
    /// The source of the draft, for the first line of the file.
    pub origin: String,
    /// Whether the cluster is already running.
    pub exists: bool,
    /// The Kubernetes version, such as `v1.37.0`.
    pub kubernetes_version: String,
    /// The control-plane endpoint, or `None` if the source has none.
    pub endpoint: Option<String>,
    /// The Pod network to install.
    pub network: Option<String>,
    /// The entries of the field `manifests`.
    pub manifests: Vec<Value>,
    /// The provider that encrypts resources in etcd, and these resources.
    pub encryption: Option<(ProviderChoice, Vec<String>)>,
    /// The files that belong beside the cluster file.
    pub companions: Vec<Companion>,
    /// The kubeadm documents with the settings for all nodes.
    pub kubeadm: Vec<Value>,
    /// The hosts, in the order in which the file lists them.
    pub hosts: Vec<HostSpec>,
    /// Notes for the user, such as settings without an equivalent, each with its position in the source.
    pub notes: Vec<Fault>,
}

impl Draft {
    fn new(origin: String) -> Self {
        Self {
            origin,
            exists: false,
            kubernetes_version: Release::newest().tag(),
            endpoint: None,
            network: None,
            manifests: Vec::new(),
            encryption: None,
            companions: Vec::new(),
            kubeadm: Vec::new(),
            hosts: Vec::new(),
            notes: Vec::new(),
        }
    }

    fn note(&mut self, place: Option<String>, message: impl Into<String>) {
        self.notes.push(Fault { place, message: message.into(), suggestion: None });
    }

    /// Returns a valid, unused node name: as close to `wanted` as Kubernetes allows, or else a numbered one.
    fn name(&mut self, wanted: Option<&str>, role: Role, place: Option<String>) -> String {
        let start = if role == Role::ControlPlane { "cp" } else { "w" };
        let number = self.hosts.iter().filter(|host| host.role == role).count() + 1;
        let own = wanted.map(str::to_lowercase);
        let near = own.iter().flat_map(|own| [own.clone(), own.replace('_', "-")]);
        let mut candidates = near.chain((number..).map(|number| format!("{start}{number}")));
        let is_free = |name: &String| self.hosts.iter().all(|host| host.name != *name);
        let name = candidates.find(|name| is_valid_subdomain(name) && is_free(name)).unwrap_or_default();
        if let Some(own) = own.filter(|own| *own != name) {
            self.note(place, format!("{own:?} is called {name}, because no node can have its name"));
        }
        name
    }

    /// Sets the Kubernetes version from another tool's notation, if this program can install it.
    fn take_version(&mut self, text: &str, place: Option<String>) {
        let plain = text.trim_start_matches('v').split('+').next().unwrap_or_default();
        let version = format!("v{plain}").parse::<cluster::api::version::KubernetesVersion>();
        let of_minor = |minor| Release::of_minor(minor).filter(|release| !release.is_candidate());
        let minor_alone = plain.strip_prefix("1.").and_then(|minor| of_minor(minor.parse().ok()?));
        match (version, minor_alone) {
            (Ok(version), _) if of_minor(version.minor).is_some() => {
                self.kubernetes_version = format!("v{version}");
            }
            (_, Some(release)) => {
                self.kubernetes_version = release.tag();
                let message =
                    format!("Kubernetes {text} has several releases; the file has {}", release.tag());
                self.note(place, message);
            }
            _ => {
                let message = format!(
                    "Kubernetes {text} cannot be installed; the file has {}",
                    self.kubernetes_version
                );
                self.note(place, message);
            }
        }
    }

    /// Returns the document of this kind, and creates it if it does not exist.
    fn document(&mut self, kind: &str) -> Option<&mut Value> {
        let api_version = match kind {
            "ClusterConfiguration" => "kubeadm.k8s.io/v1beta4",
            "KubeletConfiguration" => "kubelet.config.k8s.io/v1beta1",
            _ => "kubeproxy.config.k8s.io/v1alpha1",
        };
        if !self.kubeadm.iter().any(|document| document["kind"] == kind) {
            self.kubeadm.push(json!({ "apiVersion": api_version, "kind": kind }));
        }
        self.kubeadm.iter_mut().find(|document| document["kind"] == kind)
    }

    /// Sets a field of a document of kubeadm.
    fn set(&mut self, kind: &str, path: &[&str], value: Value) {
        let Some(document) = self.document(kind) else { return };
        let place = path.iter().fold(document, |place, step| &mut place[*step]);
        *place = value;
    }

    /// Adds arguments to a component, as `ClusterConfiguration` has them.
    fn add_arguments(&mut self, component: &str, arguments: impl IntoIterator<Item = (String, String)>) {
        let arguments = arguments.into_iter().map(|(name, value)| json!({ "name": name, "value": value }));
        let mut arguments = arguments.peekable();
        if arguments.peek().is_none() {
            return;
        }
        let Some(document) = self.document("ClusterConfiguration") else { return };
        let place = match component {
            "etcd" => &mut document["etcd"]["local"]["extraArgs"],
            _ => &mut document[component]["extraArgs"],
        };
        let all = place.as_array().cloned().unwrap_or_default().into_iter().chain(arguments).collect();
        *place = Value::Array(all);
    }

    /// Sets the mode of kube-proxy, with a note if it is deprecated.
    fn set_proxy_mode(&mut self, mode: &Value, place: Option<String>) {
        if mode == "ipvs" {
            let message = "the mode ipvs of kube-proxy is deprecated, and later releases don't have it; others are iptables and nftables";
            self.note(place, message);
        }
        self.set("KubeProxyConfiguration", &["mode"], mode.clone());
    }

    fn control_planes(&self) -> impl Iterator<Item = &HostSpec> {
        self.hosts.iter().filter(|host| host.role == Role::ControlPlane && host.state == State::Present)
    }
}

/// Adds taints and keeps the host's default taint. Other tools add to the default, while kubeadm replaces it.
fn add_taints(host: &mut HostSpec, taints: impl IntoIterator<Item = Taint>) {
    let usual = (host.role == Role::ControlPlane).then(|| Taint {
        key: CONTROL_PLANE_LABEL.into(),
        value: String::new(),
        effect: Effect::NoSchedule,
    });
    let mut taints = taints.into_iter().peekable();
    if taints.peek().is_some() {
        host.taints.get_or_insert_with(|| usual.into_iter().collect()).extend(taints);
    }
}

/// Returns a host with only a name and a role.
fn host(name: impl Into<String>, role: Role) -> HostSpec {
    HostSpec { name: name.into(), role, ..HostSpec::default() }
}

#[cfg(test)]
mod tests;
