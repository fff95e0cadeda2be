//! Builds the latest commit as users do, without anything of this checkout's build.

use std::path::{Path, PathBuf};
use std::process::Command;

use dev::machine::Lab;

use crate::commands::{answer, expect};
use crate::documents::{in_tree, read};
use crate::error::Error;

/// The line of the guide to the installation.
const INSTALL: &str = "cargo install --locked --git URL kubewright";
const UP: &str = "cargo xtask up";
/// `up` gets this name, so that it leaves a developer's cluster alone.
const CLUSTER: &str = "clone";

/// Installs the binary from this repository's URL into `place`.
pub fn from_git_url(_: &Lab, place: &Path) -> Result<PathBuf, Error> {
    let mut install = shell(&INSTALL.replace("URL", r#""file://$0""#), place);
    // Cargo gives xtask the variables of this checkout's `.cargo/config.toml`, which such a user does not have.
    for (name, _) in std::env::vars_os().filter(|(name, _)| name.to_string_lossy().starts_with("AWS_LC_SYS_"))
    {
        install.env_remove(name);
    }
    answer(install.arg(in_tree(".")).env("CARGO_INSTALL_ROOT", place))?;
    Ok(place.join("bin/kubewright"))
}

/// Runs the README's cargo commands in a new clone in `place`. One of them starts a cluster, which is removed again.
pub fn by_the_readme(lab: &Lab, place: &Path) -> Result<PathBuf, Error> {
    answer(Command::new("git").args(["clone", "--quiet"]).arg(in_tree(".")).arg(place))?;
    for line in cargo_lines(&read(&place.join("README.md"))?) {
        if line == UP {
            let started = answer(&mut shell(&format!("{UP} {CLUSTER}"), place));
            lab.down(&CLUSTER.parse()?)?;
            started?;
        } else {
            answer(&mut shell(line, place))?;
        }
    }
    let changes = answer(&mut shell("git status --porcelain", place))?;
    expect("the README's lines leave the clone clean", changes.is_empty(), &changes)?;
    Ok(place.join("target/release/kubewright"))
}

/// The indented commands that call cargo, without their comments. Those that run tests are left to the test run.
fn cargo_lines(readme: &str) -> Vec<&str> {
    let commands = readme.lines().filter_map(|line| line.strip_prefix("    ")?.split('#').next());
    commands.map(str::trim).filter(|it| it.starts_with("cargo ") && !it.contains(" test")).collect()
}

fn shell(script: &str, directory: &Path) -> Command {
    let mut command = Command::new("sh");
    command.args(["-c", script]).current_dir(directory).env_remove("CARGO_TARGET_DIR");
    command
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn these_are_the_lines_of_the_readme_and_of_the_guide() {
        let readme = read(&in_tree("README.md")).unwrap();
        let mut lines = cargo_lines(&readme);
        lines.sort_unstable();
        assert_eq!(lines, ["cargo build --release --locked --package kubewright", UP]);
        assert!(read(&in_tree("docs/guides/install.md")).unwrap().lines().any(|line| line == INSTALL));
    }
}
