//! Scripts that stand in for other programs in unit tests.

use std::io;
use std::path::Path;
use std::process::Command;

/// Writes a script that can run at once.
///
/// Another process does the writing. If this one did, a child that another test starts meanwhile would inherit the open file, and
/// Linux runs no file that is open for writing.
#[allow(clippy::disallowed_methods, reason = "only tests use it")]
pub fn write(path: &Path, text: &str) -> io::Result<()> {
    let status = Command::new("sh")
        .args(["-c", r#"printf %s "$1" >"$0" && chmod 755 "$0""#])
        .arg(path)
        .arg(text)
        .status()?;
    if status.success() { Ok(()) } else { Err(io::Error::other(format!("{}: sh: {status}", path.display()))) }
}
