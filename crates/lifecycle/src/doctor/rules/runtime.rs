//! Rules for this machine's container runtime.

use std::io::ErrorKind;

use cri::{Failure, RUNTIME_READY};
use host::Code;
use host::service::{Query, exists};
use kubeadm::actions::bundled::layout::Layout;
use kubeadm::actions::node::containerd::{CONFIG, open_files};
use kubeadm::observed::containerd::NAME;
use kubeadm::observed::evidence;
use kubeadm::observed::service::Service;
use kubeadm::preflight::prepare_command::prepare_command;

use super::Rule;
use super::kubelet::set_field;
use crate::doctor::advice::Step;
use crate::doctor::fault::Fault;
use crate::doctor::fix::Fix;
use crate::doctor::look::Look;
use crate::doctor::part::Part;

pub(super) const RULES: &[Rule] = &[unreachable, not_ready, unit_settings];

/// The service behind the socket that the kubelet calls, if this machine has it.
pub(super) fn service(look: &Look<'_>) -> Option<&'static str> {
    let service = cri::endpoint::service(&cri::endpoint::parse(&look.endpoint).ok()?)?;
    exists(look.host, service).unwrap_or(false).then_some(service)
}

/// Advice for a container runtime whose fault only its log shows.
fn by_its_log(look: &Look<'_>) -> Vec<Step> {
    let Some(service) = service(look) else {
        return vec![Step::decision(format!(
            "read the log of the program that listens at {}",
            look.endpoint
        ))];
    };
    vec![
        Step::inspection("read its log", format!("journalctl -u {service} -n 50 --no-pager")),
        Step::decision("correct what the log shows"),
        Step::repair("then restart it", format!("systemctl restart {service}")),
    ]
}

/// Docker's packages disable only this plugin. A longer list takes a person.
fn enable_cri(look: &Look<'_>) -> Step {
    let text = format!("remove \"cri\" from disabled_plugins in {CONFIG}");
    let content = look.text(CONFIG).unwrap_or_default().replace([' ', '"', '\''], "");
    let mut lists = content.lines().filter_map(|line| line.strip_prefix("disabled_plugins="));
    if lists.any(|list| matches!(list, "[cri]" | "[io.containerd.grpc.v1.cri]")) {
        Step::repair(text, format!("sed -i 's/^ *disabled_plugins.*/disabled_plugins = []/' {CONFIG}"))
    } else {
        Step::decision(text)
    }
}

fn unreachable(look: &Look<'_>) -> Vec<Fault> {
    let (Some(_), Err(error)) = (&look.node, &look.runtime) else { return Vec::new() };
    let endpoint = &look.endpoint;
    vec![match &error.failure {
        // Without permission to connect, the runtime's state is unknown.
        Failure::Dial { kind: ErrorKind::PermissionDenied, .. } => return Vec::new(),
        Failure::Dial { reason, .. } => match service(look) {
            Some(service) => silent(look, service, reason),
            None => absent(look, reason),
        },
        failure if failure.is_unimplemented() => Fault::cause(
            Part::Runtime,
            Code("doctor.runtime-without-cri"),
            "the container runtime runs without its interface for Kubernetes (CRI)",
        )
        .seen(format!("{endpoint} does not know the service runtime.v1"))
        .advise(enable_cri(look))
        .repair("then restart containerd", "systemctl restart containerd"),
        failure => Fault::effect(
            Part::Runtime,
            Code("doctor.runtime-failing"),
            "the container runtime does not respond",
        )
        .seen(failure.to_string())
        .advise_all(by_its_log(look)),
    }]
}

/// The runtime's service exists, but nothing listens on its socket.
fn silent(look: &Look<'_>, service: &'static str, reason: &str) -> Fault {
    let evidence = format!("{}: {reason}", look.endpoint);
    if look.is_stopped(service) {
        let message = "the container runtime is stopped";
        return Fault::cause(Part::Runtime, Code("doctor.runtime-stopped"), message)
            .seen(evidence)
            .repair("start it", format!("systemctl start {service}"))
            .repaired_by(Fix::Start(service));
    }
    let journal = look.query(Query::Journal(service)).unwrap_or_default();
    let lines: Vec<&str> = journal.lines().collect();
    Fault::effect(Part::Runtime, Code("doctor.runtime-failing"), "the container runtime does not run")
        .seen(evidence)
        .seen_if(evidence::telling(&lines).map(|line| format!("{service} logged: {line}")))
        .advise_all(by_its_log(look))
}

/// No service is known for the socket. If another runtime is listening, it may be the intended one.
fn absent(look: &Look<'_>, reason: &str) -> Fault {
    let endpoint = &look.endpoint;
    match cri::endpoint::listening(look.host).first() {
        Some(other) => Fault::cause(
            Part::Runtime,
            Code("doctor.runtime-elsewhere"),
            format!("the kubelet looks for the container runtime at {endpoint}, but it listens at {other}"),
        )
        .advise_all(set_field(
            look,
            ("containerRuntimeEndpoint", "container-runtime-endpoint"),
            other,
        )),
        None => {
            Fault::effect(Part::Runtime, Code("doctor.runtime-failing"), "the container runtime does not run")
                .seen(format!("{endpoint}: {reason}"))
                .decide("start it")
                .advise(
                    Step::alternative("or, if there is none, install one")
                        .running(prepare_command(look.host)),
                )
        }
    }
}

/// The runtime responds, but cannot start Pods. Network readiness is checked elsewhere.
fn not_ready(look: &Look<'_>) -> Vec<Fault> {
    let Ok(runtime) = &look.runtime else { return Vec::new() };
    let conditions = runtime.missing.iter().filter(|condition| condition.name == RUNTIME_READY);
    let fault = |condition: &cri::Condition| {
        Fault::effect(
            Part::Runtime,
            Code("doctor.runtime-failing"),
            "the container runtime cannot start Pods",
        )
        .seen(format!("{}: {}", condition.reason, condition.message))
        .advise_all(by_its_log(look))
    };
    conditions.map(fault).collect()
}

/// containerd's unit leaves Pods with systemd's limit of open files, or is that of Kubewright 0.3.0, and no drop-in makes up for it.
fn unit_settings(look: &Look<'_>) -> Vec<Fault> {
    const DIRECTORY: &str = "/etc/systemd/system/containerd.service.d";
    let Some(unit) = Service::observe(look.host, NAME) else { return Vec::new() };
    let is_former = || {
        let (text, layout) = (look.text(&unit.unit)?, Layout::observe(look.host).ok()?);
        Some(layout.is_unprotected_runtime_unit(text.as_bytes()))
    };
    let is_unprotected = unit.oom_score == Some(0) && is_former() == Some(true);
    let has_few_files = service(look) == Some(NAME)
        && look.observed("containerd's unit", open_files::is_default(look.host, &unit)) == Some(true);
    let lacking = [
        is_unprotected
            .then_some(("containerd is not protected from the out-of-memory killer", "OOMScoreAdjust=-999")),
        has_few_files.then_some(("Pods can open only 1024 files", open_files::SETTING)),
    ];
    let (effects, settings): (Vec<&str>, Vec<&str>) = lacking.into_iter().flatten().unzip();
    if effects.is_empty() {
        return Vec::new();
    }
    // The owner may have a file of this name, even one without a last line end.
    let text = format!(r"\n[Service]\n{}\n", settings.join(r"\n"));
    vec![
        Fault::note(Part::Runtime, Code("doctor.runtime-unit"), effects.join(", and "))
            .repair("create a directory for containerd's settings", format!("mkdir -p {DIRECTORY}"))
            .repair("add what is missing", format!("printf '{text}' | tee -a {DIRECTORY}/10-limits.conf"))
            .repair("let systemd read the file", "systemctl daemon-reload")
            .repair(
                "restart containerd; Pods keep running, and new ones get its settings",
                "systemctl restart containerd",
            ),
    ]
}
