//! Rules for the Pod network: its configuration on this machine, its plugin, and kube-proxy.

use std::collections::{HashMap, HashSet};
use std::path::Path;

use cluster::api::component::IPVS_ENDS;
use host::{Code, ShellWord};

use kubeadm::network::{self, AgentPod, Kubelet, NetworkStatus};
use kubeadm::observed::packages::is_kubelet_packaged;
use kubeadm::preflight::prepare_command::prepare_command;
use serde_json::Value;

use super::Rule;
use crate::doctor::advice::{Step, StepPlace};
use crate::doctor::fault::Fault;
use crate::doctor::look::Look;
use crate::doctor::part::Part;
use crate::doctor::system_pod::SystemPod;

pub(super) const RULES: &[Rule] = &[configuration, plugin, tunnel, proxy, proxy_mode];

/// Where distributions and network plugins install CNI binaries.
const PROGRAMS: [&str; 4] = ["/opt/cni/bin", "/usr/lib/cni", "/usr/libexec/cni", "/usr/local/lib/cni"];
/// What each plugin sends between nodes, with its default settings.
const TUNNELS: [(&str, &str); 3] = [
    ("Flannel", "UDP port 8472, or 4789 with Windows nodes,"),
    ("Cilium", "UDP port 8472"),
    ("Calico", "IP protocol 4 and TCP port 179, or UDP port 4789 with VXLAN,"),
];
const NETWORK_READY: &str = "NetworkReady";

/// Creates what an add-on lacks. The phase itself would also overwrite the objects that exist, and lose their edits.
pub(super) fn recreate_addon(name: &str) -> Step {
    let command = format!(
        "kubewright init phase addon {name} --print-manifest | kubectl create --filename - 2>&1 | grep -v 'AlreadyExists\\|already allocated'"
    );
    Step::repair("create its missing objects, and keep the others", command).on(StepPlace::ControlPlane)
}

fn cluster_network<'a>(look: &'a Look<'_>) -> Option<&'a NetworkStatus> {
    look.status.cluster.as_ref().ok().map(|view| &view.network)
}

fn configuration(look: &Look<'_>) -> Vec<Fault> {
    let (Some(node), Ok(runtime)) = (&look.node, &look.runtime) else { return Vec::new() };
    let Some(first) = look.observed("the network configuration", network::configuration(look.host)) else {
        return Vec::new();
    };
    let not_ready = runtime.missing.iter().find(|condition| condition.name == NETWORK_READY);
    let Some(path) = first else {
        if not_ready.is_none() {
            return Vec::new();
        }
        let plugin = cluster_network(look).and_then(|network| network.plugin.as_ref());
        return vec![match plugin {
            Some(plugin) => {
                let message = format!("{} has not configured the network of this node yet", plugin.title);
                Fault::effect(Part::PodNetwork, Code("doctor.network-failing"), message)
                    .on(node)
                    .seen("there is no configuration in /etc/cni/net.d")
                    .inspect("see why", "kubewright network status")
            }
            None if cluster_network(look).is_some() => Fault::cause(
                Part::PodNetwork,
                Code("doctor.no-network"),
                "the cluster has no Pod network yet",
            )
            .seen("there is no configuration in /etc/cni/net.d")
            .advise(
                Step::decision("install one, for example Flannel")
                    .running("kubewright network apply flannel")
                    .on(StepPlace::ControlPlane),
            ),
            None => {
                let message = "this node has no Pod network: there is no configuration in /etc/cni/net.d";
                Fault::effect(Part::PodNetwork, Code("doctor.network-failing"), message).on(node)
            }
        }];
    };
    let shown = path.display();
    let Some(text) = look.text(&path) else { return Vec::new() };
    let Ok(configuration) = serde_json::from_str::<Value>(&text) else {
        let message = format!("the network configuration {shown} is not JSON, so Pods get no addresses");
        return vec![
            Fault::cause(Part::PodNetwork, Code("doctor.network-configuration"), message)
                .on(node)
                .decide("correct it")
                .advise(
                    Step::alternative("or delete it, and restart the Pod of the network plugin here")
                        .running(format!("rm {}", ShellWord::of(&path))),
                ),
        ];
    };
    let plugins =
        configuration["plugins"].as_array().map_or(vec![&configuration], |all| all.iter().collect());
    let has = |program: &str| PROGRAMS.iter().any(|place| look.host.exists(&Path::new(place).join(program)));
    // The IPAM plugin is a separate binary.
    let programs = plugins.iter().flat_map(|plugin| [&plugin["type"], &plugin["ipam"]["type"]]);
    let missing = programs.filter_map(Value::as_str).filter(|program| !has(program));
    let missing: Vec<&str> = missing.collect();
    if missing.is_empty() {
        return Vec::from_iter(
            not_ready.map(|condition| not_loaded(look, &path).on(node).seen(&condition.message)),
        );
    }
    let message = format!("the CNI plugin {} is missing, so new Pods get no addresses", missing.join(", "));
    // With packages, `node prepare` does not restore the files of one that is installed.
    let download = matches!(is_kubelet_packaged(look.host), Ok(false)).then(|| {
        Step::alternative("or install the plugins of the project").running(prepare_command(look.host))
    });
    vec![
        Fault::cause(Part::PodNetwork, Code("doctor.network-program"), message)
            .on(node)
            .seen(format!("{shown} names it, and it is not in {}", PROGRAMS[0]))
            .decide("install or reinstall the package kubernetes-cni, or restart the Pod of the network that brings the program")
            .advise_all(download),
    ]
}

