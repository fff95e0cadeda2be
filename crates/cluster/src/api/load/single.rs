//! The kinds that need only one document: `JoinConfiguration`, `ResetConfiguration`, `UpgradeConfiguration`.

use serde::de::DeserializeOwned;

use super::Origin;
use super::documents::{Inspection, Policy, read_typed};
use super::init::ignored;
use crate::api::documents::Documents;
use crate::api::error::ConfigError;
use crate::api::finding::Kind;
use crate::api::v1beta4::{JoinConfiguration, ResetConfiguration, UpgradeConfiguration};
use crate::api::warning::{Warning, WarningCode};

/// The configuration of `join`, before it is resolved and validated.
#[derive(Clone, Debug, Default)]
pub struct JoinDraft {
    pub join: JoinConfiguration,
    pub(in crate::api) origin: Origin,
}

/// The configuration of `reset`, before it is resolved and validated.
#[derive(Clone, Debug, Default)]
pub struct ResetDraft {
    pub reset: ResetConfiguration,
    pub(in crate::api) origin: Origin,
}

/// The configuration of the `upgrade` commands, before it is validated.
#[derive(Clone, Debug, Default)]
pub struct UpgradeDraft {
    pub upgrade: UpgradeConfiguration,
    pub(in crate::api) origin: Origin,
}

/// The warning codes and the error message for loading one kind.
struct Single {
    kind: Kind,
    strict: WarningCode,
    ignored: WarningCode,
    missing: &'static str,
}

const JOIN: Single = Single {
    kind: Kind::Join,
    strict: WarningCode::StrictJoin,
    ignored: WarningCode::IgnoredByJoin,
    missing: "no JoinConfiguration found in the supplied config",
};

const RESET: Single = Single {
    kind: Kind::Reset,
    strict: WarningCode::StrictReset,
    ignored: WarningCode::IgnoredByReset,
    missing: "no ResetConfiguration found in the supplied config",
};

const UPGRADE: Single = Single {
    kind: Kind::Upgrade,
    strict: WarningCode::StrictUpgrade,
    ignored: WarningCode::IgnoredByUpgrade,
    missing: "no UpgradeConfiguration found in the supplied config",
};

impl JoinDraft {
    /// A draft from flags, with static defaults filled in.
    pub fn new(mut join: JoinConfiguration) -> Self {
        // Until `v1beta3` this timeout was `discovery.timeout`.
        if let Some(timeout) = join.discovery.timeout.take() {
            join.timeouts.get_or_insert_default().discovery = Some(timeout);
        }
        join.set_defaults();
        Self { join, origin: Origin::default() }
    }

    /// Loads a draft from a file.
    pub fn load(
        documents: &Documents,
        policy: Policy,
        warnings: &mut Vec<Warning>,
    ) -> Result<Self, ConfigError> {
        let draft = Self::new(load(&JOIN, documents, policy, warnings)?);
        Ok(Self { origin: Origin::of(documents), ..draft })
    }
}

impl ResetDraft {
    /// A draft from flags, with static defaults filled in.
    pub fn new(mut reset: ResetConfiguration) -> Self {
        reset.set_defaults();
        Self { reset, origin: Origin::default() }
    }

    /// Loads a draft from a file.
    pub fn load(
        documents: &Documents,
        policy: Policy,
        warnings: &mut Vec<Warning>,
    ) -> Result<Self, ConfigError> {
        let draft = Self::new(load(&RESET, documents, policy, warnings)?);
        Ok(Self { origin: Origin::of(documents), ..draft })
    }
}

impl UpgradeDraft {
    /// A draft from flags, with static defaults filled in.
    pub fn new(mut upgrade: UpgradeConfiguration) -> Self {
        upgrade.set_defaults();
        Self { upgrade, origin: Origin::default() }
    }

    /// Loads a draft from a file.
    pub fn load(
        documents: &Documents,
        policy: Policy,
        warnings: &mut Vec<Warning>,
    ) -> Result<Self, ConfigError> {
        let draft = Self::new(load(&UPGRADE, documents, policy, warnings)?);
        Ok(Self { origin: Origin::of(documents), ..draft })
    }
}

/// Reads the one document of a kind; the others are ignored with a warning.
fn load<T: DeserializeOwned>(
    single: &Single,
    documents: &Documents,
    policy: Policy,
    warnings: &mut Vec<Warning>,
) -> Result<T, ConfigError> {
    let source = &documents.source;
    let mut inspection = Inspection { source, policy, strict: single.strict, bad: Vec::new() };
    let mut wanted = None;
    for document in &documents.documents {
        if document.gvk.kind == single.kind.name() {
            inspection.inspect(document, warnings)?;
            wanted = Some(document);
        } else {
            warnings.push(ignored(single.ignored, document));
        }
    }
    inspection.finish()?;
    let document = wanted.ok_or(ConfigError::Missing(single.missing))?;
    read_typed(source, document, single.kind, policy.release)
}
