//! Resolves the cluster, the target version and the settings of `upgrade apply` and `upgrade node`.

use std::path::PathBuf;
use std::sync::Arc;

use cluster::api::component::kube_proxy;
use cluster::api::image_reference;
use cluster::api::internal::{ClusterConfiguration, Etcd, InitConfiguration};
use cluster::kube::Client;
use cluster::release::Release;

use super::cluster_config::{self, Fetched};
use super::error::{ClusterError, UpgradeError};
use super::plan::tell_configuration;
use super::reach;
use super::request::UpgradeRequest;
use super::settings::Settings;
use super::steps::{APPLY_PHASES, NODE_PHASES};
use crate::actions::bundled::Package;
use crate::config::cluster_records::running_version;
use crate::config::load::LoadError;
use crate::config::newer_cluster;
use crate::config::remembered::Remembered;
use crate::config::selection::Selection;
use crate::context::event::Notice;
use crate::context::event::upgrade::{Scope, UpgradeNotice};
use crate::control_plane::kept_patches;
use crate::observed::this_node;
use crate::{Context, Difference, Event};

/// One upgrade run, with its resolved settings.
pub(super) struct Upgrade<'a> {
    /// The context, acting as the kubeadm release of the target version.
    pub context: Context<'a>,
    pub client: Client,
    pub kubeconfig: PathBuf,
    pub settings: Settings,
    pub selection: Selection,
    /// The configuration for the target version.
    pub config: InitConfiguration,
    /// The configuration that rendered this node's manifests, if the cluster's has changed since.
    pub former: Option<ClusterConfiguration>,
    /// The bundle that replaces the node's binaries.
    pub package: Option<Arc<Package>>,
}

/// Reads the cluster's configuration, and derives the one for the target version.
pub(super) async fn resolve<'a>(
    context: Context<'a>,
    request: &UpgradeRequest<'_>,
    settings: Settings,
) -> Result<Upgrade<'a>, UpgradeError> {
    let reading_context = Context { release: reading_release(context, request, &settings)?, ..context };
    let phases = if request.scope == Scope::Cluster { APPLY_PHASES } else { NODE_PHASES };
    let selection = match &request.phase {
        Some(phase) => Selection::only(phase),
        None => Selection::all_but(&settings.skip_phases, phases)?,
    };
    let kubeconfig = cluster_config::kubeconfig(context, request.common.kubeconfig.as_deref());
    let client = cluster_config::connect(context, &kubeconfig).await?;
    let mut config = configuration(reading_context, &client, request.scope, &settings).await?;
    newer_cluster::refuse(context, &config.cluster.kubernetes_version).map_err(LoadError::from)?;
    let present_context = Context { release: config.cluster.release, ..context };
    if settings.print_config {
        tell_configuration(present_context, &config.cluster);
    }
    let has_own_settings =
        context.does(Difference::RemembersNodeSettings) && this_node::has_control_plane(context.host);
    let former = if has_own_settings {
        let found = former(present_context, &client, &config.node_registration.name).await;
        found.map_err(|source| UpgradeError::Cluster { stage: stage(request.scope), source })?
    } else {
        None
    };
    let target_context = match &settings.version {
        Some(version) => aim_at(present_context, version, &mut config).await?,
        None => present_context,
    };
    let running = running_version(context.host);
    if settings.patches.is_none()
        && config.patches_directory.is_some()
        && running.is_some_and(|running| running != config.cluster.kubernetes_version)
    {
        kept_patches::require_no_image(context.host)?;
    }
    let package = request.care.open(target_context, &config.cluster.kubernetes_version)?;
    Ok(Upgrade { context: target_context, client, kubeconfig, settings, selection, config, former, package })
}

/// The kubeadm release that reads the configuration. For `upgrade apply`, it is the release of the target version.
fn reading_release(
    context: Context<'_>,
    request: &UpgradeRequest<'_>,
    settings: &Settings,
) -> Result<&'static Release, UpgradeError> {
    match (request.scope, &settings.version) {
        (Scope::Cluster, None) if request.common.versions.len() > 1 => Err(UpgradeError::FurtherWords),
        (Scope::Cluster, None) => Err(UpgradeError::NoVersion),
        (Scope::Cluster, Some(version)) => Ok(context.release_for(version)),
        (Scope::Node, _) => Ok(context.release),
    }
}

/// kubeadm's prefix for errors in reading or changing the cluster's configuration.
pub(super) fn stage(scope: Scope) -> &'static str {
    match scope {
        Scope::Cluster => "[upgrade] FATAL",
        Scope::Node => "unable to fetch the kubeadm-config ConfigMap",
    }
}

