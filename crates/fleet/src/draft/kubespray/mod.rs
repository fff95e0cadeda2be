//! Drafts a cluster file from a Kubespray inventory and the variable files beside it.
//!
//! Based on Kubespray's documentation of inventories and variables, and on Ansible's parsers.

mod by_host;
mod features;
mod ini;
mod inventory;
mod literal;
mod pattern;
mod rest;
mod settings;
mod sources;
mod targets;
mod template;
mod variables;
mod yaml_form;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use cluster::artifacts::node_labels::is_allowed;
use host::{Observe, ShellWord};
use serde_json::Value;

use super::foreign::text;
use super::kubelet_arguments::{self, Outcome};
use super::words::words;
use super::{Draft, add_taints, host, notes, ssh_arguments};
use crate::FleetError;
use crate::document::refused;
use crate::file::{HostSpec, Role, Ssh, Taint, label_fault};

use variables::{Known, VariableValue, Variables};

const CONTROL_PLANES: &str = "kube_control_plane";
const WORKERS: &str = "kube_node";
const ETCD: &str = "etcd";
const BASTIONS: &str = "bastion";

/// The variables with arguments for `ssh`, in the order in which Ansible passes them.
const SSH_ARGUMENTS: [&str; 3] = ["ansible_ssh_args", "ansible_ssh_common_args", "ansible_ssh_extra_args"];

/// The nodes that have a label which a node cannot set itself, by the position and text of that label.
type RefusedLabels = BTreeMap<(Option<String>, String), Vec<String>>;

/// Describes the hosts of an inventory: a file, or a directory with several.
pub fn from_kubespray(machine: &dyn Observe, path: &Path) -> Result<Draft, FleetError> {
    let fail = |message: String| refused(path, path.display().to_string(), message);
    let mut inventory = sources::read(machine, path)?;
    let found = std::mem::take(&mut inventory.notes);
    let etcd = inventory.groups.get(ETCD).and_then(|group| group.place.clone());
    let known = Known::new(inventory.resolve().map_err(fail)?, rest::defaults(path));
    let control_planes = known.hosts_of(&[CONTROL_PLANES]);
    let workers = known.hosts_of(&[WORKERS]);
    let Some(first) = control_planes.first().map(|name| known.variables_of(name)) else {
        let message = format!("it has no hosts in the group {CONTROL_PLANES}");
        let other = sources::beside(machine, path).into_iter().find(|it| has_control_planes(machine, it));
        return Err(fail(match other {
            Some(other) => format!("{message}, but {} has; name that file", other.display()),
            None => message,
        }));
    };
    let mut draft = Draft::new(format!("the Kubespray inventory {}", path.display()));
    draft.notes = found;
    let jump = known.hosts_of(&[BASTIONS]).first().map(|name| {
        let ssh = ssh(&known.variables_of(name), &mut draft);
        let port = ssh.port.map(|port| port.to_string());
        ssh_arguments::jump(ssh.user.as_deref(), &ssh.address.unwrap_or_default(), port.as_deref())
    });
    let names = known.hosts_of(&[CONTROL_PLANES, WORKERS]);
    let (is_control_plane, is_worker) = (members(&control_planes), members(&workers));
    let mut refused = RefusedLabels::new();
    for name in &names {
        let variables = known.variables_of(name);
        let role = if is_control_plane.contains(name) { Role::ControlPlane } else { Role::Worker };
        // A control-plane node that is also a worker runs ordinary Pods.
        let taints = (role == Role::ControlPlane && is_worker.contains(name)).then(Vec::new);
        let mut host = describe(role, taints, &variables, &mut refused, &mut draft);
        by_host::add(&first, &variables, &mut host.kubelet_extra_args);
        if !host.ssh.options.contains_key("ProxyCommand") {
            host.ssh.jump = host.ssh.jump.or_else(|| jump.clone());
        }
        draft.hosts.push(host);
    }
    for ((place, label), nodes) in refused {
        let nodes = ShellWord::line(nodes.iter().map(String::as_str));
        draft.note(
            place,
            format!("nodes cannot give themselves this label: kubectl label node {nodes} {label}"),
        );
    }
    let etcd_hosts = known.hosts_of(&[ETCD]);
    if !etcd_hosts.is_empty() && members(&etcd_hosts) != is_control_plane {
        let message =
            "etcd runs on the control-plane nodes; for separate hosts, see: kubewright etcd create --help";
        draft.note(etcd, message);
    }
    settings::convert(&first, &mut draft);
    features::convert(&first, &mut draft);
    let place = |word: &str| {
        let variable = targets::variable_of(word).and_then(|name| first.own(name));
        variable.and_then(|found| found.place).or_else(|| known.place_of(word))
    };
    if let Some(directory) = first.text("kube_cert_dir") {
        draft.use_own_certificates(&directory, &place);
    }
    draft.leave_out_refused(&place);
    draft.notes.extend(known.lost());
    draft.notes.extend(rest::of(&known, &first, &names));
    draft.notes.extend(by_host::spread(&first, &names));
    notes::condense(&mut draft.notes);
    Ok(draft)
}

