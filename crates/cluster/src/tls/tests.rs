use std::time::Duration;

use pki::{CaSpec, Identity, KeyAlgorithm, LeafSpec, PrivateKey, PublicKey, Validity};
use rustls::internal::msgs::codec::{Codec, Reader};

use super::*;

const DAY: i64 = 86400;
const HERE: &str = "etcd.example";

fn now() -> Timestamp {
    "2026-11-20T12:00:00Z".parse().unwrap()
}

fn validity(from: i64, days: i64) -> Validity {
    let at = |day: i64| Timestamp::from_second(now().as_second() + day * DAY).unwrap();
    Validity { not_before: at(from), not_after: at(from + days) }
}

fn library(authority: &Certificate) -> Arc<WebPkiServerVerifier> {
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from(authority.der())).unwrap();
    let provider = Arc::new(aws_lc_rs::default_provider());
    WebPkiServerVerifier::builder_with_provider(Arc::new(roots), provider).build().unwrap()
}

/// Verifies a server certificate for the name [`HERE`].
fn verdict(shown: &Certificate, authority: &Certificate) -> Result<(), (Distrust, String)> {
    let verifier = Verifier { library: library(authority), authorities: vec![authority.clone()] };
    let name = ServerName::try_from(HERE).unwrap();
    let at = UnixTime::since_unix_epoch(Duration::from_secs(now().as_second().unsigned_abs()));
    let verdict = verifier.verify_server_cert(&CertificateDer::from(shown.der()), &[], &name, &[], at);
    verdict.map(drop).map_err(|e| distrust(&e).unwrap())
}

/// Returns a certificate as `openssl req -x509` creates it: both a CA and a server certificate.
fn self_signed(name: &str, validity: Validity) -> Certificate {
    let key = PrivateKey::generate(KeyAlgorithm::EcdsaP256).unwrap();
    pki::issue_ca(&key, &CaSpec { common_name: name.into(), validity }).unwrap()
}

#[test]
fn a_server_may_be_its_own_authority() {
    let server = self_signed(HERE, validity(-1, 100));
    assert_eq!(verdict(&server, &server), Ok(()));
    let check = |shown: &Certificate, authority: &Certificate, expected: Distrust| {
        assert_eq!(verdict(shown, authority).unwrap_err().0, expected);
    };
    check(&server, &self_signed(HERE, validity(-1, 100)), Distrust::Issuer);
    let old = self_signed(HERE, validity(-100, 50));
    check(&old, &old, Distrust::Time);
    let other = self_signed("other.example", validity(-1, 100));
    check(&other, &other, Distrust::Name);
    let (_, reason) = verdict(&other, &other).unwrap_err();
    assert_eq!(reason, "x509: certificate is valid for other.example, not etcd.example");
}

#[test]
fn a_certificate_for_clients_is_none_of_a_server() {
    let key = PrivateKey::generate(KeyAlgorithm::EcdsaP256).unwrap();
    let authority = CaSpec { common_name: "ca".into(), validity: validity(-1, 100) };
    let authority = pki::issue_ca(&key, &authority).unwrap();
    let server = PrivateKey::generate(KeyAlgorithm::EcdsaP256).unwrap();
    let check = |usage: ExtendedUsage, expected: Result<(), Distrust>| {
        let identity =
            Identity { common_name: HERE.into(), dns_names: vec![HERE.into()], ..Identity::default() };
        let spec = LeafSpec { identity, usages: vec![usage], validity: validity(-1, 100) };
        let leaf = pki::issue_leaf(&authority, &key, server.public_key(), &spec).unwrap();
        assert_eq!(verdict(&leaf, &authority).map_err(|(why, _)| why), expected);
    };
    check(ExtendedUsage::ServerAuth, Ok(()));
    check(ExtendedUsage::ClientAuth, Err(Distrust::Form));
}

/// The public half of an RSA key of 1024 bits.
const SHORT_KEY: &str = "-----BEGIN PUBLIC KEY-----
MIGfMA0GCSqGSIb3DQEBAQUAA4GNADCBiQKBgQDJUK4nb8lvCzpNMarebvZf7jRa
4fPK1lsDanMmowMJGs6GxESIeMwTbCTmU6uZLOSKDkkIvGheFl9B2StovnS+VokF
xd7zvdgQa+hRaYEM2a4j/FYUifvoEyoPwRt07R9jbpL/ZtWA9i6XqhLA8MMFBstp
smElYxb2C3jHpMzc1wIDAQAB
-----END PUBLIC KEY-----
";

#[test]
fn a_server_with_a_short_key_is_refused_for_that() {
    let authority_key = PrivateKey::generate(KeyAlgorithm::EcdsaP256).unwrap();
    let authority = CaSpec { common_name: "ca".into(), validity: validity(-1, 100) };
    let authority = pki::issue_ca(&authority_key, &authority).unwrap();
    let verifier = Verifier { library: library(&authority), authorities: vec![authority.clone()] };
    // An invalid signature that claims RSA-PSS with SHA-256.
    let signed = DigitallySignedStruct::read(&mut Reader::init(&[8, 4, 0, 1, 0])).unwrap();
    let check = |key: &PublicKey, expected: (Distrust, &str)| {
        let identity = Identity { common_name: HERE.into(), ..Identity::default() };
        let spec =
            LeafSpec { identity, usages: vec![ExtendedUsage::ServerAuth], validity: validity(-1, 100) };
        let shown = pki::issue_leaf(&authority, &authority_key, key, &spec).unwrap();
        let shown = CertificateDer::from(shown.der());
        for verdict in [
            verifier.verify_tls12_signature(b"", &shown, &signed),
            verifier.verify_tls13_signature(b"", &shown, &signed),
        ] {
            let (why, reason) = distrust(&verdict.unwrap_err()).unwrap();
            assert_eq!((why, reason.as_str()), expected);
        }
    };
    let short = PublicKey::parse_all_pem(SHORT_KEY.as_bytes()).unwrap();
    check(
        &short[0],
        (Distrust::Key, "x509: the RSA key of the certificate has 1024 bits, but at least 2048 are needed"),
    );
    let long = PrivateKey::generate(KeyAlgorithm::Rsa2048).unwrap();
    check(
        long.public_key(),
        (
            Distrust::Issuer,
            "x509: certificate signed by unknown authority: its signature does not match, or its RSA key is too short",
        ),
    );
}
