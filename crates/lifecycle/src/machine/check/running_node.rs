//! The checks that still make sense on a running node, for `doctor`.
//!
//! Each finds something that works now, but fails after a boot, a restart or an update of the system. Checks that would stay
//! after their advice was followed, such as that for an active firewall, are left out. So is the verification of the kernel,
//! which may load a module.

use std::path::Path;

use cluster::release::Release;
use host::{HostError, Observe};
use kubeadm::CalledAs;
use kubeadm::observed::{containerd, packages};
use kubeadm::preflight::runtime::RuntimeAnswers;
use kubeadm::preflight::{self, IgnoredChecks, View, checks};

use super::{HostReadiness, Remark, kernel, machine, software};
use crate::machine::prepare::parameters::{self, Parameter};

/// The bridge of Flannel and of the plugin `bridge`. Other Pod networks need no parameters for bridges.
const POD_BRIDGE: &str = "/sys/class/net/cni0";

/// What decides which checks apply to a node.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RunningNode {
    /// Whether its Pods and Services use IPv6.
    pub has_ipv6: bool,
    /// Whether its kubelet calls containerd.
    pub uses_containerd: bool,
}

impl RunningNode {
    /// The subject of each check, with its remarks or with the reason why it could not be made.
    pub fn check(self, host: &dyn Observe) -> [(&'static str, Result<Vec<Remark>, HostError>); 6] {
        let unheld = |installed: Vec<packages::Installed>| Vec::from_iter(software::unheld(host, &installed));
        [
            ("the kernel parameters", self.kernel_parameters(host)),
            ("the SELinux policy", kernel::confinement(host).map(Vec::from_iter)),
            ("the clock", Ok(machine::clock(host).remarks)),
            ("the programs that the kubelet needs", Ok(programs(host))),
            ("the Kubernetes packages", packages::kubernetes(host).map(unheld)),
            ("containerd", Ok(self.containerd(host))),
        ]
    }

    /// `doctor` has a rule of its own for the present value of forwarding, because that is an error.
    fn kernel_parameters(self, host: &dyn Observe) -> Result<Vec<Remark>, HostError> {
        let has_bridge = host.info(Path::new(POD_BRIDGE))?.is_some();
        let wrong = parameters::wrong(host, self.has_ipv6)?;
        let now = wrong.iter().filter(|parameter| has_bridge && parameter.is_of_bridges());
        Ok(now.map(kernel::wrong_parameter).chain(self.parameters_at_boot(host)?).collect())
    }

    fn parameters_at_boot(self, host: &dyn Observe) -> Result<Vec<Remark>, HostError> {
        let has_bridge = host.info(Path::new(POD_BRIDGE))?.is_some();
        let applies = |parameter: &Parameter| has_bridge || !parameter.is_of_bridges();
        let needed = Vec::from_iter(parameters::needed(host, self.has_ipv6)?.into_iter().filter(applies));
        Ok(kernel::after_boot(host, &needed))
    }

    /// The kernel parameters to which a file gives a wrong value at boot.
    pub fn wrong_at_boot(self, host: &dyn Observe) -> Result<Vec<Remark>, HostError> {
        Ok(self
            .parameters_at_boot(host)?
            .into_iter()
            .filter(|it| it.verdict != HostReadiness::Note)
            .collect())
    }

    fn containerd(self, host: &dyn Observe) -> Vec<Remark> {
        if !self.uses_containerd {
            return Vec::new();
        }
        let Some((_, version)) = containerd::installed(host) else { return Vec::new() };
        let outdated = software::outdated(containerd::NAME, &version.to_string());
        software::unfit_settings(host, true).map(|(remark, _)| remark).into_iter().chain(outdated).collect()
    }
}

fn programs(host: &dyn Observe) -> Vec<Remark> {
    let runtime = RuntimeAnswers::unasked();
    let mut view = View::new(host, &runtime);
    view.called_as = CalledAs::Kubewright;
    let report = preflight::run(&checks::programs(Release::newest()), &view, &IgnoredChecks::default());
    report.findings.into_iter().map(Remark::of).collect()
}
