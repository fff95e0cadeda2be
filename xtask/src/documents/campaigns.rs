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
        let link = campaign.results_link();
        let results = link.map(|link| format!("[{}](../{link})", campaign.results)).unwrap_or_default();
        let _ =
            writeln!(text, "| `{}` | {} | {} | {results} |", campaign.name, campaign.about, campaign.time);
    }
    text
}

#[cfg(test)]
mod tests {
    use std::process::ExitCode;

    use super::*;
    use crate::commands::scenarios::Scenario;

    #[test]
    fn each_tested_system_names_a_test_that_exists() {
        let page = read(&in_tree("docs/reference/supported-systems.md")).unwrap();
        let table = page.split_once("| `cargo xtask campaign` |\n|---|---|---|\n").unwrap().1;
        for row in table.lines().take_while(|line| !line.is_empty()) {
            let line = row.rsplit('`').nth(1).unwrap();
            let (name, rest) = line.split_once(' ').unwrap_or((line, ""));
            assert!(CAMPAIGNS.iter().any(|it| it.name == name && it.accepts(rest)), "{line}");
            assert!(name != "scenarios" || Scenario::named(rest).is_ok(), "{line}");
        }
    }

    #[test]
    fn a_row_leads_to_the_results() {
        let campaign = |name| Command::campaign(name, &[], |_| Ok(ExitCode::SUCCESS)).about("it works");
        let rows = table(&[campaign("a").time("5 min").results("High availability"), campaign("c")]);
        let expected = "| `a` | it works | 5 min | [High availability](../results.md#high-availability) |\n\
                        | `c` | it works |  |  |\n";
        assert!(rows.ends_with(expected), "{rows}");
    }
}
