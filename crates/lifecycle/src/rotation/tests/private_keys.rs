//! Tests that a rotation replaces the private key of every certificate, and that pairs survive kills and aborts.

use std::collections::HashSet;

use kubeadm::testbed::{Testbed, stored};
use pki::PublicKey;

use super::*;
use crate::rotation::credential::Credential;
use crate::rotation::kubelet_keys::PendingKeys;
use crate::rotation::members::Members;
use crate::rotation::record::Record;
use crate::rotation::state::{NodeState, parse};
use crate::rotation::{Progress, Step};

const SERVING: &str = "/var/lib/kubelet/pki/kubelet";

/// A control-plane node whose kubelet has a self-signed serving certificate.
fn node() -> FakeHost {
    let (mut machine, ca) = (machine(), issue_ca("cp1-ca@1700000000", 100));
    let (leaf, key) = issue_leaf("cp1@1700000000", &ca);
    machine
        .file(&format!("{SERVING}.crt"), leaf.to_pem() + &ca.0.to_pem())
        .file(&format!("{SERVING}.key"), key.to_pem().as_bytes());
    machine
}

fn credentials(machine: &FakeHost) -> Vec<Credential> {
    let leaves = CERTIFICATES.iter().filter(|spec| !spec.is_authority());
    let pairs =
        leaves.map(|spec| format!("{PKI}/{}", spec.base_name)).chain([SERVING.into()]).flat_map(|base| {
            Credential::pem(machine, Path::new(&format!("{base}.crt")), Path::new(&format!("{base}.key")))
                .unwrap()
        });
    let kubeconfigs = KUBECONFIG_FILES.iter().flat_map(|spec| {
        Credential::kubeconfig(machine, &Path::new("/etc/kubernetes").join(spec.file)).unwrap()
    });
    pairs.chain(kubeconfigs).collect()
}

fn public_keys(machine: &FakeHost) -> HashSet<PublicKey> {
    credentials(machine).iter().map(|it| it.chain[0].public_key().clone()).collect()
}

fn has_whole_pairs(machine: &FakeHost) -> bool {
    credentials(machine).iter().all(|it| it.has_its_key(machine))
}

#[test]
fn every_key_is_replaced_once_by_one_of_its_kind() {
    let mut machine = node();
    let (keys, old) = (keys_for(&machine, &Root::ALL).unwrap(), public_keys(&machine));
    enter(&mut machine, &keys, Phase::Trust);
    let new = public_keys(&machine);
    assert!(old.len() == 13 && new.len() == 13 && new.is_disjoint(&old));
    assert!(new.iter().all(|key| key.key_type() == generate().key_type()));
    for phase in [Phase::Sign, Phase::Refuse, Phase::Done] {
        enter(&mut machine, &keys, phase);
        assert!(public_keys(&machine) == new && has_whole_pairs(&machine), "{phase}");
    }
}

#[test]
fn after_a_kill_at_any_file_no_new_ca_has_signed_an_old_key_and_both_ways_lead_to_whole_pairs() {
    let sample = node();
    let count = lacking(&sample, &keys_for(&sample, &Root::ALL).unwrap(), Phase::Trust).files.len();
    for (written, aborts) in (0..count).flat_map(|written| [(written, false), (written, true)]) {
        let mut machine = node();
        let (mut keys, old) = (keys_for(&machine, &Root::ALL).unwrap(), public_keys(&machine));
        write_some(&mut machine, &keys, Phase::Trust, written);
        for Credential { path, chain, .. } in credentials(&machine) {
            let is_new = keys.cas.iter().any(|ca| chain[0].is_signed_by(&ca.certificates.to));
            assert!(!(is_new && old.contains(chain[0].public_key())), "{}", path.display());
        }
        if aborts {
            keys.abort().unwrap();
        }
        enter(&mut machine, &keys, Phase::Done);
        assert!(
            has_whole_pairs(&machine) && (aborts || public_keys(&machine).is_disjoint(&old)),
            "{written}"
        );
    }
}

#[test]
fn old_keys_that_an_earlier_release_has_certified_are_replaced_in_every_phase() {
    let mut machine = node();
    let keys = keys_for(&machine, &Root::ALL).unwrap();
    for phase in [Phase::Trust, Phase::Sign, Phase::Refuse, Phase::Done] {
        enter(&mut machine, &keys, phase);
        let certified = public_keys(&machine);
        for file in changes(&machine, Path::new(PKI), &keys, phase, true).unwrap().files {
            machine.file(file.path.to_str().unwrap(), file.content.expose());
        }
        // Only the self-signed certificate stays. An earlier release does not replace it, so there it is still due.
        assert_eq!(public_keys(&machine).intersection(&certified).count(), 1, "{phase}");
        assert!(has_whole_pairs(&machine) && lacking(&machine, &keys, phase).files.is_empty(), "{phase}");
    }
}

#[test]
fn a_rotation_of_an_earlier_release_visits_all_nodes_that_it_has_left_with_old_keys() {
    let state: NodeState = parse(&stored("rotation/ca-rotation.json"), "state").unwrap();
    let mut record = Record::of(&state, "cp1");
    assert!(
        state.may_have_old_keys() && record.has_certified_old_keys() && record.worker_mark() != record.mark()
    );
    (record.is_final, record.signed_at) = (true, Some(now()));
    record.nodes.insert("cp1".into(), Phase::Done);
    let members = Members {
        control_planes: ["cp1".into()].into(),
        workers_with_old_keys: vec!["w1".into()],
        ..Members::default()
    };
    let next = |record: &Record| Progress::of(record, &members).next;
    assert_eq!((next(&record).step, next(&record).nodes), (Step::Continue, vec!["cp1".into()]));
    record.note("cp1", Phase::Done).unwrap();
    assert_eq!((next(&record).step, next(&record).nodes), (Step::Workers, vec!["w1".into()]));

    let own = NodeState::new(keys_for(&machine(), &Root::ALL).unwrap());
    assert!(!own.may_have_old_keys() && !Record::of(&own, "cp1").has_certified_old_keys());
}

#[test]
fn a_serving_certificate_that_somebody_has_given_to_the_kubelet_is_only_named() {
    let mut machine = node();
    machine.file(&format!("{SERVING}.crt"), issue_leaf("cp1", &issue_ca("company", 100)).0.to_pem());
    let Changes { files, foreign, .. } =
        lacking(&machine, &keys_for(&machine, &Root::ALL).unwrap(), Phase::Trust);
    assert_eq!(foreign, [Path::new(SERVING).with_extension("crt")]);
    assert!(files.iter().all(|file| !file.path.starts_with("/var/lib/kubelet")));
}

#[test]
fn a_worker_asks_for_the_same_new_key_until_it_is_installed() {
    let ca = issue_ca("new", 100);
    let (leaf, _) = issue_leaf("system:node:w1", &issue_ca("old", 100));
    Testbed::new(FakeHost::ready()).run(async |context| {
        let pending = PendingKeys::of(context.host);
        let next = || pending.for_successor(&leaf, &ca.0).unwrap();
        let key = next();
        assert!(!leaf.matches_key(&key) && next().public_key() == key.public_key());
        let issued = pki::reissue(&leaf, key.public_key(), &ca.0, &ca.1).unwrap();
        assert!(pending.of_certificate(&issued).unwrap().is_some());
        pending.remove().unwrap();
        assert!(pending.of_certificate(&issued).unwrap().is_none());
    });
}
