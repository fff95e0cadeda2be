//! Stops the containers of control-plane components. The kubelet starts them again from their manifests.

use std::time::Duration;

use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::artifacts::static_pod::Component;
use cri::{Container, ContainerState, PodSandbox, Runtime};
use host::Observe;
use host::mutation::Mutation;

use super::api_service::prepare_stop;
use super::disruption::Disruption;
use crate::actions::cluster::api::ApiAccess;

/// How long a component may take to stop. An API server uses all of this time, because it waits for watches.
pub(crate) const GRACE: Duration = Duration::from_secs(3);

/// What is removed after a container has stopped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Removal {
    Nothing,
    /// Exited containers would make the kubelet back off, for up to five minutes.
    Container,
    /// A kubelet that starts afterwards creates the Pod of a new manifest without delay.
    Pod,
}

impl Disruption {
    /// Stops the components' containers that `is_meant` accepts. A running API server first leaves the Service `kubernetes`.
    pub(crate) async fn stop_in_order(
        &self,
        (runtime, api, host): (&Runtime, &ApiAccess, &dyn Observe),
        components: &[Component],
        is_meant: impl Fn(&Container) -> bool,
        removal: Removal,
    ) -> Result<(), cri::Error> {
        let meant = async || {
            Ok::<Vec<_>, cri::Error>(
                containers(runtime, components).await?.into_iter().filter(&is_meant).collect(),
            )
        };
        let serves = |it: &Container| {
            it.name == Component::KubeApiServer.name() && it.state == ContainerState::Running
        };
        let grace =
            if meant().await?.iter().any(serves) { prepare_stop(api, host).await.grace } else { GRACE };
        self.stop(runtime, meant().await?, grace, removal).await
    }

    /// Stops the API server if others take its clients, and returns whether it has. This comes before anything that would take away
    /// its etcd, or let the kubelet kill it.
    pub(crate) async fn relieve_api_server(
        &self,
        (runtime, api, host): (&Runtime, &ApiAccess, &dyn Observe),
        removal: Removal,
    ) -> Result<bool, cri::Error> {
        let departure = prepare_stop(api, host).await;
        if departure.has_others {
            self.stop(
                runtime,
                containers(runtime, &[Component::KubeApiServer]).await?,
                departure.grace,
                removal,
            )
            .await?;
        }
        Ok(departure.has_others)
    }

    /// Stops containers, the API server's with its own grace period.
    pub(crate) async fn stop(
        &self,
        runtime: &Runtime,
        mut containers: Vec<Container>,
        of_api_server: Duration,
        removal: Removal,
    ) -> Result<(), cri::Error> {
        containers
            .sort_by_key(|container| (stop_order(&container.name, container.state), container.name.clone()));
        let names: Vec<&str> = containers.iter().map(|container| container.name.as_str()).collect();
        let _mutation =
            Mutation::begin(if removal == Removal::Nothing { "restart" } else { "end" }, names.join(" "));
        for container in containers {
            if container.state == ContainerState::Running {
                let grace =
                    if container.name == Component::KubeApiServer.name() { of_api_server } else { GRACE };
                let stopped = runtime.stop_container(&container.id, grace).await;
                // Removing the Pod ends the container anyway.
                if removal != Removal::Pod {
                    stopped?;
                }
            }
            // The kubelet may do the same first.
            let _: Result<(), cri::Error> = match removal {
                Removal::Nothing => Ok(()),
                Removal::Container => runtime.remove_container(&container.id).await,
                Removal::Pod => runtime.remove_pod(&container.sandbox).await,
            };
        }
        Ok(())
    }

    /// Removes the Pods of components, and makes sure that they have stopped: etcd's data must not be replaced while it writes.
    pub async fn end_pods(&self, runtime: &Runtime, components: &[Component]) -> Result<(), cri::Error> {
        self.stop(runtime, containers(runtime, components).await?, GRACE, Removal::Pod).await?;
        let mut left = containers(runtime, components).await?;
        left.retain(|container| container.state == ContainerState::Running);
        if left.is_empty() { Ok(()) } else { self.stop(runtime, left, GRACE, Removal::Container).await }
    }
}

/// etcd stops last, so that the API server can answer the requests that it has accepted. Running containers come before those that
/// have exited, because removing their common Pod kills without a grace period.
fn stop_order(name: &str, state: ContainerState) -> (bool, bool) {
    (name == Component::Etcd.name(), state != ContainerState::Running)
}

/// The containers in which components run or ran.
pub(crate) async fn containers(
    runtime: &Runtime,
    components: &[Component],
) -> Result<Vec<Container>, cri::Error> {
    let sandboxes = runtime.pod_sandboxes().await?;
    Ok(select(runtime.containers().await?, &sandboxes, components))
}

fn select(
    mut containers: Vec<Container>,
    sandboxes: &[PodSandbox],
    components: &[Component],
) -> Vec<Container> {
    let in_control_plane =
        |id: &str| sandboxes.iter().any(|sandbox| sandbox.id == id && sandbox.namespace == KUBE_SYSTEM);
    containers.retain(|it| {
        components.iter().any(|component| component.name() == it.name) && in_control_plane(&it.sandbox)
    });
    containers
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pod_is_removed_only_after_its_running_container_has_stopped() {
        use ContainerState::{Exited, Running};
        let mut found =
            [("etcd", Exited), ("etcd", Running), ("kube-apiserver", Exited), ("kube-apiserver", Running)];
        found.sort_by_key(|(name, state)| stop_order(name, *state));
        assert_eq!(
            found,
            [("kube-apiserver", Running), ("kube-apiserver", Exited), ("etcd", Running), ("etcd", Exited)]
        );
    }

    #[test]
    fn only_containers_of_the_control_plane_are_ended() {
        let sandbox = |id: &str, namespace: &str| PodSandbox {
            labels: Default::default(),
            id: id.into(),
            namespace: namespace.into(),
            name: "etcd-cp1".into(),
            ready: true,
        };
        let container = |id: &str, sandbox: &str, name: &str| Container {
            id: id.into(),
            sandbox: sandbox.into(),
            name: name.into(),
            attempt: 0,
            image: String::new(),
            state: ContainerState::Running,
            created: std::time::UNIX_EPOCH,
        };
        let sandboxes = [sandbox("s1", "default"), sandbox("s2", "kube-system")];
        let containers = [
            container("a", "s1", "etcd"),
            container("b", "s2", "etcd"),
            container("c", "s2", "kube-apiserver"),
            container("d", "s2", "etcd"),
            container("e", "gone", "etcd"),
        ];
        let found = select(containers.into(), &sandboxes, &[Component::Etcd]);
        assert_eq!(found.iter().map(|container| container.id.as_str()).collect::<Vec<_>>(), ["b", "d"]);
    }
}
