//! Identifies keys by their public half, and verifies signatures.

use aws_lc_rs::digest::{SHA256, digest};
use aws_lc_rs::signature::{
    ECDSA_P256_SHA256_ASN1, ECDSA_P256_SHA256_ASN1_SIGNING, ECDSA_P384_SHA384_ASN1,
    ECDSA_P384_SHA384_ASN1_SIGNING, EcdsaKeyPair, KeyPair, ML_DSA_44, ML_DSA_44_SIGNING, ML_DSA_65,
    ML_DSA_65_SIGNING, ML_DSA_87, ML_DSA_87_SIGNING, PqdsaKeyPair, PqdsaSigningAlgorithm,
    RSA_PKCS1_2048_8192_SHA256, RsaKeyPair, UnparsedPublicKey, VerificationAlgorithm,
};
use der::{Decode, Encode};
use x509_cert::Certificate;
use x509_cert::spki::SubjectPublicKeyInfoOwned;

use super::pem::Block;

const ML_DSA_PARAMETER_SETS: [&PqdsaSigningAlgorithm; 3] =
    [&ML_DSA_44_SIGNING, &ML_DSA_65_SIGNING, &ML_DSA_87_SIGNING];

/// A public key. Two are equal if their raw keys are.
#[derive(Clone, Debug)]
pub struct PublicKey {
    /// The modulus and exponent for RSA, the point for an elliptic curve, or the encoded key for ML-DSA.
    raw: Vec<u8>,
    /// The DER of the SubjectPublicKeyInfo, which includes the algorithm, if it is known.
    info: Option<Vec<u8>>,
}

impl PartialEq for PublicKey {
    fn eq(&self, other: &Self) -> bool {
        self.raw == other.raw
    }
}

impl PublicKey {
    /// The public half of a private key.
    pub fn of_private(block: &Block) -> Option<Self> {
        let der = &block.content;
        let raw = match block.label.as_str() {
            "RSA PRIVATE KEY" => public_half(RsaKeyPair::from_der(der).ok()?),
            "EC PRIVATE KEY" | "PRIVATE KEY" => {
                let curves = [&ECDSA_P256_SHA256_ASN1_SIGNING, &ECDSA_P384_SHA384_ASN1_SIGNING];
                let ecdsa = |curve| EcdsaKeyPair::from_private_key_der(curve, der).ok().map(public_half);
                let ml_dsa = |set| PqdsaKeyPair::from_pkcs8(set, der).ok().map(public_half);
                curves
                    .into_iter()
                    .find_map(ecdsa)
                    .or_else(|| ML_DSA_PARAMETER_SETS.into_iter().find_map(ml_dsa))
                    .or_else(|| RsaKeyPair::from_pkcs8(der).ok().map(public_half))?
            }
            _ => return None,
        };
        Some(Self { raw, info: None })
    }

    /// The key in a `PUBLIC KEY` block.
    pub fn of_public(block: &Block) -> Option<Self> {
        Some(Self::of_info(&SubjectPublicKeyInfoOwned::from_der(&block.content).ok()?))
    }

    /// The subject key of a certificate.
    pub fn of_certificate(certificate: &Certificate) -> Self {
        Self::of_info(certificate.tbs_certificate().subject_public_key_info())
    }

    /// The key in a SubjectPublicKeyInfo.
    pub fn of_info(info: &SubjectPublicKeyInfoOwned) -> Self {
        Self { raw: info.subject_public_key.raw_bytes().to_vec(), info: info.to_der().ok() }
    }

    /// The algorithm and the size.
    pub fn kind(&self) -> &'static str {
        match self.raw.len() {
            65 => "ECDSA P-256",
            97 => "ECDSA P-384",
            270 => "RSA 2048",
            398 => "RSA 3072",
            526 => "RSA 4096",
            1312 => "ML-DSA-44",
            1952 => "ML-DSA-65",
            2592 => "ML-DSA-87",
            _ => "a key of another size",
        }
    }

    /// The SHA-256 hash with which joining nodes pin the key.
    pub fn fingerprint(&self) -> String {
        let bytes = self.info.as_deref().unwrap_or(&self.raw);
        hex::encode(digest(&SHA256, bytes))
    }

    /// Whether `signature` over `message` was made with this key.
    pub fn has_signed(&self, message: &[u8], signature: &[u8]) -> bool {
        let algorithm: &dyn VerificationAlgorithm = match self.kind() {
            "ECDSA P-256" => &ECDSA_P256_SHA256_ASN1,
            "ECDSA P-384" => &ECDSA_P384_SHA384_ASN1,
            "ML-DSA-44" => &ML_DSA_44,
            "ML-DSA-65" => &ML_DSA_65,
            "ML-DSA-87" => &ML_DSA_87,
            _ => &RSA_PKCS1_2048_8192_SHA256,
        };
        UnparsedPublicKey::new(algorithm, &self.raw).verify(message, signature).is_ok()
    }
}

fn public_half(pair: impl KeyPair) -> Vec<u8> {
    pair.public_key().as_ref().to_vec()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_of_ml_dsa_are_decoded_and_verify_their_signatures() {
        for (set, kind) in ML_DSA_PARAMETER_SETS.into_iter().zip(["ML-DSA-44", "ML-DSA-65", "ML-DSA-87"]) {
            let pair = PqdsaKeyPair::generate(set).unwrap();
            let content = pair.to_pkcs8v1().unwrap().as_ref().to_vec();
            let key =
                PublicKey::of_private(&Block { label: "PRIVATE KEY".into(), content, usual: true }).unwrap();
            let mut signature = vec![0; set.signature_len()];
            pair.sign(b"message", &mut signature).unwrap();
            assert_eq!(key.kind(), kind);
            assert!(key.has_signed(b"message", &signature), "{kind}");
            assert!(!key.has_signed(b"another message", &signature), "{kind}");
        }
    }
}
