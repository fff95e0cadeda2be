//! The points at which a test can kill a run.
//!
//! Code in any crate holds a [`Mutation`] while it changes external state. In the shipped program a
//! `Mutation` does nothing. With the feature `failpoints`, which only the kill campaign builds, each mutation
//! is numbered and written to a trace, and the process kills itself right before or right after a chosen one.
//! See `docs/contributing/testing.md`.

#[cfg(feature = "failpoints")]
pub mod failpoints;

use std::fmt::Display;

/// A guard for a change in progress. Drop it when the change has completed or failed.
#[must_use = "the change is made while this is held"]
#[derive(Debug)]
pub struct Mutation {
    #[cfg(feature = "failpoints")]
    number: u64,
}

impl Mutation {
    /// Marks the start of a change, given its kind (`rename`, `POST`) and its target.
    #[cfg_attr(not(feature = "failpoints"), inline(always), allow(unused_variables))]
    pub fn begin(kind: &'static str, what: impl Display) -> Self {
        Self {
            #[cfg(feature = "failpoints")]
            number: failpoints::begun(kind, &what),
        }
    }
}

#[cfg(feature = "failpoints")]
impl Drop for Mutation {
    fn drop(&mut self) {
        failpoints::ended(self.number);
    }
}

/// Sets the step to which the following mutations belong.
#[cfg_attr(not(feature = "failpoints"), inline(always), allow(unused_variables))]
pub fn enter(step: &str) {
    #[cfg(feature = "failpoints")]
    failpoints::enter(step);
}
