//! Compiles any published version of Kubernetes or etcd, also one of which nothing is known yet, to find out about it.

use std::path::{Path, PathBuf, absolute};

use dev::components::cache::Cache;
use dev::components::go::{Go, Module};
use dev::components::program::{Build, ETCD, KUBERNETES, OWN, Purpose};
use dev::components::release::Release;
use dev::components::{ComponentsError, ensure_host_packages, files, news};
use dev::progress::Progress;

use super::oldest_upgrade::FORMER;

/// A project whose releases are examined.
#[derive(Clone, Copy, Debug)]
pub enum Project {
    /// kubeadm, and the components.
    Kubernetes,
    /// The server, and its tools.
    Etcd,
}

/// The programs of one version of a [`Project`].
#[derive(Debug)]
pub struct Compiled {
    /// The directory of the project's own programs.
    pub programs: PathBuf,
    /// The caller's program, which is linked with the same source text.
    pub own: PathBuf,
}

impl Project {
    fn build(self) -> Build {
        match self {
            Self::Kubernetes => KUBERNETES,
            Self::Etcd => ETCD,
        }
    }

    /// The source text of a version such as `v1.37.3`.
    pub fn download(self, version: &str) -> Result<Module, ComponentsError> {
        let (go, module) = (Go::locate()?, self.build().module());
        go.require_published(module, version)?;
        go.download(module, version)
    }

    /// Compiles a version, and a program of the caller from the names and texts of its Go files.
    pub fn compile(
        self,
        cache: &Path,
        version: &str,
        own_files: &'static [(&'static str, &'static str)],
        progress: &mut dyn Progress,
    ) -> Result<Compiled, ComponentsError> {
        let (go, root) = (Go::locate()?, absolute(cache).map_err(files::at("find", cache))?);
        ensure_host_packages(progress)?;
        // Each build takes only the version of its own project from a release.
        let number = || version.trim_start_matches('v').to_owned().into();
        let release = Release { kubernetes: number(), etcd: number(), ..FORMER };
        let build = self.build();
        let own =
            Build { name: "own", programs: &[OWN], purpose: Purpose::Own(own_files), seconds: 20, ..build };
        news::follow(progress, |reporter| {
            let cache = Cache::new(&root, reporter);
            cache.reporter.ahead(go.estimate(&cache, &release, &[&build, &own]));
            let programs = go.ensure(&cache, &release, &build)?;
            Ok(Compiled { programs, own: go.ensure(&cache, &release, &own)?.join(OWN.name) })
        })
    }
}
