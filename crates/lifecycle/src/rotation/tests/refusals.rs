//! Tests the checks that run before anything is written.

use host::Explain;

use super::*;
use crate::rotation::state::NodeState;
use crate::rotation::worker::is_vouched_for;

fn refusal(change: impl FnOnce(&mut FakeHost)) -> String {
    let mut machine = machine();
    change(&mut machine);
    let outcome = keys_for(&machine, &Root::ALL)
        .and_then(|keys| changes(&machine, Path::new(PKI), &keys, Phase::Sign, false));
    outcome.err().map(|e| format!("{}: {e}", e.code().0)).unwrap_or_default()
}

#[test]
fn only_a_valid_self_signed_ca_with_its_key_is_replaced() {
    let check = |change: fn(&mut FakeHost), expected: &str| {
        let found = refusal(change);
        assert!(found.contains(expected), "{found:?}");
    };
    check(|machine| _ = machine.without_file("/etc/kubernetes/pki/ca.key"), "its key is not on this node");
    check(|machine| put_pair(machine, "etcd/ca", &issue_ca("etcd-ca", -1)), "certs.expired-authority");
    check(
        |machine| _ = machine.file("/etc/kubernetes/pki/ca.key", generate().to_pem().as_bytes()),
        "does not match",
    );
    check(
        |machine| {
            let both = [read(machine, "ca.crt"), read(machine, "etcd/ca.crt")].concat();
            machine.file("/etc/kubernetes/pki/ca.crt", both);
        },
        "contains several certificates",
    );
    check(
        |machine| {
            let ((ca, key), (root, root_key)) = (issue_ca("kubernetes", 10), issue_ca("company", 10));
            put_pair(machine, "ca", &(pki::reissue(&ca, ca.public_key(), &root, &root_key).unwrap(), key));
        },
        "it was issued by CN=company",
    );
    check(
        |machine| {
            _ = machine
                .file(&Component::KubeControllerManager.manifest(), MANIFEST.replace("pki/ca.key", "own.key"))
        },
        "--cluster-signing-key-file",
    );
}

#[test]
fn the_keys_of_another_cluster_are_not_installed() {
    let (own, other) = (machine(), machine());
    for root in Root::ALL {
        let keys = keys_for(&own, &[root]).unwrap();
        assert!(keys.check_same_cluster(&own, Path::new(PKI)).is_ok());
        assert!(keys.check_same_cluster(&other, Path::new(PKI)).is_err(), "{root}");
    }
}

#[test]
fn a_worker_takes_only_a_ca_that_its_own_has_signed() {
    let succession = |machine| keys_for(&machine, &[Root::Cluster]).unwrap().cas.remove(0).certificates;
    let (own, other) = (succession(machine()), succession(machine()));
    let known = std::slice::from_ref(&own.from);
    assert!(is_vouched_for(&own, known) && is_vouched_for(&own, std::slice::from_ref(&own.to)));
    assert!(!is_vouched_for(&other, known));
    assert!(!is_vouched_for(&crate::rotation::keys::Succession { to: other.to, ..own.clone() }, known));
}

#[test]
fn a_damaged_state_is_named_without_its_keys() {
    let mut machine = machine();
    let stored = serde_json::to_string(&NodeState::new(keys_for(&machine, &Root::ALL).unwrap())).unwrap();
    let mut load = |text: &str| {
        machine.file(&format!("{PKI}/ca-rotation.json"), text);
        NodeState::load(&machine, Path::new(PKI)).err().map(|e| e.to_string())
    };
    assert_eq!(load(&stored), None);
    assert!(load(&stored.replace("\"version\":2", "\"version\":3")).unwrap().contains("a newer Kubewright"));
    for damaged in [&stored[..stored.len() / 2], &stored.replace("\"toKey\"", "\"root\""), ""] {
        let message = load(damaged).unwrap();
        assert!(message.contains("is damaged at line") && !message.contains("BEGIN"), "{message}");
    }
}
