//! Where the published copies of a repository's key are looked for.
//!
//! pkgs.k8s.io rewrites the key file of a minor version only when it publishes that version again, so a version without further
//! patch releases keeps the expired copy. All minor versions have the same key, and the later ones have the renewed copy.

use cluster::release::Release;
use jiff::Timestamp;

use super::key_error::KeyTrouble;
use super::keys::{KeyDecision, Published, Trust};
use super::sources::with_minor;

/// The search for the key of one source. The caller downloads each [`Self::next_address`] in its own way, and calls [`Self::add`].
pub(super) struct KeySearch<'a> {
    trust: &'a Trust,
    now: Timestamp,
    later_addresses: std::vec::IntoIter<String>,
    /// What the source itself publishes, with the copies of the host's keys from later minor versions.
    pub published: Published,
}

impl<'a> KeySearch<'a> {
    /// Begins with what the source itself has `published`.
    pub fn new(trust: &'a Trust, published: Published, now: Timestamp) -> Self {
        let own = trust.address();
        // The minor version after the last known one may exist by now.
        let last = Release::last().version.minor + 1;
        let later = |from| (from..=last).map(move |to| (from, to));
        let minors = trust.entry.minor().into_iter().flat_map(later);
        let addresses = minors.map(|(from, to)| with_minor(&own, from, to)).filter(|it| *it != own);
        Self { trust, now, later_addresses: Vec::from_iter(addresses).into_iter(), published }
    }

    /// The key file of the next minor version, as long as all copies so far have expired.
    pub fn next_address(&mut self) -> Option<String> {
        let decision = self.trust.check(&self.published, self.now);
        let has_only_expired = matches!(decision, KeyDecision::Refuse(KeyTrouble::NotRenewed { .. }));
        self.later_addresses.next().filter(|_| has_only_expired)
    }

    /// Takes the copies of the host's keys from a later minor version. A mirror may lack that version.
    pub fn add(&mut self, later: Published) {
        if let (Ok(published), Ok(later)) = (&mut self.published, later) {
            published.extend(later.into_iter().filter(|key| self.trust.has(key)));
        }
    }
}
