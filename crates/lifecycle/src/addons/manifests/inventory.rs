//! The ConfigMap in which a cluster lists the objects and releases that it got from the field `manifests`.

use std::collections::{BTreeMap, BTreeSet};

use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::kube::{ApiError, Client, ObjectPath};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{NodeError, ObjectId, failed};

const NAME: &str = "kubewright-manifests";
const KEY: &str = "inventory.json";
const VERSION: u32 = 1;

/// What the entries of a cluster file have put into the cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Inventory {
    version: u32,
    /// The entries, in the order in which they were first applied.
    pub entries: Vec<InventoryEntry>,
}

/// What one entry has put into the cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct InventoryEntry {
    /// The name of the entry in the cluster file.
    pub name: String,
    /// The objects that were applied, or that were kept when a chart dropped them. An object is listed before it is created.
    pub objects: BTreeSet<ObjectId>,
    /// Whether the objects have become ready since they last changed.
    pub is_finished: bool,
    /// The digests of the Jobs that have run, and then delete themselves.
    pub jobs: BTreeSet<String>,
    /// The Helm release, if the entry is a chart.
    pub release: Option<ReleaseRecord>,
}

/// The Helm release of an entry, which has the entry's name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ReleaseRecord {
    /// The namespace of the release.
    pub namespace: String,
    /// The objects of the release; `None` until Helm has succeeded and they have become ready.
    pub objects: Option<BTreeSet<ObjectId>>,
    /// Whether this revision has been ready before, although `objects` is `None` while edits are undone.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub was_ready: bool,
}

impl Inventory {
    /// Finds an entry by its name.
    pub fn find(&self, name: &str) -> Option<&InventoryEntry> {
        self.entries.iter().find(|entry| entry.name == name)
    }

    /// The entry with this name, which is added if it is missing.
    #[allow(clippy::indexing_slicing, reason = "the position was just found or filled")]
    pub(super) fn entry(&mut self, name: &str) -> &mut InventoryEntry {
        let position = self.entries.iter().position(|entry| entry.name == name).unwrap_or_else(|| {
            self.entries.push(InventoryEntry { name: name.into(), ..InventoryEntry::default() });
            self.entries.len() - 1
        });
        &mut self.entries[position]
    }

    /// Lists objects under an entry, and under no other.
    pub(super) fn assign(&mut self, name: &str, objects: &[ObjectId]) {
        let mut objects: BTreeSet<ObjectId> = objects.iter().cloned().collect();
        self.entries.iter_mut().for_each(|entry| entry.objects.retain(|id| !objects.contains(id)));
        self.entry(name).objects.append(&mut objects);
    }

    pub(super) async fn load(client: &Client) -> Result<Self, NodeError> {
        Self::parse(stored(client).await.map_err(failed)?.as_ref())
    }

    /// Changes the stored inventory. The cluster's lock keeps other writers away.
    pub(super) async fn change(client: &Client, change: impl FnOnce(&mut Self)) -> Result<(), NodeError> {
        let found = stored(client).await.map_err(failed)?;
        let earlier = Self::parse(found.as_ref())?;
        let mut inventory = earlier.clone();
        change(&mut inventory);
        inventory.entries.retain(|entry| !entry.objects.is_empty() || entry.release.is_some());
        if inventory == earlier {
            return Ok(());
        }
        let exists = found.is_some();
        let empty = || json!({ "apiVersion": "v1", "kind": "ConfigMap", "metadata": { "name": NAME, "namespace": KUBE_SYSTEM } });
        let mut map = found.unwrap_or_else(empty);
        map["data"] = json!(BTreeMap::from([(KEY, json!(inventory).to_string())]));
        if exists { client.replace(&map).await } else { client.create(&map).await }.map(drop).map_err(failed)
    }

    fn parse(map: Option<&Value>) -> Result<Self, NodeError> {
        let Some(map) = map else { return Ok(Self { version: VERSION, entries: Vec::new() }) };
        let unusable = |reason: String| NodeError::Notes {
            path: format!("ConfigMap {KUBE_SYSTEM}/{NAME}").into(),
            reason,
        };
        let inventory: Self = serde_json::from_str(map["data"][KEY].as_str().unwrap_or_default())
            .map_err(|e| unusable(e.to_string()))?;
        if inventory.version == VERSION {
            Ok(inventory)
        } else {
            Err(unusable("a later release of Kubewright has written it".into()))
        }
    }
}

async fn stored(client: &Client) -> Result<Option<Value>, ApiError> {
    client.find(&ObjectPath::collection("v1", "ConfigMap", KUBE_SYSTEM)?.named(NAME)).await
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Result<Inventory, NodeError> {
        Inventory::parse(Some(&json!({ "data": { KEY: text } })))
    }

    #[test]
    fn an_object_that_moves_to_another_entry_is_listed_once() {
        let object =
            [ObjectId::of(&json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": "a" } }))];
        let mut inventory = Inventory::default();
        inventory.assign("former", &object);
        inventory.assign("present", &object);
        assert_eq!(inventory.entries.iter().map(|entry| entry.objects.len()).collect::<Vec<_>>(), [0, 1]);
    }

    #[test]
    fn an_inventory_of_version_1_opens() {
        let inventory =
            parse(include_str!("../../../../../tests/stored/v1/manifests/inventory.json")).unwrap();
        assert_eq!(
            inventory.find("metrics-server").unwrap().release.as_ref().unwrap().namespace,
            "kube-system"
        );
        let addresses = inventory.find("addresses").unwrap();
        assert!(
            addresses.is_finished
                && addresses
                    .objects
                    .iter()
                    .any(|id| id.to_string() == "IPAddressPool metallb-system/services")
        );
    }

    #[test]
    fn a_damaged_or_later_inventory_is_not_an_empty_one() {
        assert!(parse("").is_err() && parse(r#"{"version": 2, "entries": []}"#).is_err());
    }
}
