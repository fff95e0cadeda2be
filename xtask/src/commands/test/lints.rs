//! rustfmt and clippy, on all code.

use std::process::Command;

use super::report::{Outcome, Report};
use crate::error::Error;

/// Each lint with its arguments for cargo, the fastest first.
const LINTS: [(&str, &str); 2] = [
    ("rustfmt", "fmt --all --check"),
    ("clippy", "clippy --workspace --all-targets --locked -- --deny warnings"),
];

/// Runs the lints, up to the first that fails.
pub fn run(report: &mut Report) -> Result<(), Error> {
    let cargo = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    for (name, arguments) in LINTS {
        let (name, command) = (format!("lint:{name}"), format!("cargo {arguments}"));
        let status = Command::new(&cargo).args(arguments.split(' ')).status();
        if !status.map_err(|source| Error::Build { command: command.clone(), source })?.success() {
            report.add(name, Outcome::of(Err(Error::BuildFailed { command })));
            break;
        }
        report.add(name, Outcome::Passed);
    }
    Ok(())
}
