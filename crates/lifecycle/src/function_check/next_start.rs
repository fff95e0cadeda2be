//! What would keep a node from working after its kubelet restarts, or after its next boot. The rules of `doctor` use the same code.

use host::service::{Query, exists};
use host::{Diagnostic, HostError, Observe};
use kubeadm::observed::kubelet_service::KubeletService;
use kubeadm::observed::kubelet_settings::{self, KubeletSettings};
use serde_json::Value;

use super::Function;
use super::FunctionOutcome::{self, Fails, NotTried, Works};
use crate::machine::check::RunningNode;
use crate::machine::prepare::swap;

/// Whether a kubelet starts although swap is on, given the value of `--fail-swap-on` and its configuration.
pub(crate) fn allows_swap(flag: Option<&str>, config: &Value) -> bool {
    flag.map_or(config["failSwapOn"] == false, |value| value == "false")
}

/// The state of a service that does not start at boot, from the response to [`Query::ServiceEnabled`].
pub(crate) fn disabled_state(answer: &str) -> Option<&str> {
    Some(answer.trim()).filter(|state| matches!(*state, "disabled" | "masked"))
}

pub(super) fn observe(host: &dyn Observe, settings: &KubeletSettings) -> Vec<(Function, FunctionOutcome)> {
    if host.windows().is_some() {
        return Vec::new();
    }
    let kubelet = KubeletService::observe(host);
    let swap_fault = |find: fn(&dyn Observe) -> Result<Vec<String>, HostError>| {
        let found = find(host)?;
        Ok(if found.is_empty() || is_swap_allowed(host, &kubelet)? { Vec::new() } else { found })
    };
    let in_use = swap_fault(|host| {
        Ok(swap::in_use(host)?.iter().map(|space| format!("swap is on ({})", space.display())).collect())
    });
    let at_boot = swap_fault(|host| Ok(swap::at_boot(host)?.iter().map(swap::AtBoot::sentence).collect()));
    let node = RunningNode {
        has_ipv6: settings.cluster_dns.first().is_some_and(|it| it.is_ipv6()),
        uses_containerd: false,
    };
    let parameters = node.wrong_at_boot(host).map(|all| all.into_iter().map(|it| it.message).collect());
    let mut found = vec![
        (Function::Swap, in_use),
        (Function::SwapAtBoot, at_boot),
        (Function::ParametersAtBoot, parameters),
    ];
    if host.service_manager().is_some() {
        found.push((Function::KubeletAtBoot, disabled(host, "kubelet")));
        found.push((Function::RuntimeAtBoot, disabled_runtime(host, &kubelet, &settings.cri_socket(host))));
    }
    let outcome = |faults: Result<Vec<String>, HostError>| match faults {
        Ok(faults) if faults.is_empty() => Works,
        Ok(faults) => Fails(faults.join("; ")),
        Err(e) => NotTried(Diagnostic::of(&e).one_line()),
    };
    found.into_iter().map(|(function, faults)| (function, outcome(faults))).collect()
}

fn is_swap_allowed(host: &dyn Observe, kubelet: &KubeletService) -> Result<bool, HostError> {
    let config = yaml::parse(&host.read_lossy(&kubelet.config())?.unwrap_or_default());
    let flag = kubelet_settings::flags(host, kubelet)("fail-swap-on");
    let flag = flag.as_deref().or_else(|| kubelet.0.as_ref()?.flag(&["--fail-swap-on"]));
    Ok(allows_swap(flag, &config.map(|document| document.root.to_json()).unwrap_or_default()))
}

fn disabled(host: &dyn Observe, service: &str) -> Result<Vec<String>, HostError> {
    let answer = host.query(Query::ServiceEnabled(service))?.stdout;
    Ok(Vec::from_iter(disabled_state(&answer).map(|state| format!("the service {service} is {state}"))))
}

/// A disabled runtime still starts if its socket, Docker or the kubelet's unit asks for it.
fn disabled_runtime(
    host: &dyn Observe,
    kubelet: &KubeletService,
    endpoint: &str,
) -> Result<Vec<String>, HostError> {
    let Some(service) =
        cri::endpoint::parse(endpoint).ok().and_then(|socket| cri::endpoint::service(&socket))
    else {
        return Ok(Vec::new());
    };
    let faults = disabled(host, service)?;
    if faults.is_empty() {
        return Ok(faults);
    }
    for starter in [&format!("{service}.socket"), "docker"] {
        if exists(host, starter)? && disabled(host, starter)?.is_empty() {
            return Ok(Vec::new());
        }
    }
    let pulls_in = |line: &str| {
        ["Wants=", "Requires=", "BindsTo="].iter().any(|key| line.starts_with(key)) && line.contains(service)
    };
    for path in kubelet.0.iter().flat_map(|it| it.drop_ins.iter().chain([&it.unit])) {
        if host.read_lossy(path)?.unwrap_or_default().lines().any(pulls_in) {
            return Ok(Vec::new());
        }
    }
    Ok(faults)
}
