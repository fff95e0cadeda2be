//! Checks the key of the Kubernetes repository before packages are installed from it.

use std::time::Duration;

use cluster::kube::FetchError;
use host::files::FileSpec;
use host::packages::{PackageAction, PackageManager};
use host::{Diagnostic, HostError};
use pki::OpenPgpKey;

use super::key_error::KeyError;
use super::key_search::KeySearch;
use super::keys::{self, KeyDecision, KeyStore, Published, Trust, TrustedKey};
use super::manager::{Manager, failure_of};
use super::refresh::{KeyRenewal, RefreshError, refresh_host};
use super::source_entry::{SourceEntry, plain};
use super::sources::{Sources, with_minor};
use crate::actions::bundled::doing;
use crate::{Context, Event};

/// The timeout for downloading the key of a repository, a small file on the package server.
const KEY_DOWNLOAD_TIMEOUT: Duration = Duration::from_secs(30);
const KEY_SIZE_LIMIT: usize = 1 << 20;
/// The file in the state directory from which rpm imports a key.
const IMPORTED: &str = "package-key";
/// A signature names its key by this many digits of the fingerprint.
const KEY_ID_DIGITS: usize = 16;

/// Renews the key of the host's Kubernetes repository if it has expired.
pub async fn renew_expired_key(context: Context<'_>, manager: PackageManager) -> Result<(), RefreshError> {
    let mut entries = Sources::load(context.host, manager)?.of_kubernetes();
    entries.retain(|entry| entry.switched_off.is_none());
    for entry in &entries {
        match manager {
            PackageManager::Apt => {
                if Trust::load(context.host, manager, entry)?.expired_on(context.clock.now()).is_some() {
                    // The installation reports a source that is down, if it needs that source.
                    return match refresh_host(Manager::new(context, manager), KeyRenewal::Lasting) {
                        Ok(_) | Err(RefreshError::Host(HostError::Failed { .. })) => Ok(()),
                        Err(error) => Err(error),
                    };
                }
            }
            PackageManager::Dnf => {
                let remaining = renew_for_rpm(Manager::new(context, manager), entry).await?;
                remaining.iter().for_each(|expired| warn(context, expired));
            }
            PackageManager::Yum | PackageManager::Zypper => {}
        }
    }
    Ok(())
}

/// Returns what a host may store of the key file that the repository at `address` publishes.
///
/// If the host already has a key for that repository, in any minor version, then no other key passes, and that key keeps
/// its self-signatures.
pub fn accept_published_key(
    context: Context<'_>,
    manager: PackageManager,
    address: &str,
    content: Vec<u8>,
) -> Result<Vec<u8>, RefreshError> {
    let wanted = SourceEntry { address: address.into(), ..SourceEntry::default() };
    let is_same = |entry: &SourceEntry| {
        let minors = entry.minor().zip(wanted.minor());
        minors.is_some_and(|(from, to)| plain(&with_minor(&entry.address, from, to)) == plain(address))
    };
    let Some(entry) = Sources::load(context.host, manager)?.enabled().into_iter().find(is_same) else {
        return Ok(content);
    };
    let (entry, now) = (SourceEntry { address: address.into(), ..entry }, context.clock.now());
    let trust = match manager {
        PackageManager::Apt => Trust::load(context.host, manager, &entry)?,
        _ => {
            // An address in `gpgkey` belongs to the former minor version, and must not reach the advice.
            let files: Vec<&str> =
                entry.key_words().filter(|word| keys::local_file(word).is_some()).collect();
            trust_with_rpm(Manager::new(context, manager), &SourceEntry { keys: files.join(" "), ..entry })?
        }
    };
    let published = OpenPgpKey::parse_all(&content).unwrap_or_default();
    let mut accepted: Vec<OpenPgpKey> = Vec::new();
    for key in &published {
        let own = trust.keys.iter().map(|it| &it.key).find(|own| own.fingerprint() == key.fingerprint());
        accepted.extend(own.map(|own| own.merged_with([key]).unwrap_or_else(|| own.clone())));
    }
    if accepted.is_empty() {
        if let Some(trouble) = trust.other_key(&published, now) {
            return Err(trust.error(trouble, None).into());
        }
        // The file has no key that could sign, so the host keeps its own.
        accepted.extend(trust.keys.into_iter().filter(|it| it.is_of_source).map(|it| it.key));
    }
    let is_unchanged = accepted.is_empty() || accepted == published;
    Ok(if is_unchanged { content } else { OpenPgpKey::render_armored(&accepted).into() })
}

