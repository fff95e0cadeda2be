//! Machines with only a distribution installed.

use std::path::PathBuf;

use super::ClusterError;
use super::node_files::{hosts_file, resolver_files};
use super::spec::IpFamilies;
use super::template::CONTAINERD_STATE;
use crate::machine::{Claim, DataDirectory, Identity, Machine, MachineSpec};

/// Adds machines with these names to a cluster. They can resolve each other and nothing else. `layers` lists upper layers first.
pub fn add_plain(
    claim: &Claim<'_>,
    layers: &[PathBuf],
    names: &[&str],
) -> Result<Vec<Machine>, ClusterError> {
    let mut identities: Vec<Identity> = Vec::new();
    for name in names {
        identities.push(claim.announce(&name.parse()?)?);
    }
    let mut machines = Vec::new();
    for identity in &identities {
        let mut files = resolver_files(identity, IpFamilies::Ipv4);
        files.push(hosts_file(&identities));
        let spec = MachineSpec {
            layers: layers.to_vec(),
            files,
            // Container layers cannot be stored on the machine's own overlay file system.
            data: vec![DataDirectory { target: PathBuf::from(CONTAINERD_STATE), template: None }],
        };
        machines.push(claim.create_machine(identity, &spec)?.0);
    }
    Ok(machines)
}
