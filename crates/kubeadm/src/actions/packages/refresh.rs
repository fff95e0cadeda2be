//! Refreshes the index of packages. If that fails, the keys of the sources show whether one of them is the cause, and an expired
//! key of the Kubernetes repository is renewed.

use std::path::{Path, PathBuf};

use host::files::FileSpec;
use host::packages::{PackageAction, PackageManager};
use host::{Explain, HostError, KeepTop};
use pki::OpenPgpKey;
use thiserror::Error;

use super::key_error::{KeyError, KeyTrouble};
use super::key_search::KeySearch;
use super::keys::{self, KeyDecision, Published, Trust};
use super::manager::{Manager, failure_of};
use super::offers;
use super::source_entry::SourceEntry;
use super::sources::Sources;
use crate::Context;

/// Begins the name of the directory for downloaded keys and keyrings on trial. apt reads keyrings as an unprivileged user, who
/// cannot enter the state directory.
const SCRATCH: &str = "/run/kubewright-keys";

/// What becomes of a renewed key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyRenewal {
    /// It verifies the index of this refresh, and the host's files stay as they are. This is for plans and dry runs.
    Trial,
    /// It also replaces the host's copy.
    Lasting,
}

/// Why the index of packages cannot be refreshed.
#[derive(Debug, Error)]
pub enum RefreshError {
    /// [`HostError::Failed`] means that a source cannot be read, and that no key is the cause.
    #[error(transparent)]
    Host(#[from] HostError),
    #[error(transparent)]
    Key(#[from] Box<KeyError>),
}

impl Explain for RefreshError {
    fn inner(&self) -> Option<&dyn Explain> {
        Some(match self {
            Self::Host(e) => e,
            Self::Key(e) => e.as_ref(),
        })
    }
}

/// Refreshes the whole index, and fails if a source cannot be read. Returns a remark if a key was renewed only on trial.
pub fn refresh(
    context: Context<'_>,
    manager: PackageManager,
    renewal: KeyRenewal,
) -> Result<Option<String>, RefreshError> {
    refresh_host(Manager::new(context, manager), renewal)
}

pub(super) fn refresh_host(
    manager: Manager<'_>,
    renewal: KeyRenewal,
) -> Result<Option<String>, RefreshError> {
    let Some(failure) = failure_of(manager.run(PackageAction::RefreshAll))? else { return Ok(None) };
    manager.context.require_working_proxy()?;
    let mut sources = Sources::load(manager.context.host, manager.kind)?;
    // Without a list, the names of the sources still show which one is that of Kubernetes.
    let _ = offers::of_kubelet(manager, &mut sources);
    recover(manager, &mut sources, failure, renewal)?;
    let remark = "the key of the Kubernetes repository has expired or lacks a self-signature; the next patch or upgrade that installs packages renews it";
    Ok((renewal == KeyRenewal::Trial).then(|| remark.into()))
}

/// Continues after a refresh with these sources has ended with `failure`. Fails unless all sources can be read once a key is
/// renewed.
pub(super) fn recover(
    manager: Manager<'_>,
    sources: &mut Sources,
    failure: HostError,
    renewal: KeyRenewal,
) -> Result<(), RefreshError> {
    // dnf uses keys for packages, and not for the index.
    if manager.kind != PackageManager::Apt {
        return Err(failure.into());
    }
    let host = manager.context.host;
    let directory = PathBuf::from(format!("{SCRATCH}-{}", std::process::id()));
    host.remove_tree(&directory, KeepTop::Remove)?;
    host.create_directories(&directory, 0o755)?;
    let recovered = Recovery { manager, directory: &directory, renewal }.run(sources, failure);
    host.remove_tree(&directory, KeepTop::Remove)?;
    recovered
}

struct Recovery<'a> {
    manager: Manager<'a>,
    directory: &'a Path,
    renewal: KeyRenewal,
}

impl Recovery<'_> {
    fn run(&self, sources: &mut Sources, mut failure: HostError) -> Result<(), RefreshError> {
        let (mut renewed, mut refusal) = (Vec::new(), None);
        for entry in sources.of_kubernetes().iter().filter(|entry| entry.switched_off.is_none()) {
            // A leftover source that is dead must not keep the one in use from being renewed.
            match self.renew(sources, entry) {
                Err(error @ RefreshError::Key(_)) => refusal = refusal.or(Some(error)),
                other => renewed.extend(other?),
            }
        }
        for key in renewed.iter().filter(|_| self.renewal == KeyRenewal::Lasting) {
            sources.renew_inline(key);
        }
        refusal.map_or(Ok(()), Err)?;
        if !renewed.is_empty() {
            match self.refresh(sources, &renewed)? {
                Some(remaining) => failure = remaining,
                None => return Ok(()),
            }
        }
        let (now, of_kubernetes) = (self.manager.context.clock.now(), sources.of_kubernetes());
        for entry in sources.enabled().iter().filter(|it| !it.keys.is_empty() && !of_kubernetes.contains(it))
        {
            let trust = self.trust(entry)?;
            if let Some(day) = trust.expired_on(now)
                && let Some(failure) = self.refresh(&sources.only(entry), &renewed)?
            {
                let trouble = KeyTrouble::OfOtherSource { day, address: entry.address.clone() };
                return Err(trust.error(trouble, Some(failure)).into());
            }
        }
        Err(failure.into())
    }

