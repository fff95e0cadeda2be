//! Events, the only way in which an operation reports what happens.
//!
//! The binary renders events as text or JSON, and holds the wording of kubeadm's messages. A message that only
//! Kubewright prints arrives as a finished line.

pub mod etcd;
mod item;
pub mod network;
pub mod node;
pub mod upgrade;

use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

pub use cluster::api::WarningPrefix;
pub use cluster::kube::Wait;

use crate::context::finding::Finding;

pub use etcd::EtcdNotice;
pub use item::Item;
pub use network::NetworkNotice;
pub use node::NodeNotice;
pub use upgrade::UpgradeNotice;

/// Something that happened, or is about to.
#[derive(Clone, Debug, PartialEq)]
pub enum Event {
    Phase(PhaseEvent),
    /// A progress line, which kubeadm prints on standard output.
    Notice(Notice),
    /// One of several items has succeeded or failed.
    Item(Item),
    /// A problem that does not stop the operation.
    Warning(Warning),
    /// A preflight finding that does not stop the operation.
    Finding(Finding),
    /// The operation is still waiting for a component that does not respond.
    Waiting(Wait),
    /// A log message, with kubeadm's verbosity levels (`-v`).
    Detail {
        /// The lowest verbosity at which the message is shown.
        level: u8,
        message: String,
    },
}

/// Progress of phases and steps, for progress displays and JSON output.
#[derive(Clone, Debug, PartialEq)]
pub enum PhaseEvent {
    /// A step is entered.
    Started {
        /// Phase, as users select it.
        phase: &'static str,
        /// Stable name of the step.
        step: String,
    },
    /// A step is complete.
    Finished {
        /// Phase, as users select it.
        phase: &'static str,
        /// Stable name of the step.
        step: String,
        took: Duration,
    },
}

