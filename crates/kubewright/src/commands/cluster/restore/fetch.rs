//! Brings the backup for `cluster restore` to this machine, and finds its key.

use std::path::{Path, PathBuf};

use fleet::connection::Upload;
use fleet::connection::hosts::Fleet;
use fleet::operations::restore::{Remains, RestoreSource, RestoreWish, check_waiting, own_folder};
use host::files::FileSpec;
use jiff::Timestamp;
use lifecycle::backup::{self, BackupError, Catalog, Destination, Inventory, Place};
use lifecycle::etcd::snapshot::read_key;

use super::again;
use crate::cli::names;
use crate::commands::cluster::http_proxy::DownloadRoute;
use crate::commands::private_cache::private_cache;
use crate::commands::{Command, Failure, wait};

/// A backup on this machine, which is intact.
pub(in crate::commands::cluster) struct Fetched<'a> {
    pub(super) source: RestoreSource,
    /// When it was made; `None` for a file of the user.
    pub(super) time: Option<Timestamp>,
    _downloads: Downloads<'a>,
}

impl AsRef<RestoreSource> for Fetched<'_> {
    fn as_ref(&self) -> &RestoreSource {
        &self.source
    }
}

/// A backup on this machine, before it is verified.
struct Found {
    name: String,
    time: Option<Timestamp>,
    file: PathBuf,
    key: PathBuf,
}

/// Files in the private cache that are removed at the end of the run.
struct Downloads<'a> {
    command: &'a Command<'a>,
    files: Vec<PathBuf>,
}

impl Downloads<'_> {
    fn add(&mut self, extension: &str) -> Result<PathBuf, Failure> {
        let context = self.command.context;
        let directory = private_cache(context)?;
        context.host.create_directories(&directory, 0o700).map_err(|e| Failure::of(&e))?;
        let file = directory.join(format!("restore-{}.{extension}", std::process::id()));
        self.files.push(file.clone());
        Ok(file)
    }
}

impl Drop for Downloads<'_> {
    fn drop(&mut self) {
        for file in &self.files {
            // Only its owner can read a file that stays.
            let _ = self.command.context.host.remove_file(file);
        }
    }
}

/// Whether the name of a backup is that of a file on this machine.
pub(super) fn is_file(command: &Command<'_>, name: Option<&str>) -> bool {
    name.is_some_and(|name| command.context.host.exists(Path::new(name)))
}

/// Fetches the backup that `--copy` or an interrupted run names, or else the cluster's newest.
pub(super) fn fetch<'a>(
    command: &'a Command<'a>,
    nodes: &Fleet<'_>,
    remains: &Remains,
    wish: &RestoreWish,
) -> Result<Fetched<'a>, Failure> {
    let name = wish.copy.as_deref().or_else(|| remains.interrupted(wish)?.record.backup.as_deref());
    let mut search = Search { command, nodes, wish, downloads: Downloads { command, files: Vec::new() } };
    let Found { name, time, file, key } = match (name, &nodes.file.backup) {
        (Some(name), _) if is_file(command, Some(name)) => {
            let key = search.known_key(Path::new(name)).unwrap_or_else(|| search.usual_key());
            Found { name: name.into(), time: None, file: name.into(), key }
        }
        // The backups at a target have relative names, and those on a host absolute ones.
        (_, Some(remote)) if !remote.is_local() && !name.is_some_and(|name| name.starts_with('/')) => {
            search.at_target(remote.settings().place, name, remains)?
        }
        _ => search.on_hosts(name)?,
    };
    let inventory = wait(Inventory::read(command.context, &file, &key))?.map_err(|e| Failure::of(&e))?;
    let upload = |path| Upload::new(path).map_err(|e| Failure::of(&e));
    let files = [upload(&file)?, upload(&key)?];
    Ok(Fetched { source: RestoreSource { name, files, inventory }, time, _downloads: search.downloads })
}

/// The search for a backup and its key.
struct Search<'a, 's> {
    command: &'a Command<'a>,
    nodes: &'s Fleet<'s>,
    wish: &'s RestoreWish,
    downloads: Downloads<'a>,
}

