//! The host lock, which allows one run at a time.

use std::fmt::{self, Display, Formatter};
use std::path::{Path, PathBuf};

use host::{HostError, Lock, Observe};
use jiff::Timestamp;

use crate::Context;

/// The lock file is in /run: it disappears at reboot, as every holder does, and a refused run leaves nothing on disk.
const PATH: &str = "/run/kubewright.lock";

/// The holder of the lock. The lock file contains its [`Display`] form, which both users and other Kubewright releases
/// read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Holder {
    /// The operation that is running.
    pub operation: String,
    pub pid: u32,
    pub started: Timestamp,
}

impl Display for Holder {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "`{}`, pid {}, started {}", self.operation, self.pid, self.started)
    }
}

impl Holder {
    /// The error of a command that has to wait for this holder.
    pub(crate) fn refusal(&self) -> HostError {
        HostError::Locked { path: PATH.into(), holder: self.to_string() }
    }

    /// Parses the content of the lock file. Returns `None` if the holder has not written it yet.
    pub fn parse(text: &str) -> Option<Self> {
        let (operation, rest) = text.strip_prefix('`')?.split_once("`, pid ")?;
        let (pid, started) = rest.split_once(", started ")?;
        Some(Self { operation: operation.to_owned(), pid: pid.parse().ok()?, started: started.parse().ok()? })
    }
}

/// The run of another process that holds the lock, if any. The file alone proves nothing, because it outlives its holder.
pub fn under_way(host: &dyn Observe) -> Option<Holder> {
    let holder = Holder::parse(host::text::lossy(&host.read(Path::new(PATH)).ok()??).trim())?;
    let runs =
        holder.pid != std::process::id() && host.exists(&PathBuf::from(format!("/proc/{}", holder.pid)));
    runs.then_some(holder)
}

/// Takes the lock. Operations get it with their `Permit`.
pub(crate) fn host_wide(context: Context<'_>, operation: &str) -> Result<Lock, HostError> {
    let holder =
        Holder { operation: operation.to_owned(), pid: std::process::id(), started: context.clock.now() };
    match context.host.lock(Path::new(PATH), &holder.to_string()) {
        // A user other than root continues without the lock: preflight checks report the problem, and nothing is changed.
        Err(error) if error.is_denied() && context.host.facts()?.uid != 0 => Ok(Lock::none()),
        locked => locked,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_holder_is_what_the_file_of_the_first_release_says() {
        let text = "`upgrade settle`, pid 4711, started 2026-12-20T10:00:00.5Z";
        let holder = Holder::parse(text).unwrap();
        assert_eq!((holder.operation.as_str(), holder.pid), ("upgrade settle", 4711));
        assert_eq!(holder.to_string(), text);
        assert_eq!(Holder::parse(""), None);
        // An operation whose name only contains that of another one stays distinct.
        let other = Holder { operation: "undo of upgrade settle".into(), ..holder };
        assert_eq!(Holder::parse(&other.to_string()), Some(other));
    }
}
