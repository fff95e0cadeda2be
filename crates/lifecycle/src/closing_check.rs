//! The smoke test with which a command on one node ends its operation.
//!
//! Moves, restores, new endpoints and rotations break things midway, so the check runs only once all their nodes are done. It never
//! undoes anything. A `cluster` command checks all nodes itself.

use cluster::kube::{Client, ObjectPath};
use host::{Code, Diagnostic, Explain};
use kubeadm::observed::this_node;
use kubeadm::{Context, Event};

use crate::agent::host_lock::is_held_by_cluster_command;
use crate::function_check::{FunctionCheck, FunctionDepth, FunctionReport, RECOVERY_TIMEOUT, STEADY_TIMEOUT};
use crate::node::administrator;

/// When the operation of a command is done on all nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Completion {
    /// With this command.
    Now,
    /// With this command only if the cluster has no other node.
    IfOnlyNode,
}

/// How a check has ended that has found no error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClosingOutcome {
    /// Everything was tried, and works.
    Works,
    /// Warnings have said what could not be tried, or did not work before either.
    Doubtful,
    /// Nothing was tried, because other nodes may not be done.
    TooEarly,
    /// Nothing was tried, because this command is a step of a `cluster` command.
    LeftToClusterCommand,
}

/// The operation is done, but this node does not work.
#[derive(Debug, thiserror::Error)]
#[error("the operation is done, but {}", .0.join(", and "))]
pub struct NodeBroken(Vec<String>);

impl Explain for NodeBroken {
    fn code(&self) -> Code {
        Code("node.not-working")
    }

    fn help(&self) -> Option<String> {
        Some("nothing was undone. Find the cause: kubewright doctor --with-pod".into())
    }
}

/// A check that waits for the end of an operation.
#[derive(Debug)]
pub struct ClosingCheck {
    completion: Completion,
    before: FunctionReport,
}

impl ClosingCheck {
    /// For an operation before which the cluster may be down.
    pub fn without_comparison(completion: Completion) -> Self {
        Self { completion, before: FunctionReport::default() }
    }

    /// Observes what works before the operation.
    pub async fn prepare(context: Context<'_>, completion: Completion) -> Self {
        let mut check = Self::without_comparison(completion);
        if !is_held_by_cluster_command(context)
            && let Ok(Some((client, node))) = check.connect(context).await
        {
            context.say("Running the smoke test on this node before the change");
            let steady = FunctionCheck::as_it_is(STEADY_TIMEOUT);
            check.before =
                steady.run_here(context.host, &client, &node, FunctionDepth::WithPod, |_| {}).await;
        }
        check
    }

    /// Checks this node with a Pod, if all nodes are done.
    pub async fn run(self, context: Context<'_>) -> Result<ClosingOutcome, NodeBroken> {
        if is_held_by_cluster_command(context) {
            return Ok(ClosingOutcome::LeftToClusterCommand);
        }
        let report = match self.connect(context).await {
            Ok(Some((client, node))) => {
                context.say("Running the smoke test of Pods, Services and DNS on this node");
                let check = FunctionCheck::after_change(RECOVERY_TIMEOUT, &self.before);
                check.run_here(context.host, &client, &node, FunctionDepth::WithPod, |_| {}).await
            }
            Ok(None) => return Ok(ClosingOutcome::TooEarly),
            Err(reason) => FunctionReport::unknown(FunctionDepth::WithPod, &reason),
        };
        let findings = report.findings(&self.before);
        findings.warnings.iter().for_each(|warning| context.tell(Event::warning(warning)));
        match (findings.errors.is_empty(), findings.warnings.is_empty()) {
            (true, true) => Ok(ClosingOutcome::Works),
            (true, false) => Ok(ClosingOutcome::Doubtful),
            (false, _) => Err(NodeBroken(findings.errors)),
        }
    }

    /// Returns a client and this node's name, or `None` if other nodes may not be done.
    async fn connect(&self, context: Context<'_>) -> Result<Option<(Client, String)>, String> {
        if !this_node::has_control_plane(context.host) {
            return Ok(None);
        }
        let client = administrator(context, None).await.map_err(|e| Diagnostic::of(&e).one_line())?;
        if self.completion == Completion::IfOnlyNode {
            let counted = async { client.count(&ObjectPath::collection("v1", "Node", "")?).await };
            if counted.await.map_err(|e| Diagnostic::of(&e).one_line())? > 1 {
                return Ok(None);
            }
        }
        Ok(Some((client, this_node::name_without_server(context.host))))
    }
}
