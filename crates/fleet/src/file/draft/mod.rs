//! Generates a cluster file from a list of addresses, or from a running cluster.
//!
//! Each source becomes a [`Draft`], and a draft becomes a file with comments.

mod addresses;
mod adoption;
mod features;
mod node_settings;
mod render;

use cluster::api::dns_name::is_valid_subdomain;
use cluster::release::Release;
use host::diagnostic::Fault;
use serde_json::Value;
use upstream::containerd::{ContainerdVersion, LONG_TERM};

use crate::file::{HostSpec, Role, State};

pub use addresses::{Login, from_addresses, short_name};
pub use adoption::{Objects, ReadClusterObjects, from_cluster};
pub use features::of_features;
pub use node_settings::ListNodeSettings;
pub use render::item;

/// The description of a cluster, before it is written as a file.
#[derive(Clone, Debug)]
pub struct Draft {
    /// The source of the draft, for the first line of the file.
    pub origin: String,
    /// Whether the cluster is already running.
    pub exists: bool,
    /// The Kubernetes version, such as `v1.37.0`.
    pub kubernetes_version: String,
    /// The bundle to install from; without one, Kubernetes is downloaded.
    pub bundle: Option<String>,
    /// The version that a comment suggests for containerd; `None` if no node runs containerd.
    pub containerd: Option<ContainerdVersion>,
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
            bundle: None,
            containerd: Some(LONG_TERM),
            endpoint: None,
            network: None,
            kubeadm: Vec::new(),
            hosts: Vec::new(),
            notes: Vec::new(),
        }
    }

    /// A new cluster with the default settings.
    pub fn with_defaults(origin: String) -> Self {
        Self { network: Some("flannel".into()), ..Self::new(origin) }
    }

    /// Adds a note for the user.
    pub fn note(&mut self, place: Option<String>, message: impl Into<String>) {
        self.notes.push(Fault { place, message: message.into(), suggestion: None });
    }

    /// Returns a valid, unused node name: as close to `wanted` as Kubernetes allows, or else a numbered one.
    pub fn name(&mut self, wanted: Option<&str>, role: Role, place: Option<String>) -> String {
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

    /// The control-plane hosts that are present.
    pub fn control_planes(&self) -> impl Iterator<Item = &HostSpec> {
        self.hosts.iter().filter(|host| host.role == Role::ControlPlane && host.state == State::Present)
    }
}

/// Returns a host with only a name and a role.
pub fn host(name: impl Into<String>, role: Role) -> HostSpec {
    HostSpec { name: name.into(), role, ..HostSpec::default() }
}

#[cfg(test)]
mod tests;
