//! The control-plane node on which a command runs.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use aws_lc_rs::hmac;
use cluster::api::endpoint::local_url;
use cluster::artifacts::layout::{ADMIN_KUBECONFIG, API_SERVER_MANIFEST};
use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::artifacts::static_pod::Component;
use cluster::artifacts::upload_certs::{ENCRYPTION_ARGUMENT, ENCRYPTION_FILE};
use cluster::etcd::Protection;
use cluster::etcd::kms::Socket;
use cluster::kube::{ApiError, Client, Deadline, ObjectPath, Poll};
use host::{Observe, Secret};
use kubeadm::Context;
use kubeadm::actions::cluster::api::ApiAccess;
use kubeadm::observed::encryption::Plugin;
use kubeadm::observed::etcd::access;
use kubeadm::observed::manifest::Manifest;
use kubeadm::observed::{self_hosted, this_node};
use pki::{CertificateKey, PrivateKey};

use super::EncryptionError;
use super::keyring::{Fault, Keyring};

/// The private keys that all control-plane nodes share. The first that exists seals the plan.
pub(super) const SHARED_KEYS: [&str; 2] = ["sa.key", "ca.key"];

/// A control-plane node.
pub(super) struct Site<'a> {
    pub context: Context<'a>,
    pub node: String,
    pub api: ApiAccess,
    /// A client for this node's API server.
    pub client: Client,
    /// The file that Kubewright manages, whether or not the API server uses it yet.
    pub path: PathBuf,
    /// How long an API server may take to respond, to restart, or to load a file.
    pub limit: Duration,
}

/// The `EncryptionConfiguration` that an API server uses.
pub(super) struct UsedFile {
    /// The path on the host.
    pub path: PathBuf,
    pub content: Secret<Vec<u8>>,
}

impl UsedFile {
    /// Reads the file that a manifest names, if it names one.
    pub fn read(host: &dyn Observe, manifest: &Manifest) -> Result<Option<Self>, EncryptionError> {
        let Some(path) = manifest.file(ENCRYPTION_ARGUMENT) else { return Ok(None) };
        // The API server reports the hash of these bytes, with their byte-order mark.
        match host.read(&path)? {
            Some(content) => Ok(Some(Self { path, content: Secret::new(content) })),
            None => Err(EncryptionError::Missing { path }),
        }
    }

    /// Whether Kubewright wrote the file.
    pub fn is_managed(&self) -> bool {
        self.path.ends_with(ENCRYPTION_FILE)
    }

    pub fn keyring(&self) -> Result<Keyring, EncryptionError> {
        Keyring::parse(self.content.expose()).map_err(|fault| self.unusable(fault))
    }

    pub fn unusable(&self, fault: Fault) -> EncryptionError {
        EncryptionError::File { path: self.path.clone(), fault }
    }
}

impl<'a> Site<'a> {
    /// Reads this node's files, without contacting any server.
    pub async fn observe(context: Context<'a>, limit: Duration) -> Result<Self, EncryptionError> {
        self_hosted::refuse::<EncryptionError>(context, "encryption")?;
        let manifest = manifest(context.host)?;
        let authority = manifest.argument("client-ca-file").ok_or(EncryptionError::NoControlPlane)?;
        let local = this_node::api_server_endpoint(context.host).ok_or(EncryptionError::NoControlPlane)?;
        let api = ApiAccess::new(ADMIN_KUBECONFIG.into(), None, limit);
        let client = api.client_of(context.host, &local_url(&local)).await?;
        let node = match this_node::name_on_disk(context.host) {
            Some(name) => name,
            None => this_node::name(context).await,
        };
        Ok(Self {
            context,
            node,
            api,
            client,
            path: Path::new(authority).with_file_name(ENCRYPTION_FILE),
            limit,
        })
    }

    /// The manifest of the API server.
    pub fn manifest(&self) -> Result<Manifest, EncryptionError> {
        manifest(self.context.host)
    }

    /// The file that the API server uses.
    pub fn used_file(&self) -> Result<Option<UsedFile>, EncryptionError> {
        UsedFile::read(self.context.host, &self.manifest()?)
    }

    /// The managed file, if the API server does not use it although values in etcd need its keys. That happens when another
    /// program writes the manifest.
    pub async fn stranded_file(&self) -> Result<Option<UsedFile>, EncryptionError> {
        let is_used = self.used_file()?.is_some_and(|used| used.path == self.path);
        let Some(content) = self.context.host.read(&self.path)?.filter(|_| !is_used) else {
            return Ok(None);
        };
        let file = UsedFile { path: self.path.clone(), content: Secret::new(content) };
        let (keyring, needed) = (file.keyring()?, self.needed_keys().await?);
        Ok(needed.keys().any(|it| keyring.has(&it.key)).then_some(file))
    }

