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
    /// Figures whose commit is unknown, in Markdown. They go when the campaign has passed whole.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub unattributed: String,
    #[serde(rename = "part")]
    pub parts: Vec<Part>,
}

/// The latest run of one part.
#[derive(Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Part {
    pub arguments: String,
    /// Whether only `--short` runs it.
    pub sample: bool,
    /// What the tested build reports. Without `sha256`, it is the commit of the checkout.
    pub commit: String,
    /// The digest of the tested build.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub sha256: String,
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

    /// Its verdict, in Markdown.
    pub fn verdict(&self) -> &'static str {
        match self {
            Self { passed: false, .. } => "**failed**",
            _ if !self.has_passed() => "**missed a target**",
            Self { sample: true, .. } => "a sample passed",
            _ => "passed",
        }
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

    /// The figures to publish. Samples are too small for that, and a failed run has none.
    pub fn figures(&self) -> String {
        if !self.unattributed.is_empty() {
            return self.unattributed.clone();
        }
        self.parts
            .iter()
            .filter(|it| it.passed && !it.sample)
            .map(|it| it.figures.trim())
            .collect::<Vec<_>>()
            .join("\n\n")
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
        let part = |passed, figures: &str| Part { passed, figures: figures.into(), ..Part::default() };
        let record = Record { parts: vec![part(false, "1 s"), part(true, MISSED)], ..Record::default() };
        assert_eq!(record.figures(), MISSED);
        assert!(!record.parts.iter().any(Part::has_passed));
    }
}
