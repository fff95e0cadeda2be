//! `node check`: what this machine is like, who has to change what before it can be a node, and nothing changed.
//!
//! Whatever `init` and `join` check is judged by their own checks.

mod cluster;
mod fact;
mod kernel;
mod machine;
mod network;
mod software;

#[cfg(test)]
mod tests;

use std::path::PathBuf;

use cri::{Limits, Runtime, Version};
use host::Observe;
use kubeadm::Context;
use kubeadm::observed::distribution::Distribution;
use kubeadm::preflight::runtime::RuntimeAnswers;
use kubeadm::preflight::{self, Check, Exemptions, IgnoredChecks, View, checks};

pub use fact::{CheckResult, Fact, HostReadiness, Remark};
pub(in crate::node) use network::ADAPTERS;

use super::NodeError;
use super::prepare::sign_of_node;

/// What a machine is to become.
#[derive(Clone, Debug, Default)]
pub struct CheckRequest {
    /// A worker node, which needs less than one of the control plane.
    pub is_worker: bool,
    /// Preflight checks whose errors count as warnings.
    pub ignored: Vec<String>,
    /// That of the cluster which the machine is to join.
    pub kubeconfig: Option<PathBuf>,
}

/// What a machine is like.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Checked {
    /// It is a node already.
    pub is_node: bool,
    pub facts: Vec<Fact>,
}

impl Checked {
    /// Who has to act before the machine can be a node.
    pub fn verdict(&self) -> HostReadiness {
        self.facts.iter().map(Fact::verdict).max().unwrap_or(HostReadiness::Ok)
    }
}

/// What all facts are found with.
struct Look<'a> {
    host: &'a dyn Observe,
    view: View<'a>,
    ignored: IgnoredChecks,
    distribution: Distribution,
    is_node: bool,
    is_worker: bool,
    /// Runtimes that listen.
    runtimes: Vec<&'static str>,
    /// What these call themselves, with their versions.
    versions: Vec<String>,
}

/// Looks at this machine.
pub async fn check(context: Context<'_>, request: &CheckRequest) -> Result<Checked, NodeError> {
    let host = context.host;
    let is_node = sign_of_node(host)?.is_some();
    let runtimes = cri::endpoint::listening(host);
    let answers = match runtimes.first() {
        Some(socket) => RuntimeAnswers::observe(socket, Limits::default()).await,
        None => RuntimeAnswers::observe(cri::endpoint::CONTAINERD, Limits::default()).await,
    };
    let mut versions = Vec::new();
    for socket in &runtimes {
        versions.push(describe(socket).await);
    }
    let mut exempt = Exemptions::default();
    if is_node {
        // They are taken by the node itself.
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
    let mut facts =
        [machine::facts(&look)?, kernel::facts(&look)?, network::facts(&look)?, software::facts(&look)?]
            .concat();
    if let Some(kubeconfig) = &request.kubeconfig {
        facts.push(cluster::fact(context, &look, kubeconfig).await?);
    }
    Ok(Checked { is_node, facts })
}

/// What a runtime calls itself, and where it listens.
async fn describe(socket: &str) -> String {
    let version = match Runtime::connect(socket, Limits::default()).await {
        Ok(runtime) => runtime.version().await.ok(),
        Err(_) => None,
    };
    match version {
        Some(Version { name, version, .. }) => format!("{name} {version} on {socket}"),
        None => format!("unknown on {socket}"),
    }
}

impl Look<'_> {
    /// What checks of `init` and `join` find.
    fn find(&self, checks: &[Check]) -> Vec<Remark> {
        let report = preflight::run(checks, &self.view, &self.ignored);
        report.findings.into_iter().map(Remark::of).collect()
    }

    fn has_program(&self, name: &str) -> bool {
        self.host.find_program(name).is_some()
    }
}
