//! `etcd restore` from opening the snapshot to its last change, also with a failure at each change.

mod empty_host;
mod member;

use std::io::{self, Read};
use std::path::PathBuf;

use flate2::read::GzDecoder;
use kubeadm::testbed::stored;

use super::RestoreRequest;
use crate::testbed::TestNode;

const SNAPSHOT: &str = "/root/etcd.db";
const DATABASE: &str = "/var/lib/etcd/member/snap/db";
/// A file that only the former data has.
const FORMER_LOG: &str = "member/wal/former.wal";

/// A real snapshot of a cluster with the node `cp1`, at revision 461.
fn stored_snapshot() -> Vec<u8> {
    let mut snapshot = Vec::new();
    GzDecoder::new(stored("snapshot/etcd.db.gz").as_slice()).read_to_end(&mut snapshot).unwrap();
    snapshot
}

/// `etcd restore FILE --yes`.
fn request(answers: &mut dyn io::BufRead) -> RestoreRequest<'_> {
    RestoreRequest {
        snapshot: SNAPSHOT.into(),
        keys: None,
        node: (None, None),
        force: false,
        is_confirmed: true,
        answers,
        backup: kubeadm::context::backup_first::without_backup(),
    }
}

/// The directories that have the former data. Exactly one must, at any time.
fn places_of_former_data(node: &TestNode<'_>) -> Vec<PathBuf> {
    let logs = node.machine.files_below("/var/lib").into_keys().filter(|path| path.ends_with(FORMER_LOG));
    logs.map(|log| log.ancestors().nth(3).unwrap().into()).collect()
}

/// Asserts that the data is that of the snapshot alone, that the former data lies beside it, and that no other copy is left.
#[track_caller]
fn assert_replaced(node: &TestNode<'_>, after: &str) {
    assert!(node.machine.content(DATABASE) == node.machine.content(SNAPSHOT), "{after}");
    assert_eq!(node.machine.files_below("/var/lib/etcd").len(), 1, "{after}");
    assert_eq!(places_of_former_data(node).len(), 1, "{after}");
    assert!(node.machine.files_below("/var/lib/etcd-restoring").is_empty(), "{after}");
}
