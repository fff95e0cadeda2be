//! Imports images into the container runtime of a machine.

use std::path::Path;
use std::time::Duration;

use crate::machine::{ExecError, Machine};

const IMAGE_IMPORT_TIMEOUT: Duration = Duration::from_secs(120);

/// Imports an archive of images for the kubelet to use.
pub fn import_images(machine: &Machine, archive: &Path) -> Result<(), ExecError> {
    let content = std::fs::read(archive).map_err(|source| ExecError::Start {
        machine: machine.to_string(),
        command: format!("import {}", archive.display()),
        source,
    })?;
    // Importing through the runtime needs an additional service. Importing in the client does not.
    let command = ["ctr", "--namespace", "k8s.io", "images", "import", "--local", "-"];
    machine.command(&command).input(content).timeout(IMAGE_IMPORT_TIMEOUT).succeed().map(drop)
}
