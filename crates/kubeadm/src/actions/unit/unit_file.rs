//! Writes, enables and removes units with as few reloads of systemd as possible. Each takes half a second on a node with Pods.

use std::path::{Path, PathBuf};

use host::action::Action;
use host::files::FileSpec;
use host::service::{ServiceAction, is_loaded};
use host::{Host, HostError};

use super::{DIRECTORY, Unit};
use crate::situation::boot_link;

/// The target that starts services at boot.
const SERVICES_TARGET: &str = "multi-user.target";

fn path(name: &str) -> PathBuf {
    Path::new(DIRECTORY).join(name)
}

/// Writes the units that differ, each with its name, and makes sure that systemd has loaded them.
pub fn write_units(host: &dyn Host, units: &[(&str, Unit)]) -> Result<(), HostError> {
    let mut is_replaced = false;
    for (name, Unit(text)) in units {
        let former = host.read(&path(name))?;
        if former.as_deref() != Some(text.as_bytes()) {
            host.write_file(&FileSpec::new(&path(name), 0o644, text.as_bytes()))?;
            is_replaced |= former.is_some();
        }
    }
    if is_replaced || !units.iter().all(|(name, _)| is_loaded(host, name)) {
        host.act(Action::ReloadUnits)?;
    }
    Ok(())
}

/// Lets a target start a unit at boot. `systemctl enable` makes the same link, and reloads.
pub(super) fn enable(host: &dyn Host, target: &str, name: &str) -> Result<(), HostError> {
    let link = boot_link(target, name);
    host.create_directories(link.parent().unwrap_or(&link), 0o755)?;
    host.replace_link(&link, &path(name))
}

/// Starts a service now, and at each boot until it is removed.
pub(crate) fn start_service(host: &dyn Host, name: &str, unit: Unit) -> Result<(), HostError> {
    write_units(host, &[(name, unit.section("Install").set("WantedBy", SERVICES_TARGET))])?;
    enable(host, SERVICES_TARGET, name)?;
    host.service(ServiceAction::Start, name)
}

/// Removes what [`start_service`] has installed. The service can call this itself: its process runs until it exits.
pub(crate) fn remove_service(host: &dyn Host, name: &str) -> Result<(), HostError> {
    host.remove_file(&boot_link(SERVICES_TARGET, name))?;
    if host.remove_file(&path(name))? {
        host.act(Action::ReloadUnits)?;
    }
    Ok(())
}
