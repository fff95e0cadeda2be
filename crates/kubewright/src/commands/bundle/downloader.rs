//! What all downloads of a command share: the options from the command line, the cache, and the progress display.

use std::cell::RefCell;
use std::path::Path;
use std::time::Duration;

use downloads::pinned::Pins;
use downloads::{DownloadError, Mirrors, Patience, Source, Store, TransferQueue, Trust};
use host::{Code, Diagnostic};
use kubeadm::Context;

use super::speed::Speed;
use super::usage;
use crate::cli::names::{self, Name};
use crate::commands::private_cache::private_cache;
use crate::commands::{Command, Failure, wait};

/// The directory of the cache that holds all downloads.
pub(super) const DOWNLOADS: &str = "downloads";
/// A retry delay longer than this is reported with its reason.
const LONGEST_UNREPORTED_RETRY_DELAY: Duration = Duration::from_secs(5);

/// The means to download and verify files.
pub(super) struct Downloader<'a> {
    pub context: Context<'a>,
    pub source: Source<'a>,
    pub trust: Trust,
    /// Whether the files of Kubernetes must be signed.
    pub requires_signatures: bool,
    pub pins: Pins,
    /// Prints a line of progress.
    pub tell: &'a dyn Fn(&str),
}

impl Downloader<'_> {
    /// Runs `work` with the options of the command. A command that has no such flags gets their defaults.
    pub fn run<T>(
        command: &Command<'_>,
        work: impl AsyncFnOnce(&Downloader<'_>) -> Result<T, Failure>,
    ) -> Result<T, Failure> {
        let (context, flags) = (command.context, &command.invocation.flags);
        let flag = |name: Name<str>| if flags.defines(name) { flags.string(name) } else { "" };
        let mirrors = if flags.defines(names::MIRROR) { flags.list(names::MIRROR) } else { Vec::new() };
        let mirrors = Mirrors::parse(mirrors.iter().map(String::as_str)).map_err(|e| usage(e.to_string()))?;
        let trust = trust(context, flag(names::TRUSTED_ROOT))?;
        let pins = match flag(names::PINS) {
            "" => Pins::default(),
            path => Pins::default().with(&text(context, path)?).map_err(|e| usage(format!("{path}: {e}")))?,
        };
        let (progress, speed) = (RefCell::new(command.progress()), RefCell::new(Speed::default()));
        let follower = |course: downloads::Course<'_>| {
            if let Some(line) = speed.borrow_mut().line(course) {
                progress.borrow_mut().advance(&line);
            }
        };
        let proxies = |host: &str, port: u16| context.proxy_for(host, port);
        let tell = |line: &str| progress.borrow_mut().tell(line);
        let pauses = |error: &DownloadError, pause: Duration| {
            if pause > LONGEST_UNREPORTED_RETRY_DELAY {
                let reason = Diagnostic::of(error).one_line();
                tell(&format!("{reason}; trying again in {} s", pause.as_secs()));
            }
        };
        let source = Source {
            proxies: &proxies,
            mirrors: &mirrors,
            patience: Patience::USUAL,
            queue: &TransferQueue::default(),
            follower: &follower,
            pauses: &pauses,
        };
        let requires_signatures = flag(names::SIGNATURES) != "off";
        let result =
            wait(work(&Downloader { context, source, trust, requires_signatures, pins, tell: &tell }));
        progress.borrow_mut().advance("");
        result?.or_else(|failure| {
            if failure.diagnostic.code == Code("download.interrupted") {
                context.require_working_proxy().map_err(|e| Failure::of(&e))?;
            }
            Err(failure)
        })
    }

    /// Opens the cache, and keeps other runs from changing it.
    pub fn open_store(&self) -> Result<Store, Failure> {
        let waits = || (self.tell)("waiting for another run that is downloading");
        Store::open(private_cache(self.context)?.join(DOWNLOADS), waits).map_err(|e| Failure::of(&e))
    }
}

/// Returns the trust root for signatures: the one in the file at `path`, or else that of the public Sigstore instance.
pub(super) fn trust(context: Context<'_>, path: &str) -> Result<Trust, Failure> {
    let trust = if path.is_empty() { Trust::public() } else { Trust::from_json(&text(context, path)?) };
    trust.map_err(|e| Failure::of(&e))
}

fn text(context: Context<'_>, path: &str) -> Result<String, Failure> {
    let read = context.host.read_text(Path::new(path)).map_err(|e| Failure::of(&e))?;
    read.ok_or_else(|| usage(format!("{path} does not exist")))
}
