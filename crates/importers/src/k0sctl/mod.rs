//! Drafts a cluster file from the hosts of a k0sctl file.
//!
//! Follows k0sctl's type `Host`, and the connection types of the library `rig`.

mod environment;

use std::path::Path;

use fleet::FleetError;
use fleet::file::document::{place, refused};
use fleet::file::draft::{Draft, host, item, short_name};
use fleet::file::{HostSpec, Role, Ssh, State, document};
use serde_json::Value as Json;
use yaml::{Node, Value};

use crate::{RUNS_HERE, new_draft, scalar_text, ssh_arguments};

/// The beginning of the file's `apiVersion`.
const API_GROUP: &str = "k0sctl.k0sproject.io/";
/// The keys of k0sctl's SSH connection types, each with its default user.
const CONNECTIONS: [(&str, Option<&str>); 2] = [("ssh", Some("root")), ("openSSH", None)];
const ROLES: [&str; 4] = ["controller", "worker", "controller+worker", "single"];

/// Describes the hosts of a k0sctl file as a new cluster. `variable` looks up environment variables.
pub fn from_k0sctl(
    path: &Path,
    text: &str,
    variable: &dyn Fn(&str) -> Option<String>,
) -> Result<Draft, FleetError> {
    let filled = environment::fill(text, variable);
    let root = cluster_document(path, &filled.text)?;
    let hosts = match root.at("spec.hosts").map(|hosts| &hosts.value) {
        Some(Value::Sequence(hosts)) => hosts,
        _ => return Err(refused(path, place(path, root.span), "the file has no hosts under spec.hosts")),
    };
    let mut draft = new_draft(format!("the k0sctl file {}", path.display()));
    for node in hosts {
        let (place, known) = (place(path, node.span), draft.hosts.len());
        add_host(&node.to_json(), &place, &mut draft)
            .map_err(|message| refused(path, place.clone(), message))?;
        let written: String = draft.hosts.iter().skip(known).map(item).collect();
        for name in filled.unset.iter().filter(|name| written.contains(*name)) {
            draft.note(
                Some(place.clone()),
                format!("{name} is not set here: write its value into the new file"),
            );
        }
    }
    if draft.control_planes().next().is_none() {
        return Err(refused(path, place(path, root.span), "no host has the role controller"));
    }
    Ok(draft)
}

/// Returns the document with the hosts. The file may also have settings of k0s, and objects.
fn cluster_document(path: &Path, text: &str) -> Result<Node, FleetError> {
    let is_of_k0sctl = |root: &Node| {
        root.get("apiVersion")
            .and_then(Node::as_str)
            .is_some_and(|it| it.to_lowercase().starts_with(API_GROUP))
    };
    let mut clusters = document::read_all(path, text)?.map(|it| it.root).filter(is_of_k0sctl);
    match (clusters.next(), clusters.next()) {
        (Some(root), None) => Ok(root),
        (_, Some(second)) => {
            Err(refused(path, place(path, second.span), "a second cluster begins here; make a file for each"))
        }
        (None, None) => {
            let message =
                format!("it is no file of k0sctl, which begins with apiVersion: {API_GROUP}v1beta1");
            Err(refused(path, path.display().to_string(), message))
        }
    }
}

/// Adds a host to the draft, or returns why k0sctl would reject it.
fn add_host(node: &Json, place: &str, draft: &mut Draft) -> Result<(), String> {
    let role_name = node["role"].as_str().unwrap_or_default();
    let role = match role_name {
        "worker" => Role::Worker,
        _ if ROLES.contains(&role_name) => Role::ControlPlane,
        _ => return Err(format!("this host has the role {role_name:?}; roles are {}", ROLES.join(", "))),
    };
    let ssh = match CONNECTIONS.iter().find(|(name, _)| node[name].is_object()) {
        Some((name, user)) => ssh(&node[name], *user, place, draft)?,
        None if node["localhost"] == true || node["localhost"]["enabled"] == true => {
            draft.note(Some(place.into()), RUNS_HERE);
            Ssh { address: Some("localhost".into()), ..Ssh::default() }
        }
        None => {
            draft.note(Some(place.into()), "this host is not reached over SSH, and is left out");
            return Ok(());
        }
    };
    let own_name = scalar_text(&node["hostname"]);
    let wanted = own_name.as_deref().or_else(|| ssh.address.as_deref().and_then(short_name));
    let name = draft.name(wanted.filter(|name| *name != "localhost"), role, Some(place.into()));
    let private_address = scalar_text(&node["privateAddress"]);
    let internal_address = private_address.as_deref().and_then(|address| address.parse().ok());
    if let (None, Some(given)) =
        (internal_address, private_address.or(scalar_text(&node["privateInterface"])))
    {
        let message = format!("{given} is no IP address: give {name} its internalAddress in the new file");
        draft.note(Some(place.into()), message);
    }
    // A controller without taints also runs ordinary Pods.
    let is_untainted = role == Role::ControlPlane && (node["noTaints"] == true || role_name == "single");
    let state = if node["reset"] == true { State::Absent } else { State::Present };
    let taints = is_untainted.then(Vec::new);
    draft.hosts.push(HostSpec { ssh, internal_address, state, taints, ..host(name, role) });
    Ok(())
}

