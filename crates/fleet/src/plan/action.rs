//! The table of actions: what a step can do on a host, in which order, how widely at once, and how it passes the gate.

use std::fmt;

use serde::{Deserialize, Serialize};

use self::Gate::{Cluster, Exempt, Later, Node};
use self::Pace::{ControlPlaneFirst, ControlPlaneLast, OneByOne, Together, WorkerFirst};
use self::Pods::{Drains, KeepsPods};
use self::Recovery::{Advise, Cordon, RollBack};
use self::Restart::{
    Addons, ApiServer, ContainerRuntime, ControllerManager, CoreDns, EndpointProxy, Etcd, KubeProxy, Kubelet,
    PodNetwork, Scheduler, WholeHost,
};

/// How many hosts take an action at once. Ten workers go together, or `options.maxUnavailable` if they are drained.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Pace {
    /// All hosts go together.
    Together,
    /// One host goes after the other.
    OneByOne,
    /// One worker goes alone, then each control-plane node, and then the other workers together.
    WorkerFirst,
    /// Each control-plane node goes alone, so that no kubelet gets newer than an API server. One worker follows, and then the others.
    ControlPlaneFirst,
    /// The workers go together, and then each control-plane node alone.
    ControlPlaneLast,
}

/// Something that an action may restart: a part of its host, or the Pods of an add-on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Restart {
    /// The node's etcd member.
    Etcd,
    /// The node's API server.
    ApiServer,
    /// The node's controller manager.
    ControllerManager,
    /// The node's scheduler.
    Scheduler,
    /// The container runtime.
    ContainerRuntime,
    /// The kubelet.
    Kubelet,
    /// Kubewright's proxy to the API servers.
    EndpointProxy,
    /// The Pods of kube-proxy, on all nodes.
    KubeProxy,
    /// The Pods of CoreDNS.
    CoreDns,
    /// The Pods of the network plugin, on all nodes.
    PodNetwork,
    /// The Pods of other add-ons.
    Addons,
    /// The whole host.
    WholeHost,
}

/// The static Pods of a control-plane node.
pub(super) const CONTROL_PLANE: [Restart; 4] = [Etcd, ApiServer, ControllerManager, Scheduler];

impl Restart {
    /// Returns the name that is used in both text and JSON output.
    pub fn name(self) -> &'static str {
        match self {
            Etcd => "etcd",
            ApiServer => "kube-apiserver",
            ControllerManager => "kube-controller-manager",
            Scheduler => "kube-scheduler",
            ContainerRuntime => "containerd",
            Kubelet => "kubelet",
            EndpointProxy => "endpoint-proxy",
            KubeProxy => "kube-proxy",
            CoreDns => "coredns",
            PodNetwork => "pod-network",
            Addons => "add-ons",
            WholeHost => "host",
        }
    }
}

/// What happens to the Pods of the node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Pods {
    Drains,
    KeepsPods,
}

/// Which nodes must pass the gate after an action, and when.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Gate {
    /// The step's node, before its step counts as done.
    Node(Recovery),
    /// One node that stands for all, because the action changes objects of the cluster.
    Cluster(Recovery),
    /// The step's node, once the steps that it needs are done too, and before any node is drained or reset.
    Later(Recovery),
    /// None, for this reason.
    Exempt(&'static str),
}

impl Gate {
    pub(crate) fn recovery(self) -> Option<Recovery> {
        match self {
            Node(recovery) | Cluster(recovery) | Later(recovery) => Some(recovery),
            Exempt(_) => None,
        }
    }
}

