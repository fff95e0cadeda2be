//! The keys that a snapshot needs, for `etcd restore`.
//!
//! A snapshot from before a rotation needs a key that the cluster has dropped. The restoring node borrows it from the files that were
//! saved with the snapshot, or from its former keys. It rewrites the objects with the current key, and drops it again. So the other nodes need no further key.

use std::collections::BTreeMap;
use std::time::Duration;

use cluster::artifacts::static_pod::Component;
use cluster::etcd::KeyName;
use cluster::etcd::Protection;
use cluster::etcd::kms::{KmsError, Socket};
use cluster::etcd::snapshot::Protections;
use host::files::FileSpec;
use host::{HostError, Secret};
use kubeadm::actions::components::disruption::Disruption;
use kubeadm::actions::components::static_pod_host::StaticPodHost;
use kubeadm::notes::Note;
use kubeadm::observed::encryption::{Provider, providers_by_resource};
use kubeadm::observed::manifest::Manifest;
use kubeadm::situation::Permit;
use kubeadm::{Context, Event};

use super::EncryptionError;
use super::abort::remove_plan;
use super::earlier_values::clear_databases_or_warn;
use super::former_keys;
use super::keyring::{Keyring, SECRETS};
use super::resources::Storage;
use super::rewrite::rewrite;
use super::site::{Site, UsedFile, on_host};
use super::wiring::Wiring;

/// The timeout for the API server to serve the restored cluster.
const API_SERVER_TIMEOUT: Duration = Duration::from_secs(120);

/// The contents of all files that were saved with a snapshot, including unrelated ones.
pub(crate) type Saved = [Secret<Vec<u8>>];

/// A node's encryption configuration, extended with old keys for the duration of a restore.
pub(crate) struct Loan {
    own: UsedFile,
    wider: Secret<String>,
}

/// Checks that the saved keys can decrypt a snapshot, on a machine without a control plane.
pub(crate) async fn check_saved(
    context: Context<'_>,
    snapshot: &Protections,
    saved: &Saved,
) -> Result<(), EncryptionError> {
    let providers: Vec<Provider> = saved.iter().flat_map(|file| providers(file.expose())).collect();
    check(context, snapshot, &providers, Socket::clone).await
}

/// Checks that this node can decrypt a snapshot. If Kubewright manages the node's keys, returns the configuration to
/// use during the restore.
pub(crate) async fn check_node(
    context: Context<'_>,
    manifest: &Manifest,
    snapshot: &Protections,
    saved: &Saved,
) -> Result<Option<Loan>, EncryptionError> {
    let used = match UsedFile::read(context.host, manifest) {
        // A snapshot without encrypted values can be restored without the file.
        Err(EncryptionError::Missing { .. }) => None,
        used => used?,
    };
    let mut available = used.as_ref().map(|used| providers(used.content.expose())).unwrap_or_default();
    let earlier: Vec<Provider> = saved.iter().flat_map(|file| providers(file.expose())).collect();
    // A current key with the name of a saved key but another secret cannot decrypt the snapshot.
    available.retain(|own| {
        earlier.iter().all(|it| it.key() != own.key()) || earlier.iter().any(|it| it.is_same(own))
    });
    let loan = match used {
        Some(own) if own.is_managed() => {
            let (mut wider, saved) = (own.keyring()?, [saved, &former_keys::load(context)?].concat());
            let borrowed =
                borrow(&mut wider, manifest, |key| snapshot.values().any(|(_, it)| it.key == *key), &saved)
                    .map_err(|fault| own.unusable(fault))?;
            available.extend(borrowed);
            Some(Loan { wider: wider.render().map_err(|fault| own.unusable(fault))?, own })
        }
        Some(own) => refuse_plain(&own, manifest, snapshot).map(|()| None)?,
        None => None,
    };
    check(context, snapshot, &available, |socket| on_host(manifest, socket)).await?;
    Ok(loan)
}

