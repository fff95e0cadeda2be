//! Builds the programs of this repository.

mod c_compiler;
mod target;

use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

pub use c_compiler::variables as variables_of_c;
pub use target::{MAC, TARGETS, Target, WINDOWS};

use super::BUILD;
use super::packages::Commit;
use crate::arguments::Arguments;
use crate::documents::in_tree;
use crate::error::Error;

const PROGRAM: &str = "kubewright";
/// Benchmarks and campaigns use the profile of the packages, so that they measure the program that is shipped.
const PROFILE: &str = "--profile=dist";
/// What the program is built from.
const SOURCES: [&str; 5] = ["crates", "Cargo.toml", "Cargo.lock", ".cargo", "rust-toolchain.toml"];

/// Whether the checkout has the same sources of the program as this commit.
pub fn has_sources_of(commit: &str) -> bool {
    let mut git = Command::new("git");
    git.current_dir(in_tree(".")).args(["diff", "--quiet", commit, "--"]).args(SOURCES);
    git.output().is_ok_and(|output| output.status.success())
}

/// Whether a build has the feature `failpoints`: only then does it refuse a malformed point.
pub fn has_failpoints(program: &Path) -> bool {
    let variables = [("KUBEWRIGHT_TRACE", "/dev/null"), ("KUBEWRIGHT_KILL", "nowhere")];
    let output = Command::new(program).arg("version").envs(variables).output();
    output.is_ok_and(|output| !output.status.success())
}

/// The program that `--program` names, or else a new build of this repository.
pub fn chosen(arguments: &Arguments) -> Result<PathBuf, Error> {
    chosen_with(arguments, &[])
}

/// Like [`chosen`], but a new build has these features.
pub fn chosen_with(arguments: &Arguments, features: &[&str]) -> Result<PathBuf, Error> {
    arguments.text(BUILD.name).map_or_else(|| for_this_machine(features), |path| Ok(path.into()))
}

/// Builds the optimized program for this machine, optionally with features that are only for tests.
pub fn for_this_machine(features: &[&str]) -> Result<PathBuf, Error> {
    let target = Target::of_this_machine();
    let target = target.ok_or(Error::NoLibrary { triple: std::env::consts::ARCH })?;
    optimized(target, features, &[])
}

/// Builds the optimized program for Windows, optionally with features that are only for tests.
pub fn for_windows(features: &[&str]) -> Result<PathBuf, Error> {
    optimized(&WINDOWS, features, &[])
}

/// Builds the program for a release, with its commit embedded.
pub fn released(target: &Target, commit: &Commit) -> Result<PathBuf, Error> {
    optimized(target, &[], &commit.variables())
}

fn optimized(target: &Target, features: &[&str], variables: &[(String, String)]) -> Result<PathBuf, Error> {
    target.require_library()?;
    let features = features.join(",");
    let arguments =
        [PROFILE, "--locked", "--package", PROGRAM, "--target", target.triple, "--features", &features];
    let variables: Vec<_> = variables.iter().cloned().chain(variables_of_c(target)?).collect();
    // Panic messages contain source paths. Remap them, so that they are the same on every build machine.
    let names =
        format!("target.{}.rustflags=[\"--remap-path-prefix={}=\"]", target.triple, sources().display());
    build(&[&arguments[..], &["--config", &names]].concat(), &variables, PROGRAM)
}

/// Where cargo keeps the sources of other packages.
fn sources() -> PathBuf {
    let home = std::env::var_os("CARGO_HOME").map(PathBuf::from);
    let home = home.or_else(|| Some(PathBuf::from(std::env::var_os("HOME")?).join(".cargo")));
    home.unwrap_or_default().join("registry/src/")
}

/// Builds the program without optimization, in a third of the time.
pub fn unoptimized() -> Result<PathBuf, Error> {
    build(&["--locked", "--package", PROGRAM], &[], PROGRAM)
}

/// Builds a helper program of xtask. Its speed does not matter, so it reuses the build of the unit tests: the packages with
/// the features of the whole workspace.
pub fn tool(name: &str) -> Result<PathBuf, Error> {
    build(&["--locked", "--workspace", "--example", name], &[], name)
}

/// The program that `--program` names, or else the unoptimized one that was built for the unit tests.
pub fn chosen_for_tests(arguments: &Arguments) -> Result<PathBuf, Error> {
    // Naming an example turns on the features that the tests' build has.
    let built =
        || build(&["--locked", "--workspace", "--bin", PROGRAM, "--example", "acceptance"], &[], PROGRAM);
    arguments.text(BUILD.name).map_or_else(built, |path| Ok(path.into()))
}

fn build(arguments: &[&str], variables: &[(String, String)], program: &str) -> Result<PathBuf, Error> {
    let cargo = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    let command = || format!("cargo build {}", arguments.join(" "));
    let failed = |source| Error::Build { command: command(), source };
    let output = Command::new(cargo)
        .args(["build", "--message-format", "json-render-diagnostics"])
        .args(arguments)
        .envs(variables.iter().cloned())
        .stderr(Stdio::inherit())
        .output()
        .map_err(failed)?;
    if !output.status.success() {
        return Err(Error::BuildFailed { command: command() });
    }
    let printed = String::from_utf8_lossy(&output.stdout);
    let built = printed.lines().rev().find_map(|message| parse_executable(message, program));
    built.ok_or_else(|| failed(io::Error::other("cargo doesn't say where the program is")))
}

/// The path of the executable in a cargo message, if the message is about `program`.
fn parse_executable(message: &str, program: &str) -> Option<PathBuf> {
    let message: serde_json::Value = serde_json::from_str(message).ok()?;
    let of_program = message.pointer("/target/name")?.as_str()? == program;
    let executable = message.get("executable")?.as_str()?;
    of_program.then(|| PathBuf::from(executable))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_program_is_found_among_cargo_s_messages() {
        let check = |message: &str, expected: Option<&str>| {
            assert_eq!(parse_executable(message, "kubewright"), expected.map(PathBuf::from));
        };
        check(
            r#"{"target":{"name":"kubewright"},"executable":"/t/release/kubewright"}"#,
            Some("/t/release/kubewright"),
        );
        check(r#"{"target":{"name":"acceptance"},"executable":"/t/release/acceptance"}"#, None);
        check(r#"{"target":{"name":"kubewright"},"executable":null}"#, None);
        check(r#"{"target":{"name":"build-script-build"},"executable":"/t/build"}"#, None);
        check(r#"{"reason":"build-finished","success":true}"#, None);
        check("no json", None);
    }
}
