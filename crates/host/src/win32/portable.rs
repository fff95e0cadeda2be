//! The items of `portable.rs` for Windows.

use std::ffi::OsString;
use std::fs::Metadata;
use std::io;
use std::os::windows::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, ExitStatus};
use std::time::Duration;

use windows_sys::Win32::System::Console::{
    ENABLE_VIRTUAL_TERMINAL_PROCESSING, GetConsoleMode, GetStdHandle, STD_ERROR_HANDLE, STD_OUTPUT_HANDLE,
    SetConsoleMode,
};
use windows_sys::Win32::System::Threading::CREATE_NEW_PROCESS_GROUP;

use crate::win32::process;

/// The user ID that stands for everybody who is not an administrator.
const ORDINARY_USER: u32 = 1000;

/// The environment variables without which programs of this system do not work. Without `SystemRoot` they cannot even open a socket.
pub(crate) const NEEDED_VARIABLES: &[&str] = &[
    "ComSpec",
    "PATHEXT",
    "ProgramData",
    "ProgramFiles",
    "SystemDrive",
    "SystemRoot",
    "TEMP",
    "TMP",
    "USERPROFILE",
    "windir",
];

/// A file name or argument with these bytes. Names on Windows are Unicode, so other bytes are replaced.
pub fn os_string(bytes: Vec<u8>) -> OsString {
    String::from_utf8_lossy(&bytes).into_owned().into()
}

/// A path as text that can be compared. Its separator is `/` on every system, also after [`Path::join`].
pub fn path_text(path: &Path) -> String {
    path.to_string_lossy().replace('\\', "/")
}

/// Always false: Windows has no such bit.
pub fn is_executable(_: &Metadata) -> bool {
    false
}

/// Does nothing: Windows has no such bit.
pub fn make_executable(_: &Path) -> io::Result<()> {
    Ok(())
}

/// Does nothing: a file on Windows has no mode, and inherits the access list of its directory.
pub fn make_stdout_private() -> io::Result<()> {
    Ok(())
}

/// 0 if this process has the rights of an administrator.
pub fn user_id() -> u32 {
    if process::is_elevated() { 0 } else { ORDINARY_USER }
}

/// Makes the terminal obey escape sequences. The console of Windows Server prints them unless it is told otherwise.
pub fn prepare_terminal() {
    for stream in [STD_OUTPUT_HANDLE, STD_ERROR_HANDLE] {
        let mut mode = 0;
        // SAFETY: `mode` outlives the call, and both calls fail for a handle that is no console.
        unsafe {
            let console = GetStdHandle(stream);
            if GetConsoleMode(console, &mut mode) != 0 {
                SetConsoleMode(console, mode | ENABLE_VIRTUAL_TERMINAL_PROCESSING);
            }
        }
    }
}

/// Does nothing: on Windows, the standard library always passes the program's own name.
pub fn named<'a>(command: &'a mut Command, _name: &str) -> &'a mut Command {
    command
}

/// Gives a program its own process group, which does not get the terminal's Ctrl-C.
pub fn in_own_group(command: &mut Command) -> &mut Command {
    command.creation_flags(CREATE_NEW_PROCESS_GROUP)
}

/// Starts a program that does not get the terminal's Ctrl-C.
pub fn spawn_without_ctrl_c(command: &mut Command) -> io::Result<Child> {
    in_own_group(command).spawn()
}

/// Fails: only the `cluster` commands need this, and they do not run on Windows.
pub fn make_pipes_nonblocking(_: &Child) -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}

/// Fails like [`make_pipes_nonblocking`].
pub fn wait_for_pipes(_: &Child, _writes: bool, _reads: bool, _: Duration) -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}

/// Kills a program. Its children stay, because Windows cannot kill a process group.
pub fn kill_group(child: &mut Child) -> io::Result<()> {
    child.kill()
}

/// Kills this process, with the status that a shell reports after `kill -9`.
#[cfg(feature = "failpoints")]
pub(crate) fn kill_this_process() {
    use windows_sys::Win32::System::Threading::{GetCurrentProcess, TerminateProcess};
    // SAFETY: the handle of this process is always valid.
    unsafe { TerminateProcess(GetCurrentProcess(), 137) };
}

/// Always 0: Windows counts CPU time in steps of 16 ms, which is too coarse to tell a slow processor.
pub(crate) fn processor_time() -> Duration {
    Duration::ZERO
}

/// How a program ended. Windows documents its large statuses in hexadecimal.
pub(crate) fn describe(status: ExitStatus) -> String {
    match status.code().unwrap_or_default().cast_unsigned() {
        code @ 0..=0xffff => format!("exit status {code}"),
        code => format!("exit status {code:#x}"),
    }
}
