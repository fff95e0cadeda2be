//! A restore on a control-plane node that has an etcd member.

use std::cell::Cell;
use std::io;
use std::path::Path;

use aws_lc_rs::digest::{SHA256, SHA256_OUTPUT_LEN, digest};
use cluster::artifacts::static_pod::Component;
use host::Explain;
use kubeadm::Context;
use kubeadm::notes::Note;
use kubeadm::situation::Situation;
use pki::Certificate;

use super::{
    DATABASE, FORMER_LOG, SNAPSHOT, assert_replaced, places_of_former_data, request, stored_snapshot,
};
use crate::etcd::restore::{KeptKeys, RestoreError, RestoreRequest, dry_run};
use crate::etcd::snapshot::verify;
use crate::reconcile::RECONCILE_COMMAND;
use crate::restore::{RestoreOutcome, finish, restore};
use crate::testbed::{Interruption, KEYS, NODE_NAME, TestNode, with_node};

/// The address of the node on which the stored snapshot was taken.
const STORED_ADDRESS: &str = "10.213.0.11";

/// Replaces each occurrence of a text in a database by a shorter one. Spaces keep everything else in its place.
fn replace(database: &mut [u8], old: &str, new: &str) {
    let padded = format!("{new:0$}", old.len());
    for start in 0..database.len() {
        if database[start] == old.as_bytes()[0] && database[start..].starts_with(old.as_bytes()) {
            database[start..start + old.len()].copy_from_slice(padded.as_bytes());
        }
    }
}

/// Gives a node data, and a snapshot of its cluster. The stored snapshot gets the node's CA, and the addresses of its servers.
async fn add_snapshot(node: &TestNode<'_>) {
    let mut database = stored_snapshot();
    node.machine.state().files.file(SNAPSHOT, &database);
    let stored = node.run(async |context| verify(context, Path::new(SNAPSHOT), None).await).await.unwrap();
    let authority =
        Certificate::from_pem(&node.machine.content("/etc/kubernetes/pki/ca.crt").unwrap()).unwrap();
    database.truncate(database.len() - SHA256_OUTPUT_LEN);
    replace(&mut database, stored.snapshot.contents.authority().unwrap(), &authority.to_pem());
    let (etcd, api_server) = (node.ports.etcd, node.ports.api_server);
    replace(&mut database, &format!("{STORED_ADDRESS}:2379\"]"), &format!("127.0.0.1:{etcd}\"]"));
    replace(&mut database, &format!(" {STORED_ADDRESS}:6443"), &format!(" 127.0.0.1:{api_server}"));
    let snapshot = [&database, digest(&SHA256, &database).as_ref()].concat();
    let files = &mut node.machine.state().files;
    files.file(SNAPSHOT, snapshot).file(DATABASE, database).file(&format!("/var/lib/etcd/{FORMER_LOG}"), "");
}

/// Lets the cluster's configuration be from before an upgrade.
fn rewind_version(node: &TestNode<'_>) {
    let older = configuration(node).replace("v1.37.0", "v1.36.0");
    node.api_server.set_entry("kubeadm-config", "ClusterConfiguration", &older);
}

fn configuration(node: &TestNode<'_>) -> String {
    node.api_server.entry("kubeadm-config", "ClusterConfiguration")
}

async fn restore_confirmed(context: Context<'_>) -> Result<RestoreOutcome, RestoreError> {
    restore(context, request(&mut io::empty())).await
}

fn is_running(node: &TestNode<'_>) -> bool {
    Component::ALL
        .map(Component::name)
        .into_iter()
        .chain(["kubelet"])
        .all(|process| node.machine.runs(process))
}

/// Asserts that the node works with the snapshot's data and its own version and keys, and that nothing is unfinished.
async fn assert_finished(node: &TestNode<'_>, keys: &[u8], after: &str) {
    assert_replaced(node, after);
    assert!(is_running(node), "{after}");
    assert!(configuration(node).contains("v1.37.0"), "{after}");
    assert_eq!(node.machine.content(KEYS).unwrap(), keys, "{after}");
    assert_eq!(
        node.machine.content(Path::new("/var/lib/kubewright").join(Note::KeysBeforeRestore.row().name)),
        None,
        "{after}"
    );
    let situation = node.run(async |context| Situation::observe(context).await).await;
    assert!(situation.unfinished.is_empty(), "{after}: {:?}", situation.unfinished);
}

