//! The CoreDNS versions between which a Corefile can be migrated, and the plugins that each version knows.
//!
//! Corresponds to the version table of `coredns/corefile-migration`.

use std::net::IpAddr;

use thiserror::Error;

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

/// All known versions, oldest first.
const VERSIONS: [&str; 57] = [
    "1.1.3", "1.1.4", "1.2.0", "1.2.1", "1.2.2", "1.2.3", "1.2.4", "1.2.5", "1.2.6", "1.3.0", "1.3.1",
    "1.4.0", "1.5.0", "1.5.1", "1.5.2", "1.6.0", "1.6.1", "1.6.2", "1.6.3", "1.6.4", "1.6.5", "1.6.6",
    "1.6.7", "1.6.9", "1.7.0", "1.7.1", "1.8.0", "1.8.3", "1.8.4", "1.8.5", "1.8.6", "1.8.7", "1.9.0",
    "1.9.1", "1.9.2", "1.9.3", "1.9.4", "1.10.0", "1.10.1", "1.11.0", "1.11.1", "1.11.3", "1.11.4", "1.12.0",
    "1.12.1", "1.12.2", "1.12.3", "1.12.4", "1.13.0", "1.13.1", "1.13.2", "1.14.0", "1.14.1", "1.14.2",
    "1.14.3", "1.14.4", "1.14.6",
];
/// No later version requires a change to a Corefile.
const UNCHANGED_SINCE: &str = "1.8.0";

const PLUGINS: &str = include_str!("known_plugins.txt");

/// An upgrade path from one version to another, as indices into [`VERSIONS`].
#[derive(Clone, Copy, Debug)]
pub(super) struct Way {
    from: usize,
    to: usize,
}

impl Way {
    /// The path between two versions. The path from a version to itself is always valid, even for an unknown one.
    pub fn between(from: &str, to: &str) -> Result<Self, MigrationError> {
        let (from, to) = (from.trim_start_matches('v'), to.trim_start_matches('v'));
        if from == to {
            return Ok(Self { from: VERSIONS.len(), to: VERSIONS.len() });
        }
        let start = place(from).ok_or_else(|| MigrationError::UnknownVersion { version: from.to_owned() })?;
        match place(to) {
            Some(end) if start < end => Ok(Self { from: start, to: end }),
            _ => Err(MigrationError::Newer { from: from.to_owned(), to: to.to_owned() }),
        }
    }

    /// Whether a version on the path requires changes to Corefiles.
    pub fn changes_corefiles(self) -> bool {
        place(UNCHANGED_SINCE).is_some_and(|first| self.from < first)
    }

    /// The versions on the path that have plugin data, excluding the starting version.
    pub fn steps(self) -> impl Iterator<Item = &'static str> {
        let known = place(UNCHANGED_SINCE).unwrap_or_default();
        VERSIONS.iter().copied().take(self.to + 1).skip((self.from + 1).max(known))
    }
}

fn place(version: &str) -> Option<usize> {
    VERSIONS.iter().position(|known| *known == version)
}

/// The options that a plugin has in a version; `None` if the version does not know the plugin.
pub(super) fn options(version: &str, plugin: &str) -> Option<KnownOptions> {
    let rows = PLUGINS.lines().filter_map(|line| {
        let mut words = line.split(' ');
        let since = place(words.next()?).filter(|since| Some(*since) <= place(version))?;
        (words.next()? == plugin).then_some((since, words.collect()))
    });
    rows.max_by_key(|(since, _)| *since).map(|(_, options)| KnownOptions(options))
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
