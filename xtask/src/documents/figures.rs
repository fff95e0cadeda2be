//! What the results page and the README show of the records.

use std::collections::BTreeMap;
use std::fmt::Write;

use super::blocks::{Block, update};
use super::records::Record;
use super::{Generated, in_tree, read, systems, verdicts, write};
use crate::commands::campaigns::CAMPAIGNS;
use crate::error::Error;

/// The README's table: the campaign, the row of its report, the README's name for it, and the unit.
const HEADLINES: [[&str; 4]; 5] = [
    ["upgrades", "`upgrade apply`, to exit", "`upgrade apply`", "s"],
    [
        "upgrades",
        "longest time without an acknowledged write",
        "longest time without a successful write during an upgrade",
        "s",
    ],
    ["bench", "`join --control-plane`, to exit (s)", "`join --control-plane`", "s"],
    ["bench", "`init`, to exit (s)", "`init`", "s"],
    ["bench", "peak memory, `init` (MiB)", "peak memory of `init`", "MiB"],
];

/// The pages that show verdicts. The text around their generated blocks is written by hand.
pub fn generate() -> Result<[Generated; 3], Error> {
    Ok([
        page("docs/results.md", results()?)?,
        page("README.md", [("figures", headlines()?)].into())?,
        page("docs/reference/supported-systems.md", [("tested", systems::render()?)].into())?,
    ])
}

/// Writes these pages, after a verdict has changed.
pub fn publish() -> Result<(), Error> {
    generate()?.iter().try_for_each(|page| write(&in_tree(&page.path), &page.text))
}

fn page(path: &str, blocks: BTreeMap<&str, String>) -> Result<Generated, Error> {
    let blocks = blocks.into_iter().map(|(name, text)| Block { name: name.to_lowercase(), text });
    let text = blocks.fold(read(&in_tree(path))?, |page, block| update(&page, &block));
    Ok(Generated { path: path.to_owned(), text })
}

/// The tables of verdicts, and the figures of each campaign that has a section.
fn results() -> Result<BTreeMap<&'static str, String>, Error> {
    let mut blocks = BTreeMap::from([("verdicts", verdicts::render()?)]);
    for campaign in CAMPAIGNS.iter().filter(|it| !it.results.is_empty()) {
        let reports: Vec<String> = Record::of(campaign.name)?.reports().map(shortened).collect();
        let text =
            if reports.is_empty() { "The latest run has no figures.".into() } else { reports.join("\n\n") };
        blocks.insert(campaign.results, text);
    }
    Ok(blocks)
}

/// The first section of a report, without its heading and its lists.
fn shortened(report: &str) -> String {
    let paragraphs = report.trim().split("\n\n").skip(1).take_while(|it| !it.starts_with('#'));
    paragraphs.filter(|it| !it.starts_with("- ")).collect::<Vec<_>>().join("\n\n")
}

fn headlines() -> Result<String, Error> {
    let mut text = "| | kubeadm | Kubewright |\n|---|---|---|\n".to_owned();
    for [campaign, row, name, unit] in HEADLINES {
        let figures: String = Record::of(campaign)?.reports().collect();
        let show = |column| {
            number(&figures, row, column).map_or("not measured".to_owned(), |it| format!("{it:.1} {unit}"))
        };
        let _ = writeln!(text, "| {name} | {} | {} |", show("kubeadm"), show("Kubewright"));
    }
    Ok(text)
}

/// The number with which a cell of the first table begins.
fn number(figures: &str, row: &str, column: &str) -> Option<f64> {
    let mut rows = figures.lines().filter_map(|line| Some(line.strip_prefix('|')?.split('|').map(str::trim)));
    let column = rows.next()?.position(|cell| cell == column)?;
    rows.find(|cells| cells.clone().next() == Some(row))?.nth(column)?.split(' ').next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_figure_is_found_by_row_and_column() {
        let report = "Text\n\n| | pairs | kubeadm |\n|---|---|---|\n| a | 0 | not measured |\n| a b | 3 | 1.5 (1 to 2) |";
        assert_eq!(["a b", "a", "c"].map(|row| number(report, row, "kubeadm")), [Some(1.5), None, None]);
    }
}
