//! `etcd snapshot send`: makes a copy, stores it at the target, and deletes old ones there.

use std::path::{Path, PathBuf};
use std::time::Duration;

use cluster::api::internal::Timeouts;
use cluster::artifacts::static_pod::Component;
use cluster::artifacts::upload_certs::ENCRYPTION_ARGUMENT;
use cluster::etcd::Client;
use cluster::etcd::snapshot::archive::SavedFile;
use cluster::kube::lease::{Held, Lease, Tenure};
use cluster::kube::{Deadline, Poll};
use host::files::FileSpec;
use host::{Diagnostic, Explain, HostError, KeepTop, Secret};
use jiff::Timestamp;
use kubeadm::actions::etcd::member_host::EtcdMemberHost;
use kubeadm::actions::etcd::take::{Form, take};
use kubeadm::config::stored_config::StoredMaps;
use kubeadm::context::event::Notice;
use kubeadm::context::event::etcd::EtcdNotice;
use kubeadm::context::lock;
use kubeadm::observed::encryption::hash;
use kubeadm::observed::etcd::access;
use kubeadm::observed::manifest::{Manifest, certificates_dir};
use kubeadm::observed::{restored, this_node};
use kubeadm::situation::{Operation, Situation, responding_server};
use kubeadm::{Context, Event};
use pki::BackupKey;
use serde_json::Value;
use storage::{Object, Target};

use super::folder::is_young;
use super::notes::{Note, Seen};
use super::{BackupError, Copy, Folder, Ownership, Settings, cluster_uid};
use crate::etcd::snapshot::{Kept, SaveError, SealError, sealed};

/// The directory, in the state directory, with the one copy that has not reached the target. A reset leaves it.
const UNSENT: &str = "unsent";
const LOCK: &str = "/run/kubewright-backup.lock";
/// Keeps the timers of several nodes from sending at once. It lasts long, because it is not renewed while `sftp` runs.
pub(crate) const SENDING: Lease = Lease::new("kubewright-backup", 600, 5);
/// How long etcd may take to have a leader, as after a boot.
const LEADER_TIMEOUT: Duration = Duration::from_secs(30);
/// The files in the certificate directory that a rotation replaces.
const ROOTS: [&str; 4] = ["ca.crt", "front-proxy-ca.crt", "etcd/ca.crt", "sa.pub"];
const STATE_DIGITS: usize = 8;

/// Why a run begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Occasion {
    /// A user wants it now.
    Now,
    /// A schedule begins, which needs a copy that is young enough.
    Beginning,
    /// A timer has fired. It does nothing if this or another node has done the work in time.
    Timer,
}

/// What a run has done.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Sent {
    /// The copies that it has stored: one that has waited, and a new one.
    pub stored: Vec<Object>,
    pub removed: Vec<Object>,
    /// The newest copy with this node's version and keys.
    pub current: Option<Copy>,
}

struct Run<'a> {
    context: Context<'a>,
    settings: &'a Settings,
    target: Target<'a>,
    key: BackupKey,
    /// A member that has a leader.
    member: Client,
    own: Seen,
}

/// Sends a copy. Nothing is deleted before the target lists the new one with its size.
pub async fn send(
    context: Context<'_>,
    settings: &Settings,
    occasion: Occasion,
    ownership: Ownership,
) -> Result<Sent, BackupError> {
    if !this_node::has_control_plane(context.host) {
        return Err(SealError::NoControlPlane.into());
    }
    let (target, key) = (settings.place.open(context)?, sealed::read_key(context.host, &settings.key)?);
    Operation::EtcdSend.check(context).await?;
    let _lock = context
        .host
        .lock(Path::new(LOCK), &format!("etcd snapshot send (process {})", std::process::id()))?;
    let (member, own) =
        Poll::shared().retry(Deadline::after(LEADER_TIMEOUT), async || identify(context).await).await?;
    let run = Run { context, settings, target, key, member, own };
    let folder = match run.list().await {
        Err(BackupError::Storage(source)) if occasion != Occasion::Beginning => {
            return Err(run.keep_back(occasion, source).await);
        }
        listed => listed?,
    };
    run.claim(&folder, ownership).await?;
    if occasion != Occasion::Timer {
        return run.deliver(folder, occasion).await;
    }
    if run.unsent()?.is_none() && !run.is_due(&folder, occasion).await? {
        return run.sent(&folder, Sent::default());
    }
    let Ok(lease) = take_turn(context).await else { return run.sent(&folder, Sent::default()) };
    let sent = async { run.deliver(run.list().await?, occasion).await }.await;
    if let Some(lease) = lease {
        lease.release().await;
    }
    sent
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
            return Ok((member, Seen { cluster, etcd: format!("{:x}", header.cluster_id), newest: None }));
        }
    }
    Err(BackupError::NoCluster)
}

