//! Control-plane nodes in memory, whose files go through the phases. Real processes read such files in the campaign `rotate-ca`.

mod phases;
mod private_keys;
mod record;
mod refusals;
mod separate_etcd;

use std::path::Path;

use cluster::artifacts::certificates::CERTIFICATES;
use cluster::artifacts::kubeconfig::{Credentials, Kubeconfig};
use cluster::artifacts::kubeconfig_files::KUBECONFIG_FILES;
use cluster::artifacts::static_pod::Component;
use host::{Observe, Secret};
use jiff::SignedDuration;
use kubeadm::testbed::fake_host::FakeHost;
use kubeadm::testbed::{configuration, now};
use pki::{CaSpec, Certificate, ExtendedUsage, Identity, KeyAlgorithm, LeafSpec, PrivateKey, Validity};

use super::files::{Changes, changes};
use super::keys::Keys;
use super::{Phase, Root, RotationError};

const PKI: &str = "/etc/kubernetes/pki";
const MANIFEST: &str = "\
# Somebody's comment.
spec:
  containers:
  - command:
    - kube-controller-manager
    - --cluster-signing-cert-file=/etc/kubernetes/pki/ca.crt
    - --cluster-signing-key-file=/etc/kubernetes/pki/ca.key
    - --root-ca-file=/etc/kubernetes/pki/ca.crt
";

fn generate() -> PrivateKey {
    PrivateKey::generate(KeyAlgorithm::EcdsaP256).unwrap()
}

fn valid_for(hours: i64) -> Validity {
    let hour = SignedDuration::from_hours;
    Validity { not_before: now() - hour(100), not_after: now() + hour(hours) }
}

fn issue_ca(name: &str, hours: i64) -> (Certificate, PrivateKey) {
    let key = generate();
    (pki::issue_ca(&key, &CaSpec { common_name: name.into(), validity: valid_for(hours) }).unwrap(), key)
}

fn issue_leaf(name: &str, (ca, ca_key): &(Certificate, PrivateKey)) -> (Certificate, PrivateKey) {
    let (key, identity) = (generate(), Identity { common_name: name.into(), ..Identity::default() });
    let spec = LeafSpec { identity, usages: vec![ExtendedUsage::ClientAuth], validity: valid_for(50) };
    (pki::issue_leaf(ca, ca_key, key.public_key(), &spec).unwrap(), key)
}

fn put_pair(machine: &mut FakeHost, base_name: &str, (certificate, key): &(Certificate, PrivateKey)) {
    machine.file(&format!("{PKI}/{base_name}.crt"), certificate.to_pem());
    machine.file(&format!("{PKI}/{base_name}.key"), key.to_pem().as_bytes());
}

/// A control-plane node as `init` leaves it.
fn machine() -> FakeHost {
    let mut machine = FakeHost::ready();
    for authority in CERTIFICATES.iter().filter(|spec| spec.is_authority()) {
        let ca = issue_ca(authority.name, 10_000);
        put_pair(&mut machine, authority.base_name, &ca);
        for spec in CERTIFICATES.iter().filter(|spec| spec.authority == Some(authority.name)) {
            put_pair(&mut machine, spec.base_name, &issue_leaf(spec.name, &ca));
        }
        for spec in KUBECONFIG_FILES.iter().filter(|_| authority.name == "ca") {
            let (certificate, key) = issue_leaf(spec.name, &ca);
            let key = Secret::new(key.to_pem().as_bytes().to_vec());
            let credentials =
                Credentials::Certificate { certificate: certificate.to_pem().into_bytes(), key };
            let kubeconfig =
                Kubeconfig::new("https://a:1", "c", spec.name, ca.0.to_pem().as_bytes(), &credentials);
            machine.file(&format!("/etc/kubernetes/{}", spec.file), kubeconfig.render());
        }
    }
    let key = generate();
    machine
        .file(&format!("{PKI}/sa.key"), key.to_pem().as_bytes())
        .file(&format!("{PKI}/sa.pub"), key.public_key().to_pem())
        .file(&Component::KubeControllerManager.manifest(), MANIFEST);
    machine
}

fn keys_for(machine: &FakeHost, roots: &[Root]) -> Result<Keys, RotationError> {
    let mut cluster = configuration::init(configuration::INIT).cluster;
    cluster.encryption_algorithm = KeyAlgorithm::EcdsaP256;
    Keys::generate(machine, Path::new(PKI), roots, &cluster, now())
}

fn lacking(machine: &FakeHost, keys: &Keys, phase: Phase) -> Changes {
    changes(machine, Path::new(PKI), keys, phase, false).unwrap()
}

/// Writes the first `count` files that a phase needs, and returns the processes that the whole phase must restart.
fn write_some(machine: &mut FakeHost, keys: &Keys, phase: Phase, count: usize) -> Vec<&'static str> {
    let Changes { files, restarts, .. } = lacking(machine, keys, phase);
    for file in files.iter().take(count) {
        machine.file(file.path.to_str().unwrap(), file.content.expose());
    }
    restarts.iter().map(|process| process.name()).collect()
}

fn enter(machine: &mut FakeHost, keys: &Keys, phase: Phase) -> Vec<&'static str> {
    write_some(machine, keys, phase, usize::MAX)
}

fn read(machine: &dyn Observe, path: &str) -> Vec<u8> {
    machine.read(&Path::new(PKI).join(path)).unwrap().unwrap()
}

fn certificates(machine: &dyn Observe, path: &str) -> Vec<Certificate> {
    Certificate::parse_all_pem(&read(machine, path)).unwrap()
}

/// Whether a client that trusts these CAs accepts a chain.
fn accepts(cas: &[Certificate], chain: &[Certificate]) -> bool {
    cas.iter().any(|ca| pki::verify_chain(&chain[0], &chain[1..], ca, now(), &[ExtendedUsage::Any]).is_ok())
}
