//! `cargo xtask campaign whole-clusters`: times what people wait for, on three control-plane nodes and two workers.
//!
//! Creation and upgrade run in turn with a script that drives the real kubeadm. The other rows run once, on Kubewright's last cluster,
//! each beside a floor. A missed target is marked in the report; only a failed command or a lost write fails the campaign.

mod report;
mod rows;
mod stand;
mod supplies;
mod transcript;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::process::ExitCode;

use dev::components::files;

use super::bench::pairs::Arm;
use super::{BUILD, DEFAULT_VERSION, KEEP, build, open_lab};
use crate::arguments::{Arguments, Flag};
use crate::documents::in_tree;
use crate::documents::results::{WRITE, publish};
use crate::error::Error;
use crate::progress::Progress;
use report::Report;
use rows::{CREATE, Row, UPGRADE};
use stand::{CLUSTER, Stand};

const PAIRS: Flag =
    Flag { name: "--pairs", value: Some("N"), help: "creations and upgrades by each tool (default: 3)" };
const DELAY: Flag = Flag {
    name: "--delay",
    value: Some("MS"),
    help: "add this to each round trip between the workstation and the hosts (default: 0)",
};
const WITHOUT_KUBEADM: Flag =
    Flag { name: "--without-kubeadm", value: None, help: "measure only Kubewright" };
pub const FLAGS: &[Flag] = &[BUILD, PAIRS, DELAY, WITHOUT_KUBEADM, KEEP, WRITE];

/// The folder with the table of rows and the scripts.
const SOURCES: &str = "xtask/src/commands/whole_clusters";
/// The folder that gets the output of each run, and the log of its client.
const LOGS: &str = "target/whole-clusters";

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let chosen = arguments.parts(rows::load()?, |row| &row.name)?;
    let is_compared = chosen.iter().any(|row| row.kubeadm.is_some());
    let pairs = if is_compared { arguments.count(PAIRS.name, 3)? } else { 1 };
    let has_baseline = is_compared && !arguments.has(WITHOUT_KUBEADM.name);
    let delay = arguments.number(DELAY.name, 0)?;
    let mut rows = rows::load()?;
    rows.retain(|row| row.name == CREATE || chosen.iter().any(|it| it.name == row.name));
    let is_upgraded = rows.iter().any(|row| row.name == UPGRADE);
    let first_version = if is_upgraded { upstream::PREVIOUS } else { DEFAULT_VERSION };

    let lab = open_lab()?;
    let mut campaign =
        Campaign { progress: Progress::begin(), logs: in_tree(LOGS), report: Report::default() };
    files::create_directory(&campaign.logs)?;
    let mut versions = vec![first_version, DEFAULT_VERSION];
    versions.dedup();
    lab.down(&CLUSTER.parse()?)?;
    let layers = supplies::provide(&lab, &build::chosen(&arguments)?, &versions, &campaign.progress)?;
    for pair in 1..=pairs {
        for arm in has_baseline.then_some(Arm::Reference).into_iter().chain([Arm::Ours]) {
            let is_last = pair == pairs && arm == Arm::Ours;
            let due = Vec::from_iter(rows.iter().filter(|row| is_last || row.kubeadm.is_some()));
            campaign.progress.tell(&format!("{arm} {pair}: preparing hosts for {first_version}"));
            let mut stand = Stand::boot(&lab, &layers, arm)?;
            stand
                .set_up(first_version, delay)
                .and_then(|()| campaign.measure(&mut stand, &due, arm, pair))
                .inspect_err(|_| {
                if arguments.has(KEEP.name) {
                    stand.keep();
                }
            })?;
        }
    }
    let text = format!(
        "Three control-plane nodes, two workers and six Pods, with {}. Each round trip from the workstation is delayed by {delay} ms. \
         Creation and upgrade are medians of {pairs}; the other rows ran once.\n\n{}",
        versions.join(" and then "),
        campaign.report.render(&chosen)
    );
    publish(&arguments, "whole-clusters", &text, true)
}

/// What the clusters of a campaign share.
struct Campaign {
    progress: Progress,
    logs: PathBuf,
    report: Report,
}

impl Campaign {
    /// Runs rows on one cluster. The parts of all floors are measured before the first row that has a floor.
    fn measure(&mut self, stand: &mut Stand<'_>, rows: &[&Row], arm: Arm, pair: usize) -> Result<(), Error> {
        let mut parts = BTreeSet::from_iter(rows.iter().flat_map(|row| row.floor.keys()));
        for row in rows {
            while !row.floor.is_empty()
                && let Some(part) = parts.pop_first()
            {
                let time = stand.measure_part(part)?;
                self.progress.tell(&format!("floor: {part}: {time:.2} s"));
                self.report.parts.insert(part.clone(), time);
            }
            let measurement =
                stand.measure(row, &self.logs.join(format!("{}-{arm}-{pair}.log", row.name)))?;
            let floor =
                self.report.floor(row).map(|floor| format!("; floor {floor:.1} s")).unwrap_or_default();
            self.progress.tell(&format!("{arm} {pair}: {}: {measurement}{floor}", row.name));
            self.report.runs.push((row.name.clone(), arm, measurement));
        }
        Ok(())
    }
}
