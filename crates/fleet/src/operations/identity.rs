//! Writes into a cluster file which cluster it describes, so that no other cluster is ever mistaken for this one.

use std::path::Path;

use host::{Diagnostic, FileKind, Secret, ShellWord};
use kubeadm::{Context, Event};
use lifecycle::backup::requests::ReadBackupKey;

use crate::FleetError;
use crate::connection::hosts::Fleet;
use crate::file::backup_key::save_beside;
use crate::file::record::FileRecord;
use crate::file::{CA, ClusterFile, NEW_UIDS, UID};
use crate::plan::other_cluster;

/// The fields of a cluster file that identify its cluster.
#[derive(Clone, Copy)]
pub struct FileIdentity<'a> {
    /// The machine that has the file, and the receiver of warnings.
    pub context: Context<'a>,
    /// The path of the cluster file.
    pub path: &'a Path,
    /// Receives a sentence on each line that was changed, or that the user has to change.
    pub on_note: &'a dyn Fn(&str),
}

/// The result of setting or removing a field.
enum Edited {
    Changed,
    AlreadyRight,
}

impl FileIdentity<'_> {
    /// Writes the hash of the CA of a member's cluster into the file, and the UID if the file has backups. The key that was made for
    /// the local backups goes beside the file.
    pub fn follow(&self, fleet: &Fleet<'_>, member: &str) {
        let file = fleet.file;
        if let Some(hash) = fleet.authority(member).filter(|hash| file.ca_cert_hash.as_ref() != Some(hash)) {
            self.keep_authority(&hash);
        }
        if let Some(uid) = file.backup.as_ref().and_then(|_| fleet.cluster_uid(member)) {
            self.keep_uid(file, &uid);
        }
        if file.local_backups != Some(false)
            && let Err(reason) = self.keep_backup_key(fleet, member)
        {
            self.context.tell(Event::warning(format!(
                "the key of the backups is only on the nodes: {}",
                reason.one_line()
            )));
        }
    }

    fn keep_backup_key(&self, fleet: &Fleet<'_>, member: &str) -> Result<(), Box<Diagnostic>> {
        let answer = fleet.connections.get(member).map(|node| node.query(&ReadBackupKey)).transpose();
        let Some(text) = answer.map_err(|e| Diagnostic::of(&e))?.flatten().map(Secret::new) else {
            return Ok(());
        };
        if let Some(path) = save_beside(self.context.host, self.path, &text, fleet.file.backup.is_none())
            .map_err(|e| Diagnostic::of(&e))?
        {
            (self.on_note)(&format!(
                "{} now has the key of the local backups on the nodes; keep a copy, but not in Git",
                path.display()
            ));
        }
        Ok(())
    }

    /// Writes the hash of the cluster's CA into the file.
    pub fn keep_authority(&self, hash: &str) {
        self.keep(CA, hash);
    }

    /// Removes the CA hash from the file, because the cluster no longer exists. The UID stays, because its backups may.
    pub fn forget(&self) -> Result<(), FleetError> {
        let shown = self.path.display();
        self.set(CA, None).map(drop).ok_or_else(|| FleetError::Usage {
            reason: format!("{shown} belongs to another cluster, by its caCertHash, and cannot be changed"),
            help: "delete this line, and run the command again".into(),
        })
    }

    fn keep(&self, field: &str, value: &str) {
        let shown = self.path.display();
        match self.set(field, Some(value)) {
            Some(Edited::AlreadyRight) => {}
            Some(Edited::Changed) => (self.on_note)(&format!(
                "{shown} has a new field {field}, which ties it to this cluster; commit this change"
            )),
            // A user who generates the file for each run can add the line in the generator.
            None => (self.on_note)(&format!(
                "{shown} cannot be written; add this line, which ties the file to this cluster: {field}: {value}"
            )),
        }
    }

    /// Records the UID of the running cluster. One that the file has already stays, because it may be the only pointer to backups.
    fn keep_uid(&self, file: &ClusterFile, running: &str) {
        let shown = self.path.display();
        let Some(note) = other_cluster(file, Some(running)) else {
            if file.cluster_uid.is_none() {
                self.keep(UID, running);
            }
            if !file.new_cluster_uids.is_empty() {
                let fate = match self.set(NEW_UIDS, None) {
                    Some(_) => {
                        format!("{shown} no longer has {NEW_UIDS}: {}", file.new_cluster_uids.join(", "))
                    }
                    None => format!("{shown} cannot be changed; delete its field {NEW_UIDS}"),
                };
                (self.on_note)(&format!("{fate}. No backup was deleted"));
            }
            return;
        };
        if !file.new_cluster_uids.iter().any(|uid| uid == running) {
            let all =
                serde_json::json!([file.new_cluster_uids.as_slice(), &[running.into()]].concat()).to_string();
            if self.set(NEW_UIDS, Some(&all)).is_none() {
                (self.on_note)(&format!("{shown} cannot be changed; add this line: {NEW_UIDS}: {all}"));
            }
        }
        let help = note.help.replace("FILE", &ShellWord::of(self.path).to_string());
        self.context.tell(Event::warning(format!("{} {}; {help}", note.field, note.message)));
    }

    /// Sets or removes a field. Returns `None` if the file cannot be changed.
    fn set(&self, field: &str, value: Option<&str>) -> Option<Edited> {
        let host = self.context.host;
        let place = host.canonical(self.path).ok()??;
        // Only regular files are edited. A pipe can be read only once.
        host.info(&place).ok()?.filter(|info| info.kind == FileKind::File)?;
        let mut record = FileRecord::read(self.context, self.path).ok()??;
        let text = record.hosts().ok()?.with_identity(field, value)?;
        let edited = if text == record.text { Edited::AlreadyRight } else { Edited::Changed };
        record.save(self.context, text).ok()?;
        Some(edited)
    }
}