    /// Returns the renewed keys with which apt accepts a source of Kubernetes that it rejects with the host's.
    fn renew(&self, sources: &Sources, entry: &SourceEntry) -> Result<Vec<OpenPgpKey>, RefreshError> {
        let (context, alone) = (self.manager.context, sources.only(entry));
        let Some(failure) = self.refresh(&alone, &[])? else { return Ok(Vec::new()) };
        let (trust, now) = (self.trust(entry)?, context.clock.now());
        let mut search = KeySearch::new(&trust, self.fetch(&trust.address())?, now);
        while let Some(address) = search.next_address() {
            search.add(self.fetch(&address)?);
        }
        let published = search.published;
        let renewed = match trust.check(&published, now) {
            KeyDecision::Keep => return Ok(Vec::new()),
            KeyDecision::Refuse(trouble) => return Err(trust.error(trouble, Some(failure)).into()),
            KeyDecision::Renew(renewed) => renewed,
        };
        // apt verifies the key's own signatures here, before the host's copy is touched.
        if let Some(failure) = self.refresh(&alone, &renewed)? {
            let rejected = trust.expired_on(now).map(|day| KeyTrouble::Rejected { day });
            return match trust.other_key(&published.unwrap_or_default(), now).or(rejected) {
                Some(trouble) => Err(trust.error(trouble, Some(failure)).into()),
                None => Ok(Vec::new()),
            };
        }
        for key in renewed.iter().filter(|_| self.renewal == KeyRenewal::Lasting) {
            trust.save(context, key)?;
        }
        Ok(renewed)
    }

    /// Refreshes these sources as if the host had the renewed keys, and returns the failure.
    fn refresh(&self, sources: &Sources, renewed: &[OpenPgpKey]) -> Result<Option<HostError>, HostError> {
        // apt requires that all entries of one repository name the same keyring.
        let mut keyrings: Vec<(String, PathBuf)> = Vec::new();
        for entry in sources.enabled() {
            let trust = self.trust(&entry)?;
            if renewed.iter().any(|key| trust.has(key))
                && keyrings.iter().all(|(keys, _)| *keys != entry.keys)
            {
                let path = self.directory.join(format!("{}.gpg", keyrings.len()));
                let content = OpenPgpKey::render(&trust.with(renewed));
                self.manager.context.host.write_file(&FileSpec::new(&path, 0o644, &content))?;
                keyrings.push((entry.keys, path));
            }
        }
        failure_of(self.manager.run_with(&sources.with_keyrings(&keyrings), PackageAction::RefreshAll))
    }

    /// apt downloads the key, so that it comes the same way as the index: through apt's proxy, and with apt's CAs. apt follows
    /// no redirect from https to http.
    fn fetch(&self, url: &str) -> Result<Published, HostError> {
        let (host, to) = (self.manager.context.host, &self.directory.join("published"));
        if let Some(published) = keys::without_download(host, url)? {
            return Ok(published);
        }
        host.remove_file(to)?;
        Ok(match failure_of(self.manager.run(PackageAction::Fetch { url, to }))? {
            Some(_) => Err(format!("apt cannot download {url}")),
            None => keys::parse_published(
                url,
                &host.read_at_most(to, host::SMALL_FILE_LIMIT)?.unwrap_or_default(),
            ),
        })
    }

    fn trust(&self, entry: &SourceEntry) -> Result<Trust, HostError> {
        Trust::load(self.manager.context.host, self.manager.kind, entry)
    }
}

#[cfg(test)]
mod tests;
