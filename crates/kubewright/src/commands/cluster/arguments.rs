//! Which positional argument of a `cluster` command is the cluster file.

use std::path::Path;

use crate::cli::Invocation;
use crate::cli::task::{Cluster, Task};

/// The cluster file of a command that names none.
const DEFAULT_FILE: &str = "cluster.yaml";

/// Returns the path of the cluster file, and the positional arguments that follow it.
pub(super) fn split(invocation: &Invocation) -> (&Path, &[String]) {
    let is_file = |word: &str| match invocation.task {
        Task::Cluster(Cluster::Exec | Cluster::Patch) => invocation.before_dashes != Some(0),
        Task::Cluster(Cluster::Restore) => word != "abort",
        Task::Cluster(Cluster::RotateCa) => {
            !["start", "continue", "status", "finish", "abort"].contains(&word)
        }
        _ => true,
    };
    match invocation.positionals.as_slice() {
        [first, rest @ ..] if is_file(first) => (Path::new(first), rest),
        all => (Path::new(DEFAULT_FILE), all),
    }
}
