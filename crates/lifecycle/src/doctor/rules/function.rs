//! Reports the verdict on this node. These faults are the last explanation: any rule that knows their cause comes first.

use host::Code;

use super::Rule;
use crate::doctor::advice::Step;
use crate::doctor::fault::Fault;
use crate::doctor::look::Look;
use crate::doctor::part::Part;
use crate::function_check::{Function, FunctionOutcome};
use crate::status::Node;

pub(super) const RULES: &[Rule] = &[failing, unchecked];

const NOT_WORKING: Code = Code("doctor.not-working");
const DNS_ENDPOINTS: &str =
    "kubectl --namespace kube-system get endpointslices --selector kubernetes.io/service-name=kube-dns";

fn failing(look: &Look<'_>) -> Vec<Fault> {
    let Some(node) = &look.node else { return Vec::new() };
    let fault = |(function, outcome): (&Function, &FunctionOutcome)| {
        let FunctionOutcome::Fails(evidence) = outcome else { return None };
        let fault = describe(look, function, node)?;
        // The symptoms of a running command become notes, after which nothing would seem broken.
        if fault.is_error() && look.status.under_way.is_some() {
            look.failed.add("whether this node works", "a command is changing it");
        }
        Some(fault.on(node).seen(evidence))
    };
    look.function.iter().filter_map(fault).collect()
}

/// Such a node may work, or may have a fault that only a Pod shows.
fn unchecked(look: &Look<'_>) -> Vec<Fault> {
    let note = |Node { name, .. }: &Node| {
        if look.node.as_ref() != Some(name) || !look.function.has_started_pod() {
            look.failed.add(
                format_args!("whether {name} works since its last change"),
                "it has not passed the smoke test",
            );
        }
        Fault::note(
            Part::Node,
            NOT_WORKING,
            format!("node {name} has not passed the smoke test since its last change"),
        )
        .on(name)
        .decide(Function::Checked.advice())
    };
    super::nodes::nodes(look).iter().filter(|node| node.is_unchecked).map(note).collect()
}

/// Whether another rule reports the failing Pods of this DaemonSet, or the reason for them.
fn is_explained(look: &Look<'_>, daemon_set: &str) -> bool {
    let plugin = look.status.cluster.as_ref().ok().and_then(|view| view.network.plugin.as_ref());
    daemon_set == "kube-system/kube-proxy"
        || plugin.is_some_and(|it| it.daemon_set == daemon_set)
        || matches!(look.function.outcome(&Function::NodeReady), Some(FunctionOutcome::Fails(_)))
}

/// Returns `None` for a failure of which another rule says more.
fn describe(look: &Look<'_>, function: &Function, node: &str) -> Option<Fault> {
    let code = NOT_WORKING;
    let effect = |part| Fault::effect(part, code, function.failure());
    let daemon_sets = look.objects.as_ref().and_then(|objects| objects.daemon_sets.as_ref());
    let has_proxy = daemon_sets.is_none_or(|all| all.iter().any(|it| it["metadata"]["name"] == "kube-proxy"));
    let proxy_log = has_proxy.then(|| {
        let command = "kubectl --namespace kube-system logs --selector k8s-app=kube-proxy --prefix --tail 10";
        Step::inspection("see whether kube-proxy reaches the API server", command)
    });
    Some(match function {
        Function::CgroupDriver => Fault::cause(Part::Runtime, code, function.failure()).decide(function.advice()),
        Function::DaemonSet(name) if is_explained(look, name) => return None,
        Function::DaemonSet(name) | Function::CurrentPod(name) => {
            let (namespace, name) = name.split_once('/')?;
            Fault::note(Part::Pods, code, function.failure())
                .inspect("see its Pods and events", format!("kubectl --namespace {namespace} describe daemonset {name}"))
        }
        Function::RuntimeAtBoot | Function::CgroupSetting => {
            Fault::note(Part::Runtime, Code("doctor.host-check"), function.failure()).decide(function.advice())
        }
        Function::NodeReady
        | Function::EtcdMember
        | Function::Registry(_)
        | Function::Swap
        | Function::SwapAtBoot
        | Function::ParametersAtBoot
        | Function::KubeletAtBoot
        | Function::Quorum
        | Function::Checked => return None,
        Function::PodRange => Fault::cause(Part::PodNetwork, code, function.failure())
            .decide("reboot this node: Flannel then creates its bridge again, and its Pods get new addresses"),
        Function::Service => effect(if has_proxy { Part::Proxy } else { Part::PodNetwork })
            .advise_all(proxy_log)
            .decide("correct what keeps this node from Services: its proxy, its firewall, or a missing default route"),
        Function::Dns => effect(Part::Dns).inspect("see whether cluster DNS has Pods", DNS_ENDPOINTS).decide(
            "correct what the evidence shows: the Service kube-dns, the Corefile, the kubelet's clusterDomain, or a firewall between nodes",
        ),
        Function::Webhooks => effect(Part::Pods)
            .inspect("list the webhooks", "kubectl get validatingwebhookconfigurations,mutatingwebhookconfigurations")
            .decide("repair the webhook that the evidence names, or delete its configuration"),
        Function::PodStart => effect(Part::Pods)
            .inspect("read the kubelet's log", "journalctl --unit kubelet --lines 30 --no-pager")
            .decide("correct what the evidence or the log shows"),
        Function::PodService => effect(Part::Pods)
            .advise_all(proxy_log)
            .decide("correct the proxy, or let this node forward the packets of Pods: check its firewall and net.ipv4.ip_forward"),
        Function::PodDns => effect(Part::Pods).decide(
            "let this node forward the packets of Pods: check its firewall and net.bridge.bridge-nf-call-iptables",
        ),
        Function::PodLog => effect(Part::Pods).decide(format!(
            "let the API servers reach the kubelet of {node}: check its address, its certificate, the firewall, and proxy variables in their manifests"
        )),
    })
}
