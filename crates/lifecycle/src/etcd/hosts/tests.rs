//! Tests of the notes, and of what is sent to the hosts. Real members read these files in the scenario `events-etcd-hosts`.

#![allow(clippy::disallowed_methods, reason = "a test looks at what a shell does")]

use std::fs;
use std::process::Command;

use cluster::artifacts::layout::KUBELET_KUBECONFIG;
use cluster::artifacts::static_pod::Component;
use host::Explain;
use kubeadm::testbed::damaged_notes::damage_in_turn;
use kubeadm::testbed::fake_host::FakeHost;
use kubeadm::testbed::{Testbed, configuration, now, stored};
use pki::{CaSpec, ExtendedUsage, KeyAlgorithm, LeafSpec, PrivateKey, Validity};

use super::*;

const PKI: &str = "/etc/kubernetes/pki";
const NOTES: &str = "/etc/kubernetes/pki/etcd/events-hosts.json";

fn validity() -> Validity {
    let day = SignedDuration::from_hours(24);
    Validity { not_before: now() - day, not_after: now() + day }
}

fn authority(name: &str) -> (Certificate, PrivateKey) {
    let key = PrivateKey::generate(KeyAlgorithm::EcdsaP256).unwrap();
    (pki::issue_ca(&key, &CaSpec { common_name: name.into(), validity: validity() }).unwrap(), key)
}

/// A host with the etcd CA, and notes on a member that has 101 of 365 days left.
fn machine() -> FakeHost {
    let (mut machine, (ca, key)) = (FakeHost::ready(), authority("etcd-ca"));
    machine
        .file(NOTES, stored("etcd-hosts.json"))
        .file(&format!("{PKI}/etcd/ca.crt"), ca.to_pem())
        .file(&format!("{PKI}/etcd/ca.key"), key.to_pem().as_bytes());
    machine
}

fn notes(host: &dyn Observe) -> EtcdHosts {
    EtcdHosts::load_all(host, Path::new(PKI)).unwrap().remove(0)
}

#[test]
fn a_host_is_renewed_once_when_a_third_of_its_lifetime_is_left() {
    let testbed = Testbed::new(machine());
    let (renewed, host) = testbed.run(async |context| {
        let renew = || renew_due(context, Path::new(PKI)).into_iter().map(Result::unwrap).collect::<Vec<_>>();
        (renew(), renew())
    });
    assert_eq!(renewed, (vec!["ev1".to_owned()], Vec::new()));
    let noted = notes(&host);
    assert_eq!(noted.members[0].not_after.to_string(), "2027-11-20T11:55:00Z");
    assert_eq!(noted.endpoints(), ["https://10.0.0.31:2379"]);
}

