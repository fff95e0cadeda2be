//! Tests of creating kubeconfigs for users, on an in-memory machine.

use host::Observe;
use pki::{CaSpec, KeyAlgorithm};

use super::*;
use crate::testbed::fake_host::FakeHost;
use crate::testbed::{Testbed, now};

const CONFIG: &str = "\
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
localAPIEndpoint: {advertiseAddress: 10.0.0.5}
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
clusterName: prod
certificatesDir: /pki
encryptionAlgorithm: ECDSA-P256
";

fn machine() -> FakeHost {
    let key = PrivateKey::generate(KeyAlgorithm::EcdsaP256).unwrap();
    let begin = now() - SignedDuration::from_hours(7);
    let validity = Validity { not_before: begin, not_after: now() + SignedDuration::from_hours(7) };
    let ca = pki::issue_ca(&key, &CaSpec { common_name: "kubernetes".into(), validity }).unwrap();
    let mut machine = FakeHost::ready();
    machine.file("/config.yaml", CONFIG).file("/pki/ca.crt", ca.to_pem());
    machine.file("/pki/ca.key", key.to_pem().as_bytes());
    machine
}

/// The kubeconfig, and the warnings.
fn run(
    machine: FakeHost,
    authentication: Authentication,
    lifetime: SignedDuration,
) -> (Result<Kubeconfig, String>, Vec<String>) {
    let testbed = Testbed::new(machine);
    let request =
        UserRequest { config: Some("/config.yaml".into()), name: "eve".into(), authentication, lifetime };
    let (made, host) = testbed.run(async |context| user_kubeconfig(context, &request).await);
    assert!(host.files().is_empty());
    (made.map_err(|e| host::Diagnostic::of(&e).one_line()), testbed.warnings())
}

fn in_groups(groups: &[&str]) -> Authentication {
    Authentication::Certificate { organizations: groups.iter().map(|group| (*group).to_owned()).collect() }
}

#[test]
fn a_user_gets_a_certificate_of_its_own() {
    let (made, warnings) = run(machine(), in_groups(&["a", "b"]), SignedDuration::from_hours(5));
    let made = made.unwrap();
    let user = made.current_user().unwrap();
    let certificate = Certificate::from_pem(&user.certificate_data()).unwrap();
    assert_eq!(certificate.subject().to_string(), "CN=eve,O=a+O=b");
    assert_eq!(certificate.extended_usages(), [ExtendedUsage::ClientAuth]);
    let validity = certificate.validity();
    assert_eq!(validity.not_before, now() - SignedDuration::from_hours(7));
    assert_eq!(validity.not_after, now() + SignedDuration::from_hours(5));
    assert!(certificate.matches_key(&PrivateKey::from_pem(user.key_data().expose()).unwrap()));
    assert_eq!(made.current_context, "eve@prod");
    assert_eq!(made.current_cluster().unwrap().1.server(), "https://10.0.0.5:6443");
    assert!(warnings.is_empty());
}

#[test]
fn a_user_may_bring_a_token() {
    let token = Authentication::Token(Secret::new("t0ken".to_owned()));
    let made = run(machine(), token, SignedDuration::ZERO).0.unwrap();
    let user = made.current_user().unwrap();
    assert_eq!((user.token().expose().as_str(), user.certificate_data().len()), ("t0ken", 0));
}

#[test]
fn a_long_life_is_warned_of() {
    let (_, warnings) = run(machine(), in_groups(&[]), SignedDuration::from_hours(10_000));
    let expected = "WARNING: the specified certificate validity period 10000h0m0s is longer than the default \
                    duration 8760h0m0s, this may increase security risks.";
    assert_eq!(warnings, [expected]);
}

#[test]
fn without_the_authoritys_key_there_is_no_user() {
    let mut machine = machine();
    machine.without_file("/pki/ca.key");
    let error = run(machine, in_groups(&[]), SignedDuration::ZERO).0.unwrap_err();
    assert_eq!(
        error,
        "couldn't create a kubeconfig; the CA files couldn't be loaded: failed to load key: couldn't load the \
         private key file /pki/ca.key: open /pki/ca.key: no such file or directory"
    );
}

/// A kubeconfig that `kubectl config` made in its four steps, and the files that it was given.
#[allow(clippy::disallowed_methods, reason = "files of the tests themselves")]
fn made_by_kubectl() -> (Kubeconfig, FakeHost) {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("src/certs/tests/testdata/by-hand");
    let made =
        Kubeconfig::parse(&std::fs::read_to_string(directory.join("scheduler.conf")).unwrap()).unwrap();
    let mut machine = FakeHost::ready();
    let user = made.current_user().unwrap();
    machine
        .file("/ca.crt", made.current_cluster().unwrap().1.ca_data())
        .file("/user.crt", user.certificate_data())
        .file("/user.key", user.key_data().expose())
        .file("/other.key", std::fs::read(directory.join("pki/sa.key")).unwrap());
    (made, machine)
}

