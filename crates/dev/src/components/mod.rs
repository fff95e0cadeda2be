//! The real components that machines run: Kubernetes, etcd, containerd and the rest, the Debian tree that
//! they are installed in, and their images.
//!
//! All are compiled on this host from published source, or come from Debian; no container registry is used.
//! They are cached outside the repository, so only the first run takes minutes. Machines and clusters are in
//! other modules. The public modules let the crate `lab` put further components into the same cache.

pub mod cache;
mod collector;
mod compilation;
mod estimate;
pub mod files;
pub mod go;
mod go_mod;
mod host_packages;
mod image;
#[cfg_attr(not(target_os = "linux"), path = "no_kernel.rs")]
mod kernel;
pub mod news;
mod node_layer;
pub mod pause;
pub mod program;
pub mod programs;
pub mod release;
pub mod rootfs;
#[cfg(test)]
mod test_directory;
mod tree_archive;
pub mod workspace;

use std::panic::resume_unwind;
use std::path::{Path, PathBuf, absolute};
use std::process::Command;
use std::thread;

use cache::Cache;
pub use files::FileError;
use go::Go;
pub use go::{GoError, Module, Unpublished, WrongVersion};
pub use host_packages::{
    HostPackagesError, Package, ensure_host_packages, ensure_packages, require_tree_builder,
};
use host_packages::{ensure_for_machines, ensure_tree_builder};
pub use image::conformance::TestImages;
use image::conformance::{self, Compiled};
pub use image::{Image, OtherImages, Tools};
pub use node_layer::{ContainerdConfigError, ContainerdSettings, OomScores, render_containerd_config};
use program::{AGNHOST, Build, CONFORMANCE, FLANNEL, KUBERNETES, TEST_PROGRAMS};
use programs::{FlannelPrograms, Programs};
use release::Release;
pub use release::UnknownRelease;
pub use rootfs::Debian;
pub use tree_archive::{TAR_OPTIONS, tree_archive_name};
use upstream::node_files::NodePrograms;
pub use workspace::CommandError;

use crate::progress::Progress;

/// The components of one Kubernetes release. The files must not be changed, because other runs share them.
#[derive(Clone, Debug)]
pub struct ComponentSet {
    /// The release: `v1.37.0`.
    pub version: String,
    /// A Debian tree without anything of Kubernetes: the lowest directory of a machine's overlay.
    pub rootfs: PathBuf,
    /// The files that make a machine a node of this release, except kubeadm: the next directory of the overlay.
    pub node_layer: PathBuf,
    /// What `kubeadm init` installs, and `agnhost` for tests.
    pub images: Vec<Image>,
    pub kubeadm_reference: PathBuf,
    pub kubelet: PathBuf,
    pub kubectl: PathBuf,
    /// Does not exist if the components were downloaded, because the program is then only in its image.
    pub kube_apiserver: PathBuf,
    /// Like `kube_apiserver`, this does not exist if the components were downloaded.
    pub etcd: PathBuf,
    pub containerd: PathBuf,
    pub runc: PathBuf,
}

