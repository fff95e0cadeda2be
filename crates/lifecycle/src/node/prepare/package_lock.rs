//! Waits for the package manager's lock, and reports who holds it.

use std::path::Path;
use std::time::Duration;

use host::HostError;
use host::packages::PackageManager;
use kubeadm::Context;
use kubeadm::actions::bundled::doing;

const PACKAGE_LOCK_POLL_INTERVAL: Duration = Duration::from_secs(2);
/// A full system upgrade can hold the lock for minutes.
const PACKAGE_LOCK_TIMEOUT: Duration = Duration::from_secs(900);

/// Returns when no other process holds the package manager's locks.
pub(super) fn wait(context: Context<'_>, manager: PackageManager) -> Result<(), HostError> {
    let host = context.host;
    let mut waited = Duration::ZERO;
    for path in manager.locks().iter().map(Path::new) {
        while let Some(process) = host.lock_holder(path)? {
            let name = host.read(Path::new(&format!("/proc/{process}/comm")))?.unwrap_or_default();
            let holder = format!("{} (process {process})", String::from_utf8_lossy(&name).trim());
            if waited >= PACKAGE_LOCK_TIMEOUT {
                return Err(HostError::Locked { path: path.to_owned(), holder });
            }
            if waited.is_zero() {
                context.tell(doing(&format!("wait for {holder}, which is changing packages")));
            }
            host.sleep(PACKAGE_LOCK_POLL_INTERVAL);
            waited += PACKAGE_LOCK_POLL_INTERVAL;
        }
    }
    Ok(())
}
