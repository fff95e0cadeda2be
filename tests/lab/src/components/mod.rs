//! The components that only tests use. They are in the same cache as those of `kubewright dev`.

mod disk;
mod emulator;
mod kubeadm;
mod oldest_upgrade;
mod trees;
mod unlisted;
mod windows;

use std::env;
use std::path::PathBuf;

use dev::components::release::Release;
pub use disk::{DiskImage, VIRTUAL, ensure_disk};
pub use kubeadm::{ensure_kubeadm_cluster_tests, ensure_kubeadm_command_tests, ensure_reference};
pub use oldest_upgrade::ensure_oldest_upgrade;
pub use trees::{WITH_OPENRC, ensure_debian_for, pack_tree};
pub use unlisted::{Compiled as CompiledModule, Project};
pub use windows::{WindowsBuild, ensure_for_windows};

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
