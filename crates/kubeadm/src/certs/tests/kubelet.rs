//! Tests of renewing the kubelet's client certificate, which the kubelet normally does itself.

use std::path::Path;

use host::Observe;

use super::*;
use crate::CalledAs;

const KUBECONFIG: &str = "/etc/kubernetes/kubelet.conf";
const CURRENT: &str = "/var/lib/kubelet/pki/kubelet-client-current.pem";

/// A node whose kubelet certificate is valid for `left` more hours.
fn node(left: i64, kubeconfig: impl Fn(&[u8], &[u8]) -> Kubeconfig) -> Testbed {
    let mut machine = machine();
    let read = |name: &str| machine.read(Path::new(&format!("{PKI}/{name}"))).unwrap().unwrap();
    let root = Certificate::from_pem(&read("ca.crt")).unwrap();
    let (root_key, key) = (PrivateKey::from_pem(&read("ca.key")).unwrap(), generate());
    let identity = Identity {
        common_name: "system:node:vm".into(),
        organizations: vec!["system:nodes".into()],
        ..Identity::default()
    };
    let spec = LeafSpec { identity, usages: vec![ExtendedUsage::ClientAuth], validity: period(50, left) };
    let certificate = pki::issue_leaf(&root, &root_key, key.public_key(), &spec).unwrap().to_pem();
    let pair = [certificate.as_bytes(), key.to_pem().as_bytes()].concat();
    machine.file(KUBECONFIG, kubeconfig(certificate.as_bytes(), key.to_pem().as_bytes()).render());
    machine.file("/var/lib/kubelet/pki/kubelet-client-2026.pem", pair);
    machine.link(CURRENT, "/var/lib/kubelet/pki/kubelet-client-2026.pem");
    let mut node = Testbed::new(machine);
    node.called_as = CalledAs::Kubewright;
    node
}

fn embedded(certificate: &[u8], key: &[u8]) -> Kubeconfig {
    let key = Secret::new(key.to_vec());
    let credentials = Credentials::Certificate { certificate: certificate.to_vec(), key };
    Kubeconfig::new("https://a:1", "c", "system:node:vm", b"ca", &credentials)
}

fn rotated(certificate: &[u8], key: &[u8]) -> Kubeconfig {
    let mut kubeconfig = embedded(certificate, key);
    kubeconfig.use_rotated_certificate(KUBECONFIG, CURRENT).unwrap();
    kubeconfig
}

fn outcome(renewed: Result<Vec<Renewal>, CertsError>) -> Option<RenewalOutcome> {
    renewed.unwrap().into_iter().find(|one| one.name == "kubelet.conf").map(|one| one.outcome)
}

#[test]
fn one_that_has_expired_is_renewed_where_it_is() {
    #[track_caller]
    fn check(kubeconfig: fn(&[u8], &[u8]) -> Kubeconfig, changed: &[&str]) {
        let node = node(-1, kubeconfig);
        let (renewed, host) = run(&node, Selection::All);
        assert_eq!(outcome(renewed), Some(RenewalOutcome::Renewed));
        let files = host.files();
        let kubelet = files.iter().filter(|(path, _)| path.to_string_lossy().contains("kubelet"));
        let (paths, contents): (Vec<_>, Vec<_>) = kubelet
            .filter(|(path, _)| {
                !path.ends_with("apiserver-kubelet-client.crt")
                    && !path.ends_with("apiserver-kubelet-client.key")
            })
            .map(|(path, file)| (path.display().to_string(), &file.content))
            .unzip();
        assert_eq!(paths, changed);
        let text = String::from_utf8_lossy(contents[0]);
        let pair = match Kubeconfig::parse(&text).ok().and_then(|file| Some(file.current_user()?.clone())) {
            Some(user) => [user.certificate_data(), user.key_data().expose().clone()].concat(),
            None => contents[0].clone(),
        };
        let certificate = Certificate::from_pem(&pair).unwrap();
        assert!(certificate.matches_key(&PrivateKey::from_pem(&pair).unwrap()));
        assert_eq!(certificate.common_name(), "system:node:vm");
        assert_eq!(certificate.validity().check(now()), Ok(()));
    }
    check(embedded, &[KUBECONFIG]);
    check(rotated, &["/var/lib/kubelet/pki/kubelet-client-2026-11-20-11-55-00.pem", CURRENT]);
}

#[test]
fn one_that_is_valid_is_left_to_the_kubelet_unless_asked_for() {
    let node = node(1, rotated);
    assert_eq!(outcome(run(&node, Selection::All).0), None);
    assert_eq!(outcome(run(&node, Selection::One("admin.conf")).0), None);
    assert_eq!(outcome(run(&node, Selection::One("kubelet.conf")).0), Some(RenewalOutcome::Renewed));
}

#[test]
fn the_reference_leaves_it_alone() {
    let mut node = node(-1, embedded);
    node.called_as = CalledAs::Kubeadm;
    assert_eq!(outcome(run(&node, Selection::All).0), None);
}

#[test]
fn without_the_key_of_the_authority_somebody_else_renews_it() {
    let mut node = node(-1, rotated);
    node.machine.without_file("/etc/kubernetes/pki/ca.key");
    assert_eq!(outcome(run(&node, Selection::All).0), Some(RenewalOutcome::External { authority: "ca" }));
}

#[test]
fn it_is_in_the_calendar_of_our_own_name() {
    let found = |node: &Testbed| {
        node.run(async |context| check_expiration(context, &request(), Story::Told).await).0.unwrap()
    };
    let mut node = node(-1, rotated);
    let ours = found(&node);
    assert_eq!(ours.kubelet.iter().map(|one| one.name).collect::<Vec<_>>(), ["kubelet.conf"]);
    assert_eq!(ours.expired(), ["kubelet.conf"]);
    assert!(node.warnings().iter().any(|told| told.starts_with("expired: kubelet.conf. ")));
    node.called_as = CalledAs::Kubeadm;
    assert!(found(&node).kubelet.is_empty());
}
