//! Reissues a certificate from another CA.
//!
//! Replacing a CA needs this twice. Server and client certificates get the new CA's signature. And the old CA signs the
//! new CA's certificate, which creates a *bridge*: a server that sends it in its chain is trusted by clients that know
//! either CA.

use der::Decode;

use crate::certificate::Certificate;
use crate::extensions::authority_key_id;
use crate::issue::{Draft, IssueError, check_signer};
use crate::key::PrivateKey;
use crate::oid;
use crate::public_key::PublicKey;
use crate::serial::SerialNumber;
use crate::tbs::TbsCertificate;
use crate::validity::Validity;

/// Signs a copy of `original` for `key` with the CA `ca`. Subject, validity and extensions stay, except the IDs of replaced keys.
pub fn reissue(
    original: &Certificate,
    key: &PublicKey,
    ca: &Certificate,
    ca_key: &PrivateKey,
) -> Result<Certificate, IssueError> {
    copy(original, key, original.validity(), ca, ca_key)
}

/// Signs the name and the key of the CA `new` with the CA `old`. The bridge expires with the CA that expires first.
pub fn issue_bridge(
    new: &Certificate,
    old: &Certificate,
    old_key: &PrivateKey,
) -> Result<Certificate, IssueError> {
    if old.extensions().basic_constraints.is_some_and(|constraints| constraints.path_length == Some(0)) {
        return Err(IssueError::NoSubordinates { issuer: old.subject().to_string() });
    }
    let validity = Validity { not_after: new.not_after().min(old.not_after()), ..new.validity() };
    copy(new, new.public_key(), validity, old, old_key)
}

fn copy(
    original: &Certificate,
    key: &PublicKey,
    validity: Validity,
    ca: &Certificate,
    ca_key: &PrivateKey,
) -> Result<Certificate, IssueError> {
    check_signer(ca, ca_key)?;
    let mut extensions = TbsCertificate::from_der(original.tbs_der())?.extensions.unwrap_or_default();
    extensions.retain(|extension| extension.id != oid::AUTHORITY_KEY_ID);
    extensions.retain(|extension| extension.id != oid::SUBJECT_KEY_ID || key == original.public_key());
    extensions.extend(authority_key_id(ca.subject_key_id())?);
    let subject = original.subject();
    Draft { serial: SerialNumber::random()?, issuer: ca.subject(), subject, validity, key, extensions }
        .sign(ca_key)
}

impl Certificate {
    /// Whether `ca` has signed this certificate. Validity and usages are not checked.
    pub fn is_signed_by(&self, ca: &Self) -> bool {
        self.issuer() == ca.subject() && self.check_signature(ca.public_key()).is_ok()
    }

    /// Whether this is a CA certificate with the name and the key of `ca`, from another issuer.
    pub fn is_bridge_to(&self, ca: &Self) -> bool {
        self.is_ca()
            && self.subject() == ca.subject()
            && self.public_key() == ca.public_key()
            && self.issuer() != ca.issuer()
    }
}

#[cfg(test)]
mod tests {
    use jiff::{SignedDuration, Timestamp};

    use super::*;
    use crate::extensions::{BasicConstraints, NewExtensions};
    use crate::{CaSpec, ExtendedUsage, Identity, KeyAlgorithm, KeyUsage, LeafSpec, verify_chain};

    fn now() -> Timestamp {
        "2027-01-01T00:00:00Z".parse().unwrap()
    }

    fn valid_for(hours: i64) -> Validity {
        let hour = SignedDuration::from_hours;
        Validity { not_before: now() - hour(1), not_after: now() + hour(hours) }
    }

    fn ca(name: &str, hours: i64) -> (Certificate, PrivateKey) {
        let key = PrivateKey::generate(KeyAlgorithm::EcdsaP256).unwrap();
        let spec = CaSpec { common_name: name.into(), validity: valid_for(hours) };
        (crate::issue_ca(&key, &spec).unwrap(), key)
    }

    fn server(ca: &Certificate, ca_key: &PrivateKey) -> Certificate {
        let key = PrivateKey::generate(KeyAlgorithm::EcdsaP256).unwrap();
        let identity = Identity {
            common_name: "kube-apiserver".into(),
            dns_names: vec!["api.example".into()],
            ..Identity::default()
        };
        let spec = LeafSpec { identity, usages: vec![ExtendedUsage::ServerAuth], validity: valid_for(5) };
        crate::issue_leaf(ca, ca_key, key.public_key(), &spec).unwrap()
    }

    #[test]
    fn only_the_issuer_and_the_key_change() {
        let ((old, old_key), (new, new_key)) = (ca("old", 10), ca("new", 100));
        let original = server(&old, &old_key);
        let key = PrivateKey::generate(KeyAlgorithm::EcdsaP256).unwrap();
        let copy = reissue(&original, key.public_key(), &new, &new_key).unwrap();
        assert!(copy.is_signed_by(&new) && !copy.is_signed_by(&old));
        assert_eq!(copy.authority_key_id(), new.subject_key_id());
        assert_eq!((copy.identity(), copy.validity()), (original.identity(), original.validity()));
        assert!(copy.matches_key(&key));
        assert!(reissue(&old, key.public_key(), &new, &new_key).unwrap().subject_key_id().is_empty());
        assert_eq!(copy.extended_usages(), original.extended_usages());
    }

    #[test]
    fn with_the_bridge_both_cas_verify_a_certificate() {
        let ((old, old_key), (new, new_key)) = (ca("old", 10), ca("new", 100));
        let (leaf, bridge) = (server(&new, &new_key), issue_bridge(&new, &old, &old_key).unwrap());
        let verifies = |chain: &[Certificate], root| {
            verify_chain(&leaf, chain, root, now(), &[ExtendedUsage::ServerAuth]).is_ok()
        };
        let bridged = std::slice::from_ref(&bridge);
        assert!(verifies(bridged, &old) && verifies(bridged, &new) && verifies(&[], &new));
        assert!(!verifies(&[], &old));
        assert!(bridge.is_bridge_to(&new) && !new.is_bridge_to(&new) && !bridge.is_bridge_to(&old));
        assert_eq!(bridge.not_after(), old.not_after());
    }

    #[test]
    fn a_ca_of_the_same_name_is_another_signer() {
        let ((first, key), (second, _)) = (ca("kubernetes", 10), ca("kubernetes", 10));
        assert!(!server(&first, &key).is_signed_by(&second));
    }

    #[test]
    fn a_ca_that_allows_no_subordinates_makes_no_bridge() {
        let ((old, key), (new, _)) = (ca("old", 10), ca("new", 100));
        let extensions = NewExtensions {
            key_usage: KeyUsage::AUTHORITY,
            extended_usages: &[],
            basic_constraints: BasicConstraints { is_ca: true, path_length: Some(0) },
            subject_key_id: &[],
            authority_key_id: &[],
            alternative_names: &[],
        };
        let limited = Draft {
            serial: SerialNumber::random().unwrap(),
            issuer: old.subject(),
            subject: old.subject(),
            validity: old.validity(),
            key: old.public_key(),
            extensions: extensions.write().unwrap(),
        };
        let refusal = issue_bridge(&new, &limited.sign(&key).unwrap(), &key);
        assert_eq!(refusal, Err(IssueError::NoSubordinates { issuer: "CN=old".into() }));
    }
}
