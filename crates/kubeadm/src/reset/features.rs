//! What a reset does with the things that features own.

use std::path::{Path, PathBuf};

use host::{FileKind, Host, HostError, KeepTop};

use super::warning;
use crate::actions::etcd::{disk, halt};
use crate::actions::host::kept_file::KeptFile;
use crate::actions::kubelet::former_kubelet;
use crate::actions::unit::timer::end as end_timer;
use crate::notes::{AtReset, Note};
use crate::plan::RecordError;
use crate::situation::{Feature, names};
use crate::{Context, Difference};

/// The keys that stay, each with who needs it. `needs_encryption_keys` is what nothing else could decrypt.
pub(super) fn kept_keys(
    context: Context<'_>,
    certificates: &Path,
    needs_encryption_keys: Option<&str>,
) -> Vec<(Vec<PathBuf>, String)> {
    let of_feature = |feature: Feature| {
        let reason = match feature {
            Feature::Encryption => format!("{} cannot be read without these keys", needs_encryption_keys?),
            _ => feature.owns().after_reset.to_owned(),
        };
        Some((feature.keys_in(context, certificates), reason)).filter(|(keys, _)| !keys.is_empty())
    };
    Feature::ALL.into_iter().filter_map(of_feature).collect()
}

/// Says what happens to the keys and the timers of features, before the user is asked.
pub(super) fn announce(context: Context<'_>, certificates: &Path, kept_keys: &[(Vec<PathBuf>, String)]) {
    let warn = |text: String| context.tell(warning("kubewright:0", text).into());
    let list =
        |paths: &[PathBuf]| Vec::from_iter(paths.iter().map(|path| path.display().to_string())).join(", ");
    if !context.does(Difference::KeepsForeignFiles) {
        let keys = list(&Feature::ALL.map(|feature| feature.keys_in(context, certificates)).concat());
        if !keys.is_empty() {
            warn(format!("Deleting keys of which this may be the only copy: {keys}"));
        }
        return;
    }
    kept_keys.iter().for_each(|(keys, reason)| warn(format!("Keeping {}: {reason}", list(keys))));
    if Feature::Snapshots.is_on(context) {
        warn(if context.host.exists(&context.state_directory.join(names::SNAPSHOT_KEYS)) {
            "This node stops saving snapshots. After a join or a restore, start them again: kubewright etcd snapshot schedule --directory DIRECTORY".into()
        } else {
            format!("Keeping the timer {}: {}", names::SNAPSHOT_TIMER, Feature::Snapshots.owns().after_reset)
        });
    }
}

/// Removes a file or a directory with a copy of data or keys. The schedule of snapshots ends with its key.
pub(super) fn remove_copy(context: Context<'_>, path: &Path) -> Result<(), HostError> {
    let (host, snapshot_keys) = (context.host, context.state_directory.join(names::SNAPSHOT_KEYS));
    if path.starts_with(&snapshot_keys) {
        end_timer(host, names::SNAPSHOT_TIMER)?;
        return host.remove_tree(&snapshot_keys, KeepTop::Remove);
    }
    match host.info(path)? {
        Some(info) if info.kind == FileKind::Directory => host.remove_tree(path, KeepTop::Remove),
        _ => KeptFile::remove_copy(host, path),
    }
}

/// Removes the timers of a host that is no longer a node.
pub fn end_timers(context: Context<'_>) -> Result<(), HostError> {
    Feature::ALL
        .iter()
        .flat_map(|it| it.owns().timers)
        .try_for_each(|name| end_timer(context.host, name).map(drop))
}

/// Removes the files that a cluster file has given the API server. They may have secrets.
pub(super) fn remove_files(host: &dyn Host) -> Result<(), HostError> {
    let (link, versions) = (Path::new(names::FILES), Path::new(names::FILE_VERSIONS));
    if !host.read_link(link).is_ok_and(|target| target.starts_with(versions)) {
        return Ok(());
    }
    host.remove_tree(versions, KeepTop::Remove)?;
    host.remove_file(link).map(drop)
}

/// Removes the notes and records, which describe a node that no longer exists.
pub(super) fn forget(context: Context<'_>) -> Result<(), RecordError> {
    let Context { host, state_directory, .. } = context;
    halt::release(context)?;
    disk::release(host)?;
    former_kubelet::remove_copies(host)?;
    let directories = Feature::ALL.iter().flat_map(|it| it.owns().directories);
    directories.map(|name| state_directory.join(name)).try_for_each(|path| remove_copy(context, &path))?;
    // The records come early in the table, and go last: a reset that is killed here reads them again.
    let mut notes = Note::ALL.iter().rev().filter(|note| note.row().at_reset == AtReset::Removed);
    Ok(notes.try_for_each(|note| note.of(context).remove(host).map(drop))?)
}
