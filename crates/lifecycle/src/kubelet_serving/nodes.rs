//! Decides which names and addresses each node may have in its certificate. Does no I/O.
//!
//! A node may have its own name, which the API server vouches for, and the addresses that it had when it was first seen. Only
//! those cannot have been changed with credentials that were stolen later. An administrator has to confirm any others.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use cluster::api::ip::parse_ip;
use cluster::artifacts::node::CONTROL_PLANE_LABEL;
use kubeadm::observed::node_object::{is_control_plane, is_uninitialized};
use serde_json::{Map, Value, json};

use super::notes::{Note, Notes};
use super::reserved::{Reserved, canonical};

/// A node that claims more addresses needs confirmation, because the notes of all nodes must fit into one ConfigMap.
const MOST_ADDRESSES: usize = 32;

/// Why a node does not automatically get a certificate for a name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Objection {
    /// The name would let the node impersonate another node or a server.
    Forbidden {
        reason: String,
        /// The node that has the name, if it belongs to one.
        holder: Option<String>,
    },
    /// Only the node itself claims the name.
    Unconfirmed(String),
}

/// The nodes of a cluster.
pub(super) struct Nodes {
    reserved: Reserved,
    known: BTreeMap<String, Known>,
    /// For each name, the nodes that have it, according to the notes or as their node name.
    holders: HashMap<String, Vec<String>>,
    /// For each name that several new nodes claim, those nodes.
    disputed: HashMap<String, Vec<String>>,
    /// The notes to write, by node. `None` removes a note.
    pub changes: BTreeMap<String, Option<Note>>,
}

struct Known {
    uid: String,
    is_control_plane: bool,
    addresses: Option<Vec<String>>,
}

/// The part of a Node object that [`Nodes::observe`] reads.
pub(super) fn claims(node: &Value) -> Value {
    let metadata = &node["metadata"];
    let role: Map<_, _> =
        is_control_plane(node).then(|| (CONTROL_PLANE_LABEL.to_owned(), json!(""))).into_iter().collect();
    json!({
        "metadata": { "name": metadata["name"], "uid": metadata["uid"], "labels": role },
        "spec": { "taints": node["spec"]["taints"] },
        "status": { "addresses": node["status"]["addresses"] },
    })
}

impl Nodes {
    /// Compares Node objects with their notes, and adds notes for new nodes unless their addresses are objectionable.
    ///
    /// Claims that were never recorded block no other node. Otherwise a node that claims too much would need an administrator
    /// again and again.
    pub fn observe(objects: &[Value], mut notes: Notes, reserved: Reserved) -> Self {
        let mut nodes = Self {
            reserved,
            known: BTreeMap::new(),
            holders: HashMap::new(),
            disputed: HashMap::new(),
            changes: BTreeMap::new(),
        };
        let mut new = Vec::new();
        for object in objects {
            let text = |pointer: &str| object.pointer(pointer).and_then(Value::as_str).unwrap_or_default();
            let (name, uid) = (text("/metadata/name").to_owned(), text("/metadata/uid").to_owned());
            let noted = notes.remove(&name).filter(|note| note.uid == uid).map(|note| note.addresses);
            let own = Some(&name).filter(|name| is_name_of(name, name));
            for held in noted.iter().flatten().chain(own) {
                nodes.holders.entry(held.clone()).or_default().push(name.clone());
            }
            if noted.is_none() && !is_uninitialized(object) {
                new.push((name.clone(), addresses(object, &name)));
            }
            let is_control_plane = is_control_plane(object);
            nodes.known.insert(name, Known { uid, is_control_plane, addresses: noted });
        }
        // The remaining notes belong to deleted nodes.
        nodes.changes.extend(notes.into_keys().map(|name| (name, None)));
        new.retain(|(name, told)| {
            let is_forbidden =
                |it: &String| matches!(nodes.objection(name, it), Some(Objection::Forbidden { .. }));
            (1..=MOST_ADDRESSES).contains(&told.len()) && !told.iter().any(is_forbidden)
        });
        for (name, told) in &new {
            told.iter().for_each(|it| nodes.disputed.entry(it.clone()).or_default().push(name.clone()));
        }
        nodes.disputed.retain(|_, claimants| claimants.len() > 1);
        for (name, told) in new {
            if !told.iter().any(|it| nodes.disputed.contains_key(it)) {
                nodes.confirm(&name, &told);
            }
        }
        nodes
    }

