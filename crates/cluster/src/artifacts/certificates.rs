//! The certificates of a control-plane node, as data.
//!
//! This file has the table, and derives names and addresses from the configuration. `pki` issues the
//! certificates. Corresponds to upstream `cmd/kubeadm/app/phases/certs/certlist.go` and to the alternative
//! names of `util/pkiutil`.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use pki::{ExtendedUsage, Identity};
use thiserror::Error;

use super::service_addresses::{self, ServiceAddressError};
use crate::api::endpoint::{self, EndpointError};
use crate::api::internal::{ApiEndpoint, ClusterConfiguration, Etcd};
use crate::api::ip::parse_ip;
use crate::artifacts::static_pod::Component;

/// The description of a certificate that the program issues.
#[derive(Debug, PartialEq, Eq)]
pub struct CertificateSpec {
    /// The name in commands: `init phase certs <name>`, `certs renew <name>`.
    pub name: &'static str,
    /// The `init` phase that creates the certificate.
    pub phase: &'static str,
    /// The help text of the command that creates the certificate.
    pub generate: &'static str,
    /// The help text of the command that renews the certificate. No command renews a CA.
    pub renew: &'static str,
    /// The description in reports about existing certificates.
    pub purpose: &'static str,
    /// The name in kubeadm's error messages.
    pub label: &'static str,
    /// The file name without extension, relative to the certificate directory.
    pub base_name: &'static str,
    /// The name of the signing CA; `None` if this is a CA.
    pub authority: Option<&'static str>,
    /// The component that keeps the certificate loaded. `None` for certificates that users, probes and tools
    /// read on each use.
    pub component: Option<Component>,
    /// The extended key usages; empty for a CA.
    pub usages: &'static [ExtendedUsage],
    subject: Subject,
}

