//! Releases the leader Leases of this node's controller manager and scheduler, once they are known to have stopped.
//!
//! A successor would otherwise wait 15 s for them to expire. The scheduler cannot release its own, because its API server stops first.

use std::time::Duration;

use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::artifacts::static_pod::Component;
use cluster::kube::{ApiError, Client, Deadline, ObjectPath, Poll};
use cri::{Container, ContainerState};
use jiff::Timestamp;
use serde_json::Value;

use crate::actions::cluster::api::ApiAccess;
use crate::observed::this_node;
use crate::{Context, Difference};

/// After this time, the Leases have expired by themselves.
const LEASE_DURATION: Duration = Duration::from_secs(15);
const ELECTED: [Component; 2] = [Component::KubeControllerManager, Component::KubeScheduler];

/// Releases the Leases of the `stopped` components, as soon as an API server responds. `containers` were `listed` after the stop.
/// A failure costs only the time until the Leases expire.
pub(super) async fn release(
    context: Context<'_>,
    api: &ApiAccess,
    stopped: &[Component],
    containers: &[Container],
    listed: Timestamp,
) {
    let host = context.host;
    // A Lease names its holder by the host name, which is known to be unique only if the node has it too.
    let host_name = host.facts().map(|facts| facts.host_name).unwrap_or_default();
    let is_unique = this_node::name_on_disk(host).is_some_and(|node| node.eq_ignore_ascii_case(&host_name));
    if !is_unique || !context.does(Difference::ReleasesLeases) {
        return;
    }
    let Ok(client) = api.clone().client(host).await else { return };
    let deadline = Deadline::after(LEASE_DURATION);
    let client = client.until(deadline);
    for component in ELECTED.into_iter().filter(|it| stopped.contains(it)) {
        let stopped = without_holder_until(component, containers, listed);
        let _ = Poll::shared()
            .retry(deadline, async || release_one(&client, component, &host_name, stopped).await)
            .await;
    }
}

/// No process that still runs has renewed the component's Lease before this time. The kubelet may have started a successor already.
fn without_holder_until(component: Component, containers: &[Container], listed: Timestamp) -> Timestamp {
    let running =
        containers.iter().filter(|it| it.name == component.name() && it.state == ContainerState::Running);
    running.map(|it| Timestamp::try_from(it.created).unwrap_or(Timestamp::MIN)).fold(listed, Timestamp::min)
}

async fn release_one(
    client: &Client,
    component: Component,
    host_name: &str,
    stopped: Timestamp,
) -> Result<(), ApiError> {
    let path =
        ObjectPath::collection("coordination.k8s.io/v1", "Lease", KUBE_SYSTEM)?.named(component.name());
    let Some(mut lease) = client.find(&path).await?.filter(|it| is_abandoned(it, host_name, stopped)) else {
        return Ok(());
    };
    lease["spec"]["holderIdentity"] = "".into();
    // This fails if somebody has taken the Lease since it was read.
    client.replace(&lease).await.map(drop)
}

fn is_abandoned(lease: &Value, host_name: &str, stopped: Timestamp) -> bool {
    let holder = lease["spec"]["holderIdentity"].as_str().and_then(|holder| holder.rsplit_once('_'));
    let renewed = lease["spec"]["renewTime"].as_str().and_then(|time| time.parse::<Timestamp>().ok());
    holder.is_some_and(|(name, _)| name == host_name) && renewed.is_some_and(|renewed| renewed < stopped)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_successor_that_runs_already_cannot_have_renewed_before_it_was_created() {
        let at = |second| Timestamp::from_second(second).unwrap();
        let container = |name: &str, state, second| Container {
            id: String::new(),
            sandbox: String::new(),
            name: name.into(),
            attempt: 0,
            image: String::new(),
            state,
            created: at(second).try_into().unwrap(),
        };
        let containers = [
            container("kube-controller-manager", ContainerState::Exited, 1),
            container("kube-controller-manager", ContainerState::Running, 7),
            container("etcd", ContainerState::Running, 2),
        ];
        assert_eq!(ELECTED.map(|it| without_holder_until(it, &containers, at(9))), [at(7), at(9)]);
    }

    #[test]
    fn only_a_lease_of_this_host_from_before_the_stop_is_released() {
        let check = |holder: &str, second: u8| {
            let spec = json!({ "holderIdentity": holder, "renewTime": format!("2027-01-01T00:00:0{second}.000000Z") });
            is_abandoned(&json!({ "spec": spec }), "cp1", "2027-01-01T00:00:05Z".parse().unwrap())
        };
        assert!(check("cp1_0a", 4));
        assert!(!check("cp1_0a", 6) && !check("cp10_0a", 4) && !check("cp1_b_0a", 4) && !check("", 4));
    }
}
