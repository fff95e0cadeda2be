//! The manifests that this node would get from an upgrade or from other settings, with its manual edits.

use cluster::api::StoredConfiguration;
use cluster::api::internal::{ClusterConfiguration, InitConfiguration};
use cluster::api::version::KubernetesVersion;
use cluster::artifacts::images::etcd_image;
use cluster::artifacts::static_pod::{Component, Edit};

use super::cluster_config::{self, Fetched};
use super::error::UpgradeError;
use super::{reach, resolve, settings};
use crate::Context;
use crate::change::static_pods::older_than;
use crate::config::load::{self, LoadError};
use crate::config::newer_cluster;
use crate::context::WithoutProgress;
use crate::control_plane::edits::{self, Edits, Succession};
use crate::control_plane::kept_patches;
use crate::observed::manifest::Manifest;

/// What differs from today.
#[derive(Clone, Debug, Default)]
pub struct PreviewRequest {
    pub version: Option<String>,
    /// A ClusterConfiguration in place of the stored one.
    pub cluster: Option<String>,
    /// A directory of patches.
    pub patches: Option<String>,
}

/// The components that hold and serve the data.
#[derive(Clone, Debug)]
pub struct Preview {
    pub api_server: Manifest,
    /// `None` if etcd is external.
    pub etcd: Option<Manifest>,
    /// The etcd that belongs to the version.
    pub etcd_image: String,
}

/// Renders the manifests. Changes nothing.
pub async fn preview(context: Context<'_>, request: &PreviewRequest) -> Result<Preview, UpgradeError> {
    let context = Context { reporter: &WithoutProgress(context.reporter), ..context };
    let missing = || UpgradeError::NoManifest { path: Component::KubeApiServer.manifest() };
    Manifest::read(context.host, Component::KubeApiServer)?.ok_or_else(missing)?;
    let (config, former) = configurations(context, request).await?;
    let context = Context { release: config.cluster.release, ..context };
    let old = edits::present(context, |_| true)?;
    let succession = Succession { context, old, config: &config, former: former.as_ref() };
    let new = succession.successors(Edits::Keep).await?;
    let of = |all: &[Manifest], component| all.iter().find(|it| it.component() == component).cloned();
    let text = |manifest: &Manifest| yaml::to_string(manifest.pod()).into_bytes();
    // An upgrade never replaces etcd with an older one.
    let etcd = of(&succession.old, Component::Etcd).map(|old| {
        of(&new, Component::Etcd).filter(|new| older_than(&text(new), &text(&old)).is_none()).unwrap_or(old)
    });
    Ok(Preview {
        api_server: of(&new, Component::KubeApiServer).ok_or_else(missing)?,
        etcd,
        etcd_image: etcd_image(&config.cluster),
    })
}

/// The manual edits of this node's manifests: what `upgrade --manifest-edits=keep` would carry over. Changes nothing.
pub async fn manual_edits(context: Context<'_>) -> Result<Vec<(Component, Vec<Edit>)>, UpgradeError> {
    let context = Context { reporter: &WithoutProgress(context.reporter), ..context };
    let (config, former) = configurations(context, &PreviewRequest::default()).await?;
    let context = Context { release: config.cluster.release, ..context };
    let old = edits::present(context, |_| true)?;
    let succession = Succession { context, old, config: &config, former: former.as_ref() };
    let mut notes = succession.inherit(Edits::Keep).await?.notes.0;
    let present = succession.old.iter().map(Manifest::component);
    Ok(present.filter_map(|it| Some((it, notes.remove(it.name())?.kept))).collect())
}

/// The requested configuration of this node, and the one behind its manifests if that is another.
async fn configurations(
    context: Context<'_>,
    request: &PreviewRequest,
) -> Result<(InitConfiguration, Option<ClusterConfiguration>), UpgradeError> {
    let unreadable =
        |source| UpgradeError::Cluster { stage: "cannot read the cluster's configuration", source };
    let client = cluster_config::connect(context, &cluster_config::kubeconfig(context, None)).await?;
    let timeouts = settings::load(context, None)?.timeouts;
    let Fetched { mut config, .. } =
        cluster_config::fetch(context, &client, &timeouts, "upgrade").await.map_err(unreadable)?;
    let mut former =
        resolve::former(context, &client, &config.node_registration.name).await.map_err(unreadable)?;
    if let Some(cluster) = &request.cluster {
        let stored = StoredConfiguration { cluster: cluster.clone(), ..StoredConfiguration::default() };
        let mut cluster = load::stored(context, &stored, &mut Vec::new())?.cluster;
        cluster.component_configs = config.cluster.component_configs.clone();
        former = former.or(Some(std::mem::replace(&mut config.cluster, cluster)));
    }
    if let Some(version) = &request.version {
        let version = reach::resolve(context, version).await?;
        resolve::set_target(
            context,
            &mut config.cluster,
            format!("v{}", version.parse::<KubernetesVersion>()?),
        );
    }
    newer_cluster::refuse(context, &config.cluster.kubernetes_version).map_err(LoadError::from)?;
    config.cluster.release = context.release_for(&config.cluster.kubernetes_version);
    config.patches_directory = request.patches.clone().or(kept_patches::directory(context)?);
    Ok((config, former))
}
