//! Replaces static Pod manifests, and restarts their Pods.
//!
//! On its own, the kubelet stops a Pod whose manifest has changed, and starts the new one only 10 to 15 s later, for each
//! component. Kubewright therefore replaces all manifests at once, stops the old Pods through the container runtime, and
//! restarts the kubelet, which then starts what it finds without delay.
//!
//! A manifest exists at every moment. If Kubewright is killed, the kubelet still brings up the new Pods, only later.

use std::convert::Infallible;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use cluster::api::image_reference;
use cluster::api::version::KubernetesVersion;
use cluster::artifacts::layout::{ADMIN_KUBECONFIG, MANIFESTS_DIR};
use cluster::artifacts::static_pod::Component;
use cri::{Limits, Runtime};
use host::Observe;
use host::files::{FileSpec, Staging};
use host::service::ServiceAction;
use tokio::time::timeout;

use super::disruption::{Disruption, Outage};
use super::stopping::{Removal, containers};
use super::{api_connection, api_service, crashes, health, leader_leases};
use crate::actions::cluster::api::ApiAccess;
use crate::actions::error::ChangeError;
use crate::actions::kubelet::former_kubelet::FormerKubelet;
use crate::actions::kubelet::service;
use crate::observed::kubelet_settings::KubeletSettings;
use crate::observed::manifest;
use crate::{Context, Difference};

/// The backup of the newer etcd manifest during a rollback, in case the older etcd does not start.
const NEWER_ETCD: &str = "etcd-newer.yaml";
/// How long a rollback waits for the new etcd to become healthy.
const NEW_ETCD_TIMEOUT: Duration = Duration::from_secs(20);

/// The static Pods of this host, and how to reach them.
#[derive(Clone, Debug)]
pub struct StaticPodHost {
    /// The manifest directory.
    pub manifests: PathBuf,
    /// The address for the API server's health check, unless its manifest names another one.
    pub api_server_address: String,
    pub cri_socket: String,
    /// How long the Pods may take to become healthy.
    pub limit: Duration,
}

/// A component and its manifest.
pub type Manifest<'a> = (Component, &'a [u8]);

impl StaticPodHost {
    /// The static Pods of this machine. The API server listens on all addresses, unless its manifest says otherwise.
    pub fn observe(host: &dyn Observe, limit: Duration) -> Self {
        Self {
            manifests: MANIFESTS_DIR.into(),
            api_server_address: "127.0.0.1".into(),
            cri_socket: KubeletSettings::observe(host).cri_socket(host),
            limit,
        }
    }

    /// The path of a component's manifest.
    pub fn manifest(&self, component: &str) -> PathBuf {
        self.manifests.join(format!("{component}.yaml"))
    }

    /// Connects to the container runtime, without which nothing can be stopped or started.
    pub async fn runtime(&self) -> Result<Runtime, ChangeError> {
        Runtime::connect(&self.cri_socket, Limits::default()).await.map_err(|source| ChangeError::Runtime {
            context: "the container runtime does not respond".into(),
            source,
        })
    }

