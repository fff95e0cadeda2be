//! `etcd snapshot delete`: gives up backups that retention leaves alone.

use std::io::BufRead;

use kubeadm::Context;
use kubeadm::context::question::{Question, confirm};
use storage::Object;

use super::proof::ProvenBackup;
use super::retention::{DeletionPermit, Evidence};
use super::sender::Sender;
use super::{BackupError, Copy, Destination, Folder, Schedule, membership};
use crate::etcd::snapshot::sealed;

/// The backups that the administrator gives up.
#[derive(Clone, Debug, Default)]
pub struct Unwanted {
    /// Names of backups, or UIDs of other clusters for all their backups.
    pub names: Vec<String>,
    /// Selects this cluster's backups with this key.
    pub key_fingerprint: Option<String>,
}

/// Deletes backups at the target of the schedule, after the newest one with the schedule's key has been fetched and opened.
pub async fn delete(
    context: Context<'_>,
    schedule: &Schedule,
    unwanted: &Unwanted,
    (is_confirmed, answers): (bool, &mut dyn BufRead),
) -> Result<Vec<Object>, BackupError> {
    let (place, key) =
        (schedule.policy.to.clone(), sealed::read_key(context.host, &schedule.key_file(context))?);
    let sender =
        Sender::prepare(context, &place, Destination::Scheduled(schedule.clone()).open(context)?, &key)
            .await?;
    let policy = sender.confirm_schedule(schedule)?.policy;
    // Credentials may open only this cluster's folder.
    let is_own_only = unwanted.names.iter().all(|name| Copy::is_name(name));
    let objects = sender.target.list(is_own_only.then(|| sender.cluster())).await?;
    let (folder, all) = (Folder::of(sender.cluster(), &objects), Folder::all(objects));
    let copies = unwanted.select(&all, sender.cluster(), &place)?;

    let stays = |copy: &&Copy| !copies.contains(copy) && copy.key == policy.key_fingerprint;
    let newest = folder.copies.iter().rfind(stays).ok_or(BackupError::LastBackup)?;
    let proof = ProvenBackup::of_stored(context, &sender.target, newest, &key).await?;
    let proven = proof.map_err(|flaw| BackupError::Flawed { name: newest.object.path(), flaw })?;
    let of_cluster = membership::register(context, &policy).await;
    let evidence =
        Evidence { own: &policy, of_cluster: of_cluster.as_ref(), owner: sender.owner(), folder: &folder };
    let permit = DeletionPermit::grant(&proven, evidence).map_err(BackupError::Doubt)?;

    let names: String =
        copies.iter().map(|copy| format!("  {}\n", copy.object.path().escape_debug())).collect();
    let question = format!(
        "These backups in {place} will be deleted, and cannot be recovered:\n{names}{} stays; it was fetched and opened just now.",
        newest.object.path()
    );
    let question = Question { word: Some("delete"), ..Question::new(&question) };
    confirm(context, &question, is_confirmed, answers).map_err(BackupError::NotConfirmed)?;
    sender.report_deletion(permit.delete(&sender.target, &copies, sender.now()).await?);
    Ok(copies.into_iter().map(|copy| copy.object.clone()).collect())
}

impl Unwanted {
    /// Every name must select something. A name without a folder is one of this cluster.
    fn select<'a>(
        &self,
        all: &'a [Folder],
        cluster: &str,
        place: &str,
    ) -> Result<Vec<&'a Copy>, BackupError> {
        let is_own = |copy: &Copy| copy.object.folder == cluster;
        let by_name = |copy: &Copy, name: &str| {
            copy.object.path() == name
                || name == if is_own(copy) { &copy.object.name } else { &copy.object.folder }
        };
        let by_key = |copy: &Copy, key: &str| is_own(copy) && copy.key.as_deref() == Some(key);
        let copies = || all.iter().flat_map(|folder| &folder.copies);
        let unknown_name = self.names.iter().find(|name| !copies().any(|copy| by_name(copy, name))).cloned();
        let unknown_key = self.key_fingerprint.iter().find(|key| !copies().any(|copy| by_key(copy, key)));
        if let Some(name) = unknown_name.or(unknown_key.map(|key| format!("with the key {key}"))) {
            return Err(BackupError::NoCopy { place: place.into(), name: Some(name), elsewhere: Vec::new() });
        }
        let is_unwanted = |copy: &&Copy| {
            self.names.iter().any(|name| by_name(copy, name))
                || self.key_fingerprint.iter().any(|key| by_key(copy, key))
        };
        Ok(copies().filter(is_unwanted).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backup::folder::tests::{KEY, copy};

    #[test]
    fn only_what_is_named_is_selected() {
        let theirs = Object { folder: "theirs".into(), ..copy(1) };
        let all = Folder::all(vec![copy(1), copy(2), theirs.clone()]);
        let selected = |name: Option<&str>, key: Option<&str>| {
            let unwanted = Unwanted {
                names: Vec::from_iter(name.map(String::from)),
                key_fingerprint: key.map(String::from),
            };
            unwanted
                .select(&all, "ours", "")
                .ok()
                .map(|all| all.iter().map(|it| it.object.clone()).collect::<Vec<_>>())
        };
        assert_eq!(selected(Some(&copy(1).name), None), Some(vec![copy(1)]));
        assert_eq!(selected(Some("theirs"), None), Some(vec![theirs]));
        assert_eq!(selected(None, Some(KEY)), Some(vec![copy(1), copy(2)]));
        assert_eq!((selected(Some("ours"), None), selected(None, Some("ab"))), (None, None));
    }
}
