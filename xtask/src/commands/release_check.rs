//! `cargo xtask campaign release-check`: runs the tests that most users depend on, and resumes after those that have passed.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

use dev::machine::default_state_dir;
use serde_json::Value;

use super::{BUILD, answer, build, digest_of, expect};
use crate::arguments::{Arguments, Flag};
use crate::documents::write;
use crate::error::Error;

pub const FLAGS: &[Flag] = &[BUILD];

/// The name of each part, and its arguments for `cargo xtask campaign`. `FILE` stands for the tested program.
const PARTS: [(&str, &str); 11] = [
    ("in-use", "scenarios in-use --program FILE"),
    ("in-use-three", "scenarios in-use-three --program FILE"),
    ("in-use-file", "scenarios in-use-file --program FILE"),
    ("cloud-images", "scenarios cloud-images --program FILE"),
    ("guide-backup", "scenarios guide-backup --program FILE"),
    ("takeover", "scenarios takeover --program FILE"),
    ("life", "scenarios life --program FILE"),
    ("harmful-values", "scenarios harmful-values --program FILE"),
    ("random-lives", "random-lives single three --program FILE"),
    ("downloads", "downloads --program FILE"),
    ("installation", "installation debian-12"),
];

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let parts = arguments.parts(PARTS, |it| it.0)?;
    // Once a build has replaced this file, the kernel no longer tells its path.
    let xtask =
        std::env::current_exe().map_err(|source| Error::File { path: "/proc/self/exe".into(), source })?;
    let program = copy_to_state(&build::chosen(&arguments)?)?;
    let mut failed = Vec::new();
    for (name, line) in parts {
        let passed = program.with_file_name(format!("{name}.passed"));
        if !passed.exists() {
            // A process of its own cannot take the other parts down.
            let words =
                line.split(' ').map(|it| if it == "FILE" { program.as_os_str() } else { it.as_ref() });
            let status = Command::new(&xtask).arg("campaign").args(words).status();
            if !status.map_err(|source| Error::Build { command: line.into(), source })?.success() {
                failed.push(name);
                continue;
            }
            write(&passed, "")?;
        }
        println!("passed: {name}");
    }
    failed.iter().for_each(|name| println!("failed: {name}"));
    Ok(if failed.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Copies a build to the directory that notes its passed parts, because `installation` builds the packages again.
fn copy_to_state(program: &Path) -> Result<PathBuf, Error> {
    let version = answer(Command::new(program).args(["version", "--output", "json"]))?;
    let about = &serde_json::from_str::<Value>(&version).unwrap_or_default()["clientVersion"];
    let is_current =
        about["gitTreeState"] == "clean" && about["gitCommit"].as_str().is_some_and(build::has_sources_of);
    expect("the binary was built from the committed sources of this checkout", is_current, &version)?;
    let directory = default_state_dir().join("release-check").join(digest_of(program)?);
    let copy = directory.join("kubewright");
    let copied = fs::create_dir_all(&directory).and_then(|()| fs::copy(program, &copy));
    copied.map_err(|source| Error::File { path: copy.clone(), source })?;
    Ok(copy)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::campaigns::{CAMPAIGNS, offers};
    use crate::commands::scenarios::Scenario;

    #[test]
    fn each_part_is_a_line_that_its_campaign_takes_with_a_released_build() {
        assert!(offers("release-check", &PARTS.map(|it| it.0)));
        for (name, line) in PARTS {
            let (campaign, rest) = line.split_once(' ').unwrap();
            assert!(CAMPAIGNS.iter().any(|it| it.name == campaign && it.accepts(rest)), "{line}");
            assert!(campaign != "scenarios" || !Scenario::named(name).unwrap().needs.failpoints, "{line}");
        }
    }
}
