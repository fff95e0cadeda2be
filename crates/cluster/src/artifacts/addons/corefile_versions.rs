//! The CoreDNS versions between which a Corefile can be migrated, and the plugins that each version knows.
//!
//! Corresponds to the version table of `coredns/corefile-migration`.

use std::net::IpAddr;

use thiserror::Error;

use crate::api::internal::ClusterConfiguration;
use crate::release::{Practice, Release};

/// A Corefile migration that cannot be checked or done.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum MigrationError {
    /// The installed version is unknown.
    #[error("start version '{version}' not supported")]
    UnknownVersion { version: String },
    /// The installed version is newer than the target.
    #[error("cannot migrate up to '{to}' from '{from}'")]
    Newer { from: String, to: String },
    /// DIFFERS: the installed version is so old that kubeadm would rewrite the Corefile.
    #[error(
        "the Corefile of CoreDNS {version} cannot be migrated; upgrade CoreDNS to 1.8.0 or later first, or delete the \
         ConfigMap \"coredns\" to get the default"
    )]
    TooOld { version: String },
}

/// No later version requires a change to a Corefile.
const UNCHANGED_SINCE: &str = "1.8.0";

/// The version of CoreDNS that a cluster moves to, and the release whose tables judge the way there.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Migration {
    /// The tag of the image.
    pub target: String,
    pub(super) release: &'static Release,
}

impl Migration {
    /// The migration to the version that a release installs.
    pub fn to_default_of(release: &'static Release) -> Self {
        Self { target: release.coredns.to_owned(), release }
    }

    /// The migration for a cluster.
    pub fn of(cluster: &ClusterConfiguration) -> Self {
        let (release, tag) = (cluster.release, &cluster.dns.image.image_tag);
        if tag.is_empty() || !release.does(Practice::MigratesToConfiguredCoreDns) {
            return Self::to_default_of(release);
        }
        Self { target: tag.clone(), release }
    }

    /// The versions from the installed one to the target, both included. From a version to itself there are none, even
    /// for an unknown one.
    pub(super) fn way_from(&self, installed: &str) -> Result<Vec<&'static str>, MigrationError> {
        let (from, to) = (installed.trim_start_matches('v'), self.target.trim_start_matches('v'));
        if from == to {
            return Ok(Vec::new());
        }
        let start =
            self.place(from).ok_or_else(|| MigrationError::UnknownVersion { version: from.to_owned() })?;
        match self.place(to) {
            Some(end) if start < end => Ok(self.versions().take(end + 1).skip(start).collect()),
            _ => Err(MigrationError::Newer { from: from.to_owned(), to: to.to_owned() }),
        }
    }

    /// Whether Corefiles of a known version have to be changed. Of such a version the plugins are not known.
    pub(super) fn is_outdated(&self, version: &str) -> bool {
        self.place(version) < self.place(UNCHANGED_SINCE)
    }

    /// The options that a plugin has in a version; `None` if the version does not know the plugin.
    pub(super) fn options(&self, version: &str, plugin: &str) -> Option<KnownOptions> {
        let rows =
            self.release.facts.section("corefile plugins").map(|row| row.split(' ').collect::<Vec<_>>());
        let applies = |row: &Vec<&str>| matches!(row[..], [since, name, ..] if name == plugin && self.place(since) <= self.place(version));
        let last = rows.filter(applies).last()?;
        Some(KnownOptions(last.into_iter().skip(2).collect()))
    }

    /// The default Corefiles of all versions. `*` matches any word, and `***` the rest of a line.
    pub(super) fn defaults(&self) -> impl Iterator<Item = String> {
        self.release.facts.section("corefile defaults").map(|line| line.replace(';', "\n"))
    }

    fn versions(&self) -> impl Iterator<Item = &'static str> {
        self.release.facts.section("corefile versions")
    }

    fn place(&self, version: &str) -> Option<usize> {
        self.versions().position(|known| known == version)
    }
}

/// The known options of a plugin.
pub(super) struct KnownOptions(Vec<&'static str>);

impl KnownOptions {
    /// Whether an option is known.
    ///
    /// DIFFERS: kubeadm mistakes some IPv6 addresses in `hosts`, such as `fe80::1`, for options.
    pub fn include(&self, option: &str) -> bool {
        let is_address = || option.parse::<IpAddr>().is_ok();
        self.0.iter().any(|known| *known == option || *known == "<address>" && is_address())
    }
}