#[test]
fn what_keeps_hosts_from_being_renewed_is_an_error() {
    let code = |change: fn(&mut FakeHost)| {
        let mut machine = machine();
        change(&mut machine);
        let results = Testbed::new(machine).run(async |context| renew_due(context, Path::new(PKI))).0;
        results.into_iter().map(|result| result.unwrap_err().code().0).collect::<Vec<_>>()
    };
    assert_eq!(code(|machine| _ = machine.file(NOTES, "{")), ["etcd.hosts"]);
    assert_eq!(code(|machine| _ = machine.file(NOTES, r#"{"version": 2, "members": []}"#)), ["etcd.hosts"]);
    assert_eq!(code(|machine| _ = machine.without_file("/etc/kubernetes/pki/etcd/ca.key")), ["etcd.ca"]);
    assert!(code(|machine| _ = machine.without_file(NOTES)).is_empty());
}

#[test]
fn during_a_rotation_both_cas_accept_the_certificates_of_a_host() {
    let ((old, old_key), (new, key)) = (authority("etcd-ca"), authority("etcd-ca-2"));
    let bridge = pki::issue_bridge(&new, &old, &old_key).unwrap();
    let both = [new.clone(), bridge.clone(), old.clone()];
    let issuer = MemberIssuer {
        ca: &new,
        key: &key,
        bridge: Some(&bridge),
        known: &both,
        trusted: Some(both.as_slice()),
    };
    let noted = notes(&machine());
    let files = noted.files(&noted.members[0], &issuer, validity()).unwrap();
    let names: Vec<&str> = files.iter().filter_map(|file| file.path.rsplit('/').next()).collect();
    let expected =
        "ca.crt server.crt server.key peer.crt peer.key healthcheck-client.crt healthcheck-client.key";
    assert_eq!(names.join(" "), expected);
    assert_eq!(Certificate::parse_all_pem(&files[0].content).unwrap(), both);
    let chain = Certificate::parse_all_pem(&files[1].content).unwrap();
    for ca in [&old, &new] {
        assert!(pki::verify_chain(&chain[0], &chain[1..], ca, now(), &[ExtendedUsage::ServerAuth]).is_ok());
    }
    assert_eq!(Subject::of(&chain[0].identity()), noted.members[0].server);
    assert!(chain[0].matches_key(&PrivateKey::from_pem(&files[2].content).unwrap()));
    assert_eq!((files[1].mode, files[2].mode), (0o644, 0o600));
}

#[test]
fn a_member_keeps_the_names_and_the_lifetime_that_it_serves() {
    let cluster = configuration::init(configuration::INIT).cluster;
    let host = MemberHost { name: "ev1".into(), user: "root".into(), address: "10.0.0.31".into() };
    let (ca, key) = authority("etcd-ca");
    let identity = Subject { common_name: "ev1".into(), names: vec!["events.example.org".into()] }.identity();
    let spec = LeafSpec { identity, usages: vec![ExtendedUsage::ServerAuth], validity: validity() };
    let served = pki::issue_leaf(&ca, &key, key.public_key(), &spec).unwrap();
    let member = NotedMember::new(&cluster, &host, Some(&served), now()).unwrap();
    assert_eq!(member.server.names.join(" "), "ev1 localhost 10.0.0.31 127.0.0.1 ::1 events.example.org");
    assert_eq!((member.key_algorithm.as_str(), member.lifetime().as_hours()), ("ECDSA-P256", 48));
    assert!(!member.is_due(now()));
    assert!(NotedMember::new(&cluster, &host, None, now()).unwrap().is_due(now()));
}

#[test]
fn a_host_with_another_ca_is_left_alone() {
    let root = tempfile::tempdir().unwrap();
    let at = |name: &str| root.path().join(name).display().to_string();
    let noted = EtcdHosts { directory: root.path().join("it's"), ..notes(&machine()) };
    let (old, new) = (authority("etcd-ca").0, authority("etcd-ca-2").0);
    fs::create_dir_all(at("it's/etcd")).unwrap();
    fs::write(at("it's/etcd/ca.crt"), new.to_pem() + &old.to_pem()).unwrap();
    let refusal = |known: &[Certificate]| {
        let script = noted.refusals(known).replace(KUBELET_KUBECONFIG, &at("kubelet.conf"));
        let script = script.replace(&Component::Etcd.manifest(), &at("etcd.yaml"));
        let script = format!("set -eu\nrefuse() {{ echo \"$1\"; exit 1; }}\n{script}echo fits");
        String::from_utf8(Command::new("sh").args(["-c", &script]).output().unwrap().stdout).unwrap()
    };
    let both = [old, new];
    assert_eq!(refusal(&both), "that host has no etcd that a kubelet runs\n");
    fs::write(at("etcd.yaml"), "").unwrap();
    assert_eq!(refusal(&both), "fits\n");
    // A copy of the old CA must not sign for a host that has begun to use the new one.
    assert_eq!(refusal(&both[..1]), "that host has another etcd CA than this host\n");
    fs::write(at("kubelet.conf"), "").unwrap();
    assert_eq!(refusal(&both), "that host is a node of a cluster\n");
}

#[test]
fn damaged_notes_mean_what_the_table_says() {
    let finds = async |context: Context<'_>| {
        EtcdHosts::load_all(context.host, Path::new(PKI)).map(|all| !all.is_empty())
    };
    damage_in_turn(Note::EtcdHosts, &stored("etcd-hosts.json"), finds);
    damage_in_turn(Note::EventsEtcdHosts, &stored("etcd-hosts.json"), finds);
}
