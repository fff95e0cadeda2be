//! A service that carries an operation to its end, whatever happens to the command that has begun it, and over a reboot.

use std::path::PathBuf;

use host::HostError;

use super::{Unit, Variables, install_program, remove_service, start_service};
use crate::Context;

/// A service that exists only while an operation is unfinished.
#[derive(Clone, Copy, Debug)]
pub struct ResumingService {
    /// The name of the unit, such as `kubewright-patch.service`.
    pub unit: &'static str,
    pub description: &'static str,
    /// The arguments of this program that resume the operation.
    pub words: &'static [&'static str],
}

impl ResumingService {
    /// Starts the service now, and at each boot until it is removed. It gets the proxy variables of this process.
    pub fn start(&self, context: Context<'_>) -> Result<(), HostError> {
        let (host, variables) = (context.host, self.variables_file(context));
        let mut unit = Unit::new(self.description)
            .set("After", "kubelet.service")
            .section("Service")
            .runs(&install_program(host)?, self.words)
            .set("Restart", "on-abnormal")
            // Services that an update has started must outlive it.
            .set("KillMode", "process")
            .set("Environment", "NEEDRESTART_SUSPEND=1");
        Variables::from_iter(context.environment.proxies.iter().cloned()).save(host, &variables)?;
        if !context.environment.proxies.is_empty() {
            unit = unit.path("EnvironmentFile", &variables);
        }
        start_service(host, self.unit, unit)
    }

    /// Removes the unit. The service can call this itself: its process runs until it exits.
    pub fn remove(&self, context: Context<'_>) -> Result<(), HostError> {
        remove_service(context.host, self.unit)?;
        context.host.remove_file(&self.variables_file(context)).map(drop)
    }

    fn variables_file(&self, context: Context<'_>) -> PathBuf {
        context.state_directory.join(self.unit).with_extension("env")
    }
}