impl Search<'_, '_> {
    /// The key that `--key-file` names.
    fn named_key(&self) -> Option<PathBuf> {
        Some(self.command.invocation.flags.string(names::KEY_FILE))
            .filter(|it| !it.is_empty())
            .map(PathBuf::from)
    }

    /// The named key, or that of the cluster file, or the one that `cluster apply` leaves beside it.
    fn usual_key(&self) -> PathBuf {
        let of_file = || Some(self.nodes.file.backup.as_ref()?.settings().key);
        self.named_key().or_else(of_file).unwrap_or_else(|| self.wish.path.with_file_name("backup.key"))
    }

    /// The named key, or else one that opens the backup: beside the cluster file, or among those that this machine keeps as a node.
    fn known_key(&self, backup: &Path) -> Option<PathBuf> {
        let (context, beside) =
            (self.command.context, Path::new(".").join(&self.wish.path).with_file_name(""));
        self.named_key()
            .or_else(|| backup::key_in(context, &beside, backup))
            .or_else(|| backup::key_for(context, backup))
    }

    fn on_hosts(&mut self, name: Option<&str>) -> Result<Found, Failure> {
        let host = self.command.context.host;
        let on_host = self.nodes.find_local_backup(name).map_err(|e| Failure::of(&e))?;
        let file = self.downloads.add("tar.age")?;
        on_host.download(host, &file).map_err(|e| Failure::of(&e))?;
        let key = if let Some(key) = self.known_key(&file) {
            key
        } else if let Some(text) = on_host.key().map_err(|e| Failure::of(&e))? {
            let key = self.downloads.add("key")?;
            host.write_file(&FileSpec::new(&key, 0o600, text.expose().as_bytes()))
                .map_err(|e| Failure::of(&e))?;
            key
        } else {
            self.usual_key()
        };
        Ok(Found {
            name: on_host.backup.file.display().to_string(),
            time: Some(on_host.backup.time),
            file,
            key,
        })
    }

    fn at_target(&mut self, place: Place, name: Option<&str>, remains: &Remains) -> Result<Found, Failure> {
        let (cluster_file, wish, key) = (self.nodes.file, self.wish, self.usual_key());
        let destination = Destination::Named(place);
        let route = DownloadRoute::choose(self.command.context, cluster_file.proxy_for_downloads().as_ref());
        let context = route.context(self.command.context);
        let without_target = |error: BackupError| {
            route.explain_failure(context);
            again(
                Failure::of(&error),
                "Without the target: add --copy FILE for a backup on this machine or on a host, or --recover for surviving data",
            )
        };
        let uid = cluster_file.cluster_uid.as_deref();
        let catalog = wait(Catalog::observe_all(context, &destination, uid))?.map_err(without_target)?;
        let cluster = match name {
            Some(_) => uid,
            None => {
                let own =
                    own_folder(cluster_file, remains, wish, &catalog.folders).map_err(|e| Failure::of(&e))?;
                own.first().map(|folder| folder.cluster.as_str())
            }
        };
        let copy = wait(catalog.choose(name, cluster))?.map_err(|e| Failure::of(&e))?;
        if name.is_none() {
            check_waiting(remains, wish, copy).map_err(|e| Failure::of(&e))?;
            catalog.require_usable(copy).map_err(|e| again(Failure::of(&e), "with --copy NAME"))?;
        }
        catalog
            .require_key(copy, &read_key(context.host, &key).map_err(|e| Failure::of(&e))?)
            .map_err(|e| again(Failure::of(&e), "Name a key with --key-file, a backup with --copy"))?;
        if catalog
            .folders
            .iter()
            .any(|folder| folder.cluster == copy.object.folder && folder.has_passed(copy) == Some(false))
        {
            let warning =
                format!("{} has failed a drill; to take another backup, add --copy NAME", copy.object.name);
            context.tell(kubeadm::Event::warning(warning));
        }
        let file = self.downloads.add("tar.age")?;
        wait(backup::fetch(context, &catalog.target, copy, &file))?.map_err(without_target)?;
        Ok(Found { name: copy.object.path(), time: Some(copy.time), file, key })
    }
}
