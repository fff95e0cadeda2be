//! What `cluster restore` notes on the hosts. The operator's machine keeps nothing, so any machine can resume a run.

use std::path::Path;

use host::files::FileSpec;
use host::{HostError, Observe};
use jiff::Timestamp;
use kubeadm::Context;
use kubeadm::actions::etcd::member_host::EtcdMemberHost;
use kubeadm::notes::Note;
use kubeadm::situation::BackupSituation;
use serde::{Deserialize, Serialize};

/// A file in the member's data, with the start time of the run that has built this data. It arrives with the data in one
/// rename, so no interruption can leave a doubt whether the data was replaced.
const STAMP: &str = "kubewright-restore";

/// An unfinished `cluster restore`, on the host that gets the data.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct RestoreRecord {
    /// When the run began, which also identifies it.
    pub began: Timestamp,
    /// The path of the backup at the target, or its file; `None` if the data of a survivor is used.
    pub backup: Option<String>,
    /// The SHA-256 of the backup's file. Version 1 lacks this field.
    pub digest: Option<String>,
    /// The UID of the cluster that comes back.
    pub cluster: Option<String>,
    /// Whether the run has `--practice`.
    pub is_practice: bool,
    /// The target of backups that the run leaves to the original cluster.
    pub twin_of: Option<String>,
    /// Whether the control plane is built on an empty host.
    pub is_founding: bool,
    /// Whether the former cluster can no longer go on, even if this run has replaced nothing yet.
    pub is_past_return: bool,
    /// Set once an empty host has the backup, and `init` may begin.
    pub init: Option<RestoredInit>,
    /// Set if the restored cluster has another endpoint than the backup. Versions 1 and 2 lack this field.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub moved_endpoint: Option<EndpointMove>,
    /// Whether lost nodes and stale Leases were removed.
    pub is_cleaned: bool,
    /// What was left to the user by then. A resumed run does not repeat the commands that have reported it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub tasks: Vec<Task>,
}

/// A change of the control-plane endpoint, which the surviving workers have to follow.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EndpointMove {
    /// The endpoint of the backup.
    pub from: String,
    /// The endpoint of the restored cluster.
    pub to: String,
}

/// Something that a node must still do after a restore.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Task {
    /// The name of the node.
    pub node: String,
    /// Why the command is needed.
    pub reason: String,
    /// What the user runs.
    pub command: String,
}

impl Task {
    /// The reason by which `etcd restore` reports that reconciling has failed. Reports of 0.4.0 have the same words.
    pub(crate) const UNFINISHED: &str = "the restore is not finished";

    /// Whether this task repeats a failed reconciliation. Until then, other API servers may lack keys for the restored data.
    pub fn finishes_restore(&self) -> bool {
        self.reason == Self::UNFINISHED
    }
}

/// The options with which `init` builds a control plane on restored data.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct RestoredInit {
    /// Whether `init` gets `--hardened`. Only 0.5.0 and earlier releases ask for that, and their runs must resume unchanged.
    pub is_hardened: bool,
    /// The preflight check that would reject the restored data.
    pub ignored_check: Option<String>,
}

/// What a host shows of restores.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct RestoreNotes {
    /// The unfinished run.
    pub record: Option<RestoreRecord>,
    /// Whether that run has replaced the data of this host's member.
    pub is_replaced: bool,
    /// Whether the member is halted.
    pub is_halted: bool,
    /// Whether the API server here still reads with keys of a snapshot, which other API servers lack.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_borrowed_keys: bool,
    /// If the host's cluster was restored beside its original, the target that belongs to the original.
    pub twin_of: Option<String>,
    /// Whether a user has scheduled backups to that very target on this host since.
    pub has_taken_over: bool,
    /// Why the notes cannot be read.
    pub damage: Option<String>,
}

/// What the question of a restore says on the hosts of a twin, unless it is a practice run.
pub const TWIN_WORKLOADS_START: &str = "This is no practice run: all workloads start, even if an earlier one has held them. They have \
    the original's Secrets, and can act on its databases, DNS zones and volumes.";

impl RestoreNotes {
    /// Whether a restore waits to replace this host's data. The other members may be halted, so its uploads must stay.
    pub fn needs_uploads(&self) -> bool {
        self.record.is_some() && !self.is_replaced
    }

    /// Reads the notes of this host.
    pub fn observe(context: Context<'_>) -> Self {
        let is_halted = Note::Halted.of(context).exists(context.host);
        let read = || -> Result<Self, HostError> {
            let record = RestoreRecord::load(context)?;
            let mark = Note::Twin.of(context).load_bytes(context.host)?;
            let marked = mark.map(|text| host::text::lossy(text.expose()).trim_end().to_owned());
            let twin_of = record.as_ref().map_or(marked, |record| record.twin_of.clone());
            Ok(Self {
                is_replaced: record.as_ref().map_or(Ok(false), |record| record.has_stamped(context.host))?,
                has_taken_over: BackupSituation::on_host(context)
                    .own
                    .is_some_and(|own| Some(&own.to) == twin_of.as_ref()),
                record,
                is_halted,
                has_borrowed_keys: Note::KeysBeforeRestore.of(context).exists(context.host),
                twin_of,
                damage: None,
            })
        };
        read().unwrap_or_else(|e| Self {
            is_halted,
            damage: Some(host::Diagnostic::of(&e).one_line()),
            ..Self::default()
        })
    }