fn ssh(node: &Json, usual_user: Option<&str>, place: &str, draft: &mut Draft) -> Result<Ssh, String> {
    let mut ssh = Ssh {
        address: Some(scalar_text(&node["address"]).ok_or("this host has no address")?),
        user: scalar_text(&node["user"]).or(usual_user.map(str::to_owned)),
        port: scalar_text(&node["port"]).map(|port| ssh_arguments::port(&port)).transpose()?,
        key: scalar_text(&node["keyPath"]),
        ..Ssh::default()
    };
    let [address, user, port, key] =
        ["address", "user", "port", "keyPath"].map(|name| scalar_text(&node["bastion"][name]));
    ssh.jump = address
        .map(|address| ssh_arguments::jump(user.as_deref().or(Some("root")), &address, port.as_deref()));
    if let Some(key) = key.filter(|key| Some(key) != ssh.key.as_ref()) {
        draft.note(Some(place.into()), format!("name the key of the jump host, {key}, in ~/.ssh/config"));
    }
    for (name, value) in node["options"].as_object().into_iter().flatten() {
        // `ssh` spells booleans `yes` and `no`.
        let answer = value.as_bool().map(|is_on| if is_on { "yes" } else { "no" }.into());
        ssh_arguments::set(name, &answer.or(scalar_text(value)).unwrap_or_default(), &mut ssh);
    }
    ssh.port = ssh.port.filter(|port| *port != 22);
    Ok(ssh)
}

#[cfg(test)]
mod tests {
    use host::Explain;

    use super::*;
    use crate::tests::read_back;

    fn import(spec: &str) -> Result<Draft, FleetError> {
        let text = format!("apiVersion: k0sctl.k0sproject.io/v1beta1\nkind: Cluster\nspec:\n{spec}");
        let variable = |name: &str| match name {
            "ADDRESS" => Some("10.0.0.9".to_owned()),
            "PASSWORD" => Some("hunter2".to_owned()),
            _ => None,
        };
        from_k0sctl(Path::new("k.yaml"), &text, &variable)
    }

    #[test]
    fn hosts_are_imported_and_settings_are_not() {
        let spec = "  hosts:
  - {role: single, ssh: {address: $ADDRESS, port: '22', keyPath: ~/.ssh/id}, privateAddress: 10.9.0.1}
  - role: worker
    hostname: Node-2
    openSSH: {address: node2, user: $LOGIN, bastion: {address: gate, port: 2222}, options: {StrictHostKeyChecking: true}}
  - {role: worker, winRM: {address: 10.0.0.3, password: $PASSWORD}}
  - {role: worker, ssh: {address: old.example.org}, reset: true, privateInterface: eth1}
  k0s: {config: {spec: {network: {provider: calico}, extensions: {helm: {charts: [{values: 'a: $PASSWORD'}]}}}}}
---
{apiVersion: k0s.k0sproject.io/v1beta1, kind: ClusterConfig}
";
        let draft = import(spec).unwrap();
        let file = read_back(
            &draft,
            &[
                ": only the hosts are imported",
                "k.yaml:6:5: $LOGIN is not set here",
                "k.yaml:9:5: this host is not reached over SSH",
                "k.yaml:10:5: eth1 is no IP address",
            ],
        );
        let [cp1, node2, old] = file.hosts.as_slice() else { panic!("{:?}", file.hosts) };
        let ssh = |host: &HostSpec| serde_json::to_string(&host.ssh).unwrap();
        assert_eq!(ssh(cp1), r#"{"address":"10.0.0.9","user":"root","key":"~/.ssh/id"}"#);
        assert_eq!((cp1.internal_address, &cp1.taints), ("10.9.0.1".parse().ok(), &Some(Vec::new())));
        assert_eq!((node2.name.as_str(), node2.ssh.jump.as_deref()), ("node-2", Some("root@gate:2222")));
        assert_eq!(node2.ssh.options["StrictHostKeyChecking"], "yes");
        assert_eq!((old.name.as_str(), old.state), ("old", State::Absent));
        assert_eq!(file.network_name(), Some("flannel"));
        assert!(!draft.to_yaml().contains("hunter2"));
    }

    #[test]
    fn what_k0sctl_rejects_is_refused() {
        for (spec, expected) in [
            ("  k0s: {}\n", "no hosts under spec.hosts"),
            ("  hosts: [{role: worker, ssh: {address: a}}]\n", "no host has the role controller"),
            ("  hosts: [{role: master, ssh: {address: a}}]\n", "roles are controller, worker"),
            ("  hosts: [{role: single, ssh: {user: a}}]\n", "has no address"),
            ("  hosts: [{role: single, ssh: {address: a, port: $PORT}}]\n", "$PORT is no port"),
            ("  hosts: []\n---\napiVersion: k0sctl.k0sproject.io/v1beta1\n", "a second cluster"),
        ] {
            let faults = import(spec).unwrap_err().faults();
            assert!(faults[0].message.contains(expected), "{faults:?}");
        }
    }
}
