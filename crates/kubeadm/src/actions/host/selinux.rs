//! Whether new files need labels of SELinux.

use std::path::Path;

use cluster::artifacts::layout::SELINUX_ENFORCE;
use host::{HostError, Observe};

/// Whether SELinux is on, and the policy's labels can be applied. A new file only inherits the label of its directory.
pub fn can_relabel(host: &dyn Observe) -> Result<bool, HostError> {
    Ok(host.try_exists(Path::new(SELINUX_ENFORCE))? && host.find_program("restorecon").is_some())
}
