//! Names that the configuration asks for and that a serving certificate lacks.
//!
//! Renewal keeps a certificate's names, so it never adds a name that was configured later.

use std::path::Path;

use cluster::api::internal::InitConfiguration;
use cluster::artifacts::certificates::{CERTIFICATES, CertificateSpec};
use host::Observe;
use pki::{Certificate, Identity};

use super::stored;
use crate::observed::this_node::ThisNode;

/// A certificate with the names it lacks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Lacking {
    pub certificate: &'static CertificateSpec,
    /// DNS names and IP addresses.
    pub names: Vec<String>,
}

/// Every certificate that lacks a name. A certificate is skipped if it cannot be read or its names cannot be derived.
pub(super) fn lacking(host: &dyn Observe, config: &InitConfiguration) -> Vec<Lacking> {
    let directory = Path::new(&config.cluster.certificates_dir);
    let node = ThisNode::observe(host, config);
    let serving = CERTIFICATES.iter().filter(|spec| !spec.is_authority() && spec.belongs_to(&config.cluster));
    let lacking = serving.filter_map(|certificate| {
        let existing = stored::load_existing(host, directory, certificate.base_name).ok()?;
        let wanted = certificate.identity(&config.cluster, &node.name, &node.endpoint).ok()?;
        Some(Lacking { certificate, names: difference(&wanted, &existing) })
    });
    lacking.filter(|lacking| !lacking.names.is_empty()).collect()
}

fn difference(wanted: &Identity, existing: &Certificate) -> Vec<String> {
    let names = wanted.dns_names.iter().filter(|name| !existing.dns_names().contains(name)).cloned();
    let addresses = wanted.ip_addresses.iter().filter(|address| !existing.ip_addresses().contains(address));
    names.chain(addresses.map(ToString::to_string)).collect()
}

impl Lacking {
    /// The warning for the user.
    pub fn sentence(&self, certificates_dir: &str) -> String {
        let CertificateSpec { name, base_name, .. } = self.certificate;
        format!(
            "the certificate {name} lacks names that are in the configuration: {}. Renewal does not add names. To add \
             them, move {certificates_dir}/{base_name}.crt and {base_name}.key away, recreate them (kubeadm init \
             phase certs {name} --config FILE), and restart the component with them (kubeadm certs renew {name})",
            self.names.join(", ")
        )
    }
}
