//! Rules for this machine's kubelet: its service and its settings.

use std::path::Path;

use cluster::artifacts::kubelet_flags::KubeletFlags;
use cluster::artifacts::layout::{KUBELET_FLAGS_ENV, KUBELET_INSTANCE_CONFIG, MANIFESTS_DIR};
use cluster::ports::KUBELET_PORT;
use host::service::Query;
use host::{Code, ShellWord};

use kubeadm::actions::etcd::disk;
use kubeadm::observed::{administrator_flags, evidence, this_node};
use kubeadm::preflight;
use kubeadm::situation::Condition;

use super::Rule;
use super::static_pods::stop_listener;
use crate::doctor::advice::Step;
use crate::doctor::fault::Fault;
use crate::doctor::fix::Fix;
use crate::doctor::look::{KubeletSetting, Look};
use crate::doctor::part::Part;
use crate::function_check::next_start::disabled_state;

pub(super) const RULES: &[Rule] =
    &[stopped, at_boot, without_settings, without_program, other_manifests, renamed, taken_port, failing];

pub(super) const SERVICE: &str = "kubelet";
pub(super) const RESTART: &str = "systemctl restart kubelet";

const STATIC_PODS: KubeletSetting = ("staticPodPath", "pod-manifest-path");

/// Sets a field of the kubelet's configuration, and restarts the kubelet. Upgrades copy `instance-config.yaml` into that file.
pub(super) fn set_field(look: &Look<'_>, (field, flag): KubeletSetting, value: &str) -> Vec<Step> {
    let restart = Step::repair("then restart the kubelet", RESTART);
    if let Some(present) = look.kubelet.flag(flag) {
        return vec![set_flag(look, flag, present, value), restart];
    }
    let (config, key) = (look.kubelet.service.config(), format!("{field}:"));
    let has_line = |path: &&Path| {
        let is_whole = |rest: &str| !rest.trim().is_empty() && !rest.trim().starts_with(['|', '>']);
        look.text(path)
            .is_some_and(|text| text.lines().any(|line| line.strip_prefix(&key).is_some_and(is_whole)))
    };
    let files: Vec<&Path> =
        [config.as_path(), Path::new(KUBELET_INSTANCE_CONFIG)].into_iter().filter(has_line).collect();
    let text = format!("set {field} to {value}");
    let set = if files.contains(&config.as_path()) && !value.contains([',', '&', '\\']) {
        let script = ShellWord::new(&format!("s,^{key}.*,{key} {value},"));
        let files = Vec::from_iter(files.into_iter().map(|path| ShellWord::of(path).to_string()));
        Step::repair(text, format!("sed -i {script} {}", files.join(" ")))
    } else {
        Step::decision(format!("{text} in {}", config.display()))
    };
    vec![set, restart]
}

/// Changes a flag in the environment file that has it. A unit or a drop-in takes a person.
pub(super) fn set_flag(look: &Look<'_>, flag: &str, present: &str, value: &str) -> Step {
    let (old, text) = (format!("--{flag}={present}"), format!("set the kubelet's flag --{flag} to {value}"));
    let files = look.kubelet.service.0.iter().flat_map(|service| &service.environment_files);
    let is_plain = !format!("{present}{value}").contains([',', '&', '\\', '[', '*', '$']);
    match files.rev().find(|path| is_plain && look.text(path).is_some_and(|content| content.contains(&old))) {
        Some(path) => {
            let script = ShellWord::new(&format!("s,{old},--{flag}={value},"));
            Step::repair(text, format!("sed -i {script} {}", ShellWord::of(path)))
        }
        None => Step::decision(format!("{text}, where its service sets it")).running("systemctl cat kubelet"),
    }
}

/// Whether this machine is a node whose kubelet should run. Beside a twin, it would be a second instance of the node.
fn may_run(look: &Look<'_>) -> bool {
    look.node.is_some() && look.whereabouts.twin.is_none()
}

