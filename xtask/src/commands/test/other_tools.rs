//! Runs the tests that compare how manifests and values are read with the real kubectl and the real Helm.

use std::path::Path;
use std::process::Command;

use super::report::{Outcome, Report};
use super::unit;
use crate::error::Error;
use crate::fixture::Tool;

/// With `--workspace`, the build of the unit tests is used again.
const ARGUMENTS: [&str; 7] = ["test", "--workspace", "--locked", "--lib", "--", "--ignored", MODULE];
const MODULE: &str = "file::manifests::other_tools";
const TESTS: [&str; 2] = ["objects_are_read_as_kubectl_reads_them", "values_are_read_as_helm_reads_them"];

/// Runs the tests, which `cargo test` alone ignores. A test that has not run has failed.
pub fn run(kubectl: &Path, report: &mut Report) -> Result<(), Error> {
    let cargo = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    let output = Command::new(cargo)
        .args(ARGUMENTS)
        .env("KUBEWRIGHT_TEST_KUBECTL", kubectl)
        .env("KUBEWRIGHT_TEST_HELM", Tool::Helm.ensure()?)
        .output()
        .map_err(|source| Error::Build { command: format!("cargo {}", ARGUMENTS.join(" ")), source })?;
    let printed = String::from_utf8_lossy(&output.stdout);
    if !output.status.success() {
        println!("{}{printed}", String::from_utf8_lossy(&output.stderr));
    }
    for test in TESTS {
        let name = format!("{MODULE}::{test}");
        let outcome = match printed.lines().filter_map(unit::result).find(|(found, _)| *found == name) {
            Some((_, true)) => Outcome::Passed,
            Some((_, false)) => Outcome::Failed("see above".into()),
            None => Outcome::Failed("it has not run".into()),
        };
        report.add(format!("differential:other-tools/{test}"), outcome);
    }
    Ok(())
}