/// Whether a file is an inventory with control-plane nodes. Users often leave Kubespray's sample empty and fill another
/// file.
fn has_control_planes(machine: &dyn Observe, path: &Path) -> bool {
    let resolved = sources::read(machine, path).ok().and_then(|inventory| inventory.resolve().ok());
    resolved.is_some_and(|it| it.members.get(CONTROL_PLANES).is_some_and(|hosts| !hosts.is_empty()))
}

fn members(hosts: &[String]) -> BTreeSet<&String> {
    hosts.iter().collect()
}

/// Returns the SSH settings with which Ansible reaches a host. Of two names for one setting, the `ansible_ssh_` one
/// wins.
fn ssh(variables: &Variables, draft: &mut Draft) -> Ssh {
    let take = |names: [&str; 2]| names.iter().rev().find_map(|name| variables.text(name));
    let is_local = variables.text("ansible_connection").as_deref() == Some("local");
    let address = take(["ansible_host", "ansible_ssh_host"]);
    if is_local && address.is_none() {
        let place = variables.take("ansible_connection").and_then(|found| found.place);
        draft.note(place, super::RUNS_HERE);
    }
    let own = if is_local { "localhost" } else { &variables.host };
    let mut ssh = Ssh {
        address: Some(address.unwrap_or_else(|| own.to_owned())),
        user: take(["ansible_user", "ansible_ssh_user"]),
        port: take(["ansible_port", "ansible_ssh_port"]).and_then(|port| port.parse().ok()),
        key: take(["ansible_private_key_file", "ansible_ssh_private_key_file"]),
        ..Ssh::default()
    };
    for name in SSH_ARGUMENTS {
        let Some(VariableValue { value, place }) = variables.take(name) else { continue };
        let Some(arguments) = words(&text(&value).unwrap_or_default()) else {
            draft.note(place, format!("{name} has a quote that is not closed, and is left out"));
            continue;
        };
        for flag in ssh_arguments::add(&arguments, &mut ssh) {
            draft.note(place.clone(), format!("{flag} in {name} has no equivalent; use ~/.ssh/config"));
        }
    }
    ssh.port = ssh.port.filter(|port| *port != 22);
    ssh
}

/// Builds a host from its variables.
fn describe(
    role: Role,
    taints: Option<Vec<Taint>>,
    variables: &Variables,
    refused: &mut RefusedLabels,
    draft: &mut Draft,
) -> HostSpec {
    let own_name = variables.text("kube_override_hostname");
    let node = draft.name(Some(own_name.as_deref().unwrap_or(&variables.host)), role, None);
    let mut host = HostSpec { ssh: ssh(variables, draft), taints, ..host(node, role) };
    addresses(variables, &mut host, draft);
    if let Some(VariableValue { value: Value::Object(labels), place }) = variables.take("node_labels") {
        for (key, value) in labels {
            let value = text(&value).unwrap_or_default();
            match label_fault(&key, &value) {
                None => {
                    host.labels.insert(key, value);
                }
                Some(reason) if is_allowed(&key) => draft.note(place.clone(), reason),
                Some(_) => {
                    let label = ShellWord::new(&format!("{key}={value}")).to_string();
                    refused.entry((place.clone(), label)).or_default().push(host.name.clone());
                }
            }
        }
    }
    if let Some(VariableValue { value: Value::Array(taints), place }) = variables.take("node_taints") {
        for text in taints.iter().filter_map(Value::as_str) {
            match kubelet_arguments::taint(text) {
                Some(taint) => add_taints(&mut host, [taint]),
                None => draft.note(place.clone(), format!("the taint {text} is not understood")),
            }
        }
    }
    for name in ["kubelet_custom_flags", "kubelet_node_custom_flags"] {
        let Some(VariableValue { value, place }) = variables.take(name) else { continue };
        let flags = value.as_array().into_iter().flatten().filter_map(Value::as_str);
        // A flag without a value is a switch.
        for (flag, value) in flags.map(|flag| flag.split_once(['=', ' ']).unwrap_or((flag, "true"))) {
            match kubelet_arguments::add(flag, value, &mut host) {
                Outcome::Taken => {}
                Outcome::Labels(reasons) => {
                    reasons.into_iter().for_each(|reason| draft.note(place.clone(), reason));
                }
                _ => draft.note(place.clone(), format!("{flag} in {name} has no equivalent")),
            }
        }
    }
    host
}

/// Sets the address at which other nodes reach the host.
fn addresses(variables: &Variables, host: &mut HostSpec, draft: &mut Draft) {
    // Services listen on `ip`. `access_ip` may be an address that the host itself does not have.
    let names = if variables.is_on("ipv4_stack") { ["ip", "access_ip"] } else { ["ip6", "access_ip6"] };
    let [own, others] = names.map(|name| variables.take(name));
    let address = |found: &Option<VariableValue>| text(&found.as_ref()?.value)?.parse().ok();
    host.internal_address = address(&own).or_else(|| address(&others));
    if let Some(found) = others.filter(|it| address(&Some(it.clone())) != host.internal_address) {
        let message = format!("{} is not used: nodes reach each other at {}", names[1], names[0]);
        draft.note(found.place, message);
    }
}

#[cfg(test)]
mod tests;
