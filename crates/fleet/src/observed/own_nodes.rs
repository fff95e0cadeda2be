//! Decides from the facts of hosts whether a node belongs to the cluster of a file. No API server is needed for that.

use std::collections::BTreeMap;

use host::diagnostic::Fault;
use lifecycle::agent::facts::HostFacts;

use crate::FleetError;
use crate::connection::hosts::Dated;
use crate::file::{ClusterFile, HostSpec, Role};

/// Returns the hash of the cluster's CA, from the file or else from one of its control-plane nodes. `None` means
/// unknown.
fn authority<'a>(file: &'a ClusterFile, hosts: &'a BTreeMap<String, Dated>) -> Option<&'a str> {
    let reported = |host: &HostSpec| {
        let found = &hosts.get(&host.name)?.0;
        found.authority.as_deref().filter(|_| found.node.as_ref() == Some(&host.name))
    };
    file.ca_cert_hash.as_deref().or_else(|| file.present(Role::ControlPlane).find_map(reported))
}

/// Whether a node certainly belongs to the cluster of the file: it has the cluster's CA, or shares a CA with a
/// control-plane node that has it.
pub(crate) fn is_of_cluster(file: &ClusterFile, hosts: &BTreeMap<String, Dated>, found: &HostFacts) -> bool {
    let Some(known) = authority(file, hosts) else { return false };
    let mut control_planes = file.present(Role::ControlPlane).filter_map(|host| hosts.get(&host.name));
    found.has_authority(known)
        || control_planes.any(|(own, _)| own.has_authority(known) && own.shares_authority(found))
}

/// If a node certainly belongs to another cluster, says why, and what to do. The node may be in use, so the text never
/// suggests a reset.
pub fn of_other_cluster(
    file: &ClusterFile,
    hosts: &BTreeMap<String, Dated>,
    found: &HostFacts,
) -> Option<String> {
    let (known, own) = (authority(file, hosts)?, found.authority.as_ref()?);
    let replaced = match file.ca_cert_hash {
        Some(_) => "; if you have replaced the CA by hand, delete caCertHash",
        None => "",
    };
    (!is_of_cluster(file, hosts, found)).then(|| {
        format!(
            "it is a node of another cluster: its CA is {own}, not {known}; correct its address, or take it out of the file{replaced}"
        )
    })
}

/// If a host is a node with another name than `name`, says so.
pub(crate) fn of_other_name(name: &str, found: &HostFacts) -> Option<String> {
    let node = found.node.as_ref().filter(|node| *node != name)?;
    Some(format!("the cluster knows it as {node}; correct the name in the file"))
}

/// Fails for nodes that are not known to belong to the cluster of the file, or whose node name differs from their name
/// in the file. `consequence` says in the error what is therefore not done.
pub(crate) fn only_own_nodes(
    file: &ClusterFile,
    hosts: &BTreeMap<String, Dated>,
    consequence: &str,
) -> Result<(), FleetError> {
    refuse_nodes(hosts, |found| {
        (!is_of_cluster(file, hosts, found)).then(|| {
            format!("it is not known as a node of this cluster, so {consequence}; take it out of the file")
        })
    })
}

/// Fails for those `targets` that certainly are other nodes than the file means. A node that has lost its CA passes, because it
/// may be about to be repaired. `hosts` are the targets, and the control-plane hosts that know the cluster's CA.
pub fn refuse_other_nodes(
    file: &ClusterFile,
    hosts: &BTreeMap<String, Dated>,
    targets: &BTreeMap<String, Dated>,
) -> Result<(), FleetError> {
    refuse_nodes(targets, |found| of_other_cluster(file, hosts, found))
}

/// Fails for the nodes to which there is an objection, and for those with another name than in the file.
fn refuse_nodes(
    hosts: &BTreeMap<String, Dated>,
    objection: impl Fn(&HostFacts) -> Option<String>,
) -> Result<(), FleetError> {
    let fault = |(name, (found, _)): (&String, &Dated)| {
        found.node.as_ref()?;
        let message = objection(found).or_else(|| of_other_name(name, found))?;
        Some(Fault::at(name, message))
    };
    let faults: Vec<Fault> = hosts.iter().filter_map(fault).collect();
    if faults.is_empty() { Ok(()) } else { Err(FleetError::Unfit { faults }) }
}
