//! Formats an error with its causes.

use std::error::Error;

/// The causes of an error, outermost first.
fn causes<'a>(error: &'a dyn Error) -> impl Iterator<Item = &'a (dyn Error + 'static)> {
    std::iter::successors(error.source(), |&cause| cause.source())
}

/// An error and its causes on one line, joined by colons.
pub fn in_a_line(error: &dyn Error) -> String {
    causes(error).fold(error.to_string(), |line, cause| format!("{line}: {cause}"))
}

/// An error and its causes, one per line.
pub fn in_lines(error: &dyn Error) -> String {
    causes(error).fold(format!("error: {error}"), |lines, cause| format!("{lines}\n  cause: {cause}"))
}

#[cfg(test)]
mod tests {
    use std::io;

    use super::*;

    #[derive(Debug, thiserror::Error)]
    #[error("outer")]
    struct Outer(#[source] io::Error);

    #[test]
    fn causes_follow_their_error() {
        let error = Outer(io::Error::other("inner"));
        assert_eq!(in_a_line(&error), "outer: inner");
        assert_eq!(in_lines(&error), "error: outer\n  cause: inner");
        assert_eq!(in_a_line(&io::Error::other("alone")), "alone");
    }
}
