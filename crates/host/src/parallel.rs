//! Runs the same work for many hosts or files at once.

use std::collections::BTreeMap;
use std::panic::resume_unwind;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};
use std::thread::{self, Builder, Scope};

/// Calls `work` for each item on at most `limit` threads, and returns the results in the order of the items. If the system
/// refuses a thread, the caller works in its place.
pub fn in_parallel<T: Sync, R: Send>(all: &[T], limit: usize, work: impl Fn(&T) -> R + Sync) -> Vec<R> {
    let (next, results) = (AtomicUsize::new(0), Mutex::new(BTreeMap::new()));
    let work_on_rest = || {
        loop {
            let number = next.fetch_add(1, Ordering::Relaxed);
            let Some(one) = all.get(number) else { break };
            let result = work(one);
            results.lock().unwrap_or_else(PoisonError::into_inner).insert(number, result);
        }
    };
    thread::scope(|scope| (0..limit.min(all.len())).for_each(|_| start(scope, work_on_rest)));
    results.into_inner().unwrap_or_else(PoisonError::into_inner).into_values().collect()
}

/// Calls two functions at once, or one after the other if the system refuses a thread.
pub fn side_by_side<A: Send, B>(first: impl Fn() -> A + Sync, second: impl FnOnce() -> B) -> (A, B) {
    thread::scope(|scope| {
        let (started, second) = (Builder::new().spawn_scoped(scope, &first), second());
        (
            started.map_or_else(|_| first(), |thread| thread.join().unwrap_or_else(|it| resume_unwind(it))),
            second,
        )
    })
}

/// Starts `work` on a thread of the scope. If the system refuses the thread, calls `work` itself.
pub fn start<'scope>(scope: &'scope Scope<'scope, '_>, work: impl FnOnce() + Clone + Send + 'scope) {
    if Builder::new().spawn_scoped(scope, work.clone()).is_err() {
        work();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_are_in_order_and_no_more_than_allowed_work_at_once() {
        let (working, most) = (AtomicUsize::new(0), AtomicUsize::new(0));
        let all: Vec<usize> = (0..20).collect();
        let doubled = in_parallel(&all, 3, |number| {
            most.fetch_max(working.fetch_add(1, Ordering::SeqCst) + 1, Ordering::SeqCst);
            thread::yield_now();
            working.fetch_sub(1, Ordering::SeqCst);
            number * 2
        });
        assert_eq!(doubled, (0..20).map(|number| number * 2).collect::<Vec<_>>());
        assert!(most.into_inner() <= 3);
    }
}
