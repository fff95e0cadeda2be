//! The record of a cluster: an append-only file of what is about to be created and what has been reached.
//!
//! Each line is synced before the thing that it announces is created, so after a kill the record covers
//! everything that exists. What really exists is always looked up on the host; the record only says which
//! names to look for.

use std::collections::BTreeMap;
use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::name::MachineName;
use super::slot::{MachineIndex, Slot};

/// One line of the record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Entry {
    /// The cluster is about to reserve this slot.
    Slot(Slot),
    /// A machine is about to be made.
    Machine { name: MachineName, index: MachineIndex },
    /// A machine has reached a stage that need not be repeated.
    Reached { name: MachineName, stage: Stage },
    /// Nothing of a machine is left.
    Removed { name: MachineName },
}

/// How far a machine has got. If a run ended between two stages, the machine is recreated, unless somebody has used it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Stage {
    /// The machine was announced. Whatever exists of it is unusable.
    Announced,
    /// The machine has booted.
    Booted,
    /// The machine is a node of its cluster.
    Member,
}

/// A machine according to the record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MachineRecord {
    pub index: MachineIndex,
    /// The last stage that it has reached.
    pub stage: Stage,
}

/// The state that results from all lines of a record.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClusterState {
    /// The slot that the cluster announced last.
    pub slot: Option<Slot>,
    /// The machines that were announced and not removed.
    pub machines: BTreeMap<MachineName, MachineRecord>,
}

impl ClusterState {
    /// Applies one line.
    pub fn apply(&mut self, entry: &Entry) {
        match entry {
            Entry::Slot(slot) => self.slot = Some(*slot),
            Entry::Machine { name, index } => {
                let machine = MachineRecord { index: *index, stage: Stage::Announced };
                self.machines.insert(name.clone(), machine);
            }
            Entry::Reached { name, stage } => {
                if let Some(machine) = self.machines.get_mut(name) {
                    machine.stage = *stage;
                }
            }
            Entry::Removed { name } => {
                self.machines.remove(name);
            }
        }
    }

    /// The smallest number that no machine has.
    pub fn free_index(&self) -> Option<MachineIndex> {
        MachineIndex::all().find(|index| self.machines.values().all(|machine| machine.index != *index))
    }
}

/// A record that can't be read or written.
#[derive(Debug, thiserror::Error)]
pub enum RecordError {
    /// A file operation failed.
    #[error("the record {path} can't be accessed")]
    Io { path: PathBuf, source: io::Error },
    /// A line that this program didn't write.
    #[error(
        "line {line} of the record {path} is not understood; remove the cluster with \"down\" and make it again"
    )]
    Corrupt {
        path: PathBuf,
        /// The line, from 1.
        line: usize,
        source: serde_json::Error,
    },
}

/// Reads the state of a record. A missing record is empty.
pub fn load(path: &Path) -> Result<ClusterState, RecordError> {
    let text = match std::fs::read_to_string(path) {
        Ok(text) => text,
        Err(source) if source.kind() == io::ErrorKind::NotFound => String::new(),
        Err(source) => return Err(RecordError::Io { path: path.to_owned(), source }),
    };
    let mut state = ClusterState::default();
    for (number, line) in whole_lines(&text).lines().enumerate() {
        let entry = serde_json::from_str(line).map_err(|source| RecordError::Corrupt {
            path: path.to_owned(),
            line: number + 1,
            source,
        })?;
        state.apply(&entry);
    }
    Ok(state)
}

/// Drops a last line that a kill or a power loss truncated. What it announces was never created.
fn whole_lines(text: &str) -> &str {
    text.rfind('\n').and_then(|end| text.get(..=end)).unwrap_or_default()
}

/// A record open for appending. Only the holder of the cluster's lock may have one.
#[derive(Debug)]
pub struct Record {
    path: PathBuf,
    file: File,
    state: ClusterState,
}

impl Record {
    /// Opens the record, creates it if it is missing, and cuts off a truncated last line.
    pub fn open(path: &Path) -> Result<Record, RecordError> {
        let state = load(path)?;
        let open = || {
            let file = OpenOptions::new().create(true).append(true).open(path)?;
            let text = std::fs::read(path)?;
            let whole = text.iter().rposition(|byte| *byte == b'\n').map_or(0, |end| end + 1);
            if whole < text.len() {
                file.set_len(whole as u64)?;
            }
            if let Some(parent) = path.parent() {
                File::open(parent)?.sync_all()?;
            }
            Ok(file)
        };
        let file = open().map_err(|source| RecordError::Io { path: path.to_owned(), source })?;
        Ok(Record { path: path.to_owned(), file, state })
    }

    /// The current state.
    pub fn state(&self) -> &ClusterState {
        &self.state
    }

    /// Appends a line; when this returns, the line is on the disk.
    pub fn append(&mut self, entry: &Entry) -> Result<(), RecordError> {
        let write = |mut file: &File| {
            let mut line = serde_json::to_vec(entry)?;
            line.push(b'\n');
            file.write_all(&line)?;
            file.sync_data()
        };
        write(&self.file).map_err(|source| RecordError::Io { path: self.path.clone(), source })?;
        self.state.apply(entry);
        Ok(())
    }
}

#[cfg(test)]
mod tests;