fn make_request() -> MakeRequest {
    MakeRequest {
        file: "/scheduler.conf".into(),
        server: "https://10.0.0.5:6443".into(),
        authority: "/ca.crt".into(),
        certificate: "/user.crt".into(),
        key: "/user.key".into(),
        cluster: "default-cluster".into(),
        cluster_is_named: false,
        user: Some("default-scheduler".into()),
        context: Some("default-system".into()),
    }
}

#[test]
fn a_kubeconfig_of_files_is_what_kubectl_makes_of_them() {
    let (expected, machine) = made_by_kubectl();
    let testbed = Testbed::new(machine);
    let (made, host) = testbed.run(async |context| make_kubeconfig(context, &make_request()));
    made.unwrap();
    let text = host.read(Path::new("/scheduler.conf")).unwrap().unwrap();
    assert_eq!(Kubeconfig::parse(&String::from_utf8(text).unwrap()).unwrap(), expected);
    assert_eq!(host.info(Path::new("/scheduler.conf")).unwrap().unwrap().mode, 0o600);
}

#[test]
fn other_entries_stay_and_names_have_defaults() {
    let (_, mut machine) = made_by_kubectl();
    let other = Kubeconfig::new("https://b:1", "b", "me", b"", &Credentials::Token(Secret::new("t".into())));
    machine.file("/scheduler.conf", other.render());
    let request = MakeRequest { cluster: "a".into(), user: None, context: None, ..make_request() };
    let testbed = Testbed::new(machine);
    let (made, host) = testbed.run(async |context| make_kubeconfig(context, &request));
    made.unwrap();
    let text = host.read(Path::new("/scheduler.conf")).unwrap().unwrap();
    let made = Kubeconfig::parse(&String::from_utf8(text).unwrap()).unwrap();
    assert_eq!(made.contexts.keys().collect::<Vec<_>>(), ["me@b", "system:kube-scheduler@a"]);
    assert_eq!(made.current_context, "system:kube-scheduler@a");
}

#[test]
fn entries_of_others_and_the_owner_of_the_file_stay() {
    const FILE: &str = "/home/ann/config";
    let make = |existing: &Kubeconfig, change: fn(&mut MakeRequest)| {
        let mut machine = made_by_kubectl().1;
        machine.file(FILE, existing.render()).owned(FILE, 1000, 1000, 0o640);
        let mut request = MakeRequest { file: FILE.into(), user: None, context: None, ..make_request() };
        change(&mut request);
        let testbed = Testbed::new(machine);
        let (made, host) = testbed.run(async |context| make_kubeconfig(context, &request));
        for written in host.files().values() {
            assert_eq!((written.owner, written.mode), (Some((1000, 1000)), 0o640));
        }
        made.map_err(|e| host::Diagnostic::of(&e).help.unwrap_or_default())
    };
    let (own, machine) = made_by_kubectl();
    let ca = machine.read(Path::new("/ca.crt")).unwrap().unwrap();
    let other = |server: &str, user: &str| {
        let token = Credentials::Token(Secret::new("t".into()));
        Kubeconfig::new(server, "default-cluster", user, &ca, &token)
    };
    let named = |flag: &str, name: &str| {
        let help =
            "choose another name for the new one: --FLAG NAME; or replace the entry on purpose: --FLAG ";
        Err(help.replace("FLAG", flag) + name)
    };
    assert_eq!(make(&own, |_| ()), Ok(()));
    let cluster = other("https://b:1", "me");
    assert_eq!(make(&cluster, |_| ()), named("cluster", "default-cluster"));
    assert_eq!(make(&cluster, |request| request.cluster_is_named = true), Ok(()));
    let user = other("https://10.0.0.5:6443", "system:kube-scheduler");
    assert_eq!(make(&user, |_| ()), named("user", "system:kube-scheduler"));
    assert_eq!(make(&user, |request| request.user = Some("system:kube-scheduler".into())), Ok(()));
}

#[test]
fn files_that_cannot_belong_together_are_refused() {
    let check = |change: fn(&mut MakeRequest), code: &str| {
        let mut request = make_request();
        change(&mut request);
        let testbed = Testbed::new(made_by_kubectl().1);
        let (made, host) = testbed.run(async |context| make_kubeconfig(context, &request));
        assert_eq!(made.unwrap_err().code().0, code);
        assert!(host.files().is_empty());
    };
    check(|request| request.key = "/other.key".into(), "kubeconfig.other-key");
    check(|request| request.certificate = "/missing".into(), "kubeconfig.file");
    check(|request| request.file = "/ca.crt".into(), "kubeconfig.file");
    check(|request| request.server = "10.0.0.5:6443".into(), "kubeconfig.endpoint");
}
