//! Detects a component that keeps crashing although its dependencies are healthy, so that waiting longer is pointless.

use std::convert::Infallible;
use std::path::Path;
use std::time::{Duration, Instant};

use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::artifacts::static_pod::Component;
use cri::{Container, ContainerState, Runtime};
use host::Host;
use tokio::time::sleep;

use super::health;
use crate::actions::cluster::api::ApiAccess;
use crate::actions::error::ChangeError;

/// The components in dependency order.
const ORDER: [Component; 4] =
    [Component::Etcd, Component::KubeApiServer, Component::KubeControllerManager, Component::KubeScheduler];
/// A component is given up after this many exits and at least [`MIN_CRASH_LOOP_TIME`]. The kubelet's back-off grows with
/// each exit.
const MAX_EXITS: u32 = 3;
const MIN_CRASH_LOOP_TIME: Duration = Duration::from_secs(20);
const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// The first unhealthy component, which the others are waiting for.
#[derive(Debug, Default)]
struct Awaited {
    component: Option<&'static str>,
    /// How long it has been the first unhealthy one.
    time: Duration,
    /// The attempt number of its container when it was first seen. The Pod may be an existing one, whose count does not
    /// start at zero.
    first_attempt: Option<u32>,
}

impl Awaited {
    /// Whether to give up on the first unhealthy component. `latest` returns the attempt number of a component's newest
    /// container, and whether it has yet to exit.
    fn is_hopeless(
        &mut self,
        first: Option<&'static str>,
        passed: Duration,
        latest: impl Fn(&str) -> Option<(u32, bool)>,
    ) -> bool {
        // Start counting again: earlier exits may be due to a dependency that was not healthy yet.
        if self.component != first {
            *self = Self { component: first, ..Self::default() };
        }
        self.time += passed;
        let Some((attempt, runs)) = first.and_then(latest) else { return false };
        let before = *self.first_attempt.get_or_insert(attempt);
        let ends = attempt.saturating_sub(before) + u32::from(!runs);
        self.time >= MIN_CRASH_LOOP_TIME && ends >= MAX_EXITS
    }
}

/// Watches the components, and returns only with the error that one of them is crash-looping.
pub(super) async fn watch(
    runtime: &Runtime,
    manifests: &Path,
    api_server_address: &str,
    api: &ApiAccess,
    host: &dyn Host,
) -> Result<Infallible, ChangeError> {
    let mut awaited = Awaited::default();
    loop {
        let begin = Instant::now();
        sleep(POLL_INTERVAL).await;
        let mut first = None;
        for component in ORDER {
            // Skip etcd if this host has no member.
            let Ok(target) = health::target(host, manifests, component, api_server_address) else { continue };
            if !health::is_healthy(&target, api, host).await {
                first = Some(component.name());
                break;
            }
        }
        // The runtime may respond again in the next round.
        let (Ok(mut containers), Ok(pods)) = (runtime.containers().await, runtime.pod_sandboxes().await)
        else {
            continue;
        };
        // Pods in other namespaces may have containers of the same names.
        containers.retain(|container| {
            pods.iter().any(|pod| pod.id == container.sandbox && pod.namespace == KUBE_SYSTEM)
        });
        if awaited.is_hopeless(first, begin.elapsed(), |component| latest(&containers, component)) {
            let component = awaited.component.unwrap_or_default();
            return Err(ChangeError::ComponentsUnhealthy {
                failures: vec![format!("{component} is in a crash loop")],
            });
        }
    }
}

/// The attempt number of a component's newest container, and whether it has yet to exit.
fn latest(containers: &[Container], component: &str) -> Option<(u32, bool)> {
    let own = containers.iter().filter(|container| container.name == component);
    let latest = own.max_by_key(|container| container.attempt)?;
    Some((latest.attempt, latest.state != ContainerState::Exited))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_ends_count_that_come_when_nothing_is_missing() {
        let mut awaited = Awaited::default();
        let mut check = |first: Option<&'static str>, latest: Option<(u32, bool)>, expected: bool| {
            let passed = MIN_CRASH_LOOP_TIME / 2;
            assert_eq!(awaited.is_hopeless(first, passed, |_| latest), expected, "{first:?} {latest:?}");
        };
        check(Some("etcd"), None, false);
        check(Some("kube-apiserver"), Some((4, true)), false);
        check(Some("kube-apiserver"), Some((6, true)), false);
        check(None, Some((9, false)), false);
        check(Some("kube-apiserver"), None, false);
        check(Some("kube-apiserver"), Some((6, false)), false);
        check(Some("kube-apiserver"), Some((8, true)), false);
        check(Some("kube-apiserver"), Some((8, false)), true);
    }

    #[test]
    fn the_latest_container_counts() {
        let container = |attempt: u32, state: ContainerState| Container {
            id: String::new(),
            sandbox: String::new(),
            name: "etcd".into(),
            attempt,
            image: String::new(),
            state,
            created: std::time::UNIX_EPOCH,
        };
        let running = [container(1, ContainerState::Exited), container(2, ContainerState::Running)];
        assert_eq!(latest(&running, "etcd"), Some((2, true)));
        assert_eq!(latest(&[container(2, ContainerState::Exited)], "etcd"), Some((2, false)));
        assert_eq!(latest(&running, "kube-apiserver"), None);
    }
}