/// Fails if another node is sending. Without an API server, a second copy is better than none.
async fn take_turn(context: Context<'_>) -> Result<Option<Held>, ()> {
    let Some(client) = responding_server(context.host).await else { return Ok(None) };
    let abandoned = match SENDING.tenure(&client, |_| {}).await {
        Ok(Tenure::Renewed(_) | Tenure::Unclear(_)) => return Err(()),
        Ok(Tenure::Abandoned(lease)) => Some(lease),
        Ok(Tenure::Free) | Err(_) => None,
    };
    match SENDING.take((&client, &[]), &this_node::name(context).await, abandoned.as_ref(), Value::Null).await
    {
        Err(e) if e.is_conflict() || e.is_already_exists() => Err(()),
        taken => Ok(taken.ok()),
    }
}

/// Stores a file whose name is the message.
pub(super) async fn mark(
    context: Context<'_>,
    target: &Target<'_>,
    cluster: &str,
    name: String,
) -> Result<(), BackupError> {
    const TEXT: &[u8] = b"Kubewright reads only the name of this file.\n";
    let file = Path::new("/run").join(format!("kubewright-{name}"));
    context.host.write_file(&FileSpec::new(&file, 0o600, TEXT))?;
    let stored = target
        .put(&Object { folder: cluster.into(), name, size: TEXT.len() as u64, version: None }, &file)
        .await;
    context.host.remove_file(&file)?;
    Ok(stored?)
}

