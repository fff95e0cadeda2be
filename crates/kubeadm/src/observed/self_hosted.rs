//! Detects a self-hosted control plane, which runs in DaemonSets. Only `alpha selfhosting` changes that.

use std::path::{Path, PathBuf};

use cluster::artifacts::static_pod::Component;
use host::diagnostic::ExitStatus;
use host::{Code, Explain, HostError};
use thiserror::Error;

use super::manifest::Manifest;
use crate::Context;

/// The argument that lets two servers listen on one port.
pub const SHARED_PORT: (&str, &str) = ("permit-port-sharing", "true");

/// An operation that needs a control plane of static Pods.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[error("the control plane of this node is self-hosted, and `{operation}` needs static Pods")]
pub struct SelfHosted {
    pub operation: &'static str,
    /// The subcommand that restores the static Pods.
    back: &'static str,
}

impl Explain for SelfHosted {
    fn code(&self) -> Code {
        Code("selfhosting.in-force")
    }

    fn help(&self) -> Option<String> {
        Some(format!("go back to static Pods first: kubewright alpha selfhosting {}", self.back))
    }

    fn exit_status(&self) -> ExitStatus {
        ExitStatus::Unsafe
    }
}

/// Where the manifests of static Pods are kept while DaemonSets run the control plane.
pub fn directory(context: Context<'_>) -> PathBuf {
    context.state_directory.join("self-hosted")
}

/// The path of a component's saved manifest.
pub fn kept(context: Context<'_>, component: Component) -> PathBuf {
    directory(context).join(format!("{}.yaml", component.name()))
}

/// The manifest of a component's static Pod, even if the control plane is self-hosted now.
pub fn static_manifest(context: Context<'_>, component: Component) -> Option<Manifest> {
    let saved = || {
        Manifest::parse(&host::text::lossy(&context.host.read(&kept(context, component)).ok()??), component)
    };
    Manifest::read(context.host, component).ok()?.or_else(saved)
}

/// Renders a component's static Pod so that a second server can listen on the same port.
///
/// The API server binds only to its advertised address, so the kernel gives it every connection to that address. No client
/// reaches the second server, which binds to all addresses, before it is ready.
pub fn sharing(component: Component, manifest: Manifest) -> String {
    let address = manifest.argument("advertise-address").map(str::to_owned);
    match (component, &address) {
        (Component::KubeApiServer, Some(address)) => {
            manifest.with_arguments(&[("bind-address", address), SHARED_PORT])
        }
        _ => manifest.with_arguments(&[SHARED_PORT]),
    }
}

/// Whether this node's control plane is self-hosted, or a switch to or from self-hosting was interrupted.
pub fn is_in_force(context: Context<'_>) -> Result<bool, HostError> {
    let host = context.host;
    let component = Component::KubeApiServer;
    let Some(kept) = host.read(&kept(context, component))? else { return Ok(false) };
    let Some(present) = host.read(Path::new(&component.manifest()))? else { return Ok(true) };
    // Compare the manifests, because the host may have joined another cluster since.
    let kept = Manifest::parse(&host::text::lossy(&kept), component);
    Ok(kept.is_some_and(|kept| sharing(component, kept).as_bytes() == present))
}

/// Refuses an operation that would mistake a self-hosted control-plane node for a worker node.
pub fn refuse<E: From<HostError> + From<SelfHosted>>(
    context: Context<'_>,
    operation: &'static str,
) -> Result<(), E> {
    if is_in_force(context)? { Err(SelfHosted { operation, back: "unpivot" }.into()) } else { Ok(()) }
}

/// Like [`refuse`], for operations that repair an unreachable cluster: restored static Pods are enough for them.
pub fn refuse_without_static<E: From<HostError> + From<SelfHosted>>(
    context: Context<'_>,
    operation: &'static str,
) -> Result<(), E> {
    let is_static = context.host.info(Path::new(&Component::KubeApiServer.manifest()))?.is_some();
    if !is_static && is_in_force(context)? {
        Err(SelfHosted { operation, back: "recover" }.into())
    } else {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_api_server_that_shares_its_port_keeps_its_clients() {
        let check = |component: Component, arguments: &str, expected: &str| {
            let text = format!("spec: {{containers: [{{command: [{}, {arguments}]}}]}}", component.name());
            let shared = sharing(component, Manifest::parse(&text, component).unwrap());
            let found = Manifest::parse(&shared, component).unwrap();
            let words: Vec<String> =
                found.arguments().iter().map(|(name, value)| format!("{name}={value}")).collect();
            assert_eq!(words.join(" "), expected);
        };
        let api_server = "--advertise-address=10.0.0.1, --secure-port=6443";
        let expected =
            "advertise-address=10.0.0.1 bind-address=10.0.0.1 permit-port-sharing=true secure-port=6443";
        check(Component::KubeApiServer, api_server, expected);
        let scheduler = "--bind-address=127.0.0.1, --port=0";
        check(Component::KubeScheduler, scheduler, "bind-address=127.0.0.1 permit-port-sharing=true port=0");
    }
}
