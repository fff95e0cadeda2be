//! The identities and the header of age files (<https://c2sp.org/age>), for X25519 recipients. Their payload is a
//! [stream](crate::stream).
//!
//! The crate `age` would bring a second cryptographic library, and cannot be given only the part of a file that is wanted.

use std::fmt;

use aws_lc_rs::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use aws_lc_rs::agreement::{self, PrivateKey, UnparsedPublicKey, X25519};
use aws_lc_rs::error::Unspecified;
use aws_lc_rs::hkdf::{HKDF_SHA256, Salt};
use aws_lc_rs::hmac;
use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD as BASE64;
use bech32::primitives::decode::CheckedHrpstring;
use bech32::{Bech32, Hrp};
use zeroize::Zeroizing;

use crate::random;

pub(crate) const MAGIC: &str = "age-encryption.org/v1\n";
const IDENTITY: Hrp = Hrp::parse_unchecked("age-secret-key-");
const RECIPIENT: Hrp = Hrp::parse_unchecked("age");
const STANZA: &str = "-> X25519 ";
/// The MAC covers the header up to here.
const END: &str = "\n---";
const FILE_KEY: usize = 16;
const PAYLOAD_NONCE: usize = 16;

/// 32 bytes that are wiped when dropped.
pub(crate) type Key = Zeroizing<[u8; 32]>;

/// A native age identity. Never printed, wiped when dropped.
#[derive(Clone, PartialEq, Eq)]
pub struct AgeIdentity(pub(crate) Key);

/// All that precedes the payload, and the payload's key.
pub(crate) struct Header {
    pub bytes: Vec<u8>,
    pub key: LessSafeKey,
}

impl AgeIdentity {
    /// Reads `AGE-SECRET-KEY-1...`.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let checked = CheckedHrpstring::new::<Bech32>(text).ok().filter(|it| it.hrp() == IDENTITY)?;
        let bytes = Zeroizing::new(checked.byte_iter().collect::<Vec<u8>>());
        bytes.as_slice().try_into().ok().map(|bytes| Self(Zeroizing::new(bytes)))
    }

    /// The identity as `age` reads it. Callers must not log it.
    pub fn expose(&self) -> Zeroizing<String> {
        // Encoding fails only for much longer data.
        Zeroizing::new(bech32::encode_upper::<Bech32>(IDENTITY, self.0.as_slice()).unwrap_or_default())
    }

    /// The recipient, `age1...`. Whoever knows it can make files that this identity opens.
    pub fn recipient(&self) -> Zeroizing<String> {
        let public = self.public().unwrap_or_default();
        Zeroizing::new(bech32::encode_lower::<Bech32>(RECIPIENT, &public).unwrap_or_default())
    }

    fn private(&self) -> Result<PrivateKey, Unspecified> {
        Ok(PrivateKey::from_private_key(&X25519, self.0.as_slice())?)
    }

    fn public(&self) -> Result<Vec<u8>, Unspecified> {
        Ok(self.private()?.compute_public_key()?.as_ref().to_vec())
    }

    /// Makes the header of a new file for this identity.
    pub(crate) fn new_header(&self) -> Result<Header, Unspecified> {
        let file_key = random::bytes::<FILE_KEY>().map_err(|_| Unspecified)?;
        let nonce = random::bytes::<PAYLOAD_NONCE>().map_err(|_| Unspecified)?;
        let ephemeral = PrivateKey::generate(&X25519)?;
        let (share, recipient) = (ephemeral.compute_public_key()?, self.public()?);
        let mut body = Vec::with_capacity(2 * FILE_KEY);
        body.extend_from_slice(file_key.as_slice());
        let key = wrapping_key(&ephemeral, &recipient, &[share.as_ref(), &recipient].concat())?;
        key.seal_in_place_append_tag(zero_nonce(), Aad::empty(), &mut body)?;
        let signed = format!("{MAGIC}{STANZA}{}\n{}{END}", BASE64.encode(share), BASE64.encode(body));
        let mac = BASE64.encode(hmac::sign(&mac_key(file_key.as_slice())?, signed.as_bytes()));
        let bytes = [format!("{signed} {mac}\n").as_bytes(), nonce.as_slice()].concat();
        Ok(Header { bytes, key: payload_key(file_key.as_slice(), nonce.as_slice())? })
    }

    /// The file key in a stanza, if it is for this identity.
    fn unwrap(&self, share: &str, body: &str) -> Option<Zeroizing<Vec<u8>>> {
        let (share, mut body) = (BASE64.decode(share).ok()?, Zeroizing::new(BASE64.decode(body).ok()?));
        let salt = [share.as_slice(), &self.public().ok()?].concat();
        let key = wrapping_key(&self.private().ok()?, &share, &salt).ok()?;
        let length = key.open_in_place(zero_nonce(), Aad::empty(), &mut body).ok()?.len();
        body.truncate(length);
        (length == FILE_KEY).then_some(body)
    }
}

