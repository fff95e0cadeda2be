//! The service that restores a self-hosted control plane after a boot. Without an API server, the kubelet
//! runs only static Pods.

use host::HostError;
use host::action::Action;
use host::diagnostic::ExitStatus;
use host::files::FileSpec;
use host::service::ServiceManager;
use kubeadm::Context;
use kubeadm::actions::components::former_control_plane::{UNIT, unit_path};
use kubeadm::actions::unit::{Unit, install_program};

const RECOVER: [&str; 3] = ["alpha", "selfhosting", "recover"];

/// Installs a systemd service that restores the static Pods before the kubelet starts, and then runs this
/// program with `words`. Without systemd, an administrator has to do that.
///
/// The command is retried until the cluster responds. If it needs a decision from an administrator, the
/// static Pods stay in charge.
pub(super) fn begin(context: Context<'_>, words: &[&str]) -> Result<(), HostError> {
    let host = context.host;
    if host.service_manager() != Some(ServiceManager::Systemd) {
        return Ok(());
    }
    let program = install_program(host)?;
    let unit = Unit::new("Starts the self-hosted control plane of this node")
        .set("After", "local-fs.target containerd.service crio.service")
        .set("Before", "kubelet.service")
        .set("StartLimitIntervalSec", 0)
        .section("Service")
        .runs_first(&program, &RECOVER)
        .runs(&program, words)
        .set("Restart", "on-failure")
        .set("RestartSec", 10)
        .set(
            "RestartPreventExitStatus",
            format_args!("{} {}", ExitStatus::Unsafe as u8, ExitStatus::Partly as u8),
        )
        .section("Install")
        .set("WantedBy", "multi-user.target");
    host.write_file(&FileSpec::new(&unit_path(), 0o644, unit.text().as_bytes()))?;
    host.act(Action::ReloadUnits)?;
    host.act(Action::Enable(UNIT))
}
