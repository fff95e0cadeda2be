//! Removes the Pod sandboxes of this host.

use cluster::artifacts::static_pod::Component;
use cri::{Call, Limits, PodSandbox, Runtime};
use futures_util::future::join_all;
use host::Observe;

use crate::actions::cluster::api::ApiAccess;
use crate::actions::components::disruption::Disruption;
use crate::actions::components::stopping::Removal;

/// How many Pods of one turn are removed at once. Each removal mostly waits for processes to end.
const AT_ONCE: usize = 8;

/// Why not all Pods were removed.
#[derive(Debug, thiserror::Error)]
pub enum SandboxError {
    /// The runtime does not respond.
    #[error("{0}")]
    Runtime(#[from] cri::Error),
    /// Some Pods could not be removed.
    #[error("[{}]", in_one_line(.0))]
    Left(Vec<cri::Error>),
    /// The IDs of the Pods and containers that the runtime lists, although every removal has succeeded.
    #[error("the container runtime still lists {}; stop the kubelet if it is running", .0.join(", "))]
    StillListed(Vec<String>),
    /// All containers are gone, but stopped sandboxes are left. Calico releases an address only with its API server.
    #[error("[{}]", in_one_line(.0))]
    Unreleased(Vec<cri::Error>),
}

fn in_one_line(failures: &[cri::Error]) -> String {
    failures.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}

/// What happens to the Pods that others depend on, if a Pod cannot be removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Needed {
    /// They are removed anyway.
    End,
    /// They are kept, so that the removal can be retried.
    Stay,
}

/// The order in which Pods are removed. Some network plugins need the API server to release an address.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Turn {
    /// The Pod has its own IP address.
    Addressed,
    /// The Pod uses the host's network, as the Pods of network plugins do.
    OnHostNetwork,
    ApiServer,
    Etcd,
}

/// Stops and removes all Pods, ending with those that others depend on. Each call has a timeout, so a hanging runtime
/// cannot block the caller.
pub async fn remove_all(
    _: &Disruption,
    cri_socket: &str,
    limits: Limits,
    needed: Needed,
) -> Result<(), SandboxError> {
    let runtime = Runtime::connect(cri_socket, limits).await?;
    match remove_until_none_is_left(&runtime, needed).await {
        Err(SandboxError::Left(failures))
            if needed == Needed::End
                && empty_stopped(&runtime).await.unwrap_or(false)
                && failures.iter().all(may_concern_network) =>
        {
            Err(SandboxError::Unreleased(failures))
        }
        removed => removed,
    }
}

/// A Pod that has stopped without an error has released its address.
fn may_concern_network(failure: &cri::Error) -> bool {
    matches!(failure.call, Call::StopPod(_))
}

/// If all sandboxes have stopped, removes their containers, and returns `true`.
async fn empty_stopped(runtime: &Runtime) -> Result<bool, cri::Error> {
    if runtime.pod_sandboxes().await?.iter().any(|sandbox| sandbox.ready) {
        return Ok(false);
    }
    for container in runtime.containers().await? {
        runtime.remove_container(&container.id).await?;
    }
    Ok(true)
}

/// Like [`remove_all`] with [`Needed::Stay`], on a node that stays in its cluster: the API server and etcd get the time to let
/// their clients leave.
pub(crate) async fn remove_gracefully(
    disruption: &Disruption,
    cri_socket: &str,
    limits: Limits,
    (api, host): (&ApiAccess, &dyn Observe),
) -> Result<(), SandboxError> {
    let runtime = Runtime::connect(cri_socket, limits).await?;
    remove_up_to(Turn::OnHostNetwork, &runtime, Needed::Stay).await?;
    let components = [Component::KubeApiServer, Component::Etcd];
    disruption.stop_in_order((&runtime, api, host), &components, |_| true, Removal::Pod).await?;
    remove_until_none_is_left(&runtime, Needed::Stay).await
}

/// DIFFERS: kubeadm lists the Pods only once, and so misses what the kubelet was just creating.
async fn remove_until_none_is_left(runtime: &Runtime, needed: Needed) -> Result<(), SandboxError> {
    remove_up_to(Turn::Etcd, runtime, needed).await?;
    let listed = runtime.remove_leftovers().await.map_err(|failure| SandboxError::Left(vec![failure]))?;
    if listed.is_empty() { Ok(()) } else { Err(SandboxError::StillListed(listed)) }
}

async fn remove_up_to(last: Turn, runtime: &Runtime, needed: Needed) -> Result<(), SandboxError> {
    let mut sandboxes = Vec::new();
    for sandbox in runtime.pod_sandboxes().await? {
        let is_on_host_network = runtime.is_on_host_network(&sandbox.id).await.unwrap_or(false);
        sandboxes.push((turn(&sandbox, is_on_host_network), sandbox.id));
    }
    sandboxes.retain(|(turn, _)| *turn <= last);
    sandboxes.sort_by_key(|(turn, _)| *turn);
    let mut failures = Vec::new();
    for turn in sandboxes.chunk_by(|(one, _), (next, _)| one == next) {
        for some in turn.chunks(AT_ONCE) {
            let removed = join_all(some.iter().map(|(_, id)| runtime.remove_pod(id))).await;
            failures.extend(removed.into_iter().filter_map(Result::err));
        }
        if needed == Needed::Stay && !failures.is_empty() {
            break;
        }
    }
    if failures.is_empty() { Ok(()) } else { Err(SandboxError::Left(failures)) }
}

fn turn(sandbox: &PodSandbox, is_on_host_network: bool) -> Turn {
    match sandbox.labels.get("component").map(String::as_str) {
        _ if !is_on_host_network => Turn::Addressed,
        Some("etcd") => Turn::Etcd,
        Some("kube-apiserver") => Turn::ApiServer,
        _ => Turn::OnHostNetwork,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn those_that_others_need_end_last() {
        let pod = |component: &str, is_on_host_network| {
            let labels = [("component".to_owned(), component.to_owned())].into();
            let sandbox = PodSandbox {
                id: String::new(),
                namespace: "kube-system".into(),
                name: String::new(),
                labels,
                ready: true,
            };
            turn(&sandbox, is_on_host_network)
        };
        let expected = [
            pod("csi-node-driver", false),
            pod("kube-proxy", true),
            pod("kube-apiserver", true),
            pod("etcd", true),
        ];
        assert!(expected.is_sorted_by(|one, next| one < next), "{expected:?}");
        // A user's Pod that happens to have the label of etcd.
        assert_eq!(pod("etcd", false), Turn::Addressed);
    }
}
