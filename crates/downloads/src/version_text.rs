//! Checks the version of a Kubernetes program by searching the binary for its `--version` string.

use std::io::{self, Read};

use memchr::memmem::Finder;

/// The size of the search buffer.
const PART: usize = 1 << 20;

/// Whether a program contains this version string. A release cannot contain later version numbers, so an old
/// one cannot pass for a newer one.
pub(crate) fn says(mut content: impl Read, version: &str) -> io::Result<bool> {
    let (finder, mut part, mut kept) = (Finder::new(version), vec![0; PART], 0);
    loop {
        let count = content.read(part.get_mut(kept..).unwrap_or_default())?;
        let text = part.get(..kept + count).unwrap_or_default();
        let is_whole = |place: usize| match text.get(place + version.len()) {
            Some(next) => !goes_on(*next),
            None => count == 0,
        };
        if finder.find_iter(text).any(is_whole) {
            return Ok(true);
        }
        if count == 0 {
            return Ok(false);
        }
        // Keep the end of the buffer, because a match may start there.
        let end = text.len();
        kept = end.min(version.len());
        part.copy_within(end - kept..end, 0);
    }
}

/// Whether this byte after a match means that the match is part of another version, or a library version in
/// Go's module list.
fn goes_on(next: u8) -> bool {
    next.is_ascii_alphanumeric() || b".+-\t\n".contains(&next)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_program_says_its_own_version() {
        let check = |content: &[u8], expected: bool| {
            assert_eq!(
                says(content, "v1.37.1").unwrap(),
                expected,
                "{:?}",
                content.escape_ascii().to_string()
            );
        };
        check(b"...v1.37.1\0...", true);
        check(b"v1.37.1", true);
        check(b"v1.37.0\0", false);
        check(b"v1.37.10\0v1.37.1-rc.0\0", false);
        check(b"dep\tgo.opentelemetry.io/otel\tv1.37.1\th1:", false);
        check(b"", false);
        for before in PART - 8..=PART {
            let content = |after: &[u8]| [vec![b'x'; before].as_slice(), b"v1.37.1", after].concat();
            assert!(says(content(b"\0").as_slice(), "v1.37.1").unwrap(), "{before}");
            assert!(!says(content(b"2\0").as_slice(), "v1.37.1").unwrap(), "{before}");
        }
    }
}
