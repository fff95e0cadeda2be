//! The objects in which a cluster publishes its CAs, and the tokens that it stores.

use std::path::Path;

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use cluster::artifacts::cluster_info::{CLUSTER_INFO, KUBECONFIG_KEY};
use cluster::artifacts::kubeconfig::Kubeconfig;
use cluster::artifacts::object::{KUBE_PUBLIC, KUBE_SYSTEM};
use cluster::artifacts::upload_certs::KUBEADM_CERTS;
use cluster::kube::{ApiError, Client, Deadline, ObjectPath, Poll};
use host::Observe;
use kubeadm::observed::certificates::rotation::{bridge, cluster_cas};
use pki::Certificate;
use serde_json::{Value, json};

use super::Root;
use super::credential::{Trusted, trust};
use super::record::{API_TIMEOUT, Record, accepted_key_ids, patiently};

/// The ConfigMap from which aggregated API servers read their CAs. API servers only ever add to it
/// (kubernetes/kubernetes#82429).
const AUTHENTICATION: &str = "extension-apiserver-authentication";
const AUTHENTICATION_KEYS: [(Root, &str); 2] =
    [(Root::Cluster, "client-ca-file"), (Root::FrontProxy, "requestheader-client-ca-file")];
const TOKEN_TYPE: &str = "kubernetes.io/service-account-token";

/// Publishes the CAs that joining nodes trust. The controller manager signs the new content by itself.
pub(super) async fn cluster_info(client: &Client, trusted: &Trusted<'_>) -> Result<(), ApiError> {
    let edit = |text: &str| {
        let mut kubeconfig = Kubeconfig::parse(text).ok()?;
        trust(&mut kubeconfig, trusted).then(|| kubeconfig.render())
    };
    edit_config_map(client, KUBE_PUBLIC, CLUSTER_INFO, KUBECONFIG_KEY, edit).await
}

/// Repairs the objects from before a rotation that a snapshot has restored. Does nothing unless `cluster-info` has a
/// replaced CA.
pub(super) async fn repair(client: &Client, host: &dyn Observe, directory: &Path) -> Result<(), ApiError> {
    let cas = cluster_cas(host, directory);
    let Some((current, former)) = cas.split_first().filter(|_| bridge(&cas).is_none()) else { return Ok(()) };
    let edit = |text: &str| {
        let mut kubeconfig = Kubeconfig::parse(text).ok()?;
        let cluster = kubeconfig.clusters.values_mut().next()?;
        let published = Certificate::parse_all_pem(&cluster.ca_data()).ok()?;
        published.iter().any(|ca| former.contains(ca) && ca != current).then_some(())?;
        cluster.embed_ca(current.to_pem().as_bytes());
        Some(kubeconfig.render())
    };
    let found =
        client.find(&ObjectPath::collection("v1", "ConfigMap", KUBE_PUBLIC)?.named(CLUSTER_INFO)).await?;
    if found.and_then(|object| edit(object["data"][KUBECONFIG_KEY].as_str()?)).is_none() {
        return Ok(());
    }
    // API servers recreate this ConfigMap at once, with the CAs that they have loaded.
    client.delete(&ObjectPath::collection("v1", "ConfigMap", KUBE_SYSTEM)?.named(AUTHENTICATION)).await?;
    renew_tokens(client, &accepted_key_ids(host, directory)).await?;
    edit_config_map(client, KUBE_PUBLIC, CLUSTER_INFO, KUBECONFIG_KEY, edit).await
}

/// Deletes what `upload-certs` has stored. A control-plane node that joined with it would get the keys of an earlier phase.
pub(super) async fn remove_uploaded_certificates(client: &Client) -> Result<(), ApiError> {
    let path = ObjectPath::collection("v1", "Secret", KUBE_SYSTEM)?.named(KUBEADM_CERTS);
    patiently(async || client.delete(&path).await).await.map(drop)
}

/// Removes the replaced CAs, the bridges and the tokens of the replaced key from the cluster. Call this only when no
/// API server accepts them any more.
pub(super) async fn remove_replaced(client: &Client, record: &Record) -> Result<(), ApiError> {
    remove_uploaded_certificates(client).await?;
    if let Some(ca) = record.cas.get(&Root::Cluster) {
        cluster_info(client, &Trusted { succession: ca, cas: vec![&ca.to] }).await?;
    }
    if let Some(ids) = &record.token_keys {
        renew_tokens(client, std::slice::from_ref(&ids.to)).await?;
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

/// Makes the controller manager reissue the tokens in Secrets that none of `key_ids` signed. This invalidates the old
/// tokens at once, so it is done only when API servers reject them anyway.
async fn renew_tokens(client: &Client, key_ids: &[String]) -> Result<(), ApiError> {
    let secrets = ObjectPath::collection("v1", "Secret", "")?;
    let selector = format!("fieldSelector=type={TOKEN_TYPE}");
    for secret in patiently(async || client.list(&secrets, Some(&selector)).await).await? {
        if !key_ids.is_empty() && key_ids.iter().all(|id| has_token_of_another_key(&secret, id)) {
            let text = |field: &str| secret["metadata"][field].as_str().unwrap_or_default();
            let path = ObjectPath::collection("v1", "Secret", text("namespace"))?.named(text("name"));
            let patch = json!({ "data": { "token": null } });
            match patiently(async || client.patch_strategic(&path, &patch).await).await {
                Err(e) if !e.is_not_found() => return Err(e),
                _ => {}
            }
        }
    }
    Ok(())
}

/// Whether a Secret has a service account token that the key with this ID has not signed.
pub(super) fn has_token_of_another_key(secret: &Value, key_id: &str) -> bool {
    let header = || {
        let token = STANDARD.decode(secret["data"]["token"].as_str()?).ok()?;
        let header = URL_SAFE_NO_PAD.decode(token.split(|byte| *byte == b'.').next()?).ok()?;
        serde_json::from_slice::<Value>(&header).ok()
    };
    secret["type"] == TOKEN_TYPE && header().is_some_and(|header| header["kid"] != key_id)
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
