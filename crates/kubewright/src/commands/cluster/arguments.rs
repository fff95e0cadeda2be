//! Which positional argument of a `cluster` command is the cluster file.

use std::path::Path;

use host::ShellWord;

use crate::cli::Invocation;
use crate::cli::task::{Cluster, Task};

/// The cluster file of a command that names none.
const DEFAULT_FILE: &str = "cluster.yaml";

/// Returns what a printed command needs to name this cluster file: a space and the path, or nothing for the default.
pub(super) fn file_argument(path: &Path) -> String {
    if path == Path::new(DEFAULT_FILE) { String::new() } else { format!(" {}", ShellWord::of(path)) }
}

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
