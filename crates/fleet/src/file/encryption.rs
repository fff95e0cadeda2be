//! The field `encryption`.

use lifecycle::encryption::{Cipher, EncryptionGoal, ProviderChoice};
use serde::de::value::MapAccessDeserializer;
use serde::de::{Error, MapAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::{Value, json};

use super::described::{Described, Field, choice, described};

/// Whether and how resources are encrypted in etcd.
#[derive(Clone, Debug)]
pub enum Encryption {
    /// Everything is stored in plain text.
    Off,
    /// `true` has no choices.
    On(Choices),
}

described! {
    /// How resources are encrypted.
    #[derive(Default)]
    #[serde(deny_unknown_fields)]
    pub struct Choices {
        /// The provider of a key on the nodes. By default, the one that the cluster has, or secretbox.
        #[changes(Rolling, "All encrypted objects are rewritten.")]
        #[serde(default)]
        pub provider: Option<Cipher>,
        /// Instead of that, the endpoint of a KMS v2 plugin on each control-plane node.
        #[changes(Rolling, "All encrypted objects are rewritten.")]
        #[serde(default)]
        pub kms: Option<String>,
        /// The resources to encrypt. By default, secrets.
        #[changes(Rolling, "New ones are rewritten. Those that you delete from the list stay encrypted.")]
        #[serde(default)]
        pub resources: Vec<String>,
    }
}

impl Encryption {
    pub(super) fn fault(&self) -> Option<&'static str> {
        matches!(self, Self::On(Choices { provider: Some(_), kms: Some(_), .. }))
            .then_some("provider and kms exclude each other")
    }

    pub(crate) fn goal(&self) -> EncryptionGoal {
        let Self::On(Choices { provider, kms, resources }) = self.clone() else {
            return EncryptionGoal::Disable;
        };
        EncryptionGoal::Enable {
            provider: provider.map(ProviderChoice::Static).or(kms.map(ProviderChoice::Kms)),
            resources,
        }
    }

    /// The arguments of `kubewright encryption`.
    pub(crate) fn words(&self) -> Vec<String> {
        let Self::On(Choices { provider, kms, resources }) = self else { return vec!["disable".into()] };
        let flags = [
            provider.map(|it| format!("--provider={}", it.name())),
            kms.as_ref().map(|it| format!("--kms={it}")),
            (!resources.is_empty()).then(|| format!("--resources={}", resources.join(","))),
        ];
        ["enable".into()].into_iter().chain(flags.into_iter().flatten()).collect()
    }
}

impl<'de> Deserialize<'de> for Encryption {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Either;

        impl<'de> Visitor<'de> for Either {
            type Value = Encryption;

            fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.write_str("true, false, or fields such as {provider: secretbox}")
            }

            fn visit_bool<E: Error>(self, is_on: bool) -> Result<Encryption, E> {
                Ok(if is_on { Encryption::On(Choices::default()) } else { Encryption::Off })
            }

            fn visit_map<A: MapAccess<'de>>(self, fields: A) -> Result<Encryption, A::Error> {
                Choices::deserialize(MapAccessDeserializer::new(fields)).map(Encryption::On)
            }
        }

        deserializer.deserialize_any(Either)
    }
}

impl Described for Encryption {
    fn schema() -> Value {
        json!({ "anyOf": [bool::schema(), Choices::schema()] })
    }

    fn fields() -> Vec<Field> {
        Choices::fields()
    }
}

impl Described for Cipher {
    fn schema() -> Value {
        choice(&[Self::Secretbox, Self::AesCbc, Self::AesGcm])
    }
}
