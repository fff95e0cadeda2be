//! Service managers, and the closed list of read-only commands.
//!
//! Corresponds to upstream `cmd/kubeadm/app/util/initsystem`.

use std::path::Path;

use crate::commands::Invocation;
use crate::packages::dnf_upgrade;
use crate::packet_filter::PacketFilter;
use crate::windows::ServiceState;
use crate::{HostError, Observe};

/// The init system that starts and stops services.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ServiceManager {
    Systemd,
    OpenRc,
}

/// What can be done to a service.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ServiceAction {
    /// Starts the service, after reloading its unit files if they have changed.
    Start,
    Stop,
    /// Restarts the service, after reloading its unit files if they have changed.
    Restart,
    /// Makes the running service reload its configuration.
    Reload,
}

/// Commands that change nothing. Preflight checks can run these and no others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Query<'a> {
    /// Whether the service exists.
    ServiceExists(&'a str),
    /// Whether the service starts at boot.
    ServiceEnabled(&'a str),
    /// Whether the service manager has loaded the current unit files of the service.
    ServiceFiles(&'a str),
    /// Whether the service is running.
    ServiceActive(&'a str),
    /// The unit files, the command, the environment and the main process of the service.
    ServiceUnit(&'a str),
    /// What a restart of the systemd unit would do, and which other units it would restart.
    ServiceRestart(&'a str),
    /// The recent log lines of the service.
    Journal(&'a str),
    /// The last lines that the journal has with this `SyslogIdentifier`.
    Printed(&'a str),
    /// `kubelet --version`.
    KubeletVersion,
    /// What the program at this path prints for `--version`.
    ProgramVersion(&'a Path),
    /// The version of the `etcdutl` at this path, which knows no `--version`.
    EtcdUtilityVersion(&'a Path),
    /// The settings that this containerd makes of a file and its imports, or of its default file.
    ContainerdSettings { program: &'a Path, config: Option<&'a Path> },
    /// The number of containers that a restart of Docker Engine would stop.
    DockerContainersAtRisk,
    /// The URLs of the repositories that apt reads, one per line.
    AptSources,
    /// The updates that dnf would install, from the index that it has. The status is 100 if there are any.
    DnfUpdates,
    /// What `dnf upgrade` would do with these arguments. It is declined, so the status is 1 unless there is nothing to do.
    DnfUpgradeTrial(&'a [String]),
    /// The version of `kubectl`, as JSON.
    KubectlVersion,
    /// Whether the clock is synchronized with a time server.
    ClockSynchronized,
    /// The name and version of these rpm packages, one per line. An empty list means all packages.
    RpmPackages(&'a [&'a str]),
    /// Succeeds if an rpm package owns this file.
    RpmOwner(&'a Path),
    /// The rules of a packet filter.
    Rules(PacketFilter),
    /// `modprobe configs` makes `/proc/config.gz` readable on some kernels.
    KernelConfigModule,
    /// `modprobe -r configs` unloads that module again.
    KernelConfigModuleAway,
}

impl Query<'_> {
    /// The command that answers this question on a host.
    pub(crate) fn invocation(self, host: &dyn Observe) -> Result<Invocation, HostError> {
        Ok(match self {
            Self::KubeletVersion => Invocation::new("kubelet", &["--version"]),
            Self::ProgramVersion(program) => Invocation::new(&program.to_string_lossy(), &["--version"]),
            Self::EtcdUtilityVersion(program) => Invocation::new(&program.to_string_lossy(), &["version"]),
            Self::ContainerdSettings { program, config } => {
                let config = config.map(|path| format!("--config={}", path.display()));
                Invocation::new(
                    &program.to_string_lossy(),
                    &[config.as_deref().as_slice(), &["config", "dump"]].concat(),
                )
            }
            Self::DockerContainersAtRisk => Invocation::new(
                "docker",
                &["info", "--format", "{{if .LiveRestoreEnabled}}0{{else}}{{.ContainersRunning}}{{end}}"],
            ),
            Self::AptSources => {
                Invocation::new("apt-get", &["indextargets", "--no-release-info", "--format", "$(REPO_URI)"])
            }
            Self::DnfUpdates => Invocation::new("dnf", &["--quiet", "--cacheonly", "check-update"]),
            Self::DnfUpgradeTrial(words) => dnf_upgrade(&["--cacheonly", "--assumeno"], words),
            Self::KubectlVersion => Invocation::new("kubectl", &["version", "--client", "--output=json"]),
            Self::ClockSynchronized => {
                Invocation::new("timedatectl", &["show", "--property=NTPSynchronized", "--value"])
            }
            Self::RpmPackages(names) => {
                let question = ["--query", "--queryformat", "%{NAME}\t%{VERSION}\n"];
                let names = if names.is_empty() { &["--all"] } else { names };
                Invocation::new("rpm", &[&question, names].concat())
            }
            Self::RpmOwner(path) => Invocation::new("rpm", &["--query", "--file", &path.to_string_lossy()]),
            Self::Rules(filter) => filter.list(),
            Self::KernelConfigModule => Invocation::new("modprobe", &["configs"]),
            Self::KernelConfigModuleAway => Invocation::new("modprobe", &["-r", "configs"]),
            _ => host
                .service_manager()
                .and_then(|manager| manager.query(self))
                .ok_or(HostError::NoServiceManager)?,
        })
    }
}

impl ServiceManager {
    /// The command that makes a service start at boot, for people to copy.
    pub fn enable_command(self, service: &str) -> String {
        match self {
            Self::Systemd => format!("systemctl enable {service}.service"),
            Self::OpenRc => format!("rc-update add {service} default"),
        }
    }

    /// The command that performs an action.
    pub fn action(self, action: ServiceAction, service: &str) -> Invocation {
        let verb = match action {
            ServiceAction::Start => "start",
            ServiceAction::Stop => "stop",
            ServiceAction::Restart => "restart",
            ServiceAction::Reload => "reload",
        };
        match self {
            Self::Systemd => Invocation::new("systemctl", &[verb, service]),
            Self::OpenRc => Invocation::new("rc-service", &[service, verb]),
        }
    }

    /// The command that reloads all unit files; `None` if the service manager does not need one.
    pub fn reload(self) -> Option<Invocation> {
        match self {
            Self::Systemd => Some(Invocation::new("systemctl", &["daemon-reload"])),
            Self::OpenRc => None,
        }
    }

    /// The command that answers a question about a service.
    pub fn query(self, query: Query<'_>) -> Option<Invocation> {
        Some(match (self, query) {
            (Self::Systemd, Query::ServiceExists(service)) => {
                Invocation::new("systemctl", &["show", "--property=LoadState", service])
            }
            (Self::Systemd, Query::ServiceEnabled(service)) => {
                Invocation::new("systemctl", &["is-enabled", service])
            }
            (Self::Systemd, Query::ServiceActive(service)) => {
                Invocation::new("systemctl", &["is-active", service])
            }
            (Self::OpenRc, Query::ServiceExists(service)) => {
                Invocation::new("rc-service", &["--exists", service])
            }
            (Self::OpenRc, Query::ServiceActive(service)) => {
                Invocation::new("rc-service", &[service, "status"])
            }
            (Self::Systemd, Query::ServiceFiles(service)) => {
                Invocation::new("systemctl", &["show", "--property=LoadState,NeedDaemonReload", service])
            }
            (Self::Systemd, Query::ServiceRestart(unit)) => {
                let properties = "--property=LoadState,Type,Transient,KillMode,MainPID,RefuseManualStart,RefuseManualStop,RequiredBy,RequisiteOf,BoundBy,ConsistsOf";
                Invocation::new("systemctl", &["show", properties, "--", unit])
            }
            (Self::Systemd, Query::Journal(service)) => {
                let arguments = ["--unit", service, "--lines", "200", "--output", "cat", "--no-pager"];
                Invocation::new("journalctl", &arguments)
            }
            (Self::Systemd, Query::Printed(tag)) => {
                let arguments =
                    ["--identifier", tag, "--lines", "20", "--output", "cat", "--quiet", "--no-pager"];
                Invocation::new("journalctl", &arguments)
            }
            (Self::Systemd, Query::ServiceUnit(service)) => {
                let properties = "--property=LoadState,FragmentPath,ExecStart,Environment,EnvironmentFiles,MainPID,DropInPaths,OOMScoreAdjust,LimitNOFILESoft,ExecMainCode,ExecMainStatus";
                Invocation::new("systemctl", &["show", properties, service])
            }
            (
                Self::OpenRc,
                Query::ServiceFiles(_)
                | Query::ServiceUnit(_)
                | Query::ServiceRestart(_)
                | Query::Journal(_)
                | Query::Printed(_),
            ) => {
                return None;
            }
            (Self::OpenRc, Query::ServiceEnabled(_)) => Invocation::new("rc-update", &["show", "default"]),
            (
                _,
                Query::KubeletVersion
                | Query::ProgramVersion(_)
                | Query::EtcdUtilityVersion(_)
                | Query::ContainerdSettings { .. }
                | Query::DockerContainersAtRisk
                | Query::AptSources
                | Query::DnfUpdates
                | Query::DnfUpgradeTrial(_)
                | Query::KubectlVersion
                | Query::ClockSynchronized
                | Query::RpmPackages(_)
                | Query::RpmOwner(_)
                | Query::Rules(_)
                | Query::KernelConfigModule
                | Query::KernelConfigModuleAway,
            ) => return None,
        })
    }
}

/// Whether a service exists. With systemd, only `LoadState=not-found` counts as no.
pub fn exists(host: &dyn Observe, service: &str) -> Result<bool, HostError> {
    if let Some(windows) = host.windows() {
        return Ok(windows.service(service)?.is_some());
    }
    let manager = host.service_manager().ok_or(HostError::NoServiceManager)?;
    let answer = host.query(Query::ServiceExists(service))?;
    Ok(match manager {
        ServiceManager::Systemd => !answer.stdout.lines().any(|line| line == "LoadState=not-found"),
        ServiceManager::OpenRc => answer.success,
    })
}

/// Whether a service is running or starting. A service in a restart loop counts as starting.
pub fn is_active(host: &dyn Observe, service: &str) -> Result<bool, HostError> {
    if let Some(windows) = host.windows() {
        return Ok(windows.service(service)?.is_some_and(|(_, state)| state != ServiceState::Stopped));
    }
    let manager = host.service_manager().ok_or(HostError::NoServiceManager)?;
    let answer = host.query(Query::ServiceActive(service))?;
    Ok(match manager {
        ServiceManager::Systemd => matches!(answer.stdout.trim(), "active" | "activating"),
        // 1 means no such service, 2 and 3 mean not running. Other codes mean starting, waiting or crashed.
        ServiceManager::OpenRc => !matches!(answer.code, None | Some(1..=3)),
    })
}

/// Whether systemd has loaded the present files of a unit. The question makes it load a new unit, which is much quicker than
/// `daemon-reload`. A failure counts as no.
pub fn is_loaded(host: &dyn Observe, unit: &str) -> bool {
    host.query(Query::ServiceFiles(unit)).is_ok_and(|answer| has_read_files(&answer.stdout))
}

/// Whether the output of [`Query::ServiceFiles`] says that the loaded unit files are current. Unclear output
/// counts as no.
fn has_read_files(answer: &str) -> bool {
    let says = |line: &str| answer.lines().any(|found| found == line);
    says("LoadState=loaded") && says("NeedDaemonReload=no")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_clear_answer_saves_reading_the_files_again() {
        let check = |answer: &str, expected: bool| assert_eq!(has_read_files(answer), expected, "{answer}");
        check("LoadState=loaded\nNeedDaemonReload=no\n", true);
        check("NeedDaemonReload=no\nLoadState=loaded\n", true);
        check("LoadState=loaded\nNeedDaemonReload=yes\n", false);
        check("LoadState=not-found\nNeedDaemonReload=no\n", false);
        check("LoadState=loaded\n", false);
        check("", false);
    }

    #[test]
    fn only_systemd_keeps_what_it_has_read() {
        assert!(ServiceManager::Systemd.reload().is_some());
        assert_eq!(ServiceManager::OpenRc.reload(), None);
        assert_eq!(ServiceManager::OpenRc.query(Query::ServiceFiles("kubelet")), None);
        let start = ServiceManager::OpenRc.action(ServiceAction::Start, "kubelet");
        assert_eq!(start.line(), "rc-service kubelet start");
    }
}