    /// Whether no restore has left anything on the host.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

impl RestoreRecord {
    fn load(context: Context<'_>) -> Result<Option<Self>, HostError> {
        Ok(Note::ClusterRestore.of(context).load(context.host)?)
    }

    /// Stores the record on this host, in place of an earlier one.
    pub fn save(&self, context: Context<'_>) -> Result<(), HostError> {
        Note::ClusterRestore.of(context).save(context.host, self)
    }

    fn has_stamped(&self, host: &dyn Observe) -> Result<bool, HostError> {
        let Some(site) = EtcdMemberHost::observe_any(host)? else { return Ok(false) };
        Ok(host
            .read(&site.data().join(STAMP))?
            .is_some_and(|stamp| stamp == self.began.to_string().as_bytes()))
    }
}

/// Marks new data as the work of the unfinished `cluster restore`, if there is one.
pub(super) fn stamp(context: Context<'_>, data: &Path) -> Result<(), HostError> {
    // A damaged record stops `cluster restore`, and must not stop the repair of a member.
    let Ok(Some(record)) = RestoreRecord::load(context) else { return Ok(()) };
    context.host.write_file(&FileSpec::new(&data.join(STAMP), 0o600, record.began.to_string().as_bytes()))
}

/// Ends the record. The host remembers `twin_of`, so that no later command takes it for a host of the original cluster.
pub fn end(context: Context<'_>, twin_of: Option<&str>) -> Result<(), HostError> {
    let (host, twin) = (context.host, Note::Twin.of(context));
    match twin_of {
        Some(target) => twin.save_bytes(host, format!("{target}\n").as_bytes())?,
        None => drop(twin.remove(host)?),
    }
    Note::ClusterRestore.of(context).remove(host).map(drop)
}

#[cfg(test)]
mod tests {
    use kubeadm::testbed::damaged_notes::{Harm, damage_in_turn};
    use kubeadm::testbed::fake_host::FakeHost;
    use kubeadm::testbed::{Testbed, stored};

    use super::*;

    fn observe(files: &[(&str, Vec<u8>)]) -> RestoreNotes {
        let mut machine = FakeHost::ready();
        for (name, content) in files {
            machine.file(&format!("/var/lib/kubewright/{name}"), String::from_utf8_lossy(content).as_ref());
        }
        Testbed::new(machine).run(async |context| RestoreNotes::observe(context)).0
    }

    #[test]
    fn released_notes_are_read() {
        let file = |name: &'static str| (name, stored(&format!("cluster-restore/{name}")));
        let begun = observe(&[file("cluster-restore.json")]);
        assert!(begun.record.is_some_and(|record| record.backup.is_some() && record.cluster.is_some()));
        assert!(!begun.is_replaced && observe(&[file("halted")]).is_halted);
        assert_eq!(observe(&[file("twin")]).twin_of.as_deref(), Some("sftp://keeper@ops/srv/sftp/prod"));
    }

    #[test]
    fn records_of_versions_2_and_3_open_whole() {
        for folder in ["v2", "v6"] {
            let text = stored(&format!("../{folder}/cluster-restore/cluster-restore.json"));
            let record = observe(&[("cluster-restore.json", text.clone())]).record.unwrap();
            assert_eq!(serde_json::to_vec_pretty(&record).unwrap(), text);
        }
    }

    #[test]
    fn a_damaged_record_is_not_an_absent_one() {
        assert!(observe(&[]).is_empty());
        assert!(observe(&[("cluster-restore.json", b"{".into())]).damage.is_some());
    }

    #[test]
    fn a_damaged_note_means_what_the_table_says() {
        let finds = async |context: Context<'_>| match RestoreNotes::observe(context) {
            RestoreNotes { damage: Some(reason), .. } => {
                Err(HostError::Foreign { reason, help: String::new() })
            }
            notes => Ok(!notes.is_empty()),
        };
        damage_in_turn(Note::ClusterRestore, &stored("cluster-restore/cluster-restore.json"), finds);
        damage_in_turn(Note::Twin, &stored("cluster-restore/twin"), finds);
    }

    #[test]
    fn a_damaged_record_does_not_stop_the_repair_of_a_member() {
        for harm in [Harm::Truncated, Harm::Unreadable] {
            let testbed = Testbed::new(harm.machine(Note::ClusterRestore, b"{}"));
            let (stamped, host) = testbed.run(async |context| stamp(context, Path::new("/data")));
            assert!(stamped.is_ok() && !host.exists(&Path::new("/data").join(STAMP)), "{harm:?}");
        }
    }
}
