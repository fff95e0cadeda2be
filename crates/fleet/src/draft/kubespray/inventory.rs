//! An Ansible inventory: groups of hosts and of groups, and the variables of both.
//!
//! Follows Ansible's `InventoryData` and `VariableManager`.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use host::diagnostic::Fault;
use serde_json::Value;

use super::pattern::{self, MAX_HOSTS};

/// The group with every host.
pub const ALL: &str = "all";
/// The variable that orders groups of the same depth.
const PRIORITY: &str = "ansible_group_priority";
/// The groups that Kubespray extends, each with the groups whose hosts it adds.
const GROWING: [(&str, &[&str]); 4] = [
    ("kube_control_plane", &["kube-master"]),
    ("kube_node", &["kube-node"]),
    ("calico_rr", &["calico-rr"]),
    ("k8s_cluster", &["kube_node", "kube_control_plane", "calico_rr"]),
];
/// The limit on the total number of group memberships.
const MAX_MEMBERSHIPS: usize = 50 * MAX_HOSTS;

/// A variable as written, before its templates are evaluated.
#[derive(Debug)]
pub struct Variable {
    pub value: Value,
    /// Where the variable is set. `None` means that the value is a Kubespray default.
    pub place: Option<String>,
}

/// Variables that are set in one place.
pub type Layer = BTreeMap<String, Arc<Variable>>;

/// A group of hosts and child groups, with its variables.
#[derive(Debug, Default)]
pub struct Group {
    /// The position where the group is first defined.
    pub place: Option<String>,
    pub hosts: Vec<String>,
    pub children: Vec<String>,
    /// The variables in the inventory file itself.
    pub inline: Layer,
    /// The variables from `group_vars`.
    pub beside: Layer,
}

/// The variables of a single host, from the inventory file and from `host_vars`.
#[derive(Debug, Default)]
pub struct Own {
    pub inline: Layer,
    pub beside: Layer,
}

/// An inventory that is still being read.
#[derive(Debug, Default)]
pub struct Inventory {
    pub groups: BTreeMap<String, Group>,
    pub hosts: BTreeMap<String, Own>,
    /// Notes for the user about the inventory files.
    pub notes: Vec<Fault>,
}

/// An inventory whose group memberships and variable precedence are resolved.
#[derive(Debug, Default)]
pub struct ResolvedInventory {
    /// The hosts of each group, including those of its children, in the order in which they are listed.
    pub members: BTreeMap<String, Vec<String>>,
    /// The groups of each host, except `all`.
    pub groups: BTreeMap<String, Vec<String>>,
    /// The variables of each host. Later layers take precedence.
    pub layers: BTreeMap<String, Vec<Arc<Layer>>>,
}

impl Inventory {
    /// Returns a group, and creates it if it does not exist.
    pub fn group(&mut self, name: &str) -> &mut Group {
        self.groups.entry(name.to_owned()).or_default()
    }

    /// Adds the hosts of a pattern to a group, each with these variables.
    pub fn add_hosts(
        &mut self,
        pattern: &str,
        group: &str,
        mut variables: Layer,
        place: &str,
    ) -> Result<(), String> {
        let hosts = pattern::parse(pattern)?;
        if let Some(port) = hosts.port {
            let port = Variable { value: port.into(), place: Some(place.to_owned()) };
            variables.entry("ansible_port".into()).or_insert(Arc::new(port));
        }
        for name in hosts.names {
            self.hosts.entry(name.clone()).or_default().inline.extend(variables.clone());
            self.group(group).hosts.push(name);
        }
        if self.hosts.len() > MAX_HOSTS {
            Err(format!("there are more than {MAX_HOSTS} hosts"))
        } else {
            Ok(())
        }
    }

    /// Resolves group memberships and variable precedence. Fails if a group contains itself.
    pub fn resolve(self) -> Result<ResolvedInventory, String> {
        let depths = self.depths()?;
        let mut order: Vec<&str> = self.groups.keys().map(String::as_str).collect();
        order.sort_by_key(|name| depths.get(*name));
        let mut members: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        let mut total = 0;
        // Start with the deepest groups, so that children are resolved before their parents.
        for name in order.iter().rev() {
            let Some(group) = self.groups.get(*name) else { continue };
            let inner =
                group.children.iter().filter_map(|child| members.get(child.as_str())).flatten().copied();
            let mut known = BTreeSet::new();
            let all = group.hosts.iter().map(String::as_str).chain(inner).filter(|host| known.insert(*host));
            let all: Vec<&str> = all.collect();
            total += all.len();
            if total > MAX_MEMBERSHIPS {
                return Err(format!("{name} and other groups have too many hosts"));
            }
            members.insert(name, all);
        }
        for (name, sources) in GROWING {
            let found = sources.iter().filter_map(|source| members.get(source)).flatten();
            let found: Vec<&str> = found.copied().collect();
            let group = members.entry(name).or_default();
            let mut known: BTreeSet<&str> = group.iter().copied().collect();
            group.extend(found.into_iter().filter(|host| known.insert(host)));
        }
        members.insert(ALL, self.hosts.keys().map(String::as_str).collect());
        let members: BTreeMap<String, Vec<String>> = members
            .into_iter()
            .map(|(name, hosts)| (name.to_owned(), hosts.into_iter().map(str::to_owned).collect()))
            .collect();
        let mut groups: BTreeMap<String, Vec<String>> =
            self.hosts.keys().map(|host| (host.clone(), Vec::new())).collect();
        for (name, hosts) in members.iter().filter(|(name, _)| *name != ALL) {
            hosts.iter().for_each(|host| groups.entry(host.clone()).or_default().push(name.clone()));
        }
        Ok(ResolvedInventory { layers: self.layers(&depths, &members), members, groups })
    }

