//! Rules for other faults that keep Pods from being created, started or reached.

use cluster::artifacts::object::KUBE_SYSTEM;
use std::net::IpAddr;

use cluster::artifacts::addons::windows::KUBE_PROXY_WINDOWS;
use cluster::artifacts::rbac::BOOTSTRAP_TOKEN_GROUP;
use host::{Code, ShellWord};
use jiff::{SignedDuration, Timestamp};
use kubeadm::observed::anonymous_access::AnonymousRefusal;
use kubeadm::observed::node_object::condition;
use kubeadm::observed::workload_hold::WorkloadHold;
use serde_json::Value;

use super::Rule;
use crate::doctor::advice::{Step, StepPlace};
use crate::doctor::fault::{Fault, Weight};
use crate::doctor::look::Look;
use crate::doctor::objects::Webhook;
use crate::doctor::part::Part;
use crate::doctor::system_pod::SystemPod;
use crate::readdress::{HOSTS_FILE, addresses_in_hosts_file};

pub(super) const RULES: &[Rule] =
    &[endpoint, held_workloads, webhooks, api_services, join_rights, discovery, requests, pods];

const JOIN_RIGHTS: Code = Code("doctor.join-rights");
/// A Pod may take this long to start, and a CSR this long to be approved, before it is reported.
const PENDING_GRACE_PERIOD: SignedDuration = SignedDuration::from_mins(2);

impl Fault {
    /// Downgrades the fault to a note while the Pods with this `k8s-app` label are new and have not failed.
    pub(super) fn unless_beginning(self, look: &Look<'_>, app: &str) -> Self {
        let pods = look.objects.iter().flat_map(|objects| objects.pods.iter().flatten());
        let mut pods = pods.filter(|pod| pod.app == app);
        if pods.all(|pod| age(pod.created, look.now) < PENDING_GRACE_PERIOD && !pod.has_failed) {
            Self { weight: Weight::Note, ..self }
        } else {
            self
        }
    }
}

/// The address at which this node calls the API server does not resolve or respond.
fn endpoint(look: &Look<'_>) -> Vec<Fault> {
    let Some((server, complaint)) = &look.endpoint_complaint else { return Vec::new() };
    let host = server.split_once("://").map_or(server.as_str(), |(_, rest)| rest);
    let host = host.rsplit_once(':').map_or(host, |(host, _)| host);
    let is_name = host.parse::<IpAddr>().is_err() && !host.starts_with('[');
    if is_name && look.host.resolve(host).is_err() {
        let message = format!("the name of the control-plane endpoint cannot be resolved: {host}");
        let help = match look.host.windows() {
            Some(_) => r"check the name servers, or add the name to C:\Windows\System32\drivers\etc\hosts",
            None => "check the name servers in /etc/resolv.conf, or add the name to /etc/hosts",
        };
        return vec![Fault::cause(Part::Endpoint, Code("doctor.endpoint-name"), message).decide(help)];
    }
    let steps = if look.status.has_control_plane {
        vec![Step::decision("check the load balancer or proxy at this address, and the firewall before it")]
    } else {
        vec![
            Step::inspection("find the cause", "kubewright doctor").on(StepPlace::ControlPlane),
            Step::decision("if all is well there, open the firewall between the two machines"),
        ]
    };
    vec![
        Fault::effect(
            Part::Endpoint,
            Code("doctor.api-unreachable"),
            format!("the API server at {server} does not respond"),
        )
        .seen(&complaint.reason)
        .slowness_if(complaint.is_timeout && look.status.has_control_plane)
        .advise_all(steps)
        .advise_all(follow_move(look, host)),
    ]
}

