//! Parses inventories in YAML format.
//!
//! Follows Ansible's `yaml` plugin, which ignores keys that are not part of a group.

use std::path::Path;

use yaml::{Entry, Node, Value};

use super::inventory::Inventory;
use super::sources::variables_of;
use crate::FleetError;
use crate::document::{place, refused};

/// Adds a YAML inventory to `inventory`.
pub fn parse(path: &Path, root: &Node, inventory: &mut Inventory) -> Result<(), FleetError> {
    let Value::Mapping(groups) = &root.value else {
        return Err(refused(path, place(path, root.span), "an inventory is a mapping of groups"));
    };
    groups.iter().try_for_each(|group| add(path, group, inventory))
}

fn add(path: &Path, entry: &Entry, inventory: &mut Inventory) -> Result<(), FleetError> {
    let name = &entry.key;
    let fields = match &entry.value.value {
        Value::Mapping(fields) => fields.as_slice(),
        Value::Null => &[],
        _ => return Ok(()),
    };
    inventory.group(name).place.get_or_insert(place(path, entry.key_span));
    for field in fields {
        let single;
        let entries = match &field.value.value {
            Value::Mapping(entries) => entries.as_slice(),
            // A single host or group may be written as a string, without a colon.
            Value::String(text) => {
                let value = Node { value: Value::Null, span: field.value.span };
                single = [Entry { key: text.clone(), key_span: field.value.span, value }];
                &single
            }
            Value::Null => &[],
            _ if ["hosts", "children", "vars"].contains(&field.key.as_str()) => {
                let message = format!("{} of the group {name} is a mapping", field.key);
                return Err(refused(path, place(path, field.value.span), message));
            }
            _ => continue,
        };
        match field.key.as_str() {
            "hosts" => {
                for entry in entries {
                    let begin = place(path, entry.key_span);
                    let added =
                        inventory.add_hosts(&entry.key, name, variables_of(path, &entry.value), &begin);
                    added.map_err(|message| refused(path, begin, message))?;
                }
            }
            "children" => {
                for entry in entries {
                    inventory.group(&entry.key);
                    inventory.group(name).children.push(entry.key.clone());
                    add(path, entry, inventory)?;
                }
            }
            "vars" => inventory.group(name).inline.extend(variables_of(path, &field.value)),
            _ => {}
        }
    }
    Ok(())
}
