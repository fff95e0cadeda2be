//! Invariants for any input: every parser in the program returns a value or an error, shows no secret, and
//! reads back what was written from the value.
//!
//! There is one module per kind of input. Its `check` passes the input to everything in the program that
//! reads such input, and panics if an invariant is violated. Two callers provide inputs: this crate's tests
//! mutate valid ones deterministically, and `fuzz/` searches for new ones for as long as it runs.
#![allow(clippy::expect_used, clippy::panic, reason = "a panic is how a check tells what it has found")]

mod artifacts;
pub mod configuration;
pub mod corefile;
pub mod der;
pub mod discovery;
pub mod documents;
pub mod kubeconfig;
pub mod mutation;
pub mod patches;
pub mod pem;
mod secrets;
pub mod snapshot;
pub mod token;

use std::error::Error;

/// A kind of input.
#[derive(Clone, Copy, Debug)]
pub struct Reader {
    /// The name of its fuzz target and of its corpus.
    pub name: &'static str,
    /// Reads an input in every way in which the program does.
    pub check: fn(&[u8]),
}

/// Every kind of input.
pub const READERS: [Reader; 10] = [
    Reader { name: "configuration", check: configuration::check },
    Reader { name: "corefile", check: corefile::check },
    Reader { name: "der", check: der::check },
    Reader { name: "discovery", check: discovery::check },
    Reader { name: "documents", check: documents::check },
    Reader { name: "kubeconfig", check: kubeconfig::check },
    Reader { name: "patches", check: patches::check },
    Reader { name: "pem", check: pem::check },
    Reader { name: "snapshot", check: snapshot::check },
    Reader { name: "token", check: token::check },
];

/// An error with its `Debug` form and all its causes: everything that a user could see of it.
fn shown(error: &dyn Error) -> String {
    let mut text = format!("{error}\n{error:?}\n");
    let mut cause = error.source();
    while let Some(error) = cause {
        text.push_str(&format!("{error}\n"));
        cause = error.source();
    }
    text
}
