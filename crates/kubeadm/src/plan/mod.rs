//! Plans: phases and steps as data, the record of what was done, and the interpreter. Knows nothing of Kubernetes.

pub mod blank;
pub(crate) mod dry_run;
mod interpreter;
pub mod overlay;
mod record;
mod step;

pub(crate) use interpreter::record_failure;
pub use interpreter::{Interpreter, RunError, Survey, run};
pub use record::{Before, Entry, Fold, Record, RecordError, RunState};
pub use step::{Plan, Step, Touch};

#[cfg(test)]
mod tests;
