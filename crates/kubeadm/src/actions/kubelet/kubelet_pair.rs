//! Stores the kubelet's client certificate and key in the kubelet's own format.
//!
//! Corresponds to the file store of `client-go/util/certificate`.

use std::path::{Path, PathBuf};

use host::files::FileSpec;
use host::{Host, HostError};
use pki::{Certificate, PrivateKey};

/// The link to the pair that is in use.
pub const CURRENT: &str = "kubelet-client-current.pem";

/// Writes certificate and key into one dated file, links to it, and returns the link. `chain` is the issued PEM, with the
/// certificate first.
pub fn store(
    host: &dyn Host,
    directory: &Path,
    chain: &[u8],
    certificate: &Certificate,
    key: &PrivateKey,
) -> Result<PathBuf, HostError> {
    host.create_directories(directory, 0o755)?;
    if host.windows().is_some() {
        // The keys that the kubelet writes inherit this access list.
        host.set_mode(directory, 0o700)?;
    }
    // DIFFERS: the kubelet names the file after the current time. The certificate's `NotBefore` is the same in a resumed run,
    // which therefore writes the same file and not a second one.
    let date = certificate.not_before().strftime("%Y-%m-%d-%H-%M-%S");
    let dated = directory.join(format!("kubelet-client-{date}.pem"));
    let mut pair = chain.to_vec();
    pair.extend_from_slice(key.to_pem().as_bytes());
    host.write_file(&FileSpec::new(&dated, 0o600, &pair))?;
    let current = directory.join(CURRENT);
    host.replace_link(&current, &dated)?;
    Ok(current)
}
