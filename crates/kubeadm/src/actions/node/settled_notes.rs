//! The file in which `cluster apply` records a node's settings. `reset` removes it.

use std::path::PathBuf;

use crate::Context;
use crate::situation::names::BASELINE;

/// The path of the file.
pub fn path(context: Context<'_>) -> PathBuf {
    context.state_directory.join(BASELINE)
}
