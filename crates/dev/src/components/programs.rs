//! Builds all programs of a release.

use std::path::PathBuf;

use upstream::node_files::NodePrograms;

use super::ComponentsError;
use super::cache::Cache;
use super::estimate::Estimate;
use super::go::Go;
use super::program::{
    AGNHOST, Build, CNI_PLUGINS, CONTAINERD, COREDNS, ETCD, FLANNEL, FLANNEL_PLUGIN, FORMER_FLANNEL,
    KUBERNETES, RUNC,
};
use super::release::Release;
use super::{packaged, pause};

/// The builds that a cluster needs, in build order.
const BUILDS: &[&Build] = &[&KUBERNETES, &AGNHOST, &ETCD, &CONTAINERD, &RUNC, &CNI_PLUGINS, &COREDNS];

/// The directory of each build. The programs in it have the names of the table.
#[derive(Debug)]
pub(super) struct Programs {
    pub kubernetes: PathBuf,
    pub agnhost: PathBuf,
    pub etcd: PathBuf,
    pub containerd: PathBuf,
    pub runc: PathBuf,
    pub cni_plugins: PathBuf,
    pub coredns: PathBuf,
    pub pause: PathBuf,
    /// Whether the programs of Kubernetes need the system's loader in their images.
    pub need_loader: bool,
}

impl Programs {
    /// The directories of the programs that nodes have.
    pub fn of_nodes(&self) -> NodePrograms {
        NodePrograms {
            kubernetes: self.kubernetes.clone(),
            containerd: self.containerd.clone(),
            runc: self.runc.clone(),
            etcd: self.etcd.clone(),
            cni_plugins: self.cni_plugins.clone(),
        }
    }

    /// Estimates the time for the builds that are not cached.
    pub fn estimate(cache: &Cache, go: &Go, release: &Release) -> Estimate {
        go.estimate(cache, release, BUILDS)
    }

    pub fn ensure(cache: &Cache, go: &Go, release: &Release) -> Result<Self, ComponentsError> {
        let ensure = |build| go.ensure(cache, release, build);
        Ok(Self {
            kubernetes: ensure(&KUBERNETES)?,
            agnhost: ensure(&AGNHOST)?,
            etcd: ensure(&ETCD)?,
            containerd: ensure(&CONTAINERD)?,
            runc: ensure(&RUNC)?,
            cni_plugins: ensure(&CNI_PLUGINS)?,
            coredns: ensure(&COREDNS)?,
            pause: pause::ensure(cache, go, release)?,
            need_loader: false,
        })
    }

    /// These programs, with Kubernetes, etcd and pause of another release. Kubernetes is compiled only if no package can be had.
    pub fn with_release(self, cache: &Cache, go: &Go, release: &Release) -> Result<Self, ComponentsError> {
        let is_packaged = packaged::are_available(go);
        let kubernetes = if is_packaged {
            packaged::ensure(cache, release)?
        } else {
            go.ensure(cache, release, &KUBERNETES)?
        };
        let (etcd, pause) = (go.ensure(cache, release, &ETCD)?, pause::ensure(cache, go, release)?);
        Ok(Self { kubernetes, etcd, pause, need_loader: is_packaged, ..self })
    }
}

/// A release of Flannel that can be compiled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FlannelRelease {
    /// The release that new clusters get.
    Current,
    /// The release that clusters of Kubewright 0.3.0 run.
    Former,
}

impl FlannelRelease {
    /// All releases, beginning with the default.
    pub const ALL: [Self; 2] = [Self::Current, Self::Former];

    /// Flannel's version, with its `v`.
    pub fn version(self) -> &'static str {
        self.build().version
    }

    pub(super) fn build(self) -> &'static Build {
        match self {
            Self::Current => &FLANNEL,
            Self::Former => &FORMER_FLANNEL,
        }
    }
}

/// The directories of Flannel's programs, which are built only on request.
#[derive(Debug)]
pub(super) struct FlannelPrograms {
    pub daemon: PathBuf,
    pub plugin: PathBuf,
}

impl FlannelPrograms {
    pub fn ensure(
        cache: &Cache,
        go: &Go,
        release: &Release,
        daemon: &Build,
    ) -> Result<Self, ComponentsError> {
        cache.reporter.ahead(go.estimate(cache, release, &[daemon, &FLANNEL_PLUGIN]));
        Ok(Self {
            daemon: go.ensure(cache, release, daemon)?,
            plugin: go.ensure(cache, release, &FLANNEL_PLUGIN)?,
        })
    }
}
