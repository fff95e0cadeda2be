//! Keys and CSRs are written only to private directories. Otherwise another user could replace a CSR before it is signed, and
//! the key that is installed with the certificate.

use std::path::Path;

use super::error::CertsError;
use crate::observed::private_place::exposed;
use crate::{Context, Difference};

/// Refuses a file if its directory, or one above it, belongs to another user or is writable by others. Under the name `kubeadm`
/// any directory is accepted, as in kubeadm.
pub(super) fn require_around(context: Context<'_>, file: &Path) -> Result<(), CertsError> {
    if !context.does(Difference::RefusesSharedDirectories) {
        return Ok(());
    }
    let directory = file.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."));
    match exposed(context.host, directory)? {
        Some(_) => Err(CertsError::SharedDirectory { directory: directory.into() }),
        None => Ok(()),
    }
}
