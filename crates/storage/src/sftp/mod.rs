//! A directory on an SFTP server, reached with OpenSSH's `sftp`.

mod files;

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;

use host::{Host, HostError, Observe};

pub use self::files::KeyFault;
use self::files::SshFile;
use crate::environment::{Environment, absolute};
use crate::{Access, Address, Object, PATIENCE, StorageError, place_of_backup, transfer_limit};

/// The ending of a file while it is written.
const PARTIAL: &str = ".part";
/// What `ssh` prints before the methods that a server offers.
pub(crate) const LOGIN_REFUSED: &str = "Permission denied (";
const OPTIONS: [&str; 3] = ["ConnectTimeout=15", "ServerAliveInterval=15", "LogLevel=ERROR"];

pub(crate) struct Server {
    login: String,
    port: Option<u16>,
    key: Option<SshFile>,
    known_hosts: Option<SshFile>,
    directory: String,
    environment: Environment,
    pub closed_folders: RefCell<Vec<String>>,
}

/// A line of `ls -ln`, which the client formats.
#[derive(Debug, PartialEq, Eq)]
struct Entry<'a> {
    is_directory: bool,
    size: u64,
    name: &'a str,
}

impl Server {
    pub fn new(
        host: &dyn Observe,
        (login, port): (&str, Option<u16>),
        directory: &str,
        access: Access<'_>,
    ) -> Result<Self, StorageError> {
        let read = |path: Option<&Path>| path.map(|path| SshFile::read(host, path)).transpose();
        Ok(Self {
            login: login.into(),
            port,
            key: read(access.credentials)?,
            known_hosts: read(access.trust)?,
            directory: directory.into(),
            environment: Environment::of(host, access)?,
            closed_folders: RefCell::default(),
        })
    }

    fn address_of(&self, directory: String) -> Address {
        Address::Sftp { login: self.login.clone(), port: self.port, directory }
    }

    pub fn list(
        &self,
        host: &dyn Host,
        folder: Option<&str>,
        limit: Duration,
    ) -> Result<Vec<Object>, StorageError> {
        let mut objects = self.list_with_partial(host, folder, limit)?;
        objects.retain(|object| !object.name.ends_with(PARTIAL));
        Ok(objects)
    }

