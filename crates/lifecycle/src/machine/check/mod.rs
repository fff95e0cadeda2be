//! `node check`: reports the properties of this machine and what must change before it can be a node. Changes nothing.
//!
//! Properties that `init` and `join` check are evaluated with the same preflight checks.

mod boot;
mod cluster;
mod fact;
mod kernel;
mod machine;
mod network;
mod running_node;
mod software;
mod windows;

#[cfg(test)]
mod tests;

use std::path::PathBuf;

use cri::{Limits, Runtime, Version};
use host::{HostError, Observe};
use kubeadm::Context;
use kubeadm::observed::distribution::Distribution;
use kubeadm::preflight::runtime::RuntimeAnswers;
use kubeadm::preflight::{self, Check, Exemptions, IgnoredChecks, View, checks};

pub use fact::{CheckResult, Fact, HostReadiness, Remark};
pub(crate) use network::{ADAPTERS, OF_PODS};
pub(crate) use running_node::RunningNode;

use crate::machine::prepare::sign_of_node;
use crate::node::NodeError;

/// The options of `node check`.
#[derive(Clone, Debug, Default)]
pub struct CheckRequest {
    /// Check for a worker node, which has lower requirements than a control-plane node.
    pub is_worker: bool,
    /// Preflight checks whose errors count as warnings.
    pub ignored: Vec<String>,
    /// The kubeconfig of the cluster that the machine will join.
    pub kubeconfig: Option<PathBuf>,
}

/// The result of `node check`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Checked {
    /// The machine is already a node.
    pub is_node: bool,
    pub facts: Vec<Fact>,
}

impl Checked {
    /// Returns the worst readiness among all facts.
    pub fn verdict(&self) -> HostReadiness {
        self.facts.iter().map(Fact::verdict).max().unwrap_or(HostReadiness::Ok)
    }
}

/// The inputs that all checks share.
struct Look<'a> {
    host: &'a dyn Observe,
    view: View<'a>,
    ignored: IgnoredChecks,
    distribution: Distribution,
    is_node: bool,
    is_worker: bool,
    /// The sockets on which a container runtime listens.
    runtimes: Vec<&'static str>,
    /// The name and version of the runtime on each of these sockets.
    versions: Vec<Option<Version>>,
}

/// Checks a Linux machine.
pub async fn check(context: Context<'_>, request: &CheckRequest) -> Result<Checked, NodeError> {
    check_with(context, request, |look| {
        let mut facts =
            [machine::facts(look)?, kernel::facts(look)?, network::facts(look)?, software::facts(look)?]
                .concat();
        facts.extend(software::preparation(look, context.state_directory));
        Ok(facts)
    })
    .await
}

/// Checks a Windows machine, which can only be a worker node.
pub async fn check_windows(context: Context<'_>, request: &CheckRequest) -> Result<Checked, NodeError> {
    check_with(context, &CheckRequest { is_worker: true, ..request.clone() }, windows::facts).await
}

async fn check_with(
    context: Context<'_>,
    request: &CheckRequest,
    facts_of: impl Fn(&Look<'_>) -> Result<Vec<Fact>, HostError>,
) -> Result<Checked, NodeError> {
    let host = context.host;
    let is_node = sign_of_node(host)?.is_some();
    let runtimes = cri::endpoint::listening(host);
    let answers = match runtimes.first() {
        Some(socket) => RuntimeAnswers::observe(socket, Limits::default()).await,
        None => RuntimeAnswers::observe(cri::endpoint::CONTAINERD, Limits::default()).await,
    };
    let mut versions = Vec::new();
    for socket in &runtimes {
        versions.push(version_at(socket).await);
    }
    let mut exempt = Exemptions::default();
    if is_node {
        // The node's own components use these ports.
        exempt.ports = checks::ports(false).iter().filter_map(|port| u16::try_from(*port).ok()).collect();
    }
    let mut view = View::new(host, &answers);
    (view.called_as, view.exempt) = (context.called_as, &exempt);
    let look = Look {
        host,
        view,
        ignored: IgnoredChecks::new(&request.ignored),
        distribution: Distribution::observe(host)?,
        is_node,
        is_worker: request.is_worker,
        runtimes,
        versions,
    };
    let mut facts = facts_of(&look)?;
    if let Some(kubeconfig) = &request.kubeconfig {
        facts.push(cluster::fact(context, &look, kubeconfig).await?);
    }
    Ok(Checked { is_node, facts })
}

async fn version_at(socket: &str) -> Option<Version> {
    Runtime::connect(socket, Limits::default()).await.ok()?.version().await.ok()
}

impl Look<'_> {
    /// The name, version and socket of each running container runtime.
    fn running_runtimes(&self) -> CheckResult {
        CheckResult::texts(self.runtimes.iter().zip(&self.versions).map(|(socket, version)| match version {
            Some(Version { name, version, .. }) => format!("{name} {version} on {socket}"),
            None => format!("unknown on {socket}"),
        }))
    }

    /// Runs preflight checks of `init` and `join`, and returns their findings.
    fn find(&self, checks: &[Check]) -> Vec<Remark> {
        let report = preflight::run(checks, &self.view, &self.ignored);
        report.findings.into_iter().map(Remark::of).collect()
    }

    fn has_program(&self, name: &str) -> bool {
        self.host.find_program(name).is_some()
    }
}
