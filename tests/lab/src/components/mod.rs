//! The components that only tests use. They are in the same cache as those of `kubewright dev`.

mod disk;
mod emulator;
mod kubeadm;
mod oldest_upgrade;
mod trees;
mod unlisted;
mod windows;

use std::env;
use std::path::{Path, PathBuf};

use dev::components::cache::Cache;
use dev::components::program::KUBERNETES;
use dev::components::release::Release;
use dev::components::{ComponentSet, ComponentsError, begin, make, news};
use dev::progress::Progress;
pub use disk::{DiskImage, VIRTUAL, VIRTUAL_ARM64, ensure_disk};
use emulator::ensure_emulator;
pub use kubeadm::{ensure_kubeadm_cluster_tests, ensure_kubeadm_command_tests, ensure_reference};
pub use oldest_upgrade::ensure_oldest_upgrade;
pub use trees::{WITH_OPENRC, ensure_debian_for, pack_tree};
pub use unlisted::{Compiled as CompiledModule, Project};
pub use windows::{WindowsBuild, ensure_for_windows};

use crate::vm::Processor;

/// The cache in which `kubewright` looks for compiled components, as its manual says.
pub fn default_cache_dir() -> PathBuf {
    let variable = |name| env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from);
    variable("KUBEWRIGHT_CACHE")
        .or_else(|| Some(variable("XDG_CACHE_HOME")?.join("kubewright")))
        .or_else(|| Some(variable("HOME")?.join(".cache/kubewright")))
        .unwrap_or_else(|| "/var/cache/kubewright".into())
}

/// The release candidate of the next minor version, if one is known.
pub fn candidate() -> Option<String> {
    Release::all().find(Release::is_candidate).map(|release| release.tag())
}

/// Like [`dev::components::ensure`], but for virtual machines with an arm64 processor.
pub fn ensure_arm64(
    cache: &Path,
    version: &str,
    progress: &mut dyn Progress,
) -> Result<ComponentSet, ComponentsError> {
    let (release, mut go, root) = begin(cache, version, &KUBERNETES, progress)?;
    ensure_emulator(Processor::Arm64, progress)?;
    // The tree has the C libraries that programs need.
    let tree = ensure_debian_for(cache, VIRTUAL_ARM64, Processor::Arm64, progress)?;
    go.c_libraries = Some(format!("-L{}", tree.join("usr/lib/aarch64-linux-gnu").display()));
    (go.architecture, go.c_compiler) = (Processor::Arm64.name().into(), "aarch64-linux-gnu-gcc");
    news::follow(progress, |reporter| make(&Cache::new(&root, reporter), &go, &release, VIRTUAL_ARM64))
}
