//! Rules for this machine's control plane: manifests, ports and containers.

use std::path::PathBuf;

use cluster::artifacts::layout::MANIFESTS_DIR;
use cluster::artifacts::static_pod::Component;
use cluster::ports::{API_SERVER_PORT, CONTROLLER_MANAGER_PORT, SCHEDULER_PORT};
use host::service::Query;
use host::{Code, ShellWord};
use kubeadm::observed::node_files::file_arguments;
use kubeadm::observed::{evidence, manifest};
use kubeadm::preflight;

use super::Rule;
use super::etcd::damaged_data_advice;
use crate::doctor::advice::Step;
use crate::doctor::fault::Fault;
use crate::doctor::fix::Fix;
use crate::doctor::look::{ComponentView, Look};
use crate::doctor::part::Part;
use crate::etcd::utility::pull_commands;

pub(super) const RULES: &[Rule] = &[twice, unmounted_files, missing_images, taken_ports, other_etcd, failing];

/// The default ports, for manifests that set none.
const PORTS: [(Component, u16); 3] = [
    (Component::KubeApiServer, API_SERVER_PORT),
    (Component::KubeControllerManager, CONTROLLER_MANAGER_PORT),
    (Component::KubeScheduler, SCHEDULER_PORT),
];

pub(super) fn part_of(component: Component) -> Part {
    match component {
        Component::Etcd => Part::Etcd,
        Component::KubeApiServer => Part::ApiServer,
        Component::KubeControllerManager => Part::ControllerManager,
        Component::KubeScheduler => Part::Scheduler,
    }
}

pub(super) fn cause(look: &Look<'_>, component: Component, code: Code, message: String) -> Fault {
    on(look, Fault::cause(part_of(component), code, message))
}

/// Attributes a fault to this node.
pub(super) fn on(look: &Look<'_>, fault: Fault) -> Fault {
    match &look.node {
        Some(node) => fault.on(node),
        None => fault,
    }
}

/// The hosts and ports of a list of URLs.
pub(super) fn places(urls: &str) -> impl Iterator<Item = (&str, &str)> {
    urls.split(',').filter_map(|url| {
        let (host, port) = url.split_once("://")?.1.trim_end_matches('/').rsplit_once(':')?;
        Some((host.trim_start_matches('[').trim_end_matches(']'), port))
    })
}

/// Whether the API server is unhealthy, and all its `--etcd-servers` are on loopback. A healthy API server needs no etcd
/// manifest: a service or proxy may provide etcd instead of a static Pod.
fn misses_own_etcd(look: &Look<'_>) -> bool {
    let is_failing = look.component(Component::KubeApiServer).is_some_and(|view| view.complaint.is_some());
    let servers = look.argument(Component::KubeApiServer, "etcd-servers").unwrap_or_default();
    let mut hosts = places(servers).map(|(host, _)| host).peekable();
    is_failing
        && hosts.peek().is_some()
        && hosts.all(|host| matches!(host, "127.0.0.1" | "::1" | "localhost"))
}

/// Reports a second manifest of a component, such as a backup copy.
fn twice(look: &Look<'_>) -> Vec<Fault> {
    let fault = |(component, path): (Component, PathBuf)| {
        let (name, shown) = (component.name(), path.display());
        let message =
            format!("{shown} also describes the Pod {name}: the kubelet runs one of the two, at random");
        cause(look, component, Code("doctor.manifest-twice"), message)
            .repair(
                format!("move it out of {MANIFESTS_DIR}"),
                format!("mv --backup=numbered {} /root/", ShellWord::of(&path)),
            )
            .repaired_by(Fix::MoveAway(path))
    };
    manifest::copies(look.host).into_iter().map(fault).collect()
}

/// A failing component names a file that no volume gives it. A healthy one may have the file in its image.
fn unmounted_files(look: &Look<'_>) -> Vec<Fault> {
    let fault = |view: &ComponentView| {
        let manifest = view.manifest.as_ref().filter(|_| view.complaint.is_some())?;
        let (name, path) = file_arguments(manifest).find(|(_, path)| manifest.mount_of(path).is_none())?;
        let message =
            format!("--{name} of {} names {path}, which is not mounted in its Pod", view.component.name());
        Some(
            cause(look, view.component, Code("doctor.file-missing"), message)
                .decide(format!("add a volume and a mount for it in {}", view.component.manifest())),
        )
    };
    look.components.iter().filter_map(fault).collect()
}

fn missing_images(look: &Look<'_>) -> Vec<Fault> {
    let Ok(runtime) = &look.runtime else { return Vec::new() };
    let fault = |view: &ComponentView| {
        let image = view.manifest.as_ref()?.image()?;
        if view.is_running() || !runtime.missing_images.iter().any(|missing| missing == image) {
            return None;
        }
        let message = format!("the image of {} is not on this machine: {image}", view.component.name());
        let [crictl, ctr] = pull_commands(image);
        let pull = Step::alternative("or, if the name is right, pull the image to see what fails")
            .running(crictl)
            .or_running(ctr);
        Some(
            cause(look, view.component, Code("doctor.image-missing"), message)
                .decide(format!("correct its name in {}", view.component.manifest()))
                .advise(pull),
        )
    };
    look.components.iter().filter_map(fault).collect()
}