/// What a run does if an action has made a node worse.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Recovery {
    /// It restores the former settings, and shows that the node works again.
    RollBack,
    /// It cordons the node, and gives this advice.
    Cordon(&'static str),
    /// It gives this advice. A cordon would not help, because the other nodes are no better off.
    Advise(&'static str),
}

const NO_NODE: &str = "the host is no node yet";
const NOT_IN_USE: &str = "nothing uses the result before a later step, which passes the gate";
const TIMERS: &str = "it changes only Kubewright's own timers and services";
const LEAVES: &str = "the node leaves the cluster";
const CHECKED_AT_END: &str = "its operation breaks the cluster midway, and checks all nodes at its end";

const RESTORE: &str = "if it cannot be repaired, replace it; only a restore rolls back an upgrade: docs/guides/etcd-backup-and-restore.md";
const FORMER_FILE: &str = "to roll back, apply the former version of the file";
const REMOVE: &str = "to remove it, give it state: absent";

struct Row {
    name: &'static str,
    description: &'static str,
    pace: Pace,
    restarts: &'static [Restart],
    pods: Pods,
    gate: Gate,
}

/// Declares [`Action`] and its rows together, so that no action can lack one.
macro_rules! actions {
    ($($(#[$doc:meta])+ $action:ident: $name:literal, $description:literal => $pace:expr, $restarts:expr, $pods:expr, $gate:expr;)+) => {
        /// What a step does on a host. The variants are declared in the order of execution.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        pub enum Action {
            $($(#[$doc])+ #[serde(rename = $name)] $action,)+
        }

        impl Action {
            #[cfg(test)]
            pub(crate) const ALL: &[Self] = &[$(Self::$action),+];

            fn row(self) -> Row {
                match self {
                    $(Self::$action => Row {
                        name: $name,
                        description: $description,
                        pace: $pace,
                        restarts: &$restarts,
                        pods: $pods,
                        gate: $gate,
                    },)+
                }
            }
        }
    };
}

// Action: name in JSON, description => pace, what may restart, whether it drains, gate.
actions! {
    /// Gives the node its address from the file, and lets it follow the others that move. No other step is planned with it.
    Readdress: "readdress", "switch to the new addresses" =>
        OneByOne, [Etcd, ApiServer, ControllerManager, Scheduler, Kubelet, KubeProxy], KeepsPods, Exempt(CHECKED_AT_END);
    /// Turns the local backups of a control-plane node off. It precedes the steps that would take a backup, or schedule them.
    StopLocalBackups: "stop-local-backups", "disable local backups" =>
        Together, [], KeepsPods, Exempt(TIMERS);
    /// Gives the host the HTTP proxy of the file. Installations and upgrades may need it.
    SetHttpProxy: "set-http-proxy", "set the HTTP proxy" =>
        WorkerFirst, [ContainerRuntime], KeepsPods, Node(RollBack);
    /// Installs programs and images from the bundle.
    Prepare: "prepare", "install Kubernetes from the bundle" =>
        Together, [], KeepsPods, Exempt(NO_NODE);
    /// Installs Kubernetes and containerd from packages.
    InstallPackages: "install-packages", "install Kubernetes from packages" =>
        Together, [], KeepsPods, Exempt(NO_NODE);
    /// Gives a host that is not a node yet the containerd of the file.
    InstallRuntime: "install-runtime", "install containerd" =>
        Together, [], KeepsPods, Exempt(NO_NODE);
    /// Loads the images of the next version. Pods on every node use them as soon as the first node is upgraded.
    LoadImages: "load-images", "load the images of the next version" =>
        Together, [], KeepsPods, Exempt(NOT_IN_USE);
    /// Downloads the packages and images of the next versions, on a node whose kubelet comes from a package.
    DownloadUpgrade: "download-upgrade", "download the packages and images of the upgrade" =>
        Together, [], KeepsPods, Exempt(NOT_IN_USE);
    /// Checks that the node can change to the containerd of the file.
    CheckRuntime: "check-runtime", "validate containerd's configuration against the new release" =>
        Together, [], KeepsPods, Exempt("it changes nothing");
    /// Uncordons a node that an interrupted run left cordoned. The drains of other nodes may need it.
    Uncordon: "uncordon", "uncordon the node, after an interrupted upgrade" =>
        Together, [], KeepsPods, Exempt("the node has passed the gate, or else the gate uncordons it for its check");
    /// Drains the node, and upgrades its containerd.
    UpgradeRuntime: "upgrade-runtime", "upgrade containerd" =>
        WorkerFirst, [Etcd, ApiServer, ControllerManager, Scheduler, ContainerRuntime, Kubelet], Drains, Node(Cordon("to roll back, remove containerdVersion from the file, and run there: kubewright node runtime rollback"));
    /// Upgrades the host's control plane, and the cluster-wide configuration, to the version in the file.
    UpgradeCluster: "upgrade-cluster", "upgrade the cluster" =>
        OneByOne, [Etcd, ApiServer, ControllerManager, Scheduler, Kubelet, KubeProxy, CoreDns], KeepsPods, Node(Advise(RESTORE));
    /// Upgrades the rest of the host's control plane, its kubelet and its container runtime.
    UpgradeNode: "upgrade-node", "upgrade the node" =>
        ControlPlaneFirst, [Etcd, ApiServer, ControllerManager, Scheduler, ContainerRuntime, Kubelet], Drains, Node(Cordon(RESTORE));
    /// Loads the images of a different bundle of the same version.
    AddImages: "add-images", "load the images of the bundle" =>
        Together, [], KeepsPods, Exempt(NOT_IN_USE);
    /// Drains the node, and installs the programs and images of a different bundle of the same version.
    ReplacePrograms: "replace-programs", "install the binaries from the bundle" =>
        WorkerFirst, [ContainerRuntime, Kubelet], Drains, Node(Cordon("to roll back, name the former bundle in the file, and apply it again"));
    /// Gives containerd the registries of the file.
    SetRegistries: "set-registries", "configure registries and mirrors" =>
        WorkerFirst, [ContainerRuntime], KeepsPods, Node(RollBack);
    /// Stores the files for the API server, which does not see them yet.
    PlaceFiles: "place-files", "copy the API server's files to the host" =>
        Together, [], KeepsPods, Exempt(NOT_IN_USE);
    /// Gives the host what the hardened settings need.
    Harden: "harden", "harden the host" =>
        Together, [], KeepsPods, Exempt(NOT_IN_USE);
    /// Stores the cluster-wide settings of the file in the cluster.
    ConfigureCluster: "configure-cluster", "update the cluster configuration" =>
        OneByOne, [KubeProxy, CoreDns], KeepsPods, Cluster(RollBack);
    /// Applies the cluster-wide settings on the node.
    ConfigureNode: "configure-node", "apply the new settings" =>
        WorkerFirst, [Etcd, ApiServer, ControllerManager, Scheduler, Kubelet], KeepsPods, Node(RollBack);
    /// Applies the patches of the file on the node.
    Patch: "patch", "apply the patches" =>
        WorkerFirst, [Etcd, ApiServer, ControllerManager, Scheduler, Kubelet, KubeProxy, CoreDns], KeepsPods, Node(RollBack);
    /// Restarts the kubelet with the arguments from the file.
    SetArguments: "set-arguments", "restart the kubelet with the new arguments" =>
        WorkerFirst, [Kubelet], KeepsPods, Node(RollBack);
    /// Starts or reconfigures the proxy to all API servers.
    StartProxy: "start-proxy", "start the proxy to the API servers" =>
        Together, [EndpointProxy], KeepsPods, Later(Advise(FORMER_FILE));
    /// Switches the node to the endpoint in the file.
    SwitchEndpoint: "switch-endpoint", "switch to the new control-plane endpoint" =>
        Together, [Kubelet, KubeProxy], KeepsPods, Later(Advise(FORMER_FILE));
    /// Creates the cluster, with this host as its first node.
    Init: "init", "create the cluster" =>
        OneByOne, [], KeepsPods, Later(Advise("if it cannot be repaired, start over: kubewright cluster reset FILE"));
    /// Checks that the host has the disk space for its part in a restore.
    CheckRoom: "check-room", "check the disk space for the restore" =>
        OneByOne, [], KeepsPods, Exempt(CHECKED_AT_END);
    /// Uploads the backup and its key.
    UploadBackup: "upload-backup", "upload the backup" =>
        OneByOne, [], KeepsPods, Exempt(CHECKED_AT_END);
    /// Makes the checks of a restore that do not need the etcd members to be stopped.
    VerifyBackup: "verify-backup", "decrypt and verify the backup" =>
        OneByOne, [], KeepsPods, Exempt(CHECKED_AT_END);
    /// Stops the host's etcd member of another cluster, and moves its data aside before the host is reset.
    SetAside: "set-aside", "stop the other cluster's etcd, and move its data aside" =>
        OneByOne, CONTROL_PLANE, KeepsPods, Exempt(CHECKED_AT_END);
    /// Lets a halted member and its control plane start again.
    Release: "release", "start etcd and the control plane again, with their former data" =>
        OneByOne, CONTROL_PLANE, KeepsPods, Exempt(CHECKED_AT_END);
    /// Starts the member that an interrupted run has restored, and waits for its control plane.
    Start: "start", "start etcd and the control plane, with the restored data" =>
        OneByOne, CONTROL_PLANE, KeepsPods, Exempt(CHECKED_AT_END);
    /// Stops the host's etcd member and control plane, before the data is replaced elsewhere.
    Halt: "halt", "stop etcd and the control plane" =>
        OneByOne, CONTROL_PLANE, KeepsPods, Exempt(CHECKED_AT_END);
    /// Replaces the data of the host's etcd member with a copy.
    Restore: "restore", "restore the backup, and move the current data aside" =>
        OneByOne, CONTROL_PLANE, KeepsPods, Exempt(CHECKED_AT_END);
    /// Makes a new etcd cluster of the host's member.
    Recover: "recover", "recover etcd from this member's data" =>
        OneByOne, CONTROL_PLANE, KeepsPods, Exempt(CHECKED_AT_END);
    /// Joins the host's etcd member to the restored cluster.
    Rejoin: "rejoin", "join the new etcd cluster, and move the current data aside" =>
        OneByOne, CONTROL_PLANE, KeepsPods, Exempt(CHECKED_AT_END);
    /// Brings the node together with a restored etcd.
    Reconcile: "reconcile", "reconcile the node with the restored data" =>
        OneByOne, CONTROL_PLANE, KeepsPods, Exempt(CHECKED_AT_END);
    /// Restores a copy on the empty host, and makes it the first control-plane node.
    Refound: "refound", "restore the backup, and become the first control-plane node" =>
        OneByOne, [], KeepsPods, Exempt(CHECKED_AT_END);
    /// Removes lost nodes from a restored cluster.
    ForgetLost: "forget-lost", "remove lost nodes" =>
        OneByOne, [], KeepsPods, Exempt(CHECKED_AT_END);
    /// Changes how resources are encrypted, on all control-plane nodes.
    Encrypt: "encrypt", "encrypt Secrets in etcd" =>
        OneByOne, [ApiServer], KeepsPods, Cluster(Advise(FORMER_FILE));
    /// Removes the node from the cluster only, because its machine is gone or has left in another way. It precedes the joins: etcd
    /// refuses a new member while another is down, and Calico a node with the address of another.
    Forget: "forget", "remove the node and any etcd member from the cluster; the host is not touched" =>
        OneByOne, [], KeepsPods, Exempt(LEAVES);
    /// Joins the host as a control-plane node. Each becomes an etcd member before the next one starts to join.
    JoinControlPlane: "join-control-plane", "join as a control-plane node" =>
        OneByOne, [], KeepsPods, Later(Cordon(REMOVE));
    /// Joins the host as a worker node.
    Join: "join", "join as a worker node" =>
        Together, [], KeepsPods, Later(Cordon(REMOVE));
    /// Applies the Pod network of the file to the cluster.
    ApplyNetwork: "apply-network", "apply the Pod network" =>
        OneByOne, [PodNetwork], KeepsPods, Cluster(RollBack);
    /// Sets the labels and taints from the file. It precedes the add-ons, which may need them.
    Mark: "mark", "set labels and taints" =>
        WorkerFirst, [], KeepsPods, Node(RollBack);
    /// Finishes a removal that was interrupted after the reset had begun. Its kubelet has stopped, so no drain would end.
    FinishRemoval: "finish-removal", "reset the host, and finish removing the node" =>
        OneByOne, [], KeepsPods, Exempt(LEAVES);
    /// Installs the timers that renew the node's certificates.
    RenewCertificates: "renew-certificates", "install timers that renew certificates and approve kubelet serving CSRs" =>
        Together, [], KeepsPods, Exempt(TIMERS);
    /// Removes the timers that renew the node's certificates.
    LeaveCertificates: "leave-certificates", "remove the certificate renewal timers" =>
        Together, [], KeepsPods, Exempt(TIMERS);
    /// Installs the timers that send copies away, once a copy has been read back.
    ScheduleBackups: "schedule-backups", "schedule remote backups" =>
        OneByOne, [], KeepsPods, Exempt(TIMERS);
    /// Gives a control-plane node the default schedule of local backups.
    StartLocalBackups: "start-local-backups", "schedule local backups" =>
        OneByOne, [], KeepsPods, Exempt(TIMERS);
    /// Enables and starts Kubewright's timers and services that somebody has stopped or disabled.
    StartUnits: "start-units", "enable and start timers and services" =>
        Together, [], KeepsPods, Exempt(TIMERS);
    /// Applies one entry of the field `manifests`, and waits for its objects.
    ApplyManifests: "apply-manifests", "apply manifests" =>
        OneByOne, [], KeepsPods, Cluster(Advise(FORMER_FILE));
    /// Removes what one entry of the field `manifests` no longer has.
    RemoveManifests: "remove-manifests", "remove manifests" =>
        OneByOne, [], KeepsPods, Cluster(Advise(FORMER_FILE));
    /// Gives the cluster's add-ons the sizes from the file.
    SizeAddons: "size-addons", "set the replicas and resources of add-ons" =>
        OneByOne, [KubeProxy, CoreDns, Addons], KeepsPods, Cluster(RollBack);
    /// Drains the node, resets the host and removes the node from the cluster.
    Remove: "remove", "drain, remove and reset the node" =>
        OneByOne, [], Drains, Exempt(LEAVES);
    /// Resets the host as part of deleting the whole cluster. Members leave etcd cleanly for as long as possible.
    Reset: "reset", "reset the host" =>
        ControlPlaneLast, [], KeepsPods, Exempt(LEAVES);
    /// Drains the node, installs the distribution's updates, and reboots it if needed.
    Maintain: "maintain", "drain and patch" =>
        WorkerFirst, [WholeHost], Drains, Node(Cordon("to roll back, downgrade the updated packages there, or undo your command"));
}

impl Action {
    /// Returns the name that is used in JSON output.
    pub fn name(self) -> &'static str {
        self.row().name
    }

    pub(crate) fn pace(self) -> Pace {
        self.row().pace
    }

    /// All that the action may restart. [`Plan::impact`](super::Plan::impact) narrows that for one step.
    pub fn restarts(self) -> &'static [Restart] {
        self.row().restarts
    }

    /// Whether the action drains its node.
    pub fn drains(self) -> bool {
        self.row().pods == Drains
    }

    pub(crate) fn gate(self) -> Gate {
        self.row().gate
    }

    /// Whether the action drains a node that stays in the cluster.
    pub(crate) fn drains_for_a_while(self) -> bool {
        self.drains() && self != Self::Remove
    }

    /// Whether the action turns a machine into a node.
    pub(crate) fn creates_node(self) -> bool {
        matches!(self, Self::Init | Self::JoinControlPlane | Self::Join)
    }

    /// Whether the host gets something from a bundle, unless it is upgraded by packages.
    pub(crate) fn needs_bundle(self) -> bool {
        matches!(
            self,
            Self::Prepare
                | Self::LoadImages
                | Self::UpgradeCluster
                | Self::UpgradeNode
                | Self::AddImages
                | Self::ReplacePrograms
        )
    }

    /// Whether the host gets the containerd of the file.
    pub fn needs_runtime(self) -> bool {
        matches!(self, Self::InstallRuntime | Self::CheckRuntime | Self::UpgradeRuntime)
    }

    /// Whether a failure on any host must keep the change away from all others.
    pub(crate) fn is_trial(self) -> bool {
        matches!(self, Self::SetHttpProxy | Self::DownloadUpgrade | Self::CheckRuntime | Self::UpgradeRuntime)
    }

    /// Whether the action is for `httpProxy`, `registries`, `files`, `hardened`, `encryption` or backups.
    pub fn is_of_feature(self) -> bool {
        matches!(
            self,
            Self::SetHttpProxy
                | Self::SetRegistries
                | Self::PlaceFiles
                | Self::Harden
                | Self::Encrypt
                | Self::ScheduleBackups
                | Self::StartLocalBackups
                | Self::StopLocalBackups
        )
    }
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.row().description)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_action_that_restarts_or_drains_passes_the_gate_unless_its_operation_checks_all_nodes() {
        for action in Action::ALL {
            let touches_node =
                !action.restarts().is_empty() || action.drains_for_a_while() || action.creates_node();
            if let Exempt(reason) = action.gate() {
                assert!(!reason.is_empty() && (!touches_node || reason == CHECKED_AT_END), "{action:?}");
            }
        }
    }

    #[test]
    fn a_change_that_is_checked_on_each_node_reaches_one_node_first() {
        let is_too_wide = |action: &&Action| {
            matches!((action.gate(), action.pace()), (Node(_), Together | ControlPlaneLast))
        };
        assert_eq!(Action::ALL.iter().find(is_too_wide), None);
    }
}
