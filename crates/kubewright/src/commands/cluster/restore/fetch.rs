//! Brings the backup for `cluster restore` to this machine.

use std::path::{Path, PathBuf};

use fleet::connection::Upload;
use fleet::file::ClusterFile;
use fleet::restore::{Remains, RestoreSource, RestoreWish, check_waiting, own_folder};
use jiff::Timestamp;
use lifecycle::backup::{self, BackupError, Catalog, Destination, Inventory};
use lifecycle::etcd::snapshot::read_key;

use super::again;
use crate::cli::names;
use crate::commands::cluster::http_proxy::DownloadRoute;
use crate::commands::cluster::usage;
use crate::commands::private_cache::private_cache;
use crate::commands::{Command, Failure, wait};

/// A backup on this machine, which is intact.
pub(in crate::commands::cluster) struct Fetched<'a> {
    pub(super) source: RestoreSource,
    /// When it was made; `None` for a file of the user.
    pub(super) time: Option<Timestamp>,
    _download: Option<Download<'a>>,
}

impl AsRef<RestoreSource> for Fetched<'_> {
    fn as_ref(&self) -> &RestoreSource {
        &self.source
    }
}

/// A file that is removed at the end of the run.
struct Download<'a> {
    command: &'a Command<'a>,
    file: PathBuf,
}

impl Drop for Download<'_> {
    fn drop(&mut self) {
        // The file is encrypted, so it does no harm if it stays.
        let _ = self.command.context.host.remove_file(&self.file);
    }
}

/// Whether the name of a backup is that of a file on this machine.
pub(super) fn is_file(command: &Command<'_>, name: Option<&str>) -> bool {
    name.is_some_and(|name| command.context.host.exists(Path::new(name)))
}

/// Fetches the backup that `--copy` or an interrupted run names, or else the cluster's newest. A file needs no target.
pub(super) fn fetch<'a>(
    command: &'a Command<'a>,
    file: &ClusterFile,
    remains: &Remains,
    wish: &RestoreWish,
) -> Result<Fetched<'a>, Failure> {
    let context = command.context;
    let no_backup = || {
        usage(
            format!("{} has no field backup", wish.path.display()),
            "see: kubewright cluster restore --help",
        )
    };
    let settings = file.backup.as_ref().ok_or_else(no_backup)?.settings();
    let key_file = match command.invocation.flags.string(names::KEY_FILE) {
        "" => settings.key,
        path => path.into(),
    };
    let name = wish.copy.as_deref().or_else(|| remains.interrupted(wish)?.record.backup.as_deref());
    let (name, time, download) = match name.filter(|name| is_file(command, Some(name))) {
        Some(name) => (name.to_owned(), None, None),
        None => {
            let destination = Destination::Named(settings.place);
            let route = DownloadRoute::choose(context, file.proxy_for_downloads().as_ref());
            let context = route.context(context);
            let without_target = |error: BackupError| {
                route.explain_failure(context);
                again(
                    Failure::of(&error),
                    "Without the target: add --copy FILE for a backup on this machine, or --recover for surviving data",
                )
            };
            let catalog = wait(Catalog::observe_all(context, &destination, file.cluster_uid.as_deref()))?
                .map_err(without_target)?;
            let cluster = match name {
                Some(_) => file.cluster_uid.as_deref(),
                None => {
                    let own =
                        own_folder(file, remains, wish, &catalog.folders).map_err(|e| Failure::of(&e))?;
                    own.first().map(|folder| folder.cluster.as_str())
                }
            };
            let copy = wait(catalog.choose(name, cluster))?.map_err(|e| Failure::of(&e))?;
            if name.is_none() {
                check_waiting(remains, wish, copy).map_err(|e| Failure::of(&e))?;
                catalog.require_usable(copy).map_err(|e| again(Failure::of(&e), "with --copy NAME"))?;
            }
            let key = read_key(context.host, &key_file).map_err(|e| Failure::of(&e))?;
            catalog
                .require_key(copy, &key)
                .map_err(|e| again(Failure::of(&e), "Name a key with --key-file, a backup with --copy"))?;
            if catalog
                .folders
                .iter()
                .any(|folder| folder.cluster == copy.object.folder && folder.has_passed(copy) == Some(false))
            {
                let warning = format!(
                    "{} has failed a drill; to take another backup, add --copy NAME",
                    copy.object.name
                );
                context.tell(kubeadm::Event::warning(warning));
            }
            let directory = private_cache(context)?;
            let download =
                Download { command, file: directory.join(format!("restore-{}.tar.age", std::process::id())) };
            let fetching = async {
                context.host.create_directories(&directory, 0o700)?;
                backup::fetch(context, &catalog.target, copy, &download.file).await
            };
            wait(fetching)?.map_err(without_target)?;
            (copy.object.path(), Some(copy.time), Some(download))
        }
    };
    let path = download.as_ref().map_or(Path::new(&name), |download| &download.file);
    let inventory = wait(Inventory::read(context, path, &key_file))?.map_err(|e| Failure::of(&e))?;
    let upload = |path| Upload::new(path).map_err(|e| Failure::of(&e));
    let files = [upload(path)?, upload(&key_file)?];
    Ok(Fetched { source: RestoreSource { name, files, inventory }, time, _download: download })
}
