//! Reads a snapshot's revision, members and cluster configuration.

use std::collections::BTreeMap;

use prost::Message;
use serde_json::Value;

use super::database::Database;
use super::{SnapshotError, stored_pod};
use crate::api::{StoredComponent, StoredConfiguration};
use crate::artifacts::node::FLANNEL_ADDRESS_ANNOTATION;
use crate::artifacts::static_pod::Component;
use crate::etcd::Member;
use crate::etcd::messages::KeyValue;

/// The etcd path of the `kube-system` ConfigMaps, after the API server's prefix.
const CONFIG_MAPS: &str = "/configmaps/kube-system/";
/// The ConfigMap entries to extract: the cluster's configuration, and the CA that all Pods trust.
const ENTRIES: [(&str, &str); 4] = [
    ("kubeadm-config", "ClusterConfiguration"),
    ("kubelet-config", "kubelet"),
    ("kube-proxy", "config.conf"),
    (AUTHORITY, "ca.crt"),
];
/// The ends of other etcd paths.
pub(crate) const SYSTEM_NAMESPACE: &str = "/namespaces/kube-system";
const SYSTEM_PODS: &str = "/pods/kube-system/";
const NODES: &str = "/minions/";
const AUTHORITY: &str = "kube-root-ca.crt";
/// The number of bytes read to identify a record. It begins with its key, which is shorter than this for [`ENTRIES`].
const BEGINNING: usize = 256;
/// The suffix of a revision that deletes its key.
const DELETED: u8 = b't';

/// A summary of a snapshot's contents.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Contents {
    /// The newest revision.
    pub revision: u64,
    /// The number of key revisions.
    pub records: u64,
    /// The version of the storage format. Present since etcd 3.6.
    pub storage_version: Option<String>,
    /// The members of the cluster, by name.
    pub members: Vec<String>,
    /// The members' client URLs.
    pub client_urls: Vec<String>,
    /// The extracted [`ENTRIES`], by ConfigMap name.
    entries: BTreeMap<&'static str, Entry>,
    /// The keys that may be those of Nodes, with their machine IDs, or of the namespace `kube-system`, with its UID.
    objects: BTreeMap<String, Entry>,
    /// The addresses that Flannel has published, by the keys of the Nodes.
    flannel_addresses: BTreeMap<String, Entry>,
    /// The Pods of the control plane as JSON, by their keys. A deleted Pod stays for as long as an earlier revision has it.
    static_pods: BTreeMap<String, Entry>,
}

/// A ConfigMap entry at its newest revision.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Entry {
    /// The encoded revision, whose bytes sort in revision order.
    revision: Vec<u8>,
    /// `None` if the ConfigMap was deleted or is encrypted.
    value: Option<String>,
}

impl Entry {
    /// Takes the value, unless a later revision is known.
    fn update(&mut self, revision: &[u8], value: Option<String>) {
        if self.revision.as_slice() <= revision {
            *self = Self { revision: revision.to_vec(), value: value.filter(|_| !is_deletion(revision)) };
        }
    }
}

/// The API server's wrapper for protobuf objects, which follows the [`PROTOBUF`] prefix.
#[derive(Clone, PartialEq, Eq, Message)]
struct Stored {
    #[prost(bytes = "vec", tag = "2")]
    raw: Vec<u8>,
}

#[derive(Clone, PartialEq, Eq, Message)]
struct ConfigMap {
    #[prost(btree_map = "string, string", tag = "2")]
    data: BTreeMap<String, String>,
}

#[derive(Clone, PartialEq, Eq, Message)]
struct AnyObject {
    #[prost(message, tag = "1")]
    metadata: Option<Metadata>,
}

#[derive(Clone, PartialEq, Eq, Message)]
struct Metadata {
    #[prost(string, tag = "5")]
    uid: String,
    #[prost(btree_map = "string, string", tag = "12")]
    annotations: BTreeMap<String, String>,
}

#[derive(Clone, PartialEq, Eq, Message)]
struct Node {
    #[prost(message, tag = "3")]
    status: Option<NodeStatus>,
}

#[derive(Clone, PartialEq, Eq, Message)]
struct NodeStatus {
    #[prost(message, tag = "7")]
    node_info: Option<NodeSystemInfo>,
}

#[derive(Clone, PartialEq, Eq, Message)]
struct NodeSystemInfo {
    #[prost(string, tag = "1")]
    machine_id: String,
}

