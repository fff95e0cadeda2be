//! Executes a plan, one change at a time. Each change is recorded before it is made.

use host::{Explain, Host};
use thiserror::Error;

use super::{Entry, Plan, Record, RecordError, Step, Touch};

/// Whether a change is still to be made.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Survey {
    /// The change is in effect already.
    Done,
    Needed,
}

/// Checks and performs the changes of a plan.
pub trait Interpreter {
    /// The closed list of changes.
    type Change;
    type Error: Explain;

    /// What a change touches, for the record.
    fn touch(&self, change: &Self::Change) -> Option<Touch>;

    /// Checks whether a change is still needed. Changes nothing.
    fn survey(&mut self, change: &Self::Change) -> impl Future<Output = Result<Survey, Self::Error>>;

    /// Makes a change. Making it again must be harmless: a run may have been killed right after it.
    fn perform(&mut self, change: &Self::Change) -> impl Future<Output = Result<(), Self::Error>>;

    /// Called before the first change of a step is surveyed.
    fn enter(&mut self, step: &Step<Self::Change>);

    /// Called when a step is complete.
    fn leave(&mut self, step: &Step<Self::Change>);
}

/// Why a run ended early.
#[derive(Debug, Error)]
pub enum RunError<E: Explain + 'static> {
    #[error("step {step} failed")]
    Step { step: String, phase: &'static str, source: E },
    /// The record cannot be written, so no change may be made.
    #[error("cannot write the record of this run")]
    Record(#[from] RecordError),
}

/// Executes a plan. With a record, each change is written to disk before it is made. Dry runs and single phases have no
/// record.
pub async fn run<I: Interpreter>(
    interpreter: &mut I,
    plan: &Plan<I::Change>,
    record: Option<(&dyn Host, &Record)>,
) -> Result<(), RunError<I::Error>>
where
    I::Error: 'static,
{
    for step in &plan.steps {
        host::mutation::enter(&step.id);
        interpreter.enter(step);
        if let Err(source) = carry_out(interpreter, step, record).await? {
            record_failure(record, &step.id, &source)?;
            return Err(RunError::Step { step: step.id.clone(), phase: step.phase, source });
        }
        interpreter.leave(step);
    }
    host::mutation::enter("end");
    Ok(())
}

/// Records that a step has failed, if the run has a record.
pub(crate) fn record_failure(
    record: Option<(&dyn Host, &Record)>,
    step: &str,
    error: &impl Explain,
) -> Result<(), RecordError> {
    let Some((host, record)) = record else { return Ok(()) };
    record.append(host, &Entry::Failed { step: step.to_owned(), code: error.code().0.to_owned() })
}

/// Executes one step. The outer error comes from the record, the inner one from a change.
async fn carry_out<I: Interpreter>(
    interpreter: &mut I,
    step: &Step<I::Change>,
    record: Option<(&dyn Host, &Record)>,
) -> Result<Result<(), I::Error>, RecordError> {
    let mut changed = false;
    for change in &step.changes {
        match interpreter.survey(change).await {
            Ok(Survey::Done) => continue,
            Ok(Survey::Needed) => {}
            Err(e) => return Ok(Err(e)),
        }
        if let (Some((host, record)), Some(touch)) = (record, interpreter.touch(change)) {
            record.append(host, &Entry::Change { step: step.id.clone(), touch })?;
            changed = true;
        }
        if let Err(e) = interpreter.perform(change).await {
            return Ok(Err(e));
        }
    }
    if changed && let Some((host, record)) = record {
        record.append(host, &Entry::Done { step: step.id.clone() })?;
    }
    Ok(Ok(()))
}
