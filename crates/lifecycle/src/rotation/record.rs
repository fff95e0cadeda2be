//! The cluster-wide progress of a rotation, in a ConfigMap that holds no secrets and that nodes can read.
//!
//! A control-plane node records a phase only after verifying that its processes have reached it. Every update is
//! conditional on the ConfigMap's version, so an `abort` and the point of no return cannot both happen.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::swap;
use std::path::Path;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use cluster::artifacts::ca_rotation::{ANNOTATION, OBJECT_NAME, readers};
use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::artifacts::static_pod::Component;
use cluster::kube::{self, ApiError, Client, Deadline, ObjectPath, Poll};
use host::Observe;
use jiff::Timestamp;
use kubeadm::observed::certificates::files::{PairPaths, load_certificates};
use kubeadm::observed::manifest::Manifest;
use pki::{PrivateKey, PublicKey};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::keys::{Keys, Succession, TOKEN_PUBLIC_KEYS};
use super::state::{NodeState, VERSION_WITH_OLD_KEYS, parse};
use super::{Phase, Root, RotationError};

/// Timeout for a request that is repeated while API servers and etcd members restart.
pub(super) const API_TIMEOUT: Duration = Duration::from_secs(90);

const KEY: &str = "rotation.json";

/// The content of the ConfigMap.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Record {
    pub version: u32,
    /// Identifies the rotation.
    pub began: Timestamp,
    pub roots: Vec<Root>,
    pub cas: BTreeMap<Root, Succession>,
    pub token_keys: Option<TokenKeyIds>,
    /// The rotation leads back to the old keys.
    pub is_aborted: bool,
    /// The latest phase that any node has begun on the way to the new keys.
    pub furthest: Phase,
    /// The phase that each control-plane node has completed.
    pub nodes: BTreeMap<String, Phase>,
    /// When the last control-plane node began to sign with the keys that stay.
    pub signed_at: Option<Timestamp>,
    /// The nodes that have begun to refuse the replaced keys.
    pub trying: BTreeSet<String>,
    /// The nodes in `trying` that have rejected no client.
    pub passed: BTreeSet<String>,
    /// The nodes that have to accept the replaced keys again, because a trial has failed.
    pub withdrawn: BTreeSet<String>,
    /// The point of no return is passed: nodes delete the replaced keys.
    pub is_final: bool,
    /// In [`VERSION_WITH_OLD_KEYS`]: the control-plane nodes that are done, and have new keys.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    with_new_keys: BTreeSet<String>,
}

/// The IDs by which tokens name the replaced service account key and its successor.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct TokenKeyIds {
    pub from: String,
    pub to: String,
}

impl Record {
    /// Builds a record from the state of a single node.
    pub fn of(state: &NodeState, node: &str) -> Self {
        let NodeState { keys, phase, .. } = state;
        // After an abort, the node does not know how far others had come.
        let furthest = if keys.is_aborted { Phase::Refuse } else { *phase };
        Self {
            furthest,
            nodes: [(node.to_owned(), Phase::Received)].into(),
            ..Self::of_keys(state.version, keys)
        }
    }

    fn of_keys(version: u32, keys: &Keys) -> Self {
        let id = |key: &PrivateKey| key_id(key.public_key());
        Self {
            version,
            began: keys.began,
            roots: keys.roots(),
            cas: keys.cas.iter().map(|ca| (ca.root, ca.certificates.clone())).collect(),
            token_keys: keys
                .tokens
                .as_ref()
                .map(|change| TokenKeyIds { from: id(&change.from), to: id(&change.to) }),
            is_aborted: keys.is_aborted,
            furthest: Phase::Received,
            nodes: BTreeMap::new(),
            signed_at: None,
            trying: BTreeSet::new(),
            passed: BTreeSet::new(),
            withdrawn: BTreeSet::new(),
            is_final: false,
            with_new_keys: BTreeSet::new(),
        }
    }

    /// Records that a node is about to enter a phase.
    pub fn announce(&mut self, node: &str, phase: Phase) -> Result<(), RotationError> {
        if !self.is_aborted {
            self.furthest = self.furthest.max(phase);
        }
        if phase == Phase::Refuse && !self.withdrawn.contains(node) {
            self.trying.insert(node.to_owned());
        }
        Ok(())
    }

    /// Records that a node has completed a phase.
    pub fn note(&mut self, node: &str, phase: Phase) -> Result<(), RotationError> {
        self.nodes.insert(node.to_owned(), phase);
        if phase == Phase::Done && self.has_certified_old_keys() {
            self.with_new_keys.insert(node.to_owned());
        }
        if phase < Phase::Refuse {
            for nodes in [&mut self.trying, &mut self.passed, &mut self.withdrawn] {
                nodes.remove(node);
            }
        }
        Ok(())
    }

    /// Records whether a node has passed its trial. Fails if another node's trial has failed.
    pub fn report_trial(&mut self, node: &str, has_passed: bool) -> Result<(), RotationError> {
        if self.withdrawn.contains(node) {
            return Err(RotationError::Withdrawn);
        }
        self.passed.extend(has_passed.then(|| node.to_owned()));
        Ok(())
    }

