//! From static Pods to DaemonSets, one component after the other.

use std::path::{Path, PathBuf};
use std::time::Duration;

use cluster::artifacts::etcd_overrides::READYZ;
use cluster::artifacts::layout::{KUBELET_KUBECONFIG, MANIFESTS_DIR};
use cluster::artifacts::object::{KUBE_SYSTEM, Object};
use cluster::artifacts::static_pod::Component;
use cluster::kube::{self, ApiError, Deadline, ObjectPath, Poll};
use cri::{Container, ContainerState, Limits, Runtime};
use host::files::{FileSpec, Staging};
use host::service::ServiceAction;
use kubeadm::Context;
use kubeadm::actions::cluster::api::ApiAccess;
use kubeadm::actions::components::disruption::{Disruption, Outage};
use kubeadm::actions::components::{former_control_plane, health};
use kubeadm::actions::kubelet::service;
use kubeadm::config::settings::{Flags, Labels, Runtimes, load_or_default};
use kubeadm::context::event::Item;
use kubeadm::observed::kubelet_settings::KubeletSettings;
use kubeadm::observed::manifest::Manifest;
use kubeadm::observed::node_object::{condition, internal_addresses, is_control_plane, is_ready};
use kubeadm::observed::self_hosted::{self, sharing};
use kubeadm::observed::this_node;
use kubeadm::situation::{Operation, Permit};
use serde_json::Value;

use super::site::{Site, is_static, manifest};
use super::{
    ORDER, SelfHostingError, boot, credentials, require_own_cluster, saved_cluster, static_pod, twin,
};

/// Timeout for a static Pod to stop. An API server waits for its clients first.
const STATIC_POD_STOP_TIMEOUT: Duration = Duration::from_secs(120);
/// Timeout for the static Pods to become healthy after a boot or a killed run.
const STATIC_POD_RETURN_TIMEOUT: Duration = Duration::from_secs(60);
/// The command of the boot service.
const PIVOT: [&str; 4] = ["alpha", "selfhosting", "pivot", "--yes"];
const IN_SECRETS: &str = "--store-certs-in-secrets";
/// The wildcard bind addresses.
const WILDCARDS: [&str; 2] = ["0.0.0.0", "::"];

/// The options of `alpha selfhosting pivot`.
#[derive(Clone, Debug)]
pub struct PivotRequest {
    pub kubeconfig: PathBuf,
    /// Store certificates and kubeconfigs in Secrets. Otherwise they stay on the node.
    pub in_secrets: bool,
    /// The certificate directory, unless the configuration file names another.
    pub certificates: PathBuf,
    pub config: Option<PathBuf>,
    /// The timeout for each component.
    pub limit: Duration,
}

/// Pivots the control plane of this node to DaemonSets, or resumes an interrupted pivot.
pub async fn pivot(context: Context<'_>, request: &PivotRequest) -> Result<(), SelfHostingError> {
    let certificates = match &request.config {
        Some(file) => {
            let (labels, runtimes) = (Labels::OfNoConsequence, Runtimes::OfNoConsequence);
            let config = load_or_default(context, Some(file), Flags::default(), labels, runtimes).await?;
            config.cluster.certificates_dir
        }
        None => request.certificates.display().to_string(),
    };
    let request = &PivotRequest { certificates: certificates.clone().into(), ..request.clone() };
    let is_kept = || context.host.info(&self_hosted::directory(context)).map(|info| info.is_some());
    let was_kept = is_kept()?;
    // Save and change nothing until the existing static Pods are healthy. At boot that can last until an
    // administrator has repaired etcd, so do not take the lock yet: it would block the repair.
    let found = present(context)?;
    keep(context, &found, Keep::Rehearse)?;
    if was_kept
        && wait_for(context, request, &found, request.limit.min(STATIC_POD_RETURN_TIMEOUT)).await.is_err()
    {
        // Restart the kubelet. If the API server's manifest changed right after the kubelet started, as when
        // a run was killed then, the kubelet waits for the old API server to delete its Pod, and starts no
        // new one.
        let told = service::perform(context.host, ServiceAction::Restart, context.called_as)?;
        told.into_iter().for_each(|event| context.tell(event));
    }
    wait_for(context, request, &found, request.limit).await?;
    let permit = Permit::take(context, Operation::Pivot).await?;
    if was_kept && !is_kept()? {
        // The node was unpivoted in the meantime.
        return Err(SelfHostingError::NotSelfHosted);
    }
    require_own_cluster(context)?;
    keep(context, &present(context)?, Keep::Really)?;
    let site = Site::open(context, &request.kubeconfig, request.limit).await?;
    check(&site, request).await?;
    let secrets = [IN_SECRETS, "--cert-dir", &certificates];
    boot::begin(context, &[&PIVOT[..], if request.in_secrets { &secrets } else { &[] }].concat())?;
    share(&site, &permit).await?;
    let tell = |component: Component, outcome, what: &str| {
        let name = component.name();
        context.tell(Item::new("component", name, outcome, format!("{name}: {what}")).into());
    };
    for component in ORDER {
        if is_static(context, component)? {
            tell(component, "started", "starting the Pod of the DaemonSet");
            take_over(&site, component, request).await?;
            tell(component, "moved", "moved, the static Pod is gone");
        }
    }
    Ok(())
}

