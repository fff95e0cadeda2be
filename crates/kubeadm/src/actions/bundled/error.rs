//! The errors of preparing a machine and of using a bundle.

use std::path::{Path, PathBuf};

use bundle::BundleError;
use cluster::kube::FetchError;
use host::diagnostic::{ExitStatus, Fault};
use host::{Code, Explain, HostError};
use thiserror::Error;

use crate::actions::node::containerd::Unfit;
use crate::actions::packages::refresh::RefreshError;

/// This file marks a worker that was set up without kubeadm, and that leaves its cluster with another command.
pub const OF_HARD_WAY: &str = "/var/lib/kubelet/kubeconfig";

/// Why a machine could not be prepared or unprepared.
#[derive(Debug, Error)]
pub enum PrepareError {
    #[error(transparent)]
    Host(#[from] HostError),
    #[error("{path} cannot be used")]
    Bundle { path: PathBuf, source: BundleError },
    #[error("there is no file {path}")]
    NoBundle { path: PathBuf },
    #[error("{path} has the digest {found}, not {wanted}")]
    OtherBundle {
        path: PathBuf,
        found: String,
        /// The pinned digest.
        wanted: String,
    },
    #[error("{path} is for {wanted}, but this machine is {found}")]
    Architecture {
        path: PathBuf,
        /// The bundle's architecture.
        wanted: String,
        /// The machine's architecture.
        found: &'static str,
    },
    #[error("{path} is for Linux, but this machine runs Windows")]
    ForLinux { path: PathBuf },
    #[error("{path} is for Windows, but this machine runs Linux")]
    ForWindows { path: PathBuf },
    #[error("{path} contains Kubernetes {found}, but this cluster runs {wanted}")]
    OtherRelease {
        path: PathBuf,
        found: String,
        /// The cluster's Kubernetes version.
        wanted: String,
    },
    #[error("cannot import {archive}")]
    Import { archive: String, source: HostError },
    #[error("the container runtime does not respond")]
    Runtime(#[from] cri::Error),
    /// The directory for programs is not in the search path.
    #[error("programs are not looked for in {directory}")]
    NotSearched { directory: PathBuf },
    #[error("{distribution} has no package manager that Kubewright knows")]
    NoPackageManager { distribution: String },
    #[error("{version:?} is not a version of Kubernetes packages")]
    PackageVersion { version: String },
    #[error("there is no key {path}, with which packages are verified")]
    NoKey { path: PathBuf },
    #[error("cannot get the key with which packages are verified")]
    Key(#[from] FetchError),
    #[error(transparent)]
    Repository(#[from] RefreshError),
    #[error("the packages could not be installed")]
    Packages(#[source] HostError),
    #[error("apt cannot read its sources: {said}")]
    Sources { said: String },
    /// The file given with `--registries` is invalid.
    #[error("{path} cannot be used")]
    Registries { path: PathBuf, faults: Vec<Fault> },
    #[error("this machine has no iptables-legacy")]
    NoLegacyIptables,
    #[error("this machine has no network adapter {name}")]
    NoInterface {
        name: String,
        /// The machine's adapters.
        names: Vec<String>,
    },
    #[error("{range:?} is not a range of addresses")]
    ServiceRange { range: String },
    #[error("this machine does not use systemd")]
    NoSystemd,
    #[error("{path} cannot be changed: {reason}")]
    RuntimeConfig { path: PathBuf, reason: Unfit },
    #[error("cannot read {path}, which records the original state of this machine")]
    Earlier { path: PathBuf, source: serde_json::Error },
    #[error("this machine is a node of a cluster: {path} exists")]
    StillNode {
        /// The file that shows that the machine is a node.
        path: PathBuf,
    },
    /// Programs of a node would be replaced while Pods run there.
    #[error("this machine is a node of a cluster, and is running {path}")]
    InUse {
        /// One of the programs that would be replaced.
        path: PathBuf,
    },
}

impl Explain for PrepareError {
    fn inner(&self) -> Option<&dyn Explain> {
        Some(match self {
            Self::Host(e) | Self::Import { source: e, .. } => e,
            Self::Runtime(e) => e,
            Self::Repository(e) => e,
            _ => return None,
        })
    }

    fn code(&self) -> Code {
        match self {
            Self::NotSearched { .. } => Code("prepare.not-searched"),
            Self::NoPackageManager { .. } => Code("prepare.no-package-manager"),
            Self::PackageVersion { .. } => Code("prepare.package-version"),
            Self::NoKey { .. } | Self::Key(_) => Code("prepare.package-key"),
            Self::Sources { .. } | Self::Packages(_) => Code("prepare.packages"),
            Self::Registries { .. } => Code("prepare.registries"),
            Self::NoLegacyIptables => Code("prepare.no-legacy-iptables"),
            Self::NoInterface { .. } | Self::ServiceRange { .. } => Code("prepare.route"),
            Self::NoSystemd => Code("prepare.no-systemd"),
            Self::RuntimeConfig { .. } => Code("node.runtime-config"),
            Self::Earlier { .. } => Code("prepare.earlier"),
            Self::StillNode { .. } => Code("prepare.still-node"),
            Self::InUse { .. } => Code("prepare.in-use"),
            Self::Bundle { .. }
            | Self::NoBundle { .. }
            | Self::OtherBundle { .. }
            | Self::Architecture { .. }
            | Self::ForLinux { .. }
            | Self::ForWindows { .. }
            | Self::OtherRelease { .. } => Code("bundle.unusable"),
            Self::Host(_) | Self::Import { .. } | Self::Runtime(_) | Self::Repository(_) => self.inner_code(),
        }
    }

    fn help(&self) -> Option<String> {
        Some(match self {
            Self::Bundle { source: BundleError::Damaged { .. }, .. } => {
                "nothing was changed; download the bundle again, and compare its digest with the one that `bundle create` printed".into()
            }
            Self::Bundle { source: BundleError::Changed { .. }, .. } => {
                "no bundle was created; run the same command again, and if the file changes again, check who writes there, and the disk".into()
            }
            Self::Bundle { .. } | Self::NoBundle { .. } => {
                "nothing was changed; create one: kubewright bundle create. If no bundle is named, the programs are downloaded".into()
            }
            Self::OtherBundle { .. } => "nothing was changed; use the right bundle, or correct --digest".into(),
            Self::Architecture { .. } => "nothing was changed; create a bundle on a machine with the same architecture".into(),
            Self::ForLinux { .. } => "nothing was changed; create a bundle for Windows: kubewright bundle create --os windows".into(),
            Self::ForWindows { .. } => "nothing was changed; create a bundle for Linux: kubewright bundle create".into(),
            Self::OtherRelease { wanted, .. } => {
                format!("nothing was changed; create a bundle of that version: kubewright bundle create --kubernetes-version {wanted}")
            }
            Self::NotSearched { directory } => format!(
                "nothing was changed; add {} to PATH, for sudo also to secure_path, or choose another directory with --bin-dir",
                directory.display()
            ),
            Self::NoPackageManager { .. } => {
                "install the programs from a bundle: kubewright node prepare --bundle FILE".into()
            }
            Self::NoInterface { names, .. } => format!("choose one of them: --route {}", names.join(", ")),
            Self::ServiceRange { .. } => "give the range of the cluster's Services: --service-cidr 10.96.0.0/12".into(),
            Self::PackageVersion { .. } => "name a minor version such as v1.37, or a patch release such as v1.37.2".into(),
            Self::NoKey { .. } | Self::Key(_) => {
                "nothing was changed; download the key yourself, and name it: --repository-key FILE".into()
            }
            Self::Packages(_) => {
                "fix the cause, and run the command again; what was done stays, and `kubewright node unprepare` undoes it. RHEL \
                 and its relatives need Docker's repository for containerd"
                    .into()
            }
            Self::Registries { .. } => "nothing was changed; kubewright node prepare --help shows an example".into(),
            Self::NoLegacyIptables => {
                "install the package iptables; if it has only the nft variant, as on RHEL, Kubernetes works with that one".into()
            }
            Self::NoSystemd => "install a runtime and a kubelet by hand; `kubewright init` works with OpenRC as well".into(),
            Self::Earlier { path, .. } => format!("delete {}; the changes that it records then stay in place", path.display()),
            Self::StillNode { path } if path == Path::new(OF_HARD_WAY) => {
                "remove it from its cluster first: kubewright hard-way worker remove".into()
            }
            Self::StillNode { .. } => "remove it from its cluster first: kubewright reset".into(),
            Self::InUse { .. } => {
                "nothing was changed; to upgrade the node: kubewright upgrade node --drain --bundle FILE. For containerd alone: kubewright node runtime upgrade".into()
            }
            Self::RuntimeConfig { reason: Unfit::Registries(_), .. } => {
                "nothing was changed; move this to the file for --registries, and run the command again".into()
            }
            Self::RuntimeConfig { reason: Unfit::Effect { help, .. }, .. } => format!("the file is as it was; {help}"),
            Self::RuntimeConfig { reason: Unfit::Version(_), .. } => {
                "nothing was changed; make `version = 2` its first line, and give plugins their full names, such as \
                 \"io.containerd.grpc.v1.cri\" for cri. containerd 2 prints a converted file: containerd config migrate"
                    .into()
            }
            Self::Sources { .. } => "its lists are as they were; correct them until this works: apt-get indextargets".into(),
            Self::RuntimeConfig { .. } => "nothing was changed; fix the file, and run the command again".into(),
            _ => self.inner()?.help()?,
        })
    }

    fn faults(&self) -> Vec<Fault> {
        match self {
            Self::Registries { faults, .. } => faults.clone(),
            _ => self.inner().map(Explain::faults).unwrap_or_default(),
        }
    }

    fn exit_status(&self) -> ExitStatus {
        match self {
            Self::Bundle { .. } | Self::OtherBundle { .. } => ExitStatus::Trust,
            Self::NoBundle { .. }
            | Self::NotSearched { .. }
            | Self::PackageVersion { .. }
            | Self::NoKey { .. }
            | Self::Registries { .. } => ExitStatus::Validation,
            Self::StillNode { .. } | Self::InUse { .. } => ExitStatus::Unsafe,
            _ => self.inner().map_or(ExitStatus::General, Explain::exit_status),
        }
    }
}
