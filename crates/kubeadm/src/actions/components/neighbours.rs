//! Static Pods of others that hold this node's credentials, such as kube-vip.
//!
//! A container that mounts a single file never sees its replacement, and most clients read a kubeconfig only once.

use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use cluster::artifacts::static_pod::Component;
use cluster::kube::{Deadline, Poll};
use cri::{Container, ContainerState, Limits, Runtime};
use host::service::Query;
use host::{Diagnostic, Observe};
use serde_json::Value;
use tokio::time::timeout;

use super::stopping::GRACE;
use crate::observed::kubelet_settings::KubeletSettings;
use crate::observed::manifest::{certificates_dir, static_pods};
use crate::observed::node_files::kubeconfig_files;
use crate::observed::this_node;
use crate::situation::administrator;
use crate::{Context, Event};

/// How long the kubelet may take to start a container again.
const START_TIMEOUT: Duration = Duration::from_secs(90);
const ENDPOINT_TIMEOUT: Duration = Duration::from_secs(3);

/// Whether a Pod with outdated credentials is restarted, or only named.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outdated {
    Restart,
    Name,
}

/// Finds the Pods that have been running since before their credentials changed. Failures are warnings: the files are in place.
pub async fn refresh(context: Context<'_>, wanted: Outdated) {
    let host = context.host;
    for (manifest, pod) in static_pods(host) {
        let changed = credentials(host, &pod).iter().filter_map(|path| host.modified(path)).max();
        let Some(changed) = changed.filter(|time| *time <= SystemTime::now()) else { continue };
        let reason = match renew(context, &pod, changed, wanted).await {
            Ok(None) => continue,
            Ok(Some(reason)) => reason.to_owned(),
            Err(e) => format!("may have old credentials: {}", Diagnostic::of(&e).one_line()),
        };
        context.tell(Event::warning(format!("the Pod of {} {reason}", manifest.display())));
    }
}

/// Returns what is left to the user.
async fn renew(
    context: Context<'_>,
    pod: &Value,
    changed: SystemTime,
    wanted: Outdated,
) -> Result<Option<&'static str>, cri::Error> {
    let (host, metadata) = (context.host, &pod["metadata"]);
    let runtime =
        Runtime::connect(&KubeletSettings::observe(host).cri_socket(host), Limits::default()).await?;
    let name = format!(
        "{}-{}",
        metadata["name"].as_str().unwrap_or_default(),
        this_node::name_on_disk(host).unwrap_or_default()
    );
    let look = async || running(&runtime, metadata["namespace"].as_str().unwrap_or("default"), &name).await;
    let before = look().await?;
    let old: Vec<&Container> = before.iter().filter(|it| it.created < changed).collect();
    if old.is_empty() {
        return Ok(None);
    }
    let comes_back = pod["spec"]["restartPolicy"].as_str().is_none_or(|policy| policy == "Always")
        && host.query(Query::ServiceActive("kubelet")).is_ok_and(|answer| answer.success);
    // Nothing here knows the quorum of another etcd.
    if wanted == Outdated::Name
        || !comes_back
        || old.iter().any(|it| it.name.starts_with(Component::Etcd.name()))
    {
        return Ok(Some("has old credentials until you restart it"));
    }
    let had_endpoint = has_endpoint(host).await;
    context.say(format!("Restarting the Pod {name}, which has old credentials"));
    for container in old {
        runtime.stop_container(&container.id, GRACE).await?;
        // An exited container would make the kubelet back off. The kubelet may remove it first.
        let _ = runtime.remove_container(&container.id).await;
    }
    let (deadline, mut poll) = (Deadline::after(START_TIMEOUT), Poll::shared());
    while look().await?.len() < before.len() || had_endpoint && !has_endpoint(host).await {
        if !poll.pause(deadline).await {
            return Ok(Some("has not recovered with its new credentials; see: crictl ps --all"));
        }
    }
    Ok(None)
}

/// Whether the cluster's endpoint responds. The Pod may be what provides it.
async fn has_endpoint(host: &dyn Observe) -> bool {
    let Some(client) = administrator(host, None).await else { return false };
    matches!(timeout(ENDPOINT_TIMEOUT, client.health("/livez/ping")).await, Ok(Ok(_)))
}

async fn running(runtime: &Runtime, namespace: &str, pod: &str) -> Result<Vec<Container>, cri::Error> {
    let (mut sandboxes, mut containers) = (runtime.pod_sandboxes().await?, runtime.containers().await?);
    sandboxes.retain(|it| it.namespace == namespace && it.name == pod);
    containers
        .retain(|it| it.state == ContainerState::Running && sandboxes.iter().any(|pod| pod.id == it.sandbox));
    Ok(containers)
}

/// The kubeconfigs and certificates that a Pod of others mounts singly, and the kubeconfigs that it names in a mounted directory.
fn credentials(host: &dyn Observe, pod: &Value) -> Vec<PathBuf> {
    if Component::ALL.iter().any(|it| pod["metadata"]["name"] == it.name()) {
        return Vec::new();
    }
    let real = |path: &Path| host.canonical(path).ok().flatten().unwrap_or_else(|| path.into());
    let volumes = pod["spec"]["volumes"].as_array().into_iter().flatten();
    let mounted: Vec<PathBuf> =
        volumes.filter_map(|it| Some(real(it["hostPath"]["path"].as_str()?.as_ref()))).collect();
    let (containers, certificates) = (pod["spec"]["containers"].to_string(), real(&certificates_dir(host)));
    let kubeconfigs = kubeconfig_files().filter_map(|file| {
        let path = real(&file.path);
        let is_named = containers.contains(file.path.file_name()?.to_str()?);
        mounted.iter().any(|it| *it == path || is_named && path.starts_with(it)).then_some(path)
    });
    let single = mounted.iter().filter(|it| it.starts_with(&certificates) && it.extension().is_some());
    kubeconfigs.chain(single.cloned()).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::testbed::fake_host::FakeHost;

    #[test]
    fn only_pods_of_others_with_credentials_count() {
        let count = |name: &str, path: &str, argument: &str| {
            let spec =
                json!({"containers": [{"args": [argument]}], "volumes": [{"hostPath": {"path": path}}]});
            credentials(&FakeHost::ready(), &json!({"metadata": {"name": name}, "spec": spec})).len()
        };
        assert_eq!(count("vip", "/etc/kubernetes/super-admin.conf", ""), 1);
        assert_eq!(count("vip", "/etc/kubernetes/pki/ca.crt", ""), 1);
        assert_eq!(count("vip", "/etc/kubernetes", "--kubeconfig=/k/admin.conf"), 1);
        assert_eq!(count("vip", "/etc/kubernetes", ""), 0);
        assert_eq!(count("vip", "/etc/kubernetes/pki/etcd", ""), 0);
        assert_eq!(count("kube-scheduler", "/etc/kubernetes/scheduler.conf", ""), 0);
    }
}
