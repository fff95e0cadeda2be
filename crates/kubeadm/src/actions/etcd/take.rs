//! Streams a snapshot from an etcd member to a file.

use std::path::{Path, PathBuf};

use cluster::etcd::snapshot::TrailingHash;
use cluster::etcd::{Client, EtcdError};
use host::files::PartialFile;
use host::{Code, Explain, Host, HostError};
use pki::{CertificateKey, StreamSealer};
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
    Encryption(#[from] pki::SealError),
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

/// Streams a snapshot to a file, encrypted if a key is given. The file gets its final name only when it is complete, on
/// disk, and verified. `data` is the data directory of this node's member, if space must stay free for it.
pub async fn take(
    host: &dyn Host,
    client: &Client,
    path: &Path,
    key: Option<&CertificateKey>,
    data: Option<&Path>,
) -> Result<Taken, TakeError> {
    // Begin the file first: that removes the partial file of a killed run, and frees its space.
    let mut arriving = Arriving::begin(host, path, key)?;
    let size = client.status().await?.db_size.try_into().unwrap_or_default();
    space::require(host, path.parent().unwrap_or(path), size, data)?;
    client.snapshot(|part| arriving.add(part)).await?;
    arriving.complete(path)
}

/// A snapshot that is being received.
struct Arriving<'a> {
    file: Box<dyn PartialFile + 'a>,
    sealer: Option<StreamSealer>,
    hash: TrailingHash,
    size: u64,
}

impl<'a> Arriving<'a> {
    fn begin(host: &'a dyn Host, path: &Path, key: Option<&CertificateKey>) -> Result<Self, TakeError> {
        let mut file = host.begin_file(path, 0o600)?;
        let sealer = key.map(StreamSealer::new).transpose()?;
        if let Some(sealer) = &sealer {
            file.append(sealer.header())?;
        }
        Ok(Self { file, sealer, hash: TrailingHash::default(), size: 0 })
    }

    fn add(&mut self, part: &[u8]) -> Result<(), TakeError> {
        self.hash.update(part);
        self.size += part.len() as u64;
        match &mut self.sealer {
            Some(sealer) => self.file.append(&sealer.seal(part)?)?,
            None => self.file.append(part)?,
        }
        Ok(())
    }

    fn complete(self, path: &Path) -> Result<Taken, TakeError> {
        let hash = self.hash.finish().ok_or_else(|| TakeError::Altered { path: path.into() })?;
        let rest = self.sealer.map_or(Ok(Vec::new()), StreamSealer::finish)?;
        self.file.complete(&rest)?;
        Ok(Taken { size: self.size, hash })
    }
}

/// Writes a file as if a member had sent these bytes.
#[cfg(any(test, feature = "testbed"))]
pub fn take_from(
    host: &dyn Host,
    sent: &[u8],
    path: &Path,
    key: Option<&CertificateKey>,
) -> Result<Taken, TakeError> {
    let mut arriving = Arriving::begin(host, path, key)?;
    sent.chunks(1_500_000).try_for_each(|part| arriving.add(part))?;
    arriving.complete(path)
}
