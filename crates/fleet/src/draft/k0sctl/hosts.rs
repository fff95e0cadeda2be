//! Converts the hosts of a k0sctl file.
//!
//! Follows k0sctl's type `Host`, and the connection types of the library `rig`.

use std::collections::BTreeMap;
use std::net::IpAddr;

use host::diagnostic::Fault;
use serde_json::Value as Json;
use yaml::{Node, Value};

use super::super::addresses::short_name;
use super::super::foreign::{self, Foreign};
use super::super::{Draft, RUNS_HERE, host, ssh_arguments};
use super::flags::{self, Flag};
use crate::file::{HostSpec, Role, Ssh, State};

/// The keys of k0sctl's SSH connection types, each with its default user.
const CONNECTIONS: [(&str, Option<&str>); 2] = [("ssh", Some("root")), ("openSSH", None)];
const ROLES: [&str; 4] = ["controller", "worker", "controller+worker", "single"];

/// What is collected across all hosts.
#[derive(Debug, Default)]
pub struct Summary {
    /// The faults for which k0sctl would reject the file.
    pub faults: Vec<Fault>,
    /// The worker profile of each host that runs a kubelet.
    pub profiles: Vec<String>,
    /// The controller flags that concern the whole cluster, each with its position.
    pub flags: Vec<(Flag, String)>,
    seen: BTreeMap<(String, u16), String>,
}

impl Summary {
    fn refuse(&mut self, place: String, message: impl Into<String>) {
        self.faults.push(Fault { place: Some(place), message: message.into(), suggestion: None });
    }
}

/// Adds a host to a draft.
pub fn add<'a>(file: &Foreign<'a>, node: &'a Node, draft: &mut Draft, summary: &mut Summary) {
    let place = file.place(node.span);
    let list = match file.take(node, "installFlags").map(|list| &list.value) {
        Some(Value::Sequence(items)) => items.as_slice(),
        _ => &[],
    };
    let flags = flags::parse(list.iter().map(|item| item.as_str().unwrap_or_default()));
    let Some(role_text) = role(file, node, &flags, summary) else { return };
    let role = if role_text == "worker" { Role::Worker } else { Role::ControlPlane };
    let Some(ssh) = connection(file, node, draft, summary) else { return };
    let extra = flags::value(&flags, "--kubelet-extra-args").map(flags::arguments).unwrap_or_default();
    let override_name = extra.into_iter().find(|(name, _)| name == "hostname-override");
    let own_name = file.text(node, "hostname").or(override_name.map(|(_, name)| name));
    let wanted = own_name.as_deref().or_else(|| ssh.address.as_deref().and_then(short_name));
    let name = draft.name(wanted.filter(|name| *name != "localhost"), role, Some(place));
    let mut host = HostSpec { ssh, ..host(name, role) };
    if let Some(address) = file.text(node, "privateAddress").filter(|address| !address.contains('$')) {
        host.internal_address = address.parse::<IpAddr>().ok();
        if host.internal_address.is_none() {
            let place = node.get("privateAddress").map_or(node.span, |it| it.span);
            summary.refuse(file.place(place), format!("{address:?} is no IP address"));
        }
    }
    if let Some(interface) = file.text(node, "privateInterface").filter(|_| host.internal_address.is_none()) {
        let place = node.get("privateInterface").map_or(node.span, |it| it.span);
        let message = format!(
            "add the address that this host has at {interface} to the new file, as its internalAddress"
        );
        draft.note(Some(file.place(place)), message);
    }
    let is_on = |name: &str| file.text(node, name).as_deref() == Some("true");
    if is_on("reset") {
        host.state = State::Absent;
    }
    // A controller without taints also runs ordinary Pods.
    let is_free = is_on("noTaints") || flags::is_on(&flags, "--no-taints") || role_text == "single";
    host.taints = (is_free && role == Role::ControlPlane).then(Vec::new);
    for flag in &flags {
        let place = list.get(flag.position).map_or(node.span, |item| item.span);
        let place = file.place(place);
        match flag.name.as_str() {
            "--profile" => {}
            "--disable-components" | "--kube-controller-manager-extra-args" => {
                summary.flags.push((flag.clone(), place));
            }
            _ => {
                flags::add(flag, &mut host)
                    .into_iter()
                    .for_each(|reason| draft.note(Some(place.clone()), reason));
            }
        }
    }
    // A host that is only a controller has no kubelet.
    if role_text != "controller" {
        summary.profiles.push(flags::value(&flags, "--profile").unwrap_or("default").to_owned());
    }
    draft.hosts.push(host);
}

