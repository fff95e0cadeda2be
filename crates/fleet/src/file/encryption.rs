//! The field `encryption`.

use std::path::Path;

use cluster::artifacts::layout::CERTIFICATES_DIR;
use cluster::artifacts::static_pod::Component;
use cluster::artifacts::upload_certs::{ENCRYPTION_ARGUMENT, ENCRYPTION_FILE};
use lifecycle::encryption::requests::PlaceFirstKey;
use lifecycle::encryption::{Cipher, EncryptionGoal, ProviderChoice};
use serde::de::value::MapAccessDeserializer;
use serde::de::{Error, MapAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::{Value, json};

use super::ClusterFile;
use super::described::{Described, Field, choice, described};
use super::features::CLUSTER;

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

impl ClusterFile {
    /// The key with which the first API server can start. The step `encrypt` checks and sets up all other cases in the running cluster:
    /// a KMS, further resources, a key file of the user's, and an API server that cannot read root's files.
    pub(crate) fn first_key(&self) -> Option<PlaceFirstKey> {
        let Some(Encryption::On(Choices { provider, kms: None, resources })) = &self.encryption else {
            return None;
        };
        let cluster =
            self.kubeadm.iter().find(|document| document["kind"] == CLUSTER.1).unwrap_or(&Value::Null);
        let is_possible = (resources.is_empty() || resources.iter().any(|it| it == "secrets"))
            && self.arguments_of("apiServer").iter().all(|it| !it.name.starts_with(ENCRYPTION_ARGUMENT))
            && !self.is_in_patches(Component::KubeApiServer, ENCRYPTION_ARGUMENT)
            && cluster["featureGates"]["RootlessControlPlane"] != true;
        let directory =
            cluster["certificatesDir"].as_str().filter(|it| !it.is_empty()).unwrap_or(CERTIFICATES_DIR);
        let (path, cipher) =
            (Path::new(directory).join(ENCRYPTION_FILE), provider.unwrap_or(Cipher::Secretbox));
        is_possible.then_some(PlaceFirstKey { path, cipher })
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_static_key_for_secrets_precedes_the_api_server() {
        let first_key = |encryption: &str, settings: &str| {
            let text = format!(
                "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nkubernetesVersion: v1.37.0\nhosts: [{{name: a, role: control-plane}}]\n\
                 encryption: {encryption}\nkubeadm: [{{apiVersion: kubeadm.k8s.io/v1beta4, kind: ClusterConfiguration, {settings}}}]\n"
            );
            let key = ClusterFile::parse(Path::new("c"), &text).unwrap().first_key()?;
            Some(format!("{} {}", key.cipher.name(), key.path.parent()?.display()))
        };
        assert_eq!(first_key("true", "").unwrap(), "secretbox /etc/kubernetes/pki");
        assert_eq!(
            first_key("{provider: aescbc, resources: [secrets]}", "certificatesDir: /pki").unwrap(),
            "aescbc /pki"
        );
        for encryption in ["false", "{kms: 'unix:///run/kms/s'}", "{resources: [configmaps]}"] {
            assert_eq!(first_key(encryption, ""), None, "{encryption}");
        }
        assert_eq!(
            first_key("true", "apiServer: {extraArgs: [{name: encryption-provider-config, value: /own}]}"),
            None
        );
    }
}
