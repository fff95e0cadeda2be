//! Drafts a cluster file from the hosts of a Kubespray inventory, as `ansible-inventory --list` prints it.

use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;
use std::path::Path;
use std::process::Command;

use fleet::FleetError;
use fleet::file::document::refused;
use fleet::file::draft::{Draft, host};
use fleet::file::{HostSpec, Role, Ssh};
use host::ShellWord;
use serde::Deserialize;
use serde_json::Value;

use crate::{RUNS_HERE, new_draft, scalar_text, ssh_arguments};

/// The groups of Kubespray, each with the name that older inventories have.
const CONTROL_PLANES: [&str; 2] = ["kube_control_plane", "kube-master"];
const WORKERS: [&str; 2] = ["kube_node", "kube-node"];
/// The variables with arguments for `ssh`, in the order in which Ansible passes them.
const SSH_ARGUMENTS: [&str; 3] = ["ansible_ssh_args", "ansible_ssh_common_args", "ansible_ssh_extra_args"];

/// An inventory whose groups and files of variables Ansible has resolved.
#[derive(Deserialize)]
struct Inventory {
    #[serde(rename = "_meta")]
    meta: Meta,
    #[serde(flatten)]
    groups: BTreeMap<String, Group>,
}

#[derive(Deserialize)]
struct Meta {
    hostvars: Value,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Group {
    hosts: Vec<Value>,
    children: Vec<Value>,
}

/// Describes the hosts of an inventory as a new cluster. `text` is the content of `path`, if that is a file. Unless it is the output of
/// `ansible-inventory --list` already, that program is run.
pub fn from_kubespray(path: &Path, text: Option<&str>) -> Result<Draft, FleetError> {
    let inventory = match text.and_then(|text| serde_json::from_str(text).ok()) {
        Some(inventory) => inventory,
        None => run_ansible(path)?,
    };
    let (control_planes, workers) = (inventory.hosts_of(&CONTROL_PLANES), inventory.hosts_of(&WORKERS));
    if control_planes.is_empty() {
        let message = format!("it has no hosts in the group {}", CONTROL_PLANES[0]);
        return Err(refused(path, path.display().to_string(), message));
    }
    let mut draft = new_draft(format!("the Kubespray inventory {}", path.display()));
    draft.note(None, "if the cluster is running, read its true settings instead: kubewright cluster init --from-host USER@HOST");
    let jump = inventory.hosts_of(&["bastion"]).first().map(|name| {
        let ssh = inventory.ssh(name, &mut draft);
        let port = ssh.port.map(|port| port.to_string());
        ssh_arguments::jump(ssh.user.as_deref(), &ssh.address.unwrap_or_default(), port.as_deref())
    });
    let (control_planes, workers) = (BTreeSet::from_iter(control_planes), BTreeSet::from_iter(workers));
    for name in inventory.hosts_of(&[CONTROL_PLANES, WORKERS].concat()) {
        let role = if control_planes.contains(&name) { Role::ControlPlane } else { Role::Worker };
        // A control-plane node that is also a worker runs ordinary Pods.
        let taints = (role == Role::ControlPlane && workers.contains(&name)).then(Vec::new);
        let mut ssh = inventory.ssh(&name, &mut draft);
        if !ssh.options.contains_key("ProxyCommand") {
            ssh.jump = ssh.jump.or_else(|| jump.clone());
        }
        let address = inventory.variable(&name, &["ip", "access_ip", "ip6"], &mut draft);
        let internal_address = address.and_then(|address| address.parse().ok());
        let own_name = inventory.variable(&name, &["kube_override_hostname"], &mut draft);
        let node = draft.name(Some(own_name.as_deref().unwrap_or(&name)), role, None);
        draft.hosts.push(HostSpec { ssh, internal_address, taints, ..host(node, role) });
    }
    Ok(draft)
}

#[allow(
    clippy::disallowed_methods,
    reason = "Ansible needs the user's environment for its settings, vaults and clouds"
)]
fn run_ansible(path: &Path) -> Result<Inventory, FleetError> {
    let by_hand = format!("ansible-inventory -i {} --list", ShellWord::of(path));
    let mut command = Command::new("ansible-inventory");
    // Otherwise, Ansible only warns of a file that it cannot parse, and leaves out its hosts.
    command.arg("-i").arg(path).arg("--list").env("ANSIBLE_INVENTORY_ANY_UNPARSED_IS_FAILED", "true");
    // Its errors quote lines of the inventory, which may have passwords.
    let reason = match command.output() {
        Err(e) if e.kind() == ErrorKind::NotFound => "ansible-inventory is not installed".to_owned(),
        Err(e) => format!("cannot run ansible-inventory: {e}"),
        Ok(output) => match serde_json::from_slice(&output.stdout) {
            Ok(inventory) if output.status.success() => return Ok(inventory),
            _ => format!("ansible-inventory has printed no inventory ({})", output.status),
        },
    };
    Err(FleetError::Usage {
        reason: format!("cannot read {}: {reason}", path.display()),
        help: format!(
            "where you run Kubespray, run: {by_hand} >inventory.json; then use --from-kubespray inventory.json"
        ),
    })
}

impl Inventory {
    /// The hosts of these groups and their children, each once, in the order of the inventory.
    fn hosts_of(&self, names: &[&str]) -> Vec<String> {
        let mut pending: Vec<String> = names.iter().rev().map(ToString::to_string).collect();
        let (mut groups, mut seen, mut hosts) = (BTreeSet::new(), BTreeSet::new(), Vec::new());
        while let Some(name) = pending.pop() {
            if let Some(group) = self.groups.get(&name).filter(|_| groups.insert(name)) {
                hosts.extend(group.hosts.iter().filter_map(text).filter(|host| seen.insert(host.clone())));
                pending.extend(group.children.iter().rev().filter_map(text));
            }
        }
        hosts
    }

