//! Writing to standard output and standard error without ever panicking on a closed pipe.
//!
//! The output contains untrusted names from certificates, API servers and files. Control characters in them could hide what
//! the user is asked to approve, so they are printed as escapes, under both names of the program.

use std::borrow::Cow;
use std::io::{self, ErrorKind, Write};
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::{Duration, Instant};

use console::{Term, truncate_str};
use host::os_text::os_text;
use indicatif::{ProgressBar, ProgressStyle};
use kubeadm::{CalledAs, Difference};

/// The first error in writing to standard output.
static LOST: OnceLock<io::Error> = OnceLock::new();
/// The lines on standard error that are replaced as work advances. All other output appears above them.
static STATUS: OnceLock<ProgressBar> = OnceLock::new();
/// When something was last shown, and whether it was a question, which has no line end.
static LAST_SHOWN: Mutex<Option<(Instant, bool)>> = Mutex::new(None);

/// For how long nothing has been shown, at most since `begin`. The time that the user takes to answer does not count.
pub(super) fn silence(begin: Instant) -> Duration {
    match *last_shown() {
        Some((_, true)) => Duration::ZERO,
        Some((time, false)) => time.max(begin).elapsed(),
        None => begin.elapsed(),
    }
}

fn last_shown() -> MutexGuard<'static, Option<(Instant, bool)>> {
    LAST_SHOWN.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Writes to standard output. An operation matters more than its messages, so it continues if the write fails. The program
/// checks [`lost`] before it exits.
pub fn print(text: &str) {
    print_as_is(&visible(text));
}

/// Writes to standard output without escaping, so that colours work. Only for text from this program or the kernel.
pub fn print_as_is(text: &str) {
    if lost().is_none()
        && let Err(error) = write(&mut io::stdout(), text)
    {
        // It is not an error if the reader has closed the pipe (`| head`).
        if error.kind() != ErrorKind::BrokenPipe {
            let _ = LOST.set(error);
        }
    }
}

/// Prepares standard output for a key or a token. If it is a file that cannot be made private, all further output is [`lost`].
pub fn prepare_for_secret(called_as: CalledAs) {
    if called_as.does(Difference::KeepsOutputPrivate)
        && let Err(error) = host::portable::make_stdout_private()
    {
        let reason = os_text(&error);
        let _ = LOST.set(io::Error::other(format!(
            "the output has a key or a token, and this file cannot get the mode 0600: {reason}"
        )));
    }
}

/// Writes to standard error. A failed write is ignored.
pub fn print_error(text: &str) {
    let _ = write(&mut io::stderr(), &visible(text));
}

/// Whether standard error is a terminal on which [`show_status`] can replace lines.
pub(super) fn has_status() -> bool {
    !status().is_hidden()
}

/// Replaces the status lines. An empty text removes them. Long lines are cut, so that each host keeps one row.
pub(super) fn show_status(lines: &str) {
    let (lines, (_, columns)) = (visible(lines), Term::stderr().size());
    let cut: Vec<_> = lines.lines().map(|line| truncate_str(line, columns.into(), "...")).collect();
    status().set_message(cut.join("\n"));
    status().force_draw();
    if !cut.is_empty() {
        *last_shown() = Some((Instant::now(), false));
    }
}

/// One bar has all lines, because `MultiProgress::suspend` panics if the terminal has hung up.
fn status() -> &'static ProgressBar {
    STATUS.get_or_init(|| {
        let style =
            ProgressStyle::with_template("{msg}").unwrap_or_else(|_| ProgressStyle::default_spinner());
        ProgressBar::no_length().with_style(style)
    })
}

/// Escapes control characters other than tabs and line ends. The escapes are those of JSON and YAML, so documents keep their
/// meaning.
///
/// DIFFERS: kubeadm prints control characters unchanged.
pub(super) fn visible(text: &str) -> Cow<'_, str> {
    let is_hidden = |(at, c): (usize, char)| match c {
        '\n' | '\t' => false,
        '\r' => !text[at..].starts_with("\r\n"),
        _ => c.is_control(),
    };
    if !text.char_indices().any(is_hidden) {
        return text.into();
    }
    let mut shown = String::with_capacity(text.len());
    for (at, c) in text.char_indices() {
        if is_hidden((at, c)) {
            shown.push_str(&format!("\\u{:04x}", u32::from(c)));
        } else {
            shown.push(c);
        }
    }
    shown.into()
}

/// Returns the error that made the program lose output, such as a full disk.
pub fn lost() -> Option<&'static io::Error> {
    LOST.get()
}

fn write(stream: &mut impl Write, text: &str) -> io::Result<()> {
    if !text.is_empty() {
        *last_shown() = Some((Instant::now(), !text.ends_with('\n')));
    }
    let mut write = || stream.write_all(text.as_bytes()).and_then(|()| stream.flush());
    match STATUS.get() {
        Some(status) => status.suspend(write),
        None => write(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nobody_elses_text_controls_the_terminal() {
        let check = |text: &str, expected: &str| assert_eq!(visible(text), expected);
        check("a\tb\r\nc\u{e9}\n", "a\tb\r\nc\u{e9}\n");
        check("evil\u{1b}[1A\u{1b}[2Kgood\n", "evil\\u001b[1A\\u001b[2Kgood\n");
        check("evil\rgood\u{7f}\u{9b}2K", "evil\\u000dgood\\u007f\\u009b2K");
    }

    #[test]
    fn documents_mean_what_they_did() {
        let text = serde_json::to_string("a\u{7f}\u{9b}\n").unwrap();
        assert_eq!(serde_json::from_str::<String>(&visible(&text)).unwrap(), "a\u{7f}\u{9b}\n");
    }
}
