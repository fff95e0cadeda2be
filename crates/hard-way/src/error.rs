//! Errors of `hard-way worker`.

use std::path::PathBuf;

use cluster::kube::{ApiError, ConnectError};
use host::diagnostic::ExitStatus;
use host::{Code, Explain, HostError};
use kubeadm::actions::bundled::error::PrepareError;
use kubeadm::actions::error::ChangeError;
use kubeadm::actions::node::sandboxes::SandboxError;
use kubeadm::certs::KubeconfigFault;
use kubeadm::config::load::LoadError;
use kubeadm::kubeconfig_user::MakeError;
use kubeadm::observed::certificates::files::FileFault;
use thiserror::Error;

/// Why a worker could not be set up, or fails its checks.
#[derive(Debug, Error)]
pub enum HardWayError {
    #[error(transparent)]
    Host(#[from] HostError),
    #[error(transparent)]
    Stop(#[from] ChangeError),
    /// The user's configuration file cannot be read.
    #[error(transparent)]
    Load(#[from] LoadError),
    #[error(transparent)]
    Runtime(#[from] cri::endpoint::AmbiguousRuntime),
    #[error(transparent)]
    Bundle(#[from] PrepareError),
    #[error(transparent)]
    Kubeconfig(#[from] MakeError),
    #[error("{name:?} cannot be the name of a node")]
    Name { name: String },
    #[error("{address:?} is not an IP address")]
    Address { address: String },
    #[error("the address of the worker is missing")]
    NoAddress,
    #[error("the address of the API server is missing")]
    NoServer,
    #[error("no bundle was given")]
    NoBundle,
    /// The step has to run on another machine.
    #[error("this machine is {here}, not {node}")]
    OtherHost { here: String, node: String },
    /// The machine is already a node that `init` or `join` created.
    #[error("this machine is already a node that init or join has created")]
    IsNode,
    /// `hard-way worker` did not set up this machine, so nothing is removed.
    #[error("this machine is not a worker that was created with 'hard-way worker'")]
    NotMade,
    /// A file from an earlier step is missing.
    #[error("{path} does not exist")]
    Missing { path: PathBuf },
    /// A file exists with different content.
    #[error("{path} already exists with different contents")]
    Taken { path: PathBuf },
    /// The CA cannot sign.
    #[error("the CA cannot sign certificates for the worker")]
    Authority(#[source] FileFault),
    /// No certificate could be made.
    #[error("the certificate could not be created")]
    Issue(#[source] Box<dyn std::error::Error + Send + Sync>),
    #[error("{bundle} does not contain {program}")]
    NoProgram { bundle: PathBuf, program: &'static str },
    #[error("the image of kube-proxy in {bundle} cannot be read")]
    Image { bundle: PathBuf, source: std::io::Error },
    #[error("the Pods of this machine could not be removed")]
    Pods(#[source] SandboxError),
    #[error("the file systems of Pods could not be unmounted: {0}")]
    Mounts(String),
    /// Packet filter rules or cgroups could not be removed.
    #[error("something of kubelet and kube-proxy could not be removed: {0}")]
    Left(String),
    /// The kubelet's kubeconfig, or what it embeds, cannot be read.
    #[error("the kubelet's credentials cannot be read")]
    Credentials(#[source] Box<dyn std::error::Error + Send + Sync>),
    #[error(transparent)]
    Connect(#[from] ConnectError),
    /// The kubelet's certificate is for another node.
    #[error("the certificate of the kubelet is for {found}, but this node must be {wanted}")]
    WrongName { found: String, wanted: String },
    /// The kubelet and the API server do not trust the same CA.
    #[error("{0}")]
    WrongAuthority(String),
    /// The CA has expired, so no certificate is trusted any more.
    #[error("the CA certificate {path} expired at {end}")]
    ExpiredAuthority { path: PathBuf, end: jiff::Timestamp },
    #[error("the certificate of the kubelet expired at {end}")]
    Expired { end: jiff::Timestamp },
    /// The API server authenticates the node but grants it nothing.
    #[error("the API server does not let {node} read its own Node object")]
    NoNodeAuthorizer { node: String },
    #[error("the node {node} has not registered within {seconds} s")]
    Unregistered { node: String, seconds: u64 },
    #[error("the API server does not respond as expected")]
    Api(#[from] ApiError),
    #[error("the kubelet does not respond on its port 10250")]
    SilentKubelet(#[source] ApiError),
    /// The kubelet accepts anonymous requests, so anyone can run programs in its containers.
    #[error("the kubelet answers clients that do not say who they are")]
    OpenKubelet,
}

impl From<KubeconfigFault> for HardWayError {
    fn from(fault: KubeconfigFault) -> Self {
        Self::Credentials(Box::new(fault))
    }
}

impl Explain for HardWayError {
    fn inner(&self) -> Option<&dyn Explain> {
        Some(match self {
            Self::Host(e) => e,
            Self::Stop(e) => e,
            Self::Load(e) => e,
            Self::Runtime(e) => e,
            Self::Bundle(e) => e,
            Self::Kubeconfig(e) => e,
            Self::Connect(e) => e,
            Self::Api(e) => e,
            _ => return None,
        })
    }

    fn code(&self) -> Code {
        match self {
            Self::Name { .. } | Self::Address { .. } | Self::NoAddress | Self::NoServer | Self::NoBundle => {
                Code("hard-way.usage")
            }
            Self::OtherHost { .. } => Code("hard-way.other-host"),
            Self::IsNode => Code("hard-way.is-node"),
            Self::NotMade => Code("hard-way.not-made"),
            Self::Missing { .. } => Code("hard-way.order"),
            Self::Taken { .. } => Code("hard-way.taken"),
            Self::Authority(_) | Self::Issue(_) => Code("hard-way.not-issued"),
            Self::NoProgram { .. } | Self::Image { .. } => Code("hard-way.bundle"),
            Self::Pods(_) | Self::Mounts(_) | Self::Left(_) => Code("hard-way.not-removed"),
            Self::Credentials(_) => Code("hard-way.credentials"),
            Self::WrongName { .. } => Code("hard-way.wrong-name"),
            Self::WrongAuthority(_) => Code("hard-way.wrong-ca"),
            Self::ExpiredAuthority { .. } => Code("hard-way.expired-ca"),
            Self::Expired { .. } => Code("hard-way.expired"),
            Self::NoNodeAuthorizer { .. } => Code("hard-way.no-node-authorizer"),
            Self::Unregistered { .. } => Code("hard-way.unregistered"),
            Self::SilentKubelet(_) => Code("hard-way.silent-kubelet"),
            Self::OpenKubelet => Code("hard-way.open-kubelet"),
            Self::Stop(_)
            | Self::Host(_)
            | Self::Load(_)
            | Self::Runtime(_)
            | Self::Bundle(_)
            | Self::Kubeconfig(_)
            | Self::Connect(_)
            | Self::Api(_) => self.inner_code(),
        }
    }

    fn help(&self) -> Option<String> {
        Some(match self {
            Self::Name { .. } => "use the host name of the machine, in lower case".into(),
            Self::Address { .. } | Self::NoAddress => "add the address of its machine: --address 10.0.0.21".into(),
            Self::NoServer => "add the URL: --server https://10.0.0.11:6443".into(),
            Self::NoBundle => "add one: --bundle FILE. `kubewright bundle create` creates bundles".into(),
            Self::OtherHost { node, .. } => format!(
                "run this step on {node}. If this is the right machine, create its certificate for its real name: a kubelet takes \
                 the host name as the name of its node"
            ),
            Self::IsNode => "use another machine, or run `kubewright reset` first".into(),
            Self::NotMade => "to take a node of init or join out of its cluster: kubewright reset".into(),
            Self::Missing { .. } => {
                "run the steps in order: cert, kubeconfig, fetch, dirs, place, kubelet, proxy, start".into()
            }
            Self::Taken { .. } => "move the file away, and run the command again".into(),
            Self::Authority(source) => {
                source.detail().unwrap_or_else(|| "run this step where the CA key is, or name its files: --ca-cert, --ca-key".into())
            }
            Self::NoProgram { .. } => "use a bundle that `kubewright bundle create` has created".into(),
            Self::Pods(_) | Self::Mounts(_) | Self::Left(_) => {
                "correct the cause, and run the command again; it continues with what is left".into()
            }
            Self::Credentials(_) => "create them again: kubewright hard-way worker cert, kubeconfig and place".into(),
            Self::WrongName { .. } => {
                "create a certificate for the host name of this machine: kubewright hard-way worker cert".into()
            }
            Self::WrongAuthority(_) => {
                "use the CA of the cluster for the steps cert and kubeconfig: /etc/kubernetes/pki/ca.crt on its control-plane nodes"
                    .into()
            }
            Self::ExpiredAuthority { .. } => "replace the CA of the cluster first, then create new certificates".into(),
            Self::Expired { .. } => {
                "delete its files in the directory of the worker, and run the steps cert, kubeconfig, place and start again".into()
            }
            Self::NoNodeAuthorizer { .. } => {
                "start kube-apiserver with --authorization-mode=Node,RBAC and --enable-admission-plugins=NodeRestriction".into()
            }
            Self::Unregistered { .. } | Self::SilentKubelet(_) => {
                "see why: journalctl --unit kubelet, or with OpenRC: tail /var/log/kubelet.log".into()
            }
            Self::OpenKubelet => {
                "set authentication.anonymous.enabled: false in /var/lib/kubelet/kubelet-config.yaml, and restart the kubelet".into()
            }
            _ => self.inner()?.help()?,
        })
    }

    fn exit_status(&self) -> ExitStatus {
        match self {
            Self::Name { .. }
            | Self::Address { .. }
            | Self::NoAddress
            | Self::NoServer
            | Self::NoBundle
            | Self::OtherHost { .. }
            | Self::Missing { .. } => ExitStatus::Validation,
            Self::IsNode | Self::NotMade | Self::Taken { .. } => ExitStatus::Preflight,
            Self::WrongName { .. }
            | Self::WrongAuthority(_)
            | Self::ExpiredAuthority { .. }
            | Self::Expired { .. }
            | Self::NoNodeAuthorizer { .. }
            | Self::OpenKubelet => ExitStatus::Trust,
            Self::Unregistered { .. } | Self::SilentKubelet(_) => ExitStatus::Deadline,
            _ => self.inner().map_or(ExitStatus::General, Explain::exit_status),
        }
    }
}
