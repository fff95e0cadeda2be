//! The parts of the verdict on a node, and how much each counts after a change.

use serde::{Deserialize, Serialize};

/// Something that users need of a node, in the order in which to investigate.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub enum Function {
    /// The kubelet and the container runtime use the same cgroup driver.
    CgroupDriver,
    /// The Node is `Ready`, and its kubelet and container runtime confirm that.
    NodeReady,
    /// The node's etcd member responds, and follows a leader.
    EtcdMember,
    /// The node's Pod network hands out the addresses of its Node.
    PodRange,
    /// The node reaches a Service at its cluster address.
    Service,
    /// Cluster DNS resolves a name for the node.
    Dns,
    /// The admission webhooks for Pods respond.
    Webhooks,
    /// A new Pod starts on the node. On a control-plane node, the scheduler places that Pod.
    PodStart,
    /// That Pod reaches a new Service.
    PodService,
    /// That Pod resolves the name of the new Service.
    PodDns,
    /// The API server reads that Pod's log.
    PodLog,
    /// The DaemonSet `NAMESPACE/NAME` has a ready Pod on the node.
    DaemonSet(String),
    /// The container runtime resolves an image of this registry.
    Registry(String),
    /// No swap keeps the kubelet from starting again.
    Swap,
    /// No swap comes back at boot, or the kubelet allows it.
    SwapAtBoot,
    /// The kernel parameters that Pods need survive a boot.
    ParametersAtBoot,
    /// The kubelet starts at boot.
    KubeletAtBoot,
    /// The container runtime starts at boot.
    RuntimeAtBoot,
    /// etcd keeps its quorum while the node's member is stopped, or has never been able to.
    Quorum,
    /// The kubelet is configured for the cgroup driver that it takes from the container runtime.
    CgroupSetting,
    /// The node's Pod of the DaemonSet `NAMESPACE/NAME` has the present template.
    CurrentPod(String),
    /// The node has passed a check since its last change.
    Checked,
}

/// What the failure of a function means after a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FunctionWeight {
    /// It is an error, unless the function failed before.
    Required,
    /// It is an error only if the function worked before.
    Kept,
    /// The same, but it shows only at a restart or boot. Waiting does not help, and one host says nothing about another.
    Latent,
    /// It is never the fault of the change.
    Informative,
}

/// The names in requests and in the annotation of a Node.
const NAMES: [(Function, &str); 19] = [
    (Function::CgroupDriver, "CgroupDriver"),
    (Function::NodeReady, "NodeReady"),
    (Function::EtcdMember, "EtcdMember"),
    (Function::PodRange, "PodRange"),
    (Function::Service, "Service"),
    (Function::Dns, "Dns"),
    (Function::Webhooks, "Webhooks"),
    (Function::PodStart, "PodStart"),
    (Function::PodService, "PodService"),
    (Function::PodDns, "PodDns"),
    (Function::PodLog, "PodLog"),
    (Function::Swap, "Swap"),
    (Function::SwapAtBoot, "SwapAtBoot"),
    (Function::ParametersAtBoot, "ParametersAtBoot"),
    (Function::KubeletAtBoot, "KubeletAtBoot"),
    (Function::RuntimeAtBoot, "RuntimeAtBoot"),
    (Function::Quorum, "Quorum"),
    (Function::CgroupSetting, "CgroupSetting"),
    (Function::Checked, "Checked"),
];

impl Function {
    pub(super) fn weight(&self) -> FunctionWeight {
        match self {
            Self::PodRange
            | Self::Service
            | Self::Dns
            | Self::Webhooks
            | Self::PodStart
            | Self::PodService
            | Self::PodDns
            | Self::PodLog => FunctionWeight::Required,
            Self::CgroupDriver
            | Self::NodeReady
            | Self::EtcdMember
            | Self::DaemonSet(_)
            | Self::Registry(_) => FunctionWeight::Kept,
            Self::Swap
            | Self::SwapAtBoot
            | Self::ParametersAtBoot
            | Self::KubeletAtBoot
            | Self::RuntimeAtBoot => FunctionWeight::Latent,
            Self::Quorum | Self::CgroupSetting | Self::CurrentPod(_) | Self::Checked => {
                FunctionWeight::Informative
            }
        }
    }

