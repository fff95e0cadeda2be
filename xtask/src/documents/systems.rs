//! The table of tested systems, from `tests/systems.toml` and the latest verdicts.

use std::fmt::Write as _;

use serde::Deserialize;

use super::records::Record;
use super::{in_tree, read_toml, verdicts};
use crate::commands::all::has_passed_whole;
use crate::commands::scenarios::Scenario;
use crate::error::Error;

#[derive(Deserialize)]
struct Table {
    /// The system, what is done on it, and the arguments of `cargo xtask campaign`.
    systems: Vec<[String; 3]>,
}

/// A row for each system. A sample of a campaign may have left it out, and so counts only if it has failed.
pub fn render() -> Result<String, Error> {
    let mut text =
        "| system | what runs | `cargo xtask campaign` | latest verdict |\n|---|---|---|---|\n".to_owned();
    for [system, what, line] in read_toml::<Table>(&in_tree("tests/systems.toml"))?.systems {
        let verdict = match line.split_once(' ').unwrap_or((&line, "")) {
            ("scenarios", name) => verdicts::of_scenario(&Scenario::named(name)?)?,
            (campaign, part) => {
                let mut parts = Record::of(campaign)?.parts;
                parts.retain(|it| {
                    if it.sample {
                        !it.passed
                    } else {
                        it.arguments.is_empty() || it.arguments.contains(part)
                    }
                });
                verdicts::of_parts(&parts, !part.is_empty() || has_passed_whole(campaign)?)
            }
        };
        let _ = writeln!(text, "| {system} | {what} | `{line}` | {verdict} |");
    }
    Ok(text)
}
