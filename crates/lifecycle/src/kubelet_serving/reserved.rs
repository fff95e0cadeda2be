//! Names and addresses that would let a node impersonate a server. Does no I/O.

use std::collections::HashSet;
use std::net::{IpAddr, SocketAddr};

use cluster::api::dns_name::is_valid_subdomain;
use cluster::api::internal::{ApiEndpoint, ClusterConfiguration};
use cluster::api::ip::{Subnet, parse_ip};
use cluster::artifacts::certificates::{CERTIFICATES, SubjectError};

/// What belongs to API servers and Services.
pub(super) struct Reserved {
    /// All names and addresses in the API servers' certificates.
    api_servers: HashSet<String>,
    services: Vec<Subnet>,
    /// The DNS suffixes of Services.
    domains: [String; 2],
}

impl Reserved {
    /// Computes the reserved names of a cluster whose API servers are at `servers`.
    pub fn of(cluster: &ClusterConfiguration, servers: &[SocketAddr]) -> Result<Self, SubjectError> {
        let mut api_servers = HashSet::new();
        // Add a placeholder address, because `servers` is empty while the only API server shuts down.
        let addresses = servers.iter().map(SocketAddr::ip).chain([IpAddr::from([0, 0, 0, 0])]);
        for address in addresses {
            let local = ApiEndpoint { advertise_address: address.to_string(), ..ApiEndpoint::default() };
            for spec in CERTIFICATES.iter().filter(|spec| spec.name == "apiserver") {
                let identity = spec.identity(cluster, "", &local)?;
                api_servers.extend(identity.dns_names.iter().map(|name| canonical(name)));
                api_servers.extend(identity.ip_addresses.iter().map(ToString::to_string));
            }
        }
        Ok(Self {
            api_servers,
            services: Subnet::parse_list(&cluster.networking.service_subnet).unwrap_or_default(),
            domains: [".svc".to_owned(), format!(".svc.{}", canonical(&cluster.networking.dns_domain))],
        })
    }

    /// Why a canonical name or address is reserved; `None` if a node may have it. Control-plane nodes may have the API servers'
    /// names, because they could impersonate them anyway.
    pub fn owner(&self, name: &str, is_control_plane: bool) -> Option<&'static str> {
        let address = parse_ip(name);
        let is_local = |ip: IpAddr| ip.is_loopback() || ip.is_unspecified();
        if address.is_some_and(is_local) || name == "localhost" || name.ends_with(".localhost") {
            Some("is a loopback name or address")
        } else if address.is_none() && !is_valid_subdomain(name) {
            // This rejects wildcards, which would cover many names.
            Some("is not a valid host name")
        } else if address.is_some_and(|ip| self.services.iter().any(|subnet| subnet.contains(ip)))
            || self.domains.iter().any(|domain| name.ends_with(domain))
        {
            Some("belongs to Services")
        } else if !is_control_plane && self.api_servers.contains(name) {
            Some("belongs to the API servers")
        } else {
            None
        }
    }
}

/// The form in which names and addresses are compared.
pub(super) fn canonical(name: &str) -> String {
    parse_ip(name).map_or_else(|| name.to_lowercase(), |ip| ip.to_string())
}

#[cfg(test)]
pub(super) mod tests {
    use kubeadm::testbed::configuration::init;

    use super::*;

    /// The reserved names of a cluster with an API server at 10.0.0.1 and the endpoint api.example.org.
    pub fn reserved() -> Reserved {
        let config = init(
            "apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\nkubernetesVersion: v1.37.0\n\
             controlPlaneEndpoint: api.example.org:6443\napiServer: {certSANs: [10.0.0.100, old.example.org]}\n\
             networking: {serviceSubnet: '10.96.0.0/12,fd00:96::/112', podSubnet: '10.244.0.0/16,fd00:244::/64'}\n",
        );
        Reserved::of(&config.cluster, &["10.0.0.1:6443".parse().unwrap()]).unwrap()
    }

    #[test]
    fn nobody_may_pass_for_api_servers_and_services() {
        let reserved = reserved();
        let check = |name: &str, worker: Option<&str>, control_plane: Option<&str>| {
            let found = [false, true].map(|it| reserved.owner(&canonical(name), it));
            assert_eq!(found, [worker, control_plane], "{name}");
        };
        for name in ["10.0.0.1", "10.0.0.100", "::ffff:10.0.0.1", "API.example.org", "old.example.org"] {
            check(name, Some("belongs to the API servers"), None);
        }
        check("kubernetes.default", Some("belongs to the API servers"), None);
        for name in
            ["10.96.0.1", "10.100.0.1", "fd00:96::1", "kubernetes.default.svc", "a.b.svc.Cluster.local"]
        {
            check(name, Some("belongs to Services"), Some("belongs to Services"));
        }
        for name in ["127.0.0.1", "127.8.0.1", "::1", "0.0.0.0", "localhost"] {
            check(name, Some("is a loopback name or address"), Some("is a loopback name or address"));
        }
        for name in ["*.example.org", "kubernetes.default.svc.", "", "a b"] {
            check(name, Some("is not a valid host name"), Some("is not a valid host name"));
        }
        for name in ["10.0.0.5", "fd00::5", "worker1", "worker1.example.org"] {
            check(name, None, None);
        }
    }
}