    /// The keys that encrypt values in etcd, each with the number of these values.
    pub async fn needed_keys(&self) -> Result<BTreeMap<Protection, usize>, EncryptionError> {
        let mut needed = BTreeMap::new();
        let count = |_, found| *needed.entry(found).or_default() += 1;
        access::connect(self.context).await?.scan(&self.manifest()?.etcd_prefix(), count).await?;
        needed.retain(|found: &Protection, _| found.key.encrypts());
        Ok(needed)
    }

    /// The error for keys that cannot be written as a file.
    pub fn unusable(&self, fault: Fault) -> EncryptionError {
        let path = self.used_file().ok().flatten().map_or_else(|| self.path.clone(), |file| file.path);
        EncryptionError::File { path, fault }
    }

    /// Retries a request while the API server restarts. This includes 403, because a new API server forbids everything
    /// until it has loaded its RBAC roles.
    pub async fn ask<T>(&self, mut request: impl AsyncFnMut() -> Result<T, ApiError>) -> Result<T, ApiError> {
        let may_pass = |e: &ApiError| match e {
            ApiError::Status { code, .. } => matches!(code, 403 | 429 | 500..),
            other => matches!(other, ApiError::Unreachable { .. }),
        };
        match request().await {
            Err(e) if may_pass(&e) && !self.limit.is_zero() => {
                self.context.say(format!("Waiting for the API server of {} to restart.", self.node));
                Poll::patient().retry_while(Deadline::after(self.limit), may_pass, request).await
            }
            settled => settled,
        }
    }

    /// The key that seals the plan, and the file from which it is derived.
    pub fn sealing_key(&self) -> Result<(CertificateKey, PathBuf), EncryptionError> {
        let paths = SHARED_KEYS.map(|name| self.path.with_file_name(name));
        for path in paths.clone() {
            let Some(pem) = self.context.host.read_lossy(&path)?.map(Secret::new) else { continue };
            return match derive(pem.expose().as_bytes()) {
                Some(key) => Ok((key, path)),
                None => Err(EncryptionError::File { path, fault: "it is not a private key" }),
            };
        }
        let [path, _] = paths;
        Err(EncryptionError::Missing { path })
    }

    /// The id of the current key of a plugin on this node, which must be healthy.
    pub async fn kms_key_id(&self, plugin: &Plugin<'_>) -> Result<String, EncryptionError> {
        let failed = |source| EncryptionError::Kms { endpoint: plugin.endpoint.to_owned(), source };
        on_host(&self.manifest()?, &plugin.socket).key_id().await.map_err(failed)
    }

    /// Checks that all KMS plugins of a keyring work on this node. Otherwise the API server would not load the keyring.
    pub async fn check_plugins(&self, keyring: &Keyring) -> Result<(), EncryptionError> {
        for plugin in keyring.providers().filter_map(|provider| provider.plugin()) {
            self.kms_key_id(&plugin).await?;
        }
        Ok(())
    }
}

fn manifest(host: &dyn Observe) -> Result<Manifest, EncryptionError> {
    match Manifest::read(host, Component::KubeApiServer)? {
        None if host.exists(Path::new(API_SERVER_MANIFEST)) => {
            Err(EncryptionError::File { path: API_SERVER_MANIFEST.into(), fault: "it is not valid YAML" })
        }
        manifest => manifest.ok_or(EncryptionError::NoControlPlane),
    }
}

/// Translates a socket path in the API server's container to the path on the host.
pub(super) fn on_host(manifest: &Manifest, socket: &Socket) -> Socket {
    match socket {
        Socket::File(path) => Socket::File(manifest.on_host(&path.to_string_lossy()).unwrap_or(path.clone())),
        Socket::Abstract(_) => socket.clone(),
    }
}

/// An object in the namespace `kube-system`.
pub(super) fn system_object(kind: &str, name: &str) -> Result<ObjectPath, ApiError> {
    Ok(ObjectPath::collection("v1", kind, KUBE_SYSTEM)?.named(name))
}

/// Derives the sealing key from a private key. The key is re-encoded first, so that line endings make no difference.
fn derive(pem: &[u8]) -> Option<CertificateKey> {
    let secret = hmac::Key::new(hmac::HMAC_SHA256, PrivateKey::from_pem(pem).ok()?.to_pem().as_bytes());
    let digits = Secret::new(hex::encode(hmac::sign(&secret, b"kubewright encryption plan v1")));
    CertificateKey::from_hex(digits.expose()).ok()
}

#[cfg(test)]
mod tests {
    use pki::KeyAlgorithm;

    use super::*;

    #[test]
    fn nodes_with_the_same_private_key_derive_the_same_key() {
        let generate = || PrivateKey::generate(KeyAlgorithm::EcdsaP256).unwrap().to_pem().to_string();
        let pem = generate();
        let key = derive(pem.as_bytes()).unwrap();
        assert!(derive(pem.replace('\n', "\r\n").as_bytes()).unwrap() == key);
        assert!(derive(generate().as_bytes()).unwrap() != key);
        assert!(derive(b"").is_none());
    }
}
