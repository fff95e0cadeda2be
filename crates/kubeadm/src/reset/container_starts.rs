//! Finds a moment at which the kubelet can stop without canceling the start of a container.
//!
//! containerd kills runc when a start is canceled. That can leave a container that only a restart of containerd removes.

use std::ffi::OsString;
use std::path::Path;
use std::time::Duration;

use cri::{ContainerState, Limits, Runtime};
use host::Observe;
use tokio::time::{Instant, sleep, timeout};

/// containerd creates a directory here before it runs runc. The CRI does not list a Pod until it has started.
const TASKS: &str = "/run/containerd/io.containerd.runtime.v2.task/k8s.io";
const POLL_INTERVAL: Duration = Duration::from_millis(25);
/// The kubelet starts the containers of a Pod one after the other, with shorter gaps than this.
const QUIET_PERIOD: Duration = Duration::from_millis(500);
const STARTS_TIMEOUT: Duration = Duration::from_secs(10);

/// Waits, for a limited time, until containerd starts no Pod and no container. Other container runtimes are not waited for.
///
/// DIFFERS: kubeadm stops the kubelet at once.
pub(super) async fn wait_for_starts(host: &dyn Observe, cri_socket: &str) {
    let is_starting = async || observe_start(host, cri_socket).await == Some(true);
    // Whatever happens here, the removal of the Pods reports what is left.
    let _ = timeout(STARTS_TIMEOUT, wait_until_quiet(is_starting)).await;
}

/// Returns at once if nothing is starting. Otherwise it waits until nothing has been starting for [`QUIET_PERIOD`].
async fn wait_until_quiet(mut is_starting: impl AsyncFnMut() -> bool) {
    let mut latest_start = None;
    loop {
        if is_starting().await {
            latest_start = Some(Instant::now());
        } else if latest_start.is_none_or(|time| time.elapsed() >= QUIET_PERIOD) {
            return;
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Whether containerd has a task that is not yet a running Pod or container. `None` if it has no tasks, or does not respond.
async fn observe_start(host: &dyn Observe, cri_socket: &str) -> Option<bool> {
    let tasks = host.failed_reads().ignore_for_hint(|| host.list(Path::new(TASKS))).ok()??;
    let runtime = Runtime::connect(cri_socket, Limits::default()).await.ok()?;
    let pods = runtime.pod_sandboxes().await.ok()?.into_iter().map(|pod| pod.id);
    let containers = runtime.containers().await.ok()?.into_iter();
    let started = containers.filter(|it| it.state != ContainerState::Created).map(|it| it.id).chain(pods);
    let started: Vec<OsString> = started.map(OsString::from).collect();
    Some(tasks.iter().any(|task| !started.contains(task)))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns how many of these observations are left when the wait ends.
    async fn unused(observations: &[bool]) -> usize {
        let mut observations = observations.iter();
        wait_until_quiet(async || observations.next() == Some(&true)).await;
        observations.len()
    }

    #[tokio::test]
    async fn a_quiet_runtime_is_asked_once() {
        assert_eq!(unused(&[false, true]).await, 1);
    }

    #[tokio::test]
    async fn the_gap_between_two_starts_does_not_end_the_wait() {
        assert_eq!(unused(&[true, false, true]).await, 0);
    }
}
