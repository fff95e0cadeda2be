//! What a file is to its node, who owns it, and who reads it.

use std::path::PathBuf;

use cluster::artifacts::certificates::CertificateSpec;
use cluster::artifacts::kubeconfig::Kubeconfig;
use cluster::artifacts::kubeconfig_files::KubeconfigSpec;
use cluster::artifacts::static_pod::Component;
use host::Secret;
use pki::{Certificate, PrivateKey, PublicKey};

use crate::observed::encryption::providers_by_resource;
use crate::observed::manifest::Manifest;

/// A file of a node, or a directory of such files. It need not exist.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeFile {
    pub path: PathBuf,
    pub role: FileRole,
    pub owner: FileOwner,
    /// Empty if nothing fails without the file today.
    pub readers: Vec<Reader>,
}

/// What a file is to its node. That decides where it may come from, and what it has to match.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileRole {
    Manifest(Component),
    AuthorityCertificate(&'static CertificateSpec),
    AuthorityKey(&'static CertificateSpec),
    /// A certificate that a CA has signed.
    Certificate(&'static CertificateSpec),
    /// The key of such a certificate.
    CertificateKey(&'static CertificateSpec),
    /// The key that signs the tokens of service accounts.
    SigningKey,
    /// The keys that verify these tokens.
    VerifyingKeys,
    EncryptionKeys,
    /// The keys of an unfinished rotation of CAs. They are true only for their moment.
    RotationState,
    Kubeconfig(&'static KubeconfigSpec),
    /// The kubelet's client certificate, with its key.
    KubeletCertificate,
    KubeletConfig,
    KubeletFlags,
    KubeletInstanceConfig,
    /// The kubelet's unit, its drop-ins, and the files in which an administrator sets flags.
    KubeletService,
    /// Settings of the container runtime or the kernel.
    MachineSettings,
    /// The copy of a certificate or key for an etcd that does not run as root.
    EtcdCopy,
    /// What a command records for later commands.
    Note,
    /// A symbolic link. Its content is its target.
    Link,
    /// A file that only its reader understands, such as an audit policy, or a directory with files of several roles.
    Other,
}

/// Whom a file belongs to. That decides where it is still of use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileOwner {
    /// The control plane needs the file on any host, so a restore brings it there.
    Cluster,
    /// The file describes this node. A repair brings it back, and a restore only if its role is [`FileRole::Other`].
    Node,
    /// Each machine gets the file by itself: from a package, `node prepare` or the kubelet.
    Machine,
    /// A command has written the file for itself, or for the next one.
    Command,
}

/// Who cannot work without a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reader {
    Kubelet,
    Component(Component),
    /// `kubectl`, and the commands of kubeadm and Kubewright.
    Administrator,
}

impl NodeFile {
    pub(super) fn new(path: impl Into<PathBuf>, role: FileRole, owner: FileOwner) -> Self {
        Self { path: path.into(), role, owner, readers: Vec::new() }
    }
}

impl FileRole {
    /// Whether a content can serve in this role.
    pub fn accepts(self, content: &[u8]) -> bool {
        let text = Secret::new(host::text::lossy(content));
        let document = || yaml::parse(text.expose()).map(|it| it.root.to_json()).unwrap_or_default();
        match self {
            Self::Manifest(component) => {
                Manifest::parse(text.expose(), component).is_some_and(|it| it.image().is_some())
            }
            Self::AuthorityCertificate(_) | Self::Certificate(_) => {
                Certificate::parse_all_pem(content).is_ok()
            }
            Self::AuthorityKey(_) | Self::CertificateKey(_) | Self::SigningKey => PrivateKey::is_in(content),
            Self::VerifyingKeys => PublicKey::parse_all_pem(content).is_ok(),
            Self::EncryptionKeys => providers_by_resource(content).is_ok(),
            Self::Kubeconfig(_) => {
                Kubeconfig::parse(text.expose()).is_ok_and(|it| it.current_cluster().is_some())
            }
            Self::KubeletCertificate => {
                Certificate::parse_all_pem(content).is_ok() && PrivateKey::is_in(content)
            }
            Self::KubeletConfig => document()["kind"] == "KubeletConfiguration",
            Self::RotationState
            | Self::KubeletFlags
            | Self::KubeletInstanceConfig
            | Self::KubeletService
            | Self::MachineSettings
            | Self::EtcdCopy
            | Self::Note
            | Self::Link
            | Self::Other => !content.is_empty(),
        }
    }

    /// Whether the file is a key or a certificate, has one in it, or may lead to one.
    pub fn is_key(self) -> bool {
        !matches!(
            self,
            Self::Manifest(_)
                | Self::KubeletConfig
                | Self::KubeletFlags
                | Self::KubeletInstanceConfig
                | Self::KubeletService
                | Self::MachineSettings
                | Self::Note
                | Self::Other
        )
    }
}
