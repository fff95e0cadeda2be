//! Sets how many nodes get the new kube-proxy at once.
//!
//! DIFFERS: kubeadm updates one node at a time, which takes more than an hour for a thousand nodes.

use serde_json::{Value, json};

use crate::control_plane::artifacts::MadeObject;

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
