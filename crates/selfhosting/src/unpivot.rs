//! Converts a self-hosted control plane back to its static Pods.

use std::path::Path;
use std::time::Duration;

use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::kube::{ApiError, Deadline, ObjectPath, Poll};
use host::Diagnostic;
use kubeadm::actions::components::disruption::Disruption;
use kubeadm::actions::components::former_control_plane;
use kubeadm::observed::self_hosted;
use kubeadm::situation::{Operation, Permit};
use kubeadm::{Context, Event};

use super::site::Site;
use super::{ORDER, SelfHostingError, boot, require_own_cluster, twin};

/// The command of the boot service, which resumes an unpivot after a power loss.
const UNPIVOT: [&str; 3] = ["alpha", "selfhosting", "unpivot"];
/// Timeout for deleting this node's DaemonSet Pods.
const DAEMON_SET_POD_DELETE_TIMEOUT: Duration = Duration::from_secs(60);

/// Returns the control plane of this node to its static Pods, with the saved manifests.
pub async fn unpivot(
    context: Context<'_>,
    kubeconfig: &Path,
    limit: Duration,
) -> Result<(), SelfHostingError> {
    let permit = Permit::on_host(context, Operation::Unpivot)?;
    require_own_cluster(context)?;
    let mut manifests = Vec::new();
    for component in ORDER {
        let kept = context.host.read(&self_hosted::kept(context, component))?;
        manifests.push((component, kept.ok_or(SelfHostingError::NotSelfHosted)?));
    }
    let site = Site::open(context, kubeconfig, limit).await?;
    boot::begin(context, &UNPIVOT)?;
    context.say("Removing the Pods of DaemonSets from this node");
    // A twin is the DaemonSet Pod that takes the place of a static Pod.
    if let Err(e) = site.end_twins().await {
        context.tell(Event::detail(1, format!("[selfhosting] {}", Diagnostic::of(&e).one_line())));
        context.say("The API server does not respond; it will be updated later");
    }
    let manifests: Vec<_> = manifests.iter().map(|(name, text)| (*name, text.as_slice())).collect();
    site.pods.put(context, &Disruption::exempt(&permit)?, &site.api, &manifests).await?;
    let failed = |source| SelfHostingError::Api { context: "cannot remove the DaemonSets", source };
    // Delete again: the first attempt may not have reached the API server, and new Pods may have been created since.
    Poll::shared()
        .retry(Deadline::after(DAEMON_SET_POD_DELETE_TIMEOUT), async || site.end_twins().await)
        .await
        .map_err(failed)?;
    remove_unused(&site).await.map_err(failed)?;
    // Remove the boot service and the saved manifests.
    former_control_plane::forget(context)?;
    context.say("The static Pods of this node run again, with their earlier manifests.");
    Ok(())
}

/// Removes the DaemonSets and Secrets that no node uses any more.
async fn remove_unused(site: &Site<'_>) -> Result<(), ApiError> {
    let nodes = site.client.list(&ObjectPath::collection("v1", "Node", "")?, None).await?;
    for component in ORDER {
        let label = twin::label(component);
        if nodes.iter().any(|node| node["metadata"]["labels"].get(&label).is_some()) {
            continue;
        }
        for (api_version, kind) in [("apps/v1", "DaemonSet"), ("v1", "Secret")] {
            let path = ObjectPath::collection(api_version, kind, KUBE_SYSTEM)?.named(&twin::name(component));
            site.client.delete(&path).await?;
        }
    }
    Ok(())
}
