//! Tests of the rules for what a cluster needs from outside: hosts for etcd, and volumes.

use cluster::artifacts::static_pod::Component;
use kubeadm::observed::manifest::Manifest;

use super::*;
use crate::doctor::objects::PendingClaim;

fn has_few_hosts(etcd_server: &str, members: u64, control_planes: usize) -> bool {
    let mut case = healthy();
    let nodes = &mut case.status.cluster.as_mut().unwrap().nodes;
    *nodes = vec![Node { is_control_plane: true, ..nodes[0].clone() }; control_planes];
    case.status.etcd = etcd_of(members);
    let command = [
        "kube-apiserver",
        "--advertise-address=10.0.0.1",
        &format!("--etcd-servers=https://{etcd_server}:2379"),
    ];
    let pod = json!({ "spec": { "containers": [{ "name": "kube-apiserver", "command": command }] } });
    case.components = vec![ComponentView {
        component: Component::KubeApiServer,
        manifest: Manifest::parse(&pod.to_string(), Component::KubeApiServer),
        complaint: None,
        container: None,
        earlier_lifetime: None,
        last_words: None,
    }];
    faults(case).iter().any(|it| it.code.0 == "doctor.few-hosts" && !it.is_error())
}

#[test]
fn an_external_etcd_needs_three_hosts_of_each_kind() {
    assert!(has_few_hosts("10.0.0.9", 1, 3) && has_few_hosts("etcd1", 3, 2));
    assert!(!has_few_hosts("10.0.0.9", 3, 3));
    assert!(!has_few_hosts("10.0.0.1", 1, 1), "a service on this node is not on a separate host");
}

#[test]
fn an_even_number_of_members_is_noted() {
    let is_noted = |members| {
        let mut case = healthy();
        case.status.etcd = etcd_of(members);
        faults(case).iter().any(|it| it.code.0 == "doctor.etcd-even")
    };
    assert_eq!([1, 2, 3, 4].map(is_noted), [false, true, false, true]);
}

#[test]
fn a_claim_that_nothing_serves_is_noted() {
    let claim = |created: &str, phase: &str, class: Option<&str>, driver: Option<&str>| {
        let annotations = json!({ "volume.kubernetes.io/storage-provisioner": driver });
        let metadata = json!({ "namespace": "n", "name": "c", "creationTimestamp": created, "annotations": annotations });
        let claim = json!({ "metadata": metadata, "spec": { "storageClassName": class }, "status": { "phase": phase } });
        move |case: &mut Case| case.objects.pending_claims.extend(PendingClaim::of(&claim))
    };
    let old = "2020-01-01T00:00:00Z";
    check(claim(old, "Pending", None, None), &["-no-volume"]);
    check(claim(old, "Pending", Some("gp3"), Some("ebs.csi.aws.com")), &["-no-volume"]);
    check(claim(old, "Pending", Some("waits-for-a-pod"), None), &[]);
    check(claim(old, "Bound", None, None), &[]);
    check(claim("2999-01-01T00:00:00Z", "Pending", None, None), &[]);
}