    /// Records that a trial has failed: no node counts as passed, and all nodes in `refuse` must roll back.
    pub fn withdraw(&mut self) -> Result<(), RotationError> {
        if self.is_final {
            return Err(RotationError::Final);
        }
        self.withdrawn.append(&mut self.trying);
        self.passed.clear();
        Ok(())
    }

    /// Reverses the rotation in the record, and resets all nodes to `received`. `keys` are the already reversed keys,
    /// which only an early abort can do without.
    pub fn abort(&mut self, keys: Option<&Keys>) -> Result<(), RotationError> {
        if self.is_final {
            return Err(RotationError::Final);
        }
        let nodes = self.nodes.keys().map(|name| (name.clone(), Phase::Received)).collect();
        match keys {
            Some(keys) => {
                *self = Self { furthest: self.furthest, nodes, ..Self::of_keys(self.version, keys) }
            }
            None if self.furthest < Phase::Sign => {
                // An early abort needs no reverse bridge.
                self.cas.values_mut().for_each(|ca| swap(&mut ca.from, &mut ca.to));
                self.token_keys.iter_mut().for_each(|ids| swap(&mut ids.from, &mut ids.to));
                (self.is_aborted, self.nodes) = (true, nodes);
            }
            None => return Err(RotationError::NeedsKey),
        }
        self.is_final = self.is_aborted_early();
        Ok(())
    }

    /// Updates a record that was restored from a snapshot with a node's newer state.
    pub fn catch_up(&mut self, state: &NodeState) -> Result<(), RotationError> {
        match (self.is_aborted, state.keys.is_aborted) {
            (false, false) => self.furthest = self.furthest.max(state.phase),
            (false, true) => {
                self.furthest = Phase::Refuse;
                self.abort(Some(&state.keys))?;
            }
            (true, _) => {}
        }
        Ok(())
    }

    /// Whether a node's files contain the target keys and none of the replaced ones.
    pub fn is_complete_on(&self, host: &dyn Observe, directory: &Path) -> bool {
        self.presence(host, directory).all(|found| found == (false, true))
    }

    /// Whether this record was restored from a snapshot, and the rotation has since ended differently. The sign is a
    /// node without rotation state that is recorded as trusting the target keys, but does not have them.
    pub fn is_outdated_on(&self, node: &str, host: &dyn Observe, directory: &Path) -> bool {
        self.nodes.get(node) >= Some(&Phase::Trust)
            && self.presence(host, directory).any(|(_, has_to)| !has_to)
    }

    /// Returns, for each root, whether a node's files contain the replaced key or a bridge, and whether they contain
    /// the target key.
    fn presence(&self, host: &dyn Observe, directory: &Path) -> impl Iterator<Item = (bool, bool)> {
        let of_ca = move |(root, ca): (&Root, &Succession)| {
            let path = root.ca().map(|(spec, _)| PairPaths::of(directory, spec.base_name).certificate);
            let found = path.and_then(|path| load_certificates(host, &path).ok()).unwrap_or_default();
            (found.iter().any(|found| ca.includes(found) && *found != ca.to), found.contains(&ca.to))
        };
        let of_tokens = move |ids: &TokenKeyIds| {
            let found = accepted_key_ids(host, directory);
            (found.contains(&ids.from), found.contains(&ids.to))
        };
        self.cas.iter().map(of_ca).chain(self.token_keys.iter().map(of_tokens))
    }

    /// Whether the rotation was aborted before a new key signed anything for a worker or a Pod. Every client then still
    /// accepts the old keys, so the control-plane nodes that have started roll back in one step.
    pub fn is_aborted_early(&self) -> bool {
        self.is_aborted && self.furthest < Phase::Sign
    }

    /// Whether an earlier release has begun the rotation, so that the new CAs may have signed old keys.
    pub fn has_certified_old_keys(&self) -> bool {
        self.version == VERSION_WITH_OLD_KEYS && !self.is_aborted && !self.cas.is_empty()
    }

    /// Whether a control-plane node may still have its old keys, although the point of no return is passed.
    pub fn may_end_with_old_keys(&self, node: &str) -> bool {
        self.is_final && self.has_certified_old_keys() && !self.with_new_keys.contains(node)
    }

    /// The value of [`ANNOTATION`] on a worker node that has followed. It differs from that of a release which kept the keys.
    pub fn worker_mark(&self) -> String {
        format!("{}{}", self.mark(), if self.has_certified_old_keys() { "/new-keys" } else { "" })
    }

    /// Whether a Node has that value.
    pub fn has_followed(&self, node: &Value) -> bool {
        node["metadata"]["annotations"][ANNOTATION].as_str() == Some(&self.worker_mark())
    }

    /// The value of [`ANNOTATION`].
    pub fn mark(&self) -> String {
        format!("{}{}", self.began, if self.is_aborted { "/aborted" } else { "" })
    }

