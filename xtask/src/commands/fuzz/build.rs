//! Builds the fuzz targets.

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use serde_json::Value;

use crate::error::Error;

/// The flags that report coverage and comparisons to libFuzzer. The stable compiler supports them, so neither another
/// toolchain nor `cargo fuzz` is needed.
///
/// No sanitizer is used: the parsers are safe Rust, and a sanitizer would hide how much memory they take.
const INSTRUMENTATION: &str = "-Cpasses=sancov-module -Cllvm-args=-sanitizer-coverage-level=4 \
                               -Cllvm-args=-sanitizer-coverage-inline-8bit-counters \
                               -Cllvm-args=-sanitizer-coverage-pc-table \
                               -Cllvm-args=-sanitizer-coverage-trace-compares";

/// The explicit `--target` keeps the instrumentation out of build scripts and procedural macros.
const ARGUMENTS: [&str; 9] = [
    "build",
    "--release",
    "--locked",
    "--manifest-path=fuzz/Cargo.toml",
    "--target-dir=target/fuzz",
    "--target=host-tuple",
    "--message-format=json-render-diagnostics",
    "--config",
    "profile.release.incremental=false",
];

/// Builds the targets with these names, or all; returns their programs by name.
pub fn build(names: &[String]) -> Result<BTreeMap<String, PathBuf>, Error> {
    let cargo = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    let command = || format!("cargo {}", ARGUMENTS.join(" "));
    let failed = |source: io::Error| Error::Build { command: command(), source };
    let output = Command::new(cargo)
        .args(ARGUMENTS)
        .args(if names.is_empty() { &["--examples"][..] } else { &[] })
        .args(names.iter().flat_map(|name| ["--example", name]))
        .env("RUSTFLAGS", INSTRUMENTATION)
        .stderr(Stdio::inherit())
        .output()
        .map_err(failed)?;
    if !output.status.success() {
        return Err(Error::BuildFailed { command: command() });
    }
    Ok(String::from_utf8_lossy(&output.stdout).lines().filter_map(parse_program).collect())
}

/// The program that a message of cargo names, with the name of its target.
fn parse_program(message: &str) -> Option<(String, PathBuf)> {
    let message: Value = serde_json::from_str(message).ok()?;
    let name = message.pointer("/target/name")?.as_str()?;
    Some((name.to_owned(), message.get("executable")?.as_str()?.into()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn programs_are_found_among_cargo_s_messages() {
        let message = r#"{"target":{"name":"pem"},"executable":"/t/release/pem"}"#;
        assert_eq!(parse_program(message), Some(("pem".to_owned(), "/t/release/pem".into())));
        assert_eq!(parse_program(r#"{"target":{"name":"pki"},"executable":null}"#), None);
        assert_eq!(parse_program(r#"{"reason":"build-finished","success":true}"#), None);
    }
}
