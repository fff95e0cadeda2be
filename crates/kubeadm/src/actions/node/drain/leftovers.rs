//! Stops the Pods that a drain has left on a node with a dead kubelet, before the node leaves the cluster.
//!
//! Once the Node is deleted, a StatefulSet starts successors of these Pods. Containers outlive their runtime, so only the host's
//! processes show that a Pod has stopped.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use cluster::kube::{Client, Deadline, Poll};
use cri::{Limits, Runtime};
use futures_util::future::join_all;
use host::service::{self, ServiceAction};
use host::{Host, HostError, Observe};
use serde_json::{Value, json};

use super::fate::{Fate, Losses, fate};
use super::readiness::KUBELET;
use super::{API_TIMEOUT, name_of, pods_of};
use crate::actions::error::ChangeError;
use crate::actions::node::known_runtime::KnownRuntime;
use crate::actions::node::pod_stop::{is_sandbox_of, stop_sandbox};
use crate::observed::kubelet_settings::KubeletSettings;

/// How long a container runtime may take to respond after its start.
const RUNTIME_START_TIMEOUT: Duration = Duration::from_secs(20);
/// How long stopped processes may take to exit.
const EXIT_TIMEOUT: Duration = Duration::from_secs(10);

/// Lists the Pods of a node that a drain should have moved, with only the fields that [`stop`] needs.
pub async fn list(client: &Client, node: &str) -> Result<Vec<Value>, ChangeError> {
    let pods = pods_of(client, node, Deadline::after(API_TIMEOUT)).await?;
    let summary = |pod: &Value| {
        let metadata = &pod["metadata"];
        json!({
            "metadata": { "namespace": metadata["namespace"], "name": metadata["name"], "uid": metadata["uid"] },
            "spec": { "terminationGracePeriodSeconds": pod["spec"]["terminationGracePeriodSeconds"] },
        })
    };
    Ok(pods.iter().filter(|pod| fate(pod, Losses::default()) != Fate::Stays).map(summary).collect())
}

/// Stops this host's kubelet and these Pods, and fails if one of their processes is left. Returns whether the container runtime works.
pub async fn stop(host: &dyn Host, pods: &[Value]) -> Result<bool, ChangeError> {
    let cri_socket = KubeletSettings::observe(host).cri_socket(host);
    // A kubelet that recovers would start the Pods again.
    if service::is_active(host, KUBELET)? {
        host.service(ServiceAction::Stop, KUBELET)?;
    }
    let runtime = revive(host, &cri_socket).await;
    if let Some(runtime) = &runtime {
        let sandboxes = runtime.pod_sandboxes().await.unwrap_or_default();
        let meant =
            sandboxes.iter().filter_map(|it| Some((it, pods.iter().find(|pod| is_sandbox_of(it, pod))?)));
        // Errors are ignored, because the processes decide.
        join_all(meant.map(|(sandbox, pod)| stop_sandbox(runtime, sandbox, Some(pod)))).await;
    }
    // With the systemd driver, a Pod's cgroup is a unit, which can be stopped without the runtime.
    for (_, cgroup) in running(host, pods)?.iter().filter(|(_, cgroup)| cgroup.ends_with(".slice")) {
        let _: Result<(), HostError> = host.service(ServiceAction::Stop, cgroup);
    }
    let (deadline, mut poll) = (Deadline::after(EXIT_TIMEOUT), Poll::shared());
    loop {
        let names: Vec<String> = running(host, pods)?.into_iter().map(|(pod, _)| pod).collect();
        if names.is_empty() {
            return Ok(runtime.is_some());
        }
        if !poll.pause(deadline).await {
            return Err(ChangeError::Refused {
                reason: format!("these Pods cannot be stopped, and must not run twice: {}", names.join(", ")),
                help: "repair the container runtime, or switch the host off, and run the command again"
                    .into(),
            });
        }
    }
}

/// Connects to the runtime. One that is down is started, and then finds its containers again.
async fn revive(host: &dyn Host, cri_socket: &str) -> Option<Runtime> {
    let connect = async || {
        let runtime = Runtime::connect(cri_socket, Limits::default()).await?;
        runtime.version().await.map(|_| runtime)
    };
    if let Ok(runtime) = connect().await {
        return Some(runtime);
    }
    for service in KnownRuntime::of_socket(cri_socket)?.services {
        host.service(ServiceAction::Start, service).ok()?;
    }
    Poll::shared().retry(Deadline::after(RUNTIME_START_TIMEOUT), connect).await.ok()
}

/// Returns the Pods that have a process, each with the name of its cgroup.
fn running(host: &dyn Observe, pods: &[Value]) -> Result<BTreeSet<(String, String)>, ChangeError> {
    let (processes, mut found) = (Path::new("/proc"), BTreeSet::new());
    let entries = host
        .list(processes)?
        .ok_or_else(|| ChangeError::Content { path: processes.into(), reason: "it does not exist".into() })?;
    for entry in entries.iter().filter(|name| name.to_string_lossy().parse::<u32>().is_ok()) {
        let process = processes.join(entry);
        let cgroups = match host.read(&process.join("cgroup")) {
            // The read fails if the process ends just then.
            Err(_) if !host.try_exists(&process)? => None,
            read => read?,
        };
        let cgroups = String::from_utf8_lossy(&cgroups.unwrap_or_default()).into_owned();
        for cgroup in cgroups.split(['/', '\n']).filter(|name| name.contains("pod")) {
            // systemd's names have underscores in place of the UID's hyphens.
            let plain = cgroup.replace('_', "-");
            let is_meant = |pod: &&Value| {
                pod["metadata"]["uid"].as_str().is_some_and(|uid| plain.contains(&format!("pod{uid}")))
            };
            found.extend(pods.iter().find(is_meant).map(|pod| (name_of(pod), cgroup.to_owned())));
        }
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testbed::fake_host::FakeHost;

    #[test]
    fn a_pod_runs_while_its_cgroup_has_a_process() {
        let mut host = FakeHost::ready();
        host.file("/proc/1/cgroup", "0::/init.scope\n")
            .file("/proc/7/cgroup", "0::/kubepods.slice/kubepods-pod1_a.slice/cri-containerd-5.scope\n")
            .file(
                "/proc/8/cgroup",
                "4:memory:/kubepods/burstable/pod2-b/6\n3:pids:/kubepods/burstable/pod2-b/6\n",
            )
            .file("/proc/9/cgroup", "0::/kubepods.slice/kubepods-pod4_d.slice/cri-containerd-7.scope\n");
        let pods = ["1-a", "2-b", "3-c"]
            .map(|uid| json!({ "metadata": { "namespace": "n", "name": uid, "uid": uid } }));
        let expected = [("n/1-a", "kubepods-pod1_a.slice"), ("n/2-b", "pod2-b")];
        assert_eq!(
            running(&host, &pods).unwrap(),
            expected.map(|(pod, cgroup)| (pod.to_owned(), cgroup.to_owned())).into()
        );
    }
}
