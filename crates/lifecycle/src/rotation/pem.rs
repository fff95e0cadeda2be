//! Certificates and keys as PEM text in JSON, for `#[serde(with)]`.

pub(super) mod certificate {
    use pki::Certificate;
    use serde::de::Error;
    use serde::{Deserialize, Deserializer, Serializer};

    pub fn serialize<S: Serializer>(certificate: &Certificate, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_str(&certificate.to_pem())
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Certificate, D::Error> {
        Certificate::from_pem(String::deserialize(from)?.as_bytes()).map_err(D::Error::custom)
    }
}

pub(super) mod key {
    use host::Secret;
    use pki::PrivateKey;
    use serde::de::Error;
    use serde::{Deserialize, Deserializer, Serializer};

    pub fn serialize<S: Serializer>(key: &PrivateKey, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_str(&key.to_pem())
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<PrivateKey, D::Error> {
        let text = Secret::new(String::deserialize(from)?);
        PrivateKey::from_pem(text.expose().as_bytes()).map_err(D::Error::custom)
    }
}
