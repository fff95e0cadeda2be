//! Shell quoting, for scripts and for commands that users copy.

use std::fmt;
use std::path::Path;

/// Arbitrary text, quoted so that a shell reads it as one word.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShellWord(String);

impl ShellWord {
    /// Quotes the text only if necessary, because people read some of these commands.
    pub fn new(text: &str) -> Self {
        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_./:,@=".contains(&byte);
        if !text.is_empty() && text.bytes().all(is_plain) {
            return Self(text.to_owned());
        }
        Self(format!("'{}'", text.replace('\'', r"'\''")))
    }

    /// Quotes a path.
    pub fn of(path: &Path) -> Self {
        Self::new(&path.to_string_lossy())
    }

    /// Quotes each word and joins them with spaces.
    pub fn line<'a>(words: impl IntoIterator<Item = &'a str>) -> String {
        words.into_iter().map(|word| Self::new(word).0).collect::<Vec<_>>().join(" ")
    }
}

impl fmt::Display for ShellWord {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_word_stays_a_word() {
        let check = |text: &str, expected: &str| assert_eq!(ShellWord::new(text).to_string(), expected);
        check("/etc/kubernetes/admin.conf", "/etc/kubernetes/admin.conf");
        check("--output=json", "--output=json");
        check("/root/my clusters", "'/root/my clusters'");
        check("it's $(x)", r"'it'\''s $(x)'");
        check("", "''");
        assert_eq!(ShellWord::line(["init", "-o", "json", "a b", ""]), "init -o json 'a b' ''");
    }
}