#[derive(Debug, PartialEq, Eq)]
enum Subject {
    Named(&'static str),
    ApiServer,
    EtcdServer,
    EtcdPeer,
}

const CLIENT: &[ExtendedUsage] = &[ExtendedUsage::ClientAuth];
const SERVER: &[ExtendedUsage] = &[ExtendedUsage::ServerAuth];
/// etcd requires its server certificate to be usable as a client certificate too (etcd-io/etcd#9785).
const SERVER_AND_CLIENT: &[ExtendedUsage] = &[ExtendedUsage::ServerAuth, ExtendedUsage::ClientAuth];

/// Declares a certificate. Its phase and the help of its commands follow from its name and its description.
macro_rules! certificate {
    ($name:literal, $description:literal, $($field:ident: $value:expr,)*) => {
        CertificateSpec {
            name: $name,
            phase: concat!("certs/", $name),
            generate: concat!("Generate ", $description),
            renew: concat!("Renew ", $description),
            $($field: $value,)*
        }
    };
}

/// Every certificate, in the order in which `init` makes them.
pub const CERTIFICATES: [CertificateSpec; 10] = [
    CA,
    API_SERVER,
    API_SERVER_KUBELET_CLIENT,
    FRONT_PROXY_CA,
    FRONT_PROXY_CLIENT,
    ETCD_CA,
    ETCD_SERVER,
    ETCD_PEER,
    ETCD_HEALTHCHECK_CLIENT,
    API_SERVER_ETCD_CLIENT,
];

/// The CA of the cluster.
pub const CA: CertificateSpec = certificate! {
    "ca", "the CA of the cluster",
    purpose: "self-signed Kubernetes CA to provision identities for other Kubernetes components",
    label: "CA",
    base_name: "ca",
    authority: None,
    component: None,
    usages: &[],
    subject: Subject::Named("kubernetes"),
};

/// The API server's serving certificate.
pub const API_SERVER: CertificateSpec = certificate! {
    "apiserver", "the API server's serving certificate",
    purpose: "certificate for serving the Kubernetes API",
    label: "API server",
    base_name: "apiserver",
    authority: Some("ca"),
    component: Some(Component::KubeApiServer),
    usages: SERVER,
    subject: Subject::ApiServer,
};

/// The API server's client certificate for kubelets.
pub const API_SERVER_KUBELET_CLIENT: CertificateSpec = certificate! {
    "apiserver-kubelet-client", "the API server's client certificate for kubelets",
    purpose: "certificate for the API server to connect to kubelet",
    label: "API server kubelet client",
    base_name: "apiserver-kubelet-client",
    authority: Some("ca"),
    component: Some(Component::KubeApiServer),
    usages: CLIENT,
    subject: Subject::Named(KUBELET_CLIENT),
};

/// The CA of the front proxy.
pub const FRONT_PROXY_CA: CertificateSpec = certificate! {
    "front-proxy-ca", "the CA of the front proxy",
    purpose: "self-signed CA to provision identities for front proxy",
    label: "front-proxy CA",
    base_name: "front-proxy-ca",
    authority: None,
    component: None,
    usages: &[],
    subject: Subject::Named("front-proxy-ca"),
};

/// The API server's client certificate for extension API servers.
pub const FRONT_PROXY_CLIENT: CertificateSpec = certificate! {
    "front-proxy-client", "the certificate of the front proxy client",
    purpose: "certificate for the front proxy client",
    label: "front-proxy client",
    base_name: "front-proxy-client",
    authority: Some("front-proxy-ca"),
    component: Some(Component::KubeApiServer),
    usages: CLIENT,
    subject: Subject::Named("front-proxy-client"),
};

/// The CA of etcd.
pub const ETCD_CA: CertificateSpec = certificate! {
    "etcd-ca", "the CA of etcd",
    purpose: "self-signed CA to provision identities for etcd",
    label: "etcd CA",
    base_name: "etcd/ca",
    authority: None,
    component: None,
    usages: &[],
    subject: Subject::Named("etcd-ca"),
};

/// The serving certificate of an etcd member.
pub const ETCD_SERVER: CertificateSpec = certificate! {
    "etcd-server", "etcd's serving certificate",
    purpose: "certificate for serving etcd",
    label: "etcd server",
    base_name: "etcd/server",
    authority: Some("etcd-ca"),
    component: Some(Component::Etcd),
    usages: SERVER_AND_CLIENT,
    subject: Subject::EtcdServer,
};

/// The certificate that etcd members use between each other.
pub const ETCD_PEER: CertificateSpec = certificate! {
    "etcd-peer", "the certificate that etcd members use between each other",
    purpose: "certificate for etcd nodes to communicate with each other",
    label: "etcd peer",
    base_name: "etcd/peer",
    authority: Some("etcd-ca"),
    component: Some(Component::Etcd),
    usages: SERVER_AND_CLIENT,
    subject: Subject::EtcdPeer,
};

/// The client certificate of liveness probes for etcd.
pub const ETCD_HEALTHCHECK_CLIENT: CertificateSpec = certificate! {
    "etcd-healthcheck-client", "the liveness probes' client certificate for etcd",
    purpose: "certificate for liveness probes to healthcheck etcd",
    label: "etcd health-check client",
    base_name: "etcd/healthcheck-client",
    authority: Some("etcd-ca"),
    component: None,
    usages: CLIENT,
    subject: Subject::Named("kube-etcd-healthcheck-client"),
};

/// The API server's client certificate for etcd.
pub const API_SERVER_ETCD_CLIENT: CertificateSpec = certificate! {
    "apiserver-etcd-client", "the API server's client certificate for etcd",
    purpose: "certificate the apiserver uses to access etcd",
    label: "apiserver etcd client",
    base_name: "apiserver-etcd-client",
    authority: Some("etcd-ca"),
    component: Some(Component::KubeApiServer),
    usages: CLIENT,
    subject: Subject::Named("kube-apiserver-etcd-client"),
};

/// The user name with which the API server authenticates to kubelets.
pub const KUBELET_CLIENT: &str = "kube-apiserver-kubelet-client";
/// The name of the key that signs ServiceAccount tokens. It has its own phase, but no certificate.
pub const SERVICE_ACCOUNT_KEY: &str = "sa";

/// The names and addresses of a certificate cannot be determined.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum SubjectError {
    /// The advertise address is not an IP address.
    #[error(
        "error parsing LocalAPIEndpoint AdvertiseAddress {address}: is not a valid textual representation of an IP \
         address"
    )]
    AdvertiseAddress { address: String },
    /// The service subnet has no first address.
    #[error("unable to get first IP address from the given CIDR: {service_subnet}: {reason}")]
    ServiceAddress { service_subnet: String, reason: ServiceAddressError },
    /// The control-plane endpoint is not a valid `host[:port]`.
    #[error("error parsing cluster controlPlaneEndpoint \"{endpoint}\": {reason}")]
    Endpoint { endpoint: String, reason: EndpointError },
}

impl CertificateSpec {
    /// Whether this is a CA.
    pub fn is_authority(&self) -> bool {
        self.authority.is_none()
    }

    /// Whether a cluster has this certificate. With external etcd, the program does not manage the etcd certificates.
    pub fn belongs_to(&self, cluster: &ClusterConfiguration) -> bool {
        let of_etcd = self.name == "etcd-ca" || self.authority == Some("etcd-ca");
        !of_etcd || matches!(cluster.etcd, Etcd::Local(_))
    }

    /// The subject and alternative names. DNS names are sorted and unique; addresses are unique and keep their order.
    pub fn identity(
        &self,
        cluster: &ClusterConfiguration,
        node_name: &str,
        local: &ApiEndpoint,
    ) -> Result<Identity, SubjectError> {
        let mut identity = match &self.subject {
            Subject::Named(name) => Identity { common_name: (*name).to_owned(), ..Identity::default() },
            Subject::ApiServer => api_server(cluster, node_name, local)?,
            Subject::EtcdServer | Subject::EtcdPeer => etcd_member(node_name, local)?,
        };
        if let (Subject::EtcdServer | Subject::EtcdPeer, Etcd::Local(etcd)) = (&self.subject, &cluster.etcd) {
            let server = self.subject == Subject::EtcdServer;
            add_names(&mut identity, if server { &etcd.server_cert_sans } else { &etcd.peer_cert_sans });
        }
        if self.is_authority() {
            identity.dns_names.push(identity.common_name.clone());
        }
        identity.dns_names.sort();
        identity.dns_names.dedup();
        let mut seen = Vec::new();
        identity.ip_addresses.retain(|ip| {
            !seen.contains(ip) && {
                seen.push(*ip);
                true
            }
        });
        Ok(identity)
    }
}

