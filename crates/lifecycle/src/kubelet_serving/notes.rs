//! Stores the addresses that nodes had when they were first seen, or that an administrator has confirmed.
//!
//! A Node's addresses and annotations are written by that node's own kubelet. No kubelet can write a ConfigMap, whichever
//! plugins the API server has.

use std::collections::BTreeMap;
use std::fmt;

use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::kube::{ApiError, Client, ObjectPath};
use serde_json::{Value, json};

use super::reserved::canonical;

const CONFIG_MAP: &str = "kubewright-node-addresses";

/// What is known of a node besides its name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Note {
    /// The UID of the Node that was seen. A Node with the same name and another UID is a different or recreated machine.
    pub uid: String,
    /// Further names, and addresses.
    pub addresses: Vec<String>,
}

impl Note {
    fn parse(text: &str) -> Self {
        let mut words = text.split_ascii_whitespace();
        Self { uid: words.next().unwrap_or_default().to_owned(), addresses: words.map(canonical).collect() }
    }
}

/// The format in the ConfigMap, which administrators may read and edit.
impl fmt::Display for Note {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.uid)?;
        self.addresses.iter().try_for_each(|address| write!(f, " {address}"))
    }
}

/// The note of each node.
pub(super) type Notes = BTreeMap<String, Note>;

pub(super) async fn read(client: &Client) -> Result<Notes, ApiError> {
    let path = ObjectPath::collection("v1", "ConfigMap", KUBE_SYSTEM)?.named(CONFIG_MAP);
    let found = client.find(&path).await?;
    let data = found.as_ref().and_then(|found| found["data"].as_object());
    let note =
        |(name, text): (&String, &Value)| (name.clone(), Note::parse(text.as_str().unwrap_or_default()));
    Ok(data.into_iter().flatten().map(note).collect())
}

/// Lets the addresses that a node has now count as its first ones.
pub(crate) async fn forget_addresses(client: &Client, node: &str) -> Result<(), ApiError> {
    let known = read(client).await?.remove_entry(node);
    write(client, &known.into_iter().map(|(name, _)| (name, None)).collect()).await
}

/// Writes notes, and removes those that are `None`. Concurrent writers are expected, because every control-plane node approves.
pub(super) async fn write(client: &Client, changes: &BTreeMap<String, Option<Note>>) -> Result<(), ApiError> {
    if changes.is_empty() {
        return Ok(());
    }
    let path = ObjectPath::collection("v1", "ConfigMap", KUBE_SYSTEM)?.named(CONFIG_MAP);
    let data: serde_json::Map<String, Value> = changes
        .iter()
        .map(|(name, note)| (name.clone(), note.as_ref().map_or(Value::Null, |note| note.to_string().into())))
        .collect();
    let patch = json!({ "data": data });
    match client.patch_strategic(&path, &patch).await {
        Err(e) if e.is_not_found() => {}
        settled => return settled.map(drop),
    }
    let empty = json!({
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": { "name": CONFIG_MAP, "namespace": KUBE_SYSTEM },
    });
    match client.create(&empty).await {
        Err(e) if !e.is_already_exists() => return Err(e),
        _ => {}
    }
    client.patch_strategic(&path, &patch).await.map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_note_is_read_as_it_was_written() {
        let note = Note { uid: "3f2c".into(), addresses: vec!["10.0.0.5".into(), "fd00::5".into()] };
        assert_eq!(note.to_string(), "3f2c 10.0.0.5 fd00::5");
        assert_eq!(Note::parse(&note.to_string()), note);
    }
}
