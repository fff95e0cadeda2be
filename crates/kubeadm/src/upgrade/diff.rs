//! `upgrade diff`: how the static Pods of this node would change.

use std::path::{Path, PathBuf};

use cluster::api::version::KubernetesVersion;
use cluster::artifacts::layout;
use cluster::release::Practice;

use super::cluster_config::Fetched;
use super::error::UpgradeError;
use super::resolve::set_target;
use super::{cluster_config, settings};
use crate::change::static_pods::older_than;
use crate::config::selection::Selection;
use crate::control_plane::artifacts;
use crate::control_plane::plan::{AuthorityKeys, PHASES};
use crate::{Context, Event};

const COMPONENTS: [&str; 3] = ["kube-apiserver", "kube-controller-manager", "kube-scheduler"];

/// The options of `upgrade diff`.
#[derive(Clone, Debug, Default)]
pub struct DiffRequest {
    pub config: Option<PathBuf>,
    /// The version from the command line.
    pub version: Option<String>,
    pub kubeconfig: PathBuf,
    /// `--context-lines`, if it was given.
    pub context_lines: Option<usize>,
}

/// The current and the new content of a manifest.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ManifestDiff {
    pub path: String,
    pub current: String,
    pub new: String,
    /// Lines of context around a difference.
    pub context_lines: usize,
}

/// Renders the manifests for the target version, and pairs them with the current ones.
pub async fn diff(context: Context<'_>, request: &DiffRequest) -> Result<Vec<ManifestDiff>, UpgradeError> {
    for component in COMPONENTS {
        read(context, &layout::manifest(component))?;
    }
    let settings = settings::load(context, request.config.as_deref())?;
    let client = cluster_config::connect(context, &request.kubeconfig).await?;
    let found = cluster_config::fetch(context, &client, &settings.timeouts, "upgrade/diff").await;
    let Fetched { mut config, .. } =
        found.map_err(|source| UpgradeError::Cluster { stage: "upgrade/diff", source })?;
    let configured = Some(settings.diff.kubernetes_version).filter(|version| !version.is_empty());
    if let Some(version) = request.version.clone().or(configured) {
        version.parse::<KubernetesVersion>()?;
        set_target(context, &mut config.cluster, version);
    }
    let context_lines =
        request.context_lines.or(usize::try_from(settings.diff.context_lines).ok()).unwrap_or(3);
    let keys = AuthorityKeys::observe(context.host, Path::new(&config.cluster.certificates_dir))?;
    // Skip the addons: they are not compared, and their patches are not needed.
    let nothing_patched = Selection::all_but(&["addon".to_owned()], &PHASES)?;
    let rendered = artifacts::render(context, &config, keys, &nothing_patched, None)?;
    let compare = |(component, new): &(&'static str, String)| {
        let path = layout::manifest(component);
        let current = read(context, &path)?;
        Ok(ManifestDiff { path, current, new: new.clone(), context_lines })
    };
    let mut diffs: Vec<ManifestDiff> =
        rendered.control_plane.iter().map(compare).collect::<Result<_, UpgradeError>>()?;
    if let Some(etcd) = rendered.etcd.filter(|_| config.cluster.release.does(Practice::ComparesEtcd)) {
        let etcd = compare(&("etcd", etcd))?;
        match older_than(etcd.new.as_bytes(), etcd.current.as_bytes()) {
            Some((desired, current)) => context.tell(Event::warning(format!(
                "[diff] the desired etcd version {desired:?} is older than the currently installed {current:?}. Skipping etcd upgrade"
            ))),
            None => diffs.push(etcd),
        }
    }
    Ok(diffs)
}

fn read(context: Context<'_>, path: &str) -> Result<String, UpgradeError> {
    let bytes = context.host.read(Path::new(path))?;
    let bytes = bytes.ok_or_else(|| UpgradeError::NoManifest { path: path.to_owned() })?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}
