//! The backups that this node's schedules have made, as sources of files.

use std::cmp::Reverse;
use std::path::PathBuf;

use host::Diagnostic;
use jiff::Timestamp;
use kubeadm::{Context, Event};

use super::sources::FileSource;
use crate::backup::{self, BackupError, Catalog, Copy, Destination, Location, Schedule, WaitingBackup};

/// The file, in the state directory, into which a backup is fetched.
const DOWNLOAD: &str = "repair.tar.age";

/// A backup that has not been opened yet.
pub(super) struct ScheduledBackup {
    time: Timestamp,
    place: BackupPlace,
    key_file: PathBuf,
}

enum BackupPlace {
    OnNode(PathBuf),
    AtTarget(Box<Destination>, Copy),
}

/// Whether this node has a schedule whose backups have its files.
pub(super) fn exists(context: Context<'_>) -> bool {
    !Schedule::readable(context).is_empty()
}

/// Lists the backups, the newest first. What cannot be listed is a warning, because other sources may do.
pub(super) async fn list(context: Context<'_>) -> Vec<ScheduledBackup> {
    let mut all = Vec::new();
    for location in [Location::Local, Location::Remote] {
        let Err(error) = add(context, location, &mut all).await else { continue };
        context.tell(Event::warning(format!(
            "the backups cannot be listed: {}",
            Diagnostic::of(&error).one_line()
        )));
    }
    all.sort_by_key(|backup| Reverse(backup.time));
    all
}

async fn add(
    context: Context<'_>,
    location: Location,
    all: &mut Vec<ScheduledBackup>,
) -> Result<(), BackupError> {
    let Some(schedule) = Schedule::load(context, location)? else { return Ok(()) };
    let waiting = if location == Location::Remote { WaitingBackup::observe(context)? } else { Vec::new() };
    for WaitingBackup { time, file, .. } in waiting {
        all.push(ScheduledBackup {
            time,
            place: BackupPlace::OnNode(file),
            key_file: schedule.key_file(context),
        });
    }
    let destination = Destination::Scheduled(schedule);
    let catalog = Catalog::observe(context, &destination, destination.scheduled_cluster()).await?;
    for copy in catalog.folders.iter().flat_map(|folder| &folder.copies) {
        let remote = || BackupPlace::AtTarget(destination.clone().into(), copy.clone());
        let place = catalog.target.local_file(&copy.object).map_or_else(remote, BackupPlace::OnNode);
        all.extend(catalog.kept_key(copy).map(|key_file| ScheduledBackup {
            time: copy.time,
            place,
            key_file,
        }));
    }
    Ok(())
}

impl ScheduledBackup {
    /// Opens the backup, after fetching it if it is at the target. A failure is a warning.
    pub async fn open(&self, context: Context<'_>) -> Option<FileSource> {
        let (name, file) = match &self.place {
            BackupPlace::OnNode(file) => (file.display().to_string(), file.clone()),
            BackupPlace::AtTarget(_, copy) => {
                (copy.object.name.clone(), context.state_directory.join(DOWNLOAD))
            }
        };
        let opened = async {
            if let BackupPlace::AtTarget(destination, copy) = &self.place {
                context.say(format!("Fetching {name}."));
                backup::fetch(context, &destination.open(context)?, copy, &file).await?;
            }
            Ok::<_, BackupError>(FileSource::of_backup(
                context,
                &name,
                Some(self.time),
                (&file, &self.key_file),
            )?)
        };
        let opened = opened.await;
        // The file is encrypted, so it does no harm if it stays.
        let _ = context.host.remove_file(&context.state_directory.join(DOWNLOAD));
        let warn = |e: &BackupError| {
            context.tell(Event::warning(format!("{name} cannot be opened: {}", Diagnostic::of(e).one_line())))
        };
        opened.inspect_err(warn).ok()
    }
}
