//! Writes certificates and keys, with kubeadm's paths and modes.

use std::path::Path;

use host::Host;
use host::files::FileSpec;
use pki::{Certificate, PrivateKey};

use crate::actions::error::ChangeError;
use crate::actions::host::replacement::{in_place_of, place};
pub(crate) use crate::observed::certificates::files::{PairPaths, load_chain, load_key};

const CERTIFICATE_MODE: u32 = 0o644;
const KEY_MODE: u32 = 0o600;

pub fn write_key(host: &dyn Host, path: &Path, key: &PrivateKey) -> Result<(), ChangeError> {
    write(host, path, KEY_MODE, key.to_pem().as_bytes())
}

/// Writes a certificate, followed by its intermediates.
pub fn write_certificates(host: &dyn Host, path: &Path, chain: &[Certificate]) -> Result<(), ChangeError> {
    write(host, path, CERTIFICATE_MODE, Certificate::bundle_to_pem(chain).as_bytes())
}

/// Writes a certificate chain and its key. Both files are complete before either replaces an old one.
pub(crate) fn write_pair(
    host: &dyn Host,
    paths: &PairPaths,
    chain: &[Certificate],
    key: &PrivateKey,
) -> Result<(), ChangeError> {
    let (certificates, key) = (Certificate::bundle_to_pem(chain), key.to_pem());
    let (key_path, certificate_path) = (place(host, &paths.key)?, place(host, &paths.certificate)?);
    let files = [
        in_place_of(host, FileSpec::new(&key_path, KEY_MODE, key.as_bytes()))?,
        in_place_of(host, FileSpec::new(&certificate_path, CERTIFICATE_MODE, certificates.as_bytes()))?,
    ];
    Ok(host.write_files(&files)?)
}

pub fn write_public_key(host: &dyn Host, path: &Path, key: &PrivateKey) -> Result<(), ChangeError> {
    write(host, path, KEY_MODE, key.public_key().to_pem().as_bytes())
}

/// Copies a file with its mode. A link is resolved first, because its own mode is always 0777.
pub(crate) fn copy(host: &dyn Host, from: &Path, to: &Path) -> Result<(), ChangeError> {
    let from = host.canonical(from)?.unwrap_or_else(|| from.into());
    let (Some(content), Some(info)) = (host.read(&from)?, host.info(&from)?) else { return Ok(()) };
    if let Some(parent) = to.parent() {
        host.create_directories(parent, 0o700)?;
    }
    Ok(host.write_file(&FileSpec::new(to, info.mode, &content))?)
}

fn write(host: &dyn Host, path: &Path, mode: u32, content: &[u8]) -> Result<(), ChangeError> {
    if let Some(parent) = path.parent() {
        host.create_directories(parent, 0o755)?;
    }
    Ok(host.write_file(&FileSpec::new(path, mode, content))?)
}

#[cfg(test)]
#[allow(clippy::disallowed_methods, reason = "the test prepares real files")]
mod tests {
    use std::fs::{self, Permissions};
    use std::os::unix::fs::{PermissionsExt, symlink};

    use host::Observe;
    use host::local::LocalHost;

    use super::*;

    #[test]
    fn a_copy_of_a_key_behind_a_link_is_as_closed_as_the_key() {
        let root = tempfile::tempdir().unwrap();
        let [key, link, kept] = ["key", "ca.key", "kept/ca.key"].map(|name| root.path().join(name));
        fs::write(&key, "secret").unwrap();
        fs::set_permissions(&key, Permissions::from_mode(0o600)).unwrap();
        symlink(&key, &link).unwrap();
        let host = LocalHost::new(None);
        copy(&host, &link, &kept).unwrap();
        assert_eq!(host.info(&kept).unwrap().map(|info| info.mode), Some(0o600));
    }
}
