//! What the DaemonSet of kube-proxy keeps when an upgrade or a phase replaces it.

use cluster::artifacts::addons::kube_proxy::{KUBE_PROXY, keep_proxy_variables};
use cluster::artifacts::object::Object;
use cluster::kube::{ApiError, Client, Deadline, ObjectPath, Poll};

/// Returns the object to apply. If it is the DaemonSet of kube-proxy, it has the proxy variables of the running one.
pub(super) async fn with_running_proxy(
    client: &Client,
    object: &Object,
    deadline: Deadline<'_>,
) -> Result<Object, ApiError> {
    let mut object = object.clone();
    if (object.kind(), object.name()) == ("DaemonSet", KUBE_PROXY) {
        let path = ObjectPath::of(&object.document)?;
        if let Some(running) = Poll::local().retry(deadline, async || client.find(&path).await).await? {
            keep_proxy_variables(&running, &mut object.document);
        }
    }
    Ok(object)
}
