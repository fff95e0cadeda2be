//! The Helm chart of an entry, and its values.

use std::path::Path;

use host::diagnostic::Fault;
use host::{Observe, Secret};
use serde::Deserialize;
use serde_json::Value;
use sha2::{Digest, Sha256};

use super::source::{files_below, hexadecimal, unreadable};
use crate::file::described::Described;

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
        self.values = Secret::new(super::values::render(&values));
        self.inputs = Secret::new(format!("{identity} {values}"));
        Ok(())
    }
}
