//! Prints the figures of a campaign, and writes them to its block of the results page.

use std::process::ExitCode;

use super::blocks::{Block, update};
use super::{figures, in_tree, origin, read, write};
use crate::arguments::{Arguments, Flag};
use crate::error::Error;

pub(super) const PAGE: &str = "docs/results.md";
/// Marks a figure that has missed its target.
pub const MISSED: &str = "**missed**";
pub const WRITE: Flag =
    Flag { name: "--write", value: None, help: "replace the figures in docs/results.md and the README" };

/// Prints a report in Markdown, and returns the campaign's exit status. `--write` stores the report, unless the run has failed.
pub fn publish(
    arguments: &Arguments,
    campaign: &str,
    report: &str,
    has_passed: bool,
) -> Result<ExitCode, Error> {
    let text = format!("{}\n\n{}", origin::describe(campaign, arguments), report.trim());
    println!("\n{text}");
    if has_passed && arguments.has(WRITE.name) {
        let page = update(&read(&in_tree(PAGE))?, &Block { name: campaign.into(), text });
        let readme = figures::generate(&page)?;
        write(&in_tree(PAGE), &page)?;
        write(&in_tree(&readme.path), &readme.text)?;
    }
    Ok(ExitCode::from(u8::from(!has_passed)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::campaigns::CAMPAIGNS;
    use crate::documents::blocks::find;

    #[test]
    fn the_page_has_a_block_for_exactly_those_campaigns_that_write_one() {
        let page = read(&in_tree(PAGE)).unwrap();
        for campaign in CAMPAIGNS {
            let has_block = find(&page, campaign.name).is_some();
            assert_eq!(campaign.accepts(WRITE.name), has_block, "{}", campaign.name);
            assert_eq!(campaign.results_link().is_some(), has_block, "{}", campaign.name);
        }
    }
}
