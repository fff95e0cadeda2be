//! A containerd state directory with a release's images already imported, which new machines start from.
//!
//! Importing takes seconds per machine, while linking existing files takes milliseconds and no space. The
//! state is created once per set of images, by the same containerd in a temporary machine, and is cached.

use std::fs::File;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;

use super::images::import_images;
use super::node_files::node_files;
use super::spec::IpFamilies;
use crate::components::{ComponentSet, ComponentsError, Image};
use crate::machine::{
    CgroupError, Claim, ClaimError, ClusterName, DataDirectory, DownError, ExecError, Lab, MachineSpec,
    NameError, Oddities, Template,
};
use crate::progress::Progress;

/// Where containerd keeps its state in a machine.
pub const CONTAINERD_STATE: &str = "/var/lib/containerd";

/// The directories that containerd never changes once written: blobs and unpacked layers.
const IMMUTABLE: &[&str] =
    &["io.containerd.content.v1.content/blobs", "io.containerd.snapshotter.v1.overlayfs/snapshots"];

/// The directories that must not be shared between containerd instances.
const OWN: &[&str] = &["io.containerd.grpc.v1.introspection", "tmpmounts"];

/// A failure to create a template.
#[derive(Debug, thiserror::Error)]
pub enum TemplateError {
    /// The name of the temporary cluster is invalid.
    #[error(transparent)]
    Name(#[from] NameError),
    /// The components cannot be provided.
    #[error(transparent)]
    Components(#[from] ComponentsError),
    /// The machine can't be made.
    #[error(transparent)]
    Claim(#[from] ClaimError),
    /// The machine can't be stopped.
    #[error(transparent)]
    Cgroup(#[from] CgroupError),
    /// The machine can't be removed.
    #[error(transparent)]
    Down(#[from] DownError),
    /// An image can't be imported.
    #[error(transparent)]
    Exec(#[from] ExecError),
    /// A file can't be read, or the result can't be stored.
    #[error("{path} can't be read or written")]
    Io { path: PathBuf, source: io::Error },
}

/// Returns the state, and creates it if the cache does not have it.
pub fn ensure(
    lab: &Lab,
    set: &ComponentSet,
    images: &[Image],
    oddities: &Oddities,
    progress: &mut dyn Progress,
) -> Result<Template, TemplateError> {
    let kept = lab.dirs().cache.join("containerd");
    let directory = kept.join(key(set, images));
    let cluster: ClusterName = "images".parse()?;
    let is_left = || lab.cluster_directory(&cluster).exists();
    if !directory.exists() || is_left() {
        // Other runs may be creating a state, including labs that share only the cache.
        let _lock = lock(&kept).map_err(|source| TemplateError::Io { path: kept.clone(), source })?;
        if !directory.exists() {
            progress.tell(&format!("images: importing {} for machines to begin with", images.len()));
            make(&lab.claim(&cluster)?, set, images, oddities, &directory)?;
        }
        // A killed run may also have left the temporary cluster behind.
        if is_left() {
            lab.down(&cluster)?;
        }
    }
    Ok(Template { directory, immutable: IMMUTABLE.iter().map(PathBuf::from).collect() })
}

/// Takes the lock for creating templates, waiting for other runs if necessary.
pub fn lock(directory: &Path) -> io::Result<File> {
    std::fs::create_dir_all(directory)?;
    let lock = File::create(directory.join("lock"))?;
    lock.lock()?;
    Ok(lock)
}

/// The cache key of a state, derived from its content.
fn key(set: &ComponentSet, images: &[Image]) -> String {
    let mut hasher = DefaultHasher::new();
    for image in images {
        (&image.reference, &image.archive).hash(&mut hasher);
    }
    set.containerd.hash(&mut hasher);
    format!("{}-{:016x}", set.version, hasher.finish())
}

fn make(
    claim: &Claim<'_>,
    set: &ComponentSet,
    images: &[Image],
    oddities: &Oddities,
    target: &Path,
) -> Result<(), TemplateError> {
    let identity = claim.announce(&"images".parse()?)?;
    let spec = MachineSpec {
        layers: vec![set.node_layer.clone(), set.rootfs.clone()],
        files: node_files(set, oddities, &identity, IpFamilies::Ipv4)?,
        data: vec![DataDirectory { target: CONTAINERD_STATE.into(), template: None }],
    };
    let (machine, _) = claim.create_machine(&identity, &spec)?;
    for image in images {
        import_images(&machine, &image.archive)?;
    }
    machine.command(&["systemctl", "stop", "containerd"]).succeed()?;
    machine.kill()?;
    let failed = |source| TemplateError::Io { path: target.to_owned(), source };
    let state = machine.data_directory(Path::new(CONTAINERD_STATE));
    let state = state.ok_or_else(|| failed(io::ErrorKind::NotFound.into()))?;
    keep(&state, target).map_err(failed)
}

/// Moves a state into the cache. It appears there complete or not at all, even after a power loss.
fn keep(source: &Path, target: &Path) -> io::Result<()> {
    for own in OWN {
        match std::fs::remove_dir_all(source.join(own)) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => {}
        }
    }
    let mut partial = target.as_os_str().to_owned();
    partial.push(".partial");
    let partial = Path::new(&partial);
    if partial.exists() {
        std::fs::remove_dir_all(partial)?;
    }
    // The cache may be on another file system, which `mv` handles.
    let moved = Command::new("mv").args(["--no-target-directory", "--"]).args([source, partial]).output()?;
    if !moved.status.success() {
        return Err(io::Error::other(String::from_utf8_lossy(&moved.stderr).into_owned()));
    }
    rustix::fs::syncfs(File::open(partial)?)?;
    std::fs::rename(partial, target)
}
