//! What systemd has just said about its units. One operation asks about the kubelet's a dozen times, and each `systemctl` is a process.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use crate::HostError;
use crate::commands::Output;

/// A service may exit by itself, and others may change it.
const LIFETIME: Duration = Duration::from_secs(1);

/// The answers of this machine's systemd.
pub static RECENT_UNITS: RecentUnits = RecentUnits::new();

/// Answers by their command line, each with the time at which it was asked for.
#[derive(Debug)]
pub struct RecentUnits(Mutex<State>);

#[derive(Debug)]
struct State {
    answers: BTreeMap<String, (Instant, Output)>,
    /// Counts the calls of `forget`. An answer that was on its way during one is not kept.
    changes: u64,
}

impl RecentUnits {
    const fn new() -> Self {
        Self(Mutex::new(State { answers: BTreeMap::new(), changes: 0 }))
    }

    /// Returns a recent answer to the question, or else asks.
    pub fn answer(
        &self,
        question: String,
        ask: impl FnOnce() -> Result<Output, HostError>,
    ) -> Result<Output, HostError> {
        let (asked, changes) = {
            let state = self.state();
            if let Some((_, answer)) = state.answers.get(&question).filter(|(at, _)| at.elapsed() < LIFETIME)
            {
                return Ok(answer.clone());
            }
            (Instant::now(), state.changes)
        };
        let answer = ask()?;
        let mut state = self.state();
        if state.changes == changes {
            state.answers.insert(question, (asked, answer.clone()));
        }
        Ok(answer)
    }

    /// Forgets all answers. Call this after anything that may have changed a unit, also in another process.
    pub fn forget(&self) {
        let mut state = self.state();
        state.answers.clear();
        state.changes += 1;
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_answer_outlasts_a_change() {
        let recent = RecentUnits::new();
        let answer = |text: &str, meanwhile: &dyn Fn()| {
            let ask = || {
                meanwhile();
                Ok(Output {
                    success: true,
                    code: Some(0),
                    status: String::new(),
                    stdout: text.into(),
                    stderr: String::new(),
                })
            };
            recent.answer("kubelet".into(), ask).unwrap().stdout
        };
        assert_eq!(answer("first", &|| recent.forget()), "first");
        assert_eq!(answer("second", &|| {}), "second");
        recent.forget();
        assert_eq!(answer("third", &|| {}), "third");
    }
}