impl Run<'_> {
    fn now(&self) -> Timestamp {
        self.context.clock.now()
    }

    fn outbox(&self) -> PathBuf {
        self.context.state_directory.join(UNSENT).join(&self.own.cluster)
    }

    async fn list(&self) -> Result<Folder, BackupError> {
        Ok(Folder::of(&self.own.cluster, &self.target.list(Some(&self.own.cluster)).await?))
    }

    /// Two instances of one cluster must not share a folder: each would take the other's copies for its own. A node that was a part of
    /// the owner knows that its cluster was restored in place.
    async fn claim(&self, folder: &Folder, ownership: Ownership) -> Result<(), BackupError> {
        let Self { context, own, .. } = self;
        let former = Seen::load(*context).filter(|seen| seen.cluster == own.cluster).map(|seen| seen.etcd);
        match folder.owner() {
            Some(owner) if owner == own.etcd => {}
            Some(owner) if former.as_deref() != Some(owner) && ownership != Ownership::TakeOver => {
                return Err(BackupError::OtherOwner { place: self.settings.place.to.clone() });
            }
            _ => mark(*context, &self.target, &own.cluster, folder.claim(&own.etcd, self.now())).await?,
        }
        self.sent(folder, Sent::default()).map(drop)
    }

    /// A digest of what a copy must match to be of use: the version, the CAs, the keys of Secrets and of backups, and the etcd
    /// cluster, which a restore replaces.
    fn state(&self) -> Result<String, BackupError> {
        let host = self.context.host;
        let api_server = Manifest::read(host, Component::KubeApiServer)?.ok_or(SealError::NoControlPlane)?;
        let mut digests = vec![
            hash(api_server.image().unwrap_or_default().as_bytes()),
            hash(self.key.identity().expose().as_bytes()),
            self.own.etcd.clone(),
        ];
        for path in ROOTS
            .iter()
            .map(|name| certificates_dir(host).join(name))
            .chain(api_server.file(ENCRYPTION_ARGUMENT))
        {
            digests.push(hash(Secret::new(host.read(&path)?.unwrap_or_default()).expose()));
        }
        let digest = hash(digests.concat().as_bytes());
        Ok(digest.chars().skip(digest.len() - STATE_DIGITS).collect())
    }

    async fn is_due(&self, folder: &Folder, occasion: Occasion) -> Result<bool, BackupError> {
        let (context, every) = (self.context, self.settings.every());
        if occasion == Occasion::Now || !folder.has_young(every, None, self.now()) {
            return Ok(true);
        }
        if folder.has_young(every, Some(&self.state()?), self.now()) {
            return Ok(false);
        }
        // The state changes with each step of a rotation, and only the last one deserves a copy.
        Ok(occasion == Occasion::Beginning
            || lock::under_way(context.host).is_none()
                && Situation::observe(context).await.unfinished.is_empty())
    }

    /// While the target is away, the node keeps a copy that is young enough.
    async fn keep_back(&self, occasion: Occasion, source: storage::StorageError) -> BackupError {
        let kept = async {
            let waiting = self.unsent()?;
            let times = waiting
                .iter()
                .map(|copy| copy.time)
                .chain(Seen::load(self.context).and_then(|seen| seen.newest));
            let has_young = times.into_iter().any(|time| is_young(time, self.settings.every(), self.now()));
            if has_young && occasion == Occasion::Timer { Ok(waiting) } else { self.take().await.map(Some) }
        };
        match kept.await.inspect_err(|e| self.warn("no copy waits on this node either", e)) {
            Ok(Some(copy)) => BackupError::Unsent { file: self.outbox().join(copy.object.name), source },
            _ => source.into(),
        }
    }

    async fn deliver(&self, mut folder: Folder, occasion: Occasion) -> Result<Sent, BackupError> {
        let mut sent = Sent::default();
        if let Some(copy) = self.unsent()? {
            folder = match self.store(&copy).await {
                Err(BackupError::Unsent { source, .. }) => {
                    return Err(self.keep_back(occasion, source).await);
                }
                stored => stored?,
            };
            sent.stored.push(copy.object);
        }
        if self.is_due(&folder, occasion).await? {
            let copy = self.take().await?;
            folder = self.store(&copy).await?;
            sent.stored.push(copy.object);
        }
        if let Some(last) = sent.stored.last() {
            let outdated = folder.outdated(self.settings.keep, last, self.now());
            match self.target.delete(&outdated).await {
                Ok(_) => {
                    sent.removed = outdated.into_iter().filter(|it| Copy::of(it).is_some()).cloned().collect()
                }
                // A locked bucket deletes by its own rules.
                Err(e) => self.warn("older copies stay", &e),
            }
            // Credentials need not have the right to see uploads.
            let _ = self
                .target
                .sweep(&self.own.cluster, |name| Copy::parse(name).is_some() && *name <= *last.name)
                .await;
        }
        self.sent(&folder, sent)
    }

    /// Notes what the folder holds, and completes the report.
    fn sent(&self, folder: &Folder, sent: Sent) -> Result<Sent, BackupError> {
        Seen { newest: folder.newest(self.now()).map(|copy| copy.time), ..self.own.clone() }
            .save(self.context);
        let (state, every) = (self.state()?, self.settings.every());
        let is_current = |copy: &&Copy| {
            copy.state == state
                && (sent.stored.contains(&copy.object) || is_young(copy.time, every, self.now()))
        };
        Ok(Sent { current: folder.copies.iter().rfind(is_current).cloned(), ..sent })
    }

    fn unsent(&self) -> Result<Option<Copy>, HostError> {
        let (host, outbox) = (self.context.host, self.outbox());
        let copy = |name: std::ffi::OsString| {
            let size = host.info(&outbox.join(&name)).ok()??.size;
            Copy::of(&Object {
                folder: self.own.cluster.clone(),
                name: name.into_string().ok()?,
                size,
                version: None,
            })
        };
        Ok(host.list(&outbox)?.unwrap_or_default().into_iter().filter_map(copy).next_back())
    }

    /// Makes a copy in the outbox, in place of an earlier one.
    async fn take(&self) -> Result<Copy, BackupError> {
        let (context, host, outbox) = (self.context, self.context.host, self.outbox());
        let clear_but = |kept: Option<&str>| {
            let others =
                host.list(&outbox)?.unwrap_or_default().into_iter().filter(|name| name.to_str() != kept);
            others.into_iter().try_for_each(|name| host.remove_file(&outbox.join(name)).map(drop))
        };
        host.create_directories(&outbox, 0o700)?;
        // A killed run leaves a file as large as a snapshot.
        clear_but(self.unsent()?.as_ref().map(|copy| copy.object.name.as_str()))?;
        let (state, time) = (self.state()?, self.now());
        let (kept, left) = sealed::of_node(context)?;
        left.into_iter().for_each(|path| context.tell(Notice::from(EtcdNotice::NotKept(path)).into()));
        let files: Vec<SavedFile> =
            kept.iter().map(Kept::saved).chain(configuration(context).await).collect();
        let (name, site) = (Copy::name(time, &state), EtcdMemberHost::observe_any(host)?);
        let (file, data) = (outbox.join(&name), site.as_ref().map(|it| it.directory.as_path()));
        take(host, &self.member, &file, Form::Archive(self.key.identity(), &files, time), data)
            .await
            .map_err(SaveError::from)?;
        if self.state()? != state {
            host.remove_file(&file)?;
            return Err(BackupError::Changed);
        }
        clear_but(Some(&name))?;
        self.unsent()?.ok_or_else(|| SealError::Missing { path: file }.into())
    }

    /// Moves a copy from the outbox to the target. Returns the folder with it.
    async fn store(&self, copy: &Copy) -> Result<Folder, BackupError> {
        let (file, place) = (self.outbox().join(&copy.object.name), &self.settings.place.to);
        self.context.say(format!("Sending {} to {place}.", copy.object.name));
        let unsent = |source| BackupError::Unsent { file: file.clone(), source };
        self.target.put(&copy.object, &file).await.map_err(unsent)?;
        let listed = self.target.list(Some(&self.own.cluster)).await.map_err(unsent)?;
        if !listed.contains(&copy.object) {
            // Nobody must take a stump for a copy.
            let stump: Vec<&Object> = listed.iter().filter(|it| it.name == copy.object.name).collect();
            let _ = self.target.delete(&stump).await;
            return Err(BackupError::Unlisted { place: place.clone(), name: copy.object.name.clone() });
        }
        self.context.host.remove_tree(&self.outbox(), KeepTop::Remove)?;
        Ok(Folder::of(&self.own.cluster, &listed))
    }

    fn warn(&self, what: &str, error: &dyn Explain) {
        self.context.tell(Event::warning(format!("{what}: {}", Diagnostic::of(error).one_line())));
    }
}

/// The stored configuration, for a reader without Kubewright. A restore takes it from the snapshot.
async fn configuration(context: Context<'_>) -> Option<SavedFile> {
    let (client, limit) = (responding_server(context.host).await?, Timeouts::default().kubernetes_api_call);
    let stored = StoredMaps::read(&client, limit, &context.reporter, &mut Vec::new())
        .await
        .ok()?
        .configuration()
        .ok()?;
    // Without the others, `kubeadm init` would give kubelets and kube-proxy their defaults.
    let others = [&stored.kubelet, &stored.kube_proxy].into_iter().flatten().map(|it| &it.text);
    let documents: Vec<&str> = [&stored.cluster].into_iter().chain(others).map(|it| it.trim_end()).collect();
    Some(SavedFile {
        path: restored::saved_configuration(context),
        mode: 0o600,
        content: Secret::new((documents.join("\n---\n") + "\n").into()),
    })
}
