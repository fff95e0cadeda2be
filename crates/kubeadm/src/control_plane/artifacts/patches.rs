//! Reading a directory of patches.

use std::path::Path;

use cluster::artifacts::patches::Patches;

use super::ArtifactError;
use crate::context::event::Notice;
use crate::{Context, Difference, Event};

/// Reads a directory of patches, and returns them with the events to report.
pub(crate) fn load_patches(
    context: Context<'_>,
    directory: Option<&str>,
) -> Result<(Patches, Vec<Event>), ArtifactError> {
    let Some(directory) = directory.filter(|directory| !directory.is_empty()) else {
        return Ok(Default::default());
    };
    let files = crate::observed::facts::files_below(context.host, Path::new(directory))?
        .ok_or_else(|| ArtifactError::NoPatches { directory: directory.to_owned() })?;
    let patches = Patches::parse(directory, files, context.release)?;
    let is_judged = context.does(Difference::ChecksPatches);
    if is_judged {
        patches.report.check_names()?;
    }
    let patches = if is_judged { patches.judged_by(context.release) } else { patches };
    let told = patches.report.log().into_iter().map(|line| Notice::Patched(line).into()).collect();
    Ok((patches, told))
}
