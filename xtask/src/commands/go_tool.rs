//! Go programs that xtask needs. Each is compiled from its published module on first use.

use std::path::PathBuf;
use std::process::Command;

use lab::components::default_cache_dir;
use serde_json::Value;

use super::packages::answer;
use crate::error::Error;

/// A program in a Go module.
pub struct GoTool {
    pub name: &'static str,
    pub module: &'static str,
    pub version: &'static str,
    /// The program's package directory in the module.
    pub folder: &'static str,
}

impl GoTool {
    /// Returns the program's path, and compiles it if it is missing.
    pub fn ensure(&self) -> Result<PathBuf, Error> {
        self.ensure_with(&[])
    }

    /// Like [`Self::ensure`], with further flags for `go build`.
    pub fn ensure_with(&self, flags: &[&str]) -> Result<PathBuf, Error> {
        let Self { name, module, version, folder } = self;
        let program = default_cache_dir().join("tools").join(format!("{name}-{version}")).join(name);
        if program.exists() {
            return Ok(program);
        }
        eprintln!("{name} {version} is missing; Go compiles it (some minutes)");
        // Build inside the module: its `replace` directives apply only if it is the main module.
        let mut build = Command::new("go");
        build
            .current_dir(download(module, version)?)
            .env("CGO_ENABLED", "0")
            .arg("build")
            .args(flags)
            .arg("-o");
        answer(build.arg(&program).arg(folder))?;
        Ok(program)
    }
}

/// Returns the directory of a module. Go verifies the download against the public checksum database.
pub fn download(module: &str, version: &str) -> Result<String, Error> {
    let told = answer(Command::new("go").args(["mod", "download", "-json", &format!("{module}@{version}")]))?;
    Ok(serde_json::from_str::<Value>(&told).unwrap_or_default()["Dir"]
        .as_str()
        .unwrap_or_default()
        .to_owned())
}
