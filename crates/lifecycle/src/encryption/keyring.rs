//! A normalized `EncryptionConfiguration`: which resources are encrypted, which key writes, and which keys read.
//!
//! No I/O. The rules for a valid file are those of upstream `k8s.io/apiserver/pkg/apis/apiserver/validation`.

use cluster::etcd::KeyName;
use host::Secret;
use kubeadm::observed::encryption::Provider;
use kubeadm::observed::encryption::{KIND, includes, is_wildcard, providers_by_resource};
use serde_json::{Value, json};

const HEAD: &str = "# Written by `kubewright encryption`. Without this file, nobody can read what the cluster has encrypted.\n";
/// The resource that is encrypted if a user names none.
pub(super) const SECRETS: &str = "secrets";

/// Why a file cannot be used. It never quotes the file.
pub(super) type Fault = &'static str;

const WILDCARDS: Fault =
    "with wildcards, all encrypted resources must be written with the same key, and no resource can be added";

/// The keys of a cluster. Every key reads every encrypted resource.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Keyring {
    /// The resources that are exempt from a wildcard in `resources`.
    exempt: Vec<String>,
    /// The encrypted resources, such as `secrets`, `widgets.example.com` or `*.apps`.
    pub resources: Vec<String>,
    /// The key for writing.
    pub writer: Provider,
    /// Further keys, for reading.
    readers: Vec<Provider>,
    /// Resources that are written with one of the readers.
    other_writers: Vec<(String, Provider)>,
}

impl Default for Keyring {
    fn default() -> Self {
        let (exempt, resources, readers, other_writers) = Default::default();
        Self { exempt, resources, writer: Provider::Identity, readers, other_writers }
    }
}

impl Keyring {
    pub fn parse(file: &[u8]) -> Result<Self, Fault> {
        let (plain, encrypted): (Vec<_>, Vec<_>) = providers_by_resource(file)?
            .into_iter()
            .partition(|(_, providers)| providers.iter().all(|it| *it == Provider::Identity));
        let writers =
            || encrypted.iter().filter_map(|(resource, providers)| Some((resource, providers.first()?)));
        // A file can name a KMS only once, so a KMS writes in the entry that all resources share.
        let rank = |writer: &&Provider| (!writer.is_kms(), **writer == Provider::Identity);
        let writer = writers().map(|(_, writer)| writer).min_by_key(rank).cloned();
        let mut keyring = Self { writer: writer.unwrap_or(Provider::Identity), ..Self::default() };
        for (resource, writer) in writers() {
            keyring.resources.push(resource.clone());
            if *writer != keyring.writer {
                keyring.other_writers.push((resource.clone(), writer.clone()));
            }
        }
        encrypted.iter().flat_map(|(_, providers)| providers).for_each(|it| keyring.read_with(it));
        let named = keyring.resources.clone();
        let is_included = |resource: &String| named.iter().any(|it| it != resource && includes(it, resource));
        keyring.exempt = plain.into_iter().map(|(resource, _)| resource).filter(is_included).collect();
        if named.iter().any(|resource| keyring.is_exempt(resource)) {
            return Err(
                "a wildcard exempts resources from encryption, and an earlier entry encrypts some of them",
            );
        }
        keyring.resources.retain(|resource| !is_included(resource));
        Ok(keyring)
    }

    pub fn render(&self) -> Result<Secret<String>, Fault> {
        if !self.other_writers.is_empty() && self.resources.iter().any(|it| is_wildcard(it)) {
            return Err(WILDCARDS);
        }
        if self.other_writers.iter().any(|(_, writer)| writer.is_kms()) {
            return Err("resources are written through different KMS providers");
        }
        let entry = |resources: Value, providers: Vec<Value>| json!({ "resources": resources, "providers": providers });
        let exempt = self.exempt.iter().map(|resource| (resource, &Provider::Identity));
        let first = exempt.chain(self.other_writers.iter().map(|(resource, writer)| (resource, writer)));
        let mut entries: Vec<Value> =
            first.map(|(name, it)| entry(json!([name]), vec![it.element()])).collect();
        let resources = if self.resources.is_empty() { json!([SECRETS]) } else { json!(self.resources) };
        entries.push(entry(resources, self.providers().map(Provider::element).collect()));
        let document =
            json!({ "apiVersion": "apiserver.config.k8s.io/v1", "kind": KIND, "resources": entries });
        Ok(Secret::new(format!("{HEAD}{}", yaml::to_string(&document))))
    }

    /// All keys, the writer first.
    pub fn providers(&self) -> impl Iterator<Item = &Provider> {
        std::iter::once(&self.writer).chain(&self.readers)
    }

    /// Whether the keyring has a key with this name.
    pub fn has(&self, key: &KeyName) -> bool {
        self.providers().any(|provider| provider.key() == *key)
    }

    /// Whether the keys apply to a resource.
    pub fn covers(&self, resource: &str) -> bool {
        !self.is_exempt(resource) && self.resources.iter().any(|it| includes(it, resource))
    }

    /// The key with which a covered resource is written.
    pub fn writer_of(&self, resource: &str) -> &Provider {
        self.other_writers
            .iter()
            .find(|(name, _)| name == resource)
            .map_or(&self.writer, |(_, writer)| writer)
    }

    fn is_exempt(&self, resource: &str) -> bool {
        self.exempt.iter().any(|it| includes(it, resource))
    }

    /// Adds a key for reading.
    pub fn read_with(&mut self, provider: &Provider) {
        if !self.providers().any(|known| known.is_same(provider)) {
            self.readers.push(provider.clone());
        }
    }

    /// Adds a resource for reading. It is still written unencrypted, so that other API servers can read it.
    pub fn cover(&mut self, resource: &str) -> Result<(), Fault> {
        if self.covers(resource) {
            return Ok(());
        }
        let has_wildcard = self.resources.iter().any(|it| is_wildcard(it)) || is_wildcard(resource);
        if has_wildcard && !self.resources.is_empty() {
            return Err(WILDCARDS);
        }
        self.resources.push(resource.to_owned());
        if self.writer != Provider::Identity {
            self.other_writers.push((resource.to_owned(), Provider::Identity));
            self.read_with(&Provider::Identity);
        }
        Ok(())
    }

    /// Adds the resources of another keyring for reading.
    pub fn cover_like(&mut self, other: &Self) -> Result<(), Fault> {
        if self.resources.is_empty() {
            (self.exempt, self.resources) = (other.exempt.clone(), other.resources.clone());
        }
        other.resources.iter().try_for_each(|resource| self.cover(resource))
    }

    /// Adds the resources and keys of another keyring, so that this one reads everything that the other encrypted.
    pub fn merge(&mut self, other: &Self) -> Result<(), Fault> {
        self.cover_like(other)?;
        other.providers().for_each(|provider| self.read_with(provider));
        Ok(())
    }

    /// The keyrings of the three steps after which `target` is the only key.
    pub fn steps_to(&self, target: &Provider) -> [Self; 3] {
        let mut reading = self.clone();
        reading.read_with(target);
        let (exempt, resources) = (self.exempt.clone(), self.resources.clone());
        let alone = Self { exempt, resources, writer: target.clone(), ..Self::default() };
        let mut writing = alone.clone();
        self.providers().for_each(|provider| writing.read_with(provider));
        [reading, writing, alone]
    }
}

#[cfg(test)]
pub(super) mod tests;
