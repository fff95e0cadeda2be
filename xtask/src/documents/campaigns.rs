//! The table of `docs/contributing/testing.md`, from the table of campaigns in the code.

use std::fmt::Write as _;

use super::blocks::{Block, update};
use super::{Generated, in_tree, read};
use crate::command::Command;
use crate::commands::campaigns::CAMPAIGNS;
use crate::error::Error;

const PAGE: &str = "docs/contributing/testing.md";

/// The page with today's table. Everything around it is written by hand.
pub fn generate() -> Result<Generated, Error> {
    let block = Block { name: "campaigns".to_owned(), text: table(CAMPAIGNS) };
    Ok(Generated { path: PAGE.to_owned(), text: update(&read(&in_tree(PAGE))?, &block) })
}

fn table(campaigns: &[Command]) -> String {
    let mut text = "| name | what it shows | time | results |\n|---|---|---|---|\n".to_owned();
    for campaign in campaigns {
        let results = match campaign.results_link() {
            Some(link) => format!("[{}](../{link})", campaign.results),
            None => format!("`tests/results/{}.toml`", campaign.name),
        };
        let _ =
            writeln!(text, "| `{}` | {} | {} | {results} |", campaign.name, campaign.about, campaign.time);
    }
    text
}

#[cfg(test)]
mod tests {
    use std::process::ExitCode;

    use super::*;

    #[test]
    fn a_row_leads_to_the_results() {
        let campaign = |name| Command::campaign(name, &[], |_| Ok(ExitCode::SUCCESS)).about("it works");
        let rows = table(&[campaign("a").time("5 min").results("High availability"), campaign("c")]);
        let expected = "| `a` | it works | 5 min | [High availability](../results.md#high-availability) |\n\
                        | `c` | it works |  | `tests/results/c.toml` |\n";
        assert!(rows.ends_with(expected), "{rows}");
    }
}
