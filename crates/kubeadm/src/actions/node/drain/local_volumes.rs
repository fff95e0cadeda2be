//! Finds the PersistentVolumes whose data leaves the cluster with a node.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

/// Returns the leaving node that holds a claimed volume. `leaving` has these nodes, by their names and by their host names.
///
/// Provisioners differ in the label that they use, but all give it the node's name as its value. A disk of a zone has another
/// value, and can be attached to another node.
pub(super) fn holder<'n>(volume: &Value, leaving: &'n BTreeMap<String, String>) -> Option<&'n String> {
    volume["spec"].get("claimRef")?;
    let of_expression = |expression: &Value| {
        let values = expression["values"].as_array().filter(|_| expression["operator"] == "In")?;
        let nodes: Option<Vec<&String>> = values.iter().map(|value| leaving.get(value.as_str()?)).collect();
        nodes?.first().copied()
    };
    let of_term = |term: &Value| {
        let lists = ["matchExpressions", "matchFields"].into_iter().filter_map(|list| term[list].as_array());
        lists.flatten().find_map(of_expression)
    };
    let terms = volume["spec"]["nodeAffinity"]["required"]["nodeSelectorTerms"].as_array()?;
    terms.iter().map(of_term).collect::<Option<Vec<_>>>()?.first().copied()
}

/// The claims that Pods on leaving nodes mount, by namespace and name, each with that node.
#[derive(Default)]
pub(super) struct MountedClaims(BTreeMap<(String, String), String>);

impl MountedClaims {
    pub(super) fn add(&mut self, pod: &Value, leaving: &BTreeSet<String>) {
        let Some(node) = pod["spec"]["nodeName"].as_str().and_then(|node| leaving.get(node)) else { return };
        let namespace = pod["metadata"]["namespace"].as_str().unwrap_or_default();
        let volumes = pod["spec"]["volumes"].as_array().into_iter().flatten();
        let claims = volumes.filter_map(|volume| volume["persistentVolumeClaim"]["claimName"].as_str());
        self.0.extend(claims.map(|claim| ((namespace.to_owned(), claim.to_owned()), node.clone())));
    }

    /// Returns the leaving node that holds a `hostPath` volume. Such a volume need not name a node: its data is where its Pod runs.
    pub(super) fn holder(&self, volume: &Value) -> Option<&String> {
        volume["spec"].get("hostPath")?;
        let text = |field: &str| volume["spec"]["claimRef"][field].as_str().map(str::to_owned);
        self.0.get(&(text("namespace")?, text("name")?))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_host_path_volume_is_on_the_node_of_its_pod() {
        let holder = |node: &str, source: &str| {
            let spec =
                json!({ "nodeName": node, "volumes": [{ "persistentVolumeClaim": { "claimName": "c" } }] });
            let mut mounted = MountedClaims::default();
            mounted
                .add(&json!({ "metadata": { "namespace": "n" }, "spec": spec }), &["w1".to_owned()].into());
            mounted
                .holder(&json!({ "spec": { source: {}, "claimRef": { "namespace": "n", "name": "c" } } }))
                .cloned()
        };
        assert_eq!(holder("w1", "hostPath"), Some("w1".into()));
        assert_eq!((holder("w2", "hostPath"), holder("w1", "nfs")), (None, None));
    }

    #[test]
    fn a_volume_is_lost_if_no_other_node_can_use_it() {
        let leaving = BTreeMap::from([("w1".to_owned(), "w1".to_owned())]);
        let is_lost = |terms: &[&[&str]]| {
            let term =
                |values| json!({ "matchExpressions": [{ "key": "k", "operator": "In", "values": values }] });
            let affinity =
                json!({ "required": { "nodeSelectorTerms": Vec::from_iter(terms.iter().map(term)) } });
            assert_eq!(holder(&json!({ "spec": { "nodeAffinity": affinity } }), &leaving), None);
            holder(&json!({ "spec": { "claimRef": {}, "nodeAffinity": affinity } }), &leaving).is_some()
        };
        assert!(is_lost(&[&["w1"]]));
        assert!(
            !is_lost(&[&["zone-a"]])
                && !is_lost(&[&["w1", "w2"]])
                && !is_lost(&[&["w1"], &["w2"]])
                && !is_lost(&[])
        );
    }
}