/// How this node follows an API server that has moved away from `endpoint`, which is a name or an address.
fn follow_move(look: &Look<'_>, endpoint: &str) -> Option<Step> {
    if look.host.windows().is_some() {
        return None;
    }
    let (former, first) = match endpoint.trim_matches(['[', ']']).parse::<IpAddr>() {
        Ok(address) => (address, String::new()),
        Err(_) => match look.observed(HOSTS_FILE, addresses_in_hosts_file(look.host, endpoint))?.first() {
            Some(address) => (*address, format!("give {endpoint} that address in {HOSTS_FILE}, and then ")),
            None => {
                return Some(Step::alternative(format!(
                    "or, if the API server has a new address, give it to {endpoint} in DNS"
                )));
            }
        },
    };
    // This node's proxy listens on loopback, and has the addresses of the API servers in its own list.
    let former = if former.is_loopback() { "FORMER".to_owned() } else { former.to_string() };
    let step = Step::alternative(format!("or, if a control-plane node has a new address, {first}follow it"))
        .running(format!("kubewright node readdress ADDRESS --from {former} --other-node"));
    Some(step.with_placeholders(&["ADDRESS", "FORMER"]))
}

fn workload_hold<'a>(look: &'a Look<'_>) -> Option<&'a WorkloadHold> {
    look.objects.as_ref()?.workload_hold.as_ref()
}

fn held_workloads(look: &Look<'_>) -> Vec<Fault> {
    let note = |hold: &WorkloadHold| {
        let message = format!("a practice restore holds {}", hold.held_pods());
        let start = Step::decision("if they may run with the original's Secrets, start them")
            .running(format!("kubectl {}", WorkloadHold::release_arguments()));
        Fault::note(Part::Pods, Code("doctor.unfinished"), message).advise(start)
    };
    workload_hold(look).map(note).into_iter().collect()
}

fn webhooks(look: &Look<'_>) -> Vec<Fault> {
    // A hold suspends the webhooks.
    let objects = look.objects.iter().filter(|objects| objects.workload_hold.is_none());
    let dead = objects.flat_map(|objects| &objects.dead_webhooks);
    let fault = |webhook: &Webhook| {
        let Webhook { configuration, service, has_service, is_for_pods } = webhook;
        let code = Code("doctor.webhook");
        let delete = format!("kubectl delete {}", ShellWord::line(configuration.to_lowercase().split(' ')));
        let (state, steps) = if *has_service {
            let until_then = Step::alternative("or let changes pass until then").running(delete);
            (
                "which has no Pod that is ready",
                [Step::decision(format!("start the Pods behind {service}")), until_then],
            )
        } else {
            let removed = Step::decision("if the server of this webhook was uninstalled, delete the webhook")
                .running(delete);
            ("which does not exist", [removed, Step::alternative("or install the server again")])
        };
        let reason = format!("{configuration} calls Service {service}, {state}");
        let fault = if *is_for_pods {
            Fault::cause(Part::Node, code, format!("no new Pods can be created: {reason}"))
        } else {
            Fault::note(Part::Pods, code, format!("some API requests are rejected: {reason}"))
        };
        fault.advise_all(steps)
    };
    dead.map(fault).collect()
}

fn api_services(look: &Look<'_>) -> Vec<Fault> {
    let all = look.objects.iter().flat_map(|objects| objects.api_services.iter().flatten());
    let unavailable =
        all.filter(|service| condition(service, "Available").is_some_and(|it| it["status"] == "False"));
    let fault = |service: &Value| {
        let name = service["metadata"]["name"].as_str().unwrap_or_default();
        let message = format!("the API group {name} does not respond, so namespaces cannot be deleted");
        let available = condition(service, "Available");
        // A missing Service cannot be the effect of another fault.
        let is_missing = available.is_some_and(|it| it["reason"] == "ServiceNotFound");
        let kind = if is_missing { Fault::cause } else { Fault::effect };
        let reason = available.and_then(|it| it["message"].as_str());
        kind(Part::Pods, Code("doctor.api-service"), message)
            .seen_if(reason.map(str::to_owned))
            .decide("start its server")
            .advise(
                Step::alternative("or, if it is gone for good, remove the API group")
                    .running(format!("kubectl delete apiservice {}", ShellWord::new(name))),
            )
    };
    let is_held = |service: &Value| {
        let namespace = service["spec"]["service"]["namespace"].as_str();
        workload_hold(look).zip(namespace).is_some_and(|(hold, namespace)| hold.covers(namespace))
    };
    unavailable.filter(|service| !is_held(service)).map(fault).collect()
}

