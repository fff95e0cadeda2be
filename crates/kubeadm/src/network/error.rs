//! Why a Pod network cannot be installed or inspected.

use std::path::PathBuf;
use std::time::Duration;

use cluster::api::schema::GoDuration;
use cluster::artifacts::addons::windows::{FLANNEL_WINDOWS, KUBE_PROXY_WINDOWS};
use cluster::kube::{ApiError, ConnectError, FetchError};
use host::diagnostic::{ExitStatus, Fault};
use host::{Code, Explain, HostError, ShellWord};
use thiserror::Error;

use super::known::CHOICES;
use crate::config::load::LoadError;
use crate::config::stored_config::StoredError;
use crate::context::question::Unconfirmed;

/// What is wrong with a manifest.
#[derive(Debug, Error)]
pub enum ManifestError {
    #[error(transparent)]
    Objects(#[from] crate::config::object_file::ObjectFileError),
    #[error("it contains no objects")]
    Empty,
    /// The manifest has no DaemonSet of a network plugin.
    #[error(
        "it has no DaemonSet that uses the host's network (hostNetwork) and installs a configuration in /etc/cni/net.d"
    )]
    NoAgent,
    #[error("container {container:?} of DaemonSet {daemon_set} has no image")]
    NoImage { daemon_set: String, container: String },
    /// The plugin is known, but the manifest lacks a setting that its project's manifests have.
    #[error("{entry} is missing in it, or cannot be read: the Pod range has no place")]
    NoSettings { entry: &'static str },
    /// The manifest of a named network differs from those that Kubewright can turn into that network.
    #[error("Kubewright cannot adapt it, because {difference}")]
    Unexpected { difference: String },
    /// The cluster uses IPv6, and the manifest does not enable it.
    #[error("this manifest of {title} is for IPv4 only, but the cluster has IPv6 addresses")]
    Ipv4Only { title: &'static str, help: &'static str },
    #[error("its CNI version {version} does not support IPv6, which the cluster has")]
    OldCni { version: String },
}

impl ManifestError {
    fn help(&self) -> String {
        match self {
            Self::NoAgent => {
                "give a manifest that contains the network plugin itself; manifests of operators are \
                              applied with: kubectl apply --server-side -f FILE"
                    .into()
            }
            Self::Unexpected { .. } => {
                "name another version, or adapt the project's manifest yourself, and give its path instead of the name".into()
            }
            Self::Ipv4Only { help, .. } => (*help).to_owned(),
            Self::OldCni { .. } => "use a newer version of the plugin".into(),
            _ => "download the manifest again, or correct it".into(),
        }
    }
}

