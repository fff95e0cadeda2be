//! `config validate` and `config migrate`: every document of a file at once.
//!
//! Corresponds to `ValidateConfig` and `MigrateOldConfig` upstream.

use super::documents::Documents;
use super::error::ConfigError;
use super::finding::Kind;
use super::load::{InitDraft, JoinDraft, Policy, ResetDraft, UpgradeDraft, check_known};
use super::registry::is_component_group;
use super::render::SEPARATOR;
use super::resolve::ResolveFacts;
use super::warning::Warning;

/// Loads, resolves and validates a whole file. Returns it in the newest API version, one document per kind.
///
/// Component configurations are validated but not returned.
pub fn migrate(
    documents: &Documents,
    policy: Policy,
    facts: &ResolveFacts,
    warnings: &mut Vec<Warning>,
) -> Result<String, ConfigError> {
    check_known(documents, policy.release)?;
    let has = |kind: Kind| documents.of_kind(kind.name()).is_some();
    let mut migrated = Vec::new();
    if has(Kind::Init) || has(Kind::Cluster) {
        let draft = InitDraft::load(documents, policy, warnings)?;
        migrated.push(draft.complete(facts, warnings)?.draft().render());
    }
    if has(Kind::Join) {
        let draft = JoinDraft::load(documents, policy, warnings)?;
        migrated.push(draft.complete(facts, warnings)?.draft().render());
    }
    if has(Kind::Reset) {
        let draft = ResetDraft::load(documents, policy, warnings)?;
        migrated.push(draft.complete(facts, warnings)?.draft().render());
    }
    if has(Kind::Upgrade) {
        let draft = UpgradeDraft::load(documents, policy, warnings)?;
        migrated.push(draft.complete()?.draft().render());
    }
    Ok(migrated.join(SEPARATOR))
}

/// The component configurations as they were given, each preceded by a separator. [`migrate`] has no newer
/// form for them, and dropping them would change the cluster.
pub fn components(documents: &Documents) -> String {
    let given = documents.documents.iter().filter(|document| is_component_group(&document.gvk.group));
    let texts = given.map(|document| document.yaml.text.trim_end());
    texts.map(|text| format!("{SEPARATOR}{text}\n")).collect()
}

/// Reads, resolves and validates everything in a file.
pub fn validate(
    documents: &Documents,
    policy: Policy,
    facts: &ResolveFacts,
    warnings: &mut Vec<Warning>,
) -> Result<(), ConfigError> {
    migrate(documents, policy, facts, warnings).map(drop)
}
