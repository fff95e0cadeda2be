//! What `cluster up` does besides for a cluster on AWS or GCE, whose provider is a copy of a module beside the cluster file.

use std::path::{Path, PathBuf};

use fleet::FleetError;
use fleet::file::{Hosts, MachineProvider};
use fleet::operations::machines::provider::cloud::Cloud;
use fleet::operations::machines::provider::{Answer, Machine};

use super::{failed, open};
use crate::cli::names;
use crate::commands::{Command, Failure};

/// Returns the directory of the cluster file.
pub(super) fn directory(path: &Path) -> &Path {
    path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

/// Returns where the script is for the cluster file at `path`.
pub(super) fn program(path: &Path, provider: &MachineProvider) -> PathBuf {
    directory(path).join(provider.program.trim_start_matches("./"))
}

/// Completes and checks the wanted machines, if they are in a cloud. Returns that cloud if its module has yet to be written. A file that
/// lists machines never gets a new module, because their state would be missing.
pub(super) fn prepare(
    command: &Command<'_>,
    path: &Path,
    hosts: Option<&Hosts<'_>>,
    provider: &MachineProvider,
    wanted: &mut [Machine],
) -> Result<Option<&'static Cloud>, Failure> {
    let Some(cloud) = Cloud::of(provider) else { return Ok(None) };
    let is_unwritten = hosts.is_none_or(|hosts| hosts.names().next().is_none())
        && !command
            .context
            .host
            .try_exists(&program(path, provider))
            .map_err(FleetError::Host)
            .map_err(failed)?;
    let existing =
        if is_unwritten { Answer::default() } else { open(path, provider).list().map_err(failed)? };
    cloud.place(wanted, &existing).map_err(failed)?;
    let flags = &command.invocation.flags;
    let (address, adds_zone) =
        (flags.string(names::CONTROL_PLANE_ADDRESS), flags.bool(names::USE_EXISTING_CONTROL_PLANE));
    cloud.check_control_plane_address(address, adds_zone, wanted, &existing.machines).map_err(failed)?;
    Ok(is_unwritten.then_some(cloud))
}

/// Writes the module of a new cluster beside its file.
pub(super) fn install(
    command: &Command<'_>,
    cloud: &Cloud,
    path: &Path,
    provider: &MachineProvider,
) -> Result<(), Failure> {
    let program = program(path, provider);
    cloud.install(command.context.host, &program).map_err(failed)?;
    let place = directory(&program).display();
    command.context.say(format!(
        "The module for OpenTofu and its state are in {place}. Keep this directory: without it, the machines cannot be deleted."
    ));
    Ok(())
}
