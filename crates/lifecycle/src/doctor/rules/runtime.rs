//! Rules for this machine's container runtime.

use std::io::ErrorKind;

use cri::{Failure, RUNTIME_READY};
use host::Code;
use host::service::{Query, exists};
use kubeadm::observed::evidence;

use super::Rule;
use crate::doctor::fault::Fault;
use crate::doctor::fix::Fix;
use crate::doctor::look::Look;
use crate::doctor::part::Part;

pub(super) const RULES: &[Rule] = &[unreachable, not_ready];

/// The service behind the socket that the kubelet calls, if this machine has it.
fn service(look: &Look<'_>) -> Option<&'static str> {
    let service = cri::endpoint::service(&cri::endpoint::parse(&look.endpoint).ok()?)?;
    exists(look.host, service).unwrap_or(false).then_some(service)
}

/// Advice on where to find the runtime's logs.
fn logs(look: &Look<'_>) -> String {
    match service(look) {
        Some(service) => format!("journalctl -u {service} -n 50 shows why"),
        None => format!("look at the logs of the program that listens at {}", look.endpoint),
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
        .fixed_by(
            "remove \"cri\" from disabled_plugins in /etc/containerd/config.toml, then: systemctl restart containerd",
        ),
        failure => {
            Fault::effect(Part::Runtime, Code("doctor.runtime-failing"), "the container runtime does not respond")
                .seen(failure.to_string())
                .fixed_by(logs(look))
        }
    }]
}

/// The runtime's service exists, but nothing listens on its socket.
fn silent(look: &Look<'_>, service: &'static str, reason: &str) -> Fault {
    let evidence = format!("{}: {reason}", look.endpoint);
    if look.is_stopped(service) {
        let message = "the container runtime is stopped";
        return Fault::cause(Part::Runtime, Code("doctor.runtime-stopped"), message)
            .seen(evidence)
            .fixed_by(format!("systemctl start {service}"))
            .repaired_by(Fix::Start(service));
    }
    let journal = look.host.query(Query::Journal(service)).map(|answer| answer.stdout).unwrap_or_default();
    let lines: Vec<&str> = journal.lines().collect();
    Fault::effect(Part::Runtime, Code("doctor.runtime-failing"), "the container runtime does not run")
        .seen(evidence)
        .seen_if(evidence::telling(&lines).map(|line| format!("{service} logged: {line}")))
        .fixed_by(logs(look))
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
        .fixed_by(
            "set containerRuntimeEndpoint in /var/lib/kubelet/config.yaml (and instance-config.yaml, if it is there), then: \
             systemctl restart kubelet",
        ),
        None => {
            Fault::effect(Part::Runtime, Code("doctor.runtime-failing"), "the container runtime does not run")
                .seen(format!("{endpoint}: {reason}"))
                .fixed_by("start it; or, if there is none, install one: kubewright node prepare")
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
        .fixed_by(logs(look))
    };
    conditions.map(fault).collect()
}
