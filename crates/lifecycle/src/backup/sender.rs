//! The steps of which sending consists: making a backup, storing it, and proving that it has arrived.

use std::path::Path;
use std::time::Duration;

use cluster::artifacts::static_pod::Component;
use cluster::artifacts::upload_certs::ENCRYPTION_ARGUMENT;
use cluster::etcd::Client;
use cluster::etcd::snapshot::archive::SavedFile;
use cluster::kube::{Deadline, Poll};
use host::{Diagnostic, Explain, HostError, Lock, Secret};
use jiff::Timestamp;
use kubeadm::actions::etcd::member_host::EtcdMemberHost;
use kubeadm::actions::etcd::space;
use kubeadm::actions::etcd::take::{Form, take};
use kubeadm::observed::encryption::hash;
use kubeadm::observed::etcd::access;
use kubeadm::observed::manifest::{Manifest, certificates_dir};
use kubeadm::observed::{restored, this_node};
use kubeadm::situation::{BackupPolicy, Operation, SERVER_TIMEOUT};
use kubeadm::{Context, Event};
use pki::BackupKey;
use serde_json::json;
use storage::{Deletion, Object, Target};
use tokio::time::timeout;

use super::folder::{Finding, Mark, STATE_DIGITS, put_mark};
use super::notes::{BackupNote, Seen};
use super::outbox::Outbox;
use super::proof::{Flaw, Proof, ProvenBackup, flaw_of};
use super::{BackupError, Copy, Folder, Schedule, cluster_uid};
use crate::etcd::disk_thresholds;
use crate::etcd::snapshot::{Kept, SaveError, SealError, node_files};

const LOCK: &str = "/run/kubewright-backup.lock";
/// How long a run waits for another on the same node, such as that of the timer.
const LOCK_TIMEOUT: Duration = Duration::from_secs(120);
/// How long etcd may take to have a leader, as after a boot.
const LEADER_TIMEOUT: Duration = Duration::from_secs(30);
/// The files in the certificate directory that a rotation replaces.
const ROOTS: [&str; 4] = ["ca.crt", "front-proxy-ca.crt", "etcd/ca.crt", "sa.pub"];

/// What to do if another instance of the cluster sends backups to the same folder.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ownership {
    Respect,
    /// The user says that the other instance is gone.
    TakeOver,
}

/// A node that may send: it holds the node's lock for backups, and reaches an etcd member that has a leader.
pub(super) struct Sender<'a> {
    pub context: Context<'a>,
    /// The address of the target.
    pub place: &'a str,
    pub target: Target<'a>,
    pub key: &'a BackupKey,
    member: Client,
    own: Seen,
    _lock: Lock,
}

impl<'a> Sender<'a> {
    /// Changes nothing.
    pub async fn prepare(
        context: Context<'a>,
        place: &'a str,
        target: Target<'a>,
        key: &'a BackupKey,
    ) -> Result<Self, BackupError> {
        let has_member = || EtcdMemberHost::observe_any(context.host).map(|member| member.is_some());
        // Without the API server's manifest, a control-plane node does not find its keys. Such backups must not replace whole ones.
        let may_be_etcd_host = target.is_local() && !this_node::has_control_plane_files(context.host);
        if !(this_node::has_control_plane(context.host) || may_be_etcd_host && has_member()?) {
            return Err(SealError::NoControlPlane.into());
        }
        Operation::EtcdSend.check(context).await?;
        let _lock = lock(context).await?;
        let (member, own) =
            Poll::shared().retry(Deadline::after(LEADER_TIMEOUT), async || identify(context).await).await?;
        Ok(Self { context, place, target, key, member, own, _lock })
    }

