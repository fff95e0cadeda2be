//! The file in which `cluster apply` records a node's settings. `reset` removes it.

use std::path::PathBuf;

use host::HostError;
use host::files::FileSpec;
use serde_json::Value;

use crate::Context;
use crate::situation::names::BASELINE;

/// The path of the file.
pub fn path(context: Context<'_>) -> PathBuf {
    context.state_directory.join(BASELINE)
}

/// Makes the same change to a recorded file that a command makes to the real one, so that it is not reported as a change by
/// others. This needs no API server. A damaged baseline is left to `cluster drift`, which reports it.
pub fn follow(
    context: Context<'_>,
    file: &str,
    change: impl FnOnce(&str) -> Option<String>,
) -> Result<(), HostError> {
    let stored = context.host.read(&path(context))?;
    let Some(mut notes) = stored.and_then(|text| serde_json::from_slice::<Value>(&text).ok()) else {
        return Ok(());
    };
    let Some(text) = notes.get_mut("contents").and_then(|all| all.get_mut(file)?.get_mut("text")) else {
        return Ok(());
    };
    let Some(changed) = text.as_str().and_then(change) else { return Ok(()) };
    *text = changed.into();
    context.host.write_file(&FileSpec::new(&path(context), 0o600, notes.to_string().as_bytes()))
}
