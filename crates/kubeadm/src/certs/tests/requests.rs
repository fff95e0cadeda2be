//! Tests of keys and CSRs for an external CA.

use std::path::Path;

use host::Observe;

use super::*;
use crate::config::settings::Flags;

/// Runs `generate-csr`. Returns the names of the CSRs, and the changed node.
fn run(testbed: &Testbed) -> (Result<Vec<String>, RequestsError>, Overlay<'_>) {
    let request = CsrRequest {
        config: Some("/config.yaml".into()),
        flags: Flags::default(),
        requested: Requested::Everything,
        certificates: Some("/out/pki".into()),
        kubeconfigs: "/out".into(),
    };
    let (result, host) = testbed.run(async |context| generate_requests(context, request).await);
    (result.map(|()| names(testbed.items())), host)
}

#[test]
fn requests_are_made_for_everything_but_authorities() {
    let node = Testbed::new(machine());
    let (told, host) = run(&node);
    assert_eq!(
        told.unwrap(),
        [
            "apiserver",
            "apiserver-kubelet-client",
            "front-proxy-client",
            "etcd/server",
            "etcd/peer",
            "etcd/healthcheck-client",
            "apiserver-etcd-client",
            "admin.conf",
            "super-admin.conf",
            "kubelet.conf",
            "controller-manager.conf",
            "scheduler.conf",
        ]
    );
    let files = host.files();
    assert!(files.values().all(|file| file.mode == 0o600));
    assert_eq!(files.len(), 24);
    let request =
        pki::CertificateRequest::from_pem(&files[Path::new("/out/kubelet.conf.csr")].content).unwrap();
    assert_eq!(request.subject().to_string(), "CN=system:node:vm,O=system:nodes");
    assert_eq!(request.check_signature(), Ok(()));
    let kubeconfig = std::str::from_utf8(&files[Path::new("/out/kubelet.conf")].content).unwrap();
    let kubeconfig = Kubeconfig::parse(kubeconfig).unwrap();
    let key = PrivateKey::from_pem(kubeconfig.current_user().unwrap().key_data().expose()).unwrap();
    assert_eq!(request.public_key(), key.public_key());
}

#[test]
fn one_file_that_exists_prevents_all_requests() {
    #[track_caller]
    fn check(path: &str, expected: &str) {
        let mut node = Testbed::new(machine());
        node.machine.file(path, "");
        let (told, host) = run(&node);
        assert_eq!(told.unwrap_err().to_string(), expected);
        assert!(host.files().is_empty());
    }
    check("/out/pki/etcd/peer.key", "file already exists: key or CSR /out/pki/etcd/peer");
    check("/out/pki/etcd/peer.csr", "file already exists: key or CSR /out/pki/etcd/peer");
    check("/out/scheduler.conf", "file already exists: kube config: /out/scheduler.conf");
    check("/out/scheduler.conf.csr", "file already exists: csr: /out/scheduler.conf");
}

/// Creates CSRs from existing certificates. Returns their names, and the changed node.
fn run_renewal<'a>(
    testbed: &'a Testbed,
    selection: Selection,
    directory: Option<&str>,
) -> (Result<Vec<String>, RequestsError>, Overlay<'a>) {
    let directory = directory.map(Into::into);
    let request = RenewalCsrRequest { certificates: super::request(), selection, directory };
    let (result, host) = testbed.run(async |context| request_renewal(context, &request).await);
    (result.map(|()| names(testbed.items())), host)
}

#[test]
fn a_successor_is_asked_for_with_the_names_of_what_exists() {
    let node = Testbed::new(machine());
    let (told, host) = run_renewal(&node, Selection::One("apiserver"), Some("/out"));
    assert_eq!(told.unwrap(), ["apiserver"]);
    let files = host.files();
    let paths: Vec<_> = files.keys().map(|path| path.display().to_string()).collect();
    assert_eq!(paths, ["/out/apiserver.csr", "/out/apiserver.key"]);
    let request = pki::CertificateRequest::from_pem(&files[Path::new("/out/apiserver.csr")].content).unwrap();
    assert_eq!(request.identity().common_name, "cn-apiserver");
    assert_eq!(request.identity().dns_names, ["kept.example"]);
    let (all, host) = run_renewal(&node, Selection::All, Some("/out"));
    assert_eq!((all.unwrap().len(), host.files().len()), (11, 22));
}

#[test]
fn without_a_directory_the_keys_in_use_stay() {
    let node = Testbed::new(machine());
    let (told, host) = run_renewal(&node, Selection::All, None);
    assert_eq!(told.unwrap().len(), 11);
    let files = host.files();
    assert!(files.keys().all(|path| path.extension().is_some_and(|extension| extension == "csr")));
    let request = &files[Path::new("/etc/kubernetes/pki/etcd/peer.csr")].content;
    let key = node.machine.read(Path::new("/etc/kubernetes/pki/etcd/peer.key")).unwrap().unwrap();
    let request = pki::CertificateRequest::from_pem(request).unwrap();
    assert_eq!(request.public_key(), PrivateKey::from_pem(&key).unwrap().public_key());
    assert!(files.contains_key(Path::new("/etc/kubernetes/admin.conf.csr")));
}

#[test]
fn nobody_can_be_asked_for_an_authority() {
    let node = Testbed::new(machine());
    let request = CsrRequest {
        config: Some("/config.yaml".into()),
        flags: Flags::default(),
        requested: Requested::Certificate("etcd-ca"),
        certificates: None,
        kubeconfigs: "/out".into(),
    };
    let (refused, _) = node.run(async |context| generate_requests(context, request).await);
    assert!(matches!(refused, Err(RequestsError::Authority { name: "etcd-ca" })));
}

/// With an external CA, the user requests the certificate that `init phase certs apiserver` would create.
#[test]
fn a_single_certificate_is_asked_for_that_does_not_exist_yet() {
    let mut machine = FakeHost::ready();
    machine.file("/config.yaml", CONFIG);
    let request = CsrRequest {
        config: Some("/config.yaml".into()),
        flags: Flags::default(),
        requested: Requested::Certificate("apiserver"),
        certificates: Some("/out".into()),
        kubeconfigs: "/etc/kubernetes".into(),
    };
    let node = Testbed::new(machine);
    let (made, host) = node.run(async |context| generate_requests(context, request).await);
    made.unwrap();
    let files = host.files();
    assert_eq!(files.keys().collect::<Vec<_>>(), ["/out/apiserver.csr", "/out/apiserver.key"].map(Path::new));
    let request = pki::CertificateRequest::from_pem(&files[Path::new("/out/apiserver.csr")].content).unwrap();
    assert_eq!(request.identity().common_name, "kube-apiserver");
    assert!(request.identity().ip_addresses.contains(&[10, 0, 0, 5].into()));
}