/// containerd does not notice a file that was moved into its directory.
fn not_loaded(look: &Look<'_>, path: &Path) -> Fault {
    let message =
        format!("the container runtime has not loaded the network configuration {}", path.display());
    let text = "restart the runtime; containers keep running";
    Fault::effect(Part::PodNetwork, Code("doctor.network-configuration"), message).advise(
        match super::runtime::service(look) {
            Some(service) => Step::repair(text, format!("systemctl restart {service}")),
            None => Step::decision(text),
        },
    )
}

fn plugin(look: &Look<'_>) -> Vec<Fault> {
    let Some(NetworkStatus { plugin: Some(plugin), nodes, .. }) = cluster_network(look) else {
        return Vec::new();
    };
    // Skip lost nodes, on which nothing works, and Windows nodes. Other rules report both.
    let windows = super::nodes::nodes(look).iter().filter(|node| node.is_windows);
    let windows: HashSet<&str> = windows.map(|node| node.name.as_str()).collect();
    let nodes =
        nodes.iter().filter(|node| node.kubelet != Kubelet::Lost && !windows.contains(node.name.as_str()));
    let failing = nodes.filter_map(|node| match &node.agent {
        AgentPod::NotReady(reason) => Some((node.name.as_str(), reason.as_str())),
        AgentPod::Missing => Some((node.name.as_str(), "it has no Pod there")),
        AgentPod::Ready | AgentPod::OtherArchitecture | AgentPod::NotMeant => None,
    });
    let fault = |(node, reason): (&str, &str)| {
        let message = format!("the Pod network {} does not work on node {node}", plugin.title);
        let (namespace, name) = plugin.daemon_set.split_once('/').unwrap_or_default();
        Fault::effect(Part::PodNetwork, Code("doctor.network-failing"), message)
            .on(node)
            .seen(reason)
            .inspect(
                "read its log",
                format!("kubectl --namespace {namespace} logs daemonset/{name} --tail 20"),
            )
    };
    failing.map(fault).collect()
}

/// A node whose agent fails, or has published a lost address, has its own fault.
fn tunnel(look: &Look<'_>) -> Vec<Fault> {
    if look.whereabouts.lost_by_flannel.is_some() {
        return Vec::new();
    }
    let (Some(objects), Some(NetworkStatus { plugin, nodes, .. })) = (&look.objects, cluster_network(look))
    else {
        return Vec::new();
    };
    let is_failing = |name: &String| {
        plugin.is_some() && nodes.iter().any(|node| node.name == *name && node.agent != AgentPod::Ready)
    };
    let mut traffic = objects.traffic.clone();
    traffic.blocked.retain(|name| !is_failing(name));
    let Some(message) = traffic.obstacle().filter(|_| !traffic.from.as_ref().is_some_and(is_failing)) else {
        return Vec::new();
    };
    let title = plugin.as_ref().map_or("", |plugin| &plugin.title);
    let ports = TUNNELS
        .iter()
        .find(|(plugin, _)| *plugin == title)
        .map_or("the traffic of the Pod network", |(_, ports)| ports);
    // Only a node itself knows which addresses its host has.
    let rule_out_move = traffic.blocked.first().map(|name| {
        Step::inspection("see whether the host has got a new address", "kubewright doctor")
            .on(StepPlace::Node(name.clone()))
    });
    vec![
        Fault::cause(Part::PodNetwork, Code("doctor.network-blocked"), message)
            .seen("these nodes respond at their own addresses")
            .advise_all(rule_out_move)
            .decide(format!(
                "otherwise let {ports} pass between all nodes, in the firewalls of the hosts and of the network"
            ))
            .inspect("then test it", "kubewright network status"),
    ]
}

