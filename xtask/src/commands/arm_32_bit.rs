//! `cargo xtask campaign arm-32-bit`: runs unit tests under qemu, on the Kubernetes architecture that differs most from this one.

use std::process::{Command, ExitCode};

use dev::components::{Package, ensure_packages};

use super::build::{Target, variables_of_c};
use crate::arguments::{Arguments, Flag};
use crate::error::Error;
use crate::progress::Progress;

pub const FLAGS: &[Flag] = &[];

/// A 32-bit architecture.
const PROCESSOR: &str = "arm";
const EMULATOR: &[Package] = &[
    Package { name: "libc6-armhf-cross", file: "/usr/arm-linux-gnueabihf/lib/libc.so.6" },
    Package { name: "qemu-user-static", file: "qemu-arm-static" },
];
const RUNNER: &str = "qemu-arm-static -L /usr/arm-linux-gnueabihf";
/// The packages that make no system calls themselves, and those that build operations from them.
const PACKAGES: [&str; 10] = [
    "bundle",
    "cluster",
    "hard-way",
    "kubeadm",
    "lifecycle",
    "pki",
    "selfhosting",
    "simulated-nodes",
    "yaml",
    "zones",
];
/// The tests that cannot pass under QEMU.
const NOT_EMULATED: [&str; 2] = [
    // QEMU turns `vfork` into `fork`, so the parent of a missing program learns only of the status 127.
    "plugins_that_fail_are_named_without_what_they_know",
    // Its limit is for a real processor.
    "the_time_to_read_grows_with_the_size_only",
];

pub fn run(_: Arguments) -> Result<ExitCode, Error> {
    let target = Target::find(PROCESSOR).ok_or(Error::NoLibrary { triple: PROCESSOR })?;
    target.require_library()?;
    ensure_packages(EMULATOR, &mut &Progress::begin())?;
    let cargo = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    let mut test = Command::new(cargo);
    test.args(["test", "--locked", "--no-fail-fast", "--lib", "--target", target.triple])
        .args(PACKAGES.iter().flat_map(|package| ["--package", package]))
        .arg("--")
        .args(NOT_EMULATED.iter().flat_map(|name| ["--skip", name]))
        .envs(variables_of_c(target)?)
        .env(format!("CARGO_TARGET_{}_RUNNER", target.triple.replace('-', "_").to_uppercase()), RUNNER);
    let command = format!("cargo test --target {}", target.triple);
    let status = test.status().map_err(|source| Error::Build { command: command.clone(), source })?;
    if status.success() { Ok(ExitCode::SUCCESS) } else { Err(Error::BuildFailed { command }) }
}
