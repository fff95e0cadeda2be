//! Certificates and keys that do not belong together.

use std::path::Path;

use cluster::api::internal::ClusterConfiguration;
use cluster::artifacts::certificates::{CERTIFICATES, CertificateSpec};
use host::Observe;

use super::stored;
use crate::observed::certificates::files::{PairPaths, load_key};

/// Returns a warning for each certificate that does not match its key. Missing and broken files are reported elsewhere.
pub(super) fn unpaired(host: &dyn Observe, cluster: &ClusterConfiguration) -> Vec<String> {
    let directory = Path::new(&cluster.certificates_dir);
    let is_unpaired = |spec: &&CertificateSpec| {
        let certificate = stored::load_existing(host, directory, spec.base_name);
        let key = load_key(host, &PairPaths::of(directory, spec.base_name).key);
        matches!((certificate, key), (Ok(certificate), Ok(key)) if !certificate.matches_key(&key))
    };
    let known = CERTIFICATES.iter().filter(|spec| spec.belongs_to(cluster));
    known.filter(is_unpaired).map(|spec| sentence(spec, &cluster.certificates_dir)).collect()
}

fn sentence(spec: &CertificateSpec, certificates_dir: &str) -> String {
    let CertificateSpec { name, base_name, .. } = spec;
    let remedy = if spec.is_authority() {
        "copy both files from another control-plane node or a backup".to_owned()
    } else {
        format!("renew it: kubeadm certs renew {name}")
    };
    format!("{certificates_dir}/{base_name}.key does not match the certificate {name}; {remedy}")
}