    fn list_with_partial(
        &self,
        host: &dyn Host,
        folder: Option<&str>,
        limit: Duration,
    ) -> Result<Vec<Object>, StorageError> {
        let top = self.read_directory(host, ".", limit)?;
        // A folder such as `lost+found` may be closed to this user.
        let is_plain = |name: &str| name.chars().all(|c| c.is_ascii_alphanumeric() || c == '-');
        let is_wanted = |it: &Entry<'_>| {
            it.is_directory && folder.map_or_else(|| is_plain(it.name), |folder| folder == it.name)
        };
        let (mut objects, mut closed, lists_all) = (Vec::new(), Vec::new(), folder.is_none());
        for folder in entries(&top).filter(is_wanted) {
            let listed = match self.read_directory(host, &format!("./{}", folder.name), limit) {
                // The server may be shared with users whose folders are closed to this one.
                Err(StorageError::Sftp { said, .. })
                    if lists_all && said.contains("Permission denied") && !said.contains(LOGIN_REFUSED) =>
                {
                    closed.push(folder.name.to_owned());
                    continue;
                }
                listed => listed?,
            };
            let files = entries(&listed).filter(|it| !it.is_directory);
            objects.extend(files.map(|it| Object {
                folder: folder.name.into(),
                name: it.name.into(),
                size: it.size,
                version: None,
            }));
        }
        self.closed_folders.replace(closed);
        Ok(objects)
    }

    fn read_directory(&self, host: &dyn Host, path: &str, limit: Duration) -> Result<String, StorageError> {
        let mut commands = vec![format!("cd {}", quoted(path)), "ls -ln".into()];
        let listed = self.run(host, "list files", &commands, limit)?;
        if entries(&listed).next().is_some() {
            return Ok(listed);
        }
        // `ls` succeeds even if it cannot read the directory. An unknown command makes the run fail, which shows its error output.
        commands.push("show-errors".into());
        if let Err(HostError::Failed { stderr, .. }) = self.run_in(host, &self.directory, &commands, limit)
            && let Some(said) = stderr.split("; ").find(|line| line.contains("readdir"))
        {
            return Err(self.failure("list files", said.trim().into()));
        }
        Ok(listed)
    }

    /// Searches this directory, which may be the folder of a cluster, and those below and beside it.
    pub fn other_places(&self, host: &dyn Host, limit: Duration) -> Vec<Address> {
        let commands = ["", "*/*/", "../*/*/"].map(|folders| format!("-ls -1 {folders}etcd-*.tar.age"));
        let listed = self.run(host, "list files", &commands, limit).unwrap_or_default();
        let own = self.directory.trim_end_matches('/');
        let above = own.rsplit_once('/').map(|(above, _)| above);
        let place = |line: &str| {
            let path = match line.strip_prefix("../") {
                Some(beside) => format!("{}/{beside}", above?),
                None => format!("{own}/{line}"),
            };
            let place = place_of_backup(&path)?.strip_suffix('/').filter(|place| *place != own)?;
            Some(if place.is_empty() { "/".into() } else { place.to_owned() })
        };
        let lines = listed.lines().filter(|line| !line.starts_with("sftp>"));
        let places: BTreeSet<String> = lines.filter_map(|line| place(line.trim_end())).collect();
        places.into_iter().map(|directory| self.address_of(directory)).collect()
    }

    pub fn put(&self, host: &dyn Host, object: &Object, file: &Path) -> Result<(), StorageError> {
        let partial = format!("{}{PARTIAL}", object.path());
        let commands = [
            // With the dash, a failure does not count.
            format!("-mkdir {}", quoted(&object.folder)),
            format!("put -f {} {}", quoted(&absolute(file)?), quoted(&partial)),
            format!("rename {} {}", quoted(&partial), quoted(&object.path())),
        ];
        self.run(host, "store a file", &commands, transfer_limit(object.size)).map(drop).inspect_err(|_| {
            // The server may be full. If it is away, the next upload sweeps.
            let _ = self.delete(host, [partial].into_iter());
        })
    }

    pub fn get(&self, host: &dyn Host, object: &Object, file: &Path) -> Result<(), StorageError> {
        let command = format!("get {} {}", quoted(&object.path()), quoted(&absolute(file)?));
        self.run(host, "fetch a file", &[command], transfer_limit(object.size)).map(drop)
    }

    pub fn delete(&self, host: &dyn Host, paths: impl Iterator<Item = String>) -> Result<(), StorageError> {
        let commands: Vec<String> = paths.map(|path| format!("rm {}", quoted(&path))).collect();
        if commands.is_empty() {
            Ok(())
        } else {
            self.run(host, "delete a file", &commands, PATIENCE).map(drop)
        }
    }

    pub fn sweep(
        &self,
        host: &dyn Host,
        folder: &str,
        is_abandoned: impl Fn(&str) -> bool,
    ) -> Result<(), StorageError> {
        let all = self.list_with_partial(host, Some(folder), PATIENCE)?;
        let left = all.iter().filter(|it| it.name.strip_suffix(PARTIAL).is_some_and(&is_abandoned));
        self.delete(host, left.map(Object::path))
    }

    fn run(
        &self,
        host: &dyn Host,
        action: &'static str,
        commands: &[String],
        limit: Duration,
    ) -> Result<String, StorageError> {
        self.run_in(host, &self.directory, commands, limit).map_err(|error| match error {
            HostError::Failed { stderr, .. } => self.explained(host, action, &stderr, limit.min(PATIENCE)),
            HostError::TimedOut { seconds, .. } => self.failure(action, format!("no end within {seconds} s")),
            other => other.into(),
        })
    }

    fn run_in(
        &self,
        host: &dyn Host,
        directory: &str,
        commands: &[String],
        limit: Duration,
    ) -> Result<String, HostError> {
        let mut options = Vec::from(OPTIONS.map(String::from));
        options.extend(self.port.map(|port| format!("Port={port}")));
        let temporary =
            if self.environment.is_unattended { PathBuf::from("/run") } else { std::env::temp_dir() };
        let mut provided = Vec::new();
        for (file, option, only) in [
            (&self.key, "IdentityFile", "IdentitiesOnly=yes"),
            (&self.known_hosts, "UserKnownHostsFile", "StrictHostKeyChecking=yes"),
        ] {
            let Some(file) = file else { continue };
            let file = file.provide(host, &temporary)?;
            let path = quoted(&file.path.to_string_lossy().replace('%', "%%"));
            options.extend([format!("{option}={path}"), only.into()]);
            provided.push(file);
        }
        let options = options.into_iter().flat_map(|option| ["-o".into(), option]);
        let arguments: Vec<String> =
            options.chain(["-b", "-", "--", &self.login].map(String::from)).collect();
        let script: String = [&format!("cd {}", quoted(directory))]
            .into_iter()
            .chain(commands)
            .map(|it| format!("{it}\n"))
            .collect();
        self.environment.run(host, "sftp", &arguments, script.as_bytes(), limit)
    }

    /// `sftp` names neither the directory that is missing nor what is wrong with a key.
    fn explained(&self, host: &dyn Host, action: &'static str, said: &str, limit: Duration) -> StorageError {
        let login = self.login.clone();
        if let Some(key) = self.key.as_ref().filter(|_| said.contains(LOGIN_REFUSED))
            && let Some(fault) = key.key_fault(host)
        {
            return StorageError::Key { login, path: key.path.clone(), fault };
        }
        let is_missing = |said: &str| said.contains("No such file");
        let enter = |directory: &str| self.run_in(host, directory, &[], limit);
        if is_missing(said)
            && matches!(enter(&self.directory), Err(HostError::Failed { stderr, .. }) if is_missing(&stderr))
        {
            let relative = self.directory.strip_prefix("/.").filter(|rest| rest.starts_with('/'));
            let in_home =
                self.directory.starts_with('/').then(|| format!(".{}", relative.unwrap_or(&self.directory)));
            let in_home = in_home.filter(|it| enter(it).is_ok()).map(|it| self.address_of(it).to_string());
            let directory = self
                .directory
                .strip_prefix('.')
                .map_or_else(|| self.directory.clone(), |it| format!("~{it}"));
            return StorageError::NoDirectory { login, directory, in_home };
        }
        let said = said.replace('\r', "");
        // The folder exists nearly always.
        let causes: Vec<&str> = said.split("; ").filter(|it| !it.starts_with("remote mkdir")).collect();
        self.failure(action, causes.join("; "))
    }

    fn failure(&self, action: &'static str, said: String) -> StorageError {
        StorageError::Sftp {
            login: self.login.clone(),
            action,
            said,
            is_unattended: self.environment.is_unattended,
        }
    }
}