    /// The first of these variables that the host has. A template or an encrypted value gets a note instead.
    fn variable(&self, host: &str, names: &[&str], draft: &mut Draft) -> Option<String> {
        let variables = &self.meta.hostvars[host];
        let name = names.iter().find(|name| !variables[name].is_null())?;
        let found = text(&variables[name]).filter(|text| !text.contains("{{") && !text.contains("{%"));
        if found.is_none() {
            draft.note(
                None,
                format!("only Ansible can compute {name} of {host}: write its value into the new file"),
            );
        }
        found
    }

    /// The SSH settings with which Ansible reaches a host. Of two names for one setting, the one with `ssh` wins.
    fn ssh(&self, host: &str, draft: &mut Draft) -> Ssh {
        let mut variable = |names: &[&str]| self.variable(host, names, draft);
        let address = variable(&["ansible_ssh_host", "ansible_host"]);
        let runs_here =
            address.is_none() && variable(&["ansible_connection"]).is_some_and(|it| it == "local");
        let port = variable(&["ansible_ssh_port", "ansible_port"]);
        let mut ssh = Ssh {
            address: Some(address.unwrap_or_else(|| if runs_here { "localhost" } else { host }.to_owned())),
            user: variable(&["ansible_ssh_user", "ansible_user"]),
            key: variable(&["ansible_ssh_private_key_file", "ansible_private_key_file"]),
            ..Ssh::default()
        };
        let lines: Vec<String> = SSH_ARGUMENTS.iter().filter_map(|name| variable(&[name])).collect();
        let mut lost = Vec::from_iter(runs_here.then(|| RUNS_HERE.to_owned()));
        match port.map(|port| ssh_arguments::port(&port)).transpose() {
            Ok(port) => ssh.port = port,
            Err(reason) => lost.push(reason),
        }
        match shlex::split(&lines.join(" ")) {
            Some(arguments) => lost.extend(
                ssh_arguments::add(&arguments, &mut ssh)
                    .iter()
                    .map(|flag| format!("the argument {flag} of ssh has no equivalent; use ~/.ssh/config")),
            ),
            None => {
                lost.push("the arguments of ssh have a quote that is not closed, and are left out".into())
            }
        }
        lost.iter().for_each(|message| draft.note(None, format!("{host}: {message}")));
        ssh.port = ssh.port.filter(|port| *port != 22);
        ssh
    }
}

/// Returns a scalar as text. Ansible wraps the texts that come from a cloud.
fn text(value: &Value) -> Option<String> {
    scalar_text(value.get("__ansible_unsafe").unwrap_or(value))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::tests::read_back;

    #[test]
    fn hosts_are_imported_and_settings_are_not() {
        let inventory = json!({
            "_meta": { "hostvars": {
                "node1": {
                    "ansible_host": { "__ansible_unsafe": "192.0.2.1" }, "ansible_port": 2222, "ip": "10.0.0.1",
                    "ansible_user": "a", "ansible_ssh_user": "b", "ansible_password": "hunter2", "kube_network_plugin": "calico",
                },
                "node_2": { "ansible_user": "{{ login }}", "ansible_ssh_common_args": "-F own -o ProxyCommand='ssh -W %h:%p gate'" },
                "gate": { "ansible_host": "192.0.2.9", "ansible_user": "jump" },
            } },
            "bastion": { "hosts": ["gate"] },
            "kube-master": { "hosts": ["node1"] },
            "kube_node": { "hosts": ["node_2"], "children": ["rack", "kube_node"] },
            "rack": { "hosts": ["node3", "node1"] },
        });
        let draft = from_kubespray(Path::new("i.json"), Some(&inventory.to_string())).unwrap();
        let file = read_back(
            &draft,
            &[
                ": only the hosts are imported",
                ": if the cluster is running",
                ": only Ansible can compute ansible_user of node_2",
                ": node_2: the argument -F of ssh has no equivalent",
                ": \"node_2\" is called node-2",
            ],
        );
        let [node1, node2, node3] = file.hosts.as_slice() else { panic!("{:?}", file.hosts) };
        let ssh = |host: &HostSpec| serde_json::to_string(&host.ssh).unwrap();
        assert_eq!(ssh(node1), r#"{"address":"192.0.2.1","user":"b","port":2222,"jump":"jump@192.0.2.9"}"#);
        assert_eq!((node1.role, &node1.taints), (Role::ControlPlane, &Some(Vec::new())));
        assert_eq!(node1.internal_address, "10.0.0.1".parse().ok());
        assert_eq!(ssh(node2), r#"{"address":"node_2","options":{"ProxyCommand":"ssh -W %h:%p gate"}}"#);
        assert_eq!((node2.name.as_str(), node3.name.as_str(), node3.role), ("node-2", "node3", Role::Worker));
        assert_eq!(file.network_name(), Some("flannel"));
        assert!(!draft.to_yaml().contains("hunter2"));
    }

    #[test]
    fn an_inventory_needs_a_control_plane() {
        let imported = from_kubespray(Path::new("i.json"), Some(r#"{"_meta": {"hostvars": {}}}"#));
        assert!(matches!(imported, Err(FleetError::File { .. })), "{imported:?}");
    }
}
