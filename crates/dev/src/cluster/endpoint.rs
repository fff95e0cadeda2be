//! The control-plane endpoint of a test cluster, provided by Kubewright's proxy on its machines.

use std::path::Path;

use super::kubeadm_config::api_endpoint;
use super::spec::Role;
use super::{Cluster, ClusterError};
use crate::machine::{ExecError, Machine};

/// The path at which the program is installed as `kubewright`.
pub const KUBEWRIGHT: &str = "/usr/bin/kubewright";

/// The address of a machine's local proxy.
const LOCAL: &str = "127.0.0.1:7443";
const ADMIN_CONF: &str = "/etc/kubernetes/admin.conf";
/// A kubeconfig that always names the API server of its own machine.
const LOCAL_CONF: &str = "/etc/kubernetes/scheduler.conf";

/// The administrator's kubeconfig, adjusted for this host, which has no proxy.
pub fn kubeconfig_for_host(machine: &Machine) -> Result<String, ExecError> {
    let read = |path| machine.read_file(path).map(|text| String::from_utf8_lossy(&text).into_owned());
    let (admin, local) = (read(ADMIN_CONF)?, read(LOCAL_CONF)?);
    let server = local.lines().find_map(|line| line.trim().strip_prefix("server: ")).unwrap_or_default();
    Ok(admin.replace(&format!("https://{LOCAL}"), server))
}

/// How the endpoint is provided.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Endpoint {
    /// A proxy on every machine, for that machine.
    Local,
    /// Proxies on the control-plane machines, with a virtual address.
    Virtual,
}

impl Cluster<'_> {
    /// Starts the proxies before any API server exists, and returns the endpoint.
    pub fn provide_endpoint(&self, program: &Path, endpoint: Endpoint) -> Result<String, ClusterError> {
        let families = self.spec.families;
        let servers: Vec<String> =
            self.machines_of(Role::ControlPlane).map(|it| api_endpoint(it.identity(), families)).collect();
        let shared = self.first()?.identity().slot.shared().v4.to_string();
        let mut command = vec![KUBEWRIGHT, "endpoint", "proxy", "start"];
        command.extend(servers.iter().map(String::as_str));
        if endpoint == Endpoint::Virtual {
            command.extend(["--virtual-address", &shared]);
        }
        let has_proxy = |role| role == Role::ControlPlane || endpoint == Endpoint::Local;
        for machine in self.machines().iter().filter(|machine| has_proxy(Role::of(&machine.identity().name)))
        {
            machine.copy_in(program, KUBEWRIGHT, 0o755)?;
            machine.command(&command).succeed()?;
        }
        Ok(match endpoint {
            Endpoint::Local => LOCAL.to_owned(),
            Endpoint::Virtual => format!("{shared}:7443"),
        })
    }
}
