//! Waits for the package manager's lock, and reports who holds it.

use std::path::Path;
use std::time::Duration;

use host::action::Action;
use host::packages::{PackageAction, PackageManager};
use host::{HostError, Observe};

use crate::Context;
use crate::actions::bundled::doing;

const PACKAGE_LOCK_POLL_INTERVAL: Duration = Duration::from_secs(2);
/// A full system upgrade can hold the lock for minutes. A `cluster` command waits 15 minutes for a host's answer.
const PACKAGE_LOCK_TIMEOUT: Duration = Duration::from_secs(720);
/// How often a command is run if other programs keep taking the lock first.
const ATTEMPTS: usize = 3;

/// Returns when no other process holds the package manager's locks.
pub fn wait(context: Context<'_>, manager: PackageManager) -> Result<(), HostError> {
    let mut waited = Duration::ZERO;
    while let Some((path, holder)) = holder(context.host, manager)? {
        if waited >= PACKAGE_LOCK_TIMEOUT {
            return Err(HostError::Locked { path: path.into(), holder });
        }
        if waited.is_zero() {
            context.tell(doing(&format!("wait for {holder}, which is changing packages")));
        }
        context.host.sleep(PACKAGE_LOCK_POLL_INTERVAL);
        waited += PACKAGE_LOCK_POLL_INTERVAL;
    }
    Ok(())
}

/// Runs the package manager once its locks are free, with the host's proxy, and returns what it prints. apt does not wait for all locks
/// itself.
pub fn run(
    context: Context<'_>,
    manager: PackageManager,
    action: PackageAction<'_>,
) -> Result<String, HostError> {
    let proxies = context.secret_proxies()?;
    let attempt = || {
        wait(context, manager)?;
        context.host.act_and_read(match proxies.as_slice() {
            [] => Action::Packages(manager, action),
            proxies => Action::PackagesThroughProxy(manager, action, proxies),
        })
    };
    for _ in 1..ATTEMPTS {
        match attempt() {
            Err(HostError::Failed { .. }) if holder(context.host, manager)?.is_some() => {}
            ended => return ended,
        }
    }
    attempt()
}

/// A lock that is held, and the process that holds it.
fn holder(host: &dyn Observe, manager: PackageManager) -> Result<Option<(&'static str, String)>, HostError> {
    for path in manager.locks() {
        if let Some(process) = host.lock_holder(Path::new(path))? {
            let name = host.read(Path::new(&format!("/proc/{process}/comm")))?.unwrap_or_default();
            return Ok(Some((
                path,
                format!("{} (process {process})", String::from_utf8_lossy(&name).trim()),
            )));
        }
    }
    Ok(None)
}
