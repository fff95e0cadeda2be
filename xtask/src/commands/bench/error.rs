//! The errors of the benchmarks.

use std::io;

use super::pairs::Arm;

/// A failed run, or a problem with the test machines.
#[derive(Debug, thiserror::Error)]
pub enum BenchError {
    /// One of the two programs failed.
    #[error("\"kubeadm {command}\" ({arm}) ended with status {status}:\n{output}")]
    Failed { arm: Arm, command: String, status: i32, output: String },

    #[error("the node {node} didn't become Ready within {seconds} s")]
    NotReady { node: String, seconds: u64 },
    /// A program's output does not have the expected form.
    #[error("the {what} can't be found in: {found}")]
    Unexpected { what: &'static str, found: String },
    /// An operation on the host failed.
    #[error("can't {what}")]
    Io { what: String, source: io::Error },
}
