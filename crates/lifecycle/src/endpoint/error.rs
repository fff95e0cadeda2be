//! Errors of the `endpoint` commands.

use std::net::IpAddr;
use std::path::PathBuf;

use cluster::api::endpoint::EndpointError as AddressError;
use cluster::artifacts::certificates::SubjectError;
use cluster::kube::{ApiError, ConnectError};
use host::diagnostic::{ExitStatus, Fault};
use host::{Code, Explain, HostError};
use kubeadm::actions::error::ChangeError;
use kubeadm::certs::CertsError;
use kubeadm::config::load::LoadError;
use kubeadm::config::stored_config::StoredError;
use kubeadm::observed::self_hosted::SelfHosted;
use thiserror::Error;

/// Why an `endpoint` command failed.
#[derive(Debug, Error)]
pub enum EndpointError {
    /// An operation on the host failed, or another run holds the lock.
    #[error(transparent)]
    Host(#[from] HostError),
    #[error(transparent)]
    SelfHosted(#[from] SelfHosted),
    /// The host is not a node of a cluster.
    #[error("this host is not a node of a cluster: {path} does not exist")]
    NoNode { path: PathBuf },
    /// A kubeconfig cannot be read.
    #[error("{path} cannot be used: {reason}")]
    Kubeconfig { path: PathBuf, reason: String },
    /// A kubeconfig cannot be used.
    #[error(transparent)]
    Connect(#[from] ConnectError),
    /// The configuration of the cluster cannot be read.
    #[error(transparent)]
    Stored(#[from] StoredError),
    #[error(transparent)]
    Load(#[from] LoadError),
    /// The API server refused a request or did not respond.
    #[error("{context}")]
    Api { context: &'static str, source: ApiError },
    /// The given address is invalid.
    #[error(transparent)]
    Address(#[from] AddressError),
    /// No address was given, and the cluster has no endpoint.
    #[error("the cluster has no control-plane endpoint yet, and none was given")]
    Unnamed,
    /// No address was given, and this machine uses none.
    #[error("no address was given, and this machine is not a node")]
    NoAddress,
    /// The API server's certificate cannot be reissued.
    #[error("cannot add names to the API server's certificate")]
    Certificate(#[from] CertsError),
    /// An external CA signs the certificates.
    #[error(
        "the API server's certificate lacks the name {name}, and the CA key that could sign a new one is not on this node"
    )]
    SignedElsewhere { name: String },
    /// The API server still serves its old certificate.
    #[error("the API server of this node still serves its old certificate, without the name {name}")]
    NotServed { name: String, source: ApiError },
    /// The cluster configuration has a name that cannot be put into a certificate.
    #[error(transparent)]
    Subject(#[from] SubjectError),
    /// The address does not lead to the cluster.
    #[error("{url} does not reach an API server of this cluster")]
    Astray {
        url: String,
        /// The addresses of the API servers.
        servers: Vec<String>,
        source: ApiError,
        /// The words for what keeps the current endpoint, such as `the cluster keeps`.
        keeps: &'static str,
    },
    /// The address is in use.
    #[error("{name} is still in use: {reason}")]
    InUse { name: String, reason: &'static str },
    /// Workers are not known to have left the address.
    #[error("{name} may still be in use on these nodes: {}", .nodes.join(", "))]
    Followers { name: String, nodes: Vec<String> },
    /// Pods, such as those of the Pod network, are told to use the address.
    #[error("{name} is the API server of: {}", .objects.join(", "))]
    Workloads { name: String, objects: Vec<String> },
    /// The kubelet cannot be restarted.
    #[error("the kubelet does not start with its new kubeconfig")]
    Kubelet(#[from] ChangeError),
    /// A router of the site might give up its own address.
    #[error("{router} uses the VRRP router ID {id} for another address")]
    RouterTaken { id: u8, router: std::net::IpAddr },
    /// Another program listens on the proxy's port.
    #[error("another program listens on port {port}")]
    PortTaken { port: u16 },
    /// The node still has the proxy of Kubewright 0.2.0.
    #[error("the proxy of this node is haproxy, with {path}, and Kubewright no longer manages that")]
    Haproxy { path: &'static str },
    /// The program was not started by the proxy's service.
    #[error("the standard input of the proxy is no listening socket")]
    NoSocket(#[source] std::io::Error),
    /// No network interface is in the network of the virtual address.
    #[error("no network interface of this host is in the network of {address}")]
    NoInterface { address: IpAddr },
    /// No address of an API server is known.
    #[error("the addresses of the API servers are not known")]
    NoServers,
}

impl Explain for EndpointError {
    fn inner(&self) -> Option<&dyn Explain> {
        Some(match self {
            Self::Host(e) => e,
            Self::SelfHosted(e) => e,
            Self::Connect(e) => e,
            Self::Stored(e) => e,
            Self::Load(e) => e,
            Self::Api { source, .. } => source,
            Self::Certificate(e) => e,
            Self::Kubelet(e) => e,
            _ => return None,
        })
    }

    fn code(&self) -> Code {
        match self {
            Self::NoNode { .. } => Code("node.none"),
            Self::Kubeconfig { .. } => Code("kubeconfig.unusable"),
            Self::Address(_) | Self::Unnamed | Self::NoAddress => Code("endpoint.address"),
            Self::SignedElsewhere { .. } | Self::NotServed { .. } => Code("endpoint.certificate"),
            Self::Astray { .. } => Code("endpoint.astray"),
            Self::InUse { .. } | Self::Followers { .. } | Self::Workloads { .. } => Code("endpoint.in-use"),
            Self::RouterTaken { .. } => Code("endpoint.router-taken"),
            Self::PortTaken { .. } | Self::Haproxy { .. } => Code("endpoint.port-taken"),
            Self::NoSocket(_) => Code("endpoint.no-socket"),
            Self::NoInterface { .. } => Code("endpoint.no-interface"),
            Self::NoServers => Code("endpoint.no-servers"),
            Self::Subject(_) => Code("endpoint.address"),
            Self::Host(_)
            | Self::SelfHosted(_)
            | Self::Connect(_)
            | Self::Stored(_)
            | Self::Load(_)
            | Self::Api { .. }
            | Self::Certificate(_)
            | Self::Kubelet(_) => self.inner_code(),
        }
    }

    fn help(&self) -> Option<String> {
        Some(match self {
            Self::NoNode { .. } => "run the command on a node, as root".into(),
            Self::Address(_) | Self::Unnamed => "add the address: kubewright endpoint set api.example.org:6443".into(),
            Self::NoAddress => "add the address: kubewright endpoint check api.example.org:6443".into(),
            Self::SignedElsewhere { .. } => {
                "have a certificate with this name signed, and install it: kubewright certs import".into()
            }
            Self::NotServed { .. } => {
                "read its log: crictl logs $(crictl ps --name kube-apiserver --quiet); then run the command again"
                    .into()
            }
            Self::Astray { servers, keeps, .. } => format!(
                "point it to {} with a DNS record, a load balancer, or `kubewright endpoint proxy start`; then run \
                 the command again. Until then {keeps} its current endpoint",
                servers.join(" ")
            ),
            Self::Followers { .. } => "run `kubewright endpoint set` on each; on Windows, change the \
                 server in kubelet.conf. If you know that none uses the address, add --force".into(),
            Self::Workloads { .. } => "change KUBERNETES_SERVICE_HOST there first, or add --force".into(),
            Self::InUse { .. } => "switch the cluster to another address first: kubewright endpoint set".into(),
            Self::RouterTaken { .. } => "give all nodes a free ID: --router-id NUMBER".into(),
            Self::PortTaken { port } => {
                format!("choose another port with --port, or find the program: ss -ltnp sport = :{port}")
            }
            Self::Haproxy { .. } => "haproxy keeps running, but learns of no new API servers; to replace it, run this \
                 with Kubewright 0.5.0: kubewright endpoint proxy start".into(),
            Self::NoSocket(_) => "start the proxy as a service: kubewright endpoint proxy start".into(),
            Self::NoInterface { .. } => "choose one from the output of `ip address`: --interface eth0".into(),
            Self::NoServers => "add the address of one: kubewright endpoint proxy start 10.0.0.11:6443".into(),
            _ => self.inner()?.help()?,
        })
    }

    fn place(&self) -> Option<String> {
        None
    }

    fn faults(&self) -> Vec<Fault> {
        Vec::new()
    }

    fn exit_status(&self) -> ExitStatus {
        match self {
            Self::Address(_)
            | Self::Unnamed
            | Self::NoAddress
            | Self::NoInterface { .. }
            | Self::NoServers => ExitStatus::Validation,
            Self::InUse { .. }
            | Self::Followers { .. }
            | Self::Workloads { .. }
            | Self::RouterTaken { .. } => ExitStatus::Unsafe,
            _ => self.inner().map_or(ExitStatus::General, Explain::exit_status),
        }
    }
}
