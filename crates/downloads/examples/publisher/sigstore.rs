//! A Sigstore instance with its own keys. It issues certificates for identities, and records each signature
//! in a log with a single entry.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use jiff::{SignedDuration, Timestamp};
use rcgen::{
    BasicConstraints, CertificateParams, CustomExtension, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose, PKCS_ECDSA_P256_SHA256, PublicKeyData as _, SanType, SerialNumber, SigningKey as _,
};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

const LOG: &str = "https://rekor.example";
/// The OIDs of the extensions for the identity's issuer and for the signed certificate timestamps.
const ISSUER: &[u64] = &[1, 3, 6, 1, 4, 1, 57264, 1, 8];
const TIMESTAMPS: &[u64] = &[1, 3, 6, 1, 4, 1, 11129, 2, 4, 2];

pub struct Sigstore {
    authority: Issuer<'static, KeyPair>,
    authority_der: Vec<u8>,
    certificate_log: KeyPair,
    log: KeyPair,
}

/// A signature with its certificate and log entry.
#[derive(Clone, Debug)]
pub struct Signature {
    pub signature: String,
    /// In PEM.
    pub certificate: String,
    pub entry: Value,
}

/// Who signs, and when.
#[derive(Clone, Copy, Debug)]
pub struct Occasion<'a> {
    pub identity: &'a str,
    pub issuer: &'a str,
    pub at: Timestamp,
    /// When the signature is added to the log.
    pub logged: Timestamp,
}

impl<'a> Occasion<'a> {
    /// A signature that was made five minutes ago and logged a minute later.
    pub fn of(identity: &'a str) -> Self {
        let at = Timestamp::now() - SignedDuration::from_mins(5);
        let logged = at + SignedDuration::from_mins(1);
        Self { identity, issuer: "https://accounts.google.com", at, logged }
    }
}

type Result<T> = std::result::Result<T, rcgen::Error>;

