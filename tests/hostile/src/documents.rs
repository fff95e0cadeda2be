//! YAML, the format of all other Kubernetes documents.

use serde_json::Value;

/// Parses a text as one document and as a multi-document file, and checks that the results survive a round trip.
pub fn check(input: &[u8]) {
    let Ok(text) = std::str::from_utf8(input) else { return };
    let lines = text.split(['\n', '\r']).count();
    match yaml::parse_documents(text) {
        Ok(documents) => {
            for document in documents {
                assert!(document.root.span.line <= lines + 1, "{:?} of {lines} lines", document.root.span);
                assert_reads_back(&document.root.to_json());
            }
        }
        Err(error) => {
            let _ = (error.to_string(), error.go_text());
            assert!(error.span().is_none_or(|span| span.line <= lines + 1), "{error} of {lines} lines");
        }
    }
    if let Err(error) = yaml::parse(text) {
        let _ = (error.to_string(), error.go_text());
    }
}

/// Panics if a value changes when it is written and read back.
pub(crate) fn assert_reads_back(value: &Value) {
    let text = yaml::to_string(value);
    if !is_written_to_be_read(value) {
        return;
    }
    match yaml::parse(&text) {
        Ok(document) => assert_eq!(&document.root.to_json(), value, "written as {text:?}"),
        Err(error) => panic!("{value} is written as {text:?}: {error}"),
    }
}

/// The line breaks of YAML 1.1 other than CR and LF, and the byte order mark.
pub const READ_OTHERWISE: [char; 4] = ['\u{85}', '\u{2028}', '\u{2029}', '\u{feff}'];

/// Whether a value can survive a round trip. Some strings are written byte for byte as kubeadm writes them,
/// and kubeadm reads them back differently too.
fn is_written_to_be_read(value: &Value) -> bool {
    let is_plain = |text: &str| text != "<<" && !text.contains(READ_OTHERWISE);
    match value {
        Value::String(text) => is_plain(text),
        Value::Array(items) => items.iter().all(is_written_to_be_read),
        Value::Object(fields) => {
            fields.iter().all(|(name, value)| is_plain(name) && is_written_to_be_read(value))
        }
        _ => true,
    }
}
