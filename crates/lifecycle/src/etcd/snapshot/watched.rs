//! The cluster that a directory of snapshots is for, and how a loss of its data shows.
//!
//! If etcd starts empty, the API server makes a new cluster with a new UID, under the CA of the former one. After `reset`
//! and `init`, the CA is new too.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use cluster::artifacts::ca_rotation::FORMER_ROOTS_FILE;
use host::Observe;
use kubeadm::observed::manifest::certificates_dir;
use pki::Certificate;
use serde::{Deserialize, Serialize};

/// The hashes of the public keys of CAs. The set is empty if they are not known.
pub(super) type Authorities = BTreeSet<String>;

/// The cluster that a directory is for. It stays the same if etcd loses its data.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Watched {
    pub cluster: String,
    authorities: Authorities,
    /// The name of its last snapshot that was read back.
    last: Option<String>,
    /// The clusters that the directory was for earlier. If one of them returns, it was restored.
    earlier: BTreeSet<String>,
}

impl Watched {
    /// A cluster of which only the UID is known.
    pub fn of(cluster: &str) -> Self {
        Self { cluster: cluster.into(), ..Self::default() }
    }

    /// Whether a node with this cluster and these CAs has lost the watched cluster. An unknown CA may be the same.
    pub fn is_lost(&self, cluster: &str, authorities: &Authorities) -> bool {
        let is_unknown = self.authorities.is_empty() || authorities.is_empty();
        let is_new = self.cluster != cluster && !self.earlier.contains(cluster);
        is_new && (is_unknown || !self.authorities.is_disjoint(authorities))
    }

    /// Watches the cluster that the node has now, unless that has replaced a lost one. `saved` is its new snapshot.
    pub fn follow(&mut self, cluster: &str, authorities: Authorities, saved: Option<&Path>) {
        if self.is_lost(cluster, &authorities) {
            return;
        }
        self.accept(cluster, authorities);
        if let Some(name) = saved.and_then(Path::file_name) {
            self.last = Some(name.to_string_lossy().into());
        }
    }

    /// Watches the cluster that the node has now.
    pub fn accept(&mut self, cluster: &str, authorities: Authorities) {
        if self.cluster != cluster {
            self.earlier.insert(std::mem::replace(&mut self.cluster, cluster.into()));
            self.earlier.remove(cluster);
            (self.last, self.authorities) = (None, authorities);
        } else if !authorities.is_empty() {
            self.authorities = authorities;
        }
    }

    /// The path of the last snapshot that was read back. It may be gone.
    pub fn last_in(&self, directory: &Path) -> Option<PathBuf> {
        self.last.as_ref().map(|name| directory.join(name))
    }
}

/// This node's cluster CAs, with those that a rotation has replaced.
pub(super) fn authorities(host: &dyn Observe) -> Authorities {
    let directory = certificates_dir(host);
    let read = |name: &str| {
        let text = host.read(&directory.join(name)).ok().flatten().unwrap_or_default();
        Certificate::parse_all_pem(&text).unwrap_or_default()
    };
    let certificates = ["ca.crt", FORMER_ROOTS_FILE].into_iter().flat_map(read);
    certificates.map(|certificate| certificate.public_key().pin().to_string()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn under(names: &[&str]) -> Authorities {
        names.iter().map(|name| (*name).to_owned()).collect()
    }

    fn watched() -> Watched {
        let mut watched = Watched::of("a");
        watched.follow("a", under(&["ca"]), Some(Path::new("/srv/good")));
        watched
    }

    #[test]
    fn a_loss_lasts_until_the_cluster_is_restored() {
        let mut watched = watched();
        for (cluster, authorities) in [("b", under(&["ca"])), ("b", under(&[])), ("c", under(&["new", "ca"]))]
        {
            watched.follow(cluster, authorities.clone(), Some(Path::new("/srv/empty")));
            assert!(watched.is_lost(cluster, &authorities), "{cluster}");
            assert_eq!(watched.last_in(Path::new("/srv")), Some("/srv/good".into()));
        }
        assert!(!watched.is_lost("a", &under(&["ca"])));
    }

    #[test]
    fn a_cluster_with_a_new_ca_is_no_loss_and_is_watched_in_turn() {
        let mut watched = watched();
        assert!(!watched.is_lost("b", &under(&["new"])));
        watched.follow("b", under(&["new"]), None);
        assert!(watched.is_lost("c", &under(&["new"])) && watched.last.is_none());
    }

    #[test]
    fn a_cluster_that_was_given_up_can_still_be_restored() {
        let mut watched = watched();
        watched.accept("b", under(&["ca"]));
        assert_eq!(["a", "b", "c"].map(|it| watched.is_lost(it, &under(&["ca"]))), [false, false, true]);
    }
}
