//! Detects a cluster that was restored from a snapshot on this host.

use std::path::Path;

use host::{HostError, Observe};

/// Where a restore writes the cluster's configuration.
pub const CONFIGURATION: &str = "/etc/kubernetes/restored-cluster.yaml";

/// Whether this machine's cluster was restored from a snapshot. If so, `init` finds objects that the former members left.
pub(crate) fn is_restored(host: &dyn Observe) -> Result<bool, HostError> {
    Ok(host.info(Path::new(CONFIGURATION))?.is_some())
}
