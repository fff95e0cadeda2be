//! `doctor`: finds what is wrong with this node and its cluster, and the root causes. The diagnosis changes nothing.
//!
//! Everything is observed once ([`look`]). Rules find faults in the observations ([`rules`]), and assign each to a [`part`]. The
//! dependencies between parts then reduce them to the few faults that no other explains ([`chain`]).
//!
//! - Each failed observation is noted (`unseen.rs`), and "Nothing is broken" needs that list to be empty.
//! - Rules know only some faults, so "Nothing is broken" also needs the smoke test to pass (`function.rs`).
//! - Load is the last explanation, and only for faults that are marked as slowness.
//! - Advice is a list of steps (`advice.rs`). One function checks that the node has a command's programs, and points `kubectl` to the
//!   cluster. The campaign `diagnoses` runs the steps; `xtask/src/commands/diagnoses/advice.toml` lists the codes whose advice no
//!   test runs.

mod advice;
mod chain;
mod configured;
mod connections;
mod events_override;
mod fault;
pub mod fix;
mod function;
mod hosts;
mod kubectl_config;
mod load;
mod look;
mod objects;
mod own_node;
mod part;
mod pressure;
pub mod report;
pub mod requests;
mod rules;
mod system_pod;
mod unseen;
pub mod watch;
mod windows_objects;

#[cfg(test)]
mod tests;

use std::path::Path;
use std::time::Duration;

use cluster::artifacts::layout::ADMIN_KUBECONFIG;
use host::Diagnostic;
use kubeadm::Context;
use kubeadm::token::find_kubeconfig;
use serde::{Deserialize, Serialize};

use crate::function_check::FunctionDepth;
use crate::repair::{self, RepairPlan};
use crate::status::{self, Status, StatusRequest};

pub use advice::{Step, StepKind, StepPlace, render_steps};
pub use chain::Cause;
pub use fault::{Fault, Weight};
pub use hosts::{HostDiagnosis, merge};
pub use part::Part;
pub use rules::files::advice as repair_advice;

use fix::NodeState;
use kubeadm::observed::etcd::events::EventsEtcdHealth;
use look::Look;
use pressure::overload;
use rules::Rules;

/// Timeouts are multiplied by this factor on an overloaded machine.
const OVERLOAD_TIMEOUT_FACTOR: u32 = 4;

/// The result of `doctor`.
#[derive(Clone, Debug)]
pub struct Diagnosis {
    pub status: Status,
    /// This machine's node name; `None` if it is not a node.
    pub node: Option<String>,
    /// `None` unless this node's API server has a separate etcd for events.
    pub events_etcd: Option<EventsEtcdHealth>,
    /// The root causes, in the order in which to investigate them. Notes come last.
    pub causes: Vec<Cause>,
    /// What could not be inspected, and after a colon why.
    pub unseen: Vec<String>,
}

/// What a report of `doctor` says, for one machine or for all hosts of a cluster.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(bound(deserialize = "'de: 'static"))]
pub struct Findings {
    /// The root causes, in the order in which to investigate them. Notes come last.
    pub causes: Vec<Cause>,
    /// What could not be inspected, and after a colon why.
    pub unseen: Vec<String>,
}

impl Findings {
    /// The last line of a report without errors. Only one that has seen everything says that nothing is broken.
    pub fn verdict(&self) -> Option<String> {
        (!self.is_broken()).then(|| unseen::verdict(&self.unseen))
    }

    /// Whether there is an error, and not only notes.
    pub fn is_broken(&self) -> bool {
        self.causes.iter().any(|cause| cause.fault.is_error())
    }
}

/// Diagnoses as the command `doctor` does, with the kubeconfig that the user has named, if any.
pub async fn diagnose_with_kubeconfig(context: Context<'_>, kubeconfig: Option<&Path>) -> Diagnosis {
    diagnose(context, &request_for(context, kubeconfig)).await
}

/// Like [`diagnose_with_kubeconfig`], and starts a Pod on this node, which is deleted again.
pub async fn diagnose_with_pod(context: Context<'_>, kubeconfig: Option<&Path>) -> Diagnosis {
    diagnose_to_depth(context, &request_for(context, kubeconfig), Some(FunctionDepth::WithPod)).await
}

fn request_for(context: Context<'_>, kubeconfig: Option<&Path>) -> StatusRequest {
    const SERVER_TIMEOUT: Duration = Duration::from_secs(5);
    let kubeconfig = match kubeconfig {
        Some(path) => path.into(),
        // Prefer `admin.conf`, because the user's own kubeconfig may be the problem.
        None if context.host.exists(ADMIN_KUBECONFIG.as_ref()) => ADMIN_KUBECONFIG.into(),
        None => find_kubeconfig(context.host, context.environment),
    };
    StatusRequest { kubeconfig, patience: SERVER_TIMEOUT }
}

