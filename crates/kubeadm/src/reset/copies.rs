//! Finds the copies of etcd's data and of keys that other commands have left on a host. They would still open the cluster that
//! the host has left.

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
use crate::actions::host::former_copy;
use crate::actions::host::kept_file::{KEPT_BY_FIXES, KEPT_BY_PHASES, KEPT_BY_REVERTS};
use crate::certs::copies::in_homes;
use crate::notes::Note;
use crate::plan::Fold;
use crate::situation::{Feature, names};
use crate::upgrade::kept_copies;

/// What runs leave in the state directory, and nothing needs without the node. Manifests and patches can have passwords.
const WORKING_FILES: [&str; 6] = [
    names::KEYLESS_SNAPSHOTS,
    KEPT_BY_PHASES,
    names::SANDBOX,
    "fleet/patches",
    "fleet/copy.key",
    "fleet/copy.tar.age",
];
/// Texts that show a key in a file that was replaced.
const SIGNS_OF_KEYS: [&str; 2] = ["PRIVATE KEY-----", "EncryptionConfiguration"];

/// What decides which copies go.
pub(super) struct Leaving<'a> {
    pub facts: &'a ResetFacts,
    /// The record of the run to undo. What the host had before that run stays.
    pub undone: Option<&'a Fold>,
    /// A restore keeps the data that it replaces, and a reset without the phase `remove-etcd-member` keeps that of the member.
    pub keeps_data: bool,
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
    /// The directories in which a schedule has saved snapshots, and users' own kubeconfigs with an administrator's key.
    of_users: Vec<PathBuf>,
}

impl Copies {
    /// Looks for the copies.
    pub fn observe(context: Context<'_>, leaving: &Leaving<'_>) -> Result<Self, HostError> {
        let (host, certificates) = (context.host, &leaving.facts.certificates_directory);
        let in_state = |name: &str| context.state_directory.join(name);
        let mut this = Self::default();
        let snapshot_keys = entries(host, &in_state(names::SNAPSHOT_KEYS))?;
        let is_scheduled = Feature::Snapshots.is_on(context);
        let has_keyless_snapshots = host.try_exists(&in_state(names::KEYLESS_SNAPSHOTS))?
            || (is_scheduled && snapshot_keys.is_empty());
        this.needs_encryption_keys = match leaving.facts.etcd_data {
            // An earlier reset has decided to keep the keys.
            _ if !host.exists(&certificates.join("ca.crt")) => {
                Some("the Secrets of this host's former cluster")
            }
            _ if leaving.has_earlier_data => Some("the Secrets in the data that this host had before"),
            _ if leaving.keeps_data => Some("the Secrets in the data that stays on this host"),
            // The other nodes may be reset next, and a schedule's snapshots stay here.
            _ if has_keyless_snapshots && (is_scheduled || leaving.is_last_control_plane) => {
                Some("the Secrets in the snapshots that were saved without --with-pki")
            }
            EtcdData::External if leaving.is_last_control_plane => Some("the Secrets in the external etcd"),
            _ => None,
        };
        for path in entries(host, certificates)? {
            let original = former_copy::original(&path);
            if !original.as_ref().unwrap_or(&path).ends_with(ENCRYPTION_FILE) {
                this.keys.extend(original.map(|_| path));
            } else if this.needs_encryption_keys.is_none() {
                this.keys.push(path);
            }
        }
        this.keys.extend(snapshot_keys);
        this.others = replaced_files(context, certificates)?;
        if !leaving.keeps_data {
            this.data = of_etcd(host, leaving)?;
            this.data.extend(kept_copies::all(host)?);
            this.data.extend(entries(host, &in_state(names::UNSENT))?);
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
        let owners = host.failed_reads().ignore_for_hint(|| Note::SnapshotOwners.of(context).load(host));
        let directories: serde_json::Map<_, _> = owners.ok().flatten().unwrap_or_default();
        this.of_users.extend(directories.keys().map(PathBuf::from).filter(|path| host.exists(path)));
        Ok(this)
    }

    /// Renewals write administrators' keys into home directories. An exact copy has nothing of its user.
    fn find_admin_kubeconfigs(&mut self, context: Context<'_>) -> Result<(), HostError> {
        let host = context.host;
        for original in [ADMIN_KUBECONFIG, SUPER_ADMIN_KUBECONFIG] {
            let Some(original) = host.read(Path::new(original))?.map(Secret::new) else { continue };
            let text = String::from_utf8_lossy(original.expose());
            let key = text.lines().find_map(|line| line.trim().strip_prefix("client-key-data: "));
            for path in in_homes(context) {
                // A user controls the file, so it never fails a reset.
                let pinned =
                    host.failed_reads().ignore_for_hint(|| host.pin_file(&path, 1 << 20).ok().flatten());
                let Some(copy) = pinned.map(|file| file.content) else { continue };
                if copy == original {
                    self.others.push(path);
                } else if key.is_some_and(|key| String::from_utf8_lossy(copy.expose()).contains(key)) {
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
                "Keeping your snapshots and kubeconfigs; delete them before you give the host away",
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

/// What restores, recoveries and rejoins have set aside. A worker node may have had a member earlier.
fn of_etcd(host: &dyn Observe, leaving: &Leaving<'_>) -> Result<Vec<PathBuf>, HostError> {
    let data = &leaving.facts.etcd_data;
    let configured =
        if let EtcdData::Moved { configured, .. } = data { Some(configured.as_path()) } else { None };
    // An external etcd may run on this host, and keeps what is its own.
    let usual = (*data != EtcdData::External).then_some(Path::new(ETCD_DATA_DIR));
    let began = leaving.undone.and_then(|record| record.began.as_ref()?.parse::<Timestamp>().ok());
    let mut found = Vec::new();
    for directory in [data.directory(), configured, usual].into_iter().flatten() {
        let copies = own_copies(host, directory)?.into_iter();
        found.extend(copies.filter(|(_, time)| time.is_none() || *time >= began).map(|(path, _)| path));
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
            let text = String::from_utf8_lossy(content.expose());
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
