//! The file in which `cluster apply` records a node's settings. `reset` removes it.

use std::path::PathBuf;

use host::HostError;

use crate::Context;

/// The path of the file.
pub fn path(context: Context<'_>) -> PathBuf {
    context.state_directory.join("settled.json")
}

/// Removes the file.
pub(crate) fn forget(context: Context<'_>) -> Result<(), HostError> {
    context.host.remove_file(&path(context)).map(drop)
}
