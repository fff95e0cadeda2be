//! Tests of command lines. Both programs must reject the recorded invalid command lines with the same message, and lay out
//! the help of every command the same way.
//!
//! The recordings belong to the program's own tests, which compare them with its tables. Running them against kubeadm as
//! well shows that they are accurate.

use std::collections::BTreeSet;
use std::path::Path;

use serde::Deserialize;

use super::arms::Arms;
use super::case::{DataError, read};
use super::compare::{Documents, Side};
use super::documents::documents;
use super::layout::layout;
use super::meaning::Reader;
use crate::sandbox::{self, Namespaces, Plan, SandboxError};

const RECORDINGS: &str =
    concat!(env!("CARGO_MANIFEST_DIR"), "/../crates/kubewright/src/cli/testdata/v1.37.0");

/// Command lines that are run one after the other.
pub struct CommandLines {
    /// The test's name.
    pub name: &'static str,
    lines: Vec<Vec<String>>,
}

/// The fields of a recorded command line that these tests use.
#[derive(Deserialize)]
struct Recorded {
    argv: Vec<String>,
    #[serde(default)]
    error: String,
    /// The verbosity. From 5 on, an error is followed by a stack trace, which differs between the programs.
    #[serde(default)]
    v: String,
}

pub fn load() -> Result<Vec<CommandLines>, DataError> {
    let recorded = read(&Path::new(RECORDINGS).join("command-lines.jsonl"))?;
    let recorded = recorded.lines().filter_map(|line| serde_json::from_str::<Recorded>(line).ok());
    let refused = recorded.filter(|line| {
        !line.error.is_empty() && line.v.parse().is_ok_and(|verbosity: i32| verbosity < 5)
            || !line.error.is_empty() && line.v.is_empty()
    });
    let inventory = read(&Path::new(upstream::DIRECTORY).join("1.37/commands.tsv"))?;
    let commands: BTreeSet<&str> = inventory.lines().filter_map(|row| row.split('\t').next()).collect();
    let help = commands
        .iter()
        .map(|command| command.split(' ').skip(1).chain(["--help"]).map(str::to_owned).collect());
    Ok(vec![
        CommandLines { name: "command-lines/refused", lines: refused.map(|line| line.argv).collect() },
        CommandLines { name: "command-lines/help", lines: help.collect() },
    ])
}

/// Runs command lines with one of the programs.
pub fn run(arms: &Arms, side: Side, lines: &CommandLines) -> Result<Documents, SandboxError> {
    let kubeadm =
        |line: &Vec<String>| std::iter::once("kubeadm".to_owned()).chain(line.iter().cloned()).collect();
    let plan = Plan { commands: lines.lines.iter().map(kubeadm).collect(), ..arms.plan(side) };
    let mut outcome = sandbox::run(&plan, Namespaces::Own)?;
    for execution in &mut outcome.executions {
        if execution.stdout.contains("Usage:\n") {
            execution.stdout = layout(&execution.stdout);
        }
        // kubeadm lists the shells for completion in map order, which varies.
        execution.stderr = execution.stderr.replace("[zsh bash]", "[bash zsh]");
    }
    let mut documents = documents(&outcome, &Reader::new(&outcome.entries, std::iter::empty()));
    documents.retain(|name, _| name.ends_with(')'));
    Ok(documents)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_recordings_can_be_read() {
        let counts: Vec<usize> = load().unwrap().iter().map(|lines| lines.lines.len()).collect();
        assert!(counts[0] > 100 && counts[1] > 80, "{counts:?}");
    }
}
