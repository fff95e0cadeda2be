//! The parameter sets of ML-DSA (FIPS 204). One identifier names both the key and its signatures (RFC 9881).

use std::fmt;

use aws_lc_rs::signature::{self as aws, PqdsaSigningAlgorithm, PqdsaVerificationAlgorithm};
use der::asn1::ObjectIdentifier;

use crate::oid;

/// A parameter set of ML-DSA.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum MlDsa {
    /// ML-DSA-44.
    Set44,
    /// ML-DSA-65.
    Set65,
    /// ML-DSA-87.
    Set87,
}

/// What goes with a parameter set.
pub(crate) struct Parameters {
    pub(crate) name: &'static str,
    pub(crate) oid: ObjectIdentifier,
    pub(crate) public_key_length: usize,
    pub(crate) signing: &'static PqdsaSigningAlgorithm,
    pub(crate) verification: &'static PqdsaVerificationAlgorithm,
}

impl MlDsa {
    pub(crate) fn from_oid(oid: ObjectIdentifier) -> Option<Self> {
        [Self::Set44, Self::Set65, Self::Set87].into_iter().find(|set| set.parameters().oid == oid)
    }

    pub(crate) fn parameters(self) -> Parameters {
        let (name, oid, public_key_length, signing, verification) = match self {
            Self::Set44 => ("ML-DSA-44", oid::ML_DSA_44, 1312, &aws::ML_DSA_44_SIGNING, &aws::ML_DSA_44),
            Self::Set65 => ("ML-DSA-65", oid::ML_DSA_65, 1952, &aws::ML_DSA_65_SIGNING, &aws::ML_DSA_65),
            Self::Set87 => ("ML-DSA-87", oid::ML_DSA_87, 2592, &aws::ML_DSA_87_SIGNING, &aws::ML_DSA_87),
        };
        Parameters { name, oid, public_key_length, signing, verification }
    }
}

impl fmt::Display for MlDsa {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.parameters().name)
    }
}

#[cfg(test)]
mod tests {
    use jiff::{SignedDuration, Timestamp};

    use super::*;
    use crate::{CaSpec, Certificate, KeyAlgorithm, PrivateKey, PublicKey, Validity, issue_ca};

    #[test]
    fn keys_of_ml_dsa_are_made_stored_and_used() {
        let now = Timestamp::now();
        let validity = Validity { not_before: now, not_after: now + SignedDuration::from_hours(1) };
        let spec = CaSpec { common_name: "kubernetes".into(), validity };
        for set in [MlDsa::Set44, MlDsa::Set65, MlDsa::Set87] {
            let made = PrivateKey::generate(KeyAlgorithm::MlDsa(set)).unwrap();
            let pem = made.to_pem();
            // Go reads only the form with the seed, which is this short.
            assert!(pem.len() < 140 && pem.contains("BEGIN PRIVATE KEY"), "{}", pem.len());
            let key = PrivateKey::from_pem(pem.as_bytes()).unwrap();
            assert_eq!(key.key_type().to_string().parse(), Ok(KeyAlgorithm::MlDsa(set)));
            let public = PublicKey::parse_all_pem(key.public_key().to_pem().as_bytes()).unwrap();
            assert_eq!(public, [made.public_key().clone()]);

            let ca = Certificate::from_der(issue_ca(&key, &spec).unwrap().der()).unwrap();
            let other = issue_ca(&PrivateKey::generate(KeyAlgorithm::MlDsa(set)).unwrap(), &spec).unwrap();
            assert!(ca.is_signed_by(&ca) && !ca.is_signed_by(&other), "{set}");
        }
    }
}
