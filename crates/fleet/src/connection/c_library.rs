//! Explains why a program that is not static does not start on a host: it needs the C library that it was built with.

use std::fmt;

/// Prints `glibc 2.31`, or `other` for another C library. Without `getconf`, it prints nothing.
pub(super) const QUESTION: &str =
    "if command -v getconf >/dev/null; then getconf GNU_LIBC_VERSION 2>/dev/null || echo other; fi";
pub(super) const HELP: &str = "use the static program, which runs on every distribution: `cargo xtask packages` builds it. \
    Or build Kubewright on the oldest of your hosts";
/// The names of the symbol versions that a program needs lie this close to its beginning, before its code.
const HEADER_BYTES: usize = 256 << 10;

/// A release of the GNU C library.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Glibc(u32, u32);

impl Glibc {
    fn parse(text: &str) -> Option<Self> {
        let mut numbers = text.split('.').map(str::parse);
        Some(Self(numbers.next()?.ok()?, numbers.next()?.ok()?))
    }

    /// The newest release that a program names in its table of strings. A static program names none.
    fn needed_by(program: &[u8]) -> Option<Self> {
        let strings = program.get(..HEADER_BYTES).unwrap_or(program).split(|byte| *byte == 0);
        strings.filter_map(|it| Self::parse(str::from_utf8(it.strip_prefix(b"GLIBC_")?).ok()?)).max()
    }
}

impl fmt::Display for Glibc {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "glibc {}.{}", self.0, self.1)
    }
}

/// Why `program` cannot run on a host that gave this answer to [`QUESTION`], if its C library is the reason.
pub(super) fn mismatch(program: &[u8], answer: &str) -> Option<String> {
    let needed = Glibc::needed_by(program)?;
    let present = match answer.trim() {
        "other" => "not glibc".to_owned(),
        answer => Glibc::parse(answer.strip_prefix("glibc ")?).filter(|it| *it < needed)?.to_string(),
    };
    Some(format!("its C library is {present}, and this build of Kubewright needs {needed} or later"))
}

#[cfg(test)]
mod tests {
    use super::*;

    const PROGRAM: &[u8] = b"\x7fELF\0libc.so.6\0GLIBC_2.2.5\0GLIBC_2.34\0GLIBC_2.9\0GLIBC_ABI_DT_RELR\0";

    #[test]
    fn only_an_older_or_another_library_is_blamed() {
        let reason = |present| {
            format!("its C library is {present}, and this build of Kubewright needs glibc 2.34 or later")
        };
        assert_eq!(mismatch(PROGRAM, "glibc 2.31\n"), Some(reason("glibc 2.31")));
        assert_eq!(mismatch(PROGRAM, "glibc 2.4\n"), Some(reason("glibc 2.4")));
        assert_eq!(mismatch(PROGRAM, "other\n"), Some(reason("not glibc")));
        for answer in ["glibc 2.34\n", "glibc 2.41.9000\n", ""] {
            assert_eq!(mismatch(PROGRAM, answer), None, "{answer}");
        }
        assert_eq!(mismatch(b"\x7fELF\0static\0", "glibc 2.17\n"), None);
    }
}
