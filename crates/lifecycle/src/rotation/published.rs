//! The objects in which a cluster publishes its CAs.

use std::path::Path;

use cluster::artifacts::cluster_info::{CLUSTER_INFO, KUBECONFIG_KEY};
use cluster::artifacts::kubeconfig::Kubeconfig;
use cluster::artifacts::object::{KUBE_PUBLIC, KUBE_SYSTEM};
use cluster::artifacts::upload_certs::KUBEADM_CERTS;
use cluster::kube::{ApiError, Client, Deadline, ObjectPath, Poll};
use kubeadm::Context;
use kubeadm::observed::certificates::files::load_certificates;
use kubeadm::observed::certificates::rotation::bridge;
use pki::Certificate;

use super::credential::{Trusted, trust};
use super::keys::BACKDATE;
use super::record::{API_TIMEOUT, Record, key_ids_of_api_server, patiently};
use super::{Root, tokens};

/// The ConfigMap from which aggregated API servers read their CAs. API servers only ever add to it
/// (kubernetes/kubernetes#82429).
const AUTHENTICATION: &str = "extension-apiserver-authentication";
const AUTHENTICATION_KEYS: [(Root, &str); 2] =
    [(Root::Cluster, "client-ca-file"), (Root::FrontProxy, "requestheader-client-ca-file")];

/// Publishes the CAs that joining nodes trust. The controller manager signs the new content by itself.
pub(super) async fn cluster_info(client: &Client, trusted: &Trusted<'_>) -> Result<(), ApiError> {
    let edit = |text: &str| {
        let mut kubeconfig = Kubeconfig::parse(text).ok()?;
        trust(&mut kubeconfig, trusted).then(|| kubeconfig.render())
    };
    edit_config_map(client, KUBE_PUBLIC, CLUSTER_INFO, KUBECONFIG_KEY, edit).await
}

/// Repairs the objects from before a rotation that a snapshot has restored. Each is compared with this node's files, so a node
/// that joined after the rotation can do it too.
pub(super) async fn repair(context: Context<'_>, client: &Client, directory: &Path) -> Result<(), ApiError> {
    let host = context.host;
    let load = |name: &str| load_certificates(host, &directory.join(name)).unwrap_or_default();
    let (cas, of_proxy) = (load("ca.crt"), load("front-proxy-ca.crt"));
    if cas.is_empty() || bridge(&cas).is_some() {
        return Ok(());
    }
    let parse = |pem: &[u8]| Certificate::parse_all_pem(pem).unwrap_or_default();
    let is_outdated = |pem: &[u8]| {
        let (published, is_own) =
            (parse(pem), |ca: &Certificate| cas.iter().any(|it| it == ca || it.is_signed_by(ca)));
        bridge(&published).is_some() || !(published.is_empty() || published.iter().any(is_own))
    };
    let maps = |namespace| ObjectPath::collection("v1", "ConfigMap", namespace);
    let entry = async |path: &ObjectPath, key: &str| {
        let found = patiently(async || client.find(path).await).await?.unwrap_or_default();
        Ok::<_, ApiError>(found["data"][key].as_str().unwrap_or_default().to_owned())
    };
    let authentication = maps(KUBE_SYSTEM)?.named(AUTHENTICATION);
    for ((_, key), own) in AUTHENTICATION_KEYS.into_iter().zip([&cas, &of_proxy]) {
        if parse(entry(&authentication, key).await?.as_bytes()).iter().any(|ca| !own.contains(ca)) {
            // API servers recreate this ConfigMap at once, with the CAs that they have loaded.
            client.delete(&authentication).await?;
        }
    }

    let edit = |text: &str| {
        let mut kubeconfig = Kubeconfig::parse(text).ok()?;
        let cluster =
            kubeconfig.clusters.values_mut().next().filter(|cluster| is_outdated(&cluster.ca_data()))?;
        cluster.embed_ca(Certificate::bundle_to_pem(&cas).as_bytes());
        Some(kubeconfig.render())
    };
    let has_own_ca = edit(&entry(&maps(KUBE_PUBLIC)?.named(CLUSTER_INFO), KUBECONFIG_KEY).await?).is_none();
    let mut key_ids = key_ids_of_api_server(host);
    // The tokens of very old clusters name no key, and may well be valid.
    key_ids.extend((has_own_ca && !key_ids.is_empty()).then(String::new));
    tokens::renew(context, client, &key_ids, API_TIMEOUT).await?;
    if has_own_ca {
        return Ok(());
    }
    remove_uploaded_certificates(client).await?;
    if let Some(began) = cas.first().and_then(|ca| ca.not_before().checked_add(BACKDATE).ok()) {
        tokens::delete_bootstrap_tokens(context, client, began).await?;
    }
    // Pods read the CA once, and the restored ones may have started before the controller manager has published it.
    let (root, deadline, mut poll) =
        (maps(KUBE_SYSTEM)?.named("kube-root-ca.crt"), Deadline::after(API_TIMEOUT), Poll::shared());
    while is_outdated(entry(&root, "ca.crt").await?.as_bytes()) && poll.pause(deadline).await {}
    let pods = ObjectPath::collection("v1", "Pod", KUBE_SYSTEM)?;
    for app in ["kube-proxy", "kube-dns"] {
        for pod in client.list(&pods, Some(&format!("labelSelector=k8s-app={app}"))).await? {
            client.delete(&pods.clone().named(pod["metadata"]["name"].as_str().unwrap_or_default())).await?;
        }
    }
    context.say(
        "The cluster publishes this node's CA again. kube-proxy and CoreDNS restart; restart other \
         Pods that report x509 errors.",
    );
    edit_config_map(client, KUBE_PUBLIC, CLUSTER_INFO, KUBECONFIG_KEY, edit).await
}

