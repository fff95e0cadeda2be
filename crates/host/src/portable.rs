//! Small things that Unix and Windows do differently, so that their callers need not know the system.
//! `win32/portable.rs` has the same items for Windows.

use std::ffi::OsString;
use std::fs::{self, Metadata, Permissions};
use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::ffi::OsStringExt;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::path::Path;
use std::process::{Child, Command, ExitStatus};
use std::time::Duration;

use nix::sys::signal::{SIGINT, SigSet, SigmaskHow};
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::{Errno, ioctl_fionbio};
use rustix::process::{Pid, Signal, getuid, kill_process_group};
use rustix::time::{ClockId, clock_gettime};

/// The environment variables without which programs of this system do not work.
pub(crate) const NEEDED_VARIABLES: &[&str] = &[];

/// A file name or argument with these bytes.
pub fn os_string(bytes: Vec<u8>) -> OsString {
    OsString::from_vec(bytes)
}

/// A path as text that can be compared. Its separator is `/` on every system, also after [`Path::join`].
pub fn path_text(path: &Path) -> String {
    path.display().to_string()
}

/// Whether the owner of a file may run it.
pub fn is_executable(file: &Metadata) -> bool {
    file.permissions().mode() & 0o100 != 0
}

/// Sets the mode of a file in a cache to 0755. Files of a node go through [`Host`](crate::Host).
#[allow(clippy::disallowed_methods, reason = "the file belongs to no node")]
pub fn make_executable(path: &Path) -> io::Result<()> {
    fs::set_permissions(path, Permissions::from_mode(0o755))
}

/// Sets the mode of standard output to 0600, if it is a regular file that others have access to.
pub fn make_stdout_private() -> io::Result<()> {
    let file = fs::File::from(io::stdout().as_fd().try_clone_to_owned()?);
    let found = file.metadata()?;
    if found.is_file() && found.permissions().mode() & 0o077 != 0 {
        file.set_permissions(Permissions::from_mode(0o600))?;
    }
    Ok(())
}

/// The real user ID of this process.
pub fn user_id() -> u32 {
    getuid().as_raw()
}

/// Makes the terminal obey escape sequences, as those of Unix always do.
pub fn prepare_terminal() {}

/// Sets the name that a program believes it was started by.
pub fn named<'a>(command: &'a mut Command, name: &str) -> &'a mut Command {
    command.arg0(name)
}

/// Gives a program its own process group, which does not get the terminal's Ctrl-C.
pub fn in_own_group(command: &mut Command) -> &mut Command {
    command.process_group(0)
}

/// Starts a program that does not get the terminal's Ctrl-C. Unlike one [`in_own_group`], it can prompt at the terminal, and ends
/// with it. The signal is blocked and not ignored, because `ssh` installs a handler of its own.
pub fn spawn_without_ctrl_c(command: &mut Command) -> io::Result<Child> {
    let former = SigSet::from(SIGINT).thread_swap_mask(SigmaskHow::SIG_BLOCK)?;
    let child = command.spawn();
    former.thread_set_mask()?;
    child
}

/// Makes reads and writes on the pipes of a program return at once.
pub fn make_pipes_nonblocking(child: &Child) -> io::Result<()> {
    Ok(pipes(child).into_iter().flatten().try_for_each(|pipe| ioctl_fionbio(pipe, true))?)
}

/// Waits until the standard error of a program can be read, or its input written if this process `writes`, or its output read if
/// this process `reads`. May return earlier.
pub fn wait_for_pipes(child: &Child, writes: bool, reads: bool, timeout: Duration) -> io::Result<()> {
    let events = [writes.then_some(PollFlags::OUT), reads.then_some(PollFlags::IN), Some(PollFlags::IN)];
    let awaited = |(pipe, events): (Option<_>, Option<_>)| Some(PollFd::from_borrowed_fd(pipe?, events?));
    let mut awaited = Vec::from_iter(pipes(child).into_iter().zip(events).filter_map(awaited));
    match poll(&mut awaited, Some(&Timespec::try_from(timeout).map_err(io::Error::other)?)) {
        Ok(_) | Err(Errno::INTR) => Ok(()),
        Err(error) => Err(error.into()),
    }
}

fn pipes(Child { stdin, stdout, stderr, .. }: &Child) -> [Option<BorrowedFd<'_>>; 3] {
    [stdin.as_ref().map(AsFd::as_fd), stdout.as_ref().map(AsFd::as_fd), stderr.as_ref().map(AsFd::as_fd)]
}

/// Kills a program that was started [`in_own_group`], together with its children.
pub fn kill_group(child: &mut Child) -> io::Result<()> {
    Ok(kill_process_group(Pid::from_child(child), Signal::KILL)?)
}

/// Kills this process like `kill -9`.
#[cfg(feature = "failpoints")]
pub(crate) fn kill_this_process() {
    let _ = rustix::process::kill_process(rustix::process::getpid(), Signal::KILL);
}

/// The CPU time that this thread has used.
pub(crate) fn processor_time() -> Duration {
    let time = clock_gettime(ClockId::ThreadCPUTime);
    Duration::new(time.tv_sec.try_into().unwrap_or_default(), time.tv_nsec.try_into().unwrap_or_default())
}

/// The name of a signal as Go programs print it.
fn signal_name(signal: i32) -> String {
    const NAMES: [&str; 15] = [
        "hangup",
        "interrupt",
        "quit",
        "illegal instruction",
        "trace/breakpoint trap",
        "aborted",
        "bus error",
        "floating point exception",
        "killed",
        "user defined signal 1",
        "segmentation fault",
        "user defined signal 2",
        "broken pipe",
        "alarm clock",
        "terminated",
    ];
    let name = usize::try_from(signal - 1).ok().and_then(|index| NAMES.get(index));
    name.map_or_else(|| format!("signal {signal}"), |name| (*name).to_owned())
}

/// How a program ended, in the words of Go programs.
pub(crate) fn describe(status: ExitStatus) -> String {
    match (status.code(), status.signal()) {
        (Some(code), _) => format!("exit status {code}"),
        (None, Some(signal)) => {
            let core = if status.core_dumped() { " (core dumped)" } else { "" };
            format!("signal: {}{core}", signal_name(signal))
        }
        (None, None) => "an unknown status".into(),
    }
}