    /// Confirms, under the lock, that a schedule is still the node's, and completes one of version 1.
    pub fn confirm_schedule(&self, schedule: &Schedule) -> Result<Schedule, BackupError> {
        let mut stored = Schedule::load(self.context, schedule.location())?.ok_or(BackupError::NoSchedule)?;
        if (stored.place(), stored.policy.decided) != (schedule.place(), schedule.policy.decided) {
            return Err(BackupError::Rescheduled);
        }
        // A full disk or a missing file must not stop a backup. Without a fingerprint, the policy permits no deletion.
        if let Err(e) = stored.migrate(self.context, self.cluster()) {
            self.warn("the schedule cannot keep its key", &e);
        }
        Ok(stored)
    }

    pub fn now(&self) -> Timestamp {
        self.context.clock.now()
    }

    /// The UID of the cluster that etcd holds now.
    pub fn cluster(&self) -> &str {
        &self.own.cluster
    }

    /// The owner that this cluster's folder must have: the ID of the etcd cluster. A directory has none.
    pub fn owner(&self) -> Option<&str> {
        (!self.target.is_local()).then_some(&self.own.etcd)
    }

    /// The backup of a cluster that has not reached the target. A directory has none, because backups are written in place.
    pub fn waiting(&self, cluster: &str) -> Result<Option<Copy>, HostError> {
        if self.target.is_local() { Ok(None) } else { Outbox::of(self.context, cluster).waiting() }
    }

