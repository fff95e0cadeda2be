//! `network`: the Pod network of a cluster.

mod status;

use std::io::{self, BufRead};
use std::path::{Path, PathBuf};
use std::time::Duration;

use cluster::artifacts::addons::windows::{VXLAN_NETWORK, VXLAN_PORT};
use host::Code;
use kubeadm::network::{
    AgentPod, Applied, ApplyRequest, CHOICES, Change, Kubelet, NetworkStatus, Source, WindowsRequest, apply,
};
use kubeadm::token::find_kubeconfig;
use serde_json::{Value, json};

use super::{Command, Failure, wait};
use crate::cli::names;
use crate::cli::task::Network;
use crate::render::table;

/// How long `init --network` waits for the network.
const NETWORK_READY_TIMEOUT: Duration = Duration::from_secs(300);

/// The result of applying a network, as text and as JSON.
pub struct AppliedNetwork {
    pub text: String,
    pub json: Value,
}

/// Dispatches the subcommands of `network`.
pub fn run(command: &Command<'_>, task: Network) -> Result<(), Failure> {
    match task {
        Network::Apply => run_apply(command),
        Network::Status => status::run(command),
    }
}

fn run_apply(command: &Command<'_>) -> Result<(), Failure> {
    let flags = &command.invocation.flags;
    let Some(source) = command.invocation.positionals.first() else {
        let names: Vec<_> = CHOICES.iter().map(|choice| choice.name).collect();
        let help = format!("add the path of a manifest, or one of: {}", names.join(", "));
        return Err(Failure::invalid(Code("network.unknown"), "no network was given", Some(help)));
    };
    let request = ApplyRequest {
        source: Source::parse(source),
        kubeconfig: kubeconfig(command),
        takes_over: flags.bool(names::FORCE),
        limit: flags.duration(names::TIMEOUT).or_zero(),
        dry_run: flags.bool(names::DRY_RUN),
        windows: windows_request(flags.bool(names::WINDOWS), flags.string(names::KUBE_PROXY_IMAGE))?,
        keeps_version: false,
        is_agreed: flags.bool(names::YES),
    };
    let AppliedNetwork { text, json } = outcome(command, &request, &mut command.answers())?;
    command.report(&text, json);
    Ok(())
}

/// Checks `--windows` and `--kube-proxy-image`.
fn windows_request(is_wanted: bool, image: &str) -> Result<Option<WindowsRequest>, Failure> {
    let invalid =
        |message: String, help: &str| Failure::invalid(Code("network.windows"), message, Some(help.into()));
    if !is_wanted && !image.is_empty() {
        return Err(invalid("--kube-proxy-image is only for Windows nodes".into(), "add --windows"));
    }
    if !image.chars().all(|letter| letter.is_ascii_alphanumeric() || "._-/:@[]".contains(letter)) {
        let message = format!("--kube-proxy-image {image:?} is not the name of an image");
        return Err(invalid(message, "write it as REGISTRY/NAME:TAG"));
    }
    Ok(is_wanted.then(|| WindowsRequest { kube_proxy_image: (!image.is_empty()).then(|| image.to_owned()) }))
}

/// Installs the Pod network for `init --network`.
pub fn after_init(
    command: &Command<'_>,
    source: Source,
    kubeconfig: &Path,
) -> Result<AppliedNetwork, Failure> {
    let request = ApplyRequest {
        source,
        kubeconfig: kubeconfig.into(),
        takes_over: false,
        limit: NETWORK_READY_TIMEOUT,
        dry_run: false,
        windows: None,
        keeps_version: true,
        is_agreed: false,
    };
    outcome(command, &request, &mut io::empty())
}

fn outcome(
    command: &Command<'_>,
    request: &ApplyRequest,
    answers: &mut dyn BufRead,
) -> Result<AppliedNetwork, Failure> {
    let applied = wait(apply(command.context, request, answers))?.map_err(|e| Failure::of(&e))?;
    if let Applied::Done { status, .. } = &applied {
        for node in status.nodes.iter().filter(|node| node.agent == AgentPod::OtherArchitecture) {
            command.remaining.add(format!(
                "{} has no Pod network: the plugin has no image for {}",
                node.name, node.architecture
            ));
        }
    }
    Ok(match applied {
        Applied::DryRun(manifest) => {
            let json = json!({ "result": "dry-run", "changed": false, "manifest": manifest });
            AppliedNetwork { text: manifest, json }
        }
        Applied::Done { title, change, status, windows_image } => AppliedNetwork {
            json: json!({
                "result": if change == Change::Nothing { "already-done" } else { "done" },
                "changed": change != Change::Nothing,
                "network": title,
                "nodesWithout": left_out(&status).map(|(node, _)| node).collect::<Vec<_>>(),
                "windowsKubeProxyImage": windows_image,
            }),
            text: sentences(&title, &change, &status, windows_image.as_deref()),
        },
    })
}

