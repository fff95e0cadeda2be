//! A restore on a host without a control plane, from a snapshot and the keys that were saved with it.

use std::io;
use std::path::Path;

use cluster::artifacts::layout::KUBERNETES_DIR;
use host::{Host, KeepTop};
use kubeadm::Context;
use kubeadm::observed::restored::{CONFIGURATION, Workloads};
use kubeadm::testbed::stored;
use pki::{Certificate, PrivateKey};

use super::{FORMER_LOG, SNAPSHOT, assert_replaced, places_of_former_data, request, stored_snapshot};
use crate::etcd::restore::{KeptKeys, RestoreError, RestoreRequest};
use crate::etcd::restore_notes::RestoreRecord;
use crate::restore::{RestoreOutcome, restore};
use crate::testbed::{Interruption, TestNode, with_node};

const SEALED_KEYS: &str = "/root/etcd.db.pki";
const KEY_FILE: &str = "/root/key";
const SERVICE_ACCOUNT_KEY: &str = "/etc/kubernetes/pki/sa.key";
const FORMER_KEY: &[u8] = b"a key that the backup lacks";

/// Removes the control plane, but for some data and one key, and brings a backup of another cluster.
fn empty(node: &TestNode<'_>) {
    node.machine.remove_tree(Path::new(KUBERNETES_DIR), KeepTop::Keep).unwrap();
    let mut machine = node.machine.state();
    machine.processes.clear();
    machine.files.file(SERVICE_ACCOUNT_KEY, FORMER_KEY).file(&format!("/var/lib/etcd/{FORMER_LOG}"), "");
    machine.files.file(SNAPSHOT, stored_snapshot());
    machine.files.file(SEALED_KEYS, stored("snapshot/etcd.db.pki")).file(KEY_FILE, stored("snapshot/key"));
}

async fn restore_with_keys(context: Context<'_>) -> Result<RestoreOutcome, RestoreError> {
    let keys = Some(KeptKeys { sealed: SEALED_KEYS.into(), key: KEY_FILE.into() });
    restore(context, RestoreRequest { keys, ..request(&mut io::empty()) }).await
}

fn has_former_key(node: &TestNode<'_>) -> bool {
    node.machine.files_below(KUBERNETES_DIR).values().any(|(_, content)| content == FORMER_KEY)
}

#[test]
fn the_host_gets_all_that_init_needs() {
    with_node(async |node| {
        empty(node);
        let RestoreOutcome { restored, tasks, .. } = node.run(restore_with_keys).await.unwrap();
        assert_replaced(node, "a restore");
        assert!(has_former_key(node));
        let content = |path: &str| node.machine.content(path).unwrap();
        let authority = Certificate::from_pem(&content("/etc/kubernetes/pki/ca.crt")).unwrap();
        assert!(
            authority.matches_key(&PrivateKey::from_pem(&content("/etc/kubernetes/pki/ca.key")).unwrap())
        );
        assert!(PrivateKey::from_pem(&content(SERVICE_ACCOUNT_KEY)).is_ok());
        assert!(String::from_utf8(content(CONFIGURATION)).unwrap().contains("podSubnet: 10.244.0.0/16"));
        assert_eq!(node.machine.content("/etc/kubernetes/pki/apiserver.crt"), None, "it names the lost host");
        assert!(node.machine.state().processes.is_empty());
        assert_eq!((restored.revision, tasks), (461, None));
        assert_eq!(
            restored.next.unwrap().command(),
            format!(
                "kubewright init --config {CONFIGURATION} --ignore-preflight-errors DirAvailable--var-lib-etcd"
            )
        );
    });
}

#[test]
fn only_a_practice_run_orders_init_to_hold_the_workloads() {
    for (is_practice, expected) in [(true, Workloads::Hold), (false, Workloads::Start)] {
        with_node(async |node| {
            empty(node);
            let order = node.run(async |context| {
                RestoreRecord { is_practice, ..RestoreRecord::default() }.save(context).unwrap();
                restore_with_keys(context).await.unwrap();
                Workloads::observe(context).unwrap()
            });
            assert_eq!(order.await, Some(expected));
        });
    }
}

#[test]
fn a_damaged_snapshot_replaces_nothing() {
    with_node(async |node| {
        empty(node);
        let mut damaged = stored_snapshot();
        *damaged.last_mut().unwrap() ^= 1;
        node.machine.state().files.file(SNAPSHOT, damaged);
        let before = node.machine.files_below("/");
        let refused = node.run(restore_with_keys).await.unwrap_err();
        assert!(matches!(refused, RestoreError::Snapshot(_)), "{refused}");
        assert!(node.machine.files_below("/") == before);
    });
}

#[test]
fn a_restore_that_is_interrupted_at_any_change_loses_nothing_and_can_be_repeated() {
    with_node(async |node| {
        empty(node);
        let start = node.state();
        node.run(restore_with_keys).await.unwrap();
        let restored = node.machine.files_below(KUBERNETES_DIR);
        node.return_to(&start);
        let check = |result: Result<_, _>, at: Interruption<'_>| {
            assert!(result.is_err(), "{at:?}");
            assert!(places_of_former_data(node).len() == 1 && has_former_key(node), "{at:?}");
        };
        let recover = async |at: Interruption<'_>| {
            node.run(restore_with_keys).await.unwrap();
            assert_replaced(node, &format!("{at:?}"));
            assert!(node.machine.files_below(KUBERNETES_DIR) == restored, "{at:?}");
        };
        node.fail_each_change(restore_with_keys, check, recover).await;
    });
}
