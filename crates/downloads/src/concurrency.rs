//! Lets the work on different files overlap.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::panic::resume_unwind;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use tokio::sync::{Mutex, Semaphore};

/// At most this many files are downloaded at once. More would take the bandwidth from the largest one, which ends last.
const PARALLEL_TRANSFERS: usize = 4;

/// Admits the downloads of one run, in the order of their arrival.
#[derive(Debug)]
pub struct TransferQueue {
    connections: Semaphore,
    /// One lock for each destination, because images share layers.
    destinations: RefCell<BTreeMap<PathBuf, Rc<Mutex<()>>>>,
}

impl Default for TransferQueue {
    fn default() -> Self {
        Self { connections: Semaphore::new(PARALLEL_TRANSFERS), destinations: RefCell::default() }
    }
}

impl TransferQueue {
    /// Runs a download once a connection is free, and no other download writes to `destination`.
    pub(crate) async fn run<T>(&self, destination: &Path, download: impl Future<Output = T>) -> T {
        let lock = Rc::clone(self.destinations.borrow_mut().entry(destination.into()).or_default());
        let _destination = lock.lock().await;
        let _connection = self.connections.acquire().await;
        download.await
    }
}

/// Hashes or unpacks on another thread, so that the other downloads neither stall nor run into their timeouts.
pub(crate) async fn on_thread<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    tokio::task::spawn_blocking(work).await.unwrap_or_else(|error| resume_unwind(error.into_panic()))
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use futures_util::future::join_all;

    use super::*;

    #[tokio::test]
    async fn a_few_downloads_overlap_but_never_two_of_one_file() {
        for (destinations, expected) in [("a b c d e f", PARALLEL_TRANSFERS), ("a a a a a b", 2)] {
            let queue = TransferQueue::default();
            let running = Cell::new(0);
            let download = async || {
                running.update(|count| count + 1);
                tokio::task::yield_now().await;
                running.replace(running.get() - 1)
            };
            let counts =
                join_all(destinations.split(' ').map(|it| queue.run(Path::new(it), download()))).await;
            assert_eq!(counts.into_iter().max(), Some(expected));
        }
    }
}