fn sentences(title: &str, change: &Change, status: &NetworkStatus, windows_image: Option<&str>) -> String {
    let done = match change {
        Change::Installed if status.dns.as_ref().is_none_or(|dns| dns.ready == 0) => {
            format!("{title} connects the Pods of this cluster.")
        }
        Change::Installed => format!("{title} connects the Pods of this cluster, and CoreDNS runs."),
        Change::Updated { from: Some(from) } if !title.ends_with(from.as_str()) => {
            format!("The network was updated from {from} to {title}.")
        }
        Change::Updated { .. } => format!("The settings of {title} were updated."),
        Change::Nothing => {
            format!("This cluster already has {title} with these settings; nothing was changed.")
        }
    };
    let left_out = left_out(status).map(|(node, reason)| format!("{}: {reason}\n", table::cell(node)));
    let windows = windows_image.map(|image| {
        format!(
            "For Windows nodes: VXLAN network {VXLAN_NETWORK} at UDP port {VXLAN_PORT}, and {}.\n",
            table::cell(image)
        )
    });
    format!("{done}\n{}{}", windows.unwrap_or_default(), left_out.collect::<String>())
}

/// Nodes whose Pods have no network, and why.
fn left_out(status: &NetworkStatus) -> impl Iterator<Item = (&str, String)> {
    status.nodes.iter().filter_map(|node| {
        let reason = match (&node.agent, &node.kubelet) {
            (AgentPod::OtherArchitecture, _) => {
                format!("the network plugin has no image for its architecture, {}", node.architecture)
            }
            (AgentPod::NotMeant, _) => "the network plugin is not meant for this node".to_owned(),
            (_, Kubelet::Lost) => "its kubelet does not respond; the network comes with it".to_owned(),
            _ => return None,
        };
        Some((node.name.as_str(), reason))
    })
}

/// The value of `--kubeconfig`, or else the file that kubectl would use.
fn kubeconfig(command: &Command<'_>) -> PathBuf {
    match command.invocation.flags.string(names::KUBECONFIG) {
        "" => find_kubeconfig(command.context.host, command.context.environment),
        path => path.into(),
    }
}

#[cfg(test)]
mod tests {
    use kubeadm::network::{Dns, Initialization, NodeStatus};

    use super::*;

    #[test]
    fn the_outcome_names_versions_and_nodes_without_a_network() {
        let node = |name: &str, kubelet, agent| NodeStatus {
            name: name.into(),
            architecture: "s390x".into(),
            kubelet,
            agent,
            initialization: Initialization::Done,
        };
        let nodes = vec![
            node("a", Kubelet::Ready, AgentPod::Ready),
            node("b", Kubelet::NotReady("no network".into()), AgentPod::OtherArchitecture),
            node("c", Kubelet::Lost, AgentPod::NotReady("x".into())),
        ];
        let status = NetworkStatus { plugin: None, nodes, dns: None };
        let change = Change::Updated { from: Some("v1".into()) };
        assert_eq!(
            sentences("Flannel v2", &change, &status, None),
            "The network was updated from v1 to Flannel v2.\n\
             b: the network plugin has no image for its architecture, s390x\n\
             c: its kubelet does not respond; the network comes with it\n"
        );
        let status = NetworkStatus { nodes: Vec::new(), ..status };
        assert_eq!(
            sentences("Flannel v1", &change, &status, Some("r/proxy:v1.37.0")),
            "The settings of Flannel v1 were updated.\n\
             For Windows nodes: VXLAN network 4096 at UDP port 4789, and r/proxy:v1.37.0.\n"
        );
    }

    #[test]
    fn coredns_is_named_only_if_the_cluster_has_it() {
        let text = |dns| {
            let status = NetworkStatus { plugin: None, nodes: Vec::new(), dns };
            sentences("Flannel", &Change::Installed, &status, None)
        };
        assert_eq!(text(None), "Flannel connects the Pods of this cluster.\n");
        let dns = Dns { is_available: true, ready: 2, wanted: 2, warning: None };
        assert!(text(Some(dns.clone())).ends_with(", and CoreDNS runs.\n"));
        assert_eq!(text(Some(Dns { ready: 0, wanted: 0, ..dns })), text(None));
    }

    #[test]
    fn an_image_for_windows_needs_the_flag_and_a_name() {
        let image = |is_wanted: bool, image: &str| {
            let request = windows_request(is_wanted, image).map_err(|failure| failure.diagnostic.message);
            request.map(|request| request.map(|request| request.kube_proxy_image))
        };
        assert_eq!(image(false, ""), Ok(None));
        assert_eq!(image(true, ""), Ok(Some(None)));
        assert_eq!(image(true, "r:5000/p:v1"), Ok(Some(Some("r:5000/p:v1".to_owned()))));
        assert_eq!(image(false, "p"), Err("--kube-proxy-image is only for Windows nodes".to_owned()));
        assert_eq!(
            image(true, "p 1"),
            Err("--kube-proxy-image \"p 1\" is not the name of an image".to_owned())
        );
    }
}
