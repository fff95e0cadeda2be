//! Runs the smoke test for a diagnosis.

use std::time::Duration;

use cluster::artifacts::layout::KUBELET_KUBECONFIG;
use cluster::kube::Client;
use kubeadm::Context;
use tokio::time::timeout;

use super::look::Look;
use crate::function_check::{FunctionCheck, FunctionDepth, FunctionReport};
use crate::status::{self, StatusRequest};

/// A new Pod gets this many times the timeout for a server.
const POD_TIMEOUT_FACTOR: u32 = 6;

/// Checks this node. Without `client`, as on a worker, it uses the kubelet's credentials.
pub(super) async fn observe(
    context: Context<'_>,
    look: &Look<'_>,
    client: Option<&Client>,
    depth: FunctionDepth,
    patience: Duration,
) -> FunctionReport {
    let Some(node) = &look.node else {
        return FunctionReport::not_tried(depth, "this machine is not a node");
    };
    let check = async |client: &Client, depth| {
        let factor = if depth == FunctionDepth::WithPod { POD_TIMEOUT_FACTOR } else { 1 };
        FunctionCheck::as_it_is(patience * factor).run_here(context.host, client, node, depth, |_| {}).await
    };
    if let Some(client) = client {
        return check(client, depth).await;
    }
    if look.endpoint_complaint.is_some() {
        return FunctionReport::unknown(depth, "the API server does not respond");
    }
    let request = StatusRequest { kubeconfig: KUBELET_KUBECONFIG.into(), patience };
    let of_kubelet = match status::client(context, &request).await {
        Ok(client) => client,
        Err(reason) => return FunctionReport::unknown(depth, &reason),
    };
    // An API server that hangs may pass its health check.
    let report = timeout(patience * POD_TIMEOUT_FACTOR, check(&of_kubelet, FunctionDepth::WithoutPod)).await;
    let report = report.unwrap_or_else(|_| FunctionReport::unknown(depth, "the API server is slow"));
    report.or(&FunctionReport::not_tried(
        depth,
        "this needs the kubeconfig of an administrator; name it with --kubeconfig",
    ))
}
