//! `etcd snapshot list`: the backups of all clusters at a target.

use jiff::Timestamp;
use lifecycle::backup::{Catalog, Copy, Folder};
use lifecycle::etcd::snapshot::read_key;

use super::backup::{destination, failed, file, size_of};
use crate::cli::names;
use crate::commands::format::format;
use crate::commands::{Command, Failure, wait};
use crate::render::document::Document;
use crate::render::{self, human_duration, table};

pub(super) fn run(command: &Command<'_>) -> Result<(), Failure> {
    let (context, format, destination) = (command.context, format(command)?, destination(command)?);
    let key = file(command, names::KEY_FILE)?.map(|path| read_key(context.host, &path));
    let fingerprint = key.transpose().map_err(|e| Failure::of(&e))?.map(|key| key.fingerprint());
    let (flags, scheduled) = (&command.invocation.flags, destination.scheduled_cluster());
    let catalog = match flags.string(names::CLUSTER) {
        "" => wait(Catalog::observe_all(context, &destination, scheduled))?,
        cluster => wait(Catalog::observe(context, &destination, Some(cluster)))?,
    };
    let mut catalog = catalog.map_err(failed)?;
    // The last line is the newest backup of this node's cluster.
    catalog.folders.sort_by_key(|folder| Some(folder.cluster.as_str()) == scheduled);
    let (folders, place) = (&catalog.folders, destination.address());
    let shows_deleted = |folder: &Folder| flags.bool(names::ALL) || folder.copies.is_empty();
    let shows_all = flags.bool(names::ALL) || flags.changed(names::CLUSTER);
    let shown: Vec<(&Folder, &Copy)> = folders
        .iter()
        .filter(|folder| shows_all || scheduled.is_none_or(|own| own == folder.cluster))
        .flat_map(|folder| {
            let deleted = folder.deleted.iter().filter(|_| shows_deleted(folder));
            deleted.chain(&folder.copies).map(move |copy| (folder, copy))
        })
        .collect();
    let fields = [
        ("target", Document::text(place)),
        ("copies", Document::List(shown.iter().map(|(folder, copy)| of_backup(folder, copy)).collect())),
        ("clusters", Document::List(folders.iter().map(|folder| of_cluster(folder, scheduled)).collect())),
        ("keyFingerprint", fingerprint.as_ref().map_or(Document::Null, Document::text)),
    ];
    if let Some(text) =
        format.render(&[Document::own_kind("BackupList", fields)]).map_err(|e| Failure::of(&e))?
    {
        render::print(&text);
        return Ok(());
    }
    let now = context.clock.now();
    let mut text = if folders.is_empty() {
        let elsewhere = wait(catalog.target.other_places())?;
        let hints: String =
            elsewhere.iter().map(|place| format!("There are backups in {}.\n", table::cell(place))).collect();
        format!("{place} has no backups.\n{hints}")
    } else {
        let backups: String = shown.iter().map(|(folder, copy)| row_of_backup(folder, copy, now)).collect();
        let clusters: String = folders.iter().map(|folder| row_of_cluster(folder, scheduled, now)).collect();
        let tables = [
            format!("CLUSTER\tBACKUPS\tNEWEST\tSIZE\tNODES\n{clusters}"),
            format!("NAME\tAGE\tSIZE\tDRILL\tKEY\n{backups}"),
        ];
        tables.map(|rows| table::align(&rows)).join("\n")
    };
    if let Some(file) = shown.last().and_then(|(_, copy)| catalog.target.local_file(&copy.object)) {
        text += &format!("\nThe file of the last one is {}\n", table::cell(&file.display().to_string()));
    }
    let hidden: usize =
        folders.iter().filter(|folder| !shows_deleted(folder)).map(|folder| folder.deleted.len()).sum();
    if hidden > 0 {
        text += &format!(
            "\nDeleted backups that the bucket still has as versions: {hidden}. To list them, add --all.\n"
        );
    }
    text.extend(
        fingerprint.map(|fingerprint| format!("\nThe given key has the fingerprint {fingerprint}.\n")),
    );
    render::print(&text);
    Ok(())
}

fn drill(folder: &Folder, copy: &Copy) -> Option<&'static str> {
    folder.has_passed(copy).map(|has_passed| if has_passed { "passed" } else { "failed" })
}

fn number(value: impl TryInto<i64>) -> Document {
    Document::Number(value.try_into().unwrap_or(i64::MAX))
}

fn of_backup(folder: &Folder, copy: &Copy) -> Document {
    Document::Object(vec![
        ("name", Document::text(copy.object.path())),
        ("cluster", Document::text(&copy.object.folder)),
        ("time", Document::text(copy.time.to_string())),
        ("size", number(copy.object.size)),
        ("drill", drill(folder, copy).map_or(Document::Null, Document::text)),
        ("keyFingerprint", copy.key.as_ref().map_or(Document::Null, Document::text)),
        ("deleted", Document::Bool(copy.object.version.is_some())),
    ])
}

fn of_cluster(folder: &Folder, scheduled: Option<&str>) -> Document {
    Document::Object(vec![
        ("uid", Document::text(&folder.cluster)),
        ("scheduled", Document::Bool(scheduled == Some(&folder.cluster))),
        ("backups", number(folder.copies.len())),
        ("nodes", folder.nodes().map_or(Document::Null, number)),
    ])
}

fn row_of_backup(folder: &Folder, copy: &Copy, now: Timestamp) -> String {
    format!(
        "{}\t{}\t{}\t{}\t{}{}\n",
        table::cell(&copy.object.path()),
        age(copy.time, now),
        size_of(&copy.object),
        drill(folder, copy).unwrap_or("-"),
        copy.key.as_deref().unwrap_or("-"),
        if copy.object.version.is_some() { " (deleted, but still in the bucket)" } else { "" }
    )
}

fn row_of_cluster(folder: &Folder, scheduled: Option<&str>, now: Timestamp) -> String {
    format!(
        "{}\t{}\t{}\t{}{}\n",
        table::cell(&folder.cluster),
        folder.copies.len(),
        folder.latest(now).map_or("-\t-".into(), |copy| format!(
            "{}\t{}",
            age(copy.time, now),
            size_of(&copy.object)
        )),
        folder.nodes().map_or("-".into(), |count| count.to_string()),
        if scheduled == Some(&folder.cluster) { " (this node's schedule)" } else { "" }
    )
}

fn age(time: Timestamp, now: Timestamp) -> String {
    if time.duration_since(now).as_mins() > 0 {
        "in the future".into()
    } else {
        human_duration::short(now.duration_since(time.min(now)))
    }
}
