//! Keeps the keys and passwords beside a cluster file out of Git, because the file itself belongs there.

use std::path::Path;

use host::files::FileSpec;
use host::{Host, HostError};
use kubeadm::actions::host::replacement::replace;

const HEADING: &str =
    "# Keys, passwords, kubeconfigs and backups of the cluster. Keep them elsewhere, not in Git.";
/// The files with secrets that the manual and `cluster example` put beside a cluster file.
const PATTERNS: [&str; 11] = [
    "/*.key",
    "/*.env",
    "/*.conf",
    "/backup.credentials",
    "/proxy-password",
    "/registries.yaml",
    "/join.txt",
    "/join.yaml",
    "/*.db",
    "/*.pki",
    "/*.tar.age",
];

/// Adds the missing patterns to the `.gitignore` beside a new cluster file.
pub(super) fn ignore_secrets(host: &dyn Host, cluster_file: &Path) -> Result<(), HostError> {
    // A bare file name has no parent directory, which is needed for the temporary file.
    let path = Path::new(".").join(cluster_file).with_file_name(".gitignore");
    match with_patterns(&host.read(&path)?.unwrap_or_default()) {
        Some(content) => replace(host, FileSpec::new(&path, 0o644, &content)),
        None => Ok(()),
    }
}

/// Returns `None` if no pattern is missing. The last match counts in Git, so the patterns go first, and a user's exception with `!` holds.
fn with_patterns(existing: &[u8]) -> Option<Vec<u8>> {
    // Git skips a byte-order mark only at the beginning of the file.
    let existing = existing.strip_prefix("\u{feff}".as_bytes()).unwrap_or(existing);
    let has = |pattern: &str| {
        existing.split(|byte| *byte == b'\n').any(|line| line.trim_ascii_end() == pattern.as_bytes())
    };
    let missing: Vec<&str> = PATTERNS.into_iter().filter(|pattern| !has(pattern)).collect();
    let gap = if existing.is_empty() { "" } else { "\n" };
    let added = format!("{HEADING}\n{}\n{gap}", missing.join("\n"));
    (!missing.is_empty()).then(|| [added.as_bytes(), existing].concat())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn existing_lines_stay_and_nothing_is_added_twice() {
        let own = b"# Z\xfcrich\r\n/*.key\r\n!nginx.conf";
        let extended = with_patterns(own).unwrap();
        let added = std::str::from_utf8(extended.strip_suffix(own).unwrap()).unwrap();
        assert!(added.contains("\n/*.conf\n") && !added.contains("/*.key"), "{added}");
        assert_eq!(with_patterns(&extended), None);
    }
}