    pub fn outbox(&self) -> Outbox<'_> {
        Outbox::of(self.context, self.cluster())
    }

    pub async fn list(&self) -> Result<Folder, BackupError> {
        Ok(Folder::of(self.cluster(), &self.target.list(Some(self.cluster())).await?))
    }

    /// Two instances of one cluster must not share a folder: each would take the other's backups for its own. A node that was a part
    /// of the owner knows that its cluster was restored in place.
    pub fn check_owner(&self, folder: &Folder, ownership: Ownership) -> Result<(), BackupError> {
        if ownership == Ownership::Respect
            && let Some(owner) = folder.owner().filter(|owner| Some(*owner) != self.owner())
            && Seen::load(self.context)?
                .unwrap_or_default()
                .etcd_of(&folder.cluster)
                .is_none_or(|former| former != owner)
        {
            return Err(BackupError::OtherOwner { place: self.place.into() });
        }
        Ok(())
    }

    /// Makes this etcd cluster the owner of the folder.
    pub async fn claim(&self, folder: &Folder) -> Result<(), BackupError> {
        let Some(owner) = self.owner() else { return Ok(()) };
        put_mark(self.context, &self.target, self.cluster(), folder.claim(owner, self.now())).await
    }

    /// The note that this etcd cluster owns the folder of the remote schedule, and when the newest backup there was made.
    pub fn seen(&self, newest: Option<Timestamp>) -> Option<Seen> {
        self.owner()?;
        // A note that cannot be read now may be the only memory of earlier clusters.
        let Seen { cluster, etcd, mut earlier, .. } =
            Seen::load(self.context).ok()?.unwrap_or_else(|| self.own.clone());
        earlier.insert(cluster, etcd);
        earlier.remove(self.cluster());
        Some(Seen { newest, earlier, ..self.own.clone() })
    }

    /// A digest of what a backup must match to be of use: the version, the CAs, the keys of Secrets and of backups, and the etcd
    /// cluster, which a restore replaces.
    pub fn state(&self) -> Result<String, BackupError> {
        let host = self.context.host;
        let api_server = Manifest::read(host, Component::KubeApiServer)?;
        let mut digests = vec![
            hash(api_server.as_ref().and_then(Manifest::image).unwrap_or_default().as_bytes()),
            hash(self.key.identity().expose().as_bytes()),
            self.own.etcd.clone(),
        ];
        for path in ROOTS
            .iter()
            .map(|name| certificates_dir(host).join(name))
            .chain(api_server.and_then(|it| it.file(ENCRYPTION_ARGUMENT)))
        {
            digests.push(hash(Secret::new(host.read(&path)?.unwrap_or_default()).expose()));
        }
        let digest = hash(digests.concat().as_bytes());
        Ok(digest.chars().skip(digest.len() - STATE_DIGITS).collect())
    }

    /// Makes a backup: in its place in a directory, or else in the outbox, in place of an earlier one.
    pub async fn take(&self, policy: Option<&BackupPolicy>) -> Result<Copy, BackupError> {
        let (context, host, outbox) = (self.context, self.context.host, self.outbox());
        if self.target.is_local() {
            self.target.create_folder(self.cluster())?;
            self.target.sweep(self.cluster(), Copy::is_name).await?;
        } else {
            outbox.keep_only(outbox.waiting()?.as_ref().map(|copy| copy.object.name.as_str()))?;
        }
        let state = self.state()?;
        let mut kept =
            if this_node::has_control_plane(host) { node_files(context).await? } else { Vec::new() };
        kept.push(Kept::generated(restored::saved_cluster_uid(context), self.cluster()));
        let policy = policy.filter(|policy| !policy.is_local());
        kept.extend(
            policy.map(|it| Kept::generated(restored::saved_backup_policy(context), &json!(it).to_string())),
        );
        let files: Vec<SavedFile> = kept.iter().map(Kept::saved).collect();
        let (time, site) = (self.now(), EtcdMemberHost::observe_any(host)?);
        let name = Copy::name(time, &state, &self.key.fingerprint());
        let object = Object { folder: self.cluster().into(), name, size: 0, version: None };
        let file = self.target.local_file(&object).unwrap_or_else(|| outbox.file(&object.name));
        let data = site.as_ref().map(|it| it.directory.as_path());
        take(host, &self.member, &file, Form::Archive(self.key.identity(), &files, time), data)
            .await
            .map_err(SaveError::from)?;
        if self.state()? != state {
            host.remove_file(&file)?;
            return Err(BackupError::Changed);
        }
        let copy = host.info(&file)?.and_then(|info| Copy::of(&Object { size: info.size, ..object }));
        let copy = copy.ok_or_else(|| SealError::Missing { path: file.clone() })?;
        if !self.target.is_local() {
            outbox.keep_only(Some(&copy.object.name))?;
            self.warn_of_thresholds(file.parent().unwrap_or(&file), copy.object.size);
        }
        Ok(copy)
    }

    /// Fails if another backup in a directory would make the kubelet delete images or evict Pods.
    pub async fn require_no_threshold(&self, directory: &Path) -> Result<(), BackupError> {
        let size =
            self.member.status().await.map_err(SaveError::from)?.db_size.try_into().unwrap_or_default();
        let crossed = disk_thresholds::crossed_by(self.context.host, directory, size)?;
        crossed.map_or(Ok(()), |crossed| {
            Err(BackupError::Threshold { crossed: crossed.to_string(), shortfall: crossed.shortfall() })
        })
    }

    /// A remote backup matters more than the kubelet's thresholds, so it only warns. Reading it back may need its `size` once more.
    fn warn_of_thresholds(&self, directory: &Path, size: u64) {
        match disk_thresholds::crossed_by(self.context.host, directory, size) {
            Ok(None) => {}
            Ok(Some(crossed)) => self.context.tell(Event::warning(format!(
                "sending this backup may leave only {crossed}. The backup is sent all the same; free space there"
            ))),
            Err(e) => self.warn("it is unknown whether this backup crosses a threshold of the kubelet", &e),
        }
    }

    /// Brings a backup to the target, proves it, and marks what was found. Returns the folder with it.
    pub async fn store(&self, copy: &Copy) -> Result<(Folder, Proof), BackupError> {
        let cluster = copy.object.folder.as_str();
        let (listed, proof) = if self.target.is_local() {
            let proof = ProvenBackup::of_stored(self.context, &self.target, copy, self.key).await?;
            (self.target.list(Some(cluster)).await?, proof)
        } else {
            self.upload(copy).await?
        };
        let folder = Folder::of(cluster, &listed);
        if let Some(nodes) =
            proof.as_ref().ok().map(ProvenBackup::nodes).filter(|it| *it > 0 && folder.nodes() != Some(*it))
        {
            self.mark(cluster, Folder::count_of_nodes(nodes, copy.time)).await;
        }
        let finding = match flaw_of(&proof) {
            Some(Flaw::Unrestorable(_)) => Finding::Unusable,
            // A backup with another key, which has waited on this node, is not suspect.
            Some(Flaw::Unchecked(_)) if copy.key == Some(self.key.fingerprint()) => Finding::Unchecked,
            _ => return Ok((folder, proof)),
        };
        self.mark(cluster, Mark::name(self.now(), finding, copy.time)).await;
        // Retention has to see the mark.
        Ok((if proof.is_ok() { self.list().await? } else { folder }, proof))
    }

    /// Moves a backup from its outbox to the target, and proves it. Returns the files of its folder.
    async fn upload(&self, copy: &Copy) -> Result<(Vec<Object>, Proof), BackupError> {
        let (context, cluster) = (self.context, copy.object.folder.as_str());
        let (outbox, name) = (Outbox::of(context, cluster), &copy.object.name);
        let file = outbox.file(name);
        context.say(format!("Sending {name} to {}.", self.place));
        let unsent = |source| BackupError::Unsent { file: file.clone(), source };
        self.target.put(&copy.object, &file).await.map_err(unsent)?;
        let listed = self.target.list(Some(cluster)).await.map_err(unsent)?;
        let proof = if listed.contains(&copy.object) { self.prove(copy, &outbox).await? } else { None };
        let Some(proof) = proof else {
            // Nobody must take a stump for a backup.
            let stump: Vec<&Object> = listed.iter().filter(|it| it.name == *name).collect();
            if self.target.delete(&stump).await.is_err() {
                self.mark(cluster, Mark::name(self.now(), Finding::Unusable, copy.time)).await;
            }
            return Err(BackupError::Unlisted { place: self.place.into(), name: name.clone() });
        };
        outbox.clear()?;
        Ok((listed, proof))
    }

    /// `None` if the target hands out other bytes than it was given.
    async fn prove(&self, copy: &Copy, outbox: &Outbox<'_>) -> Result<Option<Proof>, BackupError> {
        let (context, file) = (self.context, outbox.file(&copy.object.name));
        let member = EtcdMemberHost::observe_any(context.host)?;
        let data = member.as_ref().map(|it| it.directory.as_path());
        if space::require(context.host, file.parent().unwrap_or(&file), copy.object.size, data).is_ok() {
            return Ok(ProvenBackup::of_sent(context, &self.target, copy, &file, self.key).await);
        }
        // Reading back may need room for a second file, so on a small disk the target's file takes the place of ours.
        outbox.clear()?;
        let proof = ProvenBackup::of_stored(context, &self.target, copy, self.key).await;
        Ok(Some(proof.unwrap_or_else(|e| Err(Flaw::unchecked(&e)))))
    }

    /// For a schedule that begins: shows that this node can write to the target, and that a young backup there can be read.
    pub async fn send_first(
        &self,
        policy: &BackupPolicy,
        folder: Folder,
    ) -> Result<(Copy, Option<Flaw>), BackupError> {
        self.claim(&folder).await?;
        // Once the schedule has left a lost cluster, nothing would send its last backup any more.
        if let Some(lost) = Seen::load(self.context)?.filter(|seen| seen.cluster != self.cluster())
            && let Some(object) = self.rescue(&lost.cluster).await?
        {
            self.context.say(format!(
                "{} of the former cluster had waited on this node, and is at the target now.",
                object.path()
            ));
        }
        // After a restore, a backup that has waited on this node may be the only one with the last writes of the original.
        if let Some(waiting) = self.waiting(self.cluster())? {
            self.store(&waiting).await.map(drop)?;
            self.context.tell(Event::warning(format!(
                "{} had waited on this node, and is at the target now. If the cluster was restored from an older backup, this one has later writes",
                waiting.object.path()
            )));
        }
        let young =
            folder.young(policy.every(), Some(&self.state()?), self.now()).filter(|copy| copy.key.is_some());
        if let Some(copy) = young
            && ProvenBackup::of_stored(self.context, &self.target, copy, self.key)
                .await
                .map(|proof| flaw_of(&proof).is_none())?
        {
            return Ok((copy.clone(), None));
        }
        let copy = self.take(Some(policy)).await?;
        match self.store(&copy).await?.1 {
            Err(flaw @ Flaw::Unchecked(_)) => Err(BackupError::Flawed { name: copy.object.path(), flaw }),
            proof => Ok((copy, flaw_of(&proof).cloned())),
        }
    }

    /// Sends the backup of a lost cluster that still waits on this node. It is the newest that there is.
    pub async fn rescue(&self, cluster: &str) -> Result<Option<Object>, BackupError> {
        let Some(copy) = self.waiting(cluster)? else { return Ok(None) };
        let folder = Folder::of(cluster, &self.target.list(Some(cluster)).await?);
        match self.check_owner(&folder, Ownership::Respect) {
            Err(BackupError::OtherOwner { .. }) => return Ok(None),
            checked => checked?,
        }
        self.store(&copy).await.map(|_| Some(copy.object))
    }

    pub async fn mark(&self, cluster: &str, name: String) {
        if let Err(e) = put_mark(self.context, &self.target, cluster, name).await {
            self.warn("other nodes do not learn what this backup holds", &e);
        }
    }

    pub fn report_deletion(&self, deletion: Deletion) {
        if deletion == Deletion::Hidden {
            self.context.tell(Event::warning(format!(
                "{} keeps versions, so deleted backups still take up space; a lifecycle rule of the bucket must expire old versions",
                self.place
            )));
        }
    }

    pub fn warn(&self, what: &str, error: &dyn Explain) {
        self.context.tell(Event::warning(format!("{what}: {}", Diagnostic::of(error).one_line())));
    }
}