/// One word for `sftp` and for an option of `ssh`. In quotes, `*` and `?` are no patterns.
fn quoted(word: &str) -> String {
    format!("\"{}\"", word.replace('\\', "\\\\").replace('"', "\\\""))
}

/// The files and directories of a listing, without those that have spaces in their names.
fn entries(listing: &str) -> impl Iterator<Item = Entry<'_>> {
    listing.lines().filter_map(|line| {
        let [mode, _links, _user, _group, size, _month, _day, _time, name] =
            line.split_whitespace().collect::<Vec<_>>()[..]
        else {
            return None;
        };
        let is_directory = mode.starts_with('d');
        (is_directory || mode.starts_with('-')).then_some(Entry {
            is_directory,
            size: size.parse().ok()?,
            name: name.rsplit('/').next()?,
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_listing_gives_sizes_and_names() {
        let listing = "sftp> cd \"/srv/a b c d e f g\"\nsftp> ls -ln
drwx------    ? 0        0            4096 Dec 29 03:10 6f1c
-rw-------    ? 1000     1000     2147483648 Dec 29  2025 ./etcd.tar.age
-rw-------    ? 0        0               5 Dec 29 03:10 my notes
lrwxrwxrwx    ? 0        0               5 Dec 29 03:10 newest
";
        let expected = [
            Entry { is_directory: true, size: 4096, name: "6f1c" },
            Entry { is_directory: false, size: 1 << 31, name: "etcd.tar.age" },
        ];
        assert_eq!(entries(listing).collect::<Vec<_>>(), expected);
    }
}
