//! The four roots of trust of a cluster, and the arguments by which components read their files.

use std::fmt;
use std::str::FromStr;

use cluster::artifacts::certificates::{CA, CertificateSpec, ETCD_CA, FRONT_PROXY_CA};
use cluster::artifacts::static_pod::Component;
use serde::{Deserialize, Serialize};

use super::RotationError;

/// A CA, or the key that signs service account tokens.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Root {
    Cluster,
    FrontProxy,
    Etcd,
    ServiceAccounts,
}

/// The arguments with which the controller manager finds the CA that it signs with, and the files that kubeadm names there.
pub(super) const SIGNER_ARGUMENTS: [(&str, &str); 2] =
    [("cluster-signing-cert-file", "ca.crt"), ("cluster-signing-key-file", "ca.key")];

impl Root {
    pub const ALL: [Self; 4] = [Self::Cluster, Self::FrontProxy, Self::Etcd, Self::ServiceAccounts];

    /// Returns the name used on the command line and in JSON.
    pub fn name(self) -> &'static str {
        match self {
            Self::Cluster => "cluster",
            Self::FrontProxy => "front-proxy",
            Self::Etcd => "etcd",
            Self::ServiceAccounts => "service-accounts",
        }
    }

    /// Returns the name used in messages.
    pub fn title(self) -> &'static str {
        match self {
            Self::Cluster => "cluster CA",
            Self::FrontProxy => "front-proxy CA",
            Self::Etcd => "etcd CA",
            Self::ServiceAccounts => "service account key",
        }
    }

    /// Returns the CA and the common name that kubeadm gives it, or `None` for the service account key.
    pub(super) fn ca(self) -> Option<(&'static CertificateSpec, &'static str)> {
        match self {
            Self::Cluster => Some((&CA, "kubernetes")),
            Self::FrontProxy => Some((&FRONT_PROXY_CA, "front-proxy-ca")),
            Self::Etcd => Some((&ETCD_CA, "etcd-ca")),
            Self::ServiceAccounts => None,
        }
    }

    /// Returns each component, its argument, and the file in the certificate directory that the argument must name. A
    /// rotation changes only these files, so it would miss a component that reads others.
    pub(super) fn readers(self) -> &'static [(Component, &'static str, &'static str)] {
        use Component::{Etcd, KubeApiServer, KubeControllerManager};
        match self {
            Self::Cluster => &[
                (KubeApiServer, "client-ca-file", "ca.crt"),
                (KubeApiServer, "tls-cert-file", "apiserver.crt"),
                (KubeApiServer, "tls-private-key-file", "apiserver.key"),
                (KubeApiServer, "kubelet-client-certificate", "apiserver-kubelet-client.crt"),
                (KubeApiServer, "kubelet-client-key", "apiserver-kubelet-client.key"),
                (KubeControllerManager, "root-ca-file", "ca.crt"),
            ],
            Self::FrontProxy => &[
                (KubeApiServer, "requestheader-client-ca-file", "front-proxy-ca.crt"),
                (KubeApiServer, "proxy-client-cert-file", "front-proxy-client.crt"),
                (KubeApiServer, "proxy-client-key-file", "front-proxy-client.key"),
            ],
            Self::Etcd => &[
                (Etcd, "trusted-ca-file", "etcd/ca.crt"),
                (Etcd, "peer-trusted-ca-file", "etcd/ca.crt"),
                (Etcd, "cert-file", "etcd/server.crt"),
                (Etcd, "key-file", "etcd/server.key"),
                (Etcd, "peer-cert-file", "etcd/peer.crt"),
                (Etcd, "peer-key-file", "etcd/peer.key"),
                (KubeApiServer, "etcd-cafile", "etcd/ca.crt"),
                (KubeApiServer, "etcd-certfile", "apiserver-etcd-client.crt"),
                (KubeApiServer, "etcd-keyfile", "apiserver-etcd-client.key"),
            ],
            Self::ServiceAccounts => &[
                (KubeApiServer, "service-account-key-file", "sa.pub"),
                (KubeApiServer, "service-account-signing-key-file", "sa.key"),
                (KubeControllerManager, "service-account-private-key-file", "sa.key"),
            ],
        }
    }
}

impl fmt::Display for Root {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl FromStr for Root {
    type Err = RotationError;

    fn from_str(name: &str) -> Result<Self, RotationError> {
        let found = Self::ALL.into_iter().find(|root| root.name() == name);
        found.ok_or_else(|| RotationError::UnknownRoot { name: name.to_owned() })
    }
}
