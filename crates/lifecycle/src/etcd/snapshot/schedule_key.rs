//! The private copy of a schedule's key. With it, the user's file can be overwritten or removed without changing the snapshots.
//!
//! A copy is named after the key's fingerprint, so a schedule changes its key only when its unit is replaced. Its last line is a
//! comment that names the user's file.

use std::path::{Path, PathBuf};

use host::files::FileSpec;
use host::{FileKind, HostError, Secret};
use kubeadm::Context;
use kubeadm::situation::names::SNAPSHOT_KEYS;
use pki::BackupKey;

use super::owners::Owners;
use super::sealed::{SealError, read_key, read_key_text};

/// The beginning of the comment. The path follows as a JSON string.
const GIVEN: &str = "# Given to `etcd snapshot schedule` as ";

/// The key of a schedule.
pub(super) struct ScheduleKey {
    /// Where the copy is, or will be.
    pub copy: PathBuf,
    key: BackupKey,
    /// The user's file, if it can be read again.
    given: Option<PathBuf>,
    /// The lines of the user's file.
    text: Secret<String>,
}

/// A key whose file has been overwritten with another one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplacedKey {
    /// The fingerprint of the key that the schedule uses.
    pub fingerprint: String,
    /// The schedule's copy of that key.
    pub copy: PathBuf,
    /// The user's file.
    pub given: PathBuf,
    /// The fingerprint of the key that the user's file has now.
    pub replacement: String,
}

impl ScheduleKey {
    /// Reads a user's file, or a copy.
    pub fn read(context: Context<'_>, path: &Path) -> Result<Self, SealError> {
        let text = read_key_text(context.host, path)?;
        let key =
            BackupKey::parse(text.expose()).map_err(|source| SealError::Key { path: path.into(), source })?;
        let copy = directory(context).join(format!("{}.key", key.fingerprint()));
        let given = if path == copy {
            text.expose().lines().find_map(|line| serde_json::from_str(line.strip_prefix(GIVEN)?).ok())
        } else {
            // A path such as /dev/stdin means something else in another process.
            Some(path.to_owned()).filter(|path| !path.starts_with("/dev") && !path.starts_with("/proc"))
        };
        let lines: Vec<&str> = text.expose().lines().filter(|line| !line.starts_with(GIVEN)).collect();
        Ok(Self { copy, key, given, text: Secret::new(lines.join("\n")) })
    }

    /// The copies on this node. A file that has no key, or not that of its name, is none.
    pub fn load_all(context: Context<'_>) -> Result<Vec<Self>, HostError> {
        let names = context.host.list(&directory(context))?.unwrap_or_default();
        let paths = names.iter().map(|name| directory(context).join(name));
        Ok(paths.filter_map(|path| Self::read(context, &path).ok().filter(|it| it.copy == path)).collect())
    }

    /// Writes the copy.
    pub fn save(&self, context: Context<'_>) -> Result<(), HostError> {
        let given = self.given.as_ref().and_then(|path| serde_json::to_string(path).ok());
        let comment = given.map(|path| format!("{GIVEN}{path}\n")).unwrap_or_default();
        let text = Secret::new(format!("{}\n{comment}", self.text.expose()));
        context.host.create_directories(&directory(context), 0o700)?;
        context.host.write_file(&FileSpec::new(&self.copy, 0o600, text.expose().as_bytes()))
    }

    pub fn fingerprint(&self) -> String {
        self.key.fingerprint()
    }

    /// The fingerprint of the key that the user's file has now; `None` if the file is gone or has none.
    fn in_given_file(&self, context: Context<'_>) -> Option<String> {
        let (host, given) = (context.host, self.given.as_ref()?);
        // Reading a pipe would block.
        host.info(&host.canonical(given).ok()??).ok()?.filter(|info| info.kind == FileKind::File)?;
        Some(read_key(host, given).ok()?.fingerprint())
    }

    /// Whether the user's file is known to have this key still.
    pub fn is_in_given_file(&self, context: Context<'_>) -> bool {
        self.in_given_file(context) == Some(self.fingerprint())
    }

    /// The key that the user's file has now, if that is another one. A file that is gone was probably moved to a safe place.
    pub fn replacement(&self, context: Context<'_>) -> Option<ReplacedKey> {
        let (fingerprint, replacement, given) =
            (self.fingerprint(), self.in_given_file(context)?, self.given.clone()?);
        (replacement != fingerprint).then(|| ReplacedKey {
            fingerprint,
            copy: self.copy.clone(),
            given,
            replacement,
        })
    }

    /// The snapshots in a directory that open only with this key.
    pub fn opens_in(&self, context: Context<'_>, directory: &Path) -> Result<Vec<PathBuf>, HostError> {
        let list = |key| Owners::default().list(context.host, directory, key);
        let (with, without) = (list(Some(&self.key))?, list(None)?);
        let opened = with.into_iter().filter(|it| it.is_opened && !without.contains(it));
        Ok(opened.map(|it| it.path).collect())
    }

    /// Whether this key opens the newest snapshot of a directory, if there is one.
    pub fn opens_newest_in(&self, context: Context<'_>, directory: &Path) -> bool {
        let listed = Owners::default().list(context.host, directory, Some(&self.key));
        listed.is_ok_and(|listed| listed.last().is_none_or(|newest| newest.is_opened))
    }

    /// Whether a directory has snapshots that need this key, or that cannot be read.
    pub fn is_needed_in(&self, context: Context<'_>, directory: &Path) -> bool {
        // A snapshot that cannot be read does not open either.
        let opened = context.host.failed_reads().require_none(|| self.opens_in(context, directory));
        !opened.flatten().is_ok_and(|snapshots| snapshots.is_empty())
    }
}

/// Removes a copy, and the directory with the last one.
pub(super) fn remove(context: Context<'_>, copy: &Path) -> Result<(), HostError> {
    context.host.remove_file(copy)?;
    context.host.remove_if_empty(&directory(context))
}

fn directory(context: Context<'_>) -> PathBuf {
    context.state_directory.join(SNAPSHOT_KEYS)
}

#[cfg(test)]
mod tests {
    use kubeadm::testbed::fake_host::FakeHost;
    use kubeadm::testbed::{Testbed, stored};

    use super::*;

    #[test]
    fn a_copy_of_version_1_has_its_key_and_its_origin() {
        let text = stored("schedule/copy.key");
        let fingerprint = BackupKey::parse(str::from_utf8(&text).unwrap()).unwrap().fingerprint();
        let mut machine = FakeHost::ready();
        machine.file(&format!("/var/lib/kubewright/{SNAPSHOT_KEYS}/{fingerprint}.key"), &text);
        Testbed::new(machine).run(async |context| {
            let key = ScheduleKey::load_all(context).unwrap().remove(0);
            assert_eq!(key.given.as_deref(), Some(Path::new("/root/backup.key")));
            key.save(context).unwrap();
            assert_eq!(context.host.read(&key.copy).unwrap().unwrap(), text);
        });
    }
}