    /// Whether a node on which this function fails counts as broken. Other failures are only shown.
    pub fn is_vital(&self) -> bool {
        self.weight() == FunctionWeight::Required
            || matches!(self, Self::CgroupDriver | Self::NodeReady | Self::EtcdMember | Self::Checked)
    }

    /// The clause that is true if the function works, and the one that is true if it fails.
    fn clauses(&self) -> (&'static str, &'static str) {
        match self {
            Self::CgroupDriver => (
                "the cgroup drivers agree",
                "the kubelet and the container runtime use different cgroup drivers",
            ),
            Self::CgroupSetting => (
                "the kubelet uses the cgroup driver of its configuration",
                "the kubelet and the container runtime are configured for different cgroup drivers",
            ),
            Self::NodeReady => ("the node is Ready", "the node is not Ready"),
            Self::EtcdMember => ("the etcd member is healthy", "the etcd member is not healthy"),
            Self::PodRange => ("the Pod network fits the Node", "the Pod network does not fit the Node"),
            Self::Service => ("the node reaches Services", "the node does not reach Services"),
            Self::Dns => ("cluster DNS resolves names", "cluster DNS does not resolve names"),
            Self::Webhooks => ("admission webhooks respond", "the API server fails to admit Pods"),
            Self::PodStart => ("a new Pod starts", "a new Pod does not start"),
            Self::PodService => ("a Pod reaches a new Service", "a Pod does not reach a new Service"),
            Self::PodDns => {
                ("a Pod resolves the name of a Service", "a Pod cannot resolve the name of a Service")
            }
            Self::PodLog => ("`kubectl logs` works", "`kubectl logs` does not work"),
            Self::DaemonSet(_) => ("the DaemonSet NAME is ready", "the DaemonSet NAME is not ready"),
            Self::Registry(_) => ("images of NAME can be pulled", "images of NAME cannot be pulled"),
            Self::Swap => ("swap is off", "the kubelet would not start again"),
            Self::SwapAtBoot => {
                ("swap stays off at boot", "swap would keep the kubelet from starting after a boot")
            }
            Self::ParametersAtBoot => {
                ("the kernel parameters survive a boot", "Pods would have no network after a boot")
            }
            Self::KubeletAtBoot => ("the kubelet starts at boot", "the kubelet would not start at boot"),
            Self::RuntimeAtBoot => {
                ("the container runtime starts at boot", "the container runtime would not start at boot")
            }
            Self::Quorum => ("the etcd member may stop", "the etcd member must not stop"),
            Self::CurrentPod(_) => {
                ("the Pod of the DaemonSet NAME is current", "the Pod of the DaemonSet NAME is not current")
            }
            Self::Checked => (
                "the node has passed the smoke test",
                "the node has not passed the smoke test since its last change",
            ),
        }
    }

    fn with_name(&self, clause: &str) -> String {
        match self {
            Self::DaemonSet(name) | Self::Registry(name) | Self::CurrentPod(name) => {
                clause.replace("NAME", name)
            }
            _ => clause.into(),
        }
    }

    /// Says that the function works.
    pub(super) fn success(&self) -> String {
        self.with_name(self.clauses().0)
    }

    /// Says that the function fails.
    pub fn failure(&self) -> String {
        self.with_name(self.clauses().1)
    }
}

impl From<Function> for String {
    fn from(function: Function) -> Self {
        match function {
            Function::DaemonSet(name) => format!("DaemonSet:{name}"),
            Function::Registry(name) => format!("Registry:{name}"),
            Function::CurrentPod(name) => format!("CurrentPod:{name}"),
            plain => NAMES.iter().filter(|(known, _)| *known == plain).map(|(_, name)| *name).collect(),
        }
    }
}

impl TryFrom<String> for Function {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        match text.split_once(':') {
            Some(("DaemonSet", name)) => Ok(Self::DaemonSet(name.into())),
            Some(("Registry", name)) => Ok(Self::Registry(name.into())),
            Some(("CurrentPod", name)) => Ok(Self::CurrentPod(name.into())),
            _ => {
                let known = NAMES.into_iter().find(|(_, name)| *name == text);
                known.map(|(function, _)| function).ok_or_else(|| format!("unknown function {text}"))
            }
        }
    }
}
