//! Gives a node its lost files back, as they were. `doctor --fix` is the command.
//!
//! `needs` says what is lost, `evidence` what has survived, and `sources` who has copies. `planner` decides from these without
//! changing anything, and `install` carries the plan out.
//!
//! - `doctor` shows the plan that needs no download, and `doctor --fix` makes it again with all sources.
//! - A source counts only if its CA is this cluster's, and a key only if it matches what has survived (`keys.rs`).
//! - The plan is made on a host in memory. A restored manifest names further files, and a restored CA signs, before anything is
//!   written.
//! - etcd's data decides where the member starts, and which prefix and keys the API server needs (`manifests.rs`). `init phase` reads
//!   the same records (`kubeadm/src/config/cluster_records.rs`).
//! - A component that still lacks a file is not restarted, because its memory may have the last copy.

mod certificates;
mod evidence;
mod install;
mod keys;
mod kubelet;
mod manifest_origin;
mod manifests;
mod needs;
mod node_role;
mod plan;
mod planner;
mod scheduled;
mod sources;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use cluster::artifacts::layout::{ADMIN_KUBECONFIG, KUBERNETES_DIR};
use cluster::artifacts::static_pod::Component;
use cluster::kube::{Client, Connection};
use host::HostError;
use kubeadm::Context;
use kubeadm::observed::node_files::FileRole;

use self::evidence::Evidence;
use self::needs::NodeShape;
use self::planner::{decide, lost_or_named, without_named};
use self::sources::FileSource;
use crate::etcd::snapshot::SealError;
pub use install::Restart;
pub use needs::{Damage, LostFile};
pub use plan::{Gap, Obstacle, RepairPlan, RestoredFile};

/// A backup from after the loss lacks the file, and one of another node has other manifests. So older ones are tried too: this many
/// for a file that has no other source, and fewer for one that would only come back more exactly.
const BACKUPS_FOR_GAPS: usize = 10;
const BACKUPS_FOR_DOUBTS: usize = 3;

/// What the user has said about a repair.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RepairRequest {
    /// Files to restore, whether they seem lost or not. A relative path is looked up beside the node's certificates and kubeconfigs.
    pub files: Vec<PathBuf>,
    /// A backup and its key.
    pub backup: Option<(PathBuf, PathBuf)>,
    /// Another control-plane node, as `ssh` names it.
    pub other_node: Option<String>,
    /// The directory with the data of this node's etcd member.
    pub etcd_data: Option<PathBuf>,
}

/// Plans a repair from what this node and its cluster know, without fetching anything. The plan is empty if no file is lost.
pub async fn plan_locally(context: Context<'_>) -> Result<RepairPlan, HostError> {
    let Some(evidence) = observe(context, &[], None).await? else { return Ok(RepairPlan::default()) };
    let plan = decide(context, &evidence, &FileSource::of_notes(context), &[]).await?;
    Ok(RepairPlan { has_untried_backups: scheduled::exists(context), ..plan })
}

/// Plans a repair from all sources. Changes nothing but a download in the state directory.
pub async fn plan(context: Context<'_>, request: &RepairRequest) -> Result<RepairPlan, SealError> {
    let named: Vec<PathBuf> = request.files.iter().map(|file| resolve(context, file)).collect();
    let Some(mut evidence) = observe(context, &named, request.etcd_data.as_deref()).await? else {
        return Ok(RepairPlan::default());
    };
    let mut sources = Vec::from(FileSource::of_notes(context));
    if let Some(destination) = &request.other_node {
        add_other_node(context, destination, &mut evidence, &mut sources, &named).await?;
    }
    if let Some((file, key_file)) = &request.backup {
        sources.push(FileSource::of_backup(context, &file.display().to_string(), None, (file, key_file))?);
    }
    let mut plan = decide(context, &evidence, &sources, &named).await?;
    if request.backup.is_some()
        || (request.other_node.is_some() && !plan.lacks_source() && !plan.has_doubts())
    {
        return Ok(plan);
    }
    for (tried, backup) in scheduled::list(context).await.iter().take(BACKUPS_FOR_GAPS).enumerate() {
        if tried > 0 && !plan.lacks_source() && (tried >= BACKUPS_FOR_DOUBTS || !plan.has_doubts()) {
            break;
        }
        sources.extend(backup.open(context).await);
        plan = decide(context, &evidence, &sources, &named).await?;
    }
    Ok(plan)
}

/// Returns `None` if there is nothing to repair.
async fn observe(
    context: Context<'_>,
    named: &[PathBuf],
    etcd_data: Option<&Path>,
) -> Result<Option<Evidence>, HostError> {
    let Some(shape) = NodeShape::observe(context) else { return Ok(None) };
    let host = without_named(context.host, named)?;
    let lost = lost_or_named(&host, &shape, named);
    if lost.is_empty() {
        return Ok(None);
    }
    Ok(Some(Evidence::observe(Context { host: &host, ..context }, &shape, &lost, etcd_data).await))
}

fn resolve(context: Context<'_>, file: &Path) -> PathBuf {
    let Some(shape) = NodeShape::observe(context).filter(|_| file.is_relative()) else { return file.into() };
    let directories =
        [shape.layout.certificates.as_path(), Path::new(cluster::artifacts::layout::MANIFESTS_DIR)];
    let known = directories
        .into_iter()
        .map(|directory| directory.join(file))
        .find(|path| shape.layout.role_of(path) != FileRole::Other);
    known.unwrap_or_else(|| Path::new(KUBERNETES_DIR).join(file))
}

/// Fetches from another node only what the plan lacks, so that no key travels without need.
async fn add_other_node(
    context: Context<'_>,
    destination: &str,
    evidence: &mut Evidence,
    sources: &mut Vec<FileSource>,
    named: &[PathBuf],
) -> Result<(), HostError> {
    let mut source = FileSource::of_other_node(destination);
    let mut asked: BTreeSet<PathBuf> =
        Component::ALL.iter().map(|it| it.manifest().into()).chain([ADMIN_KUBECONFIG.into()]).collect();
    source.fetch(context, &asked)?;
    let is_of_cluster = source
        .authority()
        .is_some_and(|theirs| evidence.authorities.iter().any(|own| own.public_key() == theirs.public_key()));
    if let Some(kubeconfig) = source
        .content(ADMIN_KUBECONFIG)
        .filter(|_| evidence.records.stored.is_none() && (is_of_cluster || evidence.authorities.is_empty()))
    {
        let server = source.endpoint().map(|endpoint| cluster::api::endpoint::local_url(&endpoint));
        let connection = Connection { server: server.as_deref(), ..Connection::default() };
        if let Ok(client) = Client::from_kubeconfig(&host::text::lossy(kubeconfig), &connection).await {
            evidence.records.ask(&client).await;
        }
    }
    sources.push(source);
    loop {
        let plan = decide(context, evidence, sources, named).await?;
        let wanted = plan.gaps.into_iter().flat_map(|gap| match gap.obstacle {
            Obstacle::NoSource { wanted, .. } => wanted,
            Obstacle::NotNamed | Obstacle::Refused { .. } => Vec::new(),
        });
        let new: BTreeSet<PathBuf> = wanted.filter(|path| asked.insert(path.clone())).collect();
        match sources.last_mut() {
            Some(source) if !new.is_empty() => source.fetch(context, &new)?,
            _ => return Ok(()),
        }
    }
}
