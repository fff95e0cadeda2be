//! The text of a cluster file as the user wrote it. Commands edit it without touching anything else.

use std::path::{Path, PathBuf};

use fleet::document;
use fleet::file::{CA, ClusterFile, Hosts, NEW_UIDS, UID};
use fleet::plan::other_cluster;
use host::{Code, FileKind, ShellWord};
use kubeadm::{Event, config_file};

use super::{Command, Failure, usage};
use crate::render;

/// The path of a cluster file, and its text as last read or saved.
pub(super) struct Record {
    pub(super) path: PathBuf,
    pub(super) text: String,
}

impl Record {
    /// Reads a file. Returns `None` if it does not exist.
    pub(super) fn read(command: &Command<'_>, path: &Path) -> Result<Option<Self>, Failure> {
        let Some(text) = command.context.host.read_text(path).map_err(|e| Failure::of(&e))? else {
            return Ok(None);
        };
        let text = document::text(path, text).map_err(|e| Failure::of(&e))?;
        Ok(Some(Self { path: path.into(), text }))
    }

    /// Reads the file again, because someone may have changed it.
    pub(super) fn reload(&mut self, command: &Command<'_>) -> Result<(), Failure> {
        if let Some(current) = Self::read(command, &self.path)? {
            *self = current;
        }
        Ok(())
    }

    /// Parses the text for editing its hosts.
    pub(super) fn hosts(&self) -> Result<Hosts<'_>, Failure> {
        Hosts::read(&self.text).ok_or_else(|| by_hand(&self.path, "change", &[]))
    }

    /// Replaces the file, and fails if someone has changed it since it was read. The permissions stay the same, because
    /// settings can contain passwords.
    pub(super) fn save(&mut self, command: &Command<'_>, text: String) -> Result<(), Failure> {
        if text != self.text {
            if Self::read(command, &self.path)?.is_some_and(|current| current.text != self.text) {
                let message = format!("{} has changed meanwhile", self.path.display());
                return Err(Failure::refused(Code("cluster.stale"), message, "run the command again"));
            }
            // A bare file name has no parent directory, which is needed for the temporary file.
            let place = Path::new(".").join(&self.path);
            config_file::write(command.context, &place, 0o600, &text).map_err(|e| Failure::of(&e))?;
            self.text = text;
        }
        Ok(())
    }
}

/// Returns the failure for a list of hosts whose layout cannot be edited safely.
pub(super) fn by_hand(path: &Path, verb: &str, hosts: &[&str]) -> Failure {
    let message = format!("the hosts of {} do not stand in lines of their own", path.display());
    let hosts = hosts.join(", ");
    usage(message, &format!("{verb} these hosts yourself, then run: kubewright cluster apply: {hosts}"))
}

/// Writes [`CA`] or [`UID`] into the file, so that no other cluster is ever mistaken for this one.
pub(super) fn keep_identity(command: &Command<'_>, path: &Path, field: &str, value: &str) {
    let shown = path.display();
    match identify(command, path, field, Some(value)) {
        Some(false) => {}
        Some(true) => render::print_error(&format!(
            "note: {shown} now says which cluster it is of, in {field}: others are left alone\n"
        )),
        // A user who generates the file for each run can add the line in the generator.
        None => render::print_error(&format!(
            "note: {shown} cannot be changed; add this line, so that other clusters are left alone: {field}: {value}\n"
        )),
    }
}

/// Records the UID of the running cluster. One that the file has already stays, because it may be the only pointer to backups.
pub(super) fn keep_uid(command: &Command<'_>, path: &Path, file: &ClusterFile, running: &str) {
    let Some(note) = other_cluster(file, Some(running)) else {
        if file.cluster_uid.is_none() {
            keep_identity(command, path, UID, running);
        }
        if !file.new_cluster_uids.is_empty() {
            let (shown, others) = (path.display(), file.new_cluster_uids.join(", "));
            let fate = match identify(command, path, NEW_UIDS, None) {
                Some(_) => format!("{shown} no longer has {NEW_UIDS}: {others}"),
                None => format!("{shown} cannot be changed; delete its field {NEW_UIDS}"),
            };
            render::print_error(&format!("note: {fate}. No backup was deleted\n"));
        }
        return;
    };
    if !file.new_cluster_uids.iter().any(|uid| uid == running) {
        let all =
            serde_json::json!([file.new_cluster_uids.as_slice(), &[running.into()]].concat()).to_string();
        if identify(command, path, NEW_UIDS, Some(&all)).is_none() {
            render::print_error(&format!(
                "note: {} cannot be changed; add this line: {NEW_UIDS}: {all}\n",
                path.display()
            ));
        }
    }
    let help = note.help.replace("FILE", &ShellWord::of(path).to_string());
    command.context.tell(Event::warning(format!("{} {}; {help}", note.field, note.message)));
}

/// Removes the CA hash from the file, because the cluster no longer exists. The UID stays, because its backups may.
pub(super) fn forget_identity(command: &Command<'_>, path: &Path) -> Result<(), Failure> {
    if identify(command, path, CA, None).is_some() {
        return Ok(());
    }
    let message =
        format!("{} is of another cluster, by its caCertHash, and cannot be changed", path.display());
    Err(usage(message, "delete this line, and run the command again"))
}

/// Sets or removes a field in the file. Returns whether the file changed, or `None` if it cannot be changed.
fn identify(command: &Command<'_>, path: &Path, field: &str, value: Option<&str>) -> Option<bool> {
    let host = command.context.host;
    let place = host.canonical(path).ok()??;
    // Only regular files are edited. A pipe can be read only once.
    host.info(&place).ok()?.filter(|info| info.kind == FileKind::File)?;
    let mut record = Record::read(command, path).ok()??;
    let text = record.hosts().ok()?.with_identity(field, value)?;
    let is_new = text != record.text;
    record.save(command, text).ok()?;
    Some(is_new)
}
