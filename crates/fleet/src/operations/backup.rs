//! `cluster backup --download`: brings a backup into a file of this machine, which `cluster restore` accepts.

use std::path::{Path, PathBuf};

use host::{Code, Diagnostic, Explain, Host};
use kubeadm::Context;
use lifecycle::backup::{Catalog, Destination, Inventory, Settings, fetch, first_that_opens, key_in};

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

    /// Downloads a host's local backup.
    pub async fn on_host(&self, fleet: &Fleet<'_>, name: &str) -> Result<DownloadedBackup, FleetError> {
        let on_host = fleet.find_local_backup(Some(name))?;
        let download = async |partial: &Path| {
            on_host.download(self.context.host, partial)?;
            self.key(fleet, &on_host, partial)
        };
        self.keep(name, download).await
    }

    /// Downloads a backup from the remote target, as a restore does. `context` has the route to that target.
    pub async fn at_target(
        &self,
        context: Context<'_>,
        remote: Settings,
        name: &str,
    ) -> Result<DownloadedBackup, FleetError> {
        let destination = Destination::Named(remote.place);
        let download = async |partial: &Path| {
            let catalog = Catalog::observe_all(context, &destination, None).await?;
            fetch(context, &catalog.target, catalog.choose(Some(name), None).await?, partial).await
        };
        let with_key = async |partial: &Path| {
            download(partial).await.map_err(|e| refusal("the backup could not be downloaded", &e))?;
            Ok(remote.key)
        };
        self.keep(name, with_key).await
    }

    /// The file gets its name only when all of it has been verified with the key that `download` returns.
    async fn keep(
        &self,
        name: &str,
        download: impl AsyncFnOnce(&Path) -> Result<PathBuf, FleetError>,
    ) -> Result<DownloadedBackup, FleetError> {
        let (host, own_name) = (self.context.host, name.rsplit('/').next().filter(|_| self.is_directory()));
        let file = own_name.map_or_else(|| self.place.into(), |name| self.place.join(name));
        let partial = file.with_added_extension(format!("{}.partial", std::process::id()));
        let finished = async {
            let key = download(&partial).await?;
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
