//! Streams a snapshot from an etcd member to a file.

use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, Sender, channel};

use cluster::etcd::snapshot::TrailingHash;
use cluster::etcd::snapshot::archive::{self, SavedFile};
use cluster::etcd::{Client, EtcdError};
use host::files::PartialFile;
use host::{Code, Explain, Host, HostError};
use jiff::Timestamp;
use pki::{AgeIdentity, AgeWriter};
use thiserror::Error;

use crate::actions::error::ChangeError;
use crate::actions::etcd::space::{self, SpaceError};

/// The size and hash of a saved snapshot.
pub struct Taken {
    /// The size in bytes.
    pub size: u64,
    /// The SHA-256 at the end of the snapshot, in hexadecimal.
    pub hash: String,
}

/// The form of a snapshot's file.
#[derive(Clone, Copy)]
pub enum Form<'a> {
    Plain,
    /// An encrypted [archive] with other files, as of this time.
    Archive(&'a AgeIdentity, &'a [SavedFile], Timestamp),
}

/// Why a snapshot was not saved. No file is left behind.
#[derive(Debug, Error)]
pub enum TakeError {
    /// A member refused, or stopped half-way.
    #[error(transparent)]
    Etcd(#[from] EtcdError),
    /// The file cannot be written.
    #[error(transparent)]
    Host(#[from] HostError),
    /// The disk has no room for the snapshot.
    #[error(transparent)]
    Space(#[from] SpaceError),
    /// The received data does not match etcd's hash.
    #[error(
        "the snapshot for {path} is incomplete or damaged: its SHA-256 differs from the one that etcd sent"
    )]
    Altered { path: PathBuf },
    /// The cryptographic library refused.
    #[error("the snapshot cannot be encrypted")]
    Encryption(#[source] io::Error),
}

impl Explain for TakeError {
    fn inner(&self) -> Option<&dyn Explain> {
        Some(match self {
            Self::Etcd(e) => e,
            Self::Host(e) => e,
            Self::Space(e) => e,
            _ => return None,
        })
    }

    fn code(&self) -> Code {
        match self {
            Self::Altered { .. } => Code("etcd.snapshot-damaged"),
            Self::Encryption(_) => Code("etcd.keys-sealed"),
            Self::Etcd(_) | Self::Host(_) | Self::Space(_) => self.inner_code(),
        }
    }

    fn help(&self) -> Option<String> {
        match self {
            Self::Altered { .. } => Some("run the command again; the damaged file was removed".into()),
            _ => self.inner()?.help(),
        }
    }
}

impl From<TakeError> for ChangeError {
    fn from(error: TakeError) -> Self {
        match error {
            TakeError::Etcd(e) => Self::Etcd(e.into()),
            TakeError::Host(e) => e.into(),
            refused @ (TakeError::Space(_) | TakeError::Altered { .. } | TakeError::Encryption(_)) => {
                Self::Refused { reason: refused.to_string(), help: refused.help().unwrap_or_default() }
            }
        }
    }
}

/// Streams a snapshot to a file. The file gets its final name only when it is complete, on
/// disk, and verified. `data` is the data directory of this node's member, if space must stay free for it.
pub async fn take(
    host: &dyn Host,
    client: &Client,
    path: &Path,
    form: Form<'_>,
    data: Option<&Path>,
) -> Result<Taken, TakeError> {
    // Begin the file first: that removes the partial file of a killed run, and frees its space.
    let mut arriving = Arriving::begin(host, path, form)?;
    let size = client.status().await?.db_size.try_into().unwrap_or_default();
    space::require(host, path.parent().unwrap_or(path), size, data)?;
    client.snapshot(|part, size| arriving.add(part, size)).await?;
    arriving.complete(path)
}

/// Hands the output of the encryption back, so that errors of the file keep their type.
struct Ciphertext(Sender<Vec<u8>>);

impl Write for Ciphertext {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.send(bytes.into()).map(|()| bytes.len()).map_err(io::Error::other)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// A snapshot that is being received.
struct Arriving<'a> {
    file: Box<dyn PartialFile + 'a>,
    encryption: Option<(AgeWriter<Ciphertext>, Receiver<Vec<u8>>)>,
    form: Form<'a>,
    hash: TrailingHash,
    size: u64,
    /// The size that etcd has announced.
    expected: u64,
}

impl<'a> Arriving<'a> {
    fn begin(host: &'a dyn Host, path: &Path, form: Form<'a>) -> Result<Self, TakeError> {
        let file = host.begin_file(path, 0o600)?;
        let encryption = match (form, channel()) {
            (Form::Plain, _) => None,
            (Form::Archive(identity, ..), (sender, receiver)) => {
                Some((identity.encrypt(Ciphertext(sender)).map_err(TakeError::Encryption)?, receiver))
            }
        };
        Ok(Self { file, encryption, form, hash: TrailingHash::default(), size: 0, expected: 0 })
    }

    fn add(&mut self, part: &[u8], expected: u64) -> Result<(), TakeError> {
        if let (Form::Archive(_, files, time), 0) = (self.form, self.size) {
            self.write(archive::beginning(files, expected, time)?.expose())?;
        }
        self.hash.update(part);
        (self.size, self.expected) = (self.size + part.len() as u64, expected);
        self.write(part)
    }

    fn write(&mut self, part: &[u8]) -> Result<(), TakeError> {
        let Some((writer, ciphertext)) = &mut self.encryption else { return Ok(self.file.append(part)?) };
        writer.write_all(part).map_err(TakeError::Encryption)?;
        Ok(ciphertext.try_iter().try_for_each(|part| self.file.append(&part))?)
    }

    fn complete(mut self, path: &Path) -> Result<Taken, TakeError> {
        let altered = || TakeError::Altered { path: path.into() };
        if let Form::Archive(..) = self.form {
            if self.size != self.expected {
                return Err(altered());
            }
            self.write(&archive::end(self.size))?;
        }
        let hash = self.hash.finish().ok_or_else(altered)?;
        let mut rest = Vec::new();
        if let Some((writer, ciphertext)) = self.encryption {
            writer.finish().map_err(TakeError::Encryption)?;
            rest.extend(ciphertext.try_iter().flatten());
        }
        self.file.complete(&rest)?;
        Ok(Taken { size: self.size, hash })
    }
}

/// Writes a file as if a member had sent these bytes.
#[cfg(any(test, feature = "testbed"))]
pub fn take_from(host: &dyn Host, sent: &[u8], path: &Path, form: Form<'_>) -> Result<Taken, TakeError> {
    let mut arriving = Arriving::begin(host, path, form)?;
    sent.chunks(1_500_000).try_for_each(|part| arriving.add(part, sent.len() as u64))?;
    arriving.complete(path)
}
