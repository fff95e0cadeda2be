//! The sources of the crates, for tests that read them.

use std::fs;
use std::path::{Path, PathBuf};

/// Returns all source files except tests, which may use anything.
pub fn sources(directory: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        let name = path.file_name().unwrap().to_str().unwrap();
        if path.is_dir() && name != "tests" {
            found.extend(sources(&path));
        } else if name.ends_with(".rs") && name != "tests.rs" {
            found.push(path);
        }
    }
    found
}

/// A source without its tests and comments.
pub fn code_of(source: &str) -> String {
    let tests = source.match_indices("#[cfg(test)]\n").map(|(place, _)| place);
    let is_module = |place: &usize| {
        source[*place..].lines().find(|line| !line.starts_with("#[")).is_some_and(|line| line.ends_with('{'))
    };
    let tests = tests.filter(is_module);
    let code = &source[..tests.min().unwrap_or(source.len())];
    code.lines().map(|line| line.split("//").next().unwrap_or_default()).collect()
}
