//! Finds the copies of etcd's data and of keys that other commands have left on a host. They would still open the cluster that
//! the host has left.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use cluster::artifacts::kubeconfig::Kubeconfig;
use cluster::artifacts::layout::{
    ADMIN_KUBECONFIG, CERTIFICATES_DIR, ETCD_DATA_DIR, KUBERNETES_DIR, SUPER_ADMIN_KUBECONFIG,
};
use cluster::artifacts::upload_certs::ENCRYPTION_FILE;
use host::{FileKind, HostError, Observe, Secret};
use jiff::Timestamp;
use pki::{Certificate, PublicKey};

use super::facts::{EtcdData, ResetFacts};
use super::{restore, warning};
use crate::Context;
use crate::actions::etcd::member_host::own_copies;
use crate::actions::etcd::{first_start, space};
use crate::actions::host::former_copy;
use crate::actions::host::kept_file::{KEPT_BY_FIXES, KEPT_BY_PHASES, KEPT_BY_REVERTS};
use crate::certs::copies::in_homes;
use crate::notes::{Note, NoteError};
use crate::observed::encryption::{FORMER_KEYS, KEY_NAME_PREFIX, Provider, key_files, providers_by_resource};
use crate::observed::this_node;
use crate::plan::Fold;
use crate::situation::{Feature, names};
use crate::upgrade::kept_copies;

/// What runs leave in the state directory, and nothing needs without the node. Manifests and patches can have passwords.
const WORKING_FILES: [&str; 5] =
    [KEPT_BY_PHASES, names::SANDBOX, "fleet/patches", "fleet/copy.key", "fleet/copy.tar.age"];
/// Texts that show a key in a file that was replaced.
const SIGNS_OF_KEYS: [&str; 2] = ["PRIVATE KEY-----", "EncryptionConfiguration"];

/// What decides which copies go.
pub(super) struct Leaving<'a> {
    pub facts: &'a ResetFacts,
    /// The record of the run to undo. What the host had before that run stays.
    pub undone: Option<&'a Fold>,
    /// A restore keeps the data that it replaces, and a reset without the phase `remove-etcd-member` keeps that of the member.
    pub keeps_data: bool,
    /// The member's own data stays.
    pub keeps_member: bool,
    /// The data of etcd is older than the recorded run, and stays.
    pub has_earlier_data: bool,
    pub is_last_control_plane: bool,
}

/// The copies on a host.
#[derive(Default)]
pub(super) struct Copies {
    /// Earlier states of the cluster.
    data: Vec<PathBuf>,
    /// Keys that snapshots elsewhere may need.
    keys: Vec<PathBuf>,
    others: Vec<PathBuf>,
    /// Who needs the keys of encryption at rest, if they stay.
    pub needs_encryption_keys: Option<&'static str>,
    /// The user's directories with backups, the keys that were made for them, and users' own kubeconfigs with an administrator's key.
    of_users: Vec<PathBuf>,
}

