//! The error type of this crate.

use std::io;
use std::path::PathBuf;

/// Why a bundle cannot be read or created.
#[derive(Debug, thiserror::Error)]
pub enum BundleError {
    /// Reading or writing the archive failed.
    #[error("the bundle cannot be read or written")]
    Io(#[from] io::Error),
    /// An input file or directory cannot be read.
    #[error("{path} cannot be read")]
    Source {
        /// The path of the input on this machine.
        path: PathBuf,
        /// The error from the operating system.
        source: io::Error,
    },
    /// An input file no longer has the digest that it was verified with.
    #[error("{path} has changed since it was verified")]
    Changed {
        /// The path of the input on this machine.
        path: PathBuf,
    },
    /// The file does not start with a valid manifest.
    #[error("this file is not a bundle: {0}")]
    NoBundle(String),
    /// The manifest has an entry with a forbidden path, mode or size.
    #[error("the bundle's manifest lists {path:?}, which {reason}")]
    Path {
        /// The path as written in the manifest.
        path: String,
        /// The rule that the entry breaks, worded as the end of the error message.
        reason: &'static str,
    },
    /// A part of the archive does not match the manifest.
    #[error("the bundle is damaged or was modified: {what} does not match its manifest")]
    Damaged {
        /// The path of the file, or a description of the damaged part.
        what: String,
    },
}