fn api_server(
    cluster: &ClusterConfiguration,
    node_name: &str,
    local: &ApiEndpoint,
) -> Result<Identity, SubjectError> {
    let advertised = advertised_address(local)?;
    let service_subnet = &cluster.networking.service_subnet;
    let service = service_addresses::api_server_address(service_subnet)
        .map_err(|reason| SubjectError::ServiceAddress { service_subnet: service_subnet.clone(), reason })?;
    let mut identity = Identity {
        common_name: "kube-apiserver".to_owned(),
        organizations: Vec::new(),
        dns_names: ["kubernetes", "kubernetes.default", "kubernetes.default.svc"].map(String::from).into(),
        ip_addresses: vec![service, advertised],
    };
    let domain = &cluster.networking.dns_domain;
    if !domain.is_empty() {
        identity.dns_names.push(format!("kubernetes.default.svc.{domain}"));
    }
    if !node_name.is_empty() {
        identity.dns_names.push(node_name.to_owned());
    }
    let endpoint = &cluster.control_plane_endpoint;
    if !endpoint.is_empty() {
        let (host, _) = endpoint::parse_host_port(endpoint)
            .map_err(|reason| SubjectError::Endpoint { endpoint: endpoint.clone(), reason })?;
        add_names(&mut identity, &[host]);
    }
    add_names(&mut identity, &cluster.api_server.cert_sans);
    Ok(identity)
}

fn etcd_member(node_name: &str, local: &ApiEndpoint) -> Result<Identity, SubjectError> {
    let names = [node_name, "localhost"].into_iter().filter(|name| !name.is_empty());
    Ok(Identity {
        common_name: node_name.to_owned(),
        organizations: Vec::new(),
        dns_names: names.map(String::from).collect(),
        ip_addresses: vec![
            advertised_address(local)?,
            Ipv4Addr::LOCALHOST.into(),
            Ipv6Addr::LOCALHOST.into(),
        ],
    })
}

/// Adds alternative names. Validation has already ensured that each is an IP address or a DNS name.
fn add_names(identity: &mut Identity, names: &[String]) {
    for name in names {
        match parse_ip(name) {
            Some(ip) => identity.ip_addresses.push(ip),
            None => identity.dns_names.push(name.clone()),
        }
    }
}

fn advertised_address(local: &ApiEndpoint) -> Result<IpAddr, SubjectError> {
    let address = &local.advertise_address;
    parse_ip(address).ok_or_else(|| SubjectError::AdvertiseAddress { address: address.clone() })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::artifacts::golden::cluster;

    fn identity(name: &str, cluster: &ClusterConfiguration, address: &str) -> Result<Identity, SubjectError> {
        let spec = CERTIFICATES.iter().find(|spec| spec.name == name).unwrap();
        spec.identity(cluster, "", &ApiEndpoint { advertise_address: address.into(), bind_port: 6443 })
    }

    #[test]
    fn every_authority_comes_before_what_it_signs() {
        for (index, spec) in CERTIFICATES.iter().enumerate() {
            let Some(authority) = spec.authority else { continue };
            let position = CERTIFICATES.iter().position(|other| other.name == authority);
            assert!(position.is_some_and(|position| position < index), "{}", spec.name);
            assert!(!spec.usages.is_empty(), "{}", spec.name);
        }
    }

    #[test]
    fn a_node_without_a_name_adds_none() {
        let names = identity("etcd-peer", &cluster(), "10.0.0.1").unwrap().dns_names;
        assert_eq!(names, ["localhost"]);
    }

    #[test]
    fn what_has_no_address_is_refused() {
        let check = |address: &str, change: fn(&mut ClusterConfiguration), expected: &str| {
            let mut cluster = cluster();
            change(&mut cluster);
            assert_eq!(identity("apiserver", &cluster, address).unwrap_err().to_string(), expected);
        };
        check(
            "host",
            |_| {},
            "error parsing LocalAPIEndpoint AdvertiseAddress host: is not a valid textual representation of an IP \
             address",
        );
        check(
            "10.0.0.1",
            |cluster| cluster.networking.service_subnet = "10.0.0.0/32".into(),
            "unable to get first IP address from the given CIDR: 10.0.0.0/32: can't generate IP with index 1 from \
             subnet. subnet too small. subnet: \"10.0.0.0/32\"",
        );
        check(
            "10.0.0.1",
            |cluster| cluster.control_plane_endpoint = "a_b".into(),
            "error parsing cluster controlPlaneEndpoint \"a_b\": hostport a_b: host 'a_b' must be a valid IP address \
             or a valid RFC-1123 DNS subdomain",
        );
    }
}