    /// Whether an object, or a Pod template, has [`ANNOTATION`] of this rotation.
    pub fn has_marked(&self, object: &Value) -> bool {
        object["metadata"]["annotations"][ANNOTATION].as_str() == Some(&self.mark())
    }

    /// Reads the record. Returns `None` if no rotation is under way.
    pub async fn read(client: &Client) -> Result<Option<Self>, RotationError> {
        let path = path("ConfigMap")?;
        patiently(async || client.find(&path).await).await?.as_ref().map(Self::of_object).transpose()
    }

    /// Stores a new record, unless another one exists. Returns the one that is stored.
    pub async fn create(&self, client: &Client) -> Result<Self, RotationError> {
        let metadata = json!({ "name": OBJECT_NAME, "namespace": KUBE_SYSTEM });
        let object =
            json!({ "apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": self.data() });
        for reader in readers() {
            kube::apply(client, &reader, Deadline::after(API_TIMEOUT)).await?;
        }
        match patiently(async || client.create(&object).await).await {
            Err(e) if !e.is_already_exists() => Err(e.into()),
            _ => Self::read(client).await?.ok_or(RotationError::NotUnderWay),
        }
    }

    /// Changes the stored record, and then this one. Fails if the rotation was aborted or has ended meanwhile.
    pub async fn update(
        &mut self,
        client: &Client,
        change: impl Fn(&mut Self) -> Result<(), RotationError>,
    ) -> Result<(), RotationError> {
        let (deadline, mut poll) = (Deadline::after(API_TIMEOUT), Poll::shared());
        let path = path("ConfigMap")?;
        loop {
            let mut object =
                patiently(async || client.find(&path).await).await?.ok_or(RotationError::Overtaken)?;
            let stored = Self::of_object(&object)?;
            if stored.mark() != self.mark() {
                return Err(RotationError::Overtaken);
            }
            let mut changed = stored.clone();
            self.clone_from(&stored);
            change(&mut changed)?;
            object["data"] = changed.data();
            let written = if changed == stored { Ok(()) } else { client.replace(&object).await.map(drop) };
            match written {
                Ok(()) => {
                    *self = changed;
                    return Ok(());
                }
                Err(e) if !poll.pause(deadline).await => return Err(e.into()),
                Err(_) => {}
            }
        }
    }

    /// Deletes the record, and the permission to read it.
    pub async fn delete(client: &Client) -> Result<(), RotationError> {
        let mut paths = vec![path("Secret")?];
        for reader in readers() {
            paths.push(ObjectPath::of(&reader.document).map_err(ApiError::from)?);
        }
        paths.push(path("ConfigMap")?);
        for path in paths {
            patiently(async || client.delete(&path).await).await?;
        }
        Ok(())
    }

    fn of_object(object: &Value) -> Result<Self, RotationError> {
        let text = object["data"][KEY].as_str().unwrap_or_default();
        parse(text.as_bytes(), &format!("the ConfigMap {KUBE_SYSTEM}/{OBJECT_NAME}"))
    }

    fn data(&self) -> Value {
        json!({ KEY: serde_json::to_string_pretty(self).unwrap_or_default() })
    }
}

/// The ConfigMap or the Secret of a rotation.
pub(super) fn path(kind: &str) -> Result<ObjectPath, ApiError> {
    Ok(ObjectPath::collection("v1", kind, KUBE_SYSTEM)?.named(OBJECT_NAME))
}

/// Repeats a request while the API server is unreachable or fails, as it does while an etcd member restarts.
pub(super) async fn patiently<T>(request: impl AsyncFnMut() -> Result<T, ApiError>) -> Result<T, ApiError> {
    let may_pass =
        |e: &ApiError| matches!(e, ApiError::Unreachable { .. } | ApiError::Status { code: 429 | 500.., .. });
    Poll::shared().retry_while(Deadline::after(API_TIMEOUT), may_pass, request).await
}

/// The ID by which tokens name the key that has signed them.
pub(super) fn key_id(key: &PublicKey) -> String {
    URL_SAFE_NO_PAD.encode(key.pin().digest())
}

/// The IDs of the keys whose tokens a node accepts.
fn accepted_key_ids(host: &dyn Observe, directory: &Path) -> Vec<String> {
    key_ids_in(host, &directory.join(TOKEN_PUBLIC_KEYS))
}

/// The same, with the keys in files that an administrator has added.
pub(super) fn key_ids_of_api_server(host: &dyn Observe) -> Vec<String> {
    let Ok(Some(manifest)) = Manifest::read(host, Component::KubeApiServer) else { return Vec::new() };
    let files =
        manifest.values("service-account-key-file").into_iter().filter_map(|path| manifest.on_host(path));
    files.flat_map(|file| key_ids_in(host, &file)).collect()
}

fn key_ids_in(host: &dyn Observe, file: &Path) -> Vec<String> {
    let content = host.read(file).ok().flatten().unwrap_or_default();
    PublicKey::parse_all_pem(&content).unwrap_or_default().iter().map(key_id).collect()
}
