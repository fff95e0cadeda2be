//! Tests of detecting an earlier `join`, from its record and from files on an in-memory machine.

use cluster::api::internal::LocalEtcd;
use cluster::api::{Documents, Experimental, JoinDraft, Policy, Strictness};
use cluster::artifacts::kubeconfig::Credentials;
use cluster::release::Release;
use jiff::{SignedDuration, Timestamp};
use pki::{CaSpec, KeyAlgorithm, PrivateKey, Validity};

use super::*;
use crate::CalledAs;
use crate::plan::Touch;
use crate::testbed::fake_host::FakeHost;
use crate::testbed::{Testbed, now};

const CA: &str = "/etc/kubernetes/pki/ca.crt";

fn authority() -> Certificate {
    let key = PrivateKey::generate(KeyAlgorithm::EcdsaP256).unwrap();
    let not_after: Timestamp = now().checked_add(SignedDuration::from_hours(1)).unwrap();
    let validity = Validity { not_before: now(), not_after };
    pki::issue_ca(&key, &CaSpec { common_name: "kubernetes".into(), validity }).unwrap()
}

fn config(pinned: &Certificate) -> JoinConfiguration {
    let yaml = format!(
        "apiVersion: kubeadm.k8s.io/v1beta4\nkind: JoinConfiguration\nnodeRegistration: {{name: node-1}}\n\
         discovery:\n  bootstrapToken:\n    apiServerEndpoint: 10.1.2.9:6443\n    token: abcdef.0123456789abcdef\n    \
         caCertHashes: [\"{}\"]\n",
        pinned.public_key().pin()
    );
    let policy = Policy::new(Strictness::Warn, Experimental::Refused, Release::newest());
    let draft =
        JoinDraft::load(&Documents::parse("join.yaml", &yaml).unwrap(), policy, &mut Vec::new()).unwrap();
    draft.complete(&crate::testbed::configuration::facts(), &mut Vec::new()).unwrap().into_internal()
}

fn identity(authority: &Certificate) -> String {
    Kubeconfig::new("https://10.1.2.9:6443", "c", "u", authority.to_pem().as_bytes(), &Credentials::None)
        .render()
}

fn no_record() -> Fold {
    Fold {
        state: RunState::None,
        began: None,
        intent: std::collections::BTreeMap::new(),
        touched: Vec::new(),
        done: Vec::new(),
        before: None,
    }
}

fn intent(name: &str) -> Intent {
    Intent::of("", &[("JoinConfiguration.nodeRegistration.name", name.into())]).unwrap()
}

fn position(
    machine: &FakeHost,
    called_as: CalledAs,
    pinned: &Certificate,
    fold: &Fold,
) -> Result<Position, JoinError> {
    let mut testbed = Testbed::new(machine.clone());
    testbed.called_as = called_as;
    testbed.run(async |context| observe(context, &config(pinned), fold, &intent("node-1"))).0
}

fn unfinished(paths: &[&str], ports: &[u16]) -> Position {
    let paths = paths.iter().map(PathBuf::from).collect();
    Position::Unfinished(Exemptions { paths, ports: ports.iter().copied().collect() })
}

#[test]
fn without_a_record_the_asked_for_authority_tells_of_an_earlier_run() {
    let (ours, other) = (authority(), authority());
    let check = |machine: &FakeHost, called_as, expected: Position| {
        assert_eq!(position(machine, called_as, &ours, &no_record()).unwrap(), expected);
    };
    let (kubeadm, kubewright) = (CalledAs::Kubeadm, CalledAs::Kubewright);
    let mut machine = FakeHost::ready();
    check(&machine, kubeadm, Position::Fresh);
    machine.file(CA, other.to_pem());
    check(&machine, kubeadm, Position::Fresh);
    check(&machine, kubewright, unfinished(&[CA], &[]));
    machine.file(CA, "no certificate");
    check(&machine, kubewright, Position::Fresh);
    machine.file(CA, ours.to_pem());
    check(&machine, kubeadm, unfinished(&[CA], &[]));
    machine.file(KUBELET_KUBECONFIG, identity(&other));
    check(&machine, kubeadm, Position::Fresh);
    machine.file(KUBELET_KUBECONFIG, identity(&ours));
    check(&machine, kubeadm, unfinished(&[CA, KUBELET_KUBECONFIG], &[]));
    machine.listening("0.0.0.0:10250");
    check(&machine, kubeadm, Position::Fresh);
    check(&machine, kubewright, Position::Finished);
    // The node has joined another cluster.
    machine.file(CA, other.to_pem()).file(KUBELET_KUBECONFIG, identity(&other));
    check(&machine, kubewright, Position::Fresh);
}

#[test]
fn an_unfinished_run_of_the_same_intent_owns_what_it_touched() {
    let fold = Fold {
        state: RunState::Unfinished,
        intent: intent("node-1").recorded(),
        touched: vec![
            Touch::new("write", CA),
            Touch::new("stop", "kubelet"),
            Touch::new("bootstrap", KUBELET_KUBECONFIG),
        ],
        ..no_record()
    };
    let expected = unfinished(&[CA, KUBELET_KUBECONFIG], &[KUBELET_PORT]);
    let found = position(&FakeHost::ready(), CalledAs::Kubeadm, &authority(), &fold).unwrap();
    assert_eq!(found, expected);
}

#[test]
fn an_unfinished_run_of_other_intent_is_refused_with_the_difference() {
    let fold = Fold { state: RunState::Unfinished, intent: intent("node-2").recorded(), ..no_record() };
    let refused = position(&FakeHost::ready(), CalledAs::Kubewright, &authority(), &fold);
    let Err(JoinError::OtherIntent { differences, .. }) = refused else { panic!("{refused:?}") };
    assert_eq!(differences, ["JoinConfiguration.nodeRegistration.name: \"node-2\" -> \"node-1\""]);
    let as_reference = position(&FakeHost::ready(), CalledAs::Kubeadm, &authority(), &fold).unwrap();
    assert_eq!(as_reference, Position::Fresh);
}

#[test]
fn a_finished_run_is_done_as_kubewright_and_for_the_checks_as_kubeadm() {
    let fold = Fold { state: RunState::Finished, intent: intent("node-1").recorded(), ..no_record() };
    let ours = authority();
    let mut machine = FakeHost::ready();
    machine.file(KUBELET_KUBECONFIG, identity(&ours));
    assert_eq!(position(&machine, CalledAs::Kubewright, &ours, &fold).unwrap(), Position::Finished);
    assert_eq!(position(&machine, CalledAs::Kubeadm, &ours, &fold).unwrap(), Position::Fresh);
}

#[test]
fn data_of_etcd_is_an_earlier_run_s_if_its_manifest_is() {
    let check = |written: &str, expected: bool| {
        let exempt = Exemptions { paths: [PathBuf::from(written)].into(), ports: BTreeSet::new() };
        let etcd = Etcd::Local(LocalEtcd { data_dir: "/var/lib/etcd".into(), ..LocalEtcd::default() });
        let found = Position::Unfinished(exempt).exempt_of_control_plane(&etcd);
        assert_eq!(found.paths.contains(Path::new("/var/lib/etcd")), expected, "{written}");
    };
    check("/etc/kubernetes/manifests/etcd.yaml", true);
    check("/etc/kubernetes/manifests/kube-apiserver.yaml", false);
}
