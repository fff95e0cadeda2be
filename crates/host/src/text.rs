//! Turns the bytes of a file into text. Files are in UTF-8, or in UTF-16 with a byte-order mark, which `>` writes in PowerShell.

use std::path::{Path, PathBuf};

use encoding_rs::UTF_8;

/// A file is not valid in its encoding.
#[derive(Debug, thiserror::Error)]
#[error("{path}:{line}: {}", Self::REASON)]
pub struct NotText {
    pub path: PathBuf,
    /// The line of the first invalid byte, counted from 1.
    pub line: usize,
}

impl NotText {
    /// The message without the place.
    pub const REASON: &str = "this line is not valid UTF-8; save the file as UTF-8";
}

/// Decodes the content of the file at `path`, and drops its byte-order mark.
pub fn decode(path: &Path, content: &[u8]) -> Result<String, NotText> {
    let (text, _, is_malformed) = UTF_8.decode(content);
    if is_malformed {
        let valid = text.chars().take_while(|character| *character != char::REPLACEMENT_CHARACTER);
        let line = 1 + valid.filter(|character| *character == '\n').count();
        return Err(NotText { path: path.into(), line });
    }
    Ok(text.into_owned())
}

/// Like [`decode`], but invalid bytes become U+FFFD. Use it only to search a file, and never write the result back.
pub fn lossy(content: &[u8]) -> String {
    UTF_8.decode(content).0.into_owned()
}

/// Whether bytes were replaced in a text, as in the copy of a file in a JSON note. Such a copy must not be written back.
pub fn has_lost_bytes(text: &str) -> bool {
    text.contains(char::REPLACEMENT_CHARACTER)
}

/// Edits a file of the system, which has no encoding. Bytes that are not UTF-8, as in a comment in Latin-1, stay as they are,
/// and `edit` gets each part between them.
pub fn edit(content: &[u8], edit: impl Fn(&str) -> String) -> Vec<u8> {
    content.utf8_chunks().flat_map(|part| [edit(part.valid()).as_bytes(), part.invalid()].concat()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_byte_order_mark_names_the_encoding_and_is_dropped() {
        let text = "kind: \u{1f40b}\r\n";
        let units = || std::iter::once(0xfeff).chain(text.encode_utf16());
        let files: [Vec<u8>; 4] = [
            text.into(),
            format!("\u{feff}{text}").into(),
            units().flat_map(u16::to_le_bytes).collect(),
            units().flat_map(u16::to_be_bytes).collect(),
        ];
        for content in files {
            assert_eq!(decode(Path::new("f"), &content).unwrap(), text);
            assert_eq!(lossy(&content), text);
        }
    }

    #[test]
    fn invalid_text_is_refused_with_its_place() {
        let refusal = |content: &[u8]| decode(Path::new("f"), content).unwrap_err();
        assert_eq!(
            refusal(b"a: b\r\nc: Z\xfcrich\n").to_string(),
            "f:2: this line is not valid UTF-8; save the file as UTF-8"
        );
        let (half_a_unit, lone_surrogate) = (b"\xff\xfe\n\0b", b"\xff\xfe\0\xd8");
        assert_eq!((refusal(half_a_unit).line, refusal(lone_surrogate).line), (2, 1));
    }

    #[test]
    fn an_edit_keeps_letters_of_other_encodings() {
        assert_eq!(edit(b"a\n# Z\xfcrich\na\n", |part| part.replace('a', "b")), b"b\n# Z\xfcrich\nb\n");
    }
}
