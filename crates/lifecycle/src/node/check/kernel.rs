//! The kernel and its settings: cgroups, modules, parameters, swap, SELinux.

use std::path::Path;

use cluster::artifacts::layout::SELINUX_ENFORCE;
use host::{HostError, Observe};
use kubeadm::preflight::check::KubeletOf;
use kubeadm::preflight::{Check, Hierarchy, hierarchy};

use super::{CheckResult, Fact, HostReadiness, Look, Remark};
use crate::node::prepare::parameters::{self, Parameter};
use crate::node::prepare::{facts, swap};

pub(super) fn facts(look: &Look<'_>) -> Result<Vec<Fact>, HostError> {
    let host = look.host;
    // The kubelet's version decides which cgroup versions work. On an existing node, the kubelet is already configured
    // to accept the host's.
    let is_asked = look.has_program("kubelet") && !look.is_node;
    let kubelet = if is_asked { KubeletOf::Now } else { KubeletOf::Nobody };
    let release = host.facts()?.kernel_release;
    let cgroups = match hierarchy(host) {
        Ok(Hierarchy::V1) => CheckResult::Text("v1".into()),
        Ok(Hierarchy::V2(_)) => CheckResult::Text("v2".into()),
        Err(_) => CheckResult::Unknown,
    };
    let missing = facts::missing_modules(host)?;
    let loaded = facts::MODULES.iter().map(|(name, _)| *name).filter(|name| !missing.contains(name));
    let has_ipv6 = parameters::has_ipv6_address(host);
    let wrong = parameters::wrong(host, has_ipv6)?;
    let modules = missing.iter().map(|name| to_prepare(format!("the module {name} is not loaded")));
    let has_to_be = |Parameter { name, value }: &Parameter| to_prepare(format!("{name} has to be {value}"));
    let right =
        parameters::needed(host, has_ipv6)?.into_iter().filter(|parameter| !wrong.contains(parameter));
    Ok(vec![
        Fact::new("kernel", CheckResult::Text(release.trim().to_owned()))
            .with(look.find(&[Check::System { kubelet }])),
        Fact::new("cgroups", cgroups),
        Fact::new("kernel-modules", CheckResult::texts(loaded)).with(modules),
        Fact::new(
            "kernel-parameters",
            CheckResult::texts(right.map(|it| format!("{}={}", it.name, it.value))),
        )
        .with(wrong.iter().map(has_to_be)),
        swap_space(look)?,
        selinux(host)?,
    ])
}

fn to_prepare(message: String) -> Remark {
    Remark::new(HostReadiness::Prepare, message)
}

fn swap_space(look: &Look<'_>) -> Result<Fact, HostError> {
    let used = swap::in_use(look.host)?;
    let in_use = look.find(&[Check::Swap]).into_iter().map(Remark::prepared);
    let at_boot = swap::at_boot(look.host)?.into_iter();
    let at_boot = at_boot.map(|it| to_prepare(format!("{} turns swap on at boot", it.source)));
    let found = CheckResult::texts(used.iter().map(|space| space.display()));
    Ok(Fact::new("swap", found).with(in_use).with(at_boot))
}

/// Reports the SELinux mode. In enforcing mode, a container's access to files depends on their labels.
fn selinux(host: &dyn Observe) -> Result<Fact, HostError> {
    let mode = match host.read(Path::new(SELINUX_ENFORCE))?.as_deref().map(<[u8]>::trim_ascii) {
        None => "disabled",
        Some(b"1") => "enforcing",
        Some(_) => "permissive",
    };
    let remark = (mode == "enforcing").then(|| {
        let message = "containers can read files of the host only if these have the right labels";
        Remark::new(HostReadiness::Note, message)
            .fixed_by("install the package container-selinux; or only log violations: kubewright node prepare --selinux permissive")
    });
    Ok(Fact::new("selinux", CheckResult::Text(mode.into())).with(remark))
}
