//! Removes the leftovers of a self-hosted control plane, which would start it again at the next boot.
//!
//! `init`, `join` and `reset` only call [`forget`], which does nothing on a node that was never self-hosted.

use std::path::{Path, PathBuf};

use host::HostError;
use host::action::Action;

use crate::Context;
use crate::actions::unit::{DIRECTORY, forget_program};
use crate::observed::self_hosted;

/// The service that restores the saved static Pod manifests at each boot.
pub const UNIT: &str = "kubewright-selfhosting.service";

/// Removes everything that would restart the former control plane of a node that is reset or joins another cluster.
pub fn forget(context: Context<'_>) -> Result<(), HostError> {
    remove_unit(context)?;
    let manifests = self_hosted::directory(context);
    match context.host.info(&manifests)? {
        Some(_) => context.host.remove_tree(&manifests, host::KeepTop::Remove),
        None => Ok(()),
    }
}

/// Removes the service. The service may call this itself.
pub fn remove_unit(context: Context<'_>) -> Result<(), HostError> {
    let host = context.host;
    if host.info(&unit_path())?.is_none() {
        return Ok(());
    }
    host.act(Action::Disable(UNIT))?;
    host.remove_file(&unit_path())?;
    host.act(Action::ReloadUnits)?;
    forget_program(host)
}

/// The path of the service's unit file.
pub fn unit_path() -> PathBuf {
    Path::new(DIRECTORY).join(UNIT)
}