    /// Orders the variables of each host by rising precedence: outer groups before inner ones, the inventory before
    /// variable files, and the host's own last.
    fn layers(
        mut self,
        depths: &BTreeMap<String, usize>,
        members: &BTreeMap<String, Vec<String>>,
    ) -> BTreeMap<String, Vec<Arc<Layer>>> {
        let mut order: Vec<(usize, i64, &String)> = members
            .keys()
            .map(|name| {
                let priority = self.groups.get(name).and_then(|group| group.inline.get(PRIORITY));
                let priority =
                    priority.and_then(|it| it.value.as_i64().or_else(|| it.value.as_str()?.parse().ok()));
                (depths.get(name).copied().unwrap_or(1), priority.unwrap_or(1), name)
            })
            .collect();
        order.sort();
        let mut layers: BTreeMap<String, Vec<Arc<Layer>>> = BTreeMap::new();
        let mut add = |hosts: &[String], layer: Layer| {
            let layer = Arc::new(layer);
            if !layer.is_empty() {
                hosts.iter().for_each(|host| layers.entry(host.clone()).or_default().push(layer.clone()));
            }
        };
        let parts: [fn(&mut Group) -> &mut Layer; 2] = [|group| &mut group.inline, |group| &mut group.beside];
        for part in parts {
            for (.., name) in &order {
                let Some(group) = self.groups.get_mut(*name) else { continue };
                add(&members[*name], std::mem::take(part(group)));
            }
        }
        for (name, own) in self.hosts {
            let name = [name];
            add(&name, own.inline);
            add(&name, own.beside);
        }
        layers
    }

    /// Returns the nesting depth of each group.
    fn depths(&self) -> Result<BTreeMap<String, usize>, String> {
        let mut parents: BTreeMap<&str, usize> = self.groups.keys().map(|name| (name.as_str(), 0)).collect();
        for child in self.groups.values().flat_map(|group| &group.children) {
            *parents.entry(child).or_default() += 1;
        }
        let depth_of = |name: &str| usize::from(name != ALL);
        let mut depths: BTreeMap<String, usize> =
            parents.keys().map(|name| ((*name).to_owned(), depth_of(name))).collect();
        let mut next: VecDeque<&str> =
            parents.iter().filter(|(_, count)| **count == 0).map(|(name, _)| *name).collect();
        while let Some(name) = next.pop_front() {
            let depth = depths[name] + 1;
            for child in self.groups.get(name).into_iter().flat_map(|group| &group.children) {
                let reached = depths.entry(child.clone()).or_default();
                *reached = depth.max(*reached);
                let left = parents.entry(child).or_default();
                *left -= 1;
                if *left == 0 {
                    next.push_back(child);
                }
            }
        }
        match parents.into_iter().find(|(_, left)| *left > 0) {
            Some((name, _)) => Err(format!("the group {name} contains itself")),
            None => Ok(depths),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn layer(value: i64) -> Layer {
        Layer::from([("x".into(), Arc::new(Variable { value: value.into(), place: None }))])
    }

    #[track_caller]
    fn check(inventory: Inventory, expected: &[i64]) {
        let layers = inventory.resolve().unwrap().layers;
        let found: Vec<i64> = layers["n1"].iter().filter_map(|layer| layer["x"].value.as_i64()).collect();
        assert_eq!(found, expected);
    }

    #[test]
    fn narrower_groups_count_more_and_files_more_than_the_inventory() {
        let mut inventory = Inventory::default();
        inventory.add_hosts("n1", "z-inner", layer(6), "").unwrap();
        inventory.group("outer").children.push("z-inner".into());
        for (name, inline, beside) in [("all", 0, 3), ("outer", 1, 4), ("z-inner", 2, 5)] {
            (inventory.group(name).inline, inventory.group(name).beside) = (layer(inline), layer(beside));
        }
        check(inventory, &[0, 1, 2, 3, 4, 5, 6]);
    }

    #[test]
    fn groups_of_one_depth_are_ordered_by_priority_and_name() {
        let mut inventory = Inventory::default();
        for (name, value) in [("a", 3), ("b", 1), ("c", 2)] {
            inventory.add_hosts("n1", name, Layer::new(), "").unwrap();
            inventory.group(name).inline = layer(value);
        }
        let priority = Arc::new(Variable { value: "10".into(), place: None });
        inventory.group("a").inline.insert(PRIORITY.into(), priority);
        check(inventory, &[1, 2, 3]);
    }

    #[test]
    fn kubespray_knows_groups_by_their_earlier_names() {
        let mut inventory = Inventory::default();
        inventory.add_hosts("m[1:2]", "kube-master", Layer::new(), "").unwrap();
        inventory.add_hosts("w1", "kube_node", Layer::new(), "").unwrap();
        let members = inventory.resolve().unwrap().members;
        assert_eq!(members["kube_control_plane"], ["m1", "m2"]);
        assert_eq!(members["k8s_cluster"], ["w1", "m1", "m2"]);
    }

    #[test]
    fn a_group_cannot_contain_itself() {
        let mut inventory = Inventory::default();
        inventory.group("a").children.push("b".into());
        inventory.group("b").children.push("a".into());
        assert_eq!(inventory.resolve().unwrap_err(), "the group a contains itself");
    }
}
