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

#[cfg(test)]
mod tests {
    #![allow(clippy::disallowed_methods, reason = "tests prepare and inspect real files")]

    use std::fs;

    use host::local::LocalHost;

    use super::*;
    use crate::{Access, Address, Target};

    /// Runs `work` with a script as the target, and with a file that holds `1234`.
    fn against<T>(script: &str, work: impl AsyncFnOnce(&Target<'_>, &Object, &Path) -> T) -> T {
        let directory = tempfile::tempdir().unwrap();
        let (program, file) = (directory.path().join("program"), directory.path().join("file"));
        stand_in::write(&program, &format!("#!/bin/sh\n{script}\n")).unwrap();
        fs::write(&file, "1234").unwrap();
        let (host, proxies) =
            (LocalHost::new(None), [("https_proxy".into(), "http://me:hunter2@proxy".into())]);
        let access = Access { variables: &proxies, is_unattended: true, ..Access::default() };
        let target = Target::open(&host, &Address::Program(program), access).unwrap();
        let object = Object::at("c/a", 4).unwrap();
        let done = tokio::runtime::Builder::new_current_thread()
            .build()
            .unwrap()
            .block_on(work(&target, &object, &file));
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 2);
        done
    }

    #[test]
    fn only_a_file_with_the_same_bytes_is_held() {
        let check =
            |script| against(script, async |target, object, file| target.holds(object, file).await.ok());
        assert_eq!(check("printf 1234 >$3"), Some(true));
        for script in ["printf 1235 >$3", "printf 123 >$3", "printf 12345 >$3"] {
            assert_eq!(check(script), Some(false), "{script}");
        }
        assert_eq!((check("printf 12 >$3; exit 1"), check("true")), (None, None));
    }

    #[test]
    fn an_unattended_program_gets_the_proxies_and_nothing_of_the_login() {
        let script = "echo $PWD ${HOME:+home} ${SSH_AUTH_SOCK-none} $https_proxy >&2; exit 1";
        let error = against(script, async |target, _, _| target.list(None).await.unwrap_err().to_string());
        assert!(error.ends_with(": / home none http://me:xxxxx@proxy"), "{error}");
    }
}
