//! Places that keep backups: a directory, an S3 bucket, an SFTP server, or whatever a user's program reaches.
//!
//! Files lie in folders, one level deep. A file is listed only once it is complete.

#![allow(missing_docs, reason = "not published: a comment is there where a name does not say it")]

mod address;
mod comparison;
mod directory;
mod environment;
mod error;
mod program;
mod s3;
mod sftp;

use std::path::{Path, PathBuf};
use std::time::Duration;

use host::{Host, HostError, Observe};

pub use address::Address;
use comparison::Comparison;
use directory::{Directory, copy};
use environment::Environment;
pub use error::StorageError;
use program::Program;
use s3::Bucket;
pub use sftp::KeyFault;
use sftp::Server;

/// How long a program may take for anything but a transfer, unless the caller has less time.
pub const PATIENCE: Duration = Duration::from_secs(120);
/// The slowest transfer that is waited for, in bytes a second.
const SLOWEST: u64 = 32 << 10;
/// The search for backups near a target only improves a message, so it ends after this time.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(15);
const MOST_OTHER_PLACES: usize = 5;

/// What gives access to a target.
#[derive(Clone, Copy, Debug, Default)]
pub struct Access<'a> {
    /// For S3, variables as AWS names them. For SFTP, a private key.
    pub credentials: Option<&'a Path>,
    /// For S3, the certificates of private CAs. For SFTP, lines of `known_hosts`.
    pub trust: Option<&'a Path>,
    /// `HTTPS_PROXY` and its relatives, and what else a program gets. A proxy in the credentials of S3 takes precedence.
    pub variables: &'a [(String, String)],
    /// Whether programs run as under a timer, whoever calls. Unless `variables` say otherwise, they then get root's home directory,
    /// the system's `PATH`, and no SSH agent.
    pub is_unattended: bool,
}

/// A stored file.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Object {
    pub folder: String,
    pub name: String,
    pub size: u64,
    /// The version of an object that a delete marker hides; see [`Target::list_hidden`].
    pub version: Option<String>,
}

/// What a deletion has done.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Deletion {
    Removed,
    /// A bucket with versions has only added a delete marker, so the data still takes up space.
    Hidden,
}

/// A place for files.
pub struct Target<'a> {
    host: &'a dyn Host,
    kind: Kind,
    patience: Duration,
}

enum Kind {
    S3(Box<Bucket>),
    Sftp(Box<Server>),
    Program(Program),
    Directory(Directory),
}

impl Object {
    /// `FOLDER/NAME`.
    pub fn path(&self) -> String {
        format!("{}/{}", self.folder, self.name)
    }

    fn at(path: &str, size: u64) -> Option<Self> {
        let (folder, name) =
            path.split_once('/').filter(|(_, name)| !name.is_empty() && !name.contains('/'))?;
        Some(Self { folder: folder.into(), name: name.into(), size, version: None })
    }
}

impl<'a> Target<'a> {
    /// Reads the credentials. Opens no connection.
    pub fn open(host: &'a dyn Host, address: &Address, access: Access<'_>) -> Result<Self, StorageError> {
        let kind = match address {
            Address::S3 { bucket, prefix } => Kind::S3(Bucket::open(host, (bucket, prefix), access)?.into()),
            Address::Sftp { login, port, directory } => {
                Kind::Sftp(Server::new(host, (login, *port), directory, access)?.into())
            }
            Address::Program(path) => {
                Kind::Program(Program { path: path.clone(), environment: Environment::of(host, access)? })
            }
            Address::Directory(path) => Kind::Directory(Directory(path.clone())),
        };
        Ok(Self { host, kind, patience: PATIENCE })
    }

    /// The same target, for a caller that has only this much time for a list.
    pub fn within(self, patience: Duration) -> Self {
        Self { patience, ..self }
    }

    /// Whether the target is a directory of this machine.
    pub fn is_local(&self) -> bool {
        matches!(self.kind, Kind::Directory(_))
    }

    /// The path of an object in a directory, where it can be read and written without a transfer.
    pub fn local_file(&self, object: &Object) -> Option<PathBuf> {
        let Kind::Directory(directory) = &self.kind else { return None };
        Some(directory.file(object))
    }

    /// Creates a folder of a directory. Other targets create theirs with the first object.
    pub fn create_folder(&self, folder: &str) -> Result<(), StorageError> {
        let Kind::Directory(directory) = &self.kind else { return Ok(()) };
        directory.create_folder(self.host, folder)
    }

    /// The files in one folder, or in all, sorted.
    pub async fn list(&self, folder: Option<&str>) -> Result<Vec<Object>, StorageError> {
        let mut objects = match &self.kind {
            Kind::S3(bucket) => bucket.list(folder, self.patience).await?,
            Kind::Sftp(server) => server.list(self.host, folder, self.patience)?,
            Kind::Program(program) => program.list(self.host, self.patience)?,
            Kind::Directory(directory) => directory.list(self.host, folder)?,
        };
        objects.retain(|object| folder.is_none_or(|folder| object.folder == folder));
        objects.sort();
        Ok(objects)
    }

    /// The folders that the last list of all folders has left out, because this user may not read them.
    pub fn closed_folders(&self) -> Vec<String> {
        let Kind::Sftp(server) = &self.kind else { return Vec::new() };
        server.closed_folders.borrow().clone()
    }

    /// The newest version of each object that somebody has deleted in a bucket with versions, sorted. Other targets have none.
    pub async fn list_hidden(&self, folder: Option<&str>) -> Result<Vec<Object>, StorageError> {
        let Kind::S3(bucket) = &self.kind else { return Ok(Vec::new()) };
        let mut objects = bucket.list_hidden(folder, self.patience).await?;
        objects.sort();
        Ok(objects)
    }