/// The messages that kubeadm prints on standard output, one variant each.
#[derive(Clone, Debug, PartialEq)]
pub enum Notice {
    /// `init` begins.
    KubernetesVersion(String),
    /// Preflight checks begin.
    PreflightChecks,
    /// Preflight checks for an additional control-plane node begin.
    PreflightControlPlane,
    /// Images would be pulled.
    WouldPullImages,
    /// Images are pulled.
    PullingImages,
    /// Output of a failed system verification.
    SystemVerification(String),
    /// Certificates are written to this directory.
    CertificatesDirectory(PathBuf),
    /// External etcd: this CA is not generated.
    ExternalEtcdAuthority(String),
    /// External etcd: this certificate is not generated.
    ExternalEtcdCertificate(String),
    /// An existing CA and its key are used.
    ExistingAuthority(String),
    /// An existing CA without a key is used.
    ExistingKeylessAuthority(String),
    /// An existing certificate is used.
    ExistingCertificate(String),
    /// An existing certificate is used, in a phase that generates all certificates.
    ExistingAmongAll(String),
    /// An earlier dry run has generated a certificate and its key.
    RehearsedCertificate(String),
    /// A certificate and its key are generated.
    GeneratingCertificate(String),
    /// Names in a serving certificate.
    ServingNames {
        /// `apiserver`, `etcd/server`, `etcd/peer`.
        name: String,
        dns_names: Vec<String>,
        addresses: Vec<IpAddr>,
    },
    /// The service account key pair is generated.
    GeneratingServiceAccountKeys,
    /// The existing service account key pair is used.
    ExistingServiceAccountKey,
    /// External CA mode: the user provides the service account keys.
    ExternalServiceAccountKeys,
    /// Kubeconfigs are written to this directory.
    KubeconfigDirectory(PathBuf),
    /// A kubeconfig is written.
    WritingKubeconfig(String),
    /// An existing kubeconfig is used.
    ExistingKubeconfig(PathBuf),
    /// External CA mode: the user provides the kubeconfig.
    ExternalKubeconfig(String),
    /// The etcd manifest is written here.
    EtcdManifest(PathBuf),
    /// A component would run as a non-root user.
    WouldRunRootless(&'static str),
    /// The etcd data directory would be created.
    WouldEnsureEtcdDirectory(String),
    /// Manifests are written to this directory.
    ManifestDirectory(PathBuf),
    /// A component's manifest is written.
    ComponentManifest(String),
    /// The kubelet's environment file is written.
    KubeletEnvironment(PathBuf),
    /// The kubelet's configuration is written.
    KubeletConfiguration(PathBuf),
    /// The kubelet is started.
    StartingKubelet,
    /// The kubelet would be stopped.
    WouldStopKubelet,
    /// The kubelet would be started.
    WouldStartKubelet,
    /// No service manager: the kubelet cannot be stopped.
    NoServiceManagerToStop,
    /// No service manager: the kubelet cannot be started.
    NoServiceManagerToStart,
    /// No kubelet service: it cannot be stopped.
    NoKubeletServiceToStop,
    /// No kubelet service: it cannot be started.
    NoKubeletServiceToStart,
    /// The kubelet service did not start, and the user has to start it.
    KubeletIsYours,
    /// The kubelet boots the control plane from here.
    WaitingForStaticPods(PathBuf),
    /// Waiting for the kubelet to become healthy.
    WaitingForKubelet {
        url: String,
        limit: Duration,
    },
    /// The kubelet's health endpoint is off.
    KubeletHealthOff,
    /// The kubelet is healthy.
    KubeletHealthy(Duration),
    /// The kubelet did not become healthy.
    KubeletUnhealthy(Duration),
    /// How to find out why the kubelet does not run.
    KubeletHelp,
    /// Waiting for the components to become healthy.
    WaitingForComponents(Duration),
    /// A component's health is checked.
    CheckingComponent {
        name: String,
        url: String,
    },
    /// A component is healthy.
    ComponentHealthy {
        name: String,
        after: Duration,
    },
    /// A component did not become healthy.
    ComponentUnhealthy {
        name: String,
        after: Duration,
    },
    /// How to find out why a component does not run.
    ControlPlaneHelp {
        cri_socket: String,
    },
    /// The certificates of other control-plane nodes are fetched.
    DownloadingCertificates,
    /// The certificates of other control-plane nodes are saved here.
    SavingCertificates(PathBuf),
    /// An additional control-plane node has all its certificates.
    CertificatesComplete(PathBuf),
    /// The kubeconfigs of an additional control-plane node are generated.
    GeneratingKubeconfigs,
    /// External etcd: the health check is skipped.
    ExternalEtcdUnchecked,
    /// External etcd: there is no member to join.
    ExternalEtcdJoined,
    /// etcd's health is checked before a member is added.
    CheckingEtcd,
    /// The new member has been announced to etcd.
    AnnouncedEtcdMember,
    /// Waiting for the member at this address to finish joining.
    WaitingForOtherEtcdMember(String),
    /// The manifest of the new etcd member is written.
    JoiningEtcdManifest,
    /// Waiting for the new etcd member to join.
    WaitingForEtcdMember(Duration),
    /// Dry run: etcd's health would be checked.
    WouldCheckEtcd,
    /// Dry run: the new etcd member's data directory would be created.
    WouldEnsureDirectoryOfJoiningEtcd(String),
    /// Dry-run: etcd would get a member at this URL.
    WouldAddEtcdMember(String),
    /// Dry run: the run would wait for the new etcd member.
    WouldWaitForEtcdMember,
    /// Dry-run: the joining node would be marked.
    WouldMarkControlPlane(String),
    /// The cluster configuration is stored.
    StoringConfiguration,
    /// The kubelet configuration is stored.
    StoringKubeletConfiguration,
    /// Certificates are not uploaded.
    SkippingUploadCerts,
    /// Certificates are stored.
    StoringCertificates,
    /// The key of the uploaded certificates.
    CertificateKey(host::Secret<String>),
    /// The node gets these labels.
    MarkingLabels {
        node: String,
        labels: Vec<String>,
    },
    /// The node gets these taints.
    MarkingTaints {
        node: String,
        taints: Vec<String>,
    },
    /// The tokens of this run.
    UsingTokens(Vec<host::Secret<String>>),
    /// Tokens, `cluster-info` and RBAC are set up.
    ConfiguringTokens,
    /// RBAC: what tokens, nodes and the API server may do.
    TokenGrant(&'static str),
    /// A patch was found or applied.
    Patched(String),
    /// `cluster-info` is created.
    CreatingClusterInfo,
    /// `kubelet.conf` is pointed to the rotating certificate.
    RepointingKubelet(PathBuf),
    /// An addon is applied.
    AppliedAddon(String),
    /// Manifests of an addon, printed instead of applied.
    AddonManifests(String),
    /// Waiting for the kubelet's TLS bootstrap.
    WaitingForTlsBootstrap,
    /// Dry run: the run would wait for the kubelet's TLS bootstrap.
    WouldWaitForTlsBootstrap,
    /// Configuration is read from the cluster.
    ReadingConfiguration {
        /// The phase that reads the configuration.
        phase: &'static str,
    },
    /// A hint on how to upload the configuration again.
    ReadingConfigurationHint {
        /// The phase that reads the configuration.
        phase: &'static str,
    },
    /// The configuration has been read from the cluster. Separates the output that follows.
    ConfigurationRead,
    /// The configuration cannot be read from the cluster; the default one is used.
    ConfigurationUnreadable {
        /// The phase that tried.
        phase: &'static str,
    },
    /// A CSR was created and is waiting for approval.
    WaitingForSigner {
        /// The name of the CertificateSigningRequest.
        request: String,
        /// The timeout for the approval.
        limit: Duration,
    },
    /// The kubelet is restarted to use its renewed certificate.
    RestartingKubelet,
    /// A component is restarted to use renewed certificates.
    RestartingComponent {
        name: &'static str,
        /// The names of the certificates.
        certificates: Vec<&'static str>,
    },
    /// A component is not restarted, and keeps using its old certificates.
    ComponentNotRestarted {
        name: &'static str,
        reason: String,
    },
    /// Dry-run: a file with its content.
    WouldWriteFile {
        path: PathBuf,
        content: String,
    },
    /// Dry-run: where to look at what was written.
    DryRunFiles {
        directory: PathBuf,
        /// The files include manifests.
        manifests: bool,
    },
    /// Dry-run: a call to the API server.
    WouldCallApi {
        /// `GET`, `CREATE`, `UPDATE`, `PATCH`, `DELETE`.
        verb: &'static str,
        /// Resource in plural form.
        resource: String,
        /// API group; empty for the core group.
        group: String,
        version: String,
        name: String,
        namespace: String,
        /// The object as YAML.
        object: Option<String>,
    },
    /// Dry run: the object that a call asked for does not exist. Holds the call's verb.
    RealObjectMissing(&'static str),
    /// Dry run: this stand-in object, as YAML, is used instead of a real one.
    StandInObject(String),
    /// Dry run: the run would wait for the kubelet to become healthy.
    WouldWaitForKubelet(String),
    /// `reset`: the kubelet is stopped.
    StoppingKubelet,
    /// `reset`: mounts below the kubelet's directory are unmounted.
    Unmounting(PathBuf),
    /// `reset`: the contents of these directories are deleted.
    DeletingDirectories(Vec<PathBuf>),
    /// `reset`: these files are deleted.
    DeletingFiles(Vec<PathBuf>),
    /// `reset`: the etcd data has been deleted.
    DeletedEtcdData(PathBuf),
    /// `reset`: no etcd configuration was found on this node.
    NoEtcdConfiguration,
    /// Dry run: what would be done, in kubeadm's wording.
    Would(String),
    /// A question; the answer follows on the same line.
    Question(String),
    /// `reset` keeps these files, which neither `init` nor `join` created.
    Kept(Vec<PathBuf>),
    /// The closing note on what `reset` does not clean up.
    ResetLeaves,
    /// A line of an operation that kubeadm does not have.
    Line(String),
    Upgrade(UpgradeNotice),
    Node(NodeNotice),
    Network(NetworkNotice),
    Etcd(EtcdNotice),
}

/// A problem that does not stop the operation. It goes to standard error, like kubeadm's log lines.
#[derive(Clone, Debug, PartialEq)]
pub struct Warning {
    /// The prefix that kubeadm prints before the message.
    pub prefix: WarningPrefix,
    pub message: String,
    /// The severity letter of kubeadm's log line.
    pub letter: char,
    /// The source location in kubeadm's log line.
    pub source: &'static str,
    /// The warning names work of this command that was not done, so the command does not end with status 0.
    pub is_unfinished: bool,
}

impl Warning {
    /// Creates a warning that kubeadm does not have.
    pub fn new(message: impl Into<String>) -> Self {
        Self {
            prefix: WarningPrefix::None,
            message: message.into(),
            letter: 'W',
            source: "kubewright:0",
            is_unfinished: false,
        }
    }

    /// Sets the source location, for a warning that kubeadm also prints.
    pub fn at(self, source: &'static str) -> Self {
        Self { source, ..self }
    }

    /// Marks the warning as one about work that the command has left undone.
    pub fn unfinished(self) -> Self {
        Self { is_unfinished: true, ..self }
    }

    /// Sets one of kubeadm's prefixes.
    pub fn prefixed(self, prefix: WarningPrefix) -> Self {
        Self { prefix, ..self }
    }

    /// Returns the message with its prefix, as kubeadm prints it.
    pub fn reference_text(&self) -> String {
        format!("{}{}", self.prefix, self.message)
    }
}

impl From<cluster::api::Warning> for Event {
    fn from(warning: cluster::api::Warning) -> Self {
        Self::Warning(Warning {
            letter: warning.letter(),
            source: warning.code.source(),
            prefix: warning.code.prefix(),
            message: warning.text,
            is_unfinished: false,
        })
    }
}

impl From<Warning> for Event {
    fn from(warning: Warning) -> Self {
        Self::Warning(warning)
    }
}

impl From<PhaseEvent> for Event {
    fn from(event: PhaseEvent) -> Self {
        Self::Phase(event)
    }
}

impl From<Notice> for Event {
    fn from(notice: Notice) -> Self {
        Self::Notice(notice)
    }
}

impl Event {
    /// Creates a warning that kubeadm does not have, without a prefix.
    pub fn warning(message: impl Into<String>) -> Self {
        Warning::new(message).into()
    }

    /// Like [`Self::warning`], for work that the command leaves undone. The command continues, but does not end with status 0.
    pub fn unfinished(message: impl Into<String>) -> Self {
        Warning::new(message).unfinished().into()
    }

    pub fn detail(level: u8, message: impl Into<String>) -> Self {
        Self::Detail { level, message: message.into() }
    }
}