/// Restores the static Pod of each component whose DaemonSet Pod is not running. Returns their names.
pub async fn recover(context: Context<'_>) -> Result<Vec<&'static str>, SelfHostingError> {
    let _permit = Permit::on_host(context, Operation::SelfHostingRecover)?;
    let host = context.host;
    if host.info(&self_hosted::directory(context))?.is_none() {
        return Err(SelfHostingError::NotSelfHosted);
    }
    if host.info(Path::new(KUBELET_KUBECONFIG))?.is_none() {
        // Another tool, such as kubeadm, has reset the node.
        former_control_plane::forget(context)?;
        return Err(SelfHostingError::NotSelfHosted);
    }
    require_own_cluster(context)?;
    let socket = KubeletSettings::observe(host).cri_socket(host);
    // If the runtime does not respond, assume that nothing runs.
    let running = match Runtime::connect(&socket, Limits::default()).await {
        Ok(runtime) => running(&runtime).await.unwrap_or_default(),
        Err(_) => Vec::new(),
    };
    let mut back = Vec::new();
    for component in ORDER {
        let has_twin = running.iter().any(|(name, pod)| {
            name == component.name() && pod.starts_with(&format!("{}-", twin::name(component)))
        });
        if !has_twin && !is_static(context, component)? {
            put(context, component, sharing(component, manifest(context, component)?).as_bytes())?;
            back.push(component.name());
        }
    }
    Ok(back)
}

/// Writes a static Pod manifest into the manifest directory.
fn put(context: Context<'_>, component: Component, content: &[u8]) -> Result<(), SelfHostingError> {
    let path = component.manifest();
    let path = Path::new(&path);
    // Stage the file elsewhere, because the kubelet reads every file in the manifest directory.
    let staging = path.parent().and_then(Path::parent).map_or(Staging::Beside, Staging::In);
    context.host.write_file(&FileSpec { staging, ..FileSpec::new(path, 0o600, content) })?;
    Ok(())
}

/// The existing static Pod manifests, in pivot order.
fn present(context: Context<'_>) -> Result<Vec<(Component, Vec<u8>)>, SelfHostingError> {
    let mut found = Vec::new();
    for component in ORDER {
        let path = PathBuf::from(component.manifest());
        match context.host.read(&path)? {
            Some(text) => found.push((component, text)),
            // An earlier run has already pivoted this component.
            None if context.host.info(&self_hosted::kept(context, component))?.is_some() => {}
            None => return Err(SelfHostingError::NoControlPlane { path }),
        }
    }
    Ok(found)
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Keep {
    /// Only validate the manifests.
    Rehearse,
    Really,
}

/// Saves the static Pod manifests, except those that an earlier run has modified.
fn keep(context: Context<'_>, present: &[(Component, Vec<u8>)], how: Keep) -> Result<(), SelfHostingError> {
    let host = context.host;
    for (component, text) in present {
        let path = self_hosted::kept(context, *component);
        let kept = host.read(&path)?.and_then(|kept| Manifest::parse(&host::text::lossy(&kept), *component));
        if kept.is_some_and(|kept| sharing(*component, kept).as_bytes() == text) {
            continue;
        }
        let manifest = Manifest::parse(&host::text::lossy(text), *component);
        let manifest = manifest.filter(|manifest| manifest.image().is_some());
        let manifest =
            manifest.ok_or_else(|| SelfHostingError::Manifest { path: component.manifest().into() })?;
        let bound = manifest.argument("bind-address").filter(|address| !WILDCARDS.contains(address));
        if let (Component::KubeApiServer, Some(address)) = (component, bound) {
            return Err(SelfHostingError::Bound { address: address.to_owned() });
        }
        if how == Keep::Really {
            host.create_directories(&self_hosted::directory(context), 0o700)?;
            host.write_file(&FileSpec::new(&path, 0o600, text))?;
        }
    }
    if how == Keep::Really {
        saved_cluster::note_cluster(context)?;
    }
    Ok(())
}

/// Waits until the existing static Pods are healthy.
async fn wait_for(
    context: Context<'_>,
    request: &PivotRequest,
    present: &[(Component, Vec<u8>)],
    limit: Duration,
) -> Result<(), SelfHostingError> {
    let address = this_node::api_server_endpoint(context.host);
    let address = address.map(|endpoint| endpoint.advertise_address).unwrap_or_else(|| "127.0.0.1".into());
    let directory = Path::new(MANIFESTS_DIR);
    let targets =
        present.iter().map(|(component, _)| health::target(context.host, directory, *component, &address));
    let targets = targets.collect::<Result<Vec<_>, _>>()?;
    let api = ApiAccess::new(request.kubeconfig.clone(), None, request.limit);
    Ok(health::wait_for_components(&targets, &api, context.host, limit, context.reporter).await?)
}

/// Checks that DaemonSet Pods can replace the static Pods on this node.
async fn check(site: &Site<'_>, request: &PivotRequest) -> Result<(), SelfHostingError> {
    let failed = |source| SelfHostingError::Api { context: "cannot read the nodes of the cluster", source };
    let nodes = ObjectPath::collection("v1", "Node", "").map_err(ApiError::from).map_err(failed)?;
    let nodes = site.client.list(&nodes, None).await.map_err(failed)?;
    let control_plane = nodes.iter().filter(|node| is_control_plane(node)).count();
    if request.in_secrets && control_plane > 1 {
        return Err(SelfHostingError::SeveralNodes { nodes: control_plane });
    }
    let own = nodes.iter().find(|node| node["metadata"]["name"] == site.node.as_str());
    let address = own.map(internal_addresses).unwrap_or_default().into_iter().next();
    let advertised = &site.pods.api_server_address;
    match address.filter(|address| address != advertised) {
        Some(node) => Err(SelfHostingError::Address { advertised: advertised.clone(), node }),
        None => Ok(()),
    }
}

/// Restarts the static Pods once with port sharing, so that the DaemonSet Pods can listen next to them.
async fn share(site: &Site<'_>, permit: &Permit) -> Result<(), SelfHostingError> {
    let (mut wanted, mut is_shared) = (Vec::new(), true);
    for component in ORDER {
        let shared = sharing(component, site.manifest(component)?);
        let present = site.context.host.read(Path::new(&component.manifest()))?;
        is_shared &= present.is_none_or(|present| present == shared.as_bytes());
        wanted.push((component, shared));
    }
    let host = site.context.host;
    // This marker covers a run that was killed after it wrote the manifests, when the kubelet may still be
    // about to restart the Pods.
    let pending = self_hosted::directory(site.context).join("restart-pending");
    if is_shared && host.info(&pending)?.is_none() {
        return Ok(());
    }
    site.context.say("Restarting the static Pods, so that others can listen on their ports");
    host.write_file(&FileSpec::new(&pending, 0o600, b""))?;
    let present: Vec<_> =
        wanted.iter().filter(|(it, _)| host.exists(&site.pods.manifest(it.name()))).collect();
    let manifests: Vec<_> = present.iter().map(|(name, text)| (*name, text.as_bytes())).collect();
    let put = async |it: &Disruption| site.pods.put(site.context, it, &site.api, &manifests).await;
    Disruption::during(site.context, permit, &Outage::of(&ORDER), put).await?;
    host.remove_file(&pending)?;
    Ok(())
}

/// Starts the DaemonSet Pod of a component on this node, and then stops the static Pod.
async fn take_over(
    site: &Site<'_>,
    component: Component,
    request: &PivotRequest,
) -> Result<(), SelfHostingError> {
    let name = component.name();
    let failed = |source| SelfHostingError::Api { context: "cannot create the DaemonSet", source };
    // After a boot, leave an existing DaemonSet alone, because a user may have edited it.
    let successor = site.successor(component).await.map_err(failed)?;
    if successor.is_none() {
        apply(site, component, request).await?;
    }
    site.label(&[component], Some("")).await.map_err(failed)?;
    let pod = match ready(site, component, request.limit).await {
        Ok(pod) => pod,
        Err(reason) => {
            if successor.is_none() {
                site.label(&[component], None).await.map_err(failed)?;
            }
            return Err(SelfHostingError::NotReady { component: name, reason });
        }
    };
    if component == Component::KubeApiServer {
        site.announce(&pod).await.map_err(failed)?;
    }
    let path = component.manifest();
    site.context.host.remove_file(Path::new(&path))?;
    let settled = match end(site, component).await {
        Ok(()) => works(site, component, request.limit).await,
        failed => failed,
    };
    if let Err(reason) = settled {
        put(site.context, component, sharing(component, site.manifest(component)?).as_bytes())?;
        return Err(SelfHostingError::Silent { component: name, reason });
    }
    // The DaemonSet works, so copy its changes into the saved manifest that the next boot starts with.
    if let Some(successor) = successor
        && let Some(text) = static_pod::of(component, &site.manifest(component)?, &successor)
    {
        let path = self_hosted::kept(site.context, component);
        site.context.host.write_file(&FileSpec::new(&path, 0o600, text.as_bytes()))?;
    }
    Ok(())
}

/// Creates or updates the DaemonSet. Fails if other nodes use one that differs.
async fn apply(
    site: &Site<'_>,
    component: Component,
    request: &PivotRequest,
) -> Result<(), SelfHostingError> {
    let failed = |source| SelfHostingError::Api { context: "cannot create the DaemonSet", source };
    let mut wanted = twin::daemon_set(component, site.manifest(component)?);
    let secret = if request.in_secrets {
        Some(credentials::store(site.context.host, component, &request.certificates, &mut wanted)?)
    } else {
        None
    };
    let path = ObjectPath::of(&wanted).map_err(ApiError::from).map_err(failed)?;
    if let Some(present) = site.client.find(&path).await.map_err(failed)?
        && let Some(difference) = twin::difference(&present, &wanted)
    {
        let all = site.twins(component, None).await.map_err(failed)?;
        if all.iter().any(|pod| pod["spec"]["nodeName"] != site.node.as_str()) {
            return Err(SelfHostingError::Differs { component: component.name(), difference });
        }
    }
    for object in secret.into_iter().chain([wanted]) {
        let deadline = Deadline::after(request.limit);
        kube::apply(&site.client, &Object::new(object), deadline).await.map_err(failed)?;
    }
    Ok(())
}

/// Waits for the DaemonSet Pod on this node and returns it. The error says why it is not ready.
async fn ready(site: &Site<'_>, component: Component, limit: Duration) -> Result<Value, String> {
    let runtime = site.pods.runtime().await.map_err(|e| e.to_string())?;
    let deadline = Deadline::after(limit);
    let mut poll = Poll::shared();
    loop {
        let found = site.twins(component, Some(&site.node)).await;
        let reason = match found {
            Ok(pods) => match pods.into_iter().find(|pod| pod["metadata"]["deletionTimestamp"].is_null()) {
                Some(pod) if is_ready(&pod) => match runtime.containers().await {
                    Ok(containers) if runs(&pod, component, &containers) => return Ok(pod),
                    Ok(_) => "the container that it names does not run on this node".into(),
                    Err(e) => e.to_string(),
                },
                Some(pod) => waiting(&pod),
                None => "no Pod was created for this node".into(),
            },
            Err(e) => e.cause(),
        };
        if !poll.pause(deadline).await {
            return Err(reason);
        }
    }
}

/// Whether the container in a Pod's status is really running. After a boot, the status is stale until the
/// kubelet reports.
fn runs(pod: &Value, component: Component, containers: &[Container]) -> bool {
    let mut statuses = pod["status"]["containerStatuses"].as_array().into_iter().flatten();
    let status = statuses.find(|status| status["name"] == component.name());
    // The ID has the form `containerd://ID`.
    let id = status.and_then(|status| Some(status["containerID"].as_str()?.split_once("://")?.1));
    id.is_some_and(|id| containers.iter().any(|it| it.id == id && it.state == ContainerState::Running))
}

/// The reason that a Pod's status gives for not being ready.
fn waiting(pod: &Value) -> String {
    let state = &pod["status"]["containerStatuses"][0]["state"]["waiting"]["reason"];
    let scheduled = condition(pod, "PodScheduled").and_then(|condition| condition["message"].as_str());
    state.as_str().or(scheduled).unwrap_or("its container does not report that it is ready").to_owned()
}

/// The running containers in kube-system, each as its name and the name of its Pod.
async fn running(runtime: &Runtime) -> Result<Vec<(String, String)>, cri::Error> {
    let (pods, containers) = (runtime.pod_sandboxes().await?, runtime.containers().await?);
    let running = containers.into_iter().filter(|container| container.state == ContainerState::Running);
    let of_pod = |container: Container| {
        let pod = pods.iter().find(|pod| pod.id == container.sandbox && pod.namespace == KUBE_SYSTEM)?;
        Some((container.name, pod.name.clone()))
    };
    Ok(running.filter_map(of_pod).collect())
}

/// Waits until the kubelet has stopped the static Pod. The error says why it has not.
async fn end(site: &Site<'_>, component: Component) -> Result<(), String> {
    let runtime = site.pods.runtime().await.map_err(|e| e.to_string())?;
    let pod = format!("{}-{}", component.name(), site.node);
    let deadline = Deadline::after(STATIC_POD_STOP_TIMEOUT);
    let mut poll = Poll::shared();
    loop {
        match running(&runtime).await {
            Ok(running) if !running.iter().any(|(_, name)| *name == pod) => return Ok(()),
            _ if poll.pause(deadline).await => {}
            Ok(_) => return Err("the kubelet did not end the static Pod".into()),
            Err(e) => return Err(e.to_string()),
        }
    }
}

/// Waits until the DaemonSet Pod does the component's work. The error says why it does not.
async fn works(site: &Site<'_>, component: Component, limit: Duration) -> Result<(), String> {
    let deadline = Deadline::after(limit);
    if component == Component::KubeApiServer {
        let server =
            site.api.client_of(site.context.host, &site.server()).await.map_err(|e| e.to_string())?;
        let answers = async || match server.health(READYZ).await {
            Ok((status, _)) if status.is_success() => Ok(()),
            Ok((status, _)) => Err(format!("the API server answers with status {}", status.as_u16())),
            Err(e) => Err(e.cause()),
        };
        return Poll::shared().retry(deadline, answers).await;
    }
    // The leader renews its Lease, and the static Pod is gone, so a renewal proves that there is a new leader.
    let before = Poll::shared().retry(deadline, async || renewed(site, component).await).await?;
    let is_later = async || match renewed(site, component).await? {
        now if now != before => Ok(()),
        _ => Err("nobody leads: the Lease is not renewed".to_owned()),
    };
    Poll::shared().retry(deadline, is_later).await
}

/// The last renewal time of a component's Lease.
async fn renewed(site: &Site<'_>, component: Component) -> Result<String, String> {
    let lease = ObjectPath::collection("coordination.k8s.io/v1", "Lease", KUBE_SYSTEM);
    let lease = lease.map_err(|e| e.to_string())?.named(component.name());
    let lease = site.client.get(&lease).await.map_err(|e| e.cause())?;
    Ok(lease["spec"]["renewTime"].as_str().unwrap_or_default().to_owned())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_pod_from_before_a_boot_does_not_run() {
        let component = Component::KubeScheduler;
        let pod = |id: &str| json!({ "status": { "containerStatuses": [{ "name": component.name(), "containerID": id }] } });
        let container = |id: &str, state: ContainerState| Container {
            id: id.into(),
            sandbox: "s".into(),
            name: component.name().into(),
            attempt: 0,
            image: String::new(),
            state,
            created: std::time::UNIX_EPOCH,
        };
        let containers =
            [container("old", ContainerState::Exited), container("new", ContainerState::Running)];
        assert!(!runs(&pod("containerd://old"), component, &containers));
        assert!(!runs(&pod("containerd://gone"), component, &containers));
        assert!(!runs(&json!({}), component, &containers));
        assert!(runs(&pod("containerd://new"), component, &containers));
    }
}
