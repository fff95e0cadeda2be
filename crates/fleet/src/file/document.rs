//! Decodes a user's file and reads the single YAML document in it.

use std::fmt::Display;
use std::path::Path;

use host::diagnostic::Fault;
use host::{Observe, TEXT_LIMIT};
use kubeadm::config::user_file;
pub use kubeadm::config::user_file::place;
use yaml::{Document, Value};

use crate::FleetError;

/// Reads the text of a file. Returns `None` if it does not exist.
pub fn load(host: &dyn Observe, path: &Path) -> Result<Option<String>, FleetError> {
    let content = host.read_at_most(path, TEXT_LIMIT).map_err(FleetError::Host)?;
    let text = content.map(|content| user_file::text(path, &content)).transpose();
    text.map_err(|fault| FleetError::File { path: path.into(), faults: vec![fault] })
}

/// Returns the error for a file with one fault.
pub fn refused(path: &Path, place: impl Display, message: impl Into<String>) -> FleetError {
    FleetError::File { path: path.into(), faults: vec![Fault::at(place, message)] }
}

/// Parses a file, and returns its YAML documents that are not empty.
pub fn read_all(path: &Path, text: &str) -> Result<impl Iterator<Item = Document> + use<>, FleetError> {
    let documents = yaml::parse_documents(text).map_err(|e| {
        let message = e.to_string();
        let Some(span) = e.span() else { return refused(path, path.display(), message) };
        let begin = format!("{span}: ");
        refused(path, place(path, span), message.strip_prefix(&begin).unwrap_or(&message))
    })?;
    Ok(documents.into_iter().filter(|document| document.root.value != Value::Null))
}

/// Parses a file with exactly one YAML document. A second document is an error, because it would otherwise be ignored.
pub(crate) fn read(path: &Path, text: &str) -> Result<Document, FleetError> {
    let mut documents = read_all(path, text)?;
    let first = documents.next().ok_or_else(|| refused(path, path.display(), "the file is empty"))?;
    match documents.next() {
        None => Ok(first),
        Some(second) => {
            Err(refused(path, place(path, second.root.span), "the file may have only one document"))
        }
    }
}

#[cfg(test)]
mod tests {
    use host::Explain;
    use kubeadm::testbed::fake_host::FakeHost;

    use super::*;

    #[test]
    fn text_is_read_as_it_was_saved_or_refused() {
        let read =
            |content: &[u8]| load(FakeHost::ready().file("/c", content), Path::new("/c")).map(Option::unwrap);
        assert_eq!(read(b"\xef\xbb\xbfa: b\r\n").unwrap(), "a: b\r\n");
        assert_eq!(read(b"a: b\rc: d\r").unwrap(), "a: b\nc: d\n");
        let faults = read(b"a: b\nc: Z\xfcrich\n").unwrap_err().faults();
        assert_eq!(faults[0].place.as_deref(), Some("/c:2"));
    }
}
