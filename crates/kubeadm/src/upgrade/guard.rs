//! The upgrade guard: a systemd service that exists only while an upgrade is running.
//!
//! The guard waits for the upgrade's lock, which the kernel releases however the process ends. After a power loss, the
//! guard starts at boot. It then rolls the upgrade back or finishes it: see [`super::interrupted`].

use std::path::{Path, PathBuf};

use host::service::{ServiceAction, ServiceManager};
use host::{HostError, Observe};

use super::given;
use crate::actions::unit::{self, Unit, Variables};
use crate::context::lock::Holder;
use crate::observed::service;
use crate::situation::{Operation, Permit};
use crate::{Context, Difference, Environment};

const UNIT: &str = "kubewright-upgrade.service";

/// Removes the service on drop. An upgrade that returns, with success or not, has reported its result and needs no guard.
#[must_use]
pub(super) struct Guard<'a> {
    context: Context<'a>,
}

/// Takes the host lock for a user's command. If the guard holds the lock, it is stopped: the user's decision has priority.
pub(super) async fn take_over(context: Context<'_>, operation: Operation) -> Result<Permit, HostError> {
    match Permit::take(context, operation).await {
        Err(HostError::Locked { holder, .. })
            if Holder::parse(&holder)
                .is_some_and(|holder| holder.operation == Operation::UpgradeSettle.row().command) =>
        {
            context.host.service(ServiceAction::Stop, UNIT)?;
            Permit::take(context, operation).await
        }
        taken => taken,
    }
}

/// Whether this process is the guard.
pub(super) fn is_self(host: &dyn Observe) -> bool {
    service::is_self(host, UNIT)
}

/// Installs and starts the guard for this process, with copies of the configuration file and the patches. There is no guard
/// under the name `kubeadm`, or without systemd.
pub(super) fn post<'a>(
    context: Context<'a>,
    config: Option<&Path>,
    patches: Option<&str>,
) -> Result<Option<Guard<'a>>, HostError> {
    let host = context.host;
    let is_systemd = host.service_manager() == Some(ServiceManager::Systemd);
    if !context.does(Difference::GuardsUpgrades) || !is_systemd || is_self(host) {
        return Ok(None);
    }
    host.create_directories(context.state_directory, 0o700)?;
    given::keep(context, config, patches)?;
    // A resumed upgrade may have to download packages through the same proxy.
    let environment = environment_file(context);
    variables(context.environment).save(host, &environment)?;
    let program = unit::install_program(host)?;
    // Paths on the command line may be relative to the working directory.
    let directory = host.read_link(Path::new("/proc/self/cwd"))?;
    let guard = Guard { context };
    unit::start_service(host, UNIT, service(&program, &directory, &environment))?;
    Ok(Some(guard))
}

fn service(program: &Path, directory: &Path, environment: &Path) -> Unit {
    Unit::new("Rolls back or finishes an interrupted upgrade")
        .set("After", "containerd.service crio.service kubelet.service")
        .set("StartLimitIntervalSec", 600)
        .set("StartLimitBurst", 10)
        .section("Service")
        .path("WorkingDirectory", directory)
        .path("EnvironmentFile", environment)
        .runs(program, &["upgrade", "settle"])
        .set("Restart", "on-failure")
        .set("RestartSec", 10)
}

fn environment_file(context: Context<'_>) -> PathBuf {
    context.state_directory.join("upgrade.env")
}

/// The proxy variables and `KUBECONFIG`.
fn variables(environment: &Environment) -> Variables {
    let kubeconfig = environment.kubeconfig.iter().map(|value| ("KUBECONFIG".to_owned(), value.clone()));
    environment.proxies.iter().cloned().chain(kubeconfig).collect()
}

/// Removes the service. The guard can call this itself: its process keeps running until it exits.
pub(crate) fn remove(context: Context<'_>) -> Result<(), HostError> {
    let host = context.host;
    host.remove_file(&environment_file(context))?;
    given::forget(context)?;
    unit::remove_service(host, UNIT)?;
    unit::forget_program(host)
}

impl Drop for Guard<'_> {
    fn drop(&mut self) {
        // Errors are harmless: a leftover service finds nothing to do, and removes itself.
        let stopped = self.context.host.service(ServiceAction::Stop, UNIT);
        let _ = stopped.and_then(|()| remove(self.context));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_process_belongs_to_the_unit_whose_cgroup_it_is_in() {
        let check =
            |cgroups: &str, expected| assert_eq!(service::is_of_unit(cgroups, UNIT), expected, "{cgroups}");
        check("0::/system.slice/kubewright-upgrade.service\n", true);
        check("3:cpu,cpuacct:/system.slice/kubewright-upgrade.service\n0::/\n", true);
        check("0::/system.slice/my-kubewright-upgrade.service-test.scope\n", false);
    }
}
