//! Proves that a backup at the target would bring the cluster back.

use std::path::Path;

use host::{Diagnostic, Explain};
use kubeadm::Context;
use kubeadm::observed::this_node;
use pki::BackupKey;
use storage::{StorageError, Target};

use super::{BackupError, Copy, Schedule, fetch};
use crate::etcd::restore::{BackupContents, EmptyHostPlan, RestoreError};

/// The file, beside the settings, into which a backup is fetched to be opened.
pub(super) const FETCHED_FILE: &str = "proof.tar.age";

/// A backup whose bytes at the target were opened by the code of a restore. Only this module makes one.
#[derive(Clone, Debug)]
pub(super) struct ProvenBackup {
    copy: Copy,
    key_fingerprint: String,
    nodes: usize,
    /// Why it restores only on a node that exists. Only a local backup is proven all the same, because its disk must not fill up.
    flaw: Option<Flaw>,
}

/// Why a backup is not proven.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Flaw {
    /// A restore on an empty host would refuse it, for this reason.
    Unrestorable(String),
    /// It could not be read, for this reason, so nothing is known.
    Unchecked(String),
}

impl Flaw {
    /// Blames the backup, unless the node has failed to read it or has another key.
    fn of(error: &RestoreError) -> Self {
        let reason = Diagnostic::of(error).one_line();
        if error.is_of_host() || error.is_other_key() {
            Self::Unchecked(reason)
        } else {
            Self::Unrestorable(reason)
        }
    }

    pub(super) fn unchecked(error: &dyn Explain) -> Self {
        Self::Unchecked(Diagnostic::of(error).one_line())
    }

    /// The reason, as a clause.
    pub fn reason(&self) -> &str {
        let (Self::Unrestorable(reason) | Self::Unchecked(reason)) = self;
        reason
    }
}

/// The outcome of a proof.
pub(super) type Proof = Result<ProvenBackup, Flaw>;

impl ProvenBackup {
    /// Proves a backup that was just sent from `file`. Returns `None` if the target hands out other bytes.
    pub async fn of_sent(
        context: Context<'_>,
        target: &Target<'_>,
        copy: &Copy,
        file: &Path,
        key: &BackupKey,
    ) -> Option<Proof> {
        let (held, opened): (Result<bool, StorageError>, Proof) =
            tokio::join!(target.holds(&copy.object, file), Self::open(context, target, copy, file, key));
        match held {
            Ok(true) => Some(opened),
            Ok(false) => None,
            Err(e) => Some(opened.and(Err(Flaw::unchecked(&e)))),
        }
    }

    /// Proves a backup at the target. One that is not in a directory is fetched.
    pub async fn of_stored(
        context: Context<'_>,
        target: &Target<'_>,
        copy: &Copy,
        key: &BackupKey,
    ) -> Result<Proof, BackupError> {
        if let Some(file) = target.local_file(&copy.object) {
            return Ok(Self::open(context, target, copy, &file, key).await);
        }
        let directory = Schedule::directory(context);
        let file = directory.join(FETCHED_FILE);
        context.host.create_directories(&directory, 0o700)?;
        fetch(context, target, copy, &file).await?;
        let proof = Self::open(context, target, copy, &file, key).await;
        context.host.remove_file(&file)?;
        Ok(proof)
    }

    async fn open(
        context: Context<'_>,
        target: &Target<'_>,
        copy: &Copy,
        file: &Path,
        key: &BackupKey,
    ) -> Proof {
        let (backup, source) = BackupContents::verify(context, file, key).await.map_err(|e| Flaw::of(&e))?;
        check_cluster(&backup, copy)?;
        // A host of an external etcd has no files from which a control plane could be built.
        let planned = if this_node::has_control_plane(context.host) {
            EmptyHostPlan::for_former_address(context, &backup, &source).await.map(drop)
        } else {
            Ok(())
        };
        let flaw = match planned.map_err(|e| Flaw::of(&e)) {
            Err(flaw @ Flaw::Unrestorable(_)) if target.is_local() => Some(flaw),
            planned => planned.map(|()| None)?,
        };
        let key_fingerprint = copy.key.clone().unwrap_or_else(|| key.fingerprint());
        Ok(Self { copy: copy.clone(), key_fingerprint, nodes: backup.database.nodes().len(), flaw })
    }

    /// A proof without a backup, for the tests of decisions.
    #[cfg(test)]
    pub fn assumed(copy: &Copy) -> Self {
        Self {
            copy: copy.clone(),
            key_fingerprint: copy.key.clone().unwrap_or_default(),
            nodes: 0,
            flaw: None,
        }
    }

    pub fn copy(&self) -> &Copy {
        &self.copy
    }

    /// The fingerprint of the key that has opened it.
    pub fn key_fingerprint(&self) -> &str {
        &self.key_fingerprint
    }

    /// The number of its Nodes.
    pub fn nodes(&self) -> usize {
        self.nodes
    }
}

/// What is known against a backup.
pub(super) fn flaw_of(proof: &Proof) -> Option<&Flaw> {
    proof.as_ref().map_or_else(Some, |proven| proven.flaw.as_ref())
}

/// A backup must be of the cluster in whose folder it lies.
pub(super) fn check_cluster(backup: &BackupContents<'_>, copy: &Copy) -> Result<(), Flaw> {
    match backup.cluster_uid().filter(|uid| *uid != copy.object.folder) {
        Some(uid) => Err(Flaw::Unrestorable(format!(
            "its database is of another cluster, with the UID {}",
            uid.escape_debug()
        ))),
        None => Ok(()),
    }
}
