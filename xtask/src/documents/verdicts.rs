//! The latest result of each campaign, in `tests/results`, and the table that `docs/results.md` has of them.

use std::fmt::Write as _;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use super::blocks::{Block, update};
use super::{Generated, in_tree, read, read_toml, write, write_toml};
use crate::commands::campaigns::CAMPAIGNS;
use crate::error::Error;

const PAGE: &str = "docs/results.md";

/// The file of a campaign.
#[derive(Default, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct Verdicts {
    #[serde(rename = "part")]
    pub parts: Vec<Verdict>,
}

/// How one part has ended.
#[derive(Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Verdict {
    pub arguments: String,
    pub commit: String,
    pub machine: String,
    pub passed: bool,
    /// Includes what had to be compiled.
    pub seconds: u64,
    /// The report, if the campaign writes one.
    pub figures: String,
}

impl Verdicts {
    /// What is known of a campaign, which may be nothing.
    pub fn of(campaign: &str) -> Result<Self, Error> {
        read_toml(&path(campaign))
    }

    /// Replaces the file of a campaign, and updates the page.
    pub fn store(&self, campaign: &str) -> Result<(), Error> {
        write_toml(&path(campaign), self)?;
        write(&in_tree(PAGE), &generate()?.text)
    }
}

fn path(campaign: &str) -> PathBuf {
    in_tree(&format!("tests/results/{campaign}.toml"))
}

/// The page with today's table.
pub fn generate() -> Result<Generated, Error> {
    let mut text = "| campaign | arguments | verdict | commit | time |\n|---|---|---|---|---|\n".to_owned();
    let mut unknown = 0;
    for name in CAMPAIGNS.iter().map(|campaign| campaign.name) {
        let parts = Verdicts::of(name)?.parts;
        unknown += usize::from(parts.is_empty());
        for Verdict { arguments, commit, passed, seconds, .. } in parts {
            let (verdict, minutes) = (if passed { "passed" } else { "**failed**" }, seconds.div_ceil(60));
            let _ = writeln!(
                text,
                "| [{name}](../tests/results/{name}.toml) | {arguments} | {verdict} | {commit} | {minutes} min |"
            );
        }
    }
    let _ = write!(text, "\nCampaigns without a recorded verdict: {unknown} of {}.", CAMPAIGNS.len());
    let block = Block { name: "verdicts".to_owned(), text };
    Ok(Generated { path: PAGE.to_owned(), text: update(&read(&in_tree(PAGE))?, &block) })
}
