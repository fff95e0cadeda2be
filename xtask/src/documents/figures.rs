//! The README's table of figures, from the results page.

use std::fmt::Write;

use super::blocks::{Block, find, update};
use super::{Generated, in_tree, read};
use crate::error::Error;

const README: &str = "README.md";
const FIVE_NODES: &str = "3 control-plane nodes, 2 workers";
const THREE_NODES: &str = "1 control-plane node, 2 workers";
/// The README's table: the campaign, the row of its report, the README's name for it, its nodes, and the unit.
const HEADLINES: [[&str; 5]; 7] = [
    ["whole-clusters", "create, on prepared hosts", "create a cluster", FIVE_NODES, "s"],
    ["whole-clusters", "upgrade to the next minor version", "upgrade a cluster", FIVE_NODES, "s"],
    ["upgrade-times", "`upgrade apply`, to exit", "`upgrade apply`", THREE_NODES, "s"],
    [
        "upgrade-times",
        "longest time without an acknowledged write",
        "longest time without a write during an upgrade",
        THREE_NODES,
        "s",
    ],
    ["bench", "`join --control-plane`, to exit (s)", "`join --control-plane`", "a second node", "s"],
    ["bench", "`init`, to exit (s)", "`init`", "one node", "s"],
    ["bench", "peak memory, `init` (MiB)", "peak memory of `init`", "one node", "MiB"],
];

/// The README with the figures of this results page. The text around the table is written by hand.
pub fn generate(results: &str) -> Result<Generated, Error> {
    let mut text = "| | measured on | kubeadm | Kubewright |\n|---|---|---|---|\n".to_owned();
    for [campaign, row, name, nodes, unit] in HEADLINES {
        let figure = |column| {
            find(results, campaign).and_then(|block| number(block, row, column)).ok_or_else(|| {
                Error::Scenario {
                    fact: format!("the figures of {campaign} have the row \"{row}\", which the README shows"),
                    found: "no such row".into(),
                }
            })
        };
        let (theirs, ours) = (figure("kubeadm")?, figure("Kubewright")?);
        let _ = writeln!(text, "| {name} | {nodes} | {theirs:.1} {unit} | {ours:.1} {unit} |");
    }
    let block = Block { name: "figures".into(), text };
    Ok(Generated { path: README.into(), text: update(&read(&in_tree(README))?, &block) })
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
