//! Checks whether a cluster that is to be deleted has other control-plane nodes. An old copy of the file does not list
//! those that were added since, and their etcd members would lose quorum.

use std::path::Path;

use host::{Code, ShellWord};
use lifecycle::settings::KnownNode;

use super::refusal::refused;
use crate::FleetError;

const CODE: Code = Code("cluster.still-needed");
const ANYWAY: &str = "if nobody needs the cluster any more, add --allow-quorum-loss";

/// Refuses to delete hosts if the cluster has control-plane nodes besides them.
pub fn refuse_half(
    path: &Path,
    nodes: &[KnownNode],
    is_going: impl Fn(&str) -> bool,
) -> Result<(), FleetError> {
    let is_staying = |node: &&KnownNode| node.is_control_plane && !is_going(&node.name);
    let staying: Vec<&str> = nodes.iter().filter(is_staying).map(|node| node.name.as_str()).collect();
    if staying.is_empty() {
        return Ok(());
    }
    let message =
        format!("the cluster has other control-plane nodes, which would stay: {}", staying.join(", "));
    let remove = |name: &&str| format!("kubewright node remove {}", ShellWord::new(name));
    let help = format!(
        "if {} is old, get the current version; {ANYWAY}; if only these nodes are gone for good, remove them first: {}",
        path.display(),
        staying.iter().map(remove).collect::<Vec<_>>().join(" && ")
    );
    Err(refused(CODE, message, help))
}

/// Refuses to delete hosts if these control-plane hosts cannot list the nodes of the cluster.
pub(super) fn refuse_unknown(silent: &[&str]) -> Result<(), FleetError> {
    if silent.is_empty() {
        return Ok(());
    }
    let message = format!(
        "nobody knows whether the cluster has other control-plane nodes: its API server is unreachable on {}",
        silent.join(", ")
    );
    Err(refused(CODE, message, format!("start these machines; {ANYWAY}")))
}
