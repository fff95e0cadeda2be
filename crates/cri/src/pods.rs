//! Listing, stopping and removing Pod sandboxes and containers.

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use tokio::time::sleep;

use crate::connection::limited;
use crate::error::{Call, Error};
use crate::runtime::Runtime;
use crate::v1;
use crate::v1::runtime_service_client::RuntimeServiceClient as Client;

/// The delay before each further attempt to remove a Pod that has stopped.
const REMOVE_RETRY_DELAYS: [Duration; 4] =
    [Duration::from_millis(200), Duration::from_millis(800), Duration::from_secs(2), Duration::from_secs(5)];
/// In the first attempt to remove a Pod, each call may take so many times its timeout.
const FIRST_ATTEMPT_FACTOR: u32 = 10;
/// How often leftovers are removed. A kubelet that still runs would replace them without end.
const LEFTOVER_ROUNDS: usize = 3;

/// A Pod sandbox.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PodSandbox {
    /// The runtime's ID of the sandbox.
    pub id: String,
    pub namespace: String,
    pub name: String,
    /// The labels of the Pod, plus those that the kubelet adds.
    pub labels: BTreeMap<String, String>,
    pub ready: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Container {
    /// The runtime's ID of the container.
    pub id: String,
    /// The ID of the container's sandbox.
    pub sandbox: String,
    /// The name of the container in its Pod.
    pub name: String,
    /// How many times the container has been recreated.
    pub attempt: u32,
    pub image: String,
    pub state: ContainerState,
    pub created: SystemTime,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ContainerState {
    /// Created but not started.
    Created,
    Running,
    Exited,
    /// The runtime does not know.
    Unknown,
}

impl Runtime {
    /// All Pod sandboxes, including stopped ones.
    pub async fn pod_sandboxes(&self) -> Result<Vec<PodSandbox>, Error> {
        let request = v1::ListPodSandboxRequest {};
        let answer = self.within(Call::ListPods, &self.runtime, Client::list_pod_sandbox, request).await?;
        Ok(answer.items.into_iter().map(PodSandbox::from).collect())
    }

    /// Whether a Pod sandbox uses the host's network.
    pub async fn is_on_host_network(&self, id: &str) -> Result<bool, Error> {
        let request = v1::PodSandboxStatusRequest { pod_sandbox_id: id.into() };
        let call = Call::PodStatus(id.into());
        let answer = self.within(call, &self.runtime, Client::pod_sandbox_status, request).await?;
        let namespaces = answer.status.and_then(|status| status.linux?.namespaces?.options);
        Ok(namespaces.is_some_and(|namespaces| namespaces.network() == v1::NamespaceMode::Node))
    }

    /// Stops and removes a Pod sandbox with its containers, with as many attempts as kubeadm makes.
    ///
    /// DIFFERS: kubeadm does not pause between the attempts. containerd refuses to remove a container that is still starting.
    pub async fn remove_pod(&self, id: &str) -> Result<(), Error> {
        let attempt = async |limit| {
            self.stop_pod_sandbox(id, limit).await?;
            self.remove_pod_sandbox(id, limit).await
        };
        // A timeout kills the network plugin, and Calico releases the addresses of a host's Pods one after the other.
        let mut outcome = attempt(self.limits.call.saturating_mul(FIRST_ATTEMPT_FACTOR)).await;
        for delay in REMOVE_RETRY_DELAYS {
            match &outcome {
                Ok(()) => break,
                Err(Error { call: Call::RemovePod(_), .. }) => sleep(delay).await,
                // Waiting does not help a network plugin that has lost its API server.
                Err(_) => {}
            }
            outcome = attempt(self.limits.call).await;
        }
        outcome
    }

    /// Removes all Pods and containers until the runtime lists none. Returns the IDs that it still lists in the end.
    ///
    /// The last calls of a stopped kubelet can still add a Pod, or add a container to a Pod that was removed meanwhile.
    pub async fn remove_leftovers(&self) -> Result<Vec<String>, Error> {
        let mut rounds = 0..LEFTOVER_ROUNDS;
        loop {
            let pods: Vec<_> = self.pod_sandboxes().await?.into_iter().map(|pod| pod.id).collect();
            let containers: Vec<_> = self.containers().await?.into_iter().map(|it| it.id).collect();
            if (pods.is_empty() && containers.is_empty()) || rounds.next().is_none() {
                return Ok([pods, containers].concat());
            }
            for pod in &pods {
                self.remove_pod(pod).await?;
            }
            // Removing a Pod removes its containers, so only those without a Pod need a call.
            for container in containers.iter().filter(|_| pods.is_empty()) {
                self.remove_container(container).await?;
            }
        }
    }

    /// Stops a Pod sandbox and its containers. Stopping one that is not running is not an error.
    pub async fn stop_pod_sandbox(&self, id: &str, limit: Duration) -> Result<(), Error> {
        let request = v1::StopPodSandboxRequest { pod_sandbox_id: id.into() };
        limited((Call::StopPod(id.into()), limit), &self.runtime, Client::stop_pod_sandbox, request).await?;
        Ok(())
    }

    /// Removes a Pod sandbox and its containers. Removing one that does not exist is not an error.
    pub async fn remove_pod_sandbox(&self, id: &str, limit: Duration) -> Result<(), Error> {
        let request = v1::RemovePodSandboxRequest { pod_sandbox_id: id.into() };
        limited((Call::RemovePod(id.into()), limit), &self.runtime, Client::remove_pod_sandbox, request)
            .await?;
        Ok(())
    }

    /// All containers, including exited ones.
    pub async fn containers(&self) -> Result<Vec<Container>, Error> {
        let request = v1::ListContainersRequest {};
        let answer =
            self.within(Call::ListContainers, &self.runtime, Client::list_containers, request).await?;
        Ok(answer.containers.into_iter().map(Container::from).collect())
    }

    /// How long a container ran; `None` unless it was started and has exited.
    pub async fn lifetime(&self, id: &str) -> Result<Option<Duration>, Error> {
        let nanoseconds = self.ended(id).await?.and_then(|it| it.finished_at.checked_sub(it.started_at));
        Ok(nanoseconds.and_then(|it| u64::try_from(it).ok()).map(Duration::from_nanos))
    }

    /// The exit status of a container; `None` unless it was started and has exited.
    pub async fn exit_status(&self, id: &str) -> Result<Option<i32>, Error> {
        Ok(self.ended(id).await?.map(|status| status.exit_code))
    }

    async fn ended(&self, id: &str) -> Result<Option<v1::ContainerStatus>, Error> {
        let request = v1::ContainerStatusRequest { container_id: id.into(), verbose: false };
        let call = Call::ContainerStatus(id.into());
        let answer = self.within(call, &self.runtime, Client::container_status, request).await?;
        let status = answer.status.unwrap_or_default();
        let has_ended = status.state() == v1::ContainerState::ContainerExited && status.started_at > 0;
        Ok(has_ended.then_some(status))
    }

    /// The ID of a container's first process; `None` if it has none, or the runtime does not report it.
    pub async fn process_of(&self, id: &str) -> Result<Option<u32>, Error> {
        let request = v1::ContainerStatusRequest { container_id: id.into(), verbose: true };
        let call = Call::ContainerStatus(id.into());
        let answer = self.within(call, &self.runtime, Client::container_status, request).await?;
        let details = answer.info.get("info").and_then(|text| serde_json::from_str(text).ok());
        let process = details.and_then(|details: serde_json::Value| details["pid"].as_u64());
        Ok(process.and_then(|process| u32::try_from(process).ok()).filter(|process| *process != 0))
    }

    /// Runs a command in a container, and returns its exit status. The runtime kills the command after the timeout.
    pub async fn execute(&self, id: &str, command: &[String], timeout: Duration) -> Result<i32, Error> {
        let seconds = i64::try_from(timeout.as_secs()).unwrap_or(i64::MAX);
        let request = v1::ExecSyncRequest { container_id: id.into(), cmd: command.into(), timeout: seconds };
        let limit = self.limits.call.saturating_add(timeout);
        Ok(limited((Call::Exec(id.into()), limit), &self.runtime, Client::exec_sync, request)
            .await?
            .exit_code)
    }

    /// Stops a container, and kills it after the grace period.
    pub async fn stop_container(&self, id: &str, grace: Duration) -> Result<(), Error> {
        let timeout = i64::try_from(grace.as_secs()).unwrap_or(i64::MAX);
        let request = v1::StopContainerRequest { container_id: id.into(), timeout };
        let limit = self.limits.end.saturating_add(grace);
        limited((Call::StopContainer(id.into()), limit), &self.runtime, Client::stop_container, request)
            .await?;
        Ok(())
    }

    /// Removes a container, stopping it by force if it runs.
    pub async fn remove_container(&self, id: &str) -> Result<(), Error> {
        let request = v1::RemoveContainerRequest { container_id: id.into() };
        self.within(Call::RemoveContainer(id.into()), &self.runtime, Client::remove_container, request)
            .await?;
        Ok(())
    }
}

impl From<v1::PodSandbox> for PodSandbox {
    fn from(sandbox: v1::PodSandbox) -> Self {
        let ready = sandbox.state() == v1::PodSandboxState::SandboxReady;
        let metadata = sandbox.metadata.unwrap_or_default();
        Self {
            id: sandbox.id,
            namespace: metadata.namespace,
            name: metadata.name,
            labels: sandbox.labels,
            ready,
        }
    }
}

impl From<v1::Container> for Container {
    fn from(container: v1::Container) -> Self {
        let state = match container.state() {
            v1::ContainerState::ContainerCreated => ContainerState::Created,
            v1::ContainerState::ContainerRunning => ContainerState::Running,
            v1::ContainerState::ContainerExited => ContainerState::Exited,
            v1::ContainerState::ContainerUnknown => ContainerState::Unknown,
        };
        let metadata = container.metadata.unwrap_or_default();
        Self {
            id: container.id,
            sandbox: container.pod_sandbox_id,
            name: metadata.name,
            attempt: metadata.attempt,
            image: container.image.unwrap_or_default().image,
            state,
            created: UNIX_EPOCH + Duration::from_nanos(container.created_at.try_into().unwrap_or_default()),
        }
    }
}