/// Renews the key of a source of dnf. Returns an expiry that remains: only newer releases of rpm reject an expired key.
///
/// dnf imports whatever the address in `gpgkey` has when it installs without questions, so such an address is always compared.
pub(super) async fn renew_for_rpm(
    manager: Manager<'_>,
    entry: &SourceEntry,
) -> Result<Option<Box<KeyError>>, RefreshError> {
    let (context, now) = (manager.context, manager.context.clock.now());
    let trust = trust_with_rpm(manager, entry)?;
    let in_files = trust.keys.iter().filter(|it| it.file().is_some()).map(|it| it.key.clone()).collect();
    let is_remote = entry.key_words().any(|word| keys::local_file(word).is_none());
    let decision = match trust.check(&Ok(in_files), now) {
        // The file has been renewed, and the database of rpm has not.
        renewal @ KeyDecision::Renew(_) => renewal,
        KeyDecision::Keep if !is_remote => return Ok(None),
        _ => {
            let mut search = KeySearch::new(&trust, fetch(context, &trust.address()).await?, now);
            while let Some(address) = search.next_address() {
                search.add(fetch(context, &address).await?);
            }
            let published = search.published;
            if let Err(reason) = &published
                && trust.expired_on(now).is_none()
            {
                context.tell(Event::warning(format!(
                    "the key in gpgkey of the Kubernetes repository cannot be compared with this host's, and dnf may import it: {reason}"
                )));
            }
            let other_key = trust.other_key(published.as_deref().unwrap_or_default(), now);
            other_key.filter(|_| is_remote).map_or_else(|| trust.check(&published, now), KeyDecision::Refuse)
        }
    };
    match decision {
        KeyDecision::Keep => {}
        KeyDecision::Refuse(trouble) => {
            let error = trust.error(trouble, None);
            return if error.is_other_key() { Err(error.into()) } else { Ok(Some(error)) };
        }
        KeyDecision::Renew(renewed) => {
            for key in &renewed {
                trust.save(context, key)?;
                let mut copies = trust.keys.iter().filter(|it| it.key.fingerprint() == key.fingerprint());
                if let Some((package, former)) = copies.find_map(|it| Some((it.rpm_package()?, &it.key))) {
                    replace_in_rpm(manager, package, former, key)?;
                }
            }
        }
    }
    Ok(None)
}

/// The keys in the files of a source of dnf, and those in the database of rpm.
fn trust_with_rpm(manager: Manager<'_>, entry: &SourceEntry) -> Result<Trust, HostError> {
    let mut trust = Trust::load(manager.context.host, manager.kind, entry)?;
    let in_files: Vec<OpenPgpKey> = trust.with(&[]);
    // rpm fails if it has no key, or no kubelet.
    let ask = |action| match manager.run(action) {
        Err(HostError::Failed { .. }) => Ok(String::new()),
        other => other,
    };
    let signatures = ask(PackageAction::ListKubeletSignatures)?;
    let has_signed = |fingerprint: &String| {
        let id = fingerprint.get(fingerprint.len().saturating_sub(KEY_ID_DIGITS)..);
        id.is_some_and(|id| signatures.contains(&id.to_lowercase()))
    };
    let listed = ask(PackageAction::ListKeys)?;
    for (package, armored) in listed.split('\x0c').filter_map(|record| record.split_once('\n')) {
        for key in OpenPgpKey::parse_all(armored.as_bytes()).unwrap_or_default() {
            let is_of_source = key.fingerprints().iter().any(has_signed)
                || in_files.iter().any(|own| own.fingerprint() == key.fingerprint());
            trust.keys.push(TrustedKey { key, store: KeyStore::Rpm(package.into()), is_of_source });
        }
    }
    Ok(trust)
}

/// Reports an expired key that does not stop this run.
pub(super) fn warn(context: Context<'_>, expired: &KeyError) {
    context.tell(Event::warning(Diagnostic::of(expired).message));
}

/// rpm ignores a key that it already has, so the former copy is erased first. It comes back if rpm rejects the renewed one.
fn replace_in_rpm(
    manager: Manager<'_>,
    package: &str,
    former: &OpenPgpKey,
    renewed: &OpenPgpKey,
) -> Result<(), HostError> {
    let Context { host, state_directory, .. } = manager.context;
    let path = state_directory.join(format!("{IMPORTED}-{}", std::process::id()));
    let import = |key: &OpenPgpKey| {
        let armored = OpenPgpKey::render_armored(std::slice::from_ref(key));
        host.write_file(&FileSpec::new(&path, 0o600, armored.as_bytes()))?;
        let imported = manager.run(PackageAction::ImportKey(&path));
        host.remove_file(&path).and(imported)
    };
    manager.context.tell(doing(&format!("renew the key {} in the database of rpm", renewed.fingerprint())));
    host.create_directories(state_directory, 0o700)?;
    manager.run(PackageAction::EraseKey(package))?;
    match failure_of(import(renewed))? {
        Some(failure) => import(former).and(Err(failure)),
        None => Ok(()),
    }
}

/// Downloads the key of a repository, which may be binary.
pub async fn download_key(context: Context<'_>, address: &str) -> Result<Vec<u8>, FetchError> {
    context.fetch_at_most(address, KEY_SIZE_LIMIT, KEY_DOWNLOAD_TIMEOUT).await
}

async fn fetch(context: Context<'_>, address: &str) -> Result<Published, HostError> {
    if let Some(published) = keys::without_download(context.host, address)? {
        return Ok(published);
    }
    let fetched = download_key(context, address).await.map_err(|error| error.to_string());
    Ok(fetched.and_then(|key| keys::parse_published(address, &key)))
}
