//! Generates keys in the background, before they are needed.
//!
//! An RSA key takes 30 to 200 ms of CPU time, and `init` needs seventeen. Threads generate them while the checks run and images
//! are inspected, so the run rarely waits for a key.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, sync_channel};
use std::sync::{Arc, Mutex};
use std::thread::{self, JoinHandle};

use pki::{KeyAlgorithm, KeyGenerationError, PrivateKey};

use crate::actions::error::ChangeError;

/// Generates keys of one algorithm, on demand or in advance.
pub struct KeyForge {
    algorithm: KeyAlgorithm,
    ahead: Option<Ahead>,
}

/// The background threads, and the keys that they have generated.
struct Ahead {
    keys: Mutex<Receiver<Result<PrivateKey, KeyGenerationError>>>,
    /// How many keys are finished or in progress. No thread starts another once this reaches `count`.
    claimed: Arc<AtomicUsize>,
    count: usize,
    threads: Vec<JoinHandle<()>>,
}

/// Waits for the threads. The process may exit right after an error, and exiting during key generation was seen to abort.
impl Drop for Ahead {
    fn drop(&mut self) {
        self.claimed.store(self.count, Ordering::Relaxed);
        for thread in self.threads.drain(..) {
            // A thread that panicked has already printed its message.
            let _: thread::Result<()> = thread.join();
        }
    }
}

impl KeyForge {
    /// Generates each key when it is requested.
    pub fn on_demand(algorithm: KeyAlgorithm) -> Self {
        Self { algorithm, ahead: None }
    }

    /// Starts generating `count` keys on `threads` threads. They end when all keys are done or the forge is dropped. Dropping
    /// waits for the keys in progress.
    pub fn ahead(algorithm: KeyAlgorithm, count: usize, threads: usize) -> Self {
        let (sender, receiver) = sync_channel(count.max(1));
        let claimed = Arc::new(AtomicUsize::new(0));
        let start = |_| {
            let (sender, claimed) = (sender.clone(), Arc::clone(&claimed));
            thread::spawn(move || {
                while claimed.fetch_add(1, Ordering::Relaxed) < count {
                    if sender.send(PrivateKey::generate(algorithm)).is_err() {
                        return;
                    }
                }
            })
        };
        let threads = (0..threads.min(count)).map(start).collect();
        Self { algorithm, ahead: Some(Ahead { keys: Mutex::new(receiver), claimed, count, threads }) }
    }

    /// The next key.
    pub fn take(&self) -> Result<PrivateKey, ChangeError> {
        let ready = self.ahead.as_ref().and_then(|ahead| ahead.keys.lock().ok()?.recv().ok());
        let key = ready.unwrap_or_else(|| PrivateKey::generate(self.algorithm));
        key.map_err(ChangeError::pki("unable to create private key"))
    }
}
