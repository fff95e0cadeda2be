//! The tree that makes a Debian machine a node: the container runtime, the kubelet, CNI plugins and their units.
//!
//! A machine mounts it over the Debian tree. It has the files that real hosts get, from the crate `upstream`.
//! The tree has no kubeadm and no network configuration, and does not enable the kubelet's unit: each machine
//! decides these.

mod containerd_config;

use std::fs;
use std::path::{Path, PathBuf};

use upstream::node_files::{NodeContent, NodeFile, NodePrograms, node_files};

use super::ComponentsError;
use super::cache::{Cache, Entry, Key};
use super::files::{self, FileError};
use super::programs::Programs;
use super::release::Release;
pub use containerd_config::{ContainerdConfigError, ContainerdSettings, OomScores, render_containerd_config};

/// Increase this when the same inputs should produce a different tree.
const REVISION: &str = "2";

/// The link that enables containerd's unit.
const LINKS: &[(&str, &str)] = &[(
    "etc/systemd/system/multi-user.target.wants/containerd.service",
    "/usr/lib/systemd/system/containerd.service",
)];

const DIRECTORIES: &[&str] = &["etc/cni/net.d", "etc/kubernetes/manifests", "var/lib/kubelet"];

/// Returns the tree, and builds it if it is not cached.
pub(super) fn ensure(
    cache: &Cache,
    release: &Release,
    programs: &Programs,
) -> Result<PathBuf, ComponentsError> {
    let files = node_files(&programs.of_nodes(), &release.expand("registry.k8s.io/pause:{pause}"));
    let key = key(&files, |program| Ok(cache.identity(program.parent().unwrap_or(program)).into()))?;
    cache.ensure(&Entry { kind: "node-layers", name: release.tag(), key }, |workspace| {
        Ok(lay_out(&workspace.result, &files)?)
    })
}

/// Returns the tree for prebuilt programs.
pub(super) fn ensure_published(
    cache: &Cache,
    name: &str,
    programs: &NodePrograms,
    sandbox_image: &str,
) -> Result<PathBuf, ComponentsError> {
    let files = node_files(programs, sandbox_image);
    // Running machines use the tree as a layer, so it is never changed.
    let entry = Entry { kind: "node-layers", name: name.to_owned(), key: key(&files, read)? };
    let root = cache.ensure(&entry, |workspace| Ok(lay_out(&workspace.result, &files)?))?;
    match files.iter().map(|file| is_laid_out(&root, file)).find(|is_it| !matches!(is_it, Ok(true))) {
        None => Ok(root),
        Some(Err(e)) => Err(e.into()),
        Some(Ok(_)) => Err(ComponentsError::Changed { entry: root }),
    }
}

/// Whether a file in the tree still has its original content.
fn is_laid_out(root: &Path, file: &NodeFile) -> Result<bool, FileError> {
    let found = read(&root.join(&file.path))?;
    Ok(match &file.content {
        NodeContent::Program(path) => found == read(path)?,
        NodeContent::Text(text) => found == text.as_bytes(),
    })
}

fn read(path: &Path) -> Result<Vec<u8>, FileError> {
    fs::read(path).map_err(files::at("read", path))
}

/// The key of a tree in the cache. `identify` returns what stands for a program.
fn key(files: &[NodeFile], identify: impl Fn(&Path) -> Result<Vec<u8>, FileError>) -> Result<Key, FileError> {
    let mut parts = vec![format!("{:?}", (REVISION, LINKS, DIRECTORIES)).into_bytes()];
    for NodeFile { path, content } in files {
        parts.push(path.clone().into());
        parts.push(match content {
            NodeContent::Program(program) => identify(program)?,
            NodeContent::Text(text) => text.clone().into(),
        });
    }
    Ok(Key::of(parts))
}

fn lay_out(root: &Path, files: &[NodeFile]) -> Result<(), FileError> {
    for NodeFile { path, content } in files {
        match content {
            NodeContent::Program(program) => files::link_or_copy(program, &root.join(path))?,
            NodeContent::Text(text) => files::write(&root.join(path), text)?,
        }
    }
    for (path, target) in LINKS {
        files::link_symbolically(target, &root.join(path))?;
    }
    for path in DIRECTORIES {
        files::create_directory(&root.join(path))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests;
