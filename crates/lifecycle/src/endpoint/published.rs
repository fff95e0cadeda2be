//! Updates the three ConfigMaps through which a cluster publishes its endpoint to nodes.

use std::time::Duration;

use cluster::artifacts::cluster_info::{CLUSTER_INFO, KUBECONFIG_KEY};
use cluster::artifacts::kubeconfig::Kubeconfig;
use cluster::artifacts::object::{KUBE_PUBLIC, KUBE_SYSTEM};
use cluster::kube::{ApiError, Client, Deadline, ObjectPath, Poll};
use serde_json::{Value, json};

use super::EndpointError;

/// Timeout for updating a ConfigMap that others keep changing concurrently.
const CONFIG_MAP_UPDATE_TIMEOUT: Duration = Duration::from_secs(60);
pub(super) const KUBE_PROXY: &str = "kube-proxy";
pub(super) const KUBE_PROXY_KUBECONFIG: &str = "kubeconfig.conf";
/// Changing this annotation restarts the kube-proxy Pods, so that they read their kubeconfig again.
const ANNOTATION: &str = "kubewright.dev/control-plane-endpoint";

/// Edits the cluster configuration in `kubeadm-config`.
pub(super) async fn store_configuration(
    client: &Client,
    edit: impl Fn(&str) -> Option<String>,
) -> Result<(), EndpointError> {
    let failure = "cannot update the cluster configuration, ConfigMap kubeadm-config";
    change(client, (KUBE_SYSTEM, "kubeadm-config", "ClusterConfiguration"), edit, failure).await.map(drop)
}

/// Puts the URL into `cluster-info` for joining nodes. The controller manager signs it again by itself.
pub(super) async fn publish(client: &Client, url: &str) -> Result<(), EndpointError> {
    let failure = "cannot update the ConfigMap cluster-info, which joining nodes read";
    let point = |text: &str| pointed(text, url);
    change(client, (KUBE_PUBLIC, CLUSTER_INFO, KUBECONFIG_KEY), point, failure).await.map(drop)
}

/// Points kube-proxy to the URL, if the cluster has kube-proxy.
pub(super) async fn point_kube_proxy(
    client: &Client,
    url: &str,
    stays: &dyn Fn(&str) -> bool,
) -> Result<(), EndpointError> {
    let failure = "cannot update the kubeconfig of kube-proxy";
    let is_kept = |text: &str| {
        Kubeconfig::parse(text).is_ok_and(|it| it.clusters.values().any(|it| stays(it.server())))
    };
    let point = |text: &str| pointed(text, url).filter(|_| !is_kept(text));
    if !change(client, (KUBE_SYSTEM, KUBE_PROXY, KUBE_PROXY_KUBECONFIG), point, failure).await? {
        return Ok(());
    }
    restart_kube_proxy(client, url).await.map_err(|source| EndpointError::Api { context: failure, source })
}

/// Restarts the Pods of kube-proxy, unless they were started for this URL.
pub(super) async fn restart_kube_proxy(client: &Client, url: &str) -> Result<(), ApiError> {
    let patch = json!({ "spec": { "template": { "metadata": { "annotations": { ANNOTATION: url } } } } });
    let path = ObjectPath::collection("apps/v1", "DaemonSet", KUBE_SYSTEM)?.named(KUBE_PROXY);
    match client.patch_strategic(&path, &patch).await {
        Err(error) if !error.is_not_found() => Err(error),
        _ => Ok(()),
    }
}

/// The kubeconfig with its clusters pointed to `url`; `None` if that changes nothing or it cannot be parsed.
fn pointed(text: &str, url: &str) -> Option<String> {
    let mut kubeconfig = Kubeconfig::parse(text).ok()?;
    kubeconfig.clusters.values_mut().for_each(|cluster| cluster.set_server(url));
    let rendered = kubeconfig.render();
    (rendered != text).then_some(rendered)
}

/// Edits one entry of a ConfigMap, and returns whether the entry exists.
async fn change(
    client: &Client,
    (namespace, name, key): (&str, &str, &str),
    edit: impl Fn(&str) -> Option<String>,
    failure: &'static str,
) -> Result<bool, EndpointError> {
    let failed = |source| EndpointError::Api { context: failure, source };
    let path =
        ObjectPath::collection("v1", "ConfigMap", namespace).map_err(|e| failed(e.into()))?.named(name);
    let deadline = Deadline::after(CONFIG_MAP_UPDATE_TIMEOUT);
    let mut poll = Poll::shared();
    loop {
        let attempt = async {
            let Some(mut found) = client.find(&path).await? else { return Ok(false) };
            let Some(text) = found.pointer("/data").and_then(|data| data.get(key)).and_then(Value::as_str)
            else {
                return Ok(false);
            };
            if let Some(edited) = edit(text) {
                found["data"][key] = edited.into();
                client.replace(&found).await?;
            }
            Ok(true)
        };
        match attempt.await {
            Ok(done) => return Ok(done),
            Err(source) if !poll.pause(deadline).await => return Err(failed(source)),
            Err(_) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_address_changes_in_a_kubeconfig() {
        let text = Kubeconfig::new(
            "https://a:1",
            "c",
            "u",
            b"ca",
            &cluster::artifacts::kubeconfig::Credentials::None,
        )
        .render();
        let moved = pointed(&text, "https://b:2").unwrap();
        assert_eq!(moved, text.replace("https://a:1", "https://b:2"));
        assert_eq!(pointed(&moved, "https://b:2"), None);
    }
}