/// Adds the saved keys that a snapshot needs to a keyring, and returns them.
fn borrow(
    keyring: &mut Keyring,
    manifest: &Manifest,
    is_in_data: impl Fn(&KeyName) -> bool,
    saved: &Saved,
) -> Result<Vec<Provider>, &'static str> {
    let mut borrowed = Vec::new();
    for earlier in saved.iter().filter_map(|file| Keyring::parse(file.expose()).ok()) {
        let is_mounted = |it: &Provider| match it.plugin().map(|plugin| plugin.socket) {
            Some(Socket::File(path)) => manifest.on_host(&path.to_string_lossy()).is_some(),
            _ => true,
        };
        let is_needed = |key| !keyring.has(&key) && is_in_data(&key);
        let needed =
            earlier.providers().filter(|it| it.key().encrypts() && is_needed(it.key()) && is_mounted(it));
        let needed: Vec<Provider> = needed.cloned().collect();
        if !needed.is_empty() {
            keyring.cover_like(&earlier)?;
            needed.iter().for_each(|provider| keyring.read_with(provider));
            borrowed.extend(needed);
        }
    }
    // The snapshot may be from before a resource was encrypted.
    keyring.read_with(&Provider::Identity);
    Ok(borrowed)
}

/// Without the provider `identity`, an API server refuses Secrets that are not encrypted.
fn refuse_plain(own: &UsedFile, manifest: &Manifest, snapshot: &Protections) -> Result<(), EncryptionError> {
    let reads_plain = |it: Keyring| !it.covers(SECRETS) || it.providers().any(|it| *it == Provider::Identity);
    if own.keyring().ok().is_none_or(reads_plain) {
        return Ok(());
    }
    let directory = format!("{}/{SECRETS}/", manifest.etcd_prefix());
    let plain: Vec<_> =
        snapshot.values().filter(|(key, it)| key.starts_with(&directory) && !it.key.encrypts()).collect();
    match plain.first() {
        Some((_, it)) => {
            Err(EncryptionError::SnapshotUnreadable { missing: vec![((*it).clone(), plain.len())] })
        }
        None => Ok(()),
    }
}

fn providers(file: &[u8]) -> Vec<Provider> {
    providers_by_resource(file).unwrap_or_default().into_iter().flat_map(|(_, providers)| providers).collect()
}

async fn check(
    context: Context<'_>,
    snapshot: &Protections,
    providers: &[Provider],
    on_host: impl Fn(&Socket) -> Socket,
) -> Result<(), EncryptionError> {
    let mut needed: BTreeMap<&Protection, usize> = BTreeMap::new();
    for (_, protection) in snapshot.values().filter(|(_, it)| it.key.encrypts()) {
        *needed.entry(protection).or_default() += 1;
    }
    let mut missing = Vec::new();
    for (protection, count) in needed {
        let provider = providers.iter().find(|provider| provider.key() == protection.key);
        let opens = match (provider.and_then(Provider::plugin), snapshot.envelope(protection)) {
            (Some(plugin), Some(envelope)) => match on_host(&plugin.socket).opens(envelope).await {
                // A plugin that runs as a Pod starts with the control plane.
                Err(KmsError::Unreachable(reason)) => {
                    context.tell(Event::warning(format!(
                        "{count} values need {protection}, and the KMS plugin at {} cannot be asked whether it has this key: {reason}",
                        plugin.endpoint
                    )));
                    true
                }
                answer => answer.is_ok(),
            },
            _ => provider.is_some(),
        };
        missing.extend((!opens).then(|| (protection.clone(), count)));
    }
    if missing.is_empty() { Ok(()) } else { Err(EncryptionError::SnapshotUnreadable { missing }) }
}

impl Loan {
    /// Writes the extended configuration for the API server. [`reconcile`] ends the loan.
    pub fn begin(&self, context: Context<'_>) -> Result<(), HostError> {
        let host = context.host;
        if before_loan(context, &self.own)?.is_none() {
            Note::KeysBeforeRestore.of(context).save_bytes(host, self.own.content.expose())?;
        }
        host.write_file(&FileSpec::new(&self.own.path, 0o600, self.wider.expose().as_bytes()))
    }
}

