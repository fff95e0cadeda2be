//! Generates a cluster file from a list of addresses, a running cluster, or the files of another tool.
//!
//! Each source becomes a [`Draft`], and a draft becomes a file with comments. Of other tools, only the hosts are read.

mod addresses;
mod adoption;
mod features;
mod k0sctl;
mod kubespray;
mod render;
mod ssh_arguments;

use cluster::api::dns_name::is_valid_subdomain;
use cluster::release::Release;
use host::diagnostic::Fault;
use serde_json::Value;

use crate::file::{HostSpec, Role, State};

pub use addresses::{Login, from_addresses};
pub use adoption::{Objects, from_cluster, from_described};
pub use features::of_features;
pub use k0sctl::from_k0sctl;
pub use kubespray::from_kubespray;
pub use render::item;

const ONLY_HOSTS: &str = "only the hosts are imported: names, addresses, roles and SSH settings. Everything else is Kubewright's default, also the \
                          Kubernetes version, the address ranges and the Pod network, Flannel";
/// The note for a host that another tool reaches without SSH, because the tool runs on that host.
const RUNS_HERE: &str = "this host is the machine itself, which must be reached over SSH, too; write its address instead of localhost";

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
    /// The kubeadm documents with the settings for all nodes.
    pub kubeadm: Vec<Value>,
    /// The hosts, in the order in which the file lists them.
    pub hosts: Vec<HostSpec>,
    /// Notes for the user, each with its position in the source.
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
            kubeadm: Vec::new(),
            hosts: Vec::new(),
            notes: Vec::new(),
        }
    }

    /// A new cluster with the default settings.
    fn with_defaults(origin: String) -> Self {
        Self { network: Some("flannel".into()), ..Self::new(origin) }
    }

    /// A new cluster on the hosts of another tool.
    fn of_other_tool(origin: String) -> Self {
        let mut draft = Self::with_defaults(origin);
        draft.note(None, ONLY_HOSTS);
        draft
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

    fn control_planes(&self) -> impl Iterator<Item = &HostSpec> {
        self.hosts.iter().filter(|host| host.role == Role::ControlPlane && host.state == State::Present)
    }
}

/// Returns a scalar as text, because other tools treat `22` and `"22"` alike.
fn scalar_text(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Number(_) | Value::Bool(_) => Some(value.to_string()),
        _ => None,
    }
}

/// Returns a host with only a name and a role.
fn host(name: impl Into<String>, role: Role) -> HostSpec {
    HostSpec { name: name.into(), role, ..HostSpec::default() }
}

#[cfg(test)]
mod tests;
