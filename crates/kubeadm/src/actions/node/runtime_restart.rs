//! Restarts a container runtime, so that it uses new settings.

use std::time::Duration;

use cluster::kube::{Deadline, Poll};
use cri::{CgroupDriver, Limits, Runtime};
use host::Host;
use host::service::ServiceAction;

use super::known_runtime::KnownRuntime;
use crate::actions::error::ChangeError;

/// Restarts a runtime whose settings or programs were changed.
#[derive(Clone, Debug)]
pub struct RestartRuntime {
    pub runtime: &'static KnownRuntime,
    /// The runtime's CRI endpoint.
    pub cri_socket: String,
    /// The cgroup driver that the runtime must report afterwards; `None` if it reported none before.
    pub driver: Option<CgroupDriver>,
    /// How long the runtime may take to respond.
    pub limit: Duration,
}

/// Restarts the runtime, and checks that it uses the expected cgroup driver.
pub(crate) async fn perform(host: &dyn Host, wanted: &RestartRuntime) -> Result<(), ChangeError> {
    let RestartRuntime { runtime, cri_socket, driver, limit } = wanted;
    for service in runtime.services {
        host.service(ServiceAction::Restart, service)?;
    }
    let found = Poll::local().retry(Deadline::after(*limit), async || ask(cri_socket).await).await;
    let found = found.map_err(|source| ChangeError::Runtime {
        context: format!("{} does not respond", runtime.name),
        source,
    })?;
    match found.zip(*driver) {
        Some((found, wanted)) if found != wanted => Err(ChangeError::Refused {
            reason: format!("{} still uses the cgroup driver {}", runtime.name, found.name()),
            help: format!("it is set in another place as well: check {}", runtime.elsewhere),
        }),
        _ => Ok(()),
    }
}

/// The runtime's cgroup driver; `None` if it does not report one.
async fn ask(cri_socket: &str) -> Result<Option<CgroupDriver>, cri::Error> {
    let runtime = Runtime::connect(cri_socket, Limits::default()).await?;
    Ok(runtime.runtime_config().await?.and_then(|config| config.cgroup_driver))
}