impl fmt::Debug for AgeIdentity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("AgeIdentity(<secret>)")
    }
}

/// Opens the header at the beginning of a file. `None` if it is for none of the identities, or has been changed.
pub(crate) fn open_header(identities: &[AgeIdentity], beginning: &[u8]) -> Option<Header> {
    let end = beginning.windows(END.len()).position(|part| part == END.as_bytes())? + END.len();
    let (signed, rest) = beginning.split_at(end);
    let line = rest.iter().position(|byte| *byte == b'\n')?;
    let mac = BASE64.decode(rest.get(..line)?.strip_prefix(b" ")?).ok()?;
    let nonce = rest.get(line + 1..)?.first_chunk::<PAYLOAD_NONCE>()?;
    let lines: Vec<&str> = str::from_utf8(signed).ok()?.split('\n').collect();
    let mut stanzas =
        lines.array_windows().filter_map(|[head, body]| Some((head.strip_prefix(STANZA)?, *body)));
    let file_key =
        stanzas.find_map(|(share, body)| identities.iter().find_map(|it| it.unwrap(share, body)))?;
    hmac::verify(&mac_key(&file_key).ok()?, signed, &mac).ok()?;
    let bytes = beginning.get(..end + line + 1 + PAYLOAD_NONCE)?.to_vec();
    Some(Header { bytes, key: payload_key(&file_key, nonce).ok()? })
}

/// HKDF-SHA-256.
pub(crate) fn derive(secret: &[u8], salt: &[u8], purpose: &str) -> Result<Key, Unspecified> {
    let mut key = Key::default();
    Salt::new(HKDF_SHA256, salt)
        .extract(secret)
        .expand(&[purpose.as_bytes()], HKDF_SHA256)?
        .fill(&mut *key)?;
    Ok(key)
}

/// Fails for the shared secret of all zeros, as the format demands.
fn wrapping_key(own: &PrivateKey, other: &[u8], salt: &[u8]) -> Result<LessSafeKey, Unspecified> {
    let derived = |shared: &[u8]| cipher(&derive(shared, salt, "age-encryption.org/v1/X25519")?);
    agreement::agree(own, UnparsedPublicKey::new(&X25519, other), Unspecified, derived)
}

fn mac_key(file_key: &[u8]) -> Result<hmac::Key, Unspecified> {
    Ok(hmac::Key::new(hmac::HMAC_SHA256, derive(file_key, &[], "header")?.as_slice()))
}

fn payload_key(file_key: &[u8], nonce: &[u8]) -> Result<LessSafeKey, Unspecified> {
    cipher(&derive(file_key, nonce, "payload")?)
}

fn cipher(key: &Key) -> Result<LessSafeKey, Unspecified> {
    UnboundKey::new(&CHACHA20_POLY1305, key.as_slice()).map(LessSafeKey::new)
}

/// Each wrapping key is used once.
fn zero_nonce() -> Nonce {
    Nonce::assume_unique_for_key([0; NONCE_LEN])
}
