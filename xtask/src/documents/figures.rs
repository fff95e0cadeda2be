//! What the results page and the README show of the records.

use std::collections::BTreeMap;
use std::fmt::Write;

use super::blocks::{Block, update};
use super::records::{Part, Record};
use super::{Generated, claims, in_tree, read, write};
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

/// Both pages. The text around their generated blocks is written by hand.
pub fn generate() -> Result<[Generated; 2], Error> {
    Ok([page("docs/results.md", results()?)?, page("README.md", [("figures", headlines()?)].into())?])
}

/// Writes both pages, after a verdict has changed.
pub fn publish() -> Result<(), Error> {
    generate()?.iter().try_for_each(|page| write(&in_tree(&page.path), &page.text))
}

fn page(path: &str, blocks: BTreeMap<&str, String>) -> Result<Generated, Error> {
    let blocks = blocks.into_iter().map(|(name, text)| Block { name: name.to_lowercase(), text });
    let text = blocks.fold(read(&in_tree(path))?, |page, block| update(&page, &block));
    Ok(Generated { path: path.to_owned(), text })
}

/// The table of verdicts, and the figures of each section.
fn results() -> Result<BTreeMap<&'static str, String>, Error> {
    let mut verdicts =
        "| campaign | arguments | verdict | commit | time |\n|---|---|---|---|---|\n".to_owned();
    let (mut blocks, mut unknown) = (BTreeMap::<_, String>::new(), 0);
    for campaign in CAMPAIGNS {
        let (name, record) = (campaign.name, Record::of(campaign.name)?);
        unknown += usize::from(record.parts.is_empty());
        for part @ Part { arguments, commit, seconds, .. } in &record.parts {
            let (verdict, minutes) = (part.verdict(), seconds.div_ceil(60));
            let _ = writeln!(
                verdicts,
                "| [{name}](../tests/results/{name}.toml) | {arguments} | {verdict} | {commit} | {minutes} min |"
            );
        }
        let figures = record.figures();
        if !campaign.results.is_empty() && !figures.is_empty() {
            let figures = format!("\n{}", figures.trim()).replace("\n#", "\n####");
            let _ =
                writeln!(blocks.entry(campaign.results).or_default(), "\n### Campaign `{name}`\n{figures}");
        }
    }
    let _ = write!(verdicts, "\nCampaigns without a recorded verdict: {unknown} of {}.", CAMPAIGNS.len());
    blocks.insert("verdicts", verdicts);
    blocks.insert("claims", claims::render()?);
    Ok(blocks)
}

fn headlines() -> Result<String, Error> {
    let mut text = "| | kubeadm | Kubewright |\n|---|---|---|\n".to_owned();
    for [campaign, row, name, unit] in HEADLINES {
        let figures = Record::of(campaign)?.figures();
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
