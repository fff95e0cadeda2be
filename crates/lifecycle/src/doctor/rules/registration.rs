//! The rule for a node that is cut off from its cluster, although its API server responds.

use cluster::artifacts::layout::KUBELET_KUBECONFIG;
use host::Code;
use host::service::Query;
use kubeadm::network::Kubelet;
use kubeadm::observed::evidence;
use kubeadm::observed::kubelet_proxy::KubeletProxy;

use super::Rule;
use super::kubelet::RESTART;
use crate::doctor::advice::{Step, StepPlace};
use crate::doctor::fault::Fault;
use crate::doctor::look::Look;
use crate::doctor::own_node::{OwnNode, Registration};
use crate::doctor::part::Part;

pub(super) const RULES: &[Rule] = &[|look| cut_off(look).into_iter().collect()];

fn cut_off(look: &Look<'_>) -> Option<Fault> {
    let (name, OwnNode { server, registration }) = (look.node.as_ref()?, look.own_node.as_ref()?);
    let (code, message) = match registration {
        Registration::Registered(node) if node.state == Kubelet::Lost => {
            (Code("doctor.node-lost"), format!("node {name} is NotReady: its kubelet has stopped reporting"))
        }
        Registration::Registered(_) => return None,
        Registration::Missing => (
            Code("doctor.node-missing"),
            format!("node {name} is not registered: the cluster has no such Node"),
        ),
        Registration::Refused(reason) => return Some(refused(server, reason).on(name)),
    };
    let journal = look.query(Query::Journal("kubelet")).unwrap_or_default();
    let requests: Vec<&str> = journal.lines().filter(|line| line.contains(server.as_str())).collect();
    let logged = evidence::telling(&requests).map(|line| format!("the kubelet logged: {line}"));
    let is_missing = matches!(registration, Registration::Missing);
    let proxy = look.observed("the variables of the kubelet", KubeletProxy::observe(look.host, server));
    let fault = match proxy.flatten() {
        Some(proxy) => Fault::cause(Part::Endpoint, Code("doctor.api-behind-proxy"), proxy.message())
            .seen(message)
            .decide(proxy.help()),
        None => {
            let text = if is_missing { "register it again" } else { "restart the kubelet" };
            Fault::effect(Part::Endpoint, code, message).advise(restart(look, text))
        }
    };
    // A kubelet registers its Node without the role of a control-plane node.
    let mark = (is_missing && look.status.has_control_plane).then(|| {
        Step::decision("when the Node is back, give it the label and the taint of a control-plane node")
            .running("kubewright init phase mark-control-plane")
    });
    let read_log = (look.host.windows().is_none()).then(|| {
        Step::inspection(
            "if the node stays away, read the kubelet's log",
            "journalctl -u kubelet -n 50 --no-pager",
        )
    });
    let leave = is_missing.then(|| {
        Step::alternative("or, if the node was removed on purpose, reset this machine")
            .running("kubewright reset")
    });
    Some(fault.on(name).seen_if(logged).advise_all(mark).advise_all(read_log).advise_all(leave))
}

fn restart(look: &Look<'_>, text: &str) -> Step {
    Step::repair(text, if look.host.windows().is_some() { "Restart-Service kubelet" } else { RESTART })
}

fn refused(server: &str, reason: &str) -> Fault {
    let message = format!("the kubelet cannot use the API server at {server} with {KUBELET_KUBECONFIG}");
    Fault::effect(Part::Endpoint, Code("doctor.kubeconfig"), message)
        .seen(reason)
        .advise(Step::inspection("check the control plane", "kubewright doctor").on(StepPlace::ControlPlane))
        .advise(
            Step::decision(
                "if the cluster was recreated or has another CA, reset this node, and join it again",
            )
            .running("kubewright reset"),
        )
}
