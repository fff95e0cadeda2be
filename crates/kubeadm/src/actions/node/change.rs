//! Changes of what runs on a node: its Pods and its container runtime.

use std::time::Duration;

use cri::Limits;

use super::drain::{self, Drain};
use super::runtime_restart::{self, RestartRuntime};
use super::sandboxes;
use crate::actions::act::{Act, DryRun, Executor};
use crate::actions::error::ChangeError;
use crate::context::event::Notice;
use crate::context::event::node::NodeNotice;
use crate::plan::Touch;

/// A change of a node.
#[derive(Clone, Debug)]
pub enum NodeChange {
    /// Cordons the node and evicts its Pods.
    Drain(Drain),
    /// Uncordons a node that [`NodeChange::Drain`] has cordoned.
    Reopen { node: String },
    /// Stops all Pods of this host. The kubelet starts them again.
    EndPods { cri_socket: String },
    /// Restarts the runtime.
    RestartRuntime(RestartRuntime),
    /// Waits until the most recently started kubelet reports the node as Ready.
    Ready { node: String, limit: Duration },
}

impl Act for NodeChange {
    fn touch(&self) -> Option<Touch> {
        Some(match self {
            Self::Drain(Drain { node, .. }) => Touch::new("drain", format!("Node {node}")),
            Self::Reopen { node } => Touch::new("open", format!("Node {node}")),
            Self::EndPods { cri_socket } => Touch::new("end-pods", cri_socket),
            Self::RestartRuntime(restart) => Touch::new("restart", restart.runtime.services_in_words()),
            Self::Ready { .. } => return None,
        })
    }

    async fn dry_run(&self, run: &mut DryRun<'_>) -> Result<(), ChangeError> {
        run.would(match self {
            Self::Drain(drain) => format!("Would drain node {}", drain.node),
            Self::Reopen { node } => format!("Would uncordon node {node}"),
            Self::EndPods { .. } => "Would stop the remaining Pods".into(),
            Self::RestartRuntime(restart) => {
                format!("Would restart the service {}", restart.runtime.services_in_words())
            }
            Self::Ready { node, .. } => format!("Would wait for node {node} to be Ready"),
        });
        Ok(())
    }

    async fn perform(&self, run: &mut Executor<'_>) -> Result<(), ChangeError> {
        let context = run.progress.context;
        let host = context.host;
        match self {
            Self::Drain(wanted) => {
                let client = run.api.administrator(host).await?;
                drain::perform(context, &client, wanted).await
            }
            Self::Reopen { node } => {
                let client = run.api.administrator(host).await?;
                drain::reopen(&client, node, run.deadline(), context.reporter).await
            }
            Self::EndPods { cri_socket } => {
                context.tell(Notice::from(NodeNotice::EndingPods).into());
                // A network plugin may need remote calls to release an address.
                let limits = Limits { call: Duration::from_secs(10), ..Limits::default() };
                let ended =
                    sandboxes::remove_gracefully(run.disruption()?, cri_socket, limits, (&run.api, host))
                        .await;
                ended.map_err(|e| ChangeError::Refused {
                    reason: format!("some Pods cannot be stopped: {e}"),
                    help:
                        "stop the remaining Pods yourself (crictl pods, crictl rmp --force), and run the command again"
                            .into(),
                })
            }
            Self::RestartRuntime(restart) => {
                let RestartRuntime { runtime, driver, .. } = restart;
                let service = runtime.services_in_words();
                let notice = NodeNotice::RestartingRuntime { service, driver: *driver };
                context.tell(Notice::from(notice).into());
                runtime_restart::perform(host, restart).await
            }
            Self::Ready { node, limit } => {
                context.tell(Notice::from(NodeNotice::WaitingForNode(node.clone())).into());
                let client = run.api.administrator(host).await?;
                drain::wait_until_ready(&client, node, run.kubelet_started, *limit).await
            }
        }
    }
}
