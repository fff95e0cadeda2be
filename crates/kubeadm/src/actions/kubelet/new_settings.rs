//! Restarts the kubelet with new settings, and restores the previous ones if it does not start.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use cluster::artifacts::layout::{KUBELET_CONFIG, KUBELET_FLAGS_ENV};
use host::files::FileSpec;
use host::service::{Query, ServiceAction};
use host::{Host, Observe};

use super::service::perform;
use super::windows;
use crate::Context;
use crate::actions::components::health::{kubelet_health, wait_for_kubelet};
use crate::actions::error::ChangeError;
use crate::observed::evidence::last_of_kubelet;
use crate::observed::windows_kubelet;

/// How long each health check waits before the service's state is checked.
const HEALTH_CHECK_INTERVAL: Duration = Duration::from_secs(6);
/// After this many consecutive checks that find the service exited, the kubelet is crash-looping: the service manager restarts
/// it after ten seconds.
const STRIKES: usize = 3;
/// The timeout for the kubelet to become healthy again with its previous settings.
const RETURN: Duration = Duration::from_secs(30);
/// The systemd states of a service that has exited: waiting for a restart, or given up.
const ENDED: [&str; 2] = ["activating", "failed"];

/// Settings that a kubelet has to start with.
#[derive(Clone, Debug)]
pub struct NewSettings {
    /// The address of the health endpoint.
    pub address: String,
    /// The port of the health endpoint; 0 if it is disabled.
    pub port: u16,
    pub limit: Duration,
    /// The backup of the previous configuration.
    pub former: PathBuf,
}

impl NewSettings {
    /// The backup of the previous flags, which exists if a flag was moved into the configuration.
    pub fn flags_beside(former: &Path) -> PathBuf {
        former.with_file_name("kubeadm-flags.env")
    }
}

/// Restarts the kubelet, and waits until it is healthy.
pub(super) async fn prove(context: Context<'_>, settings: &NewSettings) -> Result<(), ChangeError> {
    let NewSettings { address, port, limit, .. } = settings;
    match perform(context.host, ServiceAction::Restart, context.called_as) {
        Ok(told) => told.into_iter().for_each(|event| context.tell(event)),
        // On Windows the start itself fails if the kubelet rejects its settings.
        Err(_) if windows_kubelet::is_running(context.host) == Some(false) => {
            return roll_back(context, settings).await;
        }
        Err(e) => return Err(e),
    }
    let mut strikes = 0;
    let begin = Instant::now();
    while *port != 0 && kubelet_health(address, *port, HEALTH_CHECK_INTERVAL.min(*limit)).await.is_err() {
        strikes = if has_ended(context.host) { strikes + 1 } else { 0 };
        if strikes >= STRIKES || begin.elapsed() >= *limit {
            return roll_back(context, settings).await;
        }
    }
    wait_for_kubelet(address, *port, *limit, context.reporter).await
}

/// Restarts the kubelet with its previous settings, and fails with the reason why the new ones did not work.
async fn roll_back(context: Context<'_>, settings: &NewSettings) -> Result<(), ChangeError> {
    let NewSettings { address, port, limit, former } = settings;
    let reason = last_of_kubelet(context.host).unwrap_or_else(|| "it does not respond".into());
    bring_back(context.host, former)?;
    perform(context.host, ServiceAction::Restart, context.called_as)?;
    // Ignore the result: the error to report is the one with the new settings.
    let _ = kubelet_health(address, *port, RETURN.min(*limit)).await;
    Err(ChangeError::KubeletSettings { reason })
}

pub(super) fn has_ended(host: &dyn Observe) -> bool {
    if let Some(is_running) = windows_kubelet::is_running(host) {
        return !is_running;
    }
    let answer = host.query(Query::ServiceActive("kubelet"));
    answer.is_ok_and(|answer| ENDED.contains(&answer.stdout.trim()))
}

/// Restores the kubelet's previous settings. They take effect at its next start.
pub(crate) fn bring_back(host: &dyn Host, former: &Path) -> Result<(), ChangeError> {
    let flags = NewSettings::flags_beside(former);
    for (former, current) in [(former, KUBELET_CONFIG), (&flags, KUBELET_FLAGS_ENV)] {
        let current = Path::new(current);
        if let (Some(content), Some(info)) = (host.read(former)?, host.info(current)?) {
            host.write_file(&FileSpec::new(current, info.mode, &content))?;
        }
    }
    Ok(windows::define(host)?)
}
