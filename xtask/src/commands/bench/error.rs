//! The errors of the benchmarks.

use std::io;
use std::path::PathBuf;

use super::pairs::Arm;

/// A failed run, or a problem with the test machines.
#[derive(Debug, thiserror::Error)]
pub enum BenchError {
    /// One of the two programs failed.
    #[error("\"kubeadm {command}\" ({arm}) ended with status {status}:\n{output}")]
    Failed { arm: Arm, command: String, status: i32, output: String },
    /// A run left a different state than kubeadm's first run.
    #[error(
        "after \"kubeadm {command}\" ({arm}) the state isn't that which the reference leaves:\n{differences}"
    )]
    State {
        arm: Arm,
        command: &'static str,
        /// One line for each difference, beginning with `-` or `+`.
        differences: String,
    },
    /// Containers of the previous round are still there.
    #[error("\"kubeadm reset\" ({arm}) left containers on {machine}: {left}")]
    Left { arm: Arm, machine: String, left: String },
    #[error("the node {node} didn't become Ready within {seconds} s")]
    NotReady { node: String, seconds: u64 },
    /// A program's output does not have the expected form.
    #[error("the {what} can't be found in: {found}")]
    Unexpected { what: &'static str, found: String },
    /// Stored measurements can't be used.
    #[error("{path} holds no measurements; remove it")]
    Stored { path: PathBuf },
    /// An operation on the host failed.
    #[error("can't {what}")]
    Io { what: String, source: io::Error },
}
