//! The plan of a change, stored in a ConfigMap until the change is finished.
//!
//! The plan contains keys, so it is encrypted and authenticated in the same way as `upload-certs` data. The sealing key
//! is derived from a file that is on every control-plane node but not in etcd. The plan is not a Secret, because an API
//! server that lacks a key must still be able to read it.

use std::collections::BTreeSet;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::kube::ApiError;
use host::Secret;
use kubeadm::observed::encryption::hash;
use kubeadm::observed::encryption::{Provider, ProviderChoice};
use pki::CertificateKey;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::EncryptionError;
use super::keyring::{Fault, Keyring};
use super::site::{Site, system_object};

pub(super) const CONFIG_MAP: &str = kubeadm::situation::ENCRYPTION_PLAN;
/// The ConfigMap key of the plan. A future format will use another key.
const ENTRY: &str = "plan-v1";

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum EncryptionGoal {
    /// Encrypt these resources, besides those that are encrypted already.
    Enable {
        /// `None` keeps the cluster's provider, or uses secretbox if there is none.
        provider: Option<ProviderChoice>,
        /// If empty, keeps the encrypted resources, or encrypts Secrets if there are none.
        resources: Vec<String>,
    },
    /// Replace the key.
    Rotate,
    /// Store everything without encryption.
    Disable,
}

impl EncryptionGoal {
    /// The name of the command.
    pub fn verb(&self) -> &'static str {
        match self {
            Self::Enable { .. } => "enable",
            Self::Rotate => "rotate",
            Self::Disable => "disable",
        }
    }
}

/// A step of a change. No API server takes a step until all have taken the previous one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Step {
    /// API servers can read with the new key.
    Read,
    /// API servers write with the new key; then all objects are rewritten.
    Write,
    /// API servers drop all other keys.
    Drop,
}

impl Step {
    /// Returns the stable name for machine-readable output.
    pub fn name(self) -> &'static str {
        match self {
            Self::Read => "read",
            Self::Write => "write",
            Self::Drop => "drop",
        }
    }

    /// Returns the description for progress output.
    pub fn title(self) -> &'static str {
        match self {
            Self::Read => "step 1 of 3: all API servers learn the new provider",
            Self::Write => "step 2 of 3: all API servers write with it, and objects are rewritten",
            Self::Drop => "step 3 of 3: all API servers drop the old providers",
        }
    }
}

/// A change and its progress. The files are stored as text, so that all nodes write the same bytes whatever their
/// Kubewright release.
#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Plan {
    pub wanted: EncryptionGoal,
    pub step: Step,
    /// The node that is restarting its API server, or did so last.
    pub restarting: Option<String>,
    /// The nodes that have written the file of this step, which their API servers may have yet to load.
    #[serde(default)]
    pub written: BTreeSet<String>,
    /// The keyring before the change.
    before: String,
    /// The file of each step.
    files: [String; 3],
    /// The hashes of the files of plans that this one has replaced.
    replaced: Vec<String>,
    /// The ConfigMap's `resourceVersion`, if the plan is stored.
    #[serde(skip)]
    version: Option<Value>,
}

impl Plan {
    /// Plans the change to `target`, with additional resources to encrypt. The new plan replaces `unfinished`.
    pub fn new(
        wanted: EncryptionGoal,
        before: &Keyring,
        (target, resources): (&Provider, &[String]),
        unfinished: Option<&Self>,
    ) -> Result<Self, Fault> {
        let mut covering = before.clone();
        resources.iter().try_for_each(|resource| covering.cover(resource))?;
        // With two keys of the same name, an etcd scan could not tell their values apart, and the old key would be
        // dropped too early.
        if before.providers().any(|it| it.key() == target.key() && !it.is_same(target)) {
            return Err(
                "two different keys have the name of the key that is to stay; rotate the key instead",
            );
        }
        let text = |keyring: &Keyring| keyring.render().map(|text| text.expose().clone());
        let [reading, writing, alone] = covering.steps_to(target);
        Ok(Self {
            wanted,
            step: Step::Read,
            restarting: unfinished.and_then(|plan| plan.restarting.clone()),
            written: BTreeSet::new(),
            before: text(before)?,
            files: [text(&reading)?, text(&writing)?, text(&alone)?],
            replaced: unfinished.map(|plan| plan.hashes().collect()).unwrap_or_default(),
            version: unfinished.and_then(|plan| plan.version.clone()),
        })
    }

    /// Returns the file that every API server must have in the current step.
    pub fn file(&self) -> &[u8] {
        self.file_of(self.step)
    }

    /// The file of a step.
    pub fn file_of(&self, step: Step) -> &[u8] {
        self.files[step as usize].as_bytes()
    }

    /// The keyring of a step.
    pub fn keyring(&self, step: Step) -> Result<Keyring, Fault> {
        Keyring::parse(self.file_of(step))
    }

    /// The keys under which etcd may have values now. In the first step, nothing has been written with the new key.
    pub fn in_use(&self) -> Result<Keyring, Fault> {
        if self.step == Step::Read { Keyring::parse(self.before.as_bytes()) } else { self.keyring(self.step) }
    }

    fn hashes(&self) -> impl Iterator<Item = String> {
        self.files.iter().map(|file| hash(file.as_bytes())).chain(self.replaced.iter().cloned())
    }

    /// Whether the file belongs to this plan, or to a plan that it replaced.
    pub fn knows(&self, file: &[u8]) -> bool {
        let wanted = hash(file);
        self.hashes().any(|known| known == wanted)
    }

