//! The tree that makes a Debian machine a node: the container runtime, the kubelet, CNI plugins and their units.
//!
//! A machine mounts it over the Debian tree. Paths and units are the same as in the projects' own packages.
//! The tree has no kubeadm and no network configuration, and does not enable the kubelet's unit: each machine
//! decides these.

mod containerd_config;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use super::ComponentsError;
use super::cache::{Cache, Entry, Key};
use super::files::{self, FileError};
use super::programs::Programs;
use super::release::Release;
use super::workspace::answer;
pub use containerd_config::{
    CgroupDriver, ContainerdConfigError, ContainerdSettings, OomScores, render_containerd_config,
};

/// Increase this when the same inputs should produce a different tree.
const REVISION: &str = "1";

/// What `containerd config default` prints, for machines that need other settings.
pub(super) const CONTAINERD_DEFAULTS: &str = "usr/share/containerd/config.default.toml";
const CONTAINERD_CONFIG: &str = "etc/containerd/config.toml";

/// A minimal configuration that containerd completes itself, for when `containerd config default` is not run.
const CONTAINERD_SETTINGS: &str = include_str!("containerd.toml");

/// The directories with the programs of a node.
#[derive(Clone, Debug)]
pub struct NodePrograms {
    pub kubernetes: PathBuf,
    pub containerd: PathBuf,
    pub runc: PathBuf,
    pub etcd: PathBuf,
    pub cni_plugins: PathBuf,
}

/// A plain file of the tree.
#[derive(Clone, Debug)]
pub struct NodeFile {
    /// The path relative to the node's root, such as `usr/bin/kubelet`.
    pub path: String,
    pub content: NodeContent,
}

/// The content of a file in the tree.
#[derive(Clone, Debug)]
pub enum NodeContent {
    /// An existing program on this host.
    Program(PathBuf),
    /// The text of a configuration file or a unit.
    Text(String),
}

/// Where programs are on a node.
struct Folder {
    path: &'static str,
    directory: fn(&NodePrograms) -> &PathBuf,
    /// Programs of that directory.
    programs: &'static [&'static str],
}

const FOLDERS: &[Folder] = &[
    Folder { path: "usr/bin", directory: |programs| &programs.kubernetes, programs: &["kubelet", "kubectl"] },
    Folder {
        path: "usr/local/bin",
        directory: |programs| &programs.containerd,
        programs: &["containerd", "containerd-shim-runc-v2", "ctr"],
    },
    Folder { path: "usr/local/bin", directory: |programs| &programs.runc, programs: &["runc"] },
    Folder { path: "usr/local/bin", directory: |programs| &programs.etcd, programs: &["etcdctl", "etcdutl"] },
    Folder {
        path: "opt/cni/bin",
        directory: |programs| &programs.cni_plugins,
        programs: &["bridge", "host-local", "loopback", "portmap", "ptp"],
    },
];

const FILES: &[(&str, &str)] = &[
    ("etc/default/kubelet", "KUBELET_EXTRA_ARGS=\n"),
    ("usr/lib/systemd/system/containerd.service", include_str!("containerd.service")),
    ("usr/lib/systemd/system/kubelet.service", include_str!("kubelet.service")),
    ("usr/lib/systemd/system/kubelet.service.d/10-kubeadm.conf", include_str!("10-kubeadm.conf")),
];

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
    cache.ensure(&entry(cache, release, programs), |workspace| {
        let containerd = programs.containerd.join("containerd");
        let defaults = answer(Command::new(containerd).args(["config", "default"]))?;
        let files = files_of(&programs.of_nodes(), &defaults, &settings(sandbox_image(release)))?;
        Ok(lay_out(&workspace.result, &files)?)
    })
}

/// The plain files of the tree for prebuilt programs, for any kind of machine.
pub fn published_files(
    programs: &NodePrograms,
    sandbox_image: &str,
) -> Result<Vec<NodeFile>, ContainerdConfigError> {
    files_of(programs, CONTAINERD_SETTINGS, &settings(sandbox_image.to_owned()))
}

/// Returns the tree for prebuilt programs.
pub(super) fn ensure_published(
    cache: &Cache,
    name: &str,
    programs: &NodePrograms,
    sandbox_image: &str,
) -> Result<PathBuf, ComponentsError> {
    let tables = format!("{:?}", (FILES, LINKS, DIRECTORIES, CONTAINERD_SETTINGS));
    let mut parts = vec![REVISION.into(), tables.into_bytes(), sandbox_image.into()];
    for folder in FOLDERS {
        for program in folder.programs {
            parts.push(read(&(folder.directory)(programs).join(program))?);
        }
    }
    let files = published_files(programs, sandbox_image)?;
    // Running machines use the tree as a layer, so it is never changed.
    let entry = Entry { kind: "node-layers", name: name.to_owned(), key: Key::of(parts) };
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

fn files_of(
    programs: &NodePrograms,
    containerd_defaults: &str,
    settings: &ContainerdSettings,
) -> Result<Vec<NodeFile>, ContainerdConfigError> {
    let mut files = Vec::new();
    for folder in FOLDERS {
        files.extend(folder.programs.iter().map(|program| NodeFile {
            path: format!("{}/{program}", folder.path),
            content: NodeContent::Program((folder.directory)(programs).join(program)),
        }));
    }
    let text =
        |path: &str, text: String| NodeFile { path: path.to_owned(), content: NodeContent::Text(text) };
    files.extend(FILES.iter().map(|(path, content)| text(path, (*content).to_owned())));
    files.push(text(CONTAINERD_CONFIG, render_containerd_config(containerd_defaults, settings)?));
    files.push(text(CONTAINERD_DEFAULTS, containerd_defaults.to_owned()));
    Ok(files)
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

fn sandbox_image(release: &Release) -> String {
    release.expand("registry.k8s.io/pause:{pause}")
}

/// The settings of an ordinary node.
fn settings(sandbox_image: String) -> ContainerdSettings {
    ContainerdSettings {
        sandbox_image,
        cgroup_driver: CgroupDriver::Systemd,
        oom_scores: OomScores::AsRequested,
    }
}

fn entry(cache: &Cache, release: &Release, programs: &Programs) -> Entry {
    let programs = programs.of_nodes();
    let folders = FOLDERS.iter().map(|folder| {
        let directory = cache.identity((folder.directory)(&programs));
        format!("{} {directory} {:?}", folder.path, folder.programs)
    });
    let tables = format!("{:?}", (FILES, LINKS, DIRECTORIES, settings(sandbox_image(release))));
    let parts = folders.chain([REVISION.to_owned(), tables]);
    Entry { kind: "node-layers", name: release.tag(), key: Key::of(parts) }
}

#[cfg(test)]
mod tests;
