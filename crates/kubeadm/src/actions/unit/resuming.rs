//! A service that carries an operation to its end, whatever happens to the command that has begun it, and over a reboot.

use std::path::{Path, PathBuf};

use host::HostError;
use host::action::Action;
use host::files::FileSpec;
use host::service::ServiceAction;

use super::{DIRECTORY, Unit, Variables, install_program};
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
        let text = unit.section("Install").set("WantedBy", "multi-user.target").text();
        host.write_file(&FileSpec::new(&self.file(), 0o644, text.as_bytes()))?;
        host.act(Action::Enable(self.unit))?;
        host.service(ServiceAction::Start, self.unit)
    }

    /// Removes the unit. The service can call this itself: its process runs until it exits.
    pub fn remove(&self, context: Context<'_>) -> Result<(), HostError> {
        let host = context.host;
        if host.info(&self.file())?.is_some() {
            host.act(Action::Disable(self.unit))?;
            host.remove_file(&self.file())?;
            host.act(Action::ReloadUnits)?;
        }
        host.remove_file(&self.variables_file(context)).map(drop)
    }

    fn file(&self) -> PathBuf {
        Path::new(DIRECTORY).join(self.unit)
    }

    fn variables_file(&self, context: Context<'_>) -> PathBuf {
        context.state_directory.join(self.unit).with_extension("env")
    }
}
