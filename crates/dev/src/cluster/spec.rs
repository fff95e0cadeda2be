//! The specification of a test cluster: how many machines of each role, and which kubeadm they get.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use crate::components::Image;
use crate::machine::{ClusterName, MachineName, NameError};

/// The specification of a test cluster.
#[derive(Clone, Debug)]
pub struct ClusterSpec {
    pub name: ClusterName,
    /// Number of control-plane machines, `cp1` and so on.
    pub control_planes: u8,
    /// Number of worker machines, `w1` and so on.
    pub workers: u8,
    /// Number of machines for an external etcd, `etcd1` and so on.
    pub etcd_hosts: u8,
    /// The families of addresses that Pods and Services have.
    pub families: IpFamilies,
    /// The program that is installed as `/usr/bin/kubeadm`.
    pub kubeadm: Kubeadm,
    /// Additional images for the machines, such as those of the release that they will be upgraded to.
    pub further_images: Vec<Image>,
}

/// The IP families of Pods and Services. Machines always have both.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum IpFamilies {
    Ipv4,
    Ipv6,
    /// Both, IPv4 first.
    DualStack,
}

/// The program that is installed as `/usr/bin/kubeadm`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Kubeadm {
    /// The upstream kubeadm of the Kubernetes release.
    Reference,
    /// Another program, from this file on the host.
    Program(PathBuf),
}

/// What a machine is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    ControlPlane,
    Worker,
    /// Runs an external etcd member, and is not a node.
    Etcd,
}

impl Role {
    /// The name of the machine with this number.
    pub fn machine_name(self, number: u8) -> Result<MachineName, NameError> {
        let prefix = match self {
            Role::ControlPlane => "cp",
            Role::Worker => "w",
            Role::Etcd => "etcd",
        };
        format!("{prefix}{number}").parse()
    }

    /// The role of a machine, derived from its name.
    pub fn of(name: &MachineName) -> Role {
        match name.as_str() {
            name if name.starts_with("cp") => Role::ControlPlane,
            name if name.starts_with("etcd") => Role::Etcd,
            _ => Role::Worker,
        }
    }
}

impl ClusterSpec {
    /// One control-plane node and one worker.
    pub fn new(name: ClusterName, kubeadm: Kubeadm) -> Self {
        Self {
            name,
            control_planes: 1,
            workers: 1,
            etcd_hosts: 0,
            families: IpFamilies::Ipv4,
            kubeadm,
            further_images: Vec::new(),
        }
    }

    /// The names of all machines, control planes first.
    pub fn machine_names(&self) -> Result<Vec<MachineName>, NameError> {
        let counts = [
            (Role::ControlPlane, self.control_planes),
            (Role::Worker, self.workers),
            (Role::Etcd, self.etcd_hosts),
        ];
        let names =
            counts.into_iter().flat_map(|(role, count)| (1..=count).map(move |it| role.machine_name(it)));
        names.collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn spec() -> ClusterSpec {
        ClusterSpec {
            workers: 2,
            etcd_hosts: 1,
            ..ClusterSpec::new("c".parse().unwrap(), Kubeadm::Reference)
        }
    }

    #[test]
    fn machines_are_named_by_role_and_number() {
        let names = spec().machine_names().unwrap();
        assert_eq!(names.iter().map(MachineName::as_str).collect::<Vec<_>>(), ["cp1", "w1", "w2", "etcd1"]);
        let roles: Vec<_> = names.iter().map(Role::of).collect();
        assert_eq!(roles, [Role::ControlPlane, Role::Worker, Role::Worker, Role::Etcd]);
    }
}
