//! Tests of importing certificates that an external CA has signed.

use std::path::Path;

use host::{Explain, Observe};
use pki::CertificateRequest;

use super::*;
use crate::CalledAs;
use crate::config::settings::Flags;
use crate::observed::certificates::files::PairPaths;

const OUT: &str = "/out";

/// A node without CA keys, with its CSRs and the certificates signed from them.
fn signed(change: impl Fn(&mut LeafSpec)) -> Testbed {
    let mut node = Testbed::new(machine());
    let request = CsrRequest {
        config: Some("/config.yaml".into()),
        flags: Flags::default(),
        requested: Requested::Everything,
        certificates: Some(format!("{OUT}/pki")),
        kubeconfigs: OUT.into(),
    };
    let (made, host) = node.run(async |context| generate_requests(context, request).await);
    made.unwrap();
    node.items();
    let files = host.files();
    drop(host);
    for (path, file) in files {
        let path = path.display().to_string();
        if let Some(stem) = path.strip_suffix(".csr") {
            let request = CertificateRequest::from_pem(&file.content).unwrap();
            node.machine.file(&format!("{stem}.crt"), sign(&node.machine, stem, &request, &change));
        }
        node.machine.file(&path, file.content);
    }
    for authority in ["ca", "front-proxy-ca", "etcd/ca"] {
        node.machine.without_file(&format!("{PKI}/{authority}.key"));
    }
    node
}

fn sign(
    host: &FakeHost,
    stem: &str,
    request: &CertificateRequest,
    change: &impl Fn(&mut LeafSpec),
) -> String {
    let name = stem.trim_start_matches("/out/").trim_start_matches("pki/");
    let spec = CERTIFICATES.iter().find(|spec| spec.base_name == name);
    let authority =
        spec.and_then(|spec| CERTIFICATES.iter().find(|other| Some(other.name) == spec.authority));
    let paths = PairPaths::of(Path::new(PKI), authority.map_or("ca", |authority| authority.base_name));
    let read = |path| host.read(path).unwrap().unwrap();
    let root = Certificate::from_pem(&read(&paths.certificate)).unwrap();
    let root_key = PrivateKey::from_pem(&read(&paths.key)).unwrap();
    let usages = spec.map_or(vec![ExtendedUsage::ClientAuth], |spec| spec.usages.to_vec());
    let mut spec = LeafSpec { identity: request.identity(), usages, validity: period(0, 100) };
    change(&mut spec);
    pki::issue_leaf(&root, &root_key, request.public_key(), &spec).unwrap().to_pem()
}

fn run_import(node: &Testbed) -> (Result<Vec<String>, ImportError>, Overlay<'_>) {
    let request = ImportRequest { from: OUT.into(), certificates: request(), components: Components::Left };
    let (result, host) = node.run(async |context| import(context, &request).await);
    (result.map(|_| names(node.items())), host)
}

#[test]
fn everything_that_was_asked_for_comes_to_its_place() {
    let node = signed(|_| {});
    let (imported, host) = run_import(&node);
    assert_eq!(imported.unwrap().len(), 12);
    let files = host.files();
    assert_eq!(files.len(), 7 * 2 + 5);
    let read = |path: &str| files[Path::new(path)].content.clone();
    let server = Certificate::from_pem(&read("/etc/kubernetes/pki/etcd/server.crt")).unwrap();
    let key = PrivateKey::from_pem(&read("/etc/kubernetes/pki/etcd/server.key")).unwrap();
    assert!(server.matches_key(&key));
    let admin = Kubeconfig::parse(std::str::from_utf8(&read("/etc/kubernetes/admin.conf")).unwrap()).unwrap();
    let user = admin.current_user().unwrap();
    let certificate = Certificate::from_pem(&user.certificate_data()).unwrap();
    assert!(certificate.matches_key(&PrivateKey::from_pem(user.key_data().expose()).unwrap()));
    let (_, cluster) = admin.current_cluster().unwrap();
    assert_eq!(
        cluster.ca_data(),
        node.machine.read(Path::new("/etc/kubernetes/pki/ca.crt")).unwrap().unwrap()
    );
}

#[test]
fn one_certificate_that_is_unfit_keeps_all_from_being_used() {
    #[track_caller]
    fn check(change: impl Fn(&mut LeafSpec), expected: &str) {
        let node = signed(|spec| {
            if spec.identity.common_name == "kube-apiserver" {
                change(spec);
            }
        });
        let (refused, host) = run_import(&node);
        let faults = refused.unwrap_err().faults();
        let told: Vec<_> =
            faults.iter().map(|fault| (fault.place.as_deref(), fault.message.as_str())).collect();
        assert_eq!(told, [(Some("/out/pki/apiserver.crt"), expected)]);
        assert!(host.files().is_empty());
    }
    check(|spec| spec.usages = vec![ExtendedUsage::ClientAuth], "it lacks the extended key usage serverAuth");
    check(
        |spec| spec.identity.dns_names.retain(|name| name != "kubernetes"),
        "it lacks requested names or addresses: kubernetes",
    );
    check(
        |spec| spec.validity = period(100, -1),
        "x509: certificate has expired or is not yet valid: current time 2026-11-20T12:00:00Z is after \
         2026-11-20T11:00:00Z",
    );
}

#[test]
fn a_certificate_for_another_key_is_unfit() {
    let mut node = signed(|_| {});
    node.machine.file("/out/pki/front-proxy-client.key", generate().to_pem().as_bytes());
    let faults = run_import(&node).0.unwrap_err().faults();
    assert_eq!(faults.len(), 1);
    assert_eq!(faults[0].message, "it belongs to a different key");
}

#[test]
fn where_nothing_was_signed_there_is_nothing_to_import() {
    let node = Testbed::new(machine());
    assert!(matches!(run_import(&node).0, Err(ImportError::Nothing { .. })));
}

#[test]
fn whoever_owns_a_directory_of_certificates_could_exchange_them() {
    for directory in ["/out/pki", "/out/pki/etcd"] {
        let mut node = signed(|_| {});
        node.called_as = CalledAs::Kubewright;
        node.machine.owned(directory, 1001, 1001, 0o755);
        let (imported, host) = run_import(&node);
        assert_eq!(imported.unwrap_err().code().0, "certs.shared-directory", "{directory}");
        assert!(host.files().is_empty());
    }
}

#[test]
fn a_new_machine_gets_the_certificates_of_the_ca_as_well() {
    let mut node = signed(|_| {});
    let authorities = ["ca", "front-proxy-ca", "etcd/ca"];
    let kept = authorities.map(|name| {
        let path = format!("{PKI}/{name}.crt");
        let content = node.machine.read(Path::new(&path)).unwrap().unwrap();
        node.machine.without_file(&path);
        (name, content)
    });
    let error = run_import(&node).0.unwrap_err();
    assert_eq!(
        error.to_string(),
        format!("the certificate of the CA is missing: there is neither {PKI}/ca.crt nor {OUT}/pki/ca.crt")
    );
    for (name, content) in &kept {
        node.machine.file(&format!("{OUT}/pki/{name}.crt"), content);
    }
    let (imported, host) = run_import(&node);
    assert_eq!(imported.unwrap().len(), 12);
    for (name, content) in &kept {
        assert_eq!(host.read(Path::new(&format!("{PKI}/{name}.crt"))).unwrap().as_ref(), Some(content));
    }
}
