//! Tracks the progress of `go build`.
//!
//! Go lists a program's packages in advance, and logs each one when it starts to compile it.

use std::collections::HashSet;
use std::fs;
use std::path::PathBuf;

/// Makes `go list -deps` print only the packages that are not in Go's build cache.
pub(super) const LIST_FORMAT: &str = "{{if .Stale}}{{.ImportPath}}{{end}}";

/// A run of `go build -v`.
#[derive(Debug)]
pub(super) struct Compilation {
    pub log: PathBuf,
    /// The packages to compile.
    pub packages: HashSet<String>,
}

impl Compilation {
    /// How many packages Go has started to compile.
    pub fn started(&self) -> usize {
        // If the log can't be read, the build fails for the same reason.
        let log = fs::read(&self.log).unwrap_or_default();
        String::from_utf8_lossy(&log).lines().filter(|line| self.packages.contains(*line)).count()
    }
}
