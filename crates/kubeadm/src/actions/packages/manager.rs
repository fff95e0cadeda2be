//! Runs the package manager with the host's sources, or with an edited copy of them.

use host::packages::{PackageAction, PackageManager};
use host::{HostError, KeepTop};

use super::lock;
use super::sources::Sources;
use crate::Context;

/// The directory in the state directory that has the copy of the sources while a command uses it.
const COPY: &str = "package-sources";

type Perform = fn(Context<'_>, PackageManager, PackageAction<'_>) -> Result<String, HostError>;

/// The package manager of a host.
#[derive(Clone, Copy)]
pub(super) struct Manager<'a> {
    pub context: Context<'a>,
    pub kind: PackageManager,
    /// Tests play the package manager here.
    pub perform: Perform,
}

impl<'a> Manager<'a> {
    pub fn new(context: Context<'a>, kind: PackageManager) -> Self {
        Self { context, kind, perform: lock::run }
    }

    /// Returns what the package manager prints.
    pub fn run(&self, action: PackageAction<'_>) -> Result<String, HostError> {
        (self.perform)(self.context, self.kind, action)
    }

    /// Like [`Self::run`], with these sources in place of the host's.
    pub fn run_with(&self, sources: &Sources, action: PackageAction<'_>) -> Result<String, HostError> {
        let Context { host, state_directory, .. } = self.context;
        // Runs that only download hold no host lock, so each has its own copy.
        let directory = state_directory.join(format!("{COPY}-{}", std::process::id()));
        let printed = sources
            .copy_to(host, &directory)
            .and_then(|()| self.run(PackageAction::WithSources(&directory, &action)));
        host.remove_tree(&directory, KeepTop::Remove).and(printed).map_err(|error| match error {
            // The options that name the copy would only hide what the package manager has said.
            HostError::Failed { status, stderr, .. } => {
                HostError::Failed { command: self.kind.invocation(action).line(), status, stderr }
            }
            other => other,
        })
    }
}

/// Separates a command that has ended with a failure from one that could not be run.
pub(super) fn failure_of(ended: Result<String, HostError>) -> Result<Option<HostError>, HostError> {
    match ended {
        Err(failure @ HostError::Failed { .. }) => Ok(Some(failure)),
        other => other.map(|_| None),
    }
}