/// A failure to provide components.
#[derive(Debug, thiserror::Error)]
pub enum ComponentsError {
    /// There is no such release in the table.
    #[error(transparent)]
    UnknownRelease(#[from] UnknownRelease),
    /// The version is not published.
    #[error(transparent)]
    Unpublished(#[from] Unpublished),
    /// This host lacks packages.
    #[error(transparent)]
    HostPackages(#[from] HostPackagesError),
    /// Go can't be used.
    #[error(transparent)]
    Go(#[from] GoError),
    /// A build command failed.
    #[error(transparent)]
    Command(#[from] CommandError),
    /// A file operation failed.
    #[error(transparent)]
    File(#[from] FileError),
    /// A compiled program has the wrong version.
    #[error(transparent)]
    WrongVersion(#[from] WrongVersion),
    /// The images aren't those of the release.
    #[error(transparent)]
    OtherImages(#[from] OtherImages),
    /// Containerd can't be configured.
    #[error(transparent)]
    ContainerdConfig(#[from] ContainerdConfigError),
    /// An archive has no tree, or the tree of another version or processor.
    #[error("{} is not the machine tree for this version of Kubewright and this architecture", archive.display())]
    OtherTree {
        /// The archive.
        archive: PathBuf,
    },
    /// A cache entry has been modified.
    #[error("{} has changed since it was made; delete it, and run the same command again", entry.display())]
    Changed {
        /// The directory of the entry.
        entry: PathBuf,
    },
}

/// Returns the components of a Kubernetes release such as `v1.37.0`, and builds those that are not cached.
///
/// `progress` receives what is being built, how far it is, and how long it took. Concurrent runs, and runs
/// after a killed one, are safe.
pub fn ensure(
    cache: &Path,
    version: &str,
    progress: &mut dyn Progress,
) -> Result<ComponentSet, ComponentsError> {
    let (release, go, root) = begin(cache, version, &KUBERNETES, progress)?;
    news::follow(progress, |reporter| make(&Cache::new(&root, reporter), &go, &release, Debian::USUAL))
}

/// Finds the release, Go and the cache, and checks that the build's source is published before any work starts.
pub fn begin(
    cache: &Path,
    version: &str,
    build: &Build,
    progress: &mut dyn Progress,
) -> Result<(Release, Go, PathBuf), ComponentsError> {
    let release = Release::find(version)?;
    let go = Go::locate()?;
    let root = absolute(cache).map_err(files::at("find", cache))?;
    if !go.entry(&release, build).below(&root).exists() {
        go.require_published(build.module(), &release.expand(build.version))?;
    }
    ensure_host_packages(progress)?;
    Ok((release, go, root))
}

/// Whether the programs of a release have been compiled before.
pub fn are_there(cache: &Path, version: &str) -> bool {
    let (Ok(release), Ok(go), Ok(root)) = (Release::find(version), Go::locate(), absolute(cache)) else {
        return false;
    };
    news::follow(&mut |_: &str| (), |reporter| {
        Programs::estimate(&Cache::new(&root, reporter), &go, &release).0.is_empty()
    })
}

/// Builds the components of a release on a Debian tree.
pub fn make(
    cache: &Cache,
    go: &Go,
    release: &Release,
    debian: Debian,
) -> Result<ComponentSet, ComponentsError> {
    cache.reporter.ahead(Programs::estimate(cache, go, release));
    // Build both in parallel: the Debian tree is bound by network and disk, and the programs by the processors.
    let (rootfs, programs) = thread::scope(|scope| {
        let rootfs = scope.spawn(|| {
            let failed = |_: &ComponentsError| {
                cache.reporter.tell("rootfs: failed; the reason follows once the programs are there".into());
            };
            rootfs::ensure(cache, debian).inspect_err(failed)
        });
        let programs = Programs::ensure(cache, go, release);
        (rootfs.join().unwrap_or_else(|panic| resume_unwind(panic)), programs)
    });
    assemble(cache, go, release, rootfs?, &programs?)
}

/// Puts programs into images and a node layer.
pub fn assemble(
    cache: &Cache,
    go: &Go,
    release: &Release,
    rootfs: PathBuf,
    programs: &Programs,
) -> Result<ComponentSet, ComponentsError> {
    let images = image::ensure(cache, release, &go.architecture, programs, &rootfs)?;
    let node_layer = node_layer::ensure(cache, release, programs)?;
    Ok(ComponentSet::new(release.tag(), (rootfs, node_layer), images, &programs.of_nodes()))
}

/// One buildable release of each minor version, the newest first. Candidates are left out.
pub fn releases() -> impl Iterator<Item = String> {
    Release::all().filter(|release| !release.is_candidate()).map(|release| release.tag())
}

/// The newest published patch release of a minor version such as `v1.37`.
pub fn newest_patch(minor: &str) -> Result<String, ComponentsError> {
    Ok(Go::locate()?.resolve(KUBERNETES.module(), minor)?)
}

/// The images that are made for nodes of a release.
pub fn images_of_nodes(version: &str) -> Result<Vec<String>, ComponentsError> {
    Ok(image::of_kubeadm(&Release::find(version)?))
}

/// Returns the images of the Pod network Flannel, which clusters get only on request. `version` is the Kubernetes version.
pub fn ensure_flannel(
    cache: &Path,
    version: &str,
    progress: &mut dyn Progress,
) -> Result<Vec<Image>, ComponentsError> {
    let (release, go, root) = begin(cache, version, &FLANNEL, progress)?;
    news::follow(progress, |reporter| {
        let cache = Cache::new(&root, reporter);
        let programs = FlannelPrograms::ensure(&cache, &go, &release)?;
        let rootfs = rootfs::ensure(&cache, Debian::USUAL)?;
        image::ensure_flannel(&cache, &go.architecture, &programs, &rootfs)
    })
}

/// Upstream's own tests of a release.
#[derive(Clone, Debug)]
pub struct ConformanceTests {
    /// The directory of `e2e.test` and `e2e_node.test`.
    pub programs: PathBuf,
    /// The images that the tests run in Pods.
    pub images: TestImages,
}

/// Returns the conformance tests of a release, which are not needed to run a cluster.
pub fn ensure_conformance(
    cache: &Path,
    version: &str,
    progress: &mut dyn Progress,
) -> Result<ConformanceTests, ComponentsError> {
    let (release, go, root) = begin(cache, version, &CONFORMANCE, progress)?;
    news::follow(progress, |reporter| {
        let cache = Cache::new(&root, reporter);
        let builds = [&CONFORMANCE, &AGNHOST, &TEST_PROGRAMS];
        cache.reporter.ahead(go.estimate(&cache, &release, &builds));
        let programs = go.ensure(&cache, &release, &CONFORMANCE)?;
        let compiled = Compiled {
            agnhost: go.ensure(&cache, &release, &AGNHOST)?,
            others: go.ensure(&cache, &release, &TEST_PROGRAMS)?,
        };
        let rootfs = rootfs::ensure(&cache, conformance::DEBIAN)?;
        let version = release.tag();
        let source = || Ok(go.download(KUBERNETES.module(), &version)?.directory);
        let named = (version.as_str(), go.architecture.as_str());
        let images = conformance::ensure(&cache, named, &programs, &compiled, &rootfs, source)?;
        Ok(ConformanceTests { programs, images })
    })
}

/// Returns the node layer for prebuilt programs.
pub fn ensure_node_layer(
    cache: &Path,
    name: &str,
    programs: &NodePrograms,
    sandbox_image: &str,
    progress: &mut dyn Progress,
) -> Result<PathBuf, ComponentsError> {
    let root = absolute(cache).map_err(files::at("find", cache))?;
    news::follow(progress, |reporter| {
        node_layer::ensure_published(&Cache::new(&root, reporter), name, programs, sandbox_image)
    })
}

/// Combines prebuilt parts into a set: a node layer, images and programs.
pub fn join(
    cache: &Path,
    (version, node_layer, images): (&str, PathBuf, Vec<Image>),
    programs: &NodePrograms,
    progress: &mut dyn Progress,
) -> Result<ComponentSet, ComponentsError> {
    let rootfs = ensure_debian(cache, Debian::USUAL, progress)?;
    Ok(ComponentSet::new(version.to_owned(), (rootfs, node_layer), images, programs))
}

/// Returns the tree of a release of Debian, without anything of Kubernetes.
pub fn ensure_debian(
    cache: &Path,
    debian: Debian,
    progress: &mut dyn Progress,
) -> Result<PathBuf, ComponentsError> {
    ensure_for_machines(progress)?;
    if !has_debian(cache, debian) {
        ensure_tree_builder(progress)?;
    }
    let root = absolute(cache).map_err(files::at("find", cache))?;
    news::follow(progress, |reporter| rootfs::ensure(&Cache::new(&root, reporter), debian))
}

/// Whether the cache has the tree of a release of Debian.
pub fn has_debian(cache: &Path, debian: Debian) -> bool {
    rootfs::entry(debian).below(cache).exists()
}

/// Puts the usual tree into the cache from the archive of a release, so that this host need not build it.
pub fn unpack_tree(cache: &Path, archive: &Path, progress: &mut dyn Progress) -> Result<(), ComponentsError> {
    ensure_for_machines(progress)?;
    let root = absolute(cache).map_err(files::at("find", cache))?;
    news::follow(progress, |reporter| tree_archive::unpack(&Cache::new(&root, reporter), archive)).map(drop)
}

impl ComponentSet {
    fn new(
        version: String,
        (rootfs, node_layer): (PathBuf, PathBuf),
        images: Vec<Image>,
        programs: &NodePrograms,
    ) -> Self {
        Self {
            version,
            rootfs,
            node_layer,
            images,
            kubeadm_reference: programs.kubernetes.join("kubeadm"),
            kubelet: programs.kubernetes.join("kubelet"),
            kubectl: programs.kubernetes.join("kubectl"),
            kube_apiserver: programs.kubernetes.join("kube-apiserver"),
            etcd: programs.etcd.join("etcd"),
            containerd: programs.containerd.join("containerd"),
            runc: programs.runc.join("runc"),
        }
    }

    /// Renders containerd's whole configuration for a test machine.
    pub fn containerd_config(&self, settings: &ContainerdSettings) -> Result<String, ComponentsError> {
        let defaults = workspace::answer(Command::new(&self.containerd).args(["config", "default"]))?;
        Ok(render_containerd_config(&defaults, settings)?)
    }
}

#[cfg(test)]
mod tests;
