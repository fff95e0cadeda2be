//! Separates the output of a command on a host from its *banner*: whatever the user's login scripts print before it.
//!
//! A banner may have any length and any bytes, and need not end its last line.

use std::io::{self, Cursor, Read};

/// The host prints this word and a line end on both of its streams, after the login scripts and before the command.
const END_OF_BANNER: &str = "end-of-banner";
/// So many bytes at the end of a banner are kept, in case the command never starts.
const KEPT_BYTES: usize = 4 << 10;

/// Returns the line for the user's login shell that marks the end of the banner, and then runs `command` in `sh`.
///
/// The shells of Bourne's family, fish, csh and Nushell differ in what a quote, a backslash, `!` and a line end mean between
/// single quotes. So these travel as the octal escapes of `printf`.
pub(crate) fn after_banner(command: &str) -> String {
    let mut script = format!("echo {END_OF_BANNER}; echo {END_OF_BANNER} >&2; {command}");
    for special in ['\\', '\'', '!', '\n'] {
        script = script.replace(special, &format!("\\0{:03o}", u32::from(special)));
    }
    format!(r#"exec sh -c 'eval "$(printf %b "$1")"' sh '{script}'"#)
}

/// One stream of a command that was started with [`after_banner`]. If the command has never started, the stream has the
/// last bytes that were printed instead, because `ssh` says there why the login has failed.
pub(crate) struct WithoutBanner<R> {
    pipe: R,
    /// What was read together with the end of the banner; `None` before the first read.
    read_ahead: Option<Cursor<Vec<u8>>>,
}

impl<R: Read> WithoutBanner<R> {
    pub(crate) fn of(pipe: R) -> Self {
        Self { pipe, read_ahead: None }
    }
}

impl<R: Read> Read for WithoutBanner<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let Self { pipe, read_ahead } = self;
        match read_ahead.get_or_insert_with(|| Cursor::new(skip_banner(pipe))).read(buffer)? {
            0 => pipe.read(buffer),
            length => Ok(length),
        }
    }
}

/// Reads until the banner has ended, and returns the bytes that were read beyond it.
fn skip_banner(pipe: &mut impl Read) -> Vec<u8> {
    let (mut received, mut part) = (Vec::new(), vec![0; 64 << 10]);
    while let Ok(length @ 1..) = pipe.read(&mut part) {
        received.extend_from_slice(part.get(..length).unwrap_or_default());
        if remove_banner(&mut received) {
            break;
        }
    }
    received
}

/// Removes the banner from what a stream has had so far, and returns whether it has ended. If not, its last bytes stay.
pub(super) fn remove_banner(received: &mut Vec<u8>) -> bool {
    let end = format!("{END_OF_BANNER}\n").into_bytes();
    let position = received.windows(end.len()).position(|window| window == end);
    received.drain(..position.map_or(received.len().saturating_sub(KEPT_BYTES), |it| it + end.len()));
    position.is_some()
}

#[cfg(test)]
mod tests {
    use host::ShellWord;

    use super::*;
    use crate::connection::session::tests::shell;

    #[test]
    fn words_arrive_as_they_are_in_a_line_that_all_shells_read_alike() {
        let words =
            ["it's", "a\\", "\\\\'", "!!", "x\ny\n", "$HOME `id`", "\"", "%s", "ä", "", "\\0041", "\\c"];
        let command = format!("printf '%s|' {}", ShellWord::line(words));
        let line = after_banner(&command);
        assert!(!line.contains(['!', '\n']) && line.matches('\'').count() == 4, "{line}");
        assert_eq!(line.matches('\\').count(), line.matches("\\0").count(), "{line}");
        let printed = shell(&command).wait_with_output().unwrap().stdout;
        assert_eq!(own_output(&printed, b""), (words.join("|") + "|").into_bytes());
    }

    /// Returns what is left of a stream that arrives in these two pieces.
    fn own_output(first: &[u8], second: &[u8]) -> Vec<u8> {
        let mut own = Vec::new();
        WithoutBanner::of(first.chain(second)).read_to_end(&mut own).unwrap();
        own
    }

    #[test]
    fn a_banner_may_be_anything_and_the_output_stays_as_it_is() {
        let own = b"\x00\xff\r\nend-of-banner\n\x16\x03";
        let (long, quoting) = (vec![b'x'; 1 << 20], after_banner("true"));
        for banner in
            [&b""[..], b"Welcome\n", b"\x1b]0;title\x07\x1b[0m", b"\xfe\xff", &long, quoting.as_bytes()]
        {
            assert_eq!(own_output(banner, &[b"end-of-banner\n", &own[..]].concat()), own);
        }
    }

    #[test]
    fn the_end_of_a_banner_may_arrive_in_pieces() {
        let stream = b"Welcome end-of-banner\nown";
        for position in 0..stream.len() {
            let (first, second) = stream.split_at(position);
            assert_eq!(own_output(first, second), b"own", "{position}");
        }
    }

    #[test]
    fn the_reason_for_a_failed_login_is_kept() {
        assert_eq!(own_output(b"Permission ", b"denied\n"), b"Permission denied\n");
        assert_eq!(own_output(&vec![b'x'; 3 * KEPT_BYTES], b"").len(), KEPT_BYTES);
    }
}
