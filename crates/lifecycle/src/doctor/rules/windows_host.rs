//! Rules for this machine if it runs Windows: the services of the container runtime and the kubelet.

use cluster::artifacts::layout::{KUBELET_FLAGS_ENV, WINDOWS_KUBELET_LOG};
use host::Code;
use host::windows::{Service, ServiceState, native};
use kubeadm::actions::kubelet::windows::outdated;

use super::Rule;
use super::kubelet::{SERVICE as KUBELET, on};
use crate::doctor::advice::Step;
use crate::doctor::fault::Fault;
use crate::doctor::look::Look;
use crate::doctor::part::Part;

pub(super) const RULES: &[Rule] = &[runtime, kubelet, flags];

const CONTAINERD: &str = "containerd";

/// A service of this node, with `None` inside if it is missing. `None` if this machine is no node, or the service cannot be queried.
fn service(look: &Look<'_>, name: &str) -> Option<Option<(Service, ServiceState)>> {
    look.node.as_ref()?;
    look.host.windows()?.service(name).ok()
}

/// What keeps a service from running, and the step that starts it.
fn not_running(look: &Look<'_>, name: &str) -> Option<(String, Step)> {
    let (state, step) = match service(look, name)?.map(|(_, state)| state) {
        None => (
            "does not exist",
            Step::decision("create it")
                .running("kubewright node prepare --bundle FILE")
                .with_placeholders(&["FILE"]),
        ),
        Some(ServiceState::Stopped) => {
            ("is stopped", Step::repair("start it", format!("Start-Service {name}")))
        }
        // nssm pauses a service whose program ends again and again.
        Some(ServiceState::Paused) => {
            ("is paused", Step::repair("restart it", format!("Restart-Service {name}")))
        }
        Some(ServiceState::Running | ServiceState::Changing) => return None,
    };
    Some((format!("the service {name} {state}"), step))
}

fn runtime(look: &Look<'_>) -> Vec<Fault> {
    // A container runtime that responds may have a service of another name.
    let (Some(_), Err(error)) = (&look.node, &look.runtime) else { return Vec::new() };
    let fault = match not_running(look, CONTAINERD) {
        Some((message, step)) => {
            Fault::cause(Part::Runtime, Code("doctor.windows-service"), message).advise(step)
        }
        // Only administrators may connect.
        None if look.host.facts().is_ok_and(|facts| facts.uid != 0) => return Vec::new(),
        None => Fault::effect(
            Part::Runtime,
            Code("doctor.runtime-failing"),
            "the container runtime does not respond",
        )
        .seen(format!("{}: {}", look.endpoint, error.failure))
        .repair("restart it", format!("Restart-Service -Force {CONTAINERD}"))
        .repair("then start the kubelet", format!("Start-Service {KUBELET}")),
    };
    vec![on(look, fault)]
}

fn kubelet(look: &Look<'_>) -> Vec<Fault> {
    let log = format!("Get-Content -Tail 50 {}", native(WINDOWS_KUBELET_LOG));
    let fault = match (not_running(look, KUBELET), &look.kubelet.complaint) {
        // Windows stops the kubelet together with the container runtime, so this may be a consequence.
        (Some((message, step)), _) => Fault::effect(Part::Kubelet, Code("doctor.windows-service"), message)
            .advise(step)
            .inspect("if the kubelet exits again, read its log", log),
        (None, Some(complaint)) => {
            Fault::effect(Part::Kubelet, Code("doctor.kubelet-failing"), "the kubelet is unhealthy")
                .seen(&complaint.reason)
                .inspect("read its log", log)
        }
        (None, None) => return Vec::new(),
    };
    vec![on(look, fault)]
}

/// A service has a copy of the flags, so an edit of the file has no effect by itself.
fn flags(look: &Look<'_>) -> Vec<Fault> {
    let (Some(Some((current, _))), Ok(Some(wanted))) = (service(look, KUBELET), outdated(look.host)) else {
        return Vec::new();
    };
    let only_in = |place: &str, service: &Service, other: &Service| {
        let words = service.command.iter().filter(|word| !other.command.contains(word));
        let words: Vec<&str> = words.map(String::as_str).collect();
        (!words.is_empty()).then(|| format!("{place}: {}", words.join(" ")))
    };
    let message = format!("the service {KUBELET} differs from what {} asks for", native(KUBELET_FLAGS_ENV));
    let is_manual = wanted.starts_at_boot && !current.starts_at_boot;
    let fault = Fault::note(Part::Kubelet, Code("doctor.windows-kubelet-flags"), message)
        .seen_if(only_in("the service lacks", &wanted, &current))
        .seen_if(only_in("only the service has", &current, &wanted))
        .seen_if(is_manual.then(|| "the service does not start at boot".to_owned()))
        .repair("give the service these flags", "kubewright upgrade node phase kubelet-config")
        .repair("then restart it", format!("Restart-Service {KUBELET}"));
    vec![on(look, fault)]
}
