//! One key of an `EncryptionConfiguration`, with the provider that uses it.

use aws_lc_rs::error::Unspecified;
use aws_lc_rs::rand;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cluster::etcd::KeyName;
use cluster::etcd::kms::Socket;
use host::Secret;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

const KMS: &str = "kms";
const IDENTITY: &str = "identity";

/// A provider whose key is in the configuration file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Cipher {
    Secretbox,
    AesCbc,
    AesGcm,
}

impl Cipher {
    /// The cipher that Kubernetes calls by this name.
    pub fn named(name: &str) -> Option<Self> {
        [Self::Secretbox, Self::AesCbc, Self::AesGcm].into_iter().find(|cipher| cipher.name() == name)
    }

    /// The name that Kubernetes has for it.
    pub fn name(self) -> &'static str {
        match self {
            Self::Secretbox => "secretbox",
            Self::AesCbc => "aescbc",
            Self::AesGcm => "aesgcm",
        }
    }
}

/// The provider that a user asks for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum ProviderChoice {
    /// A key in a file on each control-plane node.
    Static(Cipher),
    /// A KMS v2 plugin at this endpoint on each control-plane node.
    Kms(String),
}

/// A provider with one key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Provider {
    /// No encryption.
    Identity,
    Static {
        cipher: Cipher,
        name: String,
        secret: Secret<String>,
    },
    Kms {
        name: String,
        endpoint: String,
        /// `apiVersion`.
        version: String,
        /// All fields, also those that only the API server reads.
        fields: Value,
    },
}

/// How the name of a generated key begins. The keys of releases up to 0.5 lack it, and no node has noted their plain snapshots.
pub const KEY_NAME_PREFIX: &str = "key-";

impl Provider {
    /// Generates a key. Its name is unique, so that a value in an old snapshot never matches a later key by accident.
    pub fn generate(choice: &ProviderChoice, now: Timestamp) -> Result<Self, Unspecified> {
        let suffix = u32::from_be_bytes(*random()?.expose());
        let name = format!("{KEY_NAME_PREFIX}{}-{suffix:08x}", now.strftime("%Y%m%d"));
        Ok(match choice {
            ProviderChoice::Static(cipher) => {
                let secret = Secret::new(STANDARD.encode(random::<32>()?.expose()));
                Self::Static { cipher: *cipher, name, secret }
            }
            ProviderChoice::Kms(endpoint) => {
                let fields = json!({ "apiVersion": "v2", "name": name, "endpoint": endpoint });
                Self::Kms { name, endpoint: endpoint.clone(), version: "v2".into(), fields }
            }
        })
    }

    /// Reads an element of `providers`, which can have several keys. The error never quotes the file.
    pub fn parse(element: &Value) -> Result<Vec<Self>, &'static str> {
        let mut kinds = element.as_object().into_iter().flatten().filter(|(_, fields)| !fields.is_null());
        let (Some((kind, fields)), None) = (kinds.next(), kinds.next()) else {
            return Err("each element of providers must have exactly one provider");
        };
        let text = |value: &Value| value.as_str().filter(|text| !text.is_empty()).map(str::to_owned);
        // In etcd a colon ends the name, so `a:1` and `a:2` would look the same.
        let name = |fields: &Value| {
            let name = text(&fields["name"]).filter(|name| !name.contains(':'));
            name.ok_or("each key must have a name without a colon")
        };
        if kind == IDENTITY {
            return Ok(vec![Self::Identity]);
        }
        if kind == KMS {
            let endpoint = text(&fields["endpoint"]).ok_or("a kms provider has no endpoint")?;
            let version = text(&fields["apiVersion"]).unwrap_or_else(|| "v1".into());
            return Ok(vec![Self::Kms { name: name(fields)?, endpoint, version, fields: fields.clone() }]);
        }
        let cipher = Cipher::named(kind).ok_or("it has an unknown provider")?;
        let keys =
            fields["keys"].as_array().filter(|keys| !keys.is_empty()).ok_or("a provider has no keys")?;
        let key = |key: &Value| {
            let secret = Secret::new(text(&key["secret"]).ok_or("a key has no secret")?);
            Ok(Self::Static { cipher, name: name(key)?, secret })
        };
        keys.iter().map(key).collect()
    }

    /// The provider as an element of `providers`.
    pub fn element(&self) -> Value {
        match self {
            Self::Identity => json!({ IDENTITY: {} }),
            Self::Static { cipher, name, secret } => {
                json!({ cipher.name(): { "keys": [{ "name": name, "secret": secret.expose() }] } })
            }
            Self::Kms { fields, .. } => json!({ KMS: fields }),
        }
    }

    /// Returns the name that prefixes this key's values in etcd.
    pub fn key(&self) -> KeyName {
        match self {
            Self::Identity => KeyName::identity(),
            Self::Static { cipher, name, .. } => KeyName::new(cipher.name(), "v1", name),
            Self::Kms { name, version, .. } => KeyName::new(KMS, version, name),
        }
    }

    /// Returns the choice that would create such a provider.
    pub fn choice(&self) -> Option<ProviderChoice> {
        match self {
            Self::Static { cipher, .. } => Some(ProviderChoice::Static(*cipher)),
            Self::Kms { endpoint, version, .. } if version == "v2" => {
                Some(ProviderChoice::Kms(endpoint.clone()))
            }
            Self::Kms { .. } | Self::Identity => None,
        }
    }

    /// Whether both providers read the same values. Static keys of the same name can differ, but a KMS name is unique
    /// within a file.
    pub fn is_same(&self, other: &Self) -> bool {
        if self.is_kms() { self.key() == other.key() } else { self == other }
    }

    pub fn is_kms(&self) -> bool {
        matches!(self, Self::Kms { .. })
    }

    /// The name, the endpoint and the socket of a KMS v2 plugin, as the API server sees it.
    pub fn plugin(&self) -> Option<Plugin<'_>> {
        let Self::Kms { name, endpoint, version, .. } = self else { return None };
        Some(Plugin { name, endpoint, socket: Socket::parse(endpoint).filter(|_| version == "v2")? })
    }
}

/// A KMS v2 plugin.
pub struct Plugin<'a> {
    pub name: &'a str,
    pub endpoint: &'a str,
    pub socket: Socket,
}

fn random<const N: usize>() -> Result<Secret<[u8; N]>, Unspecified> {
    let mut bytes = [0; N];
    rand::fill(&mut bytes)?;
    Ok(Secret::new(bytes))
}
