//! The keys that changes of encryption have dropped. A node keeps them, because a plain snapshot has no keys of its own.

use host::files::FileSpec;
use host::{HostError, Secret};
use kubeadm::Context;
use kubeadm::observed::encryption::{FORMER_KEYS, hash, key_files};
use kubeadm::observed::manifest::certificates_dir;

use super::keyring::Keyring;

/// Keeps the configuration that `next` replaces, if it has a key that `next` lacks.
pub(super) fn keep(context: Context<'_>, former: &[u8], next: &Keyring) -> Result<(), HostError> {
    let is_dropping =
        |keyring: Keyring| keyring.providers().any(|it| it.key().encrypts() && !next.has(&it.key()));
    if !Keyring::parse(former).is_ok_and(is_dropping) {
        return Ok(());
    }
    let (directory, digest) = (context.state_directory.join(FORMER_KEYS), hash(former));
    context.host.create_directories(&directory, 0o700)?;
    let file = directory.join(format!("{}.yaml", digest.rsplit(':').next().unwrap_or_default()));
    context.host.write_file(&FileSpec::new(&file, 0o600, former))
}

/// The configurations that this node has kept, also those that a reset has left of an earlier cluster.
pub(super) fn load(context: Context<'_>) -> Result<Vec<Secret<Vec<u8>>>, HostError> {
    let files = key_files(context, &certificates_dir(context.host))?;
    files.iter().map(|file| Ok(Secret::new(context.host.read(file)?.unwrap_or_default()))).collect()
}
