//! The database of a member that no longer starts, from which `etcd recover` can continue.
//!
//! etcd repairs only a torn last record of its write-ahead log, and exits at any other damage there. The database is a separate
//! file, to which etcd commits its changes every 100 ms by default. So it usually lacks only the last moments.

use std::path::Path;

use cluster::etcd::snapshot::{self, SnapshotError};
use cluster::etcd::{Member, handshake};
use host::{Host, Observe};
use kubeadm::actions::etcd::member_host::EtcdMemberHost;

use super::restore::RestoreError;

/// What the database of this host's member holds.
#[derive(Debug)]
pub(super) struct StoppedMember {
    /// The members of its cluster, including itself.
    pub members: Vec<Member>,
    pub revision: i64,
    /// The size of the database's file, in bytes.
    pub size: u64,
}

impl StoppedMember {
    /// Reads the whole database. Fails if it is damaged, or does not list this host's member.
    pub fn observe(host: &dyn Observe, site: &EtcdMemberHost) -> Result<Self, RestoreError> {
        let path = site.database();
        let contents = snapshot::contents_of(host, &path).map_err(unusable)?;
        let members = snapshot::members_in(host, &path).map_err(unusable)?;
        // etcd replaces a missing database with an empty one before it exits.
        if contents.records == 0 || !members.iter().any(|member| site.is(member)) {
            return Err(RestoreError::EmptyDatabase { path });
        }
        let size = host.info(&path)?.map_or(0, |info| info.size);
        Ok(Self { members, revision: contents.revision.try_into().unwrap_or(i64::MAX), size })
    }
}

/// Whether a member serves TLS at one of these URLs. It then runs, even if it refuses this node's credentials.
pub(super) async fn runs(client_urls: &[String]) -> bool {
    for url in client_urls {
        if handshake(url).await.is_ok() {
            return true;
        }
    }
    false
}

/// Saves the database as a snapshot, which gets its name only when it is complete. The member must be stopped.
pub(super) fn save(host: &dyn Host, site: &EtcdMemberHost, path: &Path) -> Result<(), RestoreError> {
    let mut file = host.begin_file(path, 0o600)?;
    snapshot::copy_of_member::<SnapshotError>(host, &site.database(), |part| Ok(file.append(part)?))
        .map_err(unusable)?;
    Ok(file.complete(&[])?)
}

/// A failure of the host is no verdict on the database.
fn unusable(error: SnapshotError) -> RestoreError {
    match error {
        SnapshotError::Host(e) => e.into(),
        damage => RestoreError::DamagedDatabase(damage),
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::io::{ErrorKind, Read};

    use flate2::read::GzDecoder;
    use host::Explain;
    use host::local::LocalHost;
    use kubeadm::actions::etcd::member_host::Runner;
    use kubeadm::testbed::fake_host::FakeHost;
    use kubeadm::testbed::stored;

    use super::*;

    const DATABASE: &str = "/var/lib/etcd/member/snap/db";

    fn site(name: &str) -> EtcdMemberHost {
        EtcdMemberHost {
            name: name.into(),
            peer_url: "https://192.0.2.1:2380".into(),
            client_url: "https://192.0.2.1:2379".into(),
            directory: "/var/lib/etcd".into(),
            log: None,
            runner: Runner::Pod("etcd".into()),
            cri_socket: String::new(),
            cgroup_driver: None,
        }
    }

    /// The database of the only member `cp1`, at revision 461.
    fn database() -> Vec<u8> {
        let mut snapshot = Vec::new();
        GzDecoder::new(stored("snapshot/etcd.db.gz").as_slice()).read_to_end(&mut snapshot).unwrap();
        snapshot.truncate(snapshot.len() - snapshot::HASH_LENGTH as usize);
        snapshot
    }

    #[test]
    #[allow(clippy::disallowed_methods, reason = "prepares a real directory")]
    fn a_database_is_saved_as_a_snapshot_and_stays_as_it_is() {
        let mut machine = FakeHost::ready();
        machine.file(DATABASE, database());
        let found = StoppedMember::observe(&machine, &site("cp1")).unwrap();
        assert_eq!((found.revision, found.members.len()), (461, 1));
        let (host, directory) = (LocalHost::new(None), tempfile::tempdir().unwrap());
        let (original, copy) = (directory.path().join("member/snap/db"), directory.path().join("copy.db"));
        fs::create_dir_all(original.parent().unwrap()).unwrap();
        fs::write(&original, database()).unwrap();
        save(&host, &EtcdMemberHost { directory: directory.path().into(), ..site("cp1") }, &copy).unwrap();
        assert_eq!(host.info(&copy).unwrap().unwrap().mode, 0o600);
        assert_eq!(snapshot::contents_of(&host, &copy).unwrap().revision, 461);
        assert!(host.read(&original).unwrap() == Some(database()));
    }

    #[test]
    fn a_damaged_or_foreign_database_is_refused_and_an_unreadable_one_is_not_called_damaged() {
        let refusal = |machine: &FakeHost, name| StoppedMember::observe(machine, &site(name)).unwrap_err();
        let mut machine = FakeHost::ready();
        assert_eq!(refusal(&machine, "cp1").code().0, "etcd.no-data");
        machine.file(DATABASE, database());
        assert!(matches!(refusal(&machine, "cp2"), RestoreError::EmptyDatabase { .. }));
        machine.file(DATABASE, &database()[..8192]);
        assert!(matches!(refusal(&machine, "cp1"), RestoreError::DamagedDatabase(_)));
        machine.unreadable(DATABASE, ErrorKind::TimedOut);
        assert!(matches!(refusal(&machine, "cp1"), RestoreError::Host(_)));
    }
}
