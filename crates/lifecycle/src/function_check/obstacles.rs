//! What the verdict on a node rules out: stopping something that is known not to come back.

use host::{Code, Observe};
use kubeadm::observed::kubelet_settings::KubeletSettings;

use super::{Function, FunctionOutcome, FunctionReport, cgroup_driver, next_start, probes, quorum};

/// An error names at most this many obstacles.
const MAX_NAMED_OBSTACLES: usize = 10;

/// What a step does to a node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct NodeInterruption {
    /// The host reboots, or may have to.
    pub reboots: bool,
    /// The kubelet or the container runtime restarts.
    pub restarts_services: bool,
    /// The node's etcd member stops, if it has one.
    pub stops_etcd: bool,
}

/// A reason not to interrupt a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeObstacle {
    /// The part of the verdict that fails.
    pub function: Function,
    /// What would go wrong, with the evidence.
    pub message: String,
}

impl Function {
    /// The name for `ignorePreflightErrors`, if the failure of this function can refuse a step and may be ignored.
    pub fn check_name(&self) -> Option<&'static str> {
        match self {
            Self::CgroupDriver => Some("CgroupDriver"),
            Self::Swap => Some("Swap"),
            Self::SwapAtBoot | Self::ParametersAtBoot | Self::KubeletAtBoot | Self::RuntimeAtBoot => {
                Some("NextBoot")
            }
            _ => None,
        }
    }

    /// What to do if this function fails.
    pub fn advice(&self) -> &'static str {
        match self {
            Self::CgroupDriver | Self::CgroupSetting => {
                "give the container runtime the kubelet's cgroup driver, and restart it; for containerd, that is SystemdCgroup in /etc/containerd/config.toml"
            }
            Self::Swap => "turn swap off on the node: swapoff -a",
            Self::SwapAtBoot => {
                "add the option noauto to the swap entries in /etc/fstab, and disable whatever else turns swap on"
            }
            Self::ParametersAtBoot => "remove the line with that kernel parameter from its file",
            Self::KubeletAtBoot => "enable it on the node: systemctl enable kubelet",
            Self::RuntimeAtBoot => "enable that service on the node with `systemctl enable`",
            Self::Quorum => "start the other etcd members first; to see their state: kubewright etcd status",
            Self::DaemonSet(_) | Self::CurrentPod(_) => {
                "see the Pods of the DaemonSet: kubectl get pods --all-namespaces --output wide"
            }
            Self::Checked => "repeat the smoke test: kubewright cluster apply FILE",
            _ => "find the cause on the node: kubewright doctor",
        }
    }
}

impl NodeObstacle {
    /// The code, the reason and the help of the error for obstacles on named nodes. Returns `None` if there are none.
    pub fn refusal(obstacles: &[(&str, Self)]) -> Option<(Code, String, String)> {
        let (mut reasons, mut advice) = (Vec::new(), Vec::new());
        for (node, Self { function, message }) in obstacles {
            let reason = format!("on {node}, {message}");
            if !reasons.contains(&reason) {
                reasons.push(reason);
            }
            if !advice.contains(&function.advice()) {
                advice.push(function.advice());
            }
        }
        let more = reasons.len().saturating_sub(MAX_NAMED_OBSTACLES);
        reasons.truncate(MAX_NAMED_OBSTACLES);
        reasons.extend((more > 0).then(|| format!("and {more} more")));
        let is_of_quorum = obstacles.iter().any(|(_, it)| it.function == Function::Quorum);
        let code = if is_of_quorum { Code("etcd.member-down") } else { Code("node.would-not-return") };
        (!obstacles.is_empty()).then(|| (code, reasons.join("; "), advice.join("\n")))
    }
}

impl FunctionReport {
    /// The part of this machine's verdict that [`Self::obstacles`] needs. It works without an API server.
    pub async fn of_this_host(host: &dyn Observe) -> Self {
        let kubelet = KubeletSettings::observe(host);
        let runtime = probes::connect(host, &kubelet).await;
        let driver = cgroup_driver::check(host, runtime.as_ref().ok(), &kubelet).await;
        next_start::observe(host, &kubelet)
            .into_iter()
            .chain(driver)
            .chain(quorum::observe(host).await)
            .collect()
    }

    /// The failures that rule out an interruption. No other failure refuses anything.
    pub fn obstacles(&self, interruption: NodeInterruption) -> Vec<NodeObstacle> {
        let NodeInterruption { reboots, restarts_services, stops_etcd } = interruption;
        let obstacle = |(function, outcome): (&Function, &FunctionOutcome)| {
            let applies = match function {
                Function::CgroupDriver => reboots || restarts_services,
                Function::Swap => restarts_services,
                Function::SwapAtBoot
                | Function::ParametersAtBoot
                | Function::KubeletAtBoot
                | Function::RuntimeAtBoot => reboots,
                Function::Quorum => stops_etcd,
                _ => false,
            };
            let message = outcome
                .sentence(function)
                .filter(|_| applies && matches!(outcome, FunctionOutcome::Fails(_)))?;
            Some(NodeObstacle { function: function.clone(), message })
        };
        self.iter().filter_map(obstacle).collect()
    }
}
