//! Sets how many nodes get the new kube-proxy at once, and takes it past lost nodes.
//!
//! DIFFERS: kubeadm updates one node at a time, which takes more than an hour for a thousand nodes.

use cluster::artifacts::addons::kube_proxy::KUBE_PROXY;
use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::kube::{Client, ObjectPath};
use serde_json::{Value, json};

use crate::actions::cluster::stalled_rollout::finish_rollout;
use crate::control_plane::artifacts::MadeObject;
use crate::{Context, Event};

/// Up to this many nodes, 10% is one node at a time, which is the default.
const FEW: usize = 10;

/// Lets 10% of the nodes of a large cluster update at once. The forwarding rules stay in place while a kube-proxy is
/// replaced.
pub(super) fn size(addon: &mut [MadeObject], nodes: usize) {
    let objects = addon.iter_mut().map(|made| &mut made.object);
    for object in objects.filter(|object| nodes > FEW && object.kind() == "DaemonSet") {
        let strategy = object.document.pointer_mut("/spec/updateStrategy").and_then(Value::as_object_mut);
        if let Some(strategy) = strategy {
            // A value from a patch, or one that somebody chose for the running kube-proxy, has priority.
            strategy.entry("rollingUpdate").or_insert_with(|| json!({ "maxUnavailable": "10%" }));
        }
    }
}

/// Gives the running nodes the new kube-proxy, if lost nodes hold up its controller. The upgrade is complete, so a failure is a warning.
pub(super) async fn pass_lost_nodes(context: Context<'_>, client: &Client) {
    let finish = async || {
        finish_rollout(
            client,
            &ObjectPath::collection("apps/v1", "DaemonSet", KUBE_SYSTEM)?.named(KUBE_PROXY),
        )
        .await
    };
    let reason = match finish().await {
        Ok(true) => return,
        Ok(false) => "its rollout is stuck, and the cluster has lost nodes".into(),
        Err(error) => error.cause(),
    };
    context.tell(Event::warning(format!(
        "some nodes may keep the old kube-proxy: {reason}; see: kubectl --namespace kube-system get pods --selector k8s-app=kube-proxy --output wide"
    )));
}

#[cfg(test)]
mod tests {
    use cluster::artifacts::object::{Object, Upsert};

    use super::*;

    #[track_caller]
    fn check(strategy: Value, nodes: usize, expected: Value) {
        let document = json!({ "kind": "DaemonSet", "spec": { "updateStrategy": strategy } });
        let object = Object { document, upsert: Upsert::CreateOrUpdate };
        let mut addon = [MadeObject { told: Vec::new(), object, failure: "" }];
        size(&mut addon, nodes);
        let [made] = addon;
        assert_eq!(made.object.document["spec"]["updateStrategy"], expected);
    }

    #[test]
    fn many_nodes_change_side_by_side_unless_a_patch_says_otherwise() {
        let usual = json!({ "type": "RollingUpdate" });
        check(usual.clone(), 10, usual.clone());
        check(usual, 11, json!({ "type": "RollingUpdate", "rollingUpdate": { "maxUnavailable": "10%" } }));
        let patched = json!({ "type": "RollingUpdate", "rollingUpdate": { "maxUnavailable": 3 } });
        check(patched.clone(), 5000, patched);
    }
}
