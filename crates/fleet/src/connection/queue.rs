//! Lets many threads share the session with one host: the concurrent requests that have waited for it travel together.

use std::collections::BTreeMap;
use std::mem;
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};

/// The concurrent requests to one host.
#[derive(Debug, Default)]
pub(super) struct RequestQueue {
    state: Mutex<State>,
    has_sent: Condvar,
}

/// Requests and their answers are known by a serial number.
#[derive(Debug, Default)]
struct State {
    last_number: u64,
    waiting: BTreeMap<u64, String>,
    answers: BTreeMap<u64, String>,
    is_sending: bool,
}

impl RequestQueue {
    /// Returns the answer to a request. One of the waiting threads sends the requests of all. If that fails, only this thread gets
    /// the error, and the next one tries again.
    pub(super) fn exchange<E>(
        &self,
        request: String,
        send: impl FnOnce(&[String]) -> Result<Vec<String>, E>,
    ) -> Result<String, E> {
        let mut state = self.state();
        state.last_number += 1;
        let own = state.last_number;
        state.waiting.insert(own, request);
        let must_wait = |state: &mut State| state.is_sending && !state.answers.contains_key(&own);
        state = self.has_sent.wait_while(state, must_wait).unwrap_or_else(PoisonError::into_inner);
        if let Some(answer) = state.answers.remove(&own) {
            return Ok(answer);
        }
        let (numbers, requests): (Vec<_>, Vec<_>) = mem::take(&mut state.waiting).into_iter().unzip();
        state.is_sending = true;
        drop(state);
        let answers = send(&requests);
        state = self.state();
        state.is_sending = false;
        self.has_sent.notify_all();
        match answers {
            Ok(answers) => {
                state.answers.extend(numbers.into_iter().zip(answers));
                Ok(state.answers.remove(&own).unwrap_or_default())
            }
            Err(error) => {
                state.waiting.extend(numbers.into_iter().zip(requests).filter(|(number, _)| *number != own));
                Err(error)
            }
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use std::thread;

    use host::parallel::in_parallel;

    use super::*;

    /// Lets five threads ask while the first one sends. Returns the size of each exchange, and how many threads got their own answer.
    fn ask(failing_exchange: Option<usize>) -> (Vec<usize>, usize) {
        let (queue, sizes) = (RequestQueue::default(), Mutex::new(Vec::new()));
        let send = |requests: &[String]| {
            while queue.state().last_number < 5 {
                thread::yield_now();
            }
            let mut sizes = sizes.lock().unwrap();
            sizes.push(requests.len());
            if failing_exchange == Some(sizes.len()) { Err(()) } else { Ok(requests.to_vec()) }
        };
        let is_answered = |request: &&str| queue.exchange((*request).into(), send).as_deref() == Ok(*request);
        let answered =
            in_parallel(&["a", "b", "c", "d", "e"], 5, is_answered).into_iter().filter(|it| *it).count();
        (sizes.into_inner().unwrap(), answered)
    }

    #[test]
    fn waiting_requests_travel_together_and_a_failure_is_the_senders() {
        assert_eq!(ask(None), (vec![1, 4], 5));
        assert_eq!(ask(Some(2)), (vec![1, 4, 3], 4));
    }
}
