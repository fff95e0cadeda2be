//! Leaves the key that was made for a cluster's backups beside its cluster file.

use std::path::{Path, PathBuf};

use host::files::FileSpec;
use host::{FileKind, Host, HostError, Secret};
use lifecycle::etcd::snapshot::read_key;
use pki::BackupKey;

use crate::file::gitignore::ignore_secrets;

/// Writes the key as `backup.key` or, if that name is taken or the cluster has other keys, under its fingerprint. Returns the new
/// file, or `None` if the key is there already. No file is overwritten.
pub(crate) fn save_beside(
    host: &dyn Host,
    cluster_file: &Path,
    text: &Secret<String>,
    is_only_key: bool,
) -> Result<Option<PathBuf>, HostError> {
    // A pipe has no directory, and a host's answer may be anything.
    let real = host.canonical(cluster_file)?.map(|real| host.info(&real)).transpose()?.flatten();
    let key =
        BackupKey::parse(text.expose()).ok().filter(|_| real.is_some_and(|it| it.kind == FileKind::File));
    let Some(fingerprint) = key.map(|key| key.fingerprint()) else { return Ok(None) };
    let names = ["backup.key".to_owned(), format!("backup-{fingerprint}.key")];
    let paths = names.map(|name| Path::new(".").join(cluster_file).with_file_name(name));
    if paths.iter().any(|path| read_key(host, path).is_ok_and(|key| key.has_fingerprint(&fingerprint))) {
        return Ok(None);
    }
    for path in paths.iter().skip(usize::from(!is_only_key)) {
        if host.info(path)?.is_none() {
            ignore_secrets(host, cluster_file)?;
            host.write_file(&FileSpec::new(path, 0o600, text.expose().as_bytes()))?;
            return Ok(Some(path.clone()));
        }
    }
    Err(HostError::file("create", &paths[1], std::io::ErrorKind::AlreadyExists))
}

#[cfg(test)]
#[allow(clippy::disallowed_methods, reason = "tests prepare and inspect real files")]
mod tests {
    use std::fs;

    use host::local::LocalHost;

    use super::*;

    #[test]
    fn a_key_is_written_once_and_never_over_another() {
        let (directory, host) = (tempfile::tempdir().unwrap(), LocalHost::new(None));
        let file = directory.path().join("cluster.yaml");
        fs::write(&file, "").unwrap();
        let save = |digit: &str| {
            let saved = save_beside(&host, &file, &Secret::new(digit.repeat(64)), true).unwrap();
            saved.map(|path| path.file_name().unwrap().to_str().unwrap().to_owned())
        };
        assert_eq!((save("2").as_deref(), save("2")), (Some("backup.key"), None));
        assert_eq!((save("1").as_deref(), save("1")), (Some("backup-503a59542a99.key"), None));
        assert_eq!(fs::read_to_string(directory.path().join("backup.key")).unwrap(), "2".repeat(64));
        assert!(fs::read_to_string(directory.path().join(".gitignore")).unwrap().contains("/*.key"));
    }
}