const PROTOBUF: &[u8] = b"k8s\0";

/// The members that a database lists, by name and addresses.
pub(super) fn members(database: &Database<'_>) -> Result<Vec<Member>, SnapshotError> {
    let mut members = Vec::new();
    database.each(b"members", |_, member| {
        let member: Value = serde_json::from_slice(&member.whole()?).unwrap_or_default();
        let urls = |kind: &str| {
            let urls = member[kind].as_array().into_iter().flatten();
            urls.filter_map(|url| Some(url.as_str()?.to_owned())).collect()
        };
        members.push(Member {
            id: member["id"].as_u64().unwrap_or_default(),
            name: member["name"].as_str().unwrap_or_default().to_owned(),
            peer_urls: urls("peerURLs"),
            client_urls: urls("clientURLs"),
            ..Member::default()
        });
        Ok(())
    })?;
    Ok(members)
}

impl Contents {
    pub(super) fn read(database: &Database<'_>) -> Result<Self, SnapshotError> {
        let mut contents = Self::default();
        database.each(b"key", |revision, record| {
            contents.count(revision);
            // Most records are not these ConfigMaps, and need not be read in full.
            let start = record.start(BEGINNING)?;
            match key_of(&start) {
                Some(key) if key.ends_with(SYSTEM_NAMESPACE) => {
                    let uid =
                        KeyValue::decode(&*record.whole()?).ok().and_then(|record| uid_of(&record.value));
                    contents.add_object(key, revision, uid);
                }
                Some(key) if key.contains(NODES) => contents.add_node(key, revision, &record.whole()?),
                Some(key) if is_static_pod(key) && !is_deletion(revision) => {
                    contents.add_static_pod(key, revision, &record.whole()?)
                }
                _ if is_config_map(&start) => contents.add(revision, &record.whole()?),
                _ => {}
            }
            Ok(())
        })?;
        database.each(b"meta", |name, value| {
            if name == b"storageVersion" {
                contents.storage_version = Some(String::from_utf8_lossy(&value.whole()?).into_owned());
            }
            Ok(())
        })?;
        for member in members(database)? {
            contents.client_urls.extend(member.client_urls);
            contents.members.extend(Some(member.name).filter(|name| !name.is_empty()));
        }
        contents.members.sort();
        Ok(contents)
    }

    fn count(&mut self, revision: &[u8]) {
        self.records += 1;
        self.revision = revision.first_chunk().copied().map_or(0, u64::from_be_bytes).max(self.revision);
    }

    /// Processes one revision of a ConfigMap. Revisions come in any order.
    fn add(&mut self, revision: &[u8], record: &[u8]) {
        let Ok(record) = KeyValue::decode(record) else { return };
        let key = String::from_utf8_lossy(&record.key);
        let name = key.split_once(CONFIG_MAPS).map_or("", |(_, name)| name);
        let Some((name, entry)) = ENTRIES.iter().find(|(known, _)| *known == name) else { return };
        self.entries.entry(name).or_default().update(revision, config_map_entry(&record.value, entry));
    }

    fn add_object(&mut self, key: &str, revision: &[u8], value: Option<String>) {
        self.objects.entry(key.to_owned()).or_default().update(revision, value);
    }

    fn add_node(&mut self, key: &str, revision: &[u8], record: &[u8]) {
        let node = KeyValue::decode(record).unwrap_or_default().value;
        self.add_object(key, revision, Some(machine_id_of(&node).unwrap_or_default()));
        let address = metadata_of(&node).and_then(|mut it| it.annotations.remove(FLANNEL_ADDRESS_ANNOTATION));
        self.flannel_addresses.entry(key.to_owned()).or_default().update(revision, address);
    }

    fn add_static_pod(&mut self, key: &str, revision: &[u8], record: &[u8]) {
        let known = self.static_pods.entry(key.to_owned()).or_default();
        if known.revision.as_slice() <= revision {
            let pod =
                KeyValue::decode(record).ok().and_then(|record| match record.value.strip_prefix(PROTOBUF) {
                    Some(stored) => stored_pod::parse(&Stored::decode(stored).ok()?.raw),
                    None => serde_json::from_slice(&record.value).ok(),
                });
            *known = Entry { revision: revision.to_vec(), value: pod.map(|pod| pod.to_string()) };
        }
    }

