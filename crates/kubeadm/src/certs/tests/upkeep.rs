//! Tests of `certs renew due`, which a timer runs.

use std::path::Path;

use host::{Explain, Observe};

use super::*;
use crate::CalledAs;
use crate::observed::certificates::authority::load_authority;

const ADMIN: &str = "/etc/kubernetes/admin.conf";

/// Replaces a certificate by one with a lifetime of 100 hours, of which `left` remain.
fn with_hours_left(machine: &mut FakeHost, base_name: &str, authority: &str, left: i64) {
    let (root, root_key) = load_authority(machine, Path::new(PKI), authority).unwrap();
    let key = generate();
    let spec = LeafSpec {
        identity: Identity { common_name: base_name.into(), ..Identity::default() },
        usages: vec![ExtendedUsage::ClientAuth],
        validity: period(100 - left, left),
    };
    let certificate = pki::issue_leaf(&root, &root_key, key.public_key(), &spec).unwrap();
    machine.file(&format!("{PKI}/{base_name}.crt"), certificate.to_pem());
    machine.file(&format!("{PKI}/{base_name}.key"), key.to_pem().as_bytes());
}

fn testbed(machine: FakeHost) -> Testbed {
    let mut testbed = Testbed::new(machine);
    testbed.called_as = CalledAs::Kubewright;
    testbed
}

/// Returns what was renewed, and the changed node.
fn upkeep<'a>(testbed: &'a Testbed, request: &CertsRequest) -> (Renewed, Overlay<'a>) {
    testbed.run(async |context| {
        let upkeep = Upkeep::open(context, request).await.unwrap();
        upkeep.warn(crate::Event::warning);
        let is_due = upkeep.is_due();
        let renewed = upkeep.renew().await.unwrap();
        assert_eq!(is_due, !renewed.certificates.is_empty() || !renewed.failures.is_empty());
        renewed
    })
}

fn read(host: &dyn Observe, path: &str) -> Vec<u8> {
    host.read(Path::new(path)).unwrap().unwrap()
}

#[test]
fn only_what_has_less_than_a_third_of_its_life_left_is_renewed() {
    let mut machine = machine();
    with_hours_left(&mut machine, "apiserver", "ca", 34);
    with_hours_left(&mut machine, "etcd/peer", "etcd/ca", 33);
    with_hours_left(&mut machine, "front-proxy-client", "front-proxy-ca", -1);
    let testbed = testbed(machine);
    let (renewed, host) = upkeep(&testbed, &request());
    assert_eq!(renewed.certificates, ["etcd-peer", "front-proxy-client"]);
    assert_eq!(host.files().len(), 4);
    assert!(testbed.warnings().is_empty(), "{:?}", testbed.warnings());
}

#[test]
fn the_client_certificate_for_an_external_etcd_is_renewed_where_its_ca_is() {
    let mut machine = machine();
    machine.file(
        "/config.yaml",
        format!("{CONFIG}etcd: {{external: {{endpoints: ['https://10.0.0.21:2379']}}}}\n"),
    );
    with_hours_left(&mut machine, "apiserver-etcd-client", "etcd/ca", 1);
    assert_eq!(upkeep(&testbed(machine), &request()).0.certificates, ["apiserver-etcd-client"]);
}

#[test]
fn what_others_have_signed_is_told_of_and_stays() {
    let mut machine = machine();
    with_hours_left(&mut machine, "apiserver", "front-proxy-ca", 1);
    with_hours_left(&mut machine, "etcd/peer", "etcd/ca", 1);
    machine.without_file(&format!("{PKI}/etcd/ca.key"));
    let testbed = testbed(machine);
    let (renewed, host) = upkeep(&testbed, &request());
    assert!(renewed.certificates.is_empty() && renewed.failures.is_empty() && host.files().is_empty());
    let told = testbed.warnings();
    let names: Vec<_> = told.iter().filter_map(|told| told.split_once(" expires at ")).collect();
    assert_eq!(names.iter().map(|(name, _)| *name).collect::<Vec<_>>(), ["apiserver", "etcd-peer"]);
}