impl Copies {
    /// Looks for the copies.
    pub fn observe(context: Context<'_>, leaving: &Leaving<'_>) -> Result<Self, HostError> {
        let (host, certificates) = (context.host, &leaving.facts.certificates_directory);
        let in_state = |name: &str| context.state_directory.join(name);
        let existing = |name: &str| Ok::<_, HostError>(host.info(&in_state(name))?.map(|_| in_state(name)));
        let mut this = Self::default();
        let snapshot_keys = entries(host, &in_state(names::SNAPSHOT_KEYS))?;
        let of_etcd = [of_etcd(host, leaving)?, kept_copies::all(host)?].concat();
        let keeps_data = leaving.keeps_member || leaving.keeps_data && !of_etcd.is_empty();
        this.needs_encryption_keys = match leaving.facts.etcd_data {
            // An earlier reset has decided to keep the keys.
            _ if !host.exists(&certificates.join("ca.crt")) => {
                Some("the Secrets of this host's former cluster")
            }
            _ if leaving.has_earlier_data => Some("the Secrets in the data that this host had before"),
            _ if keeps_data => Some("the Secrets in the data that stays on this host"),
            // The other nodes may be reset next, and they do not know of this host's snapshots.
            _ if host.try_exists(&in_state(names::KEYLESS_SNAPSHOTS))?
                || Feature::Snapshots.is_on(context) && snapshot_keys.is_empty() =>
            {
                Some("the Secrets in the snapshots that were saved without --with-pki")
            }
            EtcdData::External if leaving.is_last_control_plane => Some("the Secrets in the external etcd"),
            _ if leaving.is_last_control_plane && has_keys_of_earlier_release(context, certificates)? => {
                Some("the Secrets in any snapshots that an earlier release has saved without --with-pki")
            }
            _ => None,
        };
        let is_unused = this_node::has_control_plane(host) && !Feature::Encryption.is_on(context);
        for path in entries(host, certificates)? {
            let original = former_copy::original(&path);
            if !original.as_ref().unwrap_or(&path).ends_with(ENCRYPTION_FILE) {
                this.keys.extend(original.map(|_| path));
            } else if original.is_some() || is_unused && this.needs_encryption_keys.is_none() {
                // These keys are of an earlier cluster, whose reset has kept them.
                this.of_users.push(path);
            } else if this.needs_encryption_keys.is_none() {
                this.keys.push(path);
            }
        }
        if this.needs_encryption_keys.is_none() {
            this.keys.extend(existing(FORMER_KEYS)?);
        }
        this.keys.extend(snapshot_keys);
        let directories = directories_of_user(context)?;
        this.others = replaced_files(context, certificates)?;
        if !leaving.keeps_data {
            this.data = of_etcd;
            this.data.extend(entries(host, &in_state(names::UNSENT))?);
            this.data.extend(existing(names::LOCAL_BACKUPS)?);
            // The backups in the user's directories stay, and may open with no other key.
            let keys = if directories.is_empty() { &mut this.keys } else { &mut this.of_users };
            keys.extend(existing(names::BACKUP_KEYS)?);
            this.others.extend(WORKING_FILES.map(in_state).into_iter().filter(|path| host.exists(path)));
            // The credentials of a cluster that ends here open nothing but its restored successor.
            if !leaving.is_last_control_plane {
                this.find_admin_kubeconfigs(context)?;
            }
        }
        if let Some(before) = leaving.undone.and_then(|record| record.before.as_ref()) {
            this.data.retain(|path| !restore::existed(path, before));
            this.keys.retain(|path| !restore::existed(path, before));
        }
        this.of_users.extend(directories);
        Ok(this)
    }

    /// Renewals write administrators' keys into home directories. An exact copy has nothing of its user.
    fn find_admin_kubeconfigs(&mut self, context: Context<'_>) -> Result<(), HostError> {
        let host = context.host;
        for original in [ADMIN_KUBECONFIG, SUPER_ADMIN_KUBECONFIG] {
            let Some(original) = host.read(Path::new(original))?.map(Secret::new) else { continue };
            let text = host::text::lossy(original.expose());
            let key = text.lines().find_map(|line| line.trim().strip_prefix("client-key-data: "));
            for path in in_homes(context) {
                // A user controls the file, so it never fails a reset.
                let pinned =
                    host.failed_reads().ignore_for_hint(|| host.pin_file(&path, 1 << 20).ok().flatten());
                let Some(copy) = pinned.map(|file| file.content) else { continue };
                if copy == original {
                    self.others.push(path);
                } else if key.is_some_and(|key| host::text::lossy(copy.expose()).contains(key)) {
                    self.of_users.push(path);
                }
            }
        }
        Ok(())
    }

    /// Says what cannot be made again, and what stays, before the user is asked.
    pub fn announce(&self, context: Context<'_>) {
        let homes = in_homes(context);
        let in_homes = Vec::from_iter(self.others.iter().filter(|path| homes.contains(*path)).cloned());
        for (words, paths) in [
            ("Deleting the copies that upgrades, restores and backups have kept", &self.data),
            ("Deleting keys; if snapshots need them, make sure that you have another copy", &self.keys),
            ("Deleting copies of admin.conf", &in_homes),
            (
                "Keeping your backups and kubeconfigs, and keys that backups may need; delete them before you give the host away",
                &self.of_users,
            ),
        ] {
            let list = Vec::from_iter(paths.iter().map(|path| path.display().to_string())).join(", ");
            if !list.is_empty() {
                context.tell(warning("kubewright:0", format!("{words}: {list}")).into());
            }
        }
    }

    /// Everything that the reset deletes.
    pub fn into_paths(self) -> Vec<PathBuf> {
        [self.data, self.keys, self.others].concat()
    }
}

fn entries(host: &dyn Observe, directory: &Path) -> Result<Vec<PathBuf>, HostError> {
    Ok(host.list(directory)?.unwrap_or_default().into_iter().map(|name| directory.join(name)).collect())
}