    /// The Pods of the control plane, with the fields that a repair needs. Encrypted ones are left out.
    pub fn static_pods(&self) -> impl Iterator<Item = Value> {
        self.static_pods.values().filter_map(|entry| serde_json::from_str(entry.value.as_ref()?).ok())
    }

    /// The prefix of the API server's keys.
    pub fn prefix(&self) -> Option<&str> {
        Some(self.system_namespace()?.0)
    }

    /// The API server's prefix, and the namespace `kube-system`. Objects in a namespace `namespaces` have longer keys.
    fn system_namespace(&self) -> Option<(&str, &Entry)> {
        let found =
            self.objects.iter().filter_map(|(key, entry)| Some((key.strip_suffix(SYSTEM_NAMESPACE)?, entry)));
        found.min_by_key(|(prefix, _)| prefix.len())
    }

    /// The UID of the namespace `kube-system`, which identifies a cluster for all its life.
    pub fn cluster_uid(&self) -> Option<&str> {
        self.system_namespace()?.1.value.as_deref()
    }

    /// The names of the Nodes.
    pub fn nodes(&self) -> Vec<&str> {
        self.machine_ids().into_keys().collect()
    }

    /// The machine ID of each Node. It is empty if the Node is encrypted.
    pub fn machine_ids(&self) -> BTreeMap<&str, &str> {
        self.by_node(&self.objects)
    }

    /// The address at which Flannel expects each node's packets.
    pub fn flannel_addresses(&self) -> BTreeMap<&str, &str> {
        self.by_node(&self.flannel_addresses)
    }

    fn by_node<'a>(&self, entries: &'a BTreeMap<String, Entry>) -> BTreeMap<&'a str, &'a str> {
        let prefix = format!("{}{NODES}", self.system_namespace().map_or("", |(prefix, _)| prefix));
        entries
            .iter()
            .filter_map(|(key, entry)| key.strip_prefix(&prefix).zip(entry.value.as_deref()))
            .collect()
    }

    fn entry(&self, name: &str) -> Option<&str> {
        self.entries.get(name)?.value.as_deref()
    }

    /// The cluster's `ClusterConfiguration`, as `kubeadm` stored it.
    pub fn cluster_configuration(&self) -> Option<&str> {
        self.entry("kubeadm-config")
    }

    /// Whether kubeadm has stored a configuration, encrypted or not.
    pub fn has_configuration(&self) -> bool {
        self.entries.contains_key("kubeadm-config")
    }

    /// The stored configuration; `None` if it is missing or encrypted.
    pub fn stored_configuration(&self) -> Option<StoredConfiguration> {
        let component = |name| Some(StoredComponent { text: self.entry(name)?.into(), generated: false });
        let cluster = self.cluster_configuration()?.into();
        Some(StoredConfiguration {
            cluster,
            kubelet: component("kubelet-config"),
            kube_proxy: component("kube-proxy"),
        })
    }

    /// Returns the cluster's whole configuration as one multi-document file.
    pub fn configuration(&self) -> Option<String> {
        self.cluster_configuration()?;
        let documents = ENTRIES.iter().filter(|(name, _)| *name != AUTHORITY);
        let documents: Vec<&str> =
            documents.filter_map(|(name, _)| Some(self.entry(name)?.trim_end())).collect();
        Some(documents.join("\n---\n") + "\n")
    }

    /// Whether the snapshot has any of the ConfigMaps that every cluster has, encrypted or not. A snapshot of events has none.
    pub fn has_cluster(&self) -> bool {
        !self.entries.is_empty()
    }

    /// Returns the cluster CA in PEM.
    pub fn authority(&self) -> Option<&str> {
        self.entry(AUTHORITY)
    }
}

/// Whether a revision is the one at which its key was deleted.
pub(super) fn is_deletion(revision: &[u8]) -> bool {
    revision.len() == 18 && revision.last() == Some(&DELETED)
}

fn is_static_pod(key: &str) -> bool {
    let name = key.split_once(SYSTEM_PODS).map_or("", |(_, name)| name);
    Component::ALL.iter().any(|component| name.starts_with(component.name()))
}

/// Whether a record with this beginning belongs to a `kube-system` ConfigMap.
fn is_config_map(start: &[u8]) -> bool {
    start.windows(CONFIG_MAPS.len()).any(|part| part == CONFIG_MAPS.as_bytes())
}

