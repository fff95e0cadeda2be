//! The kubeconfig files of a node, as data.
//!
//! The table gives each file's user and server. Corresponds to `getKubeConfigSpecsBase` of upstream
//! `cmd/kubeadm/app/phases/kubeconfig`, and to the kubeconfigs of `discovery`.

use host::Secret;
use pki::Identity;

use super::kubeconfig::{Credentials, Kubeconfig};
use super::static_pod::Component;
use crate::api::Warning;
use crate::api::endpoint::{self, EndpointError};
use crate::api::feature_gates::CONTROL_PLANE_KUBELET_LOCAL_MODE;
use crate::api::internal::{ApiEndpoint, ClusterConfiguration};

/// The group of the administrator in `admin.conf`.
pub const CLUSTER_ADMINS: &str = "kubeadm:cluster-admins";
/// The group of nodes.
pub const NODES_GROUP: &str = "system:nodes";
/// The prefix of a node's user name.
pub const NODE_USER_PREFIX: &str = "system:node:";
/// The kubeconfig user of a joining node until it has a certificate.
pub const BOOTSTRAP_USER: &str = "tls-bootstrap-token-user";

/// The description of a kubeconfig file that the program creates.
#[derive(Debug, PartialEq, Eq)]
pub struct KubeconfigSpec {
    /// The name of its phase, `init phase kubeconfig <name>`.
    pub name: &'static str,
    /// The name of the file.
    pub file: &'static str,
    /// The description in reports about existing certificates; `None` if the kubelet renews the certificate itself.
    pub purpose: Option<&'static str>,
    /// The component that keeps the file loaded. `None` for files that users and tools read on each use.
    pub component: Option<Component>,
    /// Groups in the client certificate.
    pub organizations: &'static [&'static str],
    user: User,
    server: Server,
}

#[derive(Debug, PartialEq, Eq)]
enum User {
    Named(&'static str),
    Node,
}

#[derive(Debug, PartialEq, Eq)]
enum Server {
    /// Any API server, through the control-plane endpoint.
    ControlPlane,
    /// The node's own API server, which is upgraded together with the client.
    Local,
}

/// Every kubeconfig file, in the order in which `init` makes them.
pub const KUBECONFIG_FILES: [KubeconfigSpec; 5] = [
    KubeconfigSpec {
        name: "admin",
        file: "admin.conf",
        purpose: Some(
            "certificate embedded in the kubeconfig file for the admin to use and for kubeadm itself",
        ),
        component: None,
        organizations: &[CLUSTER_ADMINS],
        user: User::Named("kubernetes-admin"),
        server: Server::ControlPlane,
    },
    KubeconfigSpec {
        name: "super-admin",
        file: "super-admin.conf",
        purpose: Some("certificate embedded in the kubeconfig file for the super-admin"),
        component: None,
        organizations: &["system:masters"],
        user: User::Named("kubernetes-super-admin"),
        server: Server::ControlPlane,
    },
    KubeconfigSpec {
        name: "kubelet",
        file: "kubelet.conf",
        purpose: None,
        component: None,
        organizations: &[NODES_GROUP],
        user: User::Node,
        server: Server::Local,
    },
    KubeconfigSpec {
        name: "controller-manager",
        file: "controller-manager.conf",
        purpose: Some("certificate embedded in the kubeconfig file for the controller manager to use"),
        component: Some(Component::KubeControllerManager),
        organizations: &[],
        user: User::Named("system:kube-controller-manager"),
        server: Server::Local,
    },
    KubeconfigSpec {
        name: "scheduler",
        file: "scheduler.conf",
        purpose: Some("certificate embedded in the kubeconfig file for the scheduler manager to use"),
        component: Some(Component::KubeScheduler),
        organizations: &[],
        user: User::Named("system:kube-scheduler"),
        server: Server::Local,
    },
];

impl KubeconfigSpec {
    /// The subject of the client certificate.
    pub fn identity(&self, node_name: &str) -> Identity {
        let common_name = match self.user {
            User::Named(name) => name.to_owned(),
            User::Node => format!("{NODE_USER_PREFIX}{node_name}"),
        };
        let organizations = self.organizations.iter().map(|name| (*name).to_owned()).collect();
        Identity { common_name, organizations, ..Identity::default() }
    }

    /// The server of a kubeconfig that is written together with a CSR (`certs generate-csr`). This differs
    /// for the kubelet: upstream points it to the local API server only when it creates the complete file
    /// itself.
    pub fn server_with_request(
        &self,
        cluster: &ClusterConfiguration,
        local: &ApiEndpoint,
    ) -> Result<(String, Option<Warning>), EndpointError> {
        match self.user {
            User::Node => endpoint::control_plane_url(&cluster.control_plane_endpoint, local),
            User::Named(_) => self.server(cluster, local),
        }
    }

    /// The server URL for this file, and a warning if there is one.
    pub fn server(
        &self,
        cluster: &ClusterConfiguration,
        local: &ApiEndpoint,
    ) -> Result<(String, Option<Warning>), EndpointError> {
        let is_shared = match self.server {
            Server::ControlPlane => true,
            Server::Local => {
                self.user == User::Node && cluster.is_switched_off(CONTROL_PLANE_KUBELET_LOCAL_MODE)
            }
        };
        if is_shared {
            endpoint::control_plane_url(&cluster.control_plane_endpoint, local)
        } else {
            Ok((endpoint::local_url(local), None))
        }
    }
}

/// The kubeconfig with which a joining kubelet requests its certificate.
pub fn bootstrap(server: &str, cluster_name: &str, ca: &[u8], token: Secret<String>) -> Kubeconfig {
    Kubeconfig::new(server, cluster_name, BOOTSTRAP_USER, ca, &Credentials::Token(token))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::artifacts::golden::cluster;

    #[test]
    fn only_a_kubelet_that_requests_its_certificate_uses_the_shared_endpoint() {
        let cluster = ClusterConfiguration { control_plane_endpoint: "lb:6443".into(), ..cluster() };
        let local = ApiEndpoint { advertise_address: "10.0.0.1".into(), bind_port: 6443 };
        let servers = |spec: &KubeconfigSpec| {
            let made = spec.server(&cluster, &local).unwrap().0;
            (made, spec.server_with_request(&cluster, &local).unwrap().0)
        };
        let (shared, own) = ("https://lb:6443".to_owned(), "https://10.0.0.1:6443".to_owned());
        for spec in &KUBECONFIG_FILES {
            let expected = match spec.name {
                "kubelet" => (own.clone(), shared.clone()),
                "controller-manager" | "scheduler" => (own.clone(), own.clone()),
                _ => (shared.clone(), shared.clone()),
            };
            assert_eq!(servers(spec), expected, "{}", spec.name);
        }
    }

    #[test]
    fn a_joining_kubelet_presents_its_token() {
        let token = Secret::new("abcdef.0123456789abcdef".to_owned());
        let config = bootstrap("https://lb:6443", "prod", b"ca", token);
        assert_eq!(config.current_context, "tls-bootstrap-token-user@prod");
        assert_eq!(config.current_user().unwrap().token().expose(), "abcdef.0123456789abcdef");
    }

    #[test]
    fn file_and_phase_share_a_name() {
        for spec in &KUBECONFIG_FILES {
            assert_eq!(spec.file, format!("{}.conf", spec.name));
        }
    }
}