fn has_keys_of_earlier_release(context: Context<'_>, certificates: &Path) -> Result<bool, HostError> {
    for file in key_files(context, certificates)?.into_iter().filter(|it| former_copy::original(it).is_none())
    {
        let content = Secret::new(context.host.read(&file)?.unwrap_or_default());
        let mut providers =
            providers_by_resource(content.expose()).into_iter().flatten().flat_map(|(_, all)| all);
        let is_earlier = |name: &String| !name.starts_with(KEY_NAME_PREFIX);
        if providers.any(|it| matches!(&it, Provider::Static { name, .. } | Provider::Kms { name, .. } if is_earlier(name))) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// The user's directories that still have something of what Kubewright has saved there.
fn directories_of_user(context: Context<'_>) -> Result<Vec<PathBuf>, HostError> {
    let noted = Note::SnapshotOwners.of(context).load(context.host).map_err(NoteError::into_refusal)?;
    let noted: BTreeMap<PathBuf, serde_json::Value> = noted.unwrap_or_default();
    // A directory that cannot be listed may have backups, and so may a disk that is not mounted.
    let is_used = |path: &PathBuf| {
        let names = context.host.failed_reads().ignore_for_hint(|| context.host.list(path));
        !names.is_ok_and(|names| names.is_none_or(|names| names.is_empty()))
    };
    let mut used = Vec::new();
    for (path, details) in noted {
        let is_mounted = details["disk"].as_str().map(|disk| space::is_mounted(context.host, disk.as_ref()));
        if is_mounted.transpose()? == Some(false) || is_used(&path) {
            used.push(path);
        }
    }
    Ok(used)
}

/// What restores, recoveries and rejoins have set aside, and an interrupted first start. A worker node may have had a member earlier.
fn of_etcd(host: &dyn Observe, leaving: &Leaving<'_>) -> Result<Vec<PathBuf>, HostError> {
    let data = &leaving.facts.etcd_data;
    let configured =
        if let EtcdData::Moved { configured, .. } = data { Some(configured.as_path()) } else { None };
    // An external etcd may run on this host, and keeps what is its own.
    let usual = (*data != EtcdData::External).then_some(Path::new(ETCD_DATA_DIR));
    // If the record does not say when its run began, any dated copy may be older than the run.
    let began =
        |record: &Fold| record.began.as_ref().and_then(|it| it.parse().ok()).unwrap_or(Timestamp::MAX);
    let began = leaving.undone.map(began);
    let mut found = Vec::new();
    for directory in [data.directory(), configured, usual].into_iter().flatten() {
        let copies = own_copies(host, directory)?.into_iter();
        found.extend(copies.filter(|(_, time)| time.is_none() || *time >= began).map(|(path, _)| path));
        let first_start = directory.join(first_start::STAGING);
        found.extend(host.info(&first_start)?.map(|_| first_start));
    }
    found.sort();
    found.dedup();
    Ok(found)
}

/// The files that fixes and reverts have replaced, if they have keys. Kubeconfigs of other clusters may still be needed.
fn replaced_files(context: Context<'_>, certificates: &Path) -> Result<Vec<PathBuf>, HostError> {
    let (host, authority) = (context.host, Authority::read(context, certificates)?);
    let mut found = Vec::new();
    for directory in [KEPT_BY_REVERTS, KEPT_BY_FIXES] {
        for path in entries(host, &context.state_directory.join(directory))? {
            let is_note = path == Note::Fixes.of(context).path();
            if is_note || host.info(&path)?.is_none_or(|info| info.kind != FileKind::File) {
                continue;
            }
            let content = Secret::new(host.read(&path)?.unwrap_or_default());
            let text = host::text::lossy(content.expose());
            if SIGNS_OF_KEYS.iter().any(|sign| text.contains(sign))
                || authority.as_ref().is_some_and(|authority| authority.is_trusted_by(&text))
            {
                found.push(path);
            }
        }
    }
    Ok(found)
}

/// The CA of the cluster that the machine leaves.
struct Authority {
    file: PathBuf,
    key: PublicKey,
}

impl Authority {
    /// Reads the CA from the certificate directory, or else from the default directory, which worker nodes use.
    fn read(context: Context<'_>, certificates: &Path) -> Result<Option<Self>, HostError> {
        for directory in [certificates, Path::new(CERTIFICATES_DIR)] {
            let file = directory.join("ca.crt");
            let found = context.host.read(&file)?.and_then(|pem| Certificate::from_pem(&pem).ok());
            if let Some(found) = found {
                return Ok(Some(Self { file, key: found.public_key().clone() }));
            }
        }
        Ok(None)
    }

    /// Whether the text is a kubeconfig for the cluster with this CA.
    fn is_trusted_by(&self, text: &str) -> bool {
        let Ok(kubeconfig) = Kubeconfig::parse(text) else { return false };
        kubeconfig.clusters.values().any(|cluster| {
            let mut trusted = Certificate::parse_all_pem(&cluster.ca_data()).into_iter().flatten();
            // The kubeconfig was in /etc/kubernetes, so a relative CA path starts there.
            Path::new(KUBERNETES_DIR).join(cluster.ca_file()) == self.file
                || trusted.any(|certificate| *certificate.public_key() == self.key)
        })
    }
}

#[cfg(test)]
mod tests;