/// Returns an entry of a stored ConfigMap, or `None` if the ConfigMap is encrypted.
fn config_map_entry(value: &[u8], name: &str) -> Option<String> {
    match value.strip_prefix(PROTOBUF) {
        Some(stored) => {
            let stored = Stored::decode(stored).ok()?;
            ConfigMap::decode(stored.raw.as_slice()).ok()?.data.remove(name)
        }
        None => {
            let object: Value = serde_json::from_slice(value).ok()?;
            object.get("data")?.get(name)?.as_str().map(str::to_owned)
        }
    }
}

/// The key of a record with this beginning. It is the first field.
fn key_of(start: &[u8]) -> Option<&str> {
    let mut rest = start.strip_prefix(b"\n")?;
    let length = prost::decode_length_delimiter(&mut rest).ok()?;
    str::from_utf8(rest.get(..length)?).ok()
}

fn machine_id_of(value: &[u8]) -> Option<String> {
    let stored = Stored::decode(value.strip_prefix(PROTOBUF)?).ok()?;
    Some(Node::decode(stored.raw.as_slice()).ok()?.status?.node_info?.machine_id)
}

/// The UID of a stored object, or `None` if the object is encrypted.
pub(crate) fn uid_of(value: &[u8]) -> Option<String> {
    if value.starts_with(PROTOBUF) {
        return Some(metadata_of(value)?.uid);
    }
    serde_json::from_slice::<Value>(value).ok()?["metadata"]["uid"].as_str().map(str::to_owned)
}

fn metadata_of(value: &[u8]) -> Option<Metadata> {
    let stored = Stored::decode(value.strip_prefix(PROTOBUF)?).ok()?;
    AnyObject::decode(stored.raw.as_slice()).ok()?.metadata
}

#[cfg(test)]
mod tests {
    use super::*;

    fn revision(main: u64) -> Vec<u8> {
        [&main.to_be_bytes(), b"_".as_slice(), &[0; 8]].concat()
    }

    fn record(key: &str, value: &[u8]) -> Vec<u8> {
        KeyValue { key: key.into(), value: value.to_vec() }.encode_to_vec()
    }

    fn stored(text: &str) -> Vec<u8> {
        let data = BTreeMap::from([("ClusterConfiguration".to_owned(), text.to_owned())]);
        let raw = ConfigMap { data }.encode_to_vec();
        [PROTOBUF, &Stored { raw }.encode_to_vec()].concat()
    }

    #[test]
    fn the_latest_configuration_counts() {
        let mut contents = Contents::default();
        let key = "/registry/configmaps/kube-system/kubeadm-config";
        contents.add(&revision(7), &record(key, &stored("new")));
        contents.add(&revision(5), &record(key, &stored("old")));
        contents.add(&revision(9), &record("/registry/configmaps/kube-system/kubeadm-config2", &stored("x")));
        assert_eq!(contents.cluster_configuration(), Some("new"));
        contents.add(&[revision(10).as_slice(), b"t"].concat(), &record(key, b""));
        assert_eq!(contents.cluster_configuration(), None);
    }

    #[test]
    fn the_latest_address_of_flannel_counts() {
        let (mut contents, key) = (Contents::default(), "/minions/w1");
        for (main, address) in [(7, "10.0.0.2"), (5, "10.0.0.1")] {
            let annotations = BTreeMap::from([(FLANNEL_ADDRESS_ANNOTATION.to_owned(), address.to_owned())]);
            let raw =
                AnyObject { metadata: Some(Metadata { annotations, ..Metadata::default() }) }.encode_to_vec();
            let node = [PROTOBUF, &Stored { raw }.encode_to_vec()].concat();
            contents.add_node(key, &revision(main), &record(key, &node));
        }
        assert_eq!(contents.flannel_addresses(), BTreeMap::from([("w1", "10.0.0.2")]));
    }

    #[test]
    fn an_entry_is_read_as_it_was_stored() {
        let check = |value: &[u8], expected: Option<&str>| {
            assert_eq!(config_map_entry(value, "ClusterConfiguration").as_deref(), expected);
        };
        check(&stored("a: 1"), Some("a: 1"));
        check(br#"{"data":{"ClusterConfiguration":"a: 1"}}"#, Some("a: 1"));
        check(b"k8s:enc:secretbox:v1:key1:\x01\x02", None);
        check(b"", None);
    }
}