    /// Returns a plan that also covers the keys and resources of a node's own file, or `None` if this plan already
    /// does. The new plan starts again at the first step.
    pub fn including(&self, file: &[u8]) -> Result<Option<Self>, Fault> {
        if self.knows(file) {
            return Ok(None);
        }
        let (own, now) = (Keyring::parse(file)?, self.keyring(self.step)?);
        let mut merged = now.clone();
        merged.merge(&own)?;
        if merged == now {
            return Ok(None);
        }
        let (mut before, last) = (self.in_use()?, self.keyring(Step::Drop)?);
        before.merge(&own)?;
        Self::new(self.wanted.clone(), &before, (&last.writer, &last.resources), Some(self)).map(Some)
    }

    /// Reads the plan of the cluster, if it has one.
    pub async fn load(site: &Site<'_>) -> Result<Option<Self>, EncryptionError> {
        let path = system_object("ConfigMap", CONFIG_MAP)?;
        let Some(stored) = site.ask(async || site.client.find(&path).await).await? else { return Ok(None) };
        let (key, key_file) = site.sealing_key()?;
        let sealed = stored["data"][ENTRY].as_str().unwrap_or_default();
        let plan = Self::open(sealed, &key).ok_or(EncryptionError::Sealed { key_file })?;
        Ok(Some(Self { version: Some(stored["metadata"]["resourceVersion"].clone()), ..plan }))
    }

    /// Whether the cluster still has this plan, unchanged.
    pub async fn is_current(&self, site: &Site<'_>) -> Result<bool, EncryptionError> {
        Ok(Self::load(site).await?.is_some_and(|stored| stored.version == self.version))
    }

    fn open(sealed: &str, key: &CertificateKey) -> Option<Self> {
        serde_json::from_slice(&key.open(&STANDARD.decode(sealed).ok()?).ok()?).ok()
    }

    /// Stores the plan. Returns false if another node has changed it meanwhile.
    pub async fn store(&self, site: &Site<'_>) -> Result<bool, EncryptionError> {
        let plain = Secret::new(serde_json::to_vec(self).unwrap_or_default());
        let sealed = site.sealing_key()?.0.seal(plain.expose()).map_err(|_| EncryptionError::NoRandomness)?;
        let mut object = self.object();
        object["data"] = json!({ ENTRY: STANDARD.encode(sealed) });
        let stored = site.ask(async || match self.version {
            Some(_) => site.client.replace(&object).await,
            None => site.client.create(&object).await,
        });
        was_first(stored.await.map(drop))
    }

    /// Removes the finished plan. Returns false if another node has changed it meanwhile.
    pub async fn remove(&self, site: &Site<'_>) -> Result<bool, EncryptionError> {
        was_first(site.ask(async || site.client.delete_unchanged(&self.object()).await).await)
    }

    fn object(&self) -> Value {
        let metadata =
            json!({ "name": CONFIG_MAP, "namespace": KUBE_SYSTEM, "resourceVersion": self.version });
        json!({ "apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata })
    }
}

fn was_first(outcome: Result<(), ApiError>) -> Result<bool, EncryptionError> {
    match outcome {
        Ok(()) => Ok(true),
        Err(e) if e.is_conflict() || e.is_already_exists() || e.is_not_found() => Ok(false),
        Err(e) => Err(e.into()),
    }
}

#[cfg(test)]
mod tests {
    use super::super::keyring::tests::{file, key, keyring};
    use super::*;

    fn plan(before: &str, target: &str, unfinished: Option<&Plan>) -> Plan {
        Plan::new(EncryptionGoal::Rotate, &keyring(before), (&key(target), &[]), unfinished).unwrap()
    }

    fn names(keyring: Result<Keyring, Fault>) -> String {
        keyring.unwrap().providers().map(|it| it.key().to_string()).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn a_node_with_further_keys_sends_the_change_back_to_its_first_step() {
        let mut plan = plan("secrets = a", "new", None);
        assert!(plan.including(&file("secrets = a")).unwrap().is_none());
        plan.step = Step::Write;
        let again = plan.including(&file("secrets = b a")).unwrap().unwrap();
        assert_eq!(again.step, Step::Read);
        assert_eq!(names(again.keyring(Step::Read)), "aescbc:new aescbc:a aescbc:b");
        assert_eq!(names(again.keyring(Step::Drop)), "aescbc:new");
        assert!(again.including(&file("secrets = b a")).unwrap().is_none());
    }

    #[test]
    fn a_key_is_given_up_only_if_nothing_was_written_with_it() {
        let mut first = plan("secrets = a", "kms", None);
        assert_eq!(names(first.in_use()), "aescbc:a");
        let second = plan("secrets = a", "identity", Some(&first));
        assert!(second.including(first.file()).unwrap().is_none());
        first.step = Step::Write;
        assert_eq!(names(first.in_use()), "kms:kms aescbc:a");
    }

    #[test]
    fn a_key_whose_name_another_key_has_cannot_stay() {
        assert!(
            Plan::new(EncryptionGoal::Rotate, &keyring("secrets = a a/other"), (&key("a"), &[]), None)
                .is_err()
        );
    }

    #[test]
    fn plans_of_the_first_release_open_with_their_key_alone() {
        const STORED: &str = r#"{"wanted":{"enable":{"provider":{"static":"aescbc"},"resources":["secrets"]}},
            "step":"write","restarting":"cp1","before":"0","files":["1","2","3"],"replaced":[]}"#;
        let key = CertificateKey::generate().unwrap();
        let sealed = STANDARD.encode(key.seal(STORED.as_bytes()).unwrap());
        assert_eq!(Plan::open(&sealed, &key).unwrap().file(), b"2");
        assert!(Plan::open(&sealed, &CertificateKey::generate().unwrap()).is_none());
    }
}