/// The ports on which a component has to listen.
fn ports(look: &Look<'_>, component: Component) -> Vec<u16> {
    let parse = |port: &str| port.parse().ok();
    let Some((_, usual)) = PORTS.iter().find(|(known, _)| *known == component) else {
        let urls = ["listen-client-urls", "listen-peer-urls"];
        let urls = urls.iter().filter_map(|name| look.argument(component, name));
        return urls.flat_map(places).filter_map(|(_, port)| parse(port)).collect();
    };
    vec![look.argument(component, "secure-port").and_then(parse).unwrap_or(*usual)]
}

/// Advice on a program that has the port of the kubelet or of a component, which both try again by themselves.
pub(super) fn stop_listener(owner: &preflight::Owner) -> Step {
    Step::decision("if nothing needs that program, stop it or its service")
        .running(format!("kill {}", owner.process))
}

fn taken_ports(look: &Look<'_>) -> Vec<Fault> {
    let mut found = Vec::new();
    for view in look.components.iter().filter(|view| view.complaint.is_some()) {
        let name = view.component.name();
        for port in ports(look, view.component) {
            // Compare by prefix, because the kernel truncates process names.
            let owner =
                preflight::listener(look.host, port).filter(|owner| !name.starts_with(&owner.program));
            found.extend(owner.map(|owner| {
                let message = format!("port {port} of {name} is in use by {}", owner.program);
                cause(look, view.component, Code("doctor.port-taken"), message)
                    .seen(format!("process {} listens there", owner.process))
                    .advise(stop_listener(&owner))
            }));
        }
    }
    found.dedup_by(|a, b| a.seen == b.seen);
    found
}

/// Reports an API server that expects the local etcd on a port on which etcd does not listen.
fn other_etcd(look: &Look<'_>) -> Vec<Fault> {
    let servers = look.argument(Component::KubeApiServer, "etcd-servers");
    let listens = look.argument(Component::Etcd, "listen-client-urls");
    let (Some(servers), Some(listens)) = (servers, listens) else { return Vec::new() };
    let is_served = |(_, port): (&str, &str)| places(listens).any(|(_, other)| other == port);
    if !misses_own_etcd(look) || places(servers).any(is_served) {
        return Vec::new();
    }
    let message = format!("kube-apiserver looks for etcd at {servers}, but etcd listens at {listens}");
    vec![
        cause(look, Component::KubeApiServer, Code("doctor.etcd-elsewhere"), message)
            .decide("correct --etcd-servers in /etc/kubernetes/manifests/kube-apiserver.yaml"),
    ]
}

fn failing(look: &Look<'_>) -> Vec<Fault> {
    let fault = |view: &ComponentView| {
        let complaint = view.complaint.as_ref()?;
        let name = view.component.name();
        let part = part_of(view.component);
        let code = Code("doctor.component-failing");
        if view.is_beginning() {
            return Some(on(look, Fault::note(part, code, format!("{name} is starting"))));
        }
        let does = match &view.container {
            Some(_) if view.is_running() => "does not respond",
            Some(_) => "is in a crash loop",
            None if look.runtime.is_ok() => "has not been started",
            None => "does not run",
        };
        let fault = on(look, Fault::effect(part, code, format!("{name} {does}")).seen(&complaint.reason));
        let path = view.component.manifest();
        if let Some(line) = rejection(look, view) {
            return Some(
                fault
                    .seen(format!("the kubelet logged: {line}"))
                    .decide(format!("correct in {path} what the kubelet rejects")),
            );
        }
        let said = view.last_words.as_ref().map(|last| format!("its last log line: {}", last.line));
        let inspection = match (&view.container, &said) {
            (Some(_), Some(_)) => read_log(name),
            _ => Step::inspection("read the kubelet's log", "journalctl -u kubelet -n 50 --no-pager"),
        };
        let fault = fault.seen_if(said).slowness_if(view.is_slow());
        let is_stopped_etcd = view.component == Component::Etcd && !view.is_running();
        let for_damaged_data = if is_stopped_etcd { damaged_data_advice(look) } else { Vec::new() };
        Some(
            fault
                .advise(inspection)
                .decide(format!("correct what the log shows, for example in {path}"))
                .advise_all(for_damaged_data),
        )
    };
    look.components.iter().filter_map(fault).collect()
}

/// The step that shows the log of a component of this node.
pub(super) fn read_log(name: &str) -> Step {
    let name = ShellWord::new(name);
    Step::inspection("read its log", format!("tail -n 20 /var/log/pods/kube-system_{name}-*/{name}/*.log"))
}

/// The line in which the kubelet says why it does not accept the manifest of a component that does not run.
fn rejection(look: &Look<'_>, view: &ComponentView) -> Option<String> {
    if view.is_running() {
        return None;
    }
    let (journal, path) = (look.query(Query::Journal("kubelet"))?, view.component.manifest());
    let is_rejection = |line: &&str| line.contains("Could not process manifest file") && line.contains(&path);
    evidence::telling(&[journal.lines().rfind(is_rejection)?])
}