fn proxy_mode(look: &Look<'_>) -> Vec<Fault> {
    let is_proxy = |object: &&Value| object["metadata"]["name"] == "kube-proxy";
    let settings = look.objects.as_ref().and_then(|objects| {
        objects.daemon_sets.as_ref()?.iter().find(is_proxy)?;
        yaml::parse(objects.config_maps.as_ref()?.iter().find(is_proxy)?["data"]["config.conf"].as_str()?)
            .ok()
    });
    let advice =
        "change the mode to nftables: docs/guides/pod-networks.md, \"Change the mode of kube-proxy\"";
    let uses_ipvs = settings.is_some_and(|settings| settings.root.to_json()["mode"] == "ipvs");
    Vec::from_iter(
        uses_ipvs.then(|| Fault::note(Part::Proxy, Code("doctor.proxy-mode"), IPVS_ENDS).decide(advice)),
    )
}

/// How many Pods with this value of `k8s-app` are not ready only because their node is not.
fn down_with_node(look: &Look<'_>, app: &str) -> u64 {
    let nodes = look.status.cluster.as_ref().map(|view| view.nodes.as_slice()).unwrap_or_default();
    let states: HashMap<&str, &Kubelet> =
        nodes.iter().map(|node| (node.name.as_str(), &node.state)).collect();
    let is_down = |pod: &&SystemPod| match pod.node.as_deref().and_then(|node| states.get(node)) {
        Some(Kubelet::Lost) => true,
        // A crashing Pod may be the reason why the node is not ready.
        Some(Kubelet::NotReady(_)) => pod.is_running,
        _ => false,
    };
    let pods = look.objects.iter().flat_map(|objects| objects.pods.iter().flatten());
    pods.filter(|pod| pod.app == app && pod.trouble.is_some()).filter(is_down).count() as u64
}

/// Some network plugins replace kube-proxy. Its ConfigMap is then absent too.
fn proxy(look: &Look<'_>) -> Vec<Fault> {
    let Some(objects) = &look.objects else { return Vec::new() };
    let (Some(daemon_sets), Some(config_maps)) = (&objects.daemon_sets, &objects.config_maps) else {
        return Vec::new();
    };
    let is_proxy = |object: &&Value| object["metadata"]["name"] == "kube-proxy";
    let code = Code("doctor.proxy");
    let Some(proxy) = daemon_sets.iter().find(is_proxy) else {
        if may_replace_proxy(look) {
            return Vec::new();
        }
        let fault = || {
            let message = "kube-proxy is missing, so Pods do not reach Services";
            Fault::cause(Part::Proxy, code, message)
                .seen("its ConfigMap exists, but its DaemonSet does not")
                .advise(recreate_addon("kube-proxy"))
                .advise(
                    Step::alternative("or, if something else serves Services, end this error")
                        .running("kubectl --namespace kube-system delete configmap kube-proxy"),
                )
        };
        return config_maps.iter().find(is_proxy).map(|_| fault()).into_iter().collect();
    };
    let count = |field: &str| proxy["status"][field].as_u64().unwrap_or_default();
    // The DaemonSet controller has not updated the status yet.
    let is_new = proxy["metadata"]["generation"].as_u64() > Some(count("observedGeneration"));
    let (wanted, ready) = (count("desiredNumberScheduled"), count("numberReady"));
    if wanted == 0 && !is_new && !may_replace_proxy(look) {
        let message = "the DaemonSet kube-proxy selects no node, so Pods do not reach Services";
        return vec![
            Fault::cause(Part::Proxy, code, message).advise(
                Step::decision("correct its nodeSelector")
                    .running("kubectl --namespace kube-system edit daemonset kube-proxy"),
            ),
        ];
    }
    let wanted = wanted.saturating_sub(down_with_node(look, "kube-proxy"));
    if ready >= wanted {
        return Vec::new();
    }
    let message = format!("kube-proxy runs on {ready} of {wanted} nodes");
    let fault = Fault::effect(Part::Proxy, code, message)
        .inspect("read its log", "kubectl --namespace kube-system logs daemonset/kube-proxy --tail 20")
        .decide("correct what the log shows")
        .repair(
            "then recreate its Pods",
            "kubectl --namespace kube-system rollout restart daemonset kube-proxy",
        );
    vec![fault.unless_beginning(look, "kube-proxy")]
}

/// Whether the Pod network may serve Services itself, as Cilium, kube-router and Calico can. Flannel cannot.
fn may_replace_proxy(look: &Look<'_>) -> bool {
    look.status
        .cluster
        .as_ref()
        .is_ok_and(|view| view.network.plugin.as_ref().is_some_and(|it| !it.title.starts_with("Flannel")))
}
