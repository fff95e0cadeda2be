//! Builds all programs of a release.

use std::path::PathBuf;

use upstream::node_files::NodePrograms;

use super::ComponentsError;
use super::cache::Cache;
use super::estimate::Estimate;
use super::go::Go;
use super::image::Tools;
use super::pause;
use super::program::{
    AGNHOST, Build, CNI_PLUGINS, CONTAINERD, COREDNS, ETCD, FLANNEL, FLANNEL_PLUGIN, KUBERNETES, RUNC,
};
use super::release::Release;

/// The builds that a cluster needs, in build order.
const BUILDS: &[&Build] = &[&KUBERNETES, &AGNHOST, &ETCD, &CONTAINERD, &RUNC, &CNI_PLUGINS, &COREDNS];

/// The directory of each build. The programs in it have the names of the table.
#[derive(Debug)]
pub struct Programs {
    pub kubernetes: PathBuf,
    pub agnhost: PathBuf,
    pub etcd: PathBuf,
    pub containerd: PathBuf,
    pub runc: PathBuf,
    pub cni_plugins: PathBuf,
    pub coredns: PathBuf,
    pub pause: PathBuf,
    /// What the programs of Kubernetes need in their images, if they are not static.
    pub kubernetes_tools: Option<&'static Tools>,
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
            kubernetes_tools: None,
        })
    }
}

/// The directories of Flannel's programs, which are built only on request.
#[derive(Debug)]
pub struct FlannelPrograms {
    pub daemon: PathBuf,
    pub plugin: PathBuf,
}

impl FlannelPrograms {
    pub fn ensure(cache: &Cache, go: &Go, release: &Release) -> Result<Self, ComponentsError> {
        cache.reporter.ahead(go.estimate(cache, release, &[&FLANNEL, &FLANNEL_PLUGIN]));
        Ok(Self {
            daemon: go.ensure(cache, release, &FLANNEL)?,
            plugin: go.ensure(cache, release, &FLANNEL_PLUGIN)?,
        })
    }
}
