//! Says which build a test has run. The checkout does not tell: `--program` takes any file.

use std::path::Path;
use std::process::Command;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::commands::answer;
use crate::documents::in_tree;
use crate::error::Error;

/// The commit that a build reports of itself, and the digest of its file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
pub struct BuildIdentity {
    /// Ends in `-dirty` if the sources had changes.
    pub commit: String,
    pub sha256: String,
    /// Whether it has the feature `failpoints`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub failpoints: bool,
}

/// What the program is built from.
const SOURCES: [&str; 5] = ["crates", "Cargo.toml", "Cargo.lock", ".cargo", "rust-toolchain.toml"];
const DIRTY: &str = "-dirty";
const UNKNOWN: &str = "unknown";

impl BuildIdentity {
    /// Asks a build for its version.
    pub fn of(program: &Path) -> Result<Self, Error> {
        let commit = commit_in(&answer(Command::new(program).args(["version", "--output", "json"]))?);
        Ok(Self {
            commit,
            sha256: answer(Command::new("sha256sum").arg(program))?.chars().take(64).collect(),
            failpoints: has_failpoints(program),
        })
    }

    /// Whether both builds are known to have the same sources.
    pub fn has_sources_of(&self, other: &Self) -> bool {
        let commits = [self.commit.as_str(), &other.commit];
        let are_known = commits.iter().all(|commit| *commit != UNKNOWN && !commit.ends_with(DIRTY));
        self == other || (are_known && (self.commit == other.commit || is_same_program(&commits)))
    }
}

/// Whether two commits, or one and the checkout, have the same sources of the program.
pub fn is_same_program(commits: &[&str]) -> bool {
    let mut git = Command::new("git");
    git.current_dir(in_tree(".")).args(["diff", "--quiet"]).args(commits).arg("--").args(SOURCES);
    git.output().is_ok_and(|output| output.status.success())
}

/// Whether a build has the feature `failpoints`: only then does it refuse a malformed point.
fn has_failpoints(program: &Path) -> bool {
    let output = Command::new(program)
        .arg("version")
        .envs([("KUBEWRIGHT_TRACE", "/dev/null"), ("KUBEWRIGHT_KILL", "nowhere")])
        .output();
    output.is_ok_and(|output| !output.status.success())
}

fn commit_in(version: &str) -> String {
    let build = &serde_json::from_str::<Value>(version).unwrap_or_default()["clientVersion"];
    match build["gitCommit"].as_str().and_then(|commit| commit.get(..8)) {
        Some(commit) if build["gitTreeState"] == "clean" => commit.into(),
        Some(commit) => format!("{commit}{DIRTY}"),
        None => UNKNOWN.into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_clean_commit_stands_for_other_builds() {
        for (commit, state, is_same) in
            [("0123456789", "clean", true), ("0123456789", "dirty", false), ("", "", false)]
        {
            let version =
                format!(r#"{{"clientVersion": {{"gitCommit": "{commit}", "gitTreeState": "{state}"}}}}"#);
            let build = |sha256: &str| BuildIdentity {
                commit: commit_in(&version),
                sha256: sha256.into(),
                failpoints: false,
            };
            assert!(build("a").has_sources_of(&build("a")));
            assert_eq!(build("a").has_sources_of(&build("b")), is_same);
        }
    }
}
