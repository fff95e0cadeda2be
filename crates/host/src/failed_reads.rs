//! The reads that have failed during a run. "Cannot read" is not "absent".
//!
//! A caller can always turn an error into `None`. So the [`WatchedHost`](crate::watched::WatchedHost) notes each failure
//! here, whatever its caller does with the error, and the run later stops or names the file.

use std::collections::BTreeSet;
use std::io::{self, ErrorKind};
use std::mem;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

use crate::HostError;
use crate::os_text::os_text;

/// A file or directory of which it is not known whether it exists, or what it contains.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FailedRead {
    pub path: PathBuf,
    /// The user is not root, and lacks the permission. That is ordinary, so it never stops a run.
    pub needs_root: bool,
    kind: ErrorKind,
    /// What the system has said.
    pub reason: String,
}

impl FailedRead {
    pub(crate) fn new(path: &Path, source: &io::Error, needs_root: bool) -> Self {
        Self { path: path.into(), needs_root, kind: source.kind(), reason: os_text(source) }
    }

    /// Whether the file could be read, but is not text. That stops no run, because the run may be the one that repairs the file.
    pub fn is_not_text(&self) -> bool {
        self.kind == ErrorKind::InvalidData
    }

    /// The warning of a run that continues.
    pub fn warning(&self) -> String {
        format!(
            "cannot read {}: {}; the result does not take it into account",
            self.path.display(),
            self.reason
        )
    }

    /// The error of a run that stops.
    pub fn refusal(&self) -> HostError {
        let source = io::Error::new(self.kind, self.reason.clone());
        HostError::Unreadable { path: self.path.clone(), source }
    }
}

/// What a run does after a read has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AfterFailedRead {
    /// The run names the file, and continues.
    Continue,
    /// [`FailedReads::check`] fails, and the host refuses the run's first change. Later changes are not refused, because they
    /// may be a rollback.
    Stop,
}

/// The failed reads of one host.
#[derive(Debug)]
pub struct FailedReads(Mutex<State>);

#[derive(Debug)]
struct State {
    /// One entry for each path.
    failed: Vec<FailedRead>,
    named: BTreeSet<PathBuf>,
    rule: AfterFailedRead,
    has_changed_host: bool,
}

impl FailedReads {
    pub(crate) const fn new() -> Self {
        let rule = AfterFailedRead::Continue;
        Self(Mutex::new(State { failed: Vec::new(), named: BTreeSet::new(), rule, has_changed_host: false }))
    }

    /// Sets the rule for an operation that begins now. It also applies to the reads that have failed so far.
    pub fn set_rule(&self, rule: AfterFailedRead) {
        let mut state = self.state();
        (state.rule, state.has_changed_host) = (rule, false);
    }

    /// Fails if a read has failed, and the rule is to stop.
    pub fn check(&self) -> Result<(), HostError> {
        let state = self.state();
        let stops = |read: &&FailedRead| {
            state.rule == AfterFailedRead::Stop && !read.needs_root && !read.is_not_text()
        };
        state.failed.iter().find(stops).map_or(Ok(()), |read| Err(read.refusal()))
    }

    /// The reads that have failed, and that nobody has taken.
    pub fn all(&self) -> Vec<FailedRead> {
        self.state().failed.clone()
    }

    /// Removes the failed reads, so that they stop nothing. The caller has to report them.
    #[must_use]
    pub fn take(&self) -> Vec<FailedRead> {
        mem::take(&mut self.state().failed)
    }

    /// Notes that the user learns of this read now. Returns `false` if that has happened before.
    pub fn mark_as_named(&self, read: &FailedRead) -> bool {
        self.state().named.insert(read.path.clone())
    }

    /// Runs `observe`, and returns the reads that have failed in it instead of keeping them. The caller has to report them.
    #[must_use]
    pub fn during<T>(&self, observe: impl FnOnce() -> T) -> (T, Vec<FailedRead>) {
        let earlier = self.take();
        let observed = observe();
        (observed, mem::replace(&mut self.state().failed, earlier))
    }

    /// Runs `observe`, and forgets the reads that fail in it. Only for answers that decide no change, deletion or verdict.
    pub fn ignore_for_hint<T>(&self, observe: impl FnOnce() -> T) -> T {
        self.during(observe).0
    }

    pub(crate) fn add(&self, read: FailedRead) {
        let mut state = self.state();
        if state.failed.iter().all(|known| known.path != read.path) {
            state.failed.push(read);
        }
    }

    /// Is asked before each change of the host.
    pub(crate) fn allow_change(&self) -> Result<(), HostError> {
        let is_first = !self.state().has_changed_host;
        if is_first {
            self.check()?;
            self.state().has_changed_host = true;
        }
        Ok(())
    }

    /// Locks the state, ignoring poison: each change is one assignment or insertion.
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