fn stopped(look: &Look<'_>) -> Vec<Fault> {
    // A healthy kubelet may run under another service. But with its health endpoint disabled, it looks healthy even when
    // stopped.
    let is_well = look.kubelet.complaint.is_none() && look.kubelet.config["healthzPort"] != 0;
    // The rule for unfinished commands says what a halted member needs.
    let is_halted = look.status.situation.unfinished.iter().any(|it| it.condition == Condition::Halted);
    if !may_run(look) || is_well || is_halted || !look.is_stopped(SERVICE) {
        return Vec::new();
    }
    let cause = |message: String| Fault::cause(Part::Kubelet, Code("doctor.kubelet-stopped"), message);
    if let Some(Some(path)) = look.observed("the disk of etcd", disk::unmounted(look.host)) {
        let message =
            format!("the kubelet is stopped, and the disk of etcd is not mounted at {}", path.display());
        return vec![
            on(look, cause(message))
                .decide(disk::advice())
                .repair("then start it", "systemctl start kubelet"),
        ];
    }
    let fault = cause("the kubelet is stopped".into());
    vec![on(look, fault).repair("start it", "systemctl start kubelet").repaired_by(Fix::Start(SERVICE))]
}

/// Attributes a fault to this node.
pub(super) fn on(look: &Look<'_>, fault: Fault) -> Fault {
    match &look.node {
        Some(node) => fault.on(node),
        None => fault,
    }
}

fn at_boot(look: &Look<'_>) -> Vec<Fault> {
    let Some(answer) = look.query(Query::ServiceEnabled(SERVICE)) else { return Vec::new() };
    let Some(state) = disabled_state(&answer).filter(|_| may_run(look)) else { return Vec::new() };
    let message = "the kubelet will not start when this machine does";
    let fault = Fault::note(Part::Kubelet, Code("doctor.kubelet-disabled"), message);
    let fault = on(look, fault).seen(format!("its service is {state}"));
    vec![match state {
        "masked" => fault
            .repair("unmask it", "systemctl unmask kubelet")
            .repair("then enable it", "systemctl enable kubelet"),
        _ => fault.repair("enable it", "systemctl enable kubelet").repaired_by(Fix::Enable(SERVICE)),
    }]
}

/// Without kubeadm's drop-in, the packaged unit starts a kubelet that belongs to no cluster.
fn without_settings(look: &Look<'_>) -> Vec<Fault> {
    let is_lacking = look.node.is_some() && look.kubelet.service.is_bare();
    let fault = || {
        let message =
            format!("the kubelet's service does not read {KUBELET_FLAGS_ENV}: 10-kubeadm.conf is missing");
        on(look, Fault::cause(Part::Kubelet, Code("doctor.kubelet-unconfigured"), message))
            .decide("install the package kubewright-kubeadm or kubeadm, which contains it")
            .repair("then let systemd read it", "systemctl daemon-reload")
            .repair("then restart the kubelet", RESTART)
    };
    is_lacking.then(fault).into_iter().collect()
}

/// The kubelet may still run, but cannot start again: for example, a package's drop-in names a program that this node lacks.
fn without_program(look: &Look<'_>) -> Vec<Fault> {
    let program = look.kubelet.service.0.as_ref().and_then(|service| service.program(SERVICE));
    let fault = |program: &Path| {
        let message = format!("the kubelet's service starts {}, which does not exist", program.display());
        on(look, Fault::cause(Part::Kubelet, Code("doctor.kubelet-unconfigured"), message))
            .inspect("see which file names it", "systemctl --no-pager cat kubelet")
            .decide("install the kubelet there, or remove that drop-in")
    };
    program
        .filter(|it| look.node.is_some() && matches!(look.host.canonical(it), Ok(None)))
        .map(fault)
        .into_iter()
        .collect()
}

/// The kubelet's `staticPodPath` is not the manifest directory.
fn other_manifests(look: &Look<'_>) -> Vec<Fault> {
    let path = look.kubelet.setting(STATIC_PODS).unwrap_or_default();
    let is_wrong = look.status.has_control_plane
        && look.kubelet.config.is_object()
        && Path::new(path) != Path::new(MANIFESTS_DIR);
    let fault = || {
        let told = if path.is_empty() { "nowhere" } else { path };
        let message =
            format!("the kubelet looks for static Pods in {told}, but the manifests are in {MANIFESTS_DIR}");
        on(look, Fault::cause(Part::Kubelet, Code("doctor.kubelet-unconfigured"), message))
            .advise_all(set_field(look, STATIC_PODS, MANIFESTS_DIR))
    };
    is_wrong.then(fault).into_iter().collect()
}

