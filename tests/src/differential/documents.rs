//! Turns the outcome of a sandbox run into texts that can be compared.

use std::collections::BTreeMap;
use std::fmt::Write;

use super::compare::Documents;
use super::meaning::Reader;
use crate::sandbox::{Entry, EntryKind, Outcome};

/// The name of the text that lists all files.
pub const FILES: &str = "files";

/// Whether the validity of a certificate is described relative to the time at which its file was written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Periods {
    /// It is, because the same run created and wrote the certificates.
    SinceWritten,
    /// The validity is described without the file's time.
    Alone,
}

/// Returns the outcome of a sandbox run as texts: the output of the commands, a list of files, and the contents of the files
/// that the commands wrote.
pub fn documents(outcome: &Outcome, reader: &Reader) -> Documents {
    let mut documents = file_documents(&outcome.entries, reader, Periods::SinceWritten);
    for execution in &outcome.executions {
        let mut add = |stream: &str, text: &str| {
            documents.insert(format!("{} ({stream})", execution.command), reader.read(text, None));
        };
        add("status", &format!("{}\n", execution.status));
        add("stdout", &execution.stdout);
        add("stderr", &execution.stderr);
    }
    documents
}

/// A list of files, and the contents of those that were written.
pub fn file_documents(entries: &[Entry], reader: &Reader, periods: Periods) -> Documents {
    let mut documents = BTreeMap::new();
    let mut list = String::new();
    for entry in entries {
        let what = match &entry.kind {
            EntryKind::File(_) => "file".to_owned(),
            EntryKind::Directory => "directory".to_owned(),
            EntryKind::Link(target) => format!("link to {target}"),
            EntryKind::Removed => "removed".to_owned(),
            EntryKind::Other => "something else".to_owned(),
        };
        // Writing to a string can't fail.
        let (user, group) = entry.owner;
        let _ = writeln!(list, "{} {what} {:04o} {user}:{group}", entry.path, entry.mode);
    }
    documents.insert(FILES.to_owned(), list);
    for entry in entries.iter().filter(|entry| entry.written) {
        if let EntryKind::File(text) = &entry.kind {
            let written = (periods == Periods::SinceWritten).then_some(entry.modified);
            documents.insert(entry.path.clone(), reader.read(text, written));
        }
    }
    documents
}
