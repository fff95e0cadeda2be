//! The kubelet as a service of Windows.
//!
//! A Windows service has no environment file, so the flags of `kubeadm-flags.env` are copied into its command line. A service
//! that another tool has defined, such as nssm, reads that file itself, and is never redefined.

use std::path::Path;

use cluster::artifacts::kubelet_flags::KubeletFlags;
use cluster::artifacts::layout::{
    BOOTSTRAP_KUBECONFIG, KUBELET_CONFIG, KUBELET_DIR, KUBELET_FLAGS_ENV, KUBELET_KUBECONFIG,
    PRIVATE_DIR_MODE, WINDOWS_KUBELET, WINDOWS_KUBELET_LOG,
};
use host::windows::{Change, Service, native};
use host::{Diagnostic, Host, HostError, Observe};

use super::service::KUBELET;
use crate::actions::error::ChangeError;
use crate::observed::evidence::last_of_kubelet;
pub use crate::observed::windows_kubelet::is_ours;
use crate::observed::windows_kubelet::{READ_LOG, first_words};

/// The definition of the kubelet's service. Without flags it is that of a machine that has not joined, and does not start at
/// boot.
pub fn service(flags: &[String]) -> Service {
    let fixed = [
        // Nothing else rotates the log.
        "--log-file-size=100Mi".to_owned(),
        "--log-file-age=168h".to_owned(),
        native(WINDOWS_KUBELET),
        "--windows-service".to_owned(),
        format!("--config={}", native(KUBELET_CONFIG)),
        format!("--bootstrap-kubeconfig={}", native(BOOTSTRAP_KUBECONFIG)),
        format!("--kubeconfig={}", native(KUBELET_KUBECONFIG)),
        format!(r"--cert-dir={}\pki", native(KUBELET_DIR)),
        // Both are on by default, and need cgroups.
        "--cgroups-per-qos=false".to_owned(),
        "--enforce-node-allocatable=".to_owned(),
    ];
    Service {
        name: KUBELET.to_owned(),
        command: [&first_words()[..], &fixed[..], flags].concat(),
        depends_on: vec!["containerd".to_owned()],
        starts_at_boot: !flags.is_empty(),
    }
}

/// The definition that follows from `kubeadm-flags.env`, if the host has Kubewright's service with another definition.
pub fn outdated(host: &dyn Observe) -> Result<Option<Service>, HostError> {
    let Some(windows) = host.windows() else { return Ok(None) };
    let Some((current, _)) = windows.service(KUBELET)? else { return Ok(None) };
    let wanted = match host.read_lossy(Path::new(KUBELET_FLAGS_ENV))? {
        None => service(&[]),
        Some(text) => {
            let flags = KubeletFlags::parse(&text);
            let flags = flags.as_ref().map(KubeletFlags::arguments).unwrap_or_default();
            // Since v1.35, the file of most nodes has no flags.
            Service { starts_at_boot: true, ..service(&flags) }
        }
    };
    Ok((is_ours(&current) && current != wanted).then_some(wanted))
}

/// Gives Kubewright's service the flags of `kubeadm-flags.env`, or takes them away if that file is gone. They take effect at
/// the kubelet's next start. Does nothing on other systems.
pub(crate) fn define(host: &dyn Host) -> Result<(), HostError> {
    let Some(wanted) = outdated(host)? else { return Ok(()) };
    // kube-log-runner creates only the file.
    if let Some(logs) = Path::new(WINDOWS_KUBELET_LOG).parent() {
        host.create_directories(logs, 0o755)?;
    }
    if wanted.starts_at_boot {
        // Volumes inherit their access list. That of the kubelet's private directory would lock out the users of containers.
        host.create_directories(Path::new(KUBELET_DIR), PRIVATE_DIR_MODE)?;
        host.create_directories(&Path::new(KUBELET_DIR).join("pods"), 0o777)?;
    }
    host.change_windows(Change::DefineService(&wanted))
}

/// The error for a service that did not start. Windows reports only that, so the cause is taken from the kubelet's log.
pub(super) fn not_started(host: &dyn Observe, error: &HostError) -> ChangeError {
    let logged =
        last_of_kubelet(host).map(|line| format!("; the kubelet logged: {line}")).unwrap_or_default();
    ChangeError::Refused { reason: Diagnostic::of(error).one_line() + &logged, help: READ_LOG.into() }
}

#[cfg(test)]
mod tests;