/// Deletes what `upload-certs` has stored. A control-plane node that joined with it would get the keys of an earlier phase.
pub(super) async fn remove_uploaded_certificates(client: &Client) -> Result<(), ApiError> {
    let path = ObjectPath::collection("v1", "Secret", KUBE_SYSTEM)?.named(KUBEADM_CERTS);
    patiently(async || client.delete(&path).await).await.map(drop)
}

/// Removes the replaced CAs, the bridges and the earlier tokens from the cluster. Call this only when no
/// API server accepts them any more.
pub(super) async fn remove_replaced(
    context: Context<'_>,
    client: &Client,
    record: &Record,
) -> Result<(), ApiError> {
    remove_uploaded_certificates(client).await?;
    if let Some(ca) = record.cas.get(&Root::Cluster) {
        cluster_info(client, &Trusted { succession: ca, cas: vec![&ca.to] }).await?;
        if !record.is_aborted {
            tokens::delete_bootstrap_tokens(context, client, record.began).await?;
        }
    }
    if let Some(ids) = &record.token_keys {
        tokens::renew(context, client, std::slice::from_ref(&ids.to), API_TIMEOUT).await?;
    }
    for (root, key) in AUTHENTICATION_KEYS {
        let Some(ca) = record.cas.get(&root) else { continue };
        let trusted = Trusted { succession: ca, cas: vec![&ca.to] };
        let edit = |text: &str| {
            let existing = Certificate::parse_all_pem(text.as_bytes()).ok()?;
            let bundle = trusted.replacing(&existing);
            (bundle != existing).then(|| Certificate::bundle_to_pem(&bundle))
        };
        edit_config_map(client, KUBE_SYSTEM, AUTHENTICATION, key, edit).await?;
    }
    Ok(())
}

/// Changes one entry of a ConfigMap, if it exists and `edit` returns a new text.
async fn edit_config_map(
    client: &Client,
    namespace: &str,
    name: &str,
    key: &str,
    edit: impl Fn(&str) -> Option<String>,
) -> Result<(), ApiError> {
    let path = ObjectPath::collection("v1", "ConfigMap", namespace)?.named(name);
    let attempt = async || {
        let Some(mut object) = client.find(&path).await? else { return Ok(()) };
        let Some(edited) = object["data"][key].as_str().and_then(&edit) else { return Ok(()) };
        object["data"][key] = edited.into();
        client.replace(&object).await.map(drop)
    };
    Poll::shared().retry(Deadline::after(API_TIMEOUT), attempt).await
}