fn join_rights(look: &Look<'_>) -> Vec<Fault> {
    let missing =
        look.objects.as_ref().map(|objects| objects.missing_join_rights.as_slice()).unwrap_or_default();
    if missing.is_empty() {
        return Vec::new();
    }
    // `init phase bootstrap-token` would also create a token, and rewrite `cluster-info`.
    let create = |kind: &&str| {
        let rights = match *kind {
            "ClusterRole" => "--verb get --resource nodes".into(),
            _ => format!("--clusterrole kubeadm:get-nodes --group {BOOTSTRAP_TOKEN_GROUP}"),
        };
        Step::repair(
            format!("create the {kind}"),
            format!("kubectl create {} kubeadm:get-nodes {rights}", kind.to_lowercase()),
        )
    };
    let message = "no node can join: ClusterRole or ClusterRoleBinding kubeadm:get-nodes is missing";
    vec![Fault::cause(Part::Administration, JOIN_RIGHTS, message).advise_all(missing.iter().map(create))]
}

/// Some clusters refuse anonymous requests on purpose, so this is no error.
fn discovery(look: &Look<'_>) -> Vec<Fault> {
    let fault = |refusal: &AnonymousRefusal| {
        Fault::note(Part::Administration, JOIN_RIGHTS, &refusal.message).decide(&refusal.remedy)
    };
    look.discovery_refusal.iter().map(fault).collect()
}

fn age(created: Option<Timestamp>, now: Timestamp) -> SignedDuration {
    created.map_or(SignedDuration::ZERO, |created| now.duration_since(created))
}

fn requests(look: &Look<'_>) -> Vec<Fault> {
    const NAMED: usize = 10;
    let all = look.objects.iter().flat_map(|objects| objects.requests.iter().flatten());
    let waiting = all.filter(|request| age(request.created, look.now) > PENDING_GRACE_PERIOD);
    let mut nodes: Vec<&str> = waiting.map(|request| request.node.as_str()).collect();
    nodes.sort_unstable();
    nodes.dedup();
    if nodes.is_empty() {
        return Vec::new();
    }
    let more = if nodes.len() > NAMED { format!(" and {} more", nodes.len() - NAMED) } else { String::new() };
    nodes.truncate(NAMED);
    let message = format!(
        "kubelets wait for serving certificates, so `kubectl logs` may fail there: {}{more}",
        nodes.join(", ")
    );
    vec![
        Fault::note(Part::Node, Code("doctor.requests"), message).advise(
            Step::repair("check and approve their CSRs", "kubewright certs kubelet-serving approve")
                .on(StepPlace::ControlPlane),
        ),
    ]
}

/// Pods in `kube-system` that should run and do not. DNS, kube-proxy and the control plane have their own rules.
fn pods(look: &Look<'_>) -> Vec<Fault> {
    const OTHERS: [&str; 3] = ["kube-dns", "kube-proxy", KUBE_PROXY_WINDOWS];
    let all = look.objects.iter().flat_map(|objects| objects.pods.iter().flatten());
    let failing = all.filter(|pod| {
        let is_other = OTHERS.contains(&pod.app.as_str()) || pod.is_of_control_plane;
        let is_held = workload_hold(look).is_some_and(|hold| hold.covers_pod(KUBE_SYSTEM, &pod.name));
        !is_other && !is_held && !pod.is_over && age(pod.created, look.now) > PENDING_GRACE_PERIOD
    });
    let fault = |SystemPod { name, node, trouble, .. }: &SystemPod| {
        let message = format!("Pod {name} in kube-system is not ready");
        let fault = Fault::effect(Part::Pods, Code("doctor.pod-failing"), message).seen(trouble.as_ref()?);
        let fault = fault.inspect(
            "see why",
            format!("kubectl --namespace kube-system describe pod {}", ShellWord::new(name)),
        );
        Some(Fault { node: node.clone(), ..fault })
    };
    failing.filter_map(fault).collect()
}