/// The cluster's current configuration, with the settings of this run applied.
async fn configuration(
    context: Context<'_>,
    client: &Client,
    scope: Scope,
    settings: &Settings,
) -> Result<InitConfiguration, UpgradeError> {
    let found = cluster_config::fetch(context, client, &settings.timeouts, "upgrade").await;
    let Fetched { mut config, .. } = found.map_err(|source| {
        let source = match source {
            ClusterError::Stored(e) if scope == Scope::Cluster && e.is_of_missing_cluster() => {
                context.tell(Notice::from(UpgradeNotice::NoConfiguration).into());
                ClusterError::Missing
            }
            other => other,
        };
        UpgradeError::Cluster { stage: stage(scope), source }
    })?;
    let registration = &mut config.node_registration;
    registration.ignore_preflight_errors.clone_from(&settings.ignored);
    registration.image_pull_policy.clone_from(&settings.pull_policy);
    registration.image_pull_serial = settings.pull_serial;
    config.patches_directory = match &settings.patches {
        Some(given) => Some(given.clone()),
        None => kept_patches::directory(context)?,
    };
    config.dry_run = settings.dry_run;
    Ok(config)
}

/// The configuration that rendered this node's manifests, if the cluster's has changed since.
pub(super) async fn former(
    context: Context<'_>,
    client: &Client,
    node: &str,
) -> Result<Option<ClusterConfiguration>, ClusterError> {
    Ok(Remembered::read(client).await?.former_of(context, node)?)
}

/// Sets the target version in the configuration, and returns a context that acts as the kubeadm release of that version.
pub(super) async fn aim_at<'a>(
    context: Context<'a>,
    version: &str,
    config: &mut InitConfiguration,
) -> Result<Context<'a>, UpgradeError> {
    let version = reach::resolve(context, version).await?;
    let release = context.release_for(&version);
    let target_context = Context { release, ..context };
    let cluster = &mut config.cluster;
    if cluster.release != release {
        let warning = kube_proxy::set_mode(&mut cluster.component_configs.kube_proxy.document, release);
        target_context.warn(warning);
    }
    set_target(context, cluster, version);
    Ok(target_context)
}

/// Gives a stored configuration the target version, its kubeadm release, and a registry that has its images.
pub(super) fn set_target(context: Context<'_>, cluster: &mut ClusterConfiguration, version: String) {
    cluster.release = context.release_for(&version);
    cluster.kubernetes_version = version;
    if !context.does(Difference::ReplacesFrozenRegistry) {
        return;
    }
    let of_etcd = match &mut cluster.etcd {
        Etcd::Local(etcd) => Some(("etcd.local.imageRepository", &mut etcd.image.image_repository)),
        Etcd::External(_) => None,
    };
    let others = [
        ("imageRepository", &mut cluster.image_repository),
        ("dns.imageRepository", &mut cluster.dns.image.image_repository),
    ];
    for (field, repository) in others.into_iter().chain(of_etcd) {
        if let Some(successor) = image_reference::successor(repository) {
            context.tell(Event::warning(format!(
                "the upgrade changes {field} from {repository}, which is frozen, to {successor}; change it in your own \
                 configuration files too, and in the mirrors of the container runtime"
            )));
            *repository = successor;
        }
    }
}

#[cfg(test)]
mod tests {
    use cluster::api::StoredConfiguration;
    use cluster::artifacts::images::control_plane_images;

    use super::*;
    use crate::CalledAs;
    use crate::config::load;
    use crate::testbed::Testbed;
    use crate::testbed::fake_host::FakeHost;

    #[test]
    fn only_kubewright_replaces_the_frozen_registry() {
        let check = |called_as, registry: &str, warnings: usize| {
            let cluster = "apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\nkubernetesVersion: v1.36.8\n\
                imageRepository: k8s.gcr.io\ndns: {imageRepository: k8s.gcr.io/coredns}\n\
                etcd: {local: {imageRepository: k8s.gcr.io}}\n";
            let stored = StoredConfiguration { cluster: cluster.into(), ..StoredConfiguration::default() };
            let mut testbed = Testbed::new(FakeHost::ready());
            testbed.called_as = called_as;
            let (images, _) = testbed.run(async |context| {
                let mut cluster = load::stored(context, &stored, &mut Vec::new()).unwrap().cluster;
                set_target(context, &mut cluster, "v1.37.3".into());
                control_plane_images(&cluster)
            });
            assert!(images.iter().all(|image| image.starts_with(registry)), "{images:?}");
            assert!(
                images.contains(&format!("{registry}/coredns/coredns:{}", Release::nearest(37).coredns)),
                "{images:?}"
            );
            assert_eq!(testbed.warnings().len(), warnings);
        };
        check(CalledAs::Kubewright, "registry.k8s.io", 3);
        check(CalledAs::Kubeadm, "k8s.gcr.io", 0);
    }
}
