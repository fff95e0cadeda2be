//! Mounts below the kubelet's directory.

use std::path::Path;

use cluster::artifacts::layout::KUBELET_DIR;
use host::{Host, HostError, UnmountFlags};

use crate::plan::Before;

/// What could not be unmounted.
#[derive(Debug, thiserror::Error)]
#[error("encountered the following errors while unmounting directories in {directory:?}: {}", aggregate(.failures))]
pub struct UnmountError {
    pub directory: String,
    /// One message for each mount.
    pub failures: Vec<String>,
}

/// Formats errors as Go's aggregate does: several are enclosed in brackets.
fn aggregate(failures: &[String]) -> String {
    match failures {
        [one] => one.clone(),
        many => format!("[{}]", many.join(", ")),
    }
}

/// Unmounts everything below a directory, innermost first. The directory itself, and mounts that existed `before`, stay
/// mounted.
pub fn everything_below(
    host: &dyn Host,
    directory: &Path,
    flags: UnmountFlags,
    before: Option<&Before>,
    mut warn: impl FnMut(String),
) -> Result<(), UnmountError> {
    let fail = |failures| UnmountError { directory: format!("{}/", directory.display()), failures };
    let mounts = host.mounts().map_err(|e| fail(vec![e.to_string()]))?;
    let mut failures = Vec::new();
    // Go in reverse order, because later mounts may cover earlier ones.
    for mount in mounts.iter().rev() {
        let stays = before.is_some_and(|before| before.mounts_at(&mount.target) > 0);
        if stays || mount.target == directory || !mount.target.starts_with(directory) {
            continue;
        }
        match host.unmount(&mount.target, flags) {
            Ok(()) => {}
            // A duplicate that went away together with its shared peer.
            Err(e) if is_invalid(&e) => {
                warn(format!("Ignoring EINVAL error while unmounting {:?}", mount.target));
            }
            Err(e) => {
                let cause = e.io().map_or_else(|| e.to_string(), ToString::to_string);
                failures.push(format!("failed to unmount {:?}: {cause}", mount.target));
            }
        }
    }
    if failures.is_empty() { Ok(()) } else { Err(fail(failures)) }
}

fn is_invalid(error: &HostError) -> bool {
    error.io().is_some_and(|e| e.kind() == std::io::ErrorKind::InvalidInput)
}

/// Unmounts the kubelet's directory until only the mounts from `before` remain. The kubelet bind-mounts the directory on
/// itself, and does so at every start if the path contains a symbolic link.
pub fn kubelet_directory(host: &dyn Host, before: impl Fn(&Path) -> usize) -> Result<(), HostError> {
    let Some(kubelet) = host.canonical(Path::new(KUBELET_DIR))? else { return Ok(()) };
    let (on_it, others): (Vec<_>, Vec<_>) =
        host.mounts()?.into_iter().map(|mount| mount.target).partition(|target| *target == kubelet);
    // Mounts below the directory keep it busy.
    if others.iter().any(|target| target.starts_with(&kubelet) && before(target) == 0) {
        return Ok(());
    }
    on_it.iter().skip(before(&kubelet)).try_for_each(|_| host.unmount(&kubelet, UnmountFlags::default()))
}

/// The flags by their names in the configuration.
pub(super) fn flags(names: &[String]) -> UnmountFlags {
    let has = |name: &str| names.iter().any(|given| given == name);
    UnmountFlags {
        force: has("MNT_FORCE"),
        detach: has("MNT_DETACH"),
        expire: has("MNT_EXPIRE"),
        no_follow: has("UMOUNT_NOFOLLOW"),
    }
}
