//! Looks up which versions of a Go module are published.

use std::path::PathBuf;
use std::process::Command;

use serde_json::Value;

use super::{Go, GoError, toolchain};
use crate::components::ComponentsError;
use crate::components::workspace::{CommandError, answer};

/// A version that is not published, although other patch releases of its minor version are.
#[derive(Debug, thiserror::Error)]
#[error("{module} {version} is not published; the newest release of {minor} is {newest}")]
pub struct Unpublished {
    pub module: String,
    pub version: String,
    /// `v1.37`.
    pub minor: String,
    pub newest: String,
    /// Go's error.
    pub source: CommandError,
}

/// A downloaded version of a module.
#[derive(Debug)]
pub struct Module {
    /// Its source text.
    pub directory: PathBuf,
    /// Its checksum, which Go has verified.
    pub sum: String,
    /// The day on which it was tagged: `2026-08-26`.
    pub published: String,
}

impl Go {
    /// Downloads a version of a module, unless Go has it.
    pub fn download(&self, module: &str, version: &str) -> Result<Module, ComponentsError> {
        let said = self.ask(&["mod", "download", "-json"], module, version)?;
        let described: Value = serde_json::from_str(&said).unwrap_or_default();
        let missing = || GoError::NoSource { go: self.program.clone(), module: module.to_owned() };
        Ok(Module {
            directory: described["Dir"].as_str().ok_or_else(missing)?.into(),
            sum: described["Sum"].as_str().unwrap_or_default().into(),
            published: self.ask(
                &["list", "-m", "-f", r#"{{.Time.Format "2006-01-02"}}"#],
                module,
                version,
            )?,
        })
    }

    /// Checks that a version of a module is published.
    pub fn require_published(&self, module: &str, version: &str) -> Result<(), ComponentsError> {
        let Err(source) = self.resolve(module, version) else { return Ok(()) };
        let base = version.split('-').next().unwrap_or(version);
        let minor = base.rsplit_once('.').map_or(version, |(minor, _)| minor);
        match self.resolve(module, minor) {
            // The first question has failed for another reason, such as the network.
            Ok(newest) if newest == version => Ok(()),
            Ok(newest) => {
                let (module, version, minor) = (module.into(), version.into(), minor.into());
                Err(Unpublished { module, version, minor, newest, source }.into())
            }
            Err(_) => Err(source.into()),
        }
    }

    /// Resolves a version or a version prefix: `v1.37` means its newest patch release.
    pub fn resolve(&self, module: &str, version: &str) -> Result<String, CommandError> {
        self.ask(&["list", "-m", "-f", "{{.Version}}"], module, version)
    }

    fn ask(&self, question: &[&str], module: &str, version: &str) -> Result<String, CommandError> {
        let mut go = Command::new(&self.program);
        // Ignore any module around the current directory.
        go.current_dir("/").env("GOWORK", "off").envs(toolchain(module, version));
        Ok(answer(go.args(question).arg(format!("{module}@{version}")))?.trim().to_owned())
    }
}

#[cfg(test)]
mod tests {

    use super::*;
    use crate::components::test_directory::TestDirectory;

    /// Uses a script in place of `go`.
    fn refused(version: &str) -> Option<String> {
        let directory = TestDirectory::new();
        let program = directory.0.join("go");
        let script = "#!/bin/sh\ncase \"$5\" in\nm@v1.37) echo v1.37.3;;\nm@v1.37.0) echo v1.37.0;;\n\
                      *) echo no such version >&2; exit 1;;\nesac\n";
        stand_in::write(&program, script).expect("a script");
        let go = Go {
            program,
            version: "".into(),
            flags: "".into(),
            system: "".into(),
            architecture: "".into(),
            c_compiler: "",
            c_libraries: None,
        };
        go.require_published("m", version).err().map(|error| error.to_string())
    }

    #[test]
    fn a_version_that_nobody_has_published_is_refused_with_the_newest() {
        assert_eq!(refused("v1.37.0"), None);
        assert_eq!(refused("v1.37.3"), None);
        let newest = "m v1.37.9 is not published; the newest release of v1.37 is v1.37.3";
        assert_eq!(refused("v1.37.9").as_deref(), Some(newest));
        // If Go finds no version at all, its own message is the reason.
        assert!(refused("v1.99.0").is_some_and(|error| error.contains("no such version")));
    }
}