/// The node's own file, if the one in use is that file with borrowed keys.
fn before_loan(context: Context<'_>, used: &UsedFile) -> Result<Option<UsedFile>, HostError> {
    let Some(content) = Note::KeysBeforeRestore.of(context).load_bytes(context.host)? else {
        return Ok(None);
    };
    let (Ok(own), Ok(wider)) = (Keyring::parse(content.expose()), used.keyring()) else { return Ok(None) };
    let is_within = own.writer == wider.writer && own.providers().all(|it| wider.has(&it.key()));
    Ok(is_within.then(|| UsedFile { path: used.path.clone(), content }))
}

/// Rewrites the restored objects with this node's key, and then drops the borrowed keys. If that fails, the keys stay.
pub(crate) async fn reconcile(
    context: Context<'_>,
    permit: &Permit,
    saved: &Saved,
) -> Result<(), EncryptionError> {
    let site = Site::observe(context, API_SERVER_TIMEOUT).await?;
    let managed = || Ok::<_, EncryptionError>(site.used_file()?.filter(UsedFile::is_managed));
    if let Some(used) = managed()?
        && let Some(loan) = loan_for_etcd(&site, used, saved).await?
    {
        loan.begin(context)?;
        context.say(format!("Restarting the API server of {} with the keys of the snapshot.", site.node));
        let pods = StaticPodHost::observe(context.host, API_SERVER_TIMEOUT);
        pods.restart_pods(context, &Disruption::exempt(permit)?, &site.api, &[Component::KubeApiServer])
            .await?;
    }
    if remove_plan(&site).await? {
        context.tell(Event::warning(
            "an unfinished change of encryption was given up, and every key stays; \
             start it again if you want it",
        ));
    }
    let Some(used) = managed()? else { return check_users_keys(&site).await };
    let wider = used.keyring()?;
    let own = before_loan(context, &used)?.unwrap_or(used);
    Wiring::new(&site.path, &own.keyring()?).store(&site).await?;
    let kms_key_id = match wider.writer.plugin() {
        Some(plugin) => Some(site.kms_key_id(&plugin).await?),
        None => None,
    };
    let staying = own.keyring()?;
    let rewritten = rewrite(&site, (&wider, &staying), kms_key_id).await?;
    context.host.write_file(&FileSpec::new(&own.path, 0o600, own.content.expose()))?;
    Note::KeysBeforeRestore.of(context).remove(context.host)?;
    if rewritten > 0 && staying.writer.key().encrypts() {
        clear_databases_or_warn(context, &Disruption::exempt(permit)?).await;
    }
    Ok(())
}

/// Fails if etcd's data needs keys that the API server lacks. A file that the user manages is never changed.
async fn check_users_keys(site: &Site<'_>) -> Result<(), EncryptionError> {
    let known = site.used_file()?.map(|used| providers(used.content.expose())).unwrap_or_default();
    let mut missing = Vec::from_iter(site.needed_keys().await?);
    missing.retain(|(needed, _)| known.iter().all(|it| it.key() != needed.key));
    if missing.is_empty() { Ok(()) } else { Err(EncryptionError::SnapshotUnreadable { missing }) }
}

/// The keys that etcd's data needs beyond this node's, if it was restored on another host or by hand.
async fn loan_for_etcd(
    site: &Site<'_>,
    own: UsedFile,
    saved: &Saved,
) -> Result<Option<Loan>, EncryptionError> {
    let (present, needed) = (own.keyring()?, site.needed_keys().await?);
    let (mut wider, saved) = (present.clone(), [saved, &former_keys::load(site.context)?].concat());
    let borrowed =
        borrow(&mut wider, &site.manifest()?, |key| needed.keys().any(|it| it.key == *key), &saved);
    let mut is_needed = !borrowed.map_err(|fault| own.unusable(fault))?.is_empty();
    let missing: Vec<_> = needed.into_iter().filter(|(it, _)| !wider.has(&it.key)).collect();
    if !missing.is_empty() {
        return Err(EncryptionError::SnapshotUnreadable { missing });
    }
    if !is_needed && !present.has(&KeyName::identity()) {
        let storage = Storage::observe(site, &present.resources).await?;
        for resource in storage.resources.iter().filter(|it| present.covers(&it.name)) {
            storage.etcd.scan(&resource.directory, |_, found| is_needed |= !found.key.encrypts()).await?;
        }
    }
    let wider = wider.render().map_err(|fault| own.unusable(fault))?;
    Ok(is_needed.then_some(Loan { own, wider }))
}

