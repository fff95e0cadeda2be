//! Shows the events of a test run on standard error, with the elapsed time.

use std::sync::{Mutex, MutexGuard, PoisonError};

use kubeadm::context::event::Notice;
use kubeadm::{Context, Event, Reporter};

use crate::render::Progress;

/// Runs an operation with its progress on standard error, so that standard output has only the report.
pub(super) fn with_progress<T>(context: Context<'_>, operation: impl FnOnce(Context<'_>) -> T) -> T {
    let reporter = ProgressReporter { progress: Mutex::new(Progress::text()), fallback: context.reporter };
    operation(Context { reporter: &reporter, ..context })
}

/// Prints a line for each step, and keeps the count of tests in a line that updates in place.
struct ProgressReporter<'a> {
    progress: Mutex<Progress>,
    /// Shows all other events, such as warnings about the bundle.
    fallback: &'a dyn Reporter,
}

impl ProgressReporter<'_> {
    fn progress(&self) -> MutexGuard<'_, Progress> {
        self.progress.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Reporter for ProgressReporter<'_> {
    fn event(&self, event: &Event) {
        match event {
            Event::Notice(Notice::Line(step)) => self.progress().announce(step),
            Event::Item(suite) => self.progress().advance(&suite.message),
            other => self.fallback.event(other),
        }
    }
}