/// Returns the k0sctl role of a host. As in k0sctl, flags override the field.
fn role<'a>(file: &Foreign<'a>, node: &'a Node, flags: &[Flag], summary: &mut Summary) -> Option<String> {
    let field = file.take(node, "role");
    let text = field.and_then(|field| foreign::text(&field.to_json())).unwrap_or_default();
    let place = file.place(field.map_or(node.span, |field| field.span));
    if !ROLES.contains(&text.as_str()) {
        let known = ROLES.join(", ");
        let message = match host::nearest(&text, ROLES) {
            _ if text.is_empty() => format!("this host has no role; roles are {known}"),
            Some(meant) => format!("{text:?} is no role; did you mean {meant}?"),
            None => format!("{text:?} is no role; roles are {known}"),
        };
        summary.refuse(place, message);
        return None;
    }
    let by_flag = [("--single", "single"), ("--enable-worker", "controller+worker")];
    let by_flag = by_flag.iter().find(|(name, _)| text != "worker" && flags::is_on(flags, name));
    Some(by_flag.map_or(text, |(_, role)| (*role).to_owned()))
}

/// Returns the SSH settings of a host, or `None` if it is not reached over SSH or its connection is invalid.
fn connection<'a>(
    file: &Foreign<'a>,
    node: &'a Node,
    draft: &mut Draft,
    summary: &mut Summary,
) -> Option<Ssh> {
    let place = file.place(node.span);
    let found = CONNECTIONS.iter().find_map(|(name, user)| Some((node.get(name)?, *user)));
    let Some((own, user)) = found.filter(|(own, _)| own.value != Value::Null) else {
        let local = file.take(node, "localhost").map(Node::to_json);
        let is_local = local.is_some_and(|it| it == Json::Bool(true) || it["enabled"] == Json::Bool(true));
        if is_local {
            draft.note(Some(place), RUNS_HERE);
            return Some(Ssh { address: Some("localhost".into()), ..Ssh::default() });
        }
        file.take_all(node);
        draft.note(Some(place), "this host is not reached over SSH, and is left out");
        return None;
    };
    let ssh = ssh(file, own, user, draft);
    let Some(address) = ssh.address.clone() else {
        summary.refuse(file.place(own.span), "this host has no address");
        return None;
    };
    let line = file.place(own.span);
    match summary.seen.insert((address.clone(), ssh.port.unwrap_or(22)), line.clone()) {
        Some(earlier) if !address.contains('$') => {
            summary.refuse(line, format!("{address} is another host already, see {earlier}"));
            None
        }
        _ => Some(ssh),
    }
}

fn ssh<'a>(file: &Foreign<'a>, node: &'a Node, user: Option<&str>, draft: &mut Draft) -> Ssh {
    let address = file.text(node, "address");
    let port = file.text(node, "port").and_then(|port| port.parse().ok());
    let user = file.text(node, "user").or_else(|| user.map(str::to_owned));
    let key = file.text(node, "keyPath");
    let jump = node.get("bastion").and_then(|bastion| {
        let user = file.text(bastion, "user").unwrap_or_else(|| "root".into());
        if let Some(own_key) = file.take(bastion, "keyPath").filter(|own| own.as_str() != key.as_deref()) {
            draft.note(Some(file.place(own_key.span)), "name this key of the jump host in ~/.ssh/config");
        }
        let port = file.text(bastion, "port");
        Some(ssh_arguments::jump(Some(&user), &file.text(bastion, "address")?, port.as_deref()))
    });
    let mut ssh = Ssh { address, user, port, key, jump, ..Ssh::default() };
    if let Some(Json::Object(options)) = file.take(node, "options").map(Node::to_json) {
        for (name, value) in options {
            // `ssh` spells booleans `yes` and `no`.
            let value = match value {
                Json::Bool(value) => if value { "yes" } else { "no" }.into(),
                other => foreign::text(&other).unwrap_or_default(),
            };
            ssh_arguments::set(&name, &value, &mut ssh);
        }
    }
    ssh.port = ssh.port.filter(|port| *port != 22);
    ssh
}
