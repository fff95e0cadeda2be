//! The right of API servers to call kubelets, for `kubectl logs` and the like.
//!
//! Up to 1.34.7 and 1.35.4, kubeadm made their client certificate a cluster administrator's. Now a binding gives just
//! that right, and a certificate without the group works only where the binding exists.

use std::path::Path;
use std::time::Duration;

use cluster::artifacts::certificates::KUBELET_CLIENT;
use cluster::artifacts::kubeconfig::Kubeconfig;
use cluster::artifacts::kubeconfig_files::CLUSTER_ADMINS;
use cluster::artifacts::layout::ADMIN_KUBECONFIG;
use cluster::artifacts::rbac::KUBELET_ACCESS;
use cluster::kube::{ApiError, Client, Connection, Deadline, ObjectPath, Poll};
use host::Observe;
use pki::{Identity, PublicKey};

use crate::{Context, Event};

/// Certificates are often renewed while the API server is down, so this is short.
const LIMIT: Duration = Duration::from_secs(3);

/// Whether this is the identity of the API server's kubelet client, with an administrator's power.
pub fn is_overpowered(identity: &Identity) -> bool {
    identity.common_name == KUBELET_CLIENT
        && identity.organizations.iter().any(|group| group == CLUSTER_ADMINS)
}

/// Creates the binding if it is missing. Returns whether it gives the right, which an edited one may not.
pub async fn grant(client: &Client) -> Result<bool, ApiError> {
    let wanted = KUBELET_ACCESS.binding();
    let found = match client.find(&ObjectPath::of(&wanted)?).await? {
        Some(found) => found,
        None => client.create(&wanted).await?,
    };
    Ok(KUBELET_ACCESS.is_given_by(&found))
}

/// Like [`grant`], before a certificate in `directory` is issued. If the answer is no, the certificate keeps the group, and the user is told.
pub(crate) async fn is_granted(context: Context<'_>, kubeconfig: &Path, directory: &Path) -> bool {
    let is_granted = trusts_ca_in(context.host, kubeconfig, directory) == Some(true)
        && try_with(context, kubeconfig).await;
    if !is_granted {
        context.tell(Event::warning(format!(
            "apiserver-kubelet-client is issued with the group {CLUSTER_ADMINS}, because the binding that replaces the \
             group could not be confirmed. Once the API server responds, run: kubeadm certs renew apiserver-kubelet-client"
        )));
    }
    is_granted
}

/// Like [`grant`], before the API server of a joining node starts. A failure is no reason to stop the join.
pub(crate) async fn grant_for_join(context: Context<'_>) {
    if !try_with(context, Path::new(ADMIN_KUBECONFIG)).await {
        context.tell(Event::warning(
            "the binding kubeadm:apiserver-kubelet-client could not be confirmed. If `kubectl logs` is refused, run on \
             this node: kubewright etcd reconcile",
        ));
    }
}

/// Whether a kubeconfig is for the cluster of these certificates. A binding in another cluster says nothing.
fn trusts_ca_in(host: &dyn Observe, kubeconfig: &Path, directory: &Path) -> Option<bool> {
    let read = |path: &Path| host.read_lossy(path).ok()?;
    let parsed = Kubeconfig::parse(&read(kubeconfig)?).ok()?;
    let (_, cluster) = parsed.current_cluster()?;
    let trusted = match cluster.ca_file() {
        "" => cluster.ca_data(),
        file => read(&kubeconfig.parent()?.join(file))?.into_bytes(),
    };
    let trusted = PublicKey::parse_all_pem(&trusted).ok()?;
    let own = PublicKey::parse_all_pem(read(&directory.join("ca.crt"))?.as_bytes()).ok()?;
    Some(own.iter().any(|key| trusted.contains(key)))
}

/// Any failure counts as "no".
async fn try_with(context: Context<'_>, kubeconfig: &Path) -> bool {
    let connection = Connection { request_timeout: LIMIT, ..Connection::default() };
    let Ok(client) = Client::open(context.host, kubeconfig, &connection).await else {
        return false;
    };
    Poll::shared().retry(Deadline::after(LIMIT), async || grant(&client).await).await.unwrap_or(false)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_the_kubelet_client_is_meant_and_only_a_fitting_binding_counts() {
        let identity = |name: &str, group: &str| Identity {
            common_name: name.into(),
            organizations: vec![group.into()],
            ..Identity::default()
        };
        assert!(is_overpowered(&identity(KUBELET_CLIENT, CLUSTER_ADMINS)));
        assert!(!is_overpowered(&identity(KUBELET_CLIENT, "ours")));
        assert!(!is_overpowered(&identity("kubernetes-admin", CLUSTER_ADMINS)));

        let mut binding = KUBELET_ACCESS.binding();
        assert!(KUBELET_ACCESS.is_given_by(&binding));
        binding["subjects"] = json!([{ "kind": "Group", "name": KUBELET_CLIENT }]);
        assert!(!KUBELET_ACCESS.is_given_by(&binding));
    }
}
