//! The latest result of each campaign, in `tests/results`.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use super::{in_tree, read_toml, write_toml};
use crate::error::Error;

/// Marks a figure in a report that has missed its target.
pub const MISSED: &str = "**missed**";

/// The file of a campaign.
#[derive(Default, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct Record {
    /// The latest comes last.
    #[serde(rename = "part")]
    pub parts: Vec<Part>,
}

/// The latest run of one part.
#[derive(Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Part {
    pub arguments: String,
    /// Whether only `--short` or `--release` runs it.
    pub sample: bool,
    /// What the tested build reports. Without `sha256`, it is the commit of the checkout.
    pub commit: String,
    /// The digest of the tested build.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub sha256: String,
    /// The commit of the checkout.
    #[serde(default)]
    pub harness: String,
    pub machine: String,
    /// Whether it has run to its end, so that its figures are valid.
    pub passed: bool,
    /// Includes what had to be compiled.
    pub seconds: u64,
    /// In Markdown: the report of the campaign, or else its last lines.
    pub figures: String,
}

impl Part {
    /// Whether it has run to its end, and has met all its targets.
    pub fn has_passed(&self) -> bool {
        self.passed && !self.figures.contains(MISSED)
    }
}

impl Record {
    /// What is known of a campaign, which may be nothing.
    pub fn of(campaign: &str) -> Result<Self, Error> {
        read_toml(&path(campaign))
    }

    /// Replaces the file of a campaign.
    pub fn store(&self, campaign: &str) -> Result<(), Error> {
        write_toml(&path(campaign), self)
    }

    /// The reports to publish: those of the whole parts, or of the samples if one has run since. A failed run has none.
    pub fn reports(&self) -> impl Iterator<Item = &str> {
        let is_sample = self.parts.last().is_some_and(|it| it.sample);
        let parts = self.parts.iter().filter(move |it| it.passed && it.sample == is_sample);
        parts.filter_map(|it| it.figures.strip_prefix("# "))
    }
}

fn path(campaign: &str) -> PathBuf {
    in_tree(&format!("tests/results/{campaign}.toml"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_run_publishes_nothing_and_a_missed_target_has_not_passed() {
        let part =
            |passed, figures: &str| Part { passed, figures: format!("# {figures}"), ..Part::default() };
        let mut record = Record { parts: vec![part(false, "1 s"), part(true, MISSED)] };
        assert_eq!(record.reports().collect::<String>(), MISSED);
        assert!(!record.parts.iter().any(Part::has_passed));
        record.parts.push(Part { sample: true, ..part(true, "newer") });
        assert_eq!(record.reports().collect::<String>(), "newer");
    }
}
