//! Tells whether a key opens a value in etcd. People reuse names such as `key1`, so the name alone does not say.
//!
//! The formats are those of `k8s.io/apiserver/pkg/storage/value/encrypt`. Only the first block is decrypted.

use aws_lc_rs::cipher::{AES_128, AES_192, AES_256, DecryptingKey, DecryptionContext, UnboundCipherKey};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cluster::etcd::KeyName;
use host::Secret;
use salsa20::XSalsa20;
use salsa20::cipher::{KeyIvInit, StreamCipher, StreamCipherSeek};

use super::{Cipher, Provider};

const BLOCK: usize = 16;
/// How a stored object begins in Protobuf, JSON and CBOR.
const BEGINNINGS: [&[u8]; 3] = [b"k8s\0", b"{\"", b"\xd9\xd9\xf7"];
/// Secretbox uses this much of its key stream for the key of its authenticator.
const AUTHENTICATOR_KEY: u32 = 32;
/// The counter of the first block in GCM.
const FIRST_COUNTER: [u8; 4] = [0, 0, 0, 2];

impl Provider {
    /// Whether this provider reads a value that has this key's name, and whose ciphertext begins so. Of a KMS key, only the
    /// name is compared.
    pub fn opens(&self, name: &KeyName, ciphertext: &[u8]) -> bool {
        let Self::Static { cipher, secret, .. } = self else { return self.key() == *name };
        let Ok(secret) = STANDARD.decode(secret.expose().trim()).map(Secret::new) else { return false };
        self.key() == *name
            && first_block(*cipher, secret.expose(), ciphertext)
                .is_some_and(|block| BEGINNINGS.iter().any(|beginning| block.starts_with(beginning)))
    }
}

fn first_block(cipher: Cipher, key: &[u8], ciphertext: &[u8]) -> Option<[u8; BLOCK]> {
    let aes = || {
        let algorithm = match key.len() {
            16 => &AES_128,
            24 => &AES_192,
            _ => &AES_256,
        };
        UnboundCipherKey::new(algorithm, key).ok()
    };
    let (decrypting, vector, rest) = match cipher {
        Cipher::Secretbox => {
            let (nonce, rest) = ciphertext.split_first_chunk::<24>()?;
            let (_authenticator, rest) = rest.split_first_chunk::<16>()?;
            let (mut stream, mut block) = (XSalsa20::new_from_slices(key, nonce).ok()?, *rest.first_chunk()?);
            stream.seek(AUTHENTICATOR_KEY);
            stream.apply_keystream(&mut block);
            return Some(block);
        }
        Cipher::AesCbc => {
            let (vector, rest) = ciphertext.split_first_chunk::<BLOCK>()?;
            (DecryptingKey::cbc(aes()?), *vector, rest)
        }
        Cipher::AesGcm => {
            let (nonce, rest) = ciphertext.split_first_chunk::<12>()?;
            (DecryptingKey::ctr(aes()?), [nonce.as_slice(), &FIRST_COUNTER].concat().try_into().ok()?, rest)
        }
    };
    let mut block: [u8; BLOCK] = *rest.first_chunk()?;
    decrypting.ok()?.decrypt(&mut block, DecryptionContext::Iv128(vector.into())).ok()?;
    Some(block)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The same text under the key of 32 ones, as libsodium and OpenSSL have encrypted it.
    const CIPHERTEXTS: [(Cipher, &str); 3] = [
        (Cipher::Secretbox, "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXgw4BGSea1PwqMbCgBlwwGuUv53weD6quG8JjPvufq7A="),
        (Cipher::AesCbc, "AAECAwQFBgcICQoLDA0OD0xaDk4Rv4SQZhvnHZT08nxwzVs0A6cjgt8TlsyBUWSx"),
        (Cipher::AesGcm, "AAECAwQFBgcICQoL0J7mJiryDHuIW/XCcwyr0cuyRSTbv2suX+QWro+pE5yjuvA0ePK7bKNS7Ds="),
    ];

    #[test]
    fn a_key_of_the_same_name_opens_a_value_only_if_it_has_the_same_secret() {
        for (cipher, ciphertext) in CIPHERTEXTS {
            let key = |byte| {
                let secret = Secret::new(STANDARD.encode([byte; 32]));
                Provider::Static { cipher, name: "key1".into(), secret }
            };
            let (name, ciphertext) = (key(1).key(), STANDARD.decode(ciphertext).unwrap());
            assert!(key(1).opens(&name, &ciphertext) && !key(2).opens(&name, &ciphertext), "{cipher:?}");
            assert!(!key(1).opens(&KeyName::new(cipher.name(), "v1", "key2"), &ciphertext));
            assert!(!key(1).opens(&name, &ciphertext[..20]));
        }
    }
}
