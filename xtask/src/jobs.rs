//! Runs tests side by side, as far as this host can carry their clusters.
//!
//! A cluster mostly waits, so one at a time wastes the host. With too many, components miss their probes and Leases, and
//! tests fail by chance.

use std::cmp::Reverse;
use std::num::NonZeroU64;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::mpsc;
use std::thread;

/// Lets the kernel combine the many short timers of Go programs, which halves the context switches of a busy host.
const TIMER_SLACK_NANOSECONDS: Option<NonZeroU64> = NonZeroU64::new(3_000_000);

/// A test with a cluster of its own.
pub struct Job<'a, T> {
    control_planes: usize,
    work: Box<dyn FnOnce() -> T + Send + 'a>,
}

impl<'a, T> Job<'a, T> {
    /// Work that runs up to so many control planes at once.
    pub fn new(control_planes: u8, work: impl FnOnce() -> T + Send + 'a) -> Self {
        Self { control_planes: control_planes.into(), work: Box::new(work) }
    }
}

/// Runs all jobs, the largest first, and returns their results in the given order.
pub fn run<T: Send>(jobs: Vec<Job<'_, T>>) -> Vec<T> {
    // Machines inherit this. Without it, the tests only take longer.
    let _ = rustix::thread::set_current_timer_slack(TIMER_SLACK_NANOSECONDS);
    run_within(thread::available_parallelism().map_or(1, usize::from) + 1, jobs)
}

fn run_within<T: Send>(capacity: usize, jobs: Vec<Job<'_, T>>) -> Vec<T> {
    let mut waiting: Vec<_> = jobs.into_iter().enumerate().collect();
    waiting.sort_by_key(|(_, job)| Reverse(job.control_planes));
    let (ended, ends) = mpsc::channel();
    let (mut load, mut results, count) = (0, Vec::new(), waiting.len());
    thread::scope(|scope| {
        while results.len() < count {
            let fits = |(_, job): &(_, Job<'_, T>)| load == 0 || load + job.control_planes <= capacity;
            if let Some(next) = waiting.iter().position(fits) {
                let ((index, job), ended) = (waiting.remove(next), ended.clone());
                load += job.control_planes;
                scope.spawn(move || {
                    ended.send((index, job.control_planes, catch_unwind(AssertUnwindSafe(job.work))))
                });
            } else if let Ok((index, control_planes, result)) = ends.recv() {
                load -= control_planes;
                results.push((index, result.unwrap_or_else(|panic| resume_unwind(panic))));
            }
        }
    });
    results.sort_by_key(|(index, _)| *index);
    results.into_iter().map(|(_, result)| result).collect()
}

#[cfg(test)]
mod tests {
    use std::sync::Barrier;
    use std::sync::atomic::AtomicU8;
    use std::sync::atomic::Ordering::SeqCst;

    use super::*;

    #[test]
    fn jobs_share_the_capacity_and_one_that_exceeds_it_runs_alone() {
        let (load, pair) = (&AtomicU8::new(0), &Barrier::new(2));
        let job = |size| {
            Job::new(size, move || {
                let meet = || (size < 3).then(|| pair.wait());
                load.fetch_add(size, SeqCst);
                meet();
                let seen = load.load(SeqCst);
                meet();
                load.fetch_sub(size, SeqCst);
                (size, seen)
            })
        };
        assert_eq!(run_within(3, [1, 5, 2, 3].map(job).into()), [(1, 3), (5, 5), (2, 3), (3, 3)]);
    }
}
