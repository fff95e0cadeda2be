//! The public ConfigMap by which joining nodes find and trust the cluster.
//!
//! The controller that normally signs it starts only after leader election. The same signature is added here at once, so that a
//! node can join as soon as `init` has finished.

use std::path::Path;

use cluster::api::token::BootstrapTokenString;
use cluster::artifacts::cluster_info;
use cluster::artifacts::kubeconfig::Kubeconfig;
use cluster::artifacts::object::{KUBE_PUBLIC, Object};
use cluster::kube::{self, ApiError, Client, Deadline, ObjectPath};
use host::Observe;
use serde_json::Value;

use crate::actions::error::ChangeError;

/// Publishes the cluster of a kubeconfig.
pub(crate) async fn perform(
    client: &Client,
    host: &dyn Observe,
    path: &Path,
    tokens: &[BootstrapTokenString],
    deadline: Deadline<'_>,
) -> Result<(), ChangeError> {
    for object in objects(host, path, tokens)? {
        kube::apply(client, &object, deadline)
            .await
            .map_err(ChangeError::api("error creating bootstrap ConfigMap"))?;
    }
    Ok(())
}

/// The objects to publish.
pub(crate) fn objects(
    host: &dyn Observe,
    path: &Path,
    tokens: &[BootstrapTokenString],
) -> Result<Vec<Object>, ChangeError> {
    let text = host
        .read_text(path)?
        .ok_or(ChangeError::Missing { path: path.into(), made_by: "kubeadm init phase kubeconfig admin" })?;
    let bad = |reason: String| ChangeError::Content { path: path.into(), reason };
    let admin = Kubeconfig::parse(&text).map_err(|e| bad(e.to_string()))?;
    let (_, cluster) =
        admin.current_cluster().ok_or_else(|| bad("its current context has no cluster".into()))?;
    let mut objects = cluster_info::objects(cluster.clone());
    if let Some(information) = objects.first_mut() {
        sign(&mut information.document, tokens);
    }
    Ok(objects)
}

/// Signs the published cluster for a new token, so that its holder need not wait for the controller.
pub async fn sign_for(client: &Client, token: &BootstrapTokenString) -> Result<(), ApiError> {
    let path = ObjectPath::collection("v1", "ConfigMap", KUBE_PUBLIC)?.named(cluster_info::CLUSTER_INFO);
    let mut information = client.get(&path).await?;
    sign(&mut information, std::slice::from_ref(token));
    client.replace(&information).await.map(drop)
}

/// Adds a signature for each token.
fn sign(information: &mut Value, tokens: &[BootstrapTokenString]) {
    let Some(data) = information.get_mut("data").and_then(Value::as_object_mut) else { return };
    let Some(kubeconfig) = data.get("kubeconfig").and_then(Value::as_str).map(str::to_owned) else { return };
    for token in tokens {
        let signature = pki::jws::detached_signature(&kubeconfig, token.inner());
        data.insert(format!("jws-kubeconfig-{}", token.id()), signature.into());
    }
}
