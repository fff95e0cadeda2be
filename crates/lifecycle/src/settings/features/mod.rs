//! What a cluster file turns on beyond kubeadm's settings, as far as it lies on a node: hardening, files for the API server,
//! the HTTP proxy, registries and backups. Nothing is recorded: each part is compared with what the node has.

mod backups;
mod files;
pub mod requests;

use cluster::api::http_proxy::HttpProxySetting;
use cluster::artifacts::static_pod::Component;
use kubeadm::Context;
use kubeadm::actions::error::ChangeError;
use kubeadm::actions::node::containerd::REGISTRIES;
use kubeadm::context::http_proxy;
use kubeadm::control_plane::hardened;
use kubeadm::observed::manifest::Manifest;
use kubeadm::situation::{Feature, Operation, Permit, names};
use serde::{Deserialize, Serialize};

use crate::backup::{Location, Schedule, Settings, local};
use crate::encryption::{self, ProviderChoice};
use crate::machine::prepare::http_proxy::{ProxyPlan, RuntimeExemption};
use crate::machine::prepare::registries_only;
pub use crate::machine::prepare::registries_only::{RegistryFiles, set as set_registries};
use crate::node::NodeError;
use crate::settings::own_settings::Altered;
pub use backups::{BackupOrder, receive_backup_files};
pub use files::{ApiServerFiles, link_files, place_files, try_files};

/// What the file wants of one node. What it does not name is left alone.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Features {
    pub is_hardened: bool,
    pub files: Option<ApiServerFiles>,
    pub registries: Option<RegistryFiles>,
    pub backups: Option<BackupOrder>,
    /// Whether the node is to keep local backups. `None` for a worker, and if `backups` are local.
    pub local_backups: Option<bool>,
    /// The proxy of the file, with its password.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub http_proxy: Option<HttpProxySetting>,
}

/// How a node differs. No value has a secret.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct FeatureChanges {
    pub needs_hardening: bool,
    pub files: Vec<Altered>,
    pub registries: Vec<Altered>,
    /// The node's runtime does not read the registries.
    pub ignores_registries: bool,
    pub backups: Vec<Altered>,
    /// Whether the node is to keep local backups, if it has to change for that.
    pub local_backups: Option<bool>,
    /// The files of the HTTP proxy.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub http_proxy: Vec<Altered>,
    /// Why the node's runtime does not get the HTTP proxy.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub http_proxy_exemption: Option<RuntimeExemption>,
}

/// What a control-plane node has turned on, for a new cluster file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FoundFeatures {
    pub is_hardened: bool,
    pub encryption: Option<(ProviderChoice, Vec<String>)>,
    pub backups: Option<Settings>,
    /// The names of the API server's files.
    pub files: Vec<String>,
    /// The names of the registries that containerd has settings for.
    pub registries: Vec<String>,
    /// The URL of the stored HTTP proxy, without its password.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub http_proxy: Option<String>,
}

/// Compares this node with the file.
pub fn compare_features(context: Context<'_>, wanted: &Features) -> Result<FeatureChanges, NodeError> {
    let registries =
        wanted.registries.as_ref().map(|files| registries_only::changes(context, files)).transpose()?;
    let altered = |(path, stays): &(std::path::PathBuf, bool)| {
        file_change(path.display(), context.host.exists(path), *stays)
    };
    let proxy = wanted.http_proxy.as_ref().map(|setting| ProxyPlan::observe(context, setting)).transpose()?;
    let proxy_files = proxy.iter().flat_map(ProxyPlan::changed_files);
    let local_backups_differ = wanted.local_backups.map(|it| local::differ(context, it)).transpose()?;
    Ok(FeatureChanges {
        local_backups: wanted.local_backups.filter(|_| local_backups_differ == Some(true)),
        http_proxy: proxy_files
            .map(|(path, stays)| file_change(path.display(), context.host.exists(path), stays))
            .collect(),
        http_proxy_exemption: proxy.as_ref().and_then(|plan| plan.exemption),
        needs_hardening: wanted.is_hardened && !hardened::is_on_host(context.host).map_err(not_hardened)?,
        files: wanted
            .files
            .as_ref()
            .map(|files| files.compare(context.host))
            .transpose()?
            .unwrap_or_default(),
        ignores_registries: registries == Some(None),
        registries: registries.iter().flatten().flatten().map(altered).collect(),
        backups: wanted.backups.as_ref().map(|order| order.compare(context)).transpose()?.unwrap_or_default(),
    })
}

/// Gives this node what the hardened settings need on its host.
pub fn harden(context: Context<'_>) -> Result<(), NodeError> {
    let _permit = Permit::on_host(context, Operation::Harden)?;
    hardened::add_to_host(context.host).map_err(not_hardened)
}

/// Looks at what this control-plane node has turned on.
pub fn find_features(context: Context<'_>) -> FoundFeatures {
    let host = context.host;
    let api_server = Manifest::read(host, Component::KubeApiServer).ok().flatten();
    let names_in = |directory: Option<std::path::PathBuf>| {
        let names = directory.and_then(|it| host.list(&it).ok()?).unwrap_or_default();
        names.iter().map(|name| name.to_string_lossy().into_owned()).collect()
    };
    FoundFeatures {
        is_hardened: Feature::Hardened.is_on(context)
            && api_server.as_ref().is_some_and(|it| it.argument("kubelet-certificate-authority").is_some()),
        encryption: encryption::managed(context),
        backups: Schedule::load(context, Location::Remote)
            .ok()
            .flatten()
            .map(|schedule| schedule.settings(context)),
        files: names_in(
            api_server
                .and_then(|it| it.on_host(names::FILES))
                .filter(|it| it.starts_with(names::FILE_VERSIONS)),
        ),
        registries: names_in(Some(REGISTRIES.into())),
        http_proxy: http_proxy::stored(host).ok().flatten().map(|proxy| proxy.to_string()),
    }
}

fn not_hardened(source: ChangeError) -> NodeError {
    NodeError::Change { step: "hardened".into(), source }
}

/// Says that a file changes, but not how.
fn file_change(name: impl ToString, exists: bool, stays: bool) -> Altered {
    Altered {
        name: name.to_string(),
        from: exists.then(|| "the node's".into()),
        to: stays.then(|| "the file's".into()),
    }
}
