//! A user's program as a target. It is called with `put NAME FILE`, `get NAME FILE`, `delete NAME`, or `list`, for which it
//! prints a line `SIZE NAME` for each file.

use std::path::{Path, PathBuf};
use std::time::Duration;

use host::Host;

use crate::environment::{Environment, absolute};
use crate::{Object, PATIENCE, StorageError, transfer_limit};

pub(crate) struct Program {
    pub path: PathBuf,
    pub environment: Environment,
}

impl Program {
    pub fn list(&self, host: &dyn Host, limit: Duration) -> Result<Vec<Object>, StorageError> {
        let printed = self.run(host, &["list".into()], limit)?;
        let mut objects = Vec::new();
        for (number, line) in (1..).zip(printed.lines().map(str::trim)).filter(|(_, line)| !line.is_empty()) {
            let entry = line
                .split_once(char::is_whitespace)
                .and_then(|(size, name)| Some((size.parse().ok()?, name)));
            let (size, name) = entry.ok_or_else(|| StorageError::Answer {
                place: self.path.display().to_string(),
                reason: format!("line {number} of `list` is not a size in bytes and a name"),
            })?;
            objects.extend(Object::at(name.trim_start().trim_start_matches("./"), size));
        }
        Ok(objects)
    }

    pub fn transfer(
        &self,
        host: &dyn Host,
        verb: &str,
        object: &Object,
        file: &Path,
    ) -> Result<(), StorageError> {
        self.run(host, &[verb.into(), object.path(), absolute(file)?], transfer_limit(object.size)).map(drop)
    }

    pub fn delete(&self, host: &dyn Host, object: &Object) -> Result<(), StorageError> {
        self.run(host, &["delete".into(), object.path()], PATIENCE).map(drop)
    }

    fn run(&self, host: &dyn Host, arguments: &[String], limit: Duration) -> Result<String, StorageError> {
        Ok(self.environment.run(host, &self.path.to_string_lossy(), arguments, &[], limit)?)
    }
}
