//! Generates the keys that a plan needs ahead of their use.

use host::Observe;
use pki::KeyAlgorithm;

use super::Change;
use crate::actions::certificates::key_forge::KeyForge;

/// Starts generating the keys that the changes will need, on all processors.
pub(crate) fn forge_for<'a>(
    host: &dyn Observe,
    algorithm: KeyAlgorithm,
    changes: impl Iterator<Item = &'a Change>,
) -> KeyForge {
    let needs_key = |change: &&Change| matches!(change, Change::Certificate(it) if it.needs_key(host));
    let missing = changes.filter(needs_key).count();
    let processors = host.facts().map_or(1, |facts| facts.processors);
    KeyForge::ahead(algorithm, missing, processors)
}
