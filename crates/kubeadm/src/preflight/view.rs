//! The read-only inputs of preflight checks.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use cluster::api::proxies::ProxyEnvironment;
use cluster::api::version::KubernetesVersion;
use host::Observe;

use super::external_etcd::EtcdAnswer;
use super::kubelet_version::{self, KubeletVersionError};
use super::runtime::RuntimeAnswers;
use crate::CalledAs;
use crate::observed::etcd::status::ClusterStatus;

/// Everything that checks may inspect.
pub struct View<'a> {
    pub host: &'a dyn Observe,
    /// The responses of the container runtime.
    pub runtime: &'a RuntimeAnswers,
    /// The proxies this process would use.
    pub proxies: &'a ProxyEnvironment,
    /// The versions that the endpoints of an external etcd reported.
    pub external_etcd: &'a [EtcdAnswer],
    /// The status of the members of an external etcd.
    pub etcd_status: Option<&'a ClusterStatus>,
    /// What an unfinished run of this program left behind.
    pub exempt: &'a Exemptions,
    /// The program's name, which decides the wording of problems.
    pub called_as: CalledAs,
    kubelet: OnceLock<Result<KubernetesVersion, KubeletVersionError>>,
}

impl<'a> View<'a> {
    /// A view with only a host and the responses of its runtime.
    pub fn new(host: &'a dyn Observe, runtime: &'a RuntimeAnswers) -> Self {
        Self {
            host,
            runtime,
            proxies: const { &ProxyEnvironment::none() },
            external_etcd: &[],
            etcd_status: None,
            exempt: const { &Exemptions::none() },
            called_as: CalledAs::Kubeadm,
            kubelet: OnceLock::new(),
        }
    }

    /// The version of the installed kubelet, which is queried only once.
    pub fn kubelet_version(&self) -> Result<&KubernetesVersion, &KubeletVersionError> {
        self.kubelet.get_or_init(|| kubelet_version::observe(self.host)).as_ref()
    }
}

/// The paths and ports that an unfinished run is using. Checks ignore them when that run is resumed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Exemptions {
    /// The files that the run wrote, and the directories that it or its static Pods fill.
    pub paths: BTreeSet<PathBuf>,
    /// The ports of the components that the run started.
    pub ports: BTreeSet<u16>,
}

impl Exemptions {
    /// No exemptions.
    pub const fn none() -> Self {
        Self { paths: BTreeSet::new(), ports: BTreeSet::new() }
    }

    pub(super) fn has_path(&self, path: &str) -> bool {
        self.paths.contains(Path::new(path))
    }
}
