//! The commit that a release is built from. All files of the release get its date.

use std::process::Command;

use super::answer;
use crate::commands::build;
use crate::error::Error;

pub struct Commit {
    pub id: String,
    /// The commit time, in seconds since 1970.
    pub time: String,
    /// The commit time in the form `2026-12-20T17:00:00Z`.
    pub date: String,
    /// Whether the program's sources have no uncommitted changes.
    is_clean: bool,
}

impl Commit {
    /// The commit that is checked out.
    pub fn current() -> Result<Commit, Error> {
        let git = |arguments: &[&str]| {
            answer(Command::new("git").env("TZ", "UTC").args(arguments)).map(|text| text.trim().to_owned())
        };
        let date = "--date=format-local:%Y-%m-%dT%H:%M:%SZ";
        Ok(Commit {
            id: git(&["rev-parse", "HEAD"])?,
            time: git(&["log", "-1", "--format=%ct"])?,
            date: git(&["log", "-1", "--format=%cd", date])?,
            is_clean: build::has_sources_of("HEAD"),
        })
    }

    /// The environment variables that embed the commit in the build, for `version` to print.
    pub fn variables(&self) -> [(String, String); 3] {
        let state = if self.is_clean { "clean" } else { "dirty" };
        [("GIT_COMMIT", self.id.as_str()), ("GIT_TREE_STATE", state), ("BUILD_DATE", &self.date)]
            .map(|(name, value)| (format!("KUBEWRIGHT_{name}"), value.to_owned()))
    }
}