impl Sigstore {
    pub fn new() -> Result<Self> {
        let key = || KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256);
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign];
        params.not_before = time(Timestamp::now() - SignedDuration::from_hours(24 * 365));
        params.not_after = time(Timestamp::now() + SignedDuration::from_hours(24 * 365));
        let authority = key()?;
        let authority_der = params.self_signed(&authority)?.der().to_vec();
        let authority = Issuer::new(params, authority);
        Ok(Self { authority, authority_der, certificate_log: key()?, log: key()? })
    }

    /// The `trusted_root.json` of this instance. Its CA is valid until `until`.
    pub fn trusted_root(&self, until: Option<Timestamp>) -> Value {
        let begin = Timestamp::now() - SignedDuration::from_hours(24 * 365);
        let period = json!({ "start": begin, "end": until });
        let log = |key: &KeyPair| {
            json!({
                "baseUrl": LOG,
                "hashAlgorithm": "SHA2_256",
                "publicKey": {
                    "rawBytes": STANDARD.encode(key.subject_public_key_info()),
                    "keyDetails": "PKIX_ECDSA_P256_SHA_256",
                    "validFor": { "start": begin },
                },
                "logId": { "keyId": STANDARD.encode(id(key)) },
            })
        };
        let certificate = json!({ "rawBytes": STANDARD.encode(&self.authority_der) });
        json!({
            "mediaType": "application/vnd.dev.sigstore.trustedroot+json;version=0.1",
            "tlogs": [log(&self.log)],
            "ctlogs": [log(&self.certificate_log)],
            "certificateAuthorities": [{
                "subject": { "organization": "example", "commonName": "example" },
                "uri": "https://fulcio.example",
                "certChain": { "certificates": [certificate] },
                "validFor": period,
            }],
        })
    }

    /// Signs content as the identity in `occasion`.
    pub fn sign(&self, content: &[u8], occasion: Occasion<'_>) -> Result<Signature> {
        let key = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)?;
        let certificate = self.certify(&key, occasion)?;
        let signature = STANDARD.encode(key.sign(content)?);
        let spec = json!({
            "data": { "hash": digest(content) },
            "signature": { "content": signature, "publicKey": { "content": STANDARD.encode(&certificate) } },
        });
        let entry = self.list("hashedrekord", &spec, occasion.logged)?;
        Ok(Signature { signature, certificate, entry })
    }

    /// Signs an in-toto statement, and returns a Sigstore bundle as GitHub's attestations are.
    pub fn attest(&self, statement: &Value, occasion: Occasion<'_>) -> Result<Value> {
        const PAYLOAD_TYPE: &str = "application/vnd.in-toto+json";
        let key = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)?;
        let (certificate, payload) = (self.certify(&key, occasion)?, statement.to_string());
        let signed = format!("DSSEv1 {} {PAYLOAD_TYPE} {} {payload}", PAYLOAD_TYPE.len(), payload.len());
        let signature = STANDARD.encode(key.sign(signed.as_bytes())?);
        let envelope = json!({
            "payload": STANDARD.encode(&payload), "payloadType": PAYLOAD_TYPE, "signatures": [{ "sig": signature }],
        });
        let spec = json!({
            "envelopeHash": digest(envelope.to_string().as_bytes()),
            "payloadHash": digest(payload.as_bytes()),
            "signatures": [{ "signature": signature, "verifier": STANDARD.encode(&certificate) }],
        });
        let entry = self.list("dsse", &spec, occasion.logged)?;
        let body = STANDARD.decode(entry["body"].as_str().unwrap_or_default()).unwrap_or_default();
        let logged = json!({
            "logIndex": "0",
            "logId": { "keyId": STANDARD.encode(id(&self.log)) },
            "kindVersion": { "kind": "dsse", "version": "0.0.1" },
            "integratedTime": entry["integratedTime"].to_string(),
            "inclusionPromise": { "signedEntryTimestamp": entry["verification"]["signedEntryTimestamp"] },
            "inclusionProof": {
                "logIndex": "0", "treeSize": "1", "hashes": [],
                "rootHash": STANDARD.encode(Sha256::digest([&[0], &body[..]].concat())),
                "checkpoint": { "envelope": entry["verification"]["inclusionProof"]["checkpoint"] },
            },
            "canonicalizedBody": entry["body"],
        });
        let encoded: String = certificate.lines().filter(|line| !line.starts_with("-----")).collect();
        Ok(json!({
            "mediaType": "application/vnd.dev.sigstore.bundle.v0.3+json",
            "verificationMaterial": { "certificate": { "rawBytes": encoded }, "tlogEntries": [logged] },
            "dsseEnvelope": envelope,
        }))
    }

    /// Issues a certificate that is valid for ten minutes and embeds its proof of inclusion in the certificate log.
    fn certify(&self, key: &KeyPair, occasion: Occasion<'_>) -> Result<String> {
        let mut params = CertificateParams::default();
        params.not_before = time(occasion.at);
        params.not_after = time(occasion.at + SignedDuration::from_mins(10));
        params.serial_number = Some(SerialNumber::from_slice(&[7; 16]));
        let name = if occasion.identity.starts_with("https://") { SanType::URI } else { SanType::Rfc822Name };
        params.subject_alt_names = vec![name(occasion.identity.try_into()?)];
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::CodeSigning];
        let issuer = tagged(0x0c, occasion.issuer.as_bytes());
        params.custom_extensions = vec![CustomExtension::from_oid_content(ISSUER, issuer)];
        let without = params.signed_by(key, &self.authority)?;
        let timestamps = self.promise(first_element(without.der()))?;
        params
            .custom_extensions
            .push(CustomExtension::from_oid_content(TIMESTAMPS, tagged(0x04, &timestamps)));
        Ok(params.signed_by(key, &self.authority)?.pem().replace('\r', ""))
    }

    /// The list of signed certificate timestamps for a certificate (RFC 6962).
    fn promise(&self, certificate: &[u8]) -> Result<Vec<u8>> {
        let [.., high, middle, low] = (certificate.len() as u32).to_be_bytes();
        let moment = Timestamp::now().as_millisecond().to_be_bytes();
        let authority = Sha256::digest(self.authority.key().subject_public_key_info());
        let signed =
            [&[0, 0], &moment[..], &[0, 1], &authority, &[high, middle, low], certificate, &[0, 0]].concat();
        let signature = self.certificate_log.sign(&signed)?;
        let timestamp = [
            &[0],
            &id(&self.certificate_log)[..],
            &moment,
            &[0, 0, 4, 3],
            &(signature.len() as u16).to_be_bytes(),
            &signature,
        ]
        .concat();
        let entry = [&(timestamp.len() as u16).to_be_bytes()[..], &timestamp].concat();
        Ok([&(entry.len() as u16).to_be_bytes()[..], &entry].concat())
    }

    /// The log entry of a signature, as the log returns it.
    fn list(&self, kind: &str, spec: &Value, at: Timestamp) -> Result<Value> {
        let body = json!({ "apiVersion": "0.0.1", "kind": kind, "spec": spec }).to_string();
        let root = Sha256::digest([&[0], body.as_bytes()].concat());
        let checkpoint = format!("rekor.example - 1\n1\n{}\n", STANDARD.encode(root));
        let signed = [&id(&self.log)[..4], &self.log.sign(checkpoint.as_bytes())?].concat();
        let checkpoint = format!("{checkpoint}\n— rekor.example {}\n", STANDARD.encode(signed));
        let mut entry = json!({
            "body": STANDARD.encode(&body),
            "integratedTime": at.as_second(),
            "logID": hex::encode(id(&self.log)),
            "logIndex": 0,
        });
        // Keys are sorted, as the canonical form has them.
        let promise = self.log.sign(entry.to_string().as_bytes())?;
        entry["verification"] = json!({
            "inclusionProof": {
                "checkpoint": checkpoint, "hashes": [], "logIndex": 0, "rootHash": hex::encode(root), "treeSize": 1,
            },
            "signedEntryTimestamp": STANDARD.encode(promise),
        });
        Ok(entry)
    }
}

fn id(key: &KeyPair) -> [u8; 32] {
    Sha256::digest(key.subject_public_key_info()).into()
}

fn digest(content: &[u8]) -> Value {
    json!({ "algorithm": "sha256", "value": hex::encode(Sha256::digest(content)) })
}

fn time(at: Timestamp) -> time::OffsetDateTime {
    time::OffsetDateTime::from_unix_timestamp(at.as_second()).unwrap_or(time::OffsetDateTime::UNIX_EPOCH)
}

/// DER with a tag.
fn tagged(tag: u8, content: &[u8]) -> Vec<u8> {
    let length = match content.len() {
        short @ ..=127 => vec![short as u8],
        long => [&[0x82], &(long as u16).to_be_bytes()[..]].concat(),
    };
    [&[tag], &length[..], content].concat()
}

/// The first element of a DER sequence, including its header. The element must be longer than 255 bytes.
fn first_element(sequence: &[u8]) -> &[u8] {
    let inner = &sequence[4..];
    let length = usize::from(u16::from_be_bytes([inner[2], inner[3]]));
    &inner[..4 + length]
}