/// Takes the node's lock for backups.
pub(super) async fn lock(context: Context<'_>) -> Result<Lock, HostError> {
    let holder = format!("etcd snapshot send (process {})", std::process::id());
    let attempt = async || context.host.lock(Path::new(LOCK), &holder);
    Poll::shared().retry(Deadline::after(LOCK_TIMEOUT), attempt).await
}

/// Whether a backup could be taken from this node now.
pub(super) async fn has_leader(context: Context<'_>) -> bool {
    matches!(timeout(SERVER_TIMEOUT, identify(context)).await, Ok(Ok(_)))
}

/// A member with a leader, and the IDs of its cluster. A member that is cut off would send old data as the newest.
async fn identify(context: Context<'_>) -> Result<(Client, Seen), BackupError> {
    let client = access::connect(context).await.map_err(SaveError::from)?;
    // A node that was declared gone still reaches the others, but its keys may be old.
    if let Some(own) = EtcdMemberHost::observe(context.host)? {
        let members = client.members().await.map_err(|_| BackupError::NoCluster)?;
        if !members.iter().any(|member| member.peer_urls.contains(&own.peer_url)) {
            return Err(BackupError::NoMember);
        }
    }
    for endpoint in client.endpoints() {
        let member = client.at(std::slice::from_ref(endpoint));
        if let Some(header) =
            member.status().await.ok().filter(|status| status.leader != 0).and_then(|status| status.header)
            && let Some(cluster) = cluster_uid(context).await
            && cluster.chars().all(|c| c.is_ascii_alphanumeric() || c == '-')
        {
            return Ok((
                member,
                Seen { cluster, etcd: format!("{:x}", header.cluster_id), ..Seen::default() },
            ));
        }
    }
    Err(BackupError::NoCluster)
}
