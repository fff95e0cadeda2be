//! The latest result of each campaign, in `tests/results`.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use super::{in_tree, read_toml, write_toml};
use crate::error::Error;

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
    pub commit: String,
    pub machine: String,
    pub passed: bool,
    /// Includes what had to be compiled.
    pub seconds: u64,
    /// In Markdown: the report of the campaign, or else its last lines.
    pub figures: String,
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

    /// The figures to publish. Samples are too small for that.
    pub fn figures(&self) -> String {
        if !self.unattributed.is_empty() {
            return self.unattributed.clone();
        }
        self.parts.iter().filter(|it| !it.sample).map(|it| it.figures.trim()).collect::<Vec<_>>().join("\n\n")
    }
}

fn path(campaign: &str) -> PathBuf {
    in_tree(&format!("tests/results/{campaign}.toml"))
}