    /// Records the names and addresses that a node may have besides its own name.
    pub fn confirm(&mut self, name: &str, addresses: &[String]) {
        let addresses = further_names(name, addresses.iter().map(String::as_str));
        let Some(known) = self.known.get_mut(name) else { return };
        let note = Note { uid: known.uid.clone(), addresses: addresses.clone() };
        self.changes.insert(name.to_owned(), Some(note));
        for address in &addresses {
            self.holders.entry(address.clone()).or_default().push(name.to_owned());
        }
        known.addresses = Some(addresses);
    }

    pub fn contains(&self, name: &str) -> bool {
        self.known.contains_key(name)
    }

    /// Why a node does not automatically get a certificate for a name; `None` if it does.
    pub fn objection(&self, node: &str, name: &str) -> Option<Objection> {
        let (known, shown) = (self.known.get(node)?, name);
        let name = canonical(name);
        let is_own = is_name_of(node, &name);
        // A control-plane node may have its own name, although its API server has that name too.
        if !(is_own && known.is_control_plane)
            && let Some(owner) = self.reserved.owner(&name, known.is_control_plane)
        {
            return Some(Objection::Forbidden { reason: format!("{shown} {owner}"), holder: None });
        }
        if is_own || known.addresses.iter().flatten().any(|address| *address == name) {
            return None;
        }
        if let Some(other) = self.holders.get(&name).into_iter().flatten().find(|other| *other != node) {
            let reason = format!("{shown} belongs to node {other}");
            return Some(Objection::Forbidden { reason, holder: Some(other.clone()) });
        }
        Some(Objection::Unconfirmed(match &known.addresses {
            Some(addresses) => {
                let known = [&[node.to_owned()], addresses.as_slice()].concat();
                format!("{shown} is new: until now the node had {}", known.join(", "))
            }
            None => match self.disputed.get(&name).into_iter().flatten().find(|other| *other != node) {
                Some(other) => format!("{shown} is not confirmed: node {other} says that it has it too"),
                None => format!("{shown} is not confirmed: the addresses of the node are still changing"),
            },
        }))
    }
}

/// Whether `name` is the node's own name. An IP address never counts: a node named after one need not have it.
fn is_name_of(node: &str, name: &str) -> bool {
    name == node && parse_ip(name).is_none()
}

/// The names and addresses in a Node's status, other than its own name.
fn addresses(node: &Value, name: &str) -> Vec<String> {
    let told = node.pointer("/status/addresses").and_then(Value::as_array);
    further_names(name, told.into_iter().flatten().filter_map(|address| address["address"].as_str()))
}

/// Canonicalizes and deduplicates names, and drops the node's own.
fn further_names<'a>(node: &str, names: impl Iterator<Item = &'a str>) -> Vec<String> {
    let names: BTreeSet<String> = names.map(canonical).filter(|name| !is_name_of(node, name)).collect();
    names.into_iter().collect()
}

#[cfg(test)]
pub(super) mod tests {
    use cluster::artifacts::node::UNINITIALIZED_TAINT;
    use serde_json::json;

    use super::super::reserved::tests::reserved;
    use super::*;
    use Objection::{Forbidden, Unconfirmed};

    /// The objection with this reason. If the reason names a node, that node is the holder.
    fn forbidden(reason: &str) -> Option<Objection> {
        let holder = reason.split_once("belongs to node ").map(|(_, node)| node.to_owned());
        Some(Forbidden { reason: reason.into(), holder })
    }