/// Diagnoses this node and its cluster, with the rules for this machine's system.
pub async fn diagnose(context: Context<'_>, request: &StatusRequest) -> Diagnosis {
    diagnose_to_depth(context, request, Some(FunctionDepth::WithoutPod)).await
}

/// Without a depth, the smoke test is left out.
async fn diagnose_to_depth(
    context: Context<'_>,
    request: &StatusRequest,
    depth: Option<FunctionDepth>,
) -> Diagnosis {
    let table = if cfg!(windows) { rules::WINDOWS } else { rules::LINUX };
    // On an overloaded machine healthy servers respond late, and their timeouts would hide everything else.
    let factor = if overload(context.host).is_some() { OVERLOAD_TIMEOUT_FACTOR } else { 1 };
    let request = &StatusRequest { patience: request.patience * factor, ..request.clone() };
    // This comes first, because it may read etcd's data without a pause, which would let the requests of `status` time out.
    let repair = match context.host.windows() {
        None => repair::plan_locally(context).await,
        Some(_) => Ok(RepairPlan::default()),
    };
    let unread = repair
        .as_ref()
        .err()
        .map(|e| format!("the lost files of this node: {}", Diagnostic::of(e).one_line()));
    let mut status = status::status(context, request).await;
    let client = match status.cluster {
        Ok(_) => status::client(context, request).await.ok(),
        Err(_) => None,
    };
    let mut look =
        Look::gather(context, &status, client.as_ref(), repair.unwrap_or_default(), request.patience).await;
    // Probes block this thread, so they wait until all requests with timeouts have ended.
    if let Some(depth) = depth {
        look.function = function::observe(context, &look, client.as_ref(), depth, request.patience).await;
    }
    let causes = causes(table, &look);
    let mut unseen: Vec<String> = unseen::list(&look).into_iter().chain(unread).collect();
    unseen::add_failed_reads(context.host, &mut unseen);
    let Look { node, events_etcd, cut_off, .. } = look;
    // The kubelet's probes pass without an API server.
    for component in status.cluster.iter_mut().flat_map(|view| &mut view.components) {
        let is_own = Some(&component.node) == node.as_ref();
        component.is_ready &= !(is_own && cut_off.iter().any(|it| it.component.name() == component.name));
    }
    Diagnosis { node, events_etcd, causes, unseen, status }
}

fn causes(table: &Rules, look: &Look<'_>) -> Vec<Cause> {
    let (mut faults, mut overload) = (rules::apply(table, look), rules::overloaded(look));
    faults
        .iter_mut()
        .chain(&mut overload)
        .flat_map(|fault| &mut fault.steps)
        .for_each(|step| step.fit_to(look));
    if look.status.under_way.is_some() {
        // A running command restarts what it has stopped, so symptoms are only notes.
        let effects = faults.iter_mut().filter(|fault| fault.weight == Weight::Effect);
        effects.for_each(|fault| fault.weight = Weight::Note);
    }
    chain::arrange(faults, overload)
}

/// The first fault that keeps a node or its control plane from starting. Commands call this after their wait has timed out.
pub async fn obstacle(context: Context<'_>) -> Option<Fault> {
    const SERVER_TIMEOUT: Duration = Duration::from_secs(3);
    // The rules for Linux would find faults that Windows does not have.
    if context.host.windows().is_some() {
        return None;
    }
    let request = StatusRequest { kubeconfig: ADMIN_KUBECONFIG.into(), patience: SERVER_TIMEOUT };
    let causes = diagnose_to_depth(context, &request, None).await.causes.into_iter().map(|cause| cause.fault);
    // Ignore kube-proxy and later parts: the Pod network is installed afterwards.
    causes.into_iter().find(|fault| fault.is_error() && fault.part < Part::Proxy)
}

impl Diagnosis {
    /// Whether this machine itself, its container runtime and its kubelet work.
    pub fn node_state(&self) -> NodeState {
        let is_of_node = |cause: &Cause| cause.fault.is_error() && cause.fault.part <= Part::Kubelet;
        if self.causes.iter().any(is_of_node) { NodeState::Broken } else { NodeState::Working }
    }

    /// What the report says.
    pub fn findings(&self) -> Findings {
        Findings { causes: self.causes.clone(), unseen: self.unseen.clone() }
    }

    /// Whether there is an error, and not only notes.
    pub fn is_broken(&self) -> bool {
        self.causes.iter().any(|cause| cause.fault.is_error())
    }
}
