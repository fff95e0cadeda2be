//! The files that both a fix and its undoing change.

use std::path::{Path, PathBuf};

use cluster::artifacts::layout::KUBERNETES_DIR;
use cluster::artifacts::static_pod::Component;
use host::HostError;
use host::files::{FileSpec, Staging};
use kubeadm::Context;
use kubeadm::actions::host::kept_file::{KEPT_BY_FIXES, KeptFile};
use kubeadm::actions::host::replacement::replace;

/// The text of the API server's manifest; empty if there is none.
pub(super) fn load_manifest(context: Context<'_>) -> Result<String, HostError> {
    Ok(context.host.read_text(Path::new(&Component::KubeApiServer.manifest()))?.unwrap_or_default())
}

pub(super) fn save_manifest(context: Context<'_>, component: Component, text: &str) -> Result<(), HostError> {
    let path = PathBuf::from(component.manifest());
    // The kubelet reads every file in the manifest directory, also a temporary one.
    let staging = Staging::In(Path::new(KUBERNETES_DIR));
    let file = FileSpec { staging, ..FileSpec::new(&path, 0o600, text.as_bytes()) };
    replace(context.host, file)
}

/// Copies a file, and returns where the copy is. `None`: there is no such file.
pub(super) fn keep(context: Context<'_>, path: &Path) -> Result<Option<PathBuf>, HostError> {
    let Some(file) = KeptFile::observe(context.host, path)? else { return Ok(None) };
    // Undo deletes a copy, so two changes never share one.
    let name = |number: u32| context.state_directory.join(KEPT_BY_FIXES).join(number.to_string());
    let mut number = 0;
    while context.host.try_exists(&name(number))? {
        number += 1;
    }
    file.save(context.host, &name(number))?;
    Ok(Some(name(number)))
}