    /// Puts manifests in place and waits until the control plane is healthy with them.
    pub async fn put(
        &self,
        context: Context<'_>,
        disruption: &Disruption,
        api: &ApiAccess,
        manifests: &[Manifest<'_>],
    ) -> Result<(), ChangeError> {
        let paths: Vec<PathBuf> =
            manifests.iter().map(|(component, _)| self.manifest(component.name())).collect();
        // Stage the files elsewhere, because the kubelet reads every file in the manifest directory.
        let staging = self.manifests.parent().map_or(Staging::Beside, Staging::In);
        let files = paths.iter().zip(manifests);
        let files =
            files.map(|(path, (_, content))| FileSpec { staging, ..FileSpec::new(path, 0o600, content) });
        let components: Vec<Component> = manifests.iter().map(|(component, _)| *component).collect();
        disruption.require(&components)?;
        // The kubelet stops a component as soon as it sees the new manifest, and etcd does not wait for the API server.
        if components.contains(&Component::Etcd) {
            self.relieve_api_server(context, disruption, api).await?;
        } else if components.contains(&Component::KubeApiServer) {
            api_service::prepare_stop(api, context.host).await;
        }
        context.host.write_files(&files.collect::<Vec<_>>())?;
        self.restart_pods(context, disruption, api, &components).await
    }

    /// Moves the manifests back from the backup directory, which needs no free space, and waits until the control plane is
    /// healthy.
    ///
    /// An etcd of a newer minor version is kept if it has become healthy: older versions refuse to run in a cluster that it
    /// has led, and API servers work with either. If the upgrade to `version` has replaced the kubelet too, the former one returns.
    pub(crate) async fn put_back(
        &self,
        context: Context<'_>,
        disruption: &Disruption,
        api: &ApiAccess,
        (kept, version): (&Path, &str),
    ) -> Result<(), ChangeError> {
        let host = context.host;
        let newer_etcd = self.newer_etcd(host, kept)?;
        let keeps_etcd = newer_etcd.is_some() && self.etcd_works(api, host).await;
        let mut components = self.replaced(host, kept)?;
        components.retain(|component| *component != Component::Etcd || !keeps_etcd);
        let aside = kept.join(NEWER_ETCD);
        if let Some(newer) = newer_etcd.filter(|_| !keeps_etcd) {
            host.write_file(&FileSpec::new(&aside, 0o600, &newer))?;
        }
        for component in components.iter().map(|component| component.name()) {
            host.replace_file(&kept.join(format!("{component}.yaml")), &self.manifest(component))?;
        }
        if let Some(kubelet) = FormerKubelet::locate(host, version)?
            && kubelet.restore(host)?
        {
            components = self.components(host)?;
        }
        let begun = match components.as_slice() {
            // A killed run may have restored the manifests, but not finished waiting.
            [] => self.wait(context, api).await,
            _ => self.restart_pods(context, disruption, api, &components).await,
        };
        match host.read(&aside)? {
            // The old etcd does not start, so the newer one had led the cluster after all.
            Some(newer) if begun.is_err() => {
                self.put(context, disruption, api, &[(Component::Etcd, &newer)]).await
            }
            _ => begun,
        }
    }

    /// The components that have a manifest here.
    pub(crate) fn components(&self, host: &dyn Observe) -> Result<Vec<Component>, ChangeError> {
        let found =
            Component::ALL.map(|it| host.info(&self.manifest(it.name())).map(|info| info.map(|_| it)));
        Ok(found.into_iter().filter_map(Result::transpose).collect::<Result<_, _>>()?)
    }

    /// The components whose current manifest differs from the backup.
    pub(crate) fn replaced(&self, host: &dyn Observe, kept: &Path) -> Result<Vec<Component>, ChangeError> {
        let mut replaced = Vec::new();
        for component in Component::ALL {
            let name = component.name();
            let old = host.read(&kept.join(format!("{name}.yaml")))?;
            if old.is_some() && old != host.read(&self.manifest(name))? {
                replaced.push(component);
            }
        }
        Ok(replaced)
    }

    /// The current etcd manifest, if it has a later minor version than the backup, and the same data.
    fn newer_etcd(&self, host: &dyn Observe, kept: &Path) -> Result<Option<Vec<u8>>, ChangeError> {
        let name = Component::Etcd.name();
        let (there, kept) =
            (host.read(&self.manifest(name))?, host.read(&kept.join(format!("{name}.yaml")))?);
        let version = |manifest: &Option<Vec<u8>>| manifest.as_deref().and_then(image_version);
        let is_newer = version(&there).zip(version(&kept)).is_some_and(|(there, kept)| there > kept);
        let data = |text: &Option<Vec<u8>>| {
            let etcd = manifest::Manifest::parse(&host::text::lossy(text.as_deref()?), Component::Etcd)?;
            host.canonical(&etcd.file("data-dir")?).ok()?
        };
        let has_same_data = data(&there) == data(&kept);
        Ok(there.filter(|_| is_newer && has_same_data))
    }

    async fn etcd_works(&self, api: &ApiAccess, host: &dyn Observe) -> bool {
        let target = health::target(host, &self.manifests, Component::Etcd, &self.api_server_address);
        let Ok(target) = target else { return false };
        let works = async {
            while !health::is_healthy(&target, api, host).await {
                tokio::time::sleep(Duration::from_millis(200)).await;
            }
        };
        timeout(NEW_ETCD_TIMEOUT, works).await.is_ok()
    }

    /// Stops components, and waits until the kubelet has started them from their manifests.
    pub async fn restart_pods(
        &self,
        context: Context<'_>,
        disruption: &Disruption,
        api: &ApiAccess,
        components: &[Component],
    ) -> Result<(), ChangeError> {
        let host = context.host;
        let runtime = self.runtime().await?;
        let outage = Outage::of(components);
        let components = outage.components();
        disruption.require(components)?;
        disruption
            .stop_in_order((&runtime, api, host), components, |_| true, Removal::Pod)
            .await
            .map_err(not_stopped)?;
        service::perform(host, ServiceAction::Restart, context.called_as)?
            .into_iter()
            .for_each(|event| context.tell(event));
        if components.contains(&Component::Etcd) {
            // While etcd stopped, the former kubelet may have started the API server again. That one would not respond, and hold up
            // the new kubelet.
            let restarted = SystemTime::now();
            let mut early = containers(&runtime, &[Component::KubeApiServer]).await.map_err(not_stopped)?;
            early.retain(|container| container.created < restarted);
            disruption.stop(&runtime, early, Duration::ZERO, Removal::Pod).await.map_err(not_stopped)?;
        }
        self.wait_for_successors(context, api, &runtime, components).await
    }

    /// Stops the kubelet and then the control plane, in the order that disturbs clients least. systemd would stop all at once.
    pub async fn stop_for_boot(
        &self,
        context: Context<'_>,
        disruption: &Disruption,
    ) -> Result<(), ChangeError> {
        disruption.require(&Component::ALL)?;
        let runtime = self.runtime().await?;
        let api = ApiAccess::new(ADMIN_KUBECONFIG.into(), None, self.limit);
        service::perform(context.host, ServiceAction::Stop, context.called_as)?;
        disruption
            .stop_in_order((&runtime, &api, context.host), &Component::ALL, |_| true, Removal::Pod)
            .await
            .map_err(not_stopped)
    }

    /// Removes the API server's Pod, if other API servers take its clients.
    pub(crate) async fn relieve_api_server(
        &self,
        context: Context<'_>,
        disruption: &Disruption,
        api: &ApiAccess,
    ) -> Result<(), ChangeError> {
        disruption.require(&[Component::KubeApiServer])?;
        let runtime = self.runtime().await?;
        disruption
            .relieve_api_server((&runtime, api, context.host), Removal::Pod)
            .await
            .map(drop)
            .map_err(not_stopped)
    }

    /// Stops the components that ran before the kubelet `started`, and waits until it has started new ones.
    pub(crate) async fn replace_pods_from_before(
        &self,
        context: Context<'_>,
        disruption: &Disruption,
        api: &ApiAccess,
        started: SystemTime,
    ) -> Result<(), ChangeError> {
        let runtime = self.runtime().await?;
        disruption.require(&Component::ALL)?;
        disruption
            .stop_in_order(
                (&runtime, api, context.host),
                &Component::ALL,
                |it| it.created < started,
                Removal::Pod,
            )
            .await
            .map_err(not_stopped)?;
        self.wait_for_successors(context, api, &runtime, &Component::ALL).await
    }

    /// Like [`Self::wait`], and meanwhile releases the Leases of the `stopped` components.
    async fn wait_for_successors(
        &self,
        context: Context<'_>,
        api: &ApiAccess,
        runtime: &Runtime,
        stopped: &[Component],
    ) -> Result<(), ChangeError> {
        let now = context.clock.now();
        let containers = containers(runtime, stopped).await.map_err(not_stopped)?;
        tokio::join!(self.wait(context, api), leader_leases::release(context, api, stopped, &containers, now))
            .0
    }

    /// Waits until a healthy scheduler and controller manager reach the API server. Rollbacks and repairs do not require that, because
    /// it may have failed before them.
    pub(crate) async fn wait_for_connections(
        &self,
        context: Context<'_>,
        api: &ApiAccess,
    ) -> Result<(), ChangeError> {
        api_connection::wait(context, api, &self.manifests, &self.api_server_address).await
    }

    /// Waits until the control plane is healthy. `kubewright` also stops waiting if a component is crash-looping.
    pub(crate) async fn wait(&self, context: Context<'_>, api: &ApiAccess) -> Result<(), ChangeError> {
        let host = context.host;
        let targets = health::targets(host, &self.manifests, &self.api_server_address)?;
        if !context.does(Difference::StopsHopelessWaits) {
            return health::wait_for_components(&targets, api, host, self.limit, context.reporter).await;
        }
        let runtime = self.runtime().await?;
        let never: Result<Infallible, ChangeError> = tokio::select! {
            healthy = health::wait_for_components(&targets, api, host, self.limit, context.reporter) => return healthy,
            hopeless = crashes::watch(&runtime, &self.manifests, &self.api_server_address, api, host) => hopeless,
        };
        never.map(|never| match never {})
    }
}

/// Major and minor version of the image that a manifest names.
fn image_version(manifest: &[u8]) -> Option<(u64, u64)> {
    let version: KubernetesVersion = image_tag(manifest)?.parse().ok()?;
    Some((version.major, version.minor))
}

/// The tag of the image that a manifest names.
pub(crate) fn image_tag(manifest: &[u8]) -> Option<String> {
    let pod = yaml::parse(&host::text::lossy(manifest)).ok()?.root.to_json();
    Some(image_reference::tag(pod.pointer("/spec/containers/0/image")?.as_str()?).to_owned())
}

fn not_stopped(source: cri::Error) -> ChangeError {
    ChangeError::Runtime { context: "the old components cannot be stopped".into(), source }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_image_tells_the_version() {
        let check = |image: &str, expected: Option<(u64, u64)>| {
            let manifest = format!("spec:\n  containers:\n  - image: {image}\n");
            assert_eq!(image_version(manifest.as_bytes()), expected, "{image}");
        };
        check("registry.k8s.io/etcd:3.7.0-0", Some((3, 7)));
        check("localhost:5000/etcd:v3.6.8", Some((3, 6)));
        check("localhost:5000/etcd", None);
        check("etcd:latest", None);
        check("registry.k8s.io/etcd:3.7.0-0@sha256:0123", Some((3, 7)));
    }
}
