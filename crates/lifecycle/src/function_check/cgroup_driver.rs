//! Whether the kubelet and the container runtime use the same cgroup driver.
//!
//! A kubelet takes the driver from a runtime that reports one, but only when it starts. Its configuration then says nothing, so the
//! cgroup of the newest container is the evidence.

use std::path::Path;

use cri::{CgroupDriver, ContainerState, Detail, Runtime};
use host::Observe;
use kubeadm::observed::kubelet_settings::KubeletSettings;

use super::Function;
use super::FunctionOutcome::{self, Fails, Unknown, Works};

/// Returns `None` without a runtime, which the node's readiness shows, or if the runtime names no driver.
pub(super) async fn check(
    host: &dyn Observe,
    runtime: Option<&Runtime>,
    kubelet: &KubeletSettings,
) -> Option<(Function, FunctionOutcome)> {
    let (runtime, configured) = (runtime?, kubelet.cgroup_driver.unwrap_or(CgroupDriver::Cgroupfs));
    let (of_runtime, is_reported) = match driver_of(runtime).await {
        Ok(found) => found?,
        Err(error) => return Some((Function::CgroupDriver, Unknown(error.to_string()))),
    };
    if of_runtime == configured {
        return Some((Function::CgroupDriver, Works));
    }
    let in_use = of_pods(host, runtime).await.unwrap_or(if is_reported { of_runtime } else { configured });
    let (own, other) = (in_use.name(), of_runtime.name());
    Some(match kubelet.cgroup_driver {
        _ if in_use != of_runtime => (
            Function::CgroupDriver,
            Fails(format!("the kubelet uses {own}, and the container runtime {other}")),
        ),
        Some(unused) => (
            Function::CgroupSetting,
            Fails(format!("the kubelet has {}, but uses the runtime's {other}", unused.name())),
        ),
        None => (Function::CgroupDriver, Works),
    })
}

/// The runtime's driver, and whether the runtime reports it to kubelets.
async fn driver_of(runtime: &Runtime) -> Result<Option<(CgroupDriver, bool)>, cri::Error> {
    Ok(match runtime.runtime_config().await? {
        Some(config) => config.cgroup_driver.map(|driver| (driver, true)),
        None => runtime.status(Detail::Configuration).await?.cgroup_driver().map(|driver| (driver, false)),
    })
}

async fn of_pods(host: &dyn Observe, runtime: &Runtime) -> Option<CgroupDriver> {
    let running =
        runtime.containers().await.ok()?.into_iter().filter(|it| it.state == ContainerState::Running);
    let process = runtime.process_of(&running.max_by_key(|it| it.created)?.id).await.ok()??;
    named_by(&host.read_lossy(Path::new(&format!("/proc/{process}/cgroup"))).ok()??)
}

/// The driver with which the kubelet has named a Pod's cgroup.
fn named_by(cgroups: &str) -> Option<CgroupDriver> {
    let names = [("kubepods-", CgroupDriver::Systemd), ("kubepods/", CgroupDriver::Cgroupfs)];
    names.into_iter().find(|(name, _)| cgroups.contains(name)).map(|(_, driver)| driver)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_name_of_a_pods_cgroup_shows_the_driver_of_the_kubelet() {
        for (cgroup, expected) in [
            ("0::/kubepods.slice/kubepods-pod1.slice/cri-containerd-2.scope", Some(CgroupDriver::Systemd)),
            ("0::/system.slice/kubepods-burstable-pod1.slice:cri-containerd:2", Some(CgroupDriver::Systemd)),
            ("0::/kubepods/burstable/pod1/2", Some(CgroupDriver::Cgroupfs)),
            ("0::/k8s.io/2", None),
        ] {
            assert_eq!(named_by(cgroup), expected, "{cgroup}");
        }
    }
}