/// Whether a file has all keys that a snapshot needs, and the snapshot needs any.
pub(crate) fn opens(file: &[u8], snapshot: &Protections) -> bool {
    let keys: Vec<KeyName> = providers(file).iter().map(Provider::key).collect();
    let mut needed = snapshot.values().filter(|(_, it)| it.key.encrypts()).peekable();
    needed.peek().is_some() && needed.all(|(_, it)| keys.contains(&it.key))
}

#[cfg(test)]
mod tests {
    use kubeadm::testbed::Testbed;
    use kubeadm::testbed::damaged_notes::damage_in_turn;
    use kubeadm::testbed::fake_host::FakeHost;

    use super::super::keyring::tests::file;
    use super::*;

    const MANAGED: &str = "/pki/kubewright-encryption.yaml";
    const OLD: &[u8] = b"k8s:enc:aescbc:v1:old:data";

    /// Returns the keys with which a node restores a Secret, or the error.
    fn restored(path: &str, own: &str, saved: &[&str], secret: &[u8]) -> String {
        let mut machine = FakeHost::ready();
        machine.file(path, file(own));
        let pod = format!(
            "spec: {{containers: [{{command: [kube-apiserver, --encryption-provider-config={path}]}}]}}"
        );
        let manifest = Manifest::parse(&pod, Component::KubeApiServer).unwrap();
        let mut snapshot = Protections::default();
        snapshot.add(&[1], "/registry/secrets/a/b", secret);
        snapshot.add(&[2], "/registry/pods/a/b", b"k8s\0");
        let saved: Vec<_> = saved.iter().map(|entries| Secret::new(file(entries))).collect();
        let testbed = Testbed::new(machine);
        match testbed.run(async |context| check_node(context, &manifest, &snapshot, &saved).await).0 {
            Ok(None) => "its own".into(),
            Ok(Some(loan)) => {
                let keys = providers(loan.wider.expose().as_bytes());
                keys.iter().map(|it| it.key().to_string()).collect::<Vec<_>>().join(" ")
            }
            Err(e) => e.to_string(),
        }
    }

    #[test]
    fn a_dropped_key_is_borrowed_from_the_saved_files() {
        let saved = ["secrets = old unused"];
        assert_eq!(restored(MANAGED, "secrets = new", &saved, OLD), "aescbc:new aescbc:old identity");
        assert_eq!(restored(MANAGED, "secrets = identity", &saved, OLD), "identity aescbc:old");
        assert_eq!(restored(MANAGED, "secrets = new", &[], b"k8s\0"), "aescbc:new identity");
    }

    #[test]
    fn a_snapshot_that_no_key_opens_is_refused() {
        let refused = "the API server could not read the snapshot: it lacks aescbc:old for 1 of the values";
        assert_eq!(restored(MANAGED, "secrets = new", &[], OLD), refused);
        assert_eq!(restored(MANAGED, "secrets = old/other", &["secrets = old"], OLD), refused);
        assert_eq!(restored("/own.yaml", "secrets = new", &["secrets = old"], OLD), refused);
        assert!(restored("/own.yaml", "secrets = new", &[], b"k8s\0").contains("lacks identity"));
        assert_eq!(restored("/own.yaml", "secrets = new old", &[], OLD), "its own");
    }

    #[test]
    fn a_damaged_note_means_what_the_table_says() {
        let used = UsedFile { path: MANAGED.into(), content: Secret::new(file("secrets = new old")) };
        damage_in_turn(Note::KeysBeforeRestore, &file("secrets = new"), async |context| {
            before_loan(context, &used).map(|own| own.is_some())
        });
    }
}
