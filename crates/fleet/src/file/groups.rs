//! Groups, which hold the settings that several hosts share.
//!
//! A group has the fields of a host, except those that identify one. Its settings are merged into each of its hosts
//! before the YAML is decoded, so other code need not know about groups, and every fault keeps the position where it
//! was written.

use yaml::{Entry, Node, Span, Value};

/// The fields that a host can have and a group cannot.
pub(super) const OWN: [&str; 3] = ["name", "state", "group"];
/// The field of `ssh` that a host can have and a group cannot.
pub(super) const OWN_SSH: &str = "address";

/// Adds a `name` field to each group, so that it can be decoded like a host. Returns the fields that a group must not
/// have.
pub(super) fn name(root: &mut Node) -> Vec<(Span, String)> {
    let mut misplaced = Vec::new();
    let Some(Value::Mapping(groups)) = field(root, "groups").map(|it| &mut it.value) else {
        return misplaced;
    };
    for Entry { key, key_span, value: group } in groups {
        let own = OWN.iter().filter_map(|field| Some((*field, group.get(field)?.span)));
        let address = group.get("ssh").and_then(|ssh| Some(("ssh.address", ssh.get(OWN_SSH)?.span)));
        let sentence = |(field, span)| (span, format!("{field} belongs to a host, not to a group"));
        misplaced.extend(own.chain(address).map(sentence));
        // A key without a value is an empty group.
        if group.value == Value::Null {
            group.value = Value::Mapping(Vec::new());
        }
        if let Value::Mapping(fields) = &mut group.value {
            let name = Node { value: Value::String(key.clone()), span: *key_span };
            fields.push(Entry { key: "name".into(), key_span: *key_span, value: name });
        }
    }
    misplaced
}

/// Merges the settings of each host's group into the host.
pub(super) fn spread(root: &mut Node) {
    let groups = root.get("groups").cloned();
    let Some(Value::Sequence(hosts)) = field(root, "hosts").map(|it| &mut it.value) else { return };
    for host in hosts {
        let name = host.get("group").and_then(Node::as_str);
        let Some(mut group) = groups.as_ref().zip(name).and_then(|(all, name)| all.get(name).cloned()) else {
            continue;
        };
        if let Value::Mapping(fields) = &mut group.value {
            fields.retain(|entry| !OWN.contains(&entry.key.as_str()));
        }
        add(host, group);
    }
}

/// Merges a group's value into a host's: mappings field by field, and lists by concatenation. For scalars, the host
/// wins.
fn add(own: &mut Node, common: Node) {
    match (&mut own.value, common.value) {
        (Value::Null, value) => *own = Node { value, span: common.span },
        (Value::Mapping(own), Value::Mapping(common)) => {
            for entry in common {
                match own.iter_mut().find(|it| it.key == entry.key) {
                    Some(mine) => add(&mut mine.value, entry.value),
                    None => own.push(entry),
                }
            }
        }
        // The group's items go first, so that the host's win where the last item counts.
        (Value::Sequence(own), Value::Sequence(common)) => drop(own.splice(0..0, common)),
        _ => {}
    }
}

fn field<'a>(node: &'a mut Node, name: &str) -> Option<&'a mut Node> {
    match &mut node.value {
        Value::Mapping(fields) => fields.iter_mut().find(|it| it.key == name).map(|entry| &mut entry.value),
        _ => None,
    }
}
