//! The rows of the benchmark, as `rows.toml` describes them.

use std::collections::BTreeMap;

use serde::Deserialize;

use super::SOURCES;
use crate::documents::{in_tree, read_toml};
use crate::error::Error;

/// The row that makes the cluster. It runs even if it is not chosen.
pub const CREATE: &str = "create";
/// If this row is chosen, the cluster begins with the release before the newest.
pub const UPGRADE: &str = "upgrade";

/// An operation on the whole cluster.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Row {
    /// The word that chooses the row.
    pub name: String,
    /// The label in the report.
    pub about: String,
    #[serde(default)]
    pub hosts: Hosts,
    /// An untimed script that runs first, for both tools.
    #[serde(default)]
    pub prepare: String,
    /// The timed script for Kubewright.
    pub run: String,
    /// The same operation with kubeadm, if the row is measured in pairs.
    pub kubeadm: Option<Baseline>,
    /// How many of each part the operation cannot avoid, if the row is measured once.
    #[serde(default)]
    pub floor: BTreeMap<String, u32>,
    /// Whether a client writes meanwhile, which needs a cluster from the start.
    #[serde(default = "yes")]
    pub has_client: bool,
}

fn yes() -> bool {
    true
}

/// An operation as kubeadm does it.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Baseline {
    /// The timed script.
    pub run: String,
    /// The share of kubeadm's time that Kubewright may take.
    pub target: f64,
}

/// What happens to the machines before a row.
#[derive(Clone, Copy, Debug, Default, Deserialize, PartialEq, Eq)]
#[serde(rename_all = "kebab-case")]
pub enum Hosts {
    /// All hosts run.
    #[default]
    Running,
    /// One worker loses power, and its Node is no longer Ready.
    WorkerOff,
    /// The machine `w3` boots, before the script `prepare`.
    FurtherWorker,
    /// Empty machines replace all hosts, after the script `prepare`.
    Empty,
}

/// Loads all rows, in the order in which they run.
pub fn load() -> Result<Vec<Row>, Error> {
    #[derive(Deserialize)]
    struct Table {
        row: Vec<Row>,
    }
    Ok(read_toml::<Table>(&in_tree(SOURCES).join("rows.toml"))?.row)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::campaigns::offers;
    use crate::documents::read;

    #[test]
    fn the_usage_lists_the_rows() {
        let rows = load().unwrap();
        assert!(offers("whole-clusters", &Vec::from_iter(rows.iter().map(|row| row.name.as_str()))));
    }

    #[test]
    fn each_row_has_a_baseline_or_a_floor_that_can_be_measured() {
        let functions = read(&in_tree(SOURCES).join("workstation.sh")).unwrap();
        for row in load().unwrap() {
            assert_eq!(row.kubeadm.is_some(), row.floor.is_empty(), "{}", row.name);
            for part in row.floor.keys() {
                assert!(functions.contains(&format!("\ntime_{part}() ")), "{part}");
            }
        }
    }
}
