//! Test clusters: machines with the components of a Kubernetes release.
//!
//! [`Cluster::up`] provides machines on which a kubeadm can be tested. [`Cluster::bootstrap_with`] makes a cluster
//! of them with that kubeadm.
//!
//! Removing the cluster undoes everything except a few host-wide kernel parameters. Kubelets set
//! `vm.overcommit_memory`, `kernel.panic` and `kernel.panic_on_oops`, as on any node, and the inotify limit
//! is raised.

mod bootstrap;
mod endpoint;
mod error;
mod external_etcd;
mod images;
mod kernel_config;
pub mod kubeadm_config;
pub mod kubectl;
pub mod node_files;
mod plain;
mod pod_network;
mod spec;
pub mod template;
mod up;

pub use bootstrap::{ControlPlaneJoins, JoinTicket};
pub use endpoint::{Endpoint, KUBEWRIGHT, kubeconfig_for_host};
pub use error::ClusterError;
pub use images::import_images;
pub use plain::add_plain;
pub use pod_network::{CONFLIST, render_conflist};
pub use spec::{ClusterSpec, IpFamilies, Kubeadm, Role};
pub use template::TemplateError;

use crate::components::Image;
use crate::machine::{Claim, Lab, Machine, Oddities};

/// A test cluster whose machines run. While it is held, no other run changes it.
#[derive(Debug)]
pub struct Cluster<'lab> {
    lab: &'lab Lab,
    claim: Claim<'lab>,
    spec: ClusterSpec,
    version: String,
    images: Vec<Image>,
    oddities: Oddities,
    machines: Vec<Machine>,
}

impl<'lab> Cluster<'lab> {
    /// All machines, in the order of their numbers.
    pub fn machines(&self) -> &[Machine] {
        &self.machines
    }

    /// The machines of a role.
    pub fn machines_of(&self, role: Role) -> impl Iterator<Item = &Machine> {
        self.machines.iter().filter(move |machine| Role::of(&machine.identity().name) == role)
    }

    /// The first control-plane machine.
    pub fn first(&self) -> Result<&Machine, ClusterError> {
        let missing = || ClusterError::NoControlPlane { name: self.spec.name.to_string() };
        self.machines_of(Role::ControlPlane).next().ok_or_else(missing)
    }

    /// A machine by its name.
    pub fn machine(&self, name: &str) -> Result<Machine, ClusterError> {
        Ok(self.lab.machine(&self.spec.name, &name.parse()?)?)
    }

    /// What is unusual about the host.
    pub fn oddities(&self) -> &Oddities {
        &self.oddities
    }

    /// The specification that the cluster was created from.
    pub fn spec(&self) -> &ClusterSpec {
        &self.spec
    }

    /// The right to start, stop and remove the machines.
    pub fn claim(&self) -> &Claim<'lab> {
        &self.claim
    }

    /// The Kubernetes release: `v1.37.0`.
    pub fn version(&self) -> &str {
        &self.version
    }

    /// The images that every machine has.
    pub fn images(&self) -> &[Image] {
        &self.images
    }
}
