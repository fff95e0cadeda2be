//! `network`: the Pod network of a cluster.

use cluster::api::schema::GoDuration;

use super::OURS;
use super::shared::{DRY_RUN, EVENT_OUTPUT, KUBECONFIG_SEARCHED, PRINT, YES};
use crate::cli::command::{Command, Positionals};
use crate::cli::flag::Flag;
use crate::cli::task::{Network, Task};

pub const NETWORK: Command =
    Command::group("network", "Install a Pod network, and check it", &[APPLY, STATUS]).offered(OURS);

/// `init --network`, which also does the work of `network apply`.
pub const NETWORK_OF_INIT: Flag = Flag::text(
    "network",
    "",
    "Pod network to install once the control plane runs: flannel, calico, cilium, a variant of these, or the path of a manifest; see \
     'network apply'. Without --pod-network-cidr, a free range is chosen.",
)
.offered(OURS);

const APPLY: Command = Command::run(
    Task::Network(Network::Apply),
    "apply {NETWORK[@VERSION] | FILE | URL}",
    "Install or update the Pod network of a cluster",
    &[
        &[
            DRY_RUN,
            Flag::switch("force", "Overwrite settings of the network that others have changed in the cluster."),
            Flag::text(
                "kube-proxy-image",
                "",
                "With --windows, the image of kube-proxy for Windows nodes. It must contain /kube-proxy/kube-proxy.exe. \
                 Default: the cluster's present one, or that of SIG Windows, in the cluster's version.",
            ),
            KUBECONFIG_SEARCHED,
            Flag::duration("timeout", GoDuration::from_secs(300), "Timeout for the network to work."),
            Flag::switch("windows", "Prepare Flannel and kube-proxy for Windows nodes."),
            YES,
        ],
        EVENT_OUTPUT,
    ],
)
.takes(Positionals::AtMost(1))
.long(
    r#"Installs a network plugin, or updates it: checks its manifest, gives it the Pod range of the cluster, applies it, and waits until
all nodes are Ready and CoreDNS runs. Refuses to install a second network.

NETWORK is one of:
  flannel                     VXLAN, without NetworkPolicies
  flannel-host-gw             routes instead of VXLAN, for nodes in one layer-2 network
  calico                      BGP and IP in IP; the manifest is downloaded
  calico-vxlan                VXLAN instead
  cilium                      VXLAN; in a cluster without kube-proxy, Cilium serves Services too
  cilium-without-kube-proxy   the same; with 'init --network', kube-proxy is left out

Without VERSION, the version is that of this host's bundle, or else the one that is built into this binary. A running network
keeps its variant. One that Helm or an operator manages is refused. Other plugins work with their manifests as well.

With --windows, Flannel uses VXLAN network 4096 at UDP port 4789 on all nodes, and Windows nodes get Flannel and kube-proxy. A
running Flannel restarts for that, so the command asks first. Later runs keep these settings, also without --windows.

With --dry-run, prints the manifest that would be applied."#,
)
.example(
    r#"  {program} network apply flannel
  {program} network apply flannel --windows
  {program} network apply cilium@v1.20.5
  {program} network apply calico.yaml

  # Change the manifest, and apply it
  {program} network apply flannel --dry-run > network.yaml
  {program} network apply network.yaml"#,
);

const STATUS: Command = Command::run(
    Task::Network(Network::Status),
    "status",
    "Show which Pod network a cluster has, and whether it works",
    &[
        &[
            KUBECONFIG_SEARCHED,
            Flag::duration("wait", GoDuration::from_secs(0), "Wait so long for the network to work."),
        ],
        PRINT,
    ],
)
.long("Shows the network plugin on each node, the Pod range and CoreDNS. On a node, it also sends packets through the Pod network to\nother nodes. Fails if a part is not ready, or if these packets do not arrive.");
