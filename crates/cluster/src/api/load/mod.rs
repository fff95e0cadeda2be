//! Turns the documents of a file into a draft: decoded and with static defaults, but without the values that
//! depend on the host.
//!
//! Corresponds to `documentMapTo...Configuration` in upstream `cmd/kubeadm/app/util/config`.

mod cluster;
mod documents;
mod init;
mod single;

pub use cluster::{StoredComponent, StoredConfiguration};
pub use documents::{Deprecated, Experimental, Old, Policy, Strictness, check_known, check_useful};
pub use init::{CiBuild, InitDraft};
pub use single::{JoinDraft, ResetDraft, UpgradeDraft};

use super::documents::{Documents, locate};
use super::error::{ConfigError, Location, Unresolved};
use super::finding::{Finding, Kind};
use super::resolve::Open;

/// The documents that a draft came from, for looking up the positions of fields.
#[derive(Clone, Debug, Default)]
pub(super) struct Origin(Option<Documents>);

impl Origin {
    pub(super) fn of(documents: &Documents) -> Self {
        Self(Some(documents.clone()))
    }

    /// The position of a field, if the draft came from a file.
    pub(super) fn place(&self, kind: Kind, path: &str) -> Option<Location> {
        let documents = self.0.as_ref()?;
        let document = documents.of_kind(kind.name())?;
        let span = locate(&document.yaml.root, path).unwrap_or(document.yaml.root.span);
        Some(Location { source: documents.source.clone(), span })
    }

    /// Returns all problems as one error with their positions, if there are any.
    pub(super) fn judge(&self, unresolved: Vec<Open>, findings: Vec<Finding>) -> Result<(), ConfigError> {
        if unresolved.is_empty() && findings.is_empty() {
            return Ok(());
        }
        let unresolved = unresolved
            .into_iter()
            .map(|Open { kind, path, reason, plain }| Unresolved {
                field: format!("{} {path}", kind.name()),
                location: self.place(kind, path),
                reason,
                plain,
            })
            .collect();
        let findings = findings
            .into_iter()
            .map(|finding| {
                let place = self.place(finding.kind, &finding.path);
                (finding, place)
            })
            .collect();
        Err(ConfigError::Invalid { unresolved, findings })
    }
}