#[test]
fn the_data_is_replaced_and_the_cluster_follows_the_node() {
    with_node(async |node| {
        add_snapshot(node).await;
        rewind_version(node);
        node.api_server.add_control_plane_node("deleted");
        let keys = node.machine.content(KEYS).unwrap();
        let RestoreOutcome { restored, is_stacked, tasks } = node.run(restore_confirmed).await.unwrap();
        assert_eq!(node.warnings(), [""; 0]);
        assert_finished(node, &keys, "a restore").await;
        assert_eq!((restored.revision, restored.has_other_members, is_stacked), (461, Some(false), true));
        assert_eq!(Vec::from_iter(restored.former), places_of_former_data(node));
        let tasks = tasks.unwrap();
        let expected = [
            ("deleted", "if it is gone: kubectl delete node deleted"),
            (NODE_NAME, "kubewright upgrade apply v1.37.0"),
        ];
        assert_eq!(
            Vec::from_iter(tasks.iter().map(|task| (task.node.as_str(), task.command.as_str()))),
            expected
        );
    });
}

#[test]
fn a_refusal_changes_nothing() {
    with_node(async |node| {
        add_snapshot(node).await;
        let refusal = async |answer: &str| {
            let (before, mut answers) = (node.machine.files_below("/"), answer.as_bytes());
            let request = RestoreRequest { is_confirmed: false, ..request(&mut answers) };
            let refused = node.run(async |context| restore(context, request).await).await.unwrap_err();
            assert!(node.machine.files_below("/") == before && is_running(node), "{refused}");
            refused.code().0
        };
        assert_eq!(refusal("yes\n").await, "etcd.not-confirmed");

        node.machine.state().files.free_space = 1 << 20;
        assert_eq!(refusal("restore\n").await, "etcd.disk-space");

        let mut damaged = node.machine.content(SNAPSHOT).unwrap();
        *damaged.last_mut().unwrap() ^= 1;
        node.machine.state().files.file(SNAPSHOT, damaged);
        assert_eq!(refusal("restore\n").await, "etcd.snapshot-damaged");

        // Neither the node's CA nor any data shows that the stored snapshot is of this cluster.
        node.machine.state().files.file(SNAPSHOT, stored_snapshot()).without_file(DATABASE);
        assert_eq!(refusal("restore\n").await, "etcd.snapshot-foreign");
    });
}

#[test]
fn a_dry_run_refuses_what_a_restore_refuses_and_changes_nothing() {
    with_node(async |node| {
        add_snapshot(node).await;
        let keys = KeptKeys { sealed: "/root/absent.pki".into(), key: "/root/absent.key".into() };
        let refusal = async |force: bool| {
            let before = node.machine.files_below("/");
            let found =
                node.run(async |context| dry_run(context, Path::new(SNAPSHOT), &keys, force).await).await;
            assert!(node.machine.files_below("/") == before && is_running(node), "{found:?}");
            found.err().map(|refused| refused.code().0)
        };
        assert_eq!(refusal(false).await, None);

        node.machine.state().files.file(SNAPSHOT, stored_snapshot()).without_file(DATABASE);
        assert_eq!(refusal(false).await, Some("etcd.snapshot-foreign"));

        let mut damaged = stored_snapshot();
        *damaged.last_mut().unwrap() ^= 1;
        node.machine.state().files.file(SNAPSHOT, damaged);
        assert_eq!(refusal(true).await, Some("etcd.snapshot-damaged"));

        add_snapshot(node).await;
        node.machine.state().files.free_space = 1 << 20;
        assert_eq!(refusal(true).await, Some("etcd.disk-space"));
    });
}

#[test]
fn a_restore_that_is_interrupted_at_any_change_loses_nothing_and_can_be_finished() {
    with_node(async |node| {
        add_snapshot(node).await;
        rewind_version(node);
        let keys = node.machine.content(KEYS).unwrap();
        let is_left_to_reconcile = Cell::new(false);
        let check = |result: Result<RestoreOutcome, _>, at: Interruption<'_>| {
            assert_eq!(places_of_former_data(node).len(), 1, "{at:?}");
            assert!(
                String::from_utf8(node.machine.content(KEYS).unwrap()).unwrap().contains("today"),
                "{at:?}"
            );
            is_left_to_reconcile.set(result.is_ok());
            if let Ok(RestoreOutcome { tasks, .. }) = result {
                // The data is in place, so the run warns, and names the command for the rest.
                assert_replaced(node, &format!("{at:?}"));
                let commands = Vec::from_iter(tasks.unwrap().into_iter().map(|task| task.command));
                assert_eq!(commands, [RECONCILE_COMMAND], "{at:?}");
                assert!(node.warnings().iter().any(|warning| warning.contains(at.change)), "{at:?}");
            } else {
                // A run that can still act leaves the node working, with the former data or with the snapshot's.
                let is_working = is_running(node) && node.machine.content(DATABASE).is_some();
                assert!(is_working || at.is_kill || at.change == "start kubelet", "{at:?}");
            }
        };
        let recover = async |at: Interruption<'_>| {
            if is_left_to_reconcile.get() {
                node.run(async |context| finish(context, None).await).await.unwrap();
            } else {
                node.run(restore_confirmed).await.unwrap();
            }
            assert_finished(node, &keys, &format!("{at:?}")).await;
        };
        node.fail_each_change(restore_confirmed, check, recover).await;
    });
}
