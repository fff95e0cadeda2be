//! Checks against the cluster that the machine will join: whether its name is free, and whether anything else
//! conflicts.

use std::path::Path;

use cluster::kube::{Client, Connection, ObjectPath};
use kubeadm::Context;
use kubeadm::joining_machine;
use kubeadm::observed::node_object::is_ready;

use super::{CheckResult, Fact, HostReadiness, Look, Remark};
use crate::node::NodeError;

pub(super) async fn fact(
    context: Context<'_>,
    look: &Look<'_>,
    kubeconfig: &Path,
) -> Result<Fact, NodeError> {
    let client = Client::open(look.host, kubeconfig, &Connection::default()).await?;
    let failed =
        |source| NodeError::Api { context: "the nodes of the cluster cannot be read".into(), source };
    let name = look.host.facts()?.host_name.trim().to_lowercase();
    let path = ObjectPath::collection("v1", "Node", "").map_err(|e| failed(e.into()))?.named(&name);
    let namesake = client.find(&path).await.map_err(failed)?.filter(|node| !look.is_node && is_ready(node));
    let rename = match look.host.windows() {
        Some(_) => "Rename-Computer -NewName NAME -Restart",
        None => "hostnamectl set-hostname NAME",
    };
    let taken = namesake.map(|_| {
        Remark::new(HostReadiness::Fix, format!("the cluster already has a node {name}, and it is Ready"))
            .fixed_by(format!("choose another name: {rename}"))
    });
    let objections = joining_machine::objections(context, &client, &name).await.map_err(failed)?;
    let found = if taken.is_some() || !objections.is_empty() { "does not fit" } else { "fits" };
    Ok(Fact::new("cluster", CheckResult::Text(found.into())).with(taken).with(look.find(&objections)))
}
