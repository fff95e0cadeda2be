//! The Helm chart of an entry, and its values.

use std::path::Path;

use host::diagnostic::Fault;
use host::{Observe, Secret};
use kubeadm::config::user_file;
use serde::Deserialize;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

use super::source::{files_below, hexadecimal, unreadable};
use crate::file::described::Described;
use crate::file::named_file::NamedFile;

/// A chart, as Helm's commands take it.
#[derive(Clone, Debug, Deserialize)]
#[serde(from = "String")]
pub struct Chart {
    written: String,
    /// The arguments that name the chart.
    pub(crate) arguments: Vec<String>,
    /// All values, as JSON.
    pub(crate) values: Secret<String>,
    /// A text that changes whenever the chart or its values do.
    pub(crate) inputs: Secret<String>,
}

impl From<String> for Chart {
    fn from(written: String) -> Self {
        Self {
            written,
            arguments: Vec::new(),
            values: Secret::new(String::new()),
            inputs: Secret::new(String::new()),
        }
    }
}

impl Described for Chart {
    fn schema() -> Value {
        String::schema()
    }
}

impl Chart {
    pub(super) fn is_url(&self) -> bool {
        self.written.contains("://")
    }

    pub(super) fn read(
        &mut self,
        beside: &Path,
        host: &dyn Observe,
        [repository, version]: [Option<&str>; 2],
        values: Value,
    ) -> Result<(), Fault> {
        let identity = if repository.is_some() || self.is_url() {
            let flags = [("repo", repository), ("version", version)];
            self.arguments =
                flags.into_iter().filter_map(|(flag, value)| Some(format!("--{flag}={}", value?))).collect();
            self.arguments.extend(["--".into(), self.written.clone()]);
            self.arguments.join(" ")
        } else {
            let path = Path::new(".").join(beside.parent().unwrap_or(Path::new(""))).join(&self.written);
            let missing = |mut fault: Fault| {
                fault.message.push_str(
                    "; a chart that is downloaded needs the field repository, or an oci:// address",
                );
                fault
            };
            let mut digest = Sha256::new();
            for file in files_below(host, &path, 0).map_err(missing)? {
                let content = host.read(&file).map_err(|e| unreadable(&file, &e))?.unwrap_or_default();
                digest.update(file.strip_prefix(&path).unwrap_or(&file).as_os_str().as_encoded_bytes());
                digest.update(Sha256::digest(content));
            }
            self.arguments = vec!["--".into(), path.display().to_string()];
            hexadecimal(&digest.finalize())
        };
        self.values = Secret::new(values.to_string());
        self.inputs = Secret::new(format!("{identity} {values}"));
        Ok(())
    }
}

/// Reads and merges files of values.
pub(super) fn read_values(
    files: &mut [NamedFile],
    beside: &Path,
    host: &dyn Observe,
) -> Result<Value, Vec<Fault>> {
    let mut values = json!({});
    for file in files {
        file.read(host, beside).map_err(|fault| vec![fault])?;
        let text = user_file::text(&file.path, file.content.expose()).map_err(|fault| vec![fault])?;
        let documents = user_file::documents(&file.path, &text).map_err(|fault| vec![fault])?;
        let duplicates = user_file::duplicates(&file.path, &documents);
        if !duplicates.is_empty() {
            return Err(duplicates);
        }
        for document in documents.iter().map(|document| document.root.to_json()) {
            if !document.is_object() {
                return Err(vec![file.fault("values must be a map".into())]);
            }
            merge(&mut values, &document);
        }
    }
    Ok(values)
}

/// Merges values as Helm does: maps key by key, and anything else as a whole.
pub(super) fn merge(values: &mut Value, later: &Value) {
    match (values, later) {
        (Value::Object(values), Value::Object(later)) => {
            later.iter().for_each(|(key, value)| merge(values.entry(key).or_insert(Value::Null), value))
        }
        (values, later) => values.clone_from(later),
    }
}
