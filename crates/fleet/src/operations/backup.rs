//! `cluster backup --download`: brings a host's backup into a file of this machine, which `cluster restore` accepts.

use std::fs::File;
use std::io::{self, BufReader, Write};
use std::path::{Path, PathBuf};

use host::files::PartialFile;
use host::{Code, Diagnostic, Explain, Host, HostError};
use kubeadm::Context;
use lifecycle::backup::{Inventory, first_that_opens, key_in};
use lifecycle::etcd::snapshot::read_key;
use pki::BackupKey;

use crate::FleetError;
use crate::connection::hosts::Fleet;
use crate::file::backup_key::save_beside;
use crate::run::backups::BackupOnHost;

/// The download of a backup, to a place that has been checked.
pub struct BackupDownload<'a> {
    context: Context<'a>,
    cluster_file: &'a Path,
    /// A new file, or a directory in which the backup keeps its name.
    place: &'a Path,
}

/// A backup on this machine, which is intact.
pub struct DownloadedBackup {
    /// The encrypted file.
    pub file: PathBuf,
    /// The file with its key.
    pub key: PathBuf,
}

impl<'a> BackupDownload<'a> {
    /// Checks that a new file can be written at `place`.
    pub fn prepare(
        context: Context<'a>,
        cluster_file: &'a Path,
        place: &'a Path,
    ) -> Result<Self, FleetError> {
        let this = Self { context, cluster_file, place };
        let file = if this.is_directory() {
            place.join("new.tar.age")
        } else {
            require_absent(context.host, place)?;
            place.into()
        };
        // The file is never completed, so it never appears.
        context.host.begin_file(&file, 0o600).map_err(FleetError::Host)?;
        Ok(this)
    }

    /// A path that ends with a slash means a directory, even if there is none.
    fn is_directory(&self) -> bool {
        self.place.is_dir() || self.place.as_os_str().as_encoded_bytes().ends_with(b"/")
    }

    /// Downloads a host's local backup. The file gets its name only when all of it has been verified with a key on this machine.
    pub async fn run(&self, fleet: &Fleet<'_>, name: &str) -> Result<DownloadedBackup, FleetError> {
        let (host, on_host) = (self.context.host, fleet.find_local_backup(Some(name))?);
        let keys = self.key_change(fleet, &on_host)?;
        let mut own_name = on_host.backup.file.file_name().unwrap_or_default().to_string_lossy().into_owned();
        if let Some(KeyChange { from, to, .. }) = &keys {
            own_name = own_name.replace(&from.fingerprint(), &to.fingerprint());
        }
        let file = if self.is_directory() { self.place.join(own_name) } else { self.place.into() };
        let partial = file.with_added_extension(format!("{}.partial", std::process::id()));
        on_host.download(host, &partial)?;
        let finished = async {
            let key = match keys {
                Some(keys) => {
                    keys.apply(host, &partial)
                        .map_err(|e| FleetError::Host(HostError::file("encrypt", &partial, e)))?;
                    keys.file
                }
                None => self.key(fleet, &on_host, &partial)?,
            };
            Inventory::read(self.context, &partial, &key)
                .await
                .map_err(|e| refusal("the downloaded backup fails its check", &e))?;
            // A rename that refuses to replace a file does not work on NFS.
            require_absent(host, &file)?;
            host.replace_file(&partial, &file).map_err(FleetError::Host)?;
            Ok::<_, FleetError>(key)
        };
        // If the removal fails, the name of the file still says what it is.
        let key = finished.await.inspect_err(|_| _ = host.remove_file(&partial))?;
        Ok(DownloadedBackup { file, key })
    }

    /// Returns `None` unless this machine has the key that the cluster file names, and the host's backup has another one.
    fn key_change(
        &self,
        fleet: &Fleet<'_>,
        on_host: &BackupOnHost<'_>,
    ) -> Result<Option<KeyChange>, FleetError> {
        let host = self.context.host;
        let named = fleet.file.backup.as_ref().map(|it| it.settings().key).filter(|file| host.exists(file));
        let Some(file) = named else { return Ok(None) };
        let to =
            read_key(host, &file).map_err(|e| refusal("the key of the cluster file cannot be read", &e))?;
        let from = on_host.key()?.and_then(|text| BackupKey::parse(text.expose()).ok());
        Ok(from.filter(|from| from.fingerprint() != to.fingerprint()).map(|from| KeyChange {
            from,
            to,
            file,
        }))
    }

    /// The key that the cluster file names or has beside it. If neither opens the backup, the host's key is saved beside the file.
    fn key(
        &self,
        fleet: &Fleet<'_>,
        on_host: &BackupOnHost<'_>,
        backup: &Path,
    ) -> Result<PathBuf, FleetError> {
        let (context, named) = (self.context, fleet.file.backup.as_ref().map(|it| it.settings().key));
        let (is_only_key, beside) =
            (named.is_none(), Path::new(".").join(self.cluster_file).with_file_name(""));
        let named = context.host.failed_reads().ignore_for_hint(|| first_that_opens(context, named, backup));
        if let Some(key) = named.or_else(|| key_in(context, &beside, backup)) {
            return Ok(key);
        }
        let saved =
            on_host.key()?.map(|text| save_beside(context.host, self.cluster_file, &text, is_only_key));
        saved.transpose().map_err(FleetError::Host)?.flatten().ok_or_else(|| FleetError::Refused {
            code: Code("backup.other-key"),
            reason: format!("no key beside {} opens the backup, and none could be saved there", self.cluster_file.display()),
            help: "copy the key from /var/lib/kubewright/backup-keys on that host to a file *.key beside the cluster file".into(),
        })
    }
}

/// Local backups have a key of their own. A download gets that of the cluster file, which the administrator is known to keep.
struct KeyChange {
    from: BackupKey,
    to: BackupKey,
    /// The file with the key `to`.
    file: PathBuf,
}

impl KeyChange {
    /// Replaces a backup by one with the other key. No plain text reaches the disk.
    #[allow(clippy::disallowed_methods, reason = "a backup may be larger than the memory, so it is streamed")]
    fn apply(&self, host: &dyn Host, backup: &Path) -> io::Result<()> {
        let mut plain = self.from.decrypt(BufReader::new(File::open(backup)?)).map_err(io::Error::other)?;
        let output = Appender(host.begin_file(backup, 0o600).map_err(io::Error::other)?);
        let mut encrypted = self.to.identity().encrypt(output)?;
        io::copy(&mut plain, &mut encrypted)?;
        encrypted.finish()?.0.complete(&[]).map_err(io::Error::other)
    }
}

struct Appender<'a>(Box<dyn PartialFile + 'a>);

impl Write for Appender<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.append(bytes).map(|()| bytes.len()).map_err(io::Error::other)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn refusal(what: &str, error: &impl Explain) -> FleetError {
    FleetError::Refused {
        code: error.code(),
        reason: format!("{what}: {}", Diagnostic::of(error).one_line()),
        help: "no file was kept; fix the cause, and run the command again".into(),
    }
}

fn require_absent(host: &dyn Host, file: &Path) -> Result<(), FleetError> {
    match host.info(file).map_err(FleetError::Host)? {
        None => Ok(()),
        Some(_) => Err(FleetError::Refused {
            code: Code("cluster.exists"),
            reason: format!("{} exists already", file.display()),
            help: "give --download a new file, or a directory".into(),
        }),
    }
}
