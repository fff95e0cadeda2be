//! The requests about a host's backups, and the cluster that they belong to.

use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use host::failed_reads::AfterFailedRead;
use kubeadm::Context;
use kubeadm::context::WarningCollector;
use serde::{Deserialize, Serialize};

use super::before::{take_at, take_before};
use super::{
    BackupBefore, Destination, Irreversible, LocalBackup, Location, Occasion, Schedule, WaitingBackup,
    cluster_key, cluster_uid, local, snapshot_timer,
};
use crate::protocol::{Agent, Refusal, Request};

/// Reports the UID of the host's cluster.
#[derive(Serialize, Deserialize)]
pub struct ObserveClusterUid;

impl Request for ObserveClusterUid {
    type Answer = Option<String>;
    const NAME: &str = "clusterUid";
    const DOING: &str = "describing its cluster";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(cluster_uid(agent.context).await)
    }
}

/// Lists the backups that wait on the host.
#[derive(Serialize, Deserialize)]
pub struct ListWaitingBackups;

impl Request for ListWaitingBackups {
    type Answer = Vec<WaitingBackup>;
    const NAME: &str = "waitingBackups";
    const DOING: &str = "looking for backups that were not sent";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(WaitingBackup::observe(agent.context)?)
    }
}

/// Turns the host's local backups on or off.
#[derive(Serialize, Deserialize)]
pub struct SetLocalBackups(pub bool);

impl Request for SetLocalBackups {
    type Answer = ();
    const NAME: &str = "localBackups";
    const DOING: &str = "changing its schedule of backups";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        if self.0 { Ok(local::turn_on(agent.context).await?) } else { Ok(local::turn_off(agent.context)?) }
    }
}

/// Reads the key of the host's local backups, if it was made for the cluster.
#[derive(Serialize, Deserialize)]
pub struct ReadBackupKey;

impl Request for ReadBackupKey {
    type Answer = Option<String>;
    const NAME: &str = "backupKey";
    const DOING: &str = "reading the key of its backups";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(cluster_key::of_schedule(agent.context)?.map(|text| text.expose().clone()))
    }
}

/// Takes the backup before an irreversible step.
#[derive(Serialize, Deserialize)]
pub struct TakeBackupBefore(pub Irreversible);

impl Request for TakeBackupBefore {
    type Answer = BackupBefore;
    const NAME: &str = "backupBefore";
    const DOING: &str = "taking a backup";
    const TIMEOUT: Duration = Duration::from_hours(6);
    const AFTER_FAILED_READ: AfterFailedRead = AfterFailedRead::Continue;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(take_before(agent.context, self.0).await?)
    }
}

/// Takes a backup now, by the host's schedule. A host without one keeps it in the default directory, and gets no schedule.
#[derive(Serialize, Deserialize)]
pub struct TakeBackup {
    /// Whether the backup stays on the host even if there is a remote target.
    pub is_local: bool,
}

/// The answer to [`TakeBackup`].
#[derive(Debug, Serialize, Deserialize)]
pub struct TakenBackup {
    /// The backup, with its target or directory.
    pub name: String,
    /// A sentence, if the backup could not rebuild the cluster on empty hosts.
    pub flaw: Option<String>,
    /// What else the user must learn.
    pub warnings: Vec<String>,
}

impl Request for TakeBackup {
    type Answer = TakenBackup;
    const NAME: &str = "takeBackup";
    const DOING: &str = TakeBackupBefore::DOING;
    const TIMEOUT: Duration = TakeBackupBefore::TIMEOUT;
    const AFTER_FAILED_READ: AfterFailedRead = AfterFailedRead::Continue;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        let warnings = WarningCollector::default();
        let context = Context { reporter: &warnings, ..agent.context };
        snapshot_timer::convert(context).await?;
        let schedule =
            if self.is_local { Schedule::load(context, Location::Local) } else { Schedule::main(context) };
        let destination = match schedule? {
            Some(schedule) => Destination::Scheduled(schedule),
            None => Destination::Once(local::default_schedule(context).await?),
        };
        let (name, flaw) = take_at(context, &destination, Occasion::Now).await?;
        context.name_failed_reads();
        Ok(TakenBackup { name, flaw, warnings: warnings.into_messages() })
    }
}

/// Lists the host's local backups.
#[derive(Serialize, Deserialize)]
pub struct ListLocalBackups;

impl Request for ListLocalBackups {
    type Answer = Vec<LocalBackup>;
    const NAME: &str = "listLocalBackups";
    const DOING: &str = "listing its backups";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(LocalBackup::observe(agent.context).await?)
    }
}

/// Reads up to 4 MiB of a local backup, as Base64.
#[derive(Serialize, Deserialize)]
pub struct ReadLocalBackup {
    /// The name of the backup.
    pub name: String,
    /// Where the part begins in its file.
    pub offset: u64,
}

impl Request for ReadLocalBackup {
    type Answer = String;
    const NAME: &str = "readLocalBackup";
    const DOING: &str = "sending its backup";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        let backup = LocalBackup::find(agent.context, &self.name).await?;
        Ok(BASE64.encode(agent.context.host.read_part(&backup.file, self.offset, 4 << 20)?))
    }
}

/// Reads the key of the local backup with this name, if the host has it.
#[derive(Serialize, Deserialize)]
pub struct ReadLocalBackupKey(pub String);

impl Request for ReadLocalBackupKey {
    type Answer = Option<String>;
    const NAME: &str = "localBackupKey";
    const DOING: &str = "reading the key of its backup";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(LocalBackup::find(agent.context, &self.0).await?.key(agent.context)?)
    }
}
