//! The requests of `cluster restore` about an etcd member and the record of the run. A failed read stops none of them.

use std::path::PathBuf;
use std::time::Duration;

use host::failed_reads::AfterFailedRead;
use serde::{Deserialize, Serialize};

use super::preparation::{self, RestoreDuty};
use super::restore::{self, KeptKeys, uploaded};
use super::restore_notes::{self, RestoreRecord};
use super::survivor::{self, MemberOrder, Survivor};
use crate::protocol::{Agent, Refusal, Request};

const STOPPING_OR_STARTING: &str = "stopping or starting its control plane";

/// Reports the host's etcd member, if it has one.
#[derive(Serialize, Deserialize)]
pub struct ObserveSurvivor;

impl Request for ObserveSurvivor {
    type Answer = Option<Survivor>;
    const NAME: &str = "survivor";
    const DOING: &str = "looking at its etcd member";
    const AFTER_FAILED_READ: AfterFailedRead = AfterFailedRead::Continue;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(survivor::observe(agent.context).await?)
    }
}

/// Checks that the host has the room for its part in a restore, and that its member can rejoin if it has to.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct CheckRestoreDuty {
    /// What the host is going to do.
    pub duty: RestoreDuty,
    /// The size in bytes of the backup's file.
    pub backup_size: u64,
    /// The size in bytes of the database in the backup.
    pub database_size: u64,
}

impl Request for CheckRestoreDuty {
    /// A warning for the user.
    type Answer = Option<String>;
    const NAME: &str = "checkRestoreDuty";
    const DOING: &str = "preparing for the restore";
    const AFTER_FAILED_READ: AfterFailedRead = AfterFailedRead::Continue;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(preparation::check_host(agent.context, &self.duty, self.backup_size, self.database_size).await?)
    }
}

/// Opens and verifies the uploaded backup as `etcd restore` does, and stops nothing.
#[derive(Serialize, Deserialize)]
pub struct VerifyUploadedBackup {
    /// Whether `etcd restore` will have `--force`.
    pub force: bool,
}

impl Request for VerifyUploadedBackup {
    type Answer = ();
    const NAME: &str = "verifyUploadedBackup";
    const DOING: &str = "verifying the backup";
    /// A large backup is read several times, and an image may be pulled.
    const TIMEOUT: Duration = Duration::from_secs(3600);
    const AFTER_FAILED_READ: AfterFailedRead = AfterFailedRead::Continue;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        let backup = PathBuf::from(uploaded::path(uploaded::BACKUP));
        let keys = KeptKeys { sealed: backup.clone(), key: uploaded::path(uploaded::KEY).into() };
        Ok(restore::dry_run(agent.context, &backup, &keys, self.force).await?)
    }
}

/// Removes the uploaded backup and its key, if the host has them or parts of them.
#[derive(Serialize, Deserialize)]
pub struct RemoveUploadedBackup;

impl Request for RemoveUploadedBackup {
    type Answer = ();
    const NAME: &str = "removeUploadedBackup";
    const DOING: &str = "removing the uploaded backup";
    const AFTER_FAILED_READ: AfterFailedRead = AfterFailedRead::Continue;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(uploaded::remove(agent.context.host, None)?)
    }
}

/// Stops the member and its control plane, and keeps them from starting beside the restored cluster.
#[derive(Serialize, Deserialize)]
pub struct HaltMember;

impl Request for HaltMember {
    type Answer = ();
    const NAME: &str = "member/halt";
    const DOING: &str = STOPPING_OR_STARTING;
    const AFTER_FAILED_READ: AfterFailedRead = AfterFailedRead::Continue;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(survivor::carry_out(agent.context, MemberOrder::Halt).await.map(drop)?)
    }
}

/// Halts the member, and moves its data aside, so that a reset does not delete it. The answer is the new directory.
#[derive(Serialize, Deserialize)]
pub struct SetMemberAside;

impl Request for SetMemberAside {
    type Answer = Option<PathBuf>;
    const NAME: &str = "member/set-aside";
    const DOING: &str = STOPPING_OR_STARTING;
    const AFTER_FAILED_READ: AfterFailedRead = AfterFailedRead::Continue;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(survivor::carry_out(agent.context, MemberOrder::SetAside).await?)
    }
}

/// Starts the member and its control plane again. They may need other members to become healthy.
#[derive(Serialize, Deserialize)]
pub struct StartMember;

impl Request for StartMember {
    type Answer = ();
    const NAME: &str = "member/start";
    const DOING: &str = STOPPING_OR_STARTING;
    const AFTER_FAILED_READ: AfterFailedRead = AfterFailedRead::Continue;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(survivor::carry_out(agent.context, MemberOrder::Start).await.map(drop)?)
    }
}

/// Starts the member and its control plane again, and waits until they are healthy.
#[derive(Serialize, Deserialize)]
pub struct StartMemberAndWait;

impl Request for StartMemberAndWait {
    type Answer = ();
    const NAME: &str = "member/start-and-wait";
    const DOING: &str = STOPPING_OR_STARTING;
    const AFTER_FAILED_READ: AfterFailedRead = AfterFailedRead::Continue;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(survivor::carry_out(agent.context, MemberOrder::StartAndWait).await.map(drop)?)
    }
}

/// Stores the record of a `cluster restore`.
#[derive(Serialize, Deserialize)]
pub struct RecordRestore(pub RestoreRecord);

impl Request for RecordRestore {
    type Answer = ();
    const NAME: &str = "recordRestore";
    const DOING: &str = "recording how far the restore is";
    const AFTER_FAILED_READ: AfterFailedRead = AfterFailedRead::Continue;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(self.0.save(agent.context)?)
    }
}

/// Ends the record of a `cluster restore`, if the host has one.
#[derive(Serialize, Deserialize)]
pub struct EndRestore {
    /// The target of backups that the host's cluster leaves to its original.
    pub twin_of: Option<String>,
}

impl Request for EndRestore {
    type Answer = ();
    const NAME: &str = "endRestore";
    const DOING: &str = "recording how far the restore is";
    const AFTER_FAILED_READ: AfterFailedRead = AfterFailedRead::Continue;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(restore_notes::end(agent.context, self.twin_of.as_deref())?)
    }
}