/// The kubelet registers under the host name, but its certificate is valid only for the name that it joined with.
fn renamed(look: &Look<'_>) -> Vec<Fault> {
    let Some(known) = this_node::name_on_disk(look.host) else { return Vec::new() };
    let told = look.text(KUBELET_FLAGS_ENV).and_then(|text| KubeletFlags::parse(&text));
    let told = match look.kubelet.service.with_own_flags() {
        Some(own) => own.flag(&["--hostname-override"]),
        None => told.as_ref().and_then(|flags| flags.value("hostname-override")),
    };
    let given = administrator_flags::given(look.host, "hostname-override");
    let Some(given) = look.observed("the name that the kubelet uses", given) else { return Vec::new() };
    if given.as_ref().is_some_and(|given| !given.is_name()) {
        return Vec::new();
    }
    let Ok(facts) = look.host.facts() else { return Vec::new() };
    let name = given.as_ref().map(|given| given.value.as_str()).or(told).unwrap_or(&facts.host_name);
    let name = name.trim().to_lowercase();
    if name == known || look.whereabouts.twin.is_some() {
        return Vec::new();
    }
    let message = format!("this machine is now called {name}, but joined the cluster as {known}");
    let rename = if given.is_some() || told.is_some() {
        Step::decision(format!("set the kubelet's --hostname-override to {known}"))
    } else {
        let word = ShellWord::new(&known);
        Step::repair("give it the former name", format!("hostnamectl set-hostname {word}"))
            .or_running(format!("hostname {word}"))
    };
    let fault = Fault::cause(Part::Kubelet, Code("doctor.host-renamed"), message);
    // The original of a copy may be switched off, or behind a firewall.
    let rule_out_copy = (!look.whereabouts.is_confirmed).then(|| {
        Step::decision(format!(
            "if this machine is a clone of node {known}, disconnect it from the network, reset it, and join it under its own name. Continue only if it is that node"
        ))
    });
    let fault =
        on(look, fault).advise_all(rule_out_copy).advise(rename).repair("then restart the kubelet", RESTART);
    let can_keep_name = given.is_none() && told.is_none() && look.kubelet.service.with_own_flags().is_none();
    vec![if can_keep_name { fault.repaired_by(Fix::KeepNodeName(known)) } else { fault }]
}

fn taken_port(look: &Look<'_>) -> Vec<Fault> {
    let (Some(_), Some(_)) = (&look.node, &look.kubelet.complaint) else { return Vec::new() };
    let port = look.kubelet.config["port"]
        .as_u64()
        .and_then(|port| u16::try_from(port).ok())
        .unwrap_or(KUBELET_PORT);
    let owner = preflight::listener(look.host, port).filter(|owner| owner.program != SERVICE);
    let fault = |owner: preflight::Owner| {
        let message = format!("port {port} of the kubelet is in use by {}", owner.program);
        on(look, Fault::cause(Part::Kubelet, Code("doctor.port-taken"), message))
            .seen(format!("process {} listens there", owner.process))
            .advise(stop_listener(&owner))
    };
    owner.map(fault).into_iter().collect()
}

fn failing(look: &Look<'_>) -> Vec<Fault> {
    let Some(complaint) = look.kubelet.complaint.as_ref().filter(|_| !look.is_stopped(SERVICE)) else {
        return Vec::new();
    };
    let journal = look.query(Query::Journal(SERVICE)).unwrap_or_default();
    let is_active = look.query(Query::ServiceActive(SERVICE)).is_some_and(|state| state.trim() == "active");
    let lines: Vec<&str> = journal.lines().collect();
    let given = administrator_flags::lines(look.host).into_iter().next();
    let given = given.map(|(path, line)| format!("{} has: {line}", path.display()));
    let fault = Fault::effect(Part::Kubelet, Code("doctor.kubelet-failing"), "the kubelet is unhealthy");
    vec![
        on(look, fault)
            .seen_if(evidence::telling(&lines).map(|line| format!("it logged: {line}")))
            .seen_if(given)
            .seen(&complaint.reason)
            .slowness_if(complaint.is_timeout && is_active)
            .inspect("read its log", "journalctl -u kubelet -n 50 --no-pager")
            .decide("correct what the log shows")
            .repair("then restart it", RESTART),
    ]
}
