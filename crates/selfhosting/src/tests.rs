//! A self-hosted node in memory.

use cluster::artifacts::layout::KUBELET_KUBECONFIG;
use host::Explain;
use jiff::SignedDuration;
use kubeadm::testbed::fake_host::FakeHost;
use kubeadm::testbed::{Testbed, now};
use pki::{CaSpec, KeyAlgorithm, PrivateKey, Validity};

use super::*;

const KEPT: &str = "/var/lib/kubewright/self-hosted/kube-apiserver.yaml";
const API_SERVER: &str = "spec: {containers: [{command: [kube-apiserver, --client-ca-file=/pki/ca.crt]}]}";

fn authority() -> String {
    let key = PrivateKey::generate(KeyAlgorithm::EcdsaP256).unwrap();
    let validity = Validity { not_before: now(), not_after: now() + SignedDuration::from_hours(1) };
    pki::issue_ca(&key, &CaSpec { common_name: "kubernetes".into(), validity }).unwrap().to_pem()
}

#[test]
fn the_control_plane_of_another_cluster_does_not_come_back() {
    let (own, other) = (authority(), authority());
    let mut machine = FakeHost::ready();
    machine.file(KEPT, API_SERVER).file("/pki/ca.crt", &own).file(KUBELET_KUBECONFIG, "");
    let note = async |context: Context<'_>| {
        saved_cluster::note_cluster(context).unwrap();
        context.host.read(&saved_cluster::pins(context)).unwrap().unwrap()
    };
    let noted = Testbed::new(machine).run(note).0;
    let node = |authorities: &str| {
        let mut machine = FakeHost::ready();
        machine.file(KEPT, API_SERVER).file("/pki/ca.crt", authorities).file(KUBELET_KUBECONFIG, "");
        machine.file("/var/lib/kubewright/self-hosted/ca-cert-hashes", &noted);
        Testbed::new(machine)
    };
    let is_own = |context: Context<'_>| saved_cluster::is_of_this_cluster(context).unwrap();
    assert!(node(&format!("{other}{own}")).run(async |context| is_own(context)).0);
    let node = node(&other);
    let (recovered, host) = node.run(async |context| recover(context).await);
    assert_eq!(recovered.unwrap_err().code().0, "selfhosting.other-cluster");
    assert!(host.files().is_empty());
}