    /// A Node object whose UID is its name.
    pub fn node(name: &str, addresses: &[&str]) -> Value {
        let addresses: Vec<_> = addresses.iter().map(|it| json!({ "type": "X", "address": it })).collect();
        json!({ "metadata": { "name": name, "uid": name }, "status": { "addresses": addresses } })
    }

    fn control_plane(name: &str, addresses: &[&str]) -> Value {
        let mut node = node(name, addresses);
        node["metadata"]["labels"] = json!({ "node-role.kubernetes.io/control-plane": "" });
        node
    }

    fn notes(notes: &[(&str, &str)]) -> Notes {
        let note = |(name, addresses): &(&str, &str)| {
            let addresses = addresses.split(' ').map(str::to_owned).collect();
            ((*name).to_owned(), Note { uid: (*name).to_owned(), addresses })
        };
        notes.iter().map(note).collect()
    }

    /// What is to be written: `name: addresses`, or `name: gone`.
    fn changes(nodes: &Nodes) -> Vec<String> {
        let show = |(name, note): (&String, &Option<Note>)| {
            let note = note.as_ref().map_or("gone".to_owned(), |note| note.addresses.join(" "));
            format!("{name}: {note}")
        };
        nodes.changes.iter().map(show).collect()
    }

    #[test]
    fn a_node_is_what_it_was_when_it_was_first_seen() {
        let first = Nodes::observe(&[node("a", &["10.0.0.5", "a"])], Notes::new(), reserved());
        assert_eq!(changes(&first), ["a: 10.0.0.5"]);
        assert_eq!((first.objection("a", "a"), first.objection("a", "10.0.0.5")), (None, None));
        // Later the node claims a second address.
        let later = [node("a", &["10.0.0.5", "10.0.0.6", "a"])];
        let later = Nodes::observe(&later, notes(&[("a", "10.0.0.5")]), reserved());
        assert!(changes(&later).is_empty());
        assert_eq!(later.objection("a", "10.0.0.5"), None);
        let reason = "10.0.0.6 is new: until now the node had a, 10.0.0.5".to_owned();
        assert_eq!(later.objection("a", "10.0.0.6"), Some(Unconfirmed(reason)));
    }

    #[test]
    fn a_node_made_anew_is_seen_for_the_first_time() {
        let mut again = node("a", &["10.0.0.7"]);
        again["metadata"]["uid"] = "another".into();
        let nodes = Nodes::observe(&[again], notes(&[("a", "10.0.0.5"), ("b", "10.0.0.6")]), reserved());
        assert_eq!(changes(&nodes), ["a: 10.0.0.7", "b: gone"]);
    }

    #[test]
    fn nobody_is_noted_as_somebody_else() {
        let check = |address: &str, expected: &str| {
            let objects = [node("a", &["10.0.0.5"]), node("evil", &["10.0.0.9", address])];
            let nodes = Nodes::observe(&objects, notes(&[("a", "10.0.0.5")]), reserved());
            assert!(changes(&nodes).is_empty(), "{address}");
            assert_eq!(nodes.objection("evil", address), forbidden(&format!("{address} {expected}")));
            assert_eq!(nodes.objection("a", "10.0.0.5"), None);
        };
        check("10.0.0.5", "belongs to node a");
        check("a", "belongs to node a");
        check("10.0.0.1", "belongs to the API servers");
        check("api.example.org", "belongs to the API servers");
        check("kubernetes.default.svc", "belongs to Services");
        check("127.0.0.1", "is a loopback name or address");
    }

    #[test]
    fn who_has_very_many_addresses_waits_for_a_person() {
        let check = |count: usize, noted: usize| {
            let addresses: Vec<String> = (0..count).map(|number| format!("10.1.0.{number}")).collect();
            let addresses: Vec<&str> = addresses.iter().map(String::as_str).collect();
            let nodes = Nodes::observe(&[node("a", &addresses)], Notes::new(), reserved());
            assert_eq!(nodes.changes.len(), noted, "{count}");
        };
        check(32, 1);
        check(33, 0);
    }