#[test]
fn a_ca_that_has_expired_keeps_no_other_from_signing() {
    let mut machine = machine();
    with_hours_left(&mut machine, "apiserver", "ca", 1);
    with_hours_left(&mut machine, "front-proxy-client", "front-proxy-ca", 1);
    let spec = CERTIFICATES.iter().find(|spec| spec.name == "front-proxy-ca").unwrap();
    let (_, key) = load_authority(&machine, Path::new(PKI), "front-proxy-ca").unwrap();
    let validity = period(100, -1);
    let expired = pki::issue_ca(&key, &CaSpec { common_name: spec.name.into(), validity }).unwrap();
    machine.file(&format!("{PKI}/front-proxy-ca.crt"), expired.to_pem());
    let testbed = testbed(machine);
    let (renewed, _) = upkeep(&testbed, &request());
    assert_eq!(renewed.certificates, ["apiserver"]);
    let [(name, failure)] = renewed.failures.as_slice() else { panic!("{:?}", renewed.failures) };
    assert_eq!((*name, failure.code().0), ("front-proxy-client", "certs.expired-authority"));
    assert!(testbed.warnings().iter().any(|told| told.starts_with("expired: front-proxy-ca.")));
}

/// If the cluster is unreachable, its configured validity period is unknown.
#[test]
fn without_the_cluster_successors_live_as_long_as_their_predecessors() {
    let mut machine = machine();
    with_hours_left(&mut machine, "apiserver", "ca", 1);
    let request = CertsRequest { config: None, kubeconfig: "/none".into(), ..request() };
    let testbed = testbed(machine);
    let (renewed, host) = upkeep(&testbed, &request);
    assert_eq!(renewed.certificates, ["apiserver"]);
    let new = Certificate::from_pem(&read(&host, &format!("{PKI}/apiserver.crt"))).unwrap();
    assert_eq!(new.not_after(), now() + SignedDuration::from_hours(100) - SignedDuration::from_mins(5));
}

#[test]
fn exact_copies_of_a_kubeconfig_follow_it() {
    let mut machine = machine();
    let admin = String::from_utf8(read(&machine, ADMIN)).unwrap();
    let (root, root_key) = load_authority(&machine, Path::new(PKI), "ca").unwrap();
    let key = generate();
    let spec = LeafSpec {
        identity: Identity { common_name: "admin".into(), ..Identity::default() },
        usages: vec![ExtendedUsage::ClientAuth],
        validity: period(99, 1),
    };
    let certificate = pki::issue_leaf(&root, &root_key, key.public_key(), &spec).unwrap();
    let mut ending = Kubeconfig::parse(&admin).unwrap();
    let user = ending.current_user_mut().unwrap();
    user.embed_certificate(certificate.to_pem().as_bytes(), key.to_pem().as_bytes());
    let ending = ending.render();
    let edited = format!("{ending}# mine\n");
    machine
        .file(ADMIN, &ending)
        .file("/root/.kube/config", &ending)
        .file("/home/ann/.kube/config", &ending)
        .file("/home/bob/.kube/config", &edited)
        .owned("/home/ann/.kube", 1000, 1000, 0o750)
        .owned("/home/ann/.kube/config", 1000, 1000, 0o640);
    let testbed = testbed(machine);
    let (renewed, host) = upkeep(&testbed, &request());
    assert_eq!(renewed.certificates, ["admin.conf"]);
    let copies = ["/home/ann/.kube/config", "/root/.kube/config"];
    assert_eq!(renewed.copies, copies.map(Path::new));
    for copy in copies {
        assert_eq!(read(&host, copy), read(&host, ADMIN));
    }
    assert_ne!(read(&host, ADMIN), ending.as_bytes());
    assert_eq!(read(&host, "/home/bob/.kube/config"), edited.as_bytes());
    let info = host.info(Path::new(copies[0])).unwrap().unwrap();
    assert_eq!((info.uid, info.gid, info.mode), (1000, 1000, 0o640));
}