    /// A few addresses near this one that have backups. What cannot be searched in a short time is left out.
    pub async fn other_places(&self) -> Vec<String> {
        let limit = self.patience.min(SEARCH_TIMEOUT);
        let places = match &self.kind {
            Kind::S3(bucket) => {
                tokio::time::timeout(limit, bucket.other_places(limit)).await.unwrap_or_default()
            }
            Kind::Sftp(server) => server.other_places(self.host, limit),
            Kind::Program(_) | Kind::Directory(_) => Vec::new(),
        };
        places.iter().take(MOST_OTHER_PLACES).map(Address::to_string).collect()
    }

    /// Stores a file of the object's size. An object of the same name is replaced.
    pub async fn put(&self, object: &Object, file: &Path) -> Result<(), StorageError> {
        match &self.kind {
            Kind::S3(bucket) => bucket.put(self.host, object, file).await,
            Kind::Sftp(server) => server.put(self.host, object, file),
            Kind::Program(program) => program.transfer(self.host, "put", object, file),
            Kind::Directory(directory) => {
                self.create_folder(&object.folder)?;
                copy(self.host, file, &directory.file(object))
            }
        }
    }

    /// Fetches an object into a file with mode 0600, which appears only if it has the listed size.
    pub async fn get(&self, object: &Object, file: &Path) -> Result<(), StorageError> {
        let (host, partial) = (self.host, file.with_added_extension("part"));
        let fetched = match &self.kind {
            Kind::S3(bucket) => return bucket.get(host, object, file).await,
            Kind::Sftp(server) => server.get(host, object, &partial),
            Kind::Program(program) => program.transfer(host, "get", object, &partial),
            Kind::Directory(directory) => copy(host, &directory.file(object), &partial),
        };
        let completed = fetched.and_then(|()| match host.info(&partial)?.map_or(0, |info| info.size) {
            size if size == object.size => {
                host.set_mode(&partial, 0o600)?;
                Ok(host.replace_file(&partial, file)?)
            }
            size => Err(StorageError::Incomplete { name: object.path(), size, expected: object.size }),
        });
        host.remove_file(&partial)?;
        completed
    }

    /// Reads an object back, and returns whether it has exactly the bytes of `file`. A failed read is an error.
    ///
    /// SFTP and programs need room for a second file beside `file`.
    pub async fn holds(&self, object: &Object, file: &Path) -> Result<bool, StorageError> {
        let (host, fetched_file) = (self.host, file.with_added_extension("part"));
        let comparison = Comparison::with(host, file)?;
        // What a killed run has left must not pass for what the target hands out.
        host.remove_file(&fetched_file)?;
        let fetched = match &self.kind {
            Kind::S3(bucket) => return bucket.holds(object, comparison).await,
            Kind::Sftp(server) => server.get(host, object, &fetched_file),
            Kind::Program(program) => program.transfer(host, "get", object, &fetched_file),
            Kind::Directory(directory) => return Ok(comparison.equals(&directory.file(object))?),
        };
        let is_equal = fetched.and_then(|()| Ok(comparison.equals(&fetched_file)?));
        host.remove_file(&fetched_file)?;
        is_equal
    }

    /// Deletes objects, up to the first failure. Versions in a bucket are never deleted.
    pub async fn delete(&self, objects: &[&Object]) -> Result<Deletion, StorageError> {
        let mut deletion = Deletion::Removed;
        match &self.kind {
            Kind::S3(bucket) => {
                for object in objects {
                    if bucket.delete(object).await? == Deletion::Hidden {
                        deletion = Deletion::Hidden;
                    }
                }
            }
            Kind::Sftp(server) => server.delete(self.host, objects.iter().map(|it| it.path()))?,
            Kind::Program(program) => {
                objects.iter().try_for_each(|object| program.delete(self.host, object))?
            }
            Kind::Directory(directory) => objects
                .iter()
                .try_for_each(|object| self.host.remove_file(&directory.file(object)).map(drop))?,
        }
        Ok(deletion)
    }

    /// Removes what broken uploads have left in a folder, of the files whose names `is_abandoned` accepts.
    pub async fn sweep(&self, folder: &str, is_abandoned: impl Fn(&str) -> bool) -> Result<(), StorageError> {
        match &self.kind {
            Kind::S3(bucket) => bucket.sweep(folder, is_abandoned).await,
            Kind::Sftp(server) => server.sweep(self.host, folder, is_abandoned),
            Kind::Program(_) => Ok(()),
            Kind::Directory(directory) => Ok(directory.sweep(self.host, folder, is_abandoned)?),
        }
    }
}

/// For the path of a backup, what precedes its folder: nothing, or a text with a slash at its end.
fn place_of_backup(path: &str) -> Option<&str> {
    let (folder, name) = path.rsplit_once('/')?;
    let is_backup = name.starts_with("etcd-") && name.ends_with(".tar.age");
    is_backup.then(|| folder.rfind('/').map_or("", |end| &folder[..=end]))
}

/// How long the transfer of so many bytes may take.
fn transfer_limit(bytes: u64) -> Duration {
    PATIENCE + Duration::from_secs(bytes / SLOWEST)
}

/// Reads credentials, a key or certificates. They have only ASCII letters, so the encoding of a comment must not stop a backup.
fn read_named(host: &dyn Observe, path: &Path) -> Result<host::Secret<String>, StorageError> {
    let missing = || HostError::file("read", PathBuf::from(path), std::io::ErrorKind::NotFound);
    let content = host::Secret::new(host.read_at_most(path, host::SMALL_FILE_LIMIT)?.ok_or_else(missing)?);
    Ok(host::Secret::new(host::text::lossy(content.expose())))
}