    #[test]
    fn who_was_noted_cannot_keep_addresses_from_new_nodes() {
        let objects = [node("evil", &["10.0.0.9", "10.0.0.5"]), node("a", &["10.0.0.5"])];
        let nodes = Nodes::observe(&objects, notes(&[("evil", "10.0.0.9")]), reserved());
        assert_eq!(changes(&nodes), ["a: 10.0.0.5"]);
    }

    #[test]
    fn what_was_never_noted_keeps_nothing_from_others() {
        let many: Vec<String> = (0..40).map(|number| format!("10.0.0.{number}")).collect();
        let many: Vec<&str> = many.iter().map(String::as_str).collect();
        for claims in [&["10.0.0.5", "127.0.0.1"][..], &many] {
            let nodes =
                Nodes::observe(&[node("evil", claims), node("a", &["10.0.0.5"])], Notes::new(), reserved());
            assert_eq!(changes(&nodes), ["a: 10.0.0.5"]);
            assert!(matches!(nodes.objection("evil", "10.0.0.5"), Some(Forbidden { .. })));
        }
    }

    #[test]
    fn a_person_decides_between_two_new_nodes() {
        let objects = [node("evil", &["10.0.0.5"]), node("a", &["10.0.0.5"])];
        let mut nodes = Nodes::observe(&objects, Notes::new(), reserved());
        assert!(changes(&nodes).is_empty());
        let reason = "10.0.0.5 is not confirmed: node evil says that it has it too".to_owned();
        assert_eq!(nodes.objection("a", "10.0.0.5"), Some(Unconfirmed(reason)));
        nodes.confirm("a", &["10.0.0.5".to_owned()]);
        assert_eq!(nodes.objection("a", "10.0.0.5"), None);
        assert_eq!(nodes.objection("evil", "10.0.0.5"), forbidden("10.0.0.5 belongs to node a"));
    }

    #[test]
    fn control_plane_nodes_have_the_addresses_of_their_api_servers() {
        let nodes = Nodes::observe(
            &[control_plane("cp1", &["10.0.0.1", "cp1"]), node("api.example.org", &["10.0.0.9"])],
            Notes::new(),
            reserved(),
        );
        assert_eq!(changes(&nodes), ["api.example.org: 10.0.0.9", "cp1: 10.0.0.1"]);
        assert_eq!(nodes.objection("cp1", "10.0.0.1"), None);
        // A worker node that is named like the API servers does not even get its own name.
        let expected = forbidden("api.example.org belongs to the API servers");
        assert_eq!(nodes.objection("api.example.org", "api.example.org"), expected);
    }

    #[test]
    fn the_name_of_a_node_is_no_proof_of_an_address() {
        let objects =
            [node("10.0.0.5", &["10.0.0.5"]), node("a", &["10.0.0.5"]), node("10.0.0.6", &["10.0.0.6"])];
        let nodes = Nodes::observe(&objects, notes(&[("a", "10.0.0.5")]), reserved());
        assert_eq!(changes(&nodes), ["10.0.0.6: 10.0.0.6"]);
        assert_eq!(nodes.objection("10.0.0.5", "10.0.0.5"), forbidden("10.0.0.5 belongs to node a"));
        assert_eq!(nodes.objection("10.0.0.6", "10.0.0.6"), None);
    }

    #[test]
    fn the_controller_of_a_cloud_comes_first() {
        let mut object = node("a", &["10.0.0.5"]);
        object["spec"]["taints"] = json!([{ "key": UNINITIALIZED_TAINT, "effect": "NoSchedule" }]);
        let nodes = Nodes::observe(&[object], Notes::new(), reserved());
        assert!(changes(&nodes).is_empty());
        assert!(matches!(nodes.objection("a", "10.0.0.5"), Some(Unconfirmed(_))));
    }
}
