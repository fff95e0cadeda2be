//! The systemd units of the proxy.

use std::path::{Path, PathBuf};
use std::time::Duration;

use cluster::artifacts::layout::KUBELET_KUBECONFIG;
use host::action::Action;
use host::service::{ServiceAction, ServiceManager};
use host::{Host, HostError, Observe};
use kubeadm::Context;
use kubeadm::actions::unit::timer::{Timer, end as end_timer};
use kubeadm::actions::unit::{DIRECTORY as UNITS, Unit, install_program, write_units};

use super::EndpointError;
use super::settings::{DIRECTORY, Listener, SETTINGS, Settings};

const SOCKET: &str = "kubewright-proxy.socket";
pub(super) const SERVICE: &str = "kubewright-proxy.service";
const REFRESH: &str = "kubewright-endpoint-refresh";
pub(super) const HAPROXY_CONFIG: &str = "/etc/kubewright/haproxy.cfg";

/// The interval at which the timer asks whether the list of API servers is due. It never changes, so a cluster that grows
/// does not make all its nodes reload systemd.
const REFRESH_EVERY: Duration = Duration::from_secs(15);

/// Refuses a node on which Kubewright 0.2.0 has set up haproxy. Nothing here can update or replace that, and the node may
/// reach its cluster through it.
pub(crate) fn refuse_haproxy(host: &dyn Observe) -> Result<(), EndpointError> {
    host.info(Path::new(HAPROXY_CONFIG))?
        .map_or(Ok(()), |_| Err(EndpointError::Haproxy { path: HAPROXY_CONFIG }))
}

/// The settings of the installed proxy; `None` if there is none.
pub(super) fn installed(host: &dyn Observe) -> Result<Option<Settings>, EndpointError> {
    refuse_haproxy(host)?;
    Ok(Settings::read(host)?)
}

/// Writes all files and starts the proxy. A running proxy is restarted, because it may be from an earlier release.
pub(super) fn install(host: &dyn Host, settings: &Settings) -> Result<(), HostError> {
    if host.service_manager() != Some(ServiceManager::Systemd) {
        return Err(HostError::NoServiceManager);
    }
    let listened = Settings::read(host)?.map(|former| former.listener);
    write(host, settings.listener)?;
    host.create_directories(Path::new(DIRECTORY), 0o755)?;
    settings.write(host)?;
    host.act(Action::Enable(SERVICE))?;
    // Connections queue at the socket during the restart, so replace the socket only if the listener changes.
    if listened.is_some_and(|listened| listened != settings.listener) {
        host.service(ServiceAction::Stop, SOCKET)?;
    }
    host.service(ServiceAction::Stop, SERVICE)?;
    let started = host.service(ServiceAction::Start, SERVICE);
    if started.is_err() && listened.is_none() {
        remove_own(host)?;
        host.remove_if_empty(Path::new(DIRECTORY))?;
    }
    started?;
    begin_refresh(host)
}

/// Writes the units for the next start. Returns the program that they run.
pub(super) fn write(host: &dyn Host, listener: Listener) -> Result<PathBuf, HostError> {
    let program = install_program(host)?;
    write_units(host, &[(SOCKET, socket(listener)), (SERVICE, service(&program))])?;
    Ok(program)
}

/// Starts the timer that keeps the list of API servers current.
pub(super) fn begin_refresh(host: &dyn Host) -> Result<(), HostError> {
    refresh_timer().install(host)
}

/// Lets systemd refresh the list once, and warns if that fails. A host that is no node yet has nothing to refresh it with.
pub(super) fn prove_refresh(context: Context<'_>) {
    if context.host.exists(Path::new(KUBELET_KUBECONFIG)) {
        refresh_timer().prove_or_warn(context, &["endpoint", "proxy", "refresh"].map(Into::into));
    }
}

fn refresh_timer() -> Timer {
    Timer {
        name: REFRESH,
        description: "Updates the proxy's list of API servers",
        words: ["endpoint", "proxy", "refresh", "--if-due"].map(Into::into).into(),
        first: REFRESH_EVERY,
        every: REFRESH_EVERY,
        directory: None,
        needs: None,
    }
}

fn socket(listener: Listener) -> Unit {
    let address = match listener {
        Listener::Loopback(port) => format!("127.0.0.1:{port}"),
        // A bare port listens on IPv6 and IPv4, as far as the kernel supports them.
        Listener::Everywhere(port) => port.to_string(),
    };
    Unit::new("Accepts connections for the proxy to the API servers")
        .section("Socket")
        .set("ListenStream", address)
        .set("BindIPv6Only", "both")
        .set("TriggerLimitIntervalSec", 0)
}

/// The service of the proxy. It starts before the kubelet, which may use the proxy at once.
fn service(program: &Path) -> Unit {
    Unit::new("Proxy to the API servers of this node's cluster")
        .set("Requires", SOCKET)
        .set("After", format_args!("{SOCKET} network-online.target"))
        .set("Wants", "network-online.target")
        .set("Before", "kubelet.service")
        .set("StartLimitIntervalSec", 0)
        .section("Service")
        .set("Type", "exec")
        .runs(program, &["endpoint", "proxy", "run"])
        .set("StandardInput", "socket")
        .set("StandardOutput", "journal")
        .set("StandardError", "journal")
        .set("Restart", "always")
        .set("RestartSec", 1)
        // Each connection needs two file descriptors.
        .set("LimitNOFILE", 65536)
        // The same as for the kubelet, because the node is cut off without the proxy.
        .set("OOMScoreAdjust", -999)
        // The virtual address needs these capabilities.
        .set("CapabilityBoundingSet", "CAP_NET_ADMIN CAP_NET_RAW")
        .section("Install")
        .set("WantedBy", "multi-user.target")
}

/// Removes all units and settings, and returns whether a proxy was installed.
pub(super) fn remove(host: &dyn Host) -> Result<bool, HostError> {
    let is_there = remove_own(host)?;
    end_timer(host, REFRESH)?;
    host.remove_if_empty(Path::new(DIRECTORY))?;
    Ok(is_there)
}

fn remove_own(host: &dyn Host) -> Result<bool, HostError> {
    let is_there = host.info(&unit_file(SERVICE))?.is_some();
    if is_there {
        // Stop the socket first, or it would start the service again.
        host.service(ServiceAction::Stop, SOCKET)?;
        host.service(ServiceAction::Stop, SERVICE)?;
        host.act(Action::Disable(SERVICE))?;
    }
    if host.remove_file(&unit_file(SERVICE))? | host.remove_file(&unit_file(SOCKET))? {
        host.act(Action::ReloadUnits)?;
    }
    host.remove_file(Path::new(SETTINGS))?;
    Ok(is_there)
}

fn unit_file(name: &str) -> PathBuf {
    Path::new(UNITS).join(name)
}
