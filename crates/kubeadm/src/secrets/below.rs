//! Tracks secrets that continue over several lines: PEM keys, YAML blocks, and multi-line commands.

use super::line::{COMMANDS, FLAGS, QUOTES};
use super::names::is_telling;

/// A secret that continues in the next line.
pub(super) enum Open<'t> {
    /// A PEM block, up to its `END` line.
    Key,
    /// The value of a YAML key at this indentation: all deeper lines, and list items at the same indentation.
    Block(usize),
    /// The next line, and more as long as each ends with a backslash.
    Line,
    /// A here-document, up to this delimiter.
    Document(&'t str),
}

impl<'t> Open<'t> {
    /// The multi-line secret that a line starts, if any.
    pub fn begun_by(line: &'t str) -> Option<Self> {
        if line.contains("-----BEGIN ") {
            return (!line.contains("-----END ")).then_some(Self::Key);
        }
        if goes_on(line) || is_flag(line) {
            return Some(Self::Line);
        }
        let block = || begins_block(line).then(|| Self::Block(depth(line)));
        document(line).map(Self::Document).or_else(block)
    }

    /// Returns whether the line belongs to the secret, and what is still open after it.
    pub fn next(self, line: &'t str) -> (bool, Option<Self>) {
        let found = line.trim();
        match self {
            Self::Key => (true, (!line.contains("-----END ")).then_some(self)),
            Self::Line => (true, goes_on(line).then_some(self)),
            Self::Document(end) => (true, (found != end).then_some(self)),
            Self::Block(name) => {
                let depth = depth(line);
                let is_below = depth > name || (depth == name && found.starts_with("- "));
                if found.is_empty() || is_below { (true, Some(self)) } else { (false, Self::begun_by(line)) }
            }
        }
    }
}

/// The indentation of a line.
pub(super) fn depth(line: &str) -> usize {
    line.len() - line.trim_start().len()
}

fn goes_on(line: &str) -> bool {
    line.trim_end().ends_with('\\')
}

/// Whether the line is a lone flag such as `- --password` or `"--password",`, so that the next item is its value.
fn is_flag(line: &str) -> bool {
    let word = line.trim().trim_start_matches("- ").trim_end_matches(',').trim_matches(QUOTES);
    let is_alone = word.starts_with('-') && !word.contains([' ', '=', ':']);
    is_alone && (FLAGS.contains(&word) || is_telling(word))
}

/// Whether the line starts a secret block, such as `passwords:`, `token: |` or `command:`.
fn begins_block(line: &str) -> bool {
    let line = line.trim().trim_start_matches("- ");
    line.split_once(':').is_some_and(|(name, rest)| {
        let (name, rest) = (name.trim_matches(QUOTES), rest.trim());
        (rest.is_empty() || rest.starts_with(['|', '>'])) && (is_telling(name) || COMMANDS.contains(&name))
    })
}

/// The delimiter of a here-document, as in `cat <<'EOF' >/etc/x`.
fn document(line: &str) -> Option<&str> {
    let (_, rest) = line.split_once("<<")?;
    let rest = rest.trim_start_matches('-').trim_start().trim_start_matches(['"', '\'', '\\']);
    let end = rest.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_').next()?;
    end.starts_with(|letter: char| letter.is_ascii_alphabetic()).then_some(end)
}

#[cfg(test)]
mod tests {
    use crate::secrets::text;

    #[test]
    fn what_follows_is_shown_again() {
        for lines in [
            "-----BEGIN PRIVATE KEY-----\nhunter2\n-----END PRIVATE KEY-----",
            "login \\\nhunter2 \\\nhunter2",
            "cat <<EOF\nhunter2\n\nhunter2\nEOF",
            "  command:\n  - hunter2\n    hunter2",
            "- --password\n- hunter2",
        ] {
            let shown = text(&format!("before\n{lines}\n  after"));
            assert!(!shown.contains("hunter2"), "{shown}");
            assert!(shown.starts_with("before\n") && shown.ends_with("\n  after"), "{shown}");
        }
    }
}