/// Why Windows nodes would have no network.
#[derive(Debug, Error)]
pub enum WindowsError {
    #[error("Kubewright connects them only with Flannel, not with {title}")]
    OtherPlugin { title: String },
    #[error("their VXLAN network supports only IPv4, and this cluster has {ranges}")]
    Ipv6 { ranges: String },
    #[error("they need kube-proxy, which this cluster has disabled")]
    NoKubeProxy,
    #[error("they cannot reach the endpoint {endpoint}, because they run no proxy")]
    LocalEndpoint { endpoint: String },
    #[error("they need Flannel's backend vxlan, not {name}")]
    Backend { name: String },
    #[error("they do not support {name} in Flannel's backend")]
    Setting { name: &'static str },
    #[error("DaemonSet {namespace}/{name} exists, and Kubewright has not created it")]
    OfOthers { namespace: String, name: String },
}

impl WindowsError {
    fn help(&self) -> String {
        match self {
            Self::OtherPlugin { .. } => "follow the plugin's own guide for Windows".into(),
            Self::Ipv6 { .. } => "add Windows nodes to a cluster that has only IPv4 ranges".into(),
            Self::LocalEndpoint { .. } => {
                "give the cluster a virtual address or a load balancer first: kubewright endpoint set --help"
                    .into()
            }
            Self::NoKubeProxy => "add Windows nodes to a cluster that has kube-proxy".into(),
            Self::Backend { .. } | Self::Setting { .. } => format!(
                "correct the backend in the output of `kubewright network apply flannel --dry-run`, and apply that file \
                 with --windows; to give up Windows nodes, delete the DaemonSets {FLANNEL_WINDOWS} and {KUBE_PROXY_WINDOWS}"
            ),
            Self::OfOthers { namespace, name } => {
                format!(
                    "keep using it, or delete it first: kubectl --namespace {namespace} delete daemonset {name}"
                )
            }
        }
    }
}

/// Why a Pod network cannot be installed or inspected.
#[derive(Debug, Error)]
pub enum NetworkError {
    #[error(transparent)]
    Host(#[from] HostError),
    #[error(transparent)]
    Connect(#[from] ConnectError),
    #[error(transparent)]
    Api(#[from] ApiError),
    #[error(transparent)]
    Stored(#[from] StoredError),
    #[error(transparent)]
    Load(#[from] LoadError),
    /// The argument is neither the name of a network nor an existing file.
    #[error("{name:?} is neither a known network nor a file")]
    Unknown { name: String },
    /// The manifest cannot be downloaded.
    #[error("the manifest {url} cannot be downloaded")]
    Download {
        url: String,
        /// The SHA-256 digest that the file must have, if it is known.
        digest: Option<&'static str>,
        source: FetchError,
    },
    /// The download differs from what the project has published.
    #[error("{url} was refused: it is not the manifest that this binary knows")]
    Changed { url: String },
    /// The project publishes a Helm chart instead of a manifest, and the named version is too far from the built-in one.
    #[error(
        "this binary has the manifest of {title} {pinned}, which fits only the patch releases of that version"
    )]
    Rendered { title: &'static str, pinned: &'static str },
    /// Helm or an operator manages the running plugin.
    #[error("{title} belongs to {manager}")]
    OfOthers { title: String, manager: String },
    /// The named variant differs from the running one.
    #[error("{title} runs in its usual variant, and a change would disconnect all Pods")]
    OtherVariant { title: &'static str },
    /// Cilium is to replace a kube-proxy that exists.
    #[error("this cluster has kube-proxy, which Cilium would work against")]
    HasKubeProxy,
    #[error("{origin} cannot be used as the network of a cluster")]
    Manifest { origin: String, source: ManifestError },
    #[error("this cluster has no Pod range, from which this network plugin takes its addresses")]
    NoPodRange,
    #[error("Flannel does not start without the kernel module br_netfilter, which is not loaded")]
    NoBridgeFilter { prepare_command: String },
    /// The cluster has another network already.
    #[error("this cluster already has a Pod network, {present}: {wanted} would be a second one")]
    Second { present: String, wanted: String },
    /// The same plugin runs under another name or namespace.
    #[error(
        "{title} already runs as DaemonSet {present}, but the manifest calls it {wanted}: both would run"
    )]
    Moved {
        title: String,
        present: String,
        wanted: String,
        /// The kind of object by which an operator manages it.
        owner: Option<String>,
    },
    /// The installed network has custom settings, which the published manifest would drop.
    #[error("{title} was installed from a manifest of your own, whose settings would be lost")]
    Customized { title: String },
    #[error("the cluster has {present}, which is newer than {wanted}")]
    Newer { present: String, wanted: String },
    /// The node has a CNI configuration that does not belong to the plugin.
    #[error("{path} already gives a network to the Pods of this node")]
    Configuration { path: PathBuf },
    #[error("{kind} ({api_version}) is unknown to the cluster, and the manifest does not define it")]
    UnknownKind { kind: String, api_version: String },
    #[error("this network cannot serve Windows nodes")]
    Windows(#[from] WindowsError),
    #[error(transparent)]
    Unconfirmed(#[from] Unconfirmed),
    #[error("cannot apply {object}")]
    Apply { object: String, source: ApiError },
    #[error("the network does not work after {}: {obstacle}", GoDuration::from(*.limit))]
    NotReady { limit: Duration, obstacle: String },
}

impl Explain for NetworkError {
    fn inner(&self) -> Option<&dyn Explain> {
        Some(match self {
            Self::Host(e) => e,
            Self::Connect(e) => e,
            Self::Api(e) => e,
            Self::Stored(e) => e,
            Self::Load(e) => e,
            Self::Apply { source, .. } if !source.is_conflict() => source,
            _ => return None,
        })
    }

    fn code(&self) -> Code {
        Code(match self {
            Self::Unknown { .. } => "network.unknown",
            Self::Download { .. } | Self::Changed { .. } | Self::Rendered { .. } => "network.no-manifest",
            Self::Manifest { .. } | Self::UnknownKind { .. } => "network.manifest",
            Self::NoPodRange => "network.no-pod-range",
            Self::NoBridgeFilter { .. } => "network.no-module",
            Self::Second { .. }
            | Self::Moved { .. }
            | Self::Configuration { .. }
            | Self::OfOthers { .. }
            | Self::OtherVariant { .. }
            | Self::HasKubeProxy => "network.second",
            Self::Newer { .. } => "network.newer",
            Self::Windows(_) => "network.windows",
            Self::Unconfirmed(_) => "network.unconfirmed",
            Self::Customized { .. } => "network.changed-by-others",
            Self::NotReady { .. } => "network.not-ready",
            Self::Apply { source, .. } if source.is_conflict() => "network.changed-by-others",
            Self::Host(_)
            | Self::Connect(_)
            | Self::Api(_)
            | Self::Stored(_)
            | Self::Load(_)
            | Self::Apply { .. } => return self.inner_code(),
        })
    }

    fn help(&self) -> Option<String> {
        Some(match self {
            Self::Unknown { .. } => {
                let names: Vec<_> = CHOICES.iter().map(|choice| choice.name).collect();
                format!("give the path of a manifest, or one of: {}", names.join(", "))
            }
            Self::Download { url, digest, .. } => {
                let name = url.rsplit('/').next().unwrap_or_default();
                let check = digest.map(|digest| {
                    format!("echo {} | sha256sum --check\n", ShellWord::new(&format!("{digest}  {name}")))
                });
                format!(
                    "download it elsewhere, and apply the file:\ncurl --fail --location --remote-name {}\n{}kubewright network apply {}",
                    ShellWord::new(url),
                    check.unwrap_or_default(),
                    ShellWord::new(name)
                )
            }
            Self::Changed { .. } => {
                "nothing of it was applied; try another network or proxy, or give the path of a manifest that you trust".into()
            }
            Self::Rendered { .. } => "install other versions from the Helm chart: docs/guides/pod-networks.md".into(),
            Self::OfOthers { .. } => "change its version and its settings there".into(),
            Self::OtherVariant { .. } => "name the network without its variant; the plugin's own guide describes a migration".into(),
            Self::HasKubeProxy => "use the network cilium, or create the cluster with: kubewright init --network cilium-without-kube-proxy".into(),
            Self::Manifest { source, .. } => source.help(),
            Self::Windows(source) => source.help(),
            Self::Unconfirmed(source) => source.help.clone(),
            Self::UnknownKind { .. } => "apply the file with the CustomResourceDefinition first".into(),
            Self::NoBridgeFilter { prepare_command } => {
                format!("{prepare_command}; on RHEL 10 first: dnf install kernel-modules-extra-$(uname -r)")
            }
            Self::NoPodRange => "add podSubnet: 10.244.0.0/16 below networking, then run the second command on each control-plane node:\n\
                 kubectl --namespace kube-system edit configmap kubeadm-config\n\
                 kubeadm upgrade node"
                .into(),
            Self::Second { .. } => "keep it, or remove it with its own manifest first: kubectl delete -f FILE".into(),
            Self::Moved { owner: Some(owner), .. } => {
                format!("an operator manages it: change its version there, in the object of kind {owner}")
            }
            Self::Moved { present, .. } => {
                let (namespace, name) = present.split_once('/').unwrap_or(("default", present));
                format!("delete the old one first: kubectl --namespace {namespace} delete daemonset {name}")
            }
            Self::Customized { .. } => {
                "apply a newer manifest that has them: kubewright network apply FILE; to give them up, use --force".into()
            }
            Self::Newer { .. } => "to go back, name the version, as in flannel@v0.27.4, or give its manifest as a file".into(),
            Self::Configuration { path } => {
                let aside = format!("{}.disabled", path.display());
                format!(
                    "if nothing needs it, put it aside on each node that has it: mv {} {}",
                    ShellWord::of(path),
                    ShellWord::new(&aside)
                )
            }
            Self::Apply { source, .. } if source.is_conflict() => {
                "keep these changes by adding them to a manifest of your own, or overwrite them with --force".into()
            }
            Self::NotReady { .. } => "everything is applied; look again with: kubewright network status".into(),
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
            Self::Unknown { .. }
            | Self::Download { .. }
            | Self::Changed { .. }
            | Self::Rendered { .. }
            | Self::Manifest { .. }
            | Self::UnknownKind { .. }
            | Self::Windows(_)
            | Self::NoPodRange => ExitStatus::Validation,
            Self::NoBridgeFilter { .. } => ExitStatus::Preflight,
            Self::Second { .. }
            | Self::OfOthers { .. }
            | Self::OtherVariant { .. }
            | Self::HasKubeProxy
            | Self::Moved { .. }
            | Self::Newer { .. }
            | Self::Customized { .. }
            | Self::Unconfirmed(_)
            | Self::Configuration { .. } => ExitStatus::Unsafe,
            Self::NotReady { .. } => ExitStatus::Deadline,
            _ => self.inner().map_or(ExitStatus::General, Explain::exit_status),
        }
    }
}
