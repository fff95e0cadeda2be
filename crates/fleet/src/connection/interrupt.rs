//! Ctrl-C: asks a run that holds its locks to end at its next safe point. At any other time, it ends the process.

use std::cell::Cell;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Once, OnceLock};
use std::{io, process, thread};

use tokio::runtime::Builder;

use crate::FleetError;

const NOTICE: &str = "Interrupted: the run stops after the current step. Press Ctrl-C again to end it now.\n";
/// What a shell reports for a process that Ctrl-C has ended.
const EXIT_STATUS: i32 = 130;

static IS_REQUESTED: AtomicBool = AtomicBool::new(false);
/// The number of [`Deferral`]s that exist.
static DEFERRALS: AtomicUsize = AtomicUsize::new(0);
static PRINT: OnceLock<fn(&str)> = OnceLock::new();

thread_local! {
    static IS_POSTPONED: Cell<bool> = const { Cell::new(false) };
}

/// Lets the runs of this process catch SIGINT and SIGTERM. `print` shows the user that a signal has arrived.
pub fn enable(print: fn(&str)) {
    PRINT.get_or_init(|| print);
}

/// Fails if the user has asked the run to end. Call it wherever the work may be cut.
pub(crate) fn check() -> Result<(), FleetError> {
    let is_due = IS_REQUESTED.load(Ordering::Relaxed) && !IS_POSTPONED.get();
    if is_due { Err(FleetError::Interrupted) } else { Ok(()) }
}

/// Does work that must not be cut: meanwhile, [`check`] passes on this thread.
pub(crate) fn postponed<T>(work: impl FnOnce() -> T) -> T {
    let before = IS_POSTPONED.replace(true);
    let result = work();
    IS_POSTPONED.set(before);
    result
}

/// Whether a first Ctrl-C would let the step under way finish.
pub(crate) fn is_deferred() -> bool {
    DEFERRALS.load(Ordering::Relaxed) > 0
}

/// While this value exists, the first signal only makes [`check`] fail.
#[derive(Debug)]
pub(crate) struct Deferral(());

impl Deferral {
    /// Fails if an earlier stage of the same command was interrupted.
    pub(crate) fn begin() -> Result<Self, FleetError> {
        static LISTENER: Once = Once::new();
        check()?;
        DEFERRALS.fetch_add(1, Ordering::Relaxed);
        if let Some(&print) = PRINT.get() {
            // If the signals cannot be caught, they end the process, and the next run resumes.
            LISTENER.call_once(|| _ = thread::Builder::new().spawn(move || listen(print)));
        }
        Ok(Self(()))
    }
}

impl Drop for Deferral {
    fn drop(&mut self) {
        DEFERRALS.fetch_sub(1, Ordering::Relaxed);
    }
}

fn listen(print: fn(&str)) -> io::Result<()> {
    Builder::new_current_thread().enable_io().build()?.block_on(async {
        let mut next_signal = catch_signals()?;
        next_signal().await;
        if is_deferred() {
            IS_REQUESTED.store(true, Ordering::Relaxed);
            // A terminal that takes no output must not keep the second signal from ending the process.
            let _ = thread::Builder::new().spawn(move || print(NOTICE));
            next_signal().await;
        }
        process::exit(EXIT_STATUS)
    })
}

#[cfg(unix)]
fn catch_signals() -> io::Result<impl AsyncFnMut()> {
    use tokio::signal::unix::{SignalKind, signal};

    let (mut interrupt, mut terminate) = (signal(SignalKind::interrupt())?, signal(SignalKind::terminate())?);
    Ok(async move || {
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
        }
    })
}

#[cfg(windows)]
fn catch_signals() -> io::Result<impl AsyncFnMut()> {
    let mut interrupt = tokio::signal::windows::ctrl_c()?;
    Ok(async move || _ = interrupt.recv().await)
}
