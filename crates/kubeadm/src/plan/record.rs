//! The append-only record of one operation on one host.
//!
//! Each entry is a line of JSON that is on disk before the change that it announces. The record holds a run's settings and
//! what the run touched. How far a run got is always derived from the real state, so a run can be resumed even if the
//! record is lost. The record holds no secrets.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use host::{Host, HostError, Observe};
use serde::{Deserialize, Serialize};
use thiserror::Error;

use super::Touch;
use crate::Context;

/// Terminates a line that a crash has cut off, so that the next entry starts on a new line. No JSON value ends like this.
const CUT_OFF: &str = "#cut";

/// A line of the record.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "entry", rename_all = "kebab-case")]
pub enum Entry {
    Begin {
        /// The start time, in RFC 3339 and UTC.
        time: String,
        pid: u32,
        /// Version of the program.
        program: String,
        /// The run's settings, flattened to a map from field to value, without secrets.
        intent: BTreeMap<String, String>,
    },
    /// The host's state before the first change.
    Before(Before),
    /// A change is about to be made.
    Change {
        step: String,
        #[serde(flatten)]
        touch: Touch,
    },
    /// A step is complete.
    Done { step: String },
    /// The run ended with an error.
    Failed {
        step: String,
        /// The error's stable name.
        code: String,
    },
    /// The run is complete.
    End,
}

impl Entry {
    /// The first entry of a run: its time, process and settings.
    pub(crate) fn begin(context: Context<'_>, intent: BTreeMap<String, String>) -> Self {
        Self::Begin {
            time: context.clock.now().to_string(),
            pid: std::process::id(),
            program: env!("CARGO_PKG_VERSION").into(),
            intent,
        }
    }
}

/// The parts of a host's earlier state that cannot be reconstructed after a change.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Before {
    /// The directories that the run changes.
    pub places: BTreeSet<String>,
    /// The paths that existed in them, each with its mode.
    pub existing: BTreeMap<String, u32>,
    /// The user and group IDs of those paths.
    #[serde(default)]
    pub owners: BTreeMap<String, (u32, u32)>,
    /// The mount points in them. A path appears once for each mount on it.
    pub mounts: Vec<String>,
    /// The services that were running, or that the service manager was trying to start.
    pub services: BTreeSet<String>,
}

impl Before {
    /// The number of mounts at a path.
    pub fn mounts_at(&self, target: &Path) -> usize {
        self.mounts.iter().filter(|mount| Path::new(mount) == target).count()
    }
}

/// Why a record cannot be used.
#[derive(Debug, Error)]
pub enum RecordError {
    #[error(transparent)]
    Host(#[from] HostError),
    /// A line other than the last cannot be parsed.
    #[error("line {line} of {path} is damaged")]
    Damaged {
        path: PathBuf,
        /// The line number, starting at 1.
        line: usize,
        source: serde_json::Error,
    },
}

/// The state of the latest run.
#[derive(Clone, Debug, PartialEq)]
pub enum RunState {
    None,
    /// The run began and did not finish.
    Unfinished,
    Finished,
}

/// The summary of all entries of a record.
#[derive(Clone, Debug, PartialEq)]
pub struct Fold {
    pub state: RunState,
    /// When the latest run began.
    pub began: Option<String>,
    /// The settings of the latest run.
    pub intent: BTreeMap<String, String>,
    /// The host's state before the first recorded run.
    pub before: Option<Before>,
    /// Everything that was touched since the last reset, in order.
    pub touched: Vec<Touch>,
    /// Steps that are complete.
    pub done: Vec<String>,
}

/// The record of one operation.
#[derive(Clone, Debug)]
pub struct Record {
    path: PathBuf,
}

impl Record {
    /// The record of an operation below the program's state directory.
    pub fn of(state_directory: &Path, operation: &str) -> Self {
        Self { path: state_directory.join("records").join(format!("{operation}.jsonl")) }
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Reads and summarizes the record.
    pub fn load(&self, host: &dyn Observe) -> Result<Fold, RecordError> {
        self.entries(host).map(fold)
    }

    /// Reads the record. A line that a crash has cut off is ignored: the change that it announced was never made.
    pub fn entries(&self, host: &dyn Observe) -> Result<Vec<Entry>, RecordError> {
        let bytes = host.read(&self.path)?.unwrap_or_default();
        let text = String::from_utf8_lossy(&bytes);
        let mut entries = Vec::new();
        for (index, line) in text.split_inclusive('\n').enumerate() {
            let Some(complete) = line.strip_suffix('\n') else { break };
            if complete.ends_with(CUT_OFF) {
                continue;
            }
            let entry = serde_json::from_str(complete).map_err(|source| RecordError::Damaged {
                path: self.path.clone(),
                line: index + 1,
                source,
            })?;
            entries.push(entry);
        }
        Ok(entries)
    }

    /// Appends an entry and waits until it is on disk.
    pub fn append(&self, host: &dyn Host, entry: &Entry) -> Result<(), RecordError> {
        let existing = host.read(&self.path)?.unwrap_or_default();
        let mut bytes = Vec::new();
        if !existing.is_empty() && !existing.ends_with(b"\n") {
            bytes.extend_from_slice(CUT_OFF.as_bytes());
            bytes.push(b'\n');
        }
        bytes.extend(serde_json::to_vec(entry).unwrap_or_default());
        bytes.push(b'\n');
        Ok(host.append_synced(&self.path, &bytes)?)
    }

    /// Deletes the record.
    pub fn clear(&self, host: &dyn Host) -> Result<(), RecordError> {
        host.remove_file(&self.path)?;
        Ok(())
    }
}

fn fold(entries: Vec<Entry>) -> Fold {
    let mut fold = Fold {
        state: RunState::None,
        began: None,
        intent: BTreeMap::new(),
        before: None,
        touched: Vec::new(),
        done: Vec::new(),
    };
    for entry in entries {
        match entry {
            Entry::Begin { intent, time, .. } => {
                fold.state = RunState::Unfinished;
                fold.intent = intent;
                fold.began = Some(time);
            }
            // A later entry replaces an earlier one, because it also has the files that others have added since.
            Entry::Before(before) => fold.before = Some(before),
            Entry::Change { touch, .. } => fold.touched.push(touch),
            Entry::Done { step } => fold.done.push(step),
            Entry::Failed { .. } => {}
            Entry::End => fold.state = RunState::Finished,
        }
    }
    fold
}
