//! Files in the format of age (<https://c2sp.org/age>), for X25519 identities. The crate `age` does the cryptography.

use std::fmt;
use std::io::{self, BufRead, Seek, Write};

use age::stream::{StreamReader, StreamWriter};
use age::{DecryptError, Decryptor, Encryptor, x25519};
use bech32::primitives::decode::CheckedHrpstring;
use bech32::{Bech32, Hrp};
use zeroize::Zeroizing;

use crate::{BackupKey, RandomnessError, StreamError, random};

/// How an age file begins.
pub const AGE_MAGIC: &[u8] = b"age-encryption.org/v1\n";
const IDENTITY: Hrp = Hrp::parse_unchecked("age-secret-key-");

/// Encrypts what is written to it. The file is complete only after `finish`.
pub type AgeWriter<W> = StreamWriter<W>;
/// Decrypts a file, from any offset.
pub type AgeReader<R> = StreamReader<R>;

/// A native age identity. Never printed, wiped when dropped.
#[derive(Clone, PartialEq, Eq)]
pub struct AgeIdentity(pub(crate) Zeroizing<[u8; 32]>);

impl AgeIdentity {
    /// Makes a random identity, as `age-keygen` prints it. Callers must not log it.
    pub fn generate() -> Result<Zeroizing<String>, RandomnessError> {
        Ok(Self(random::bytes()?).expose())
    }

    /// Reads `AGE-SECRET-KEY-1...`. The crate `age` does not hand out the bytes, from which a key's fingerprint is derived.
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

    fn native(&self) -> Result<x25519::Identity, &'static str> {
        self.expose().parse()
    }

    /// Begins a file that this identity opens.
    pub fn encrypt<W: Write>(&self, output: W) -> io::Result<AgeWriter<W>> {
        let recipient = self.native().map_err(io::Error::other)?.to_public();
        let encryptor = Encryptor::with_recipients([&recipient as &dyn age::Recipient].into_iter());
        encryptor.map_err(io::Error::other)?.wrap_output(output)
    }
}

impl fmt::Debug for AgeIdentity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("AgeIdentity(<secret>)")
    }
}

impl BackupKey {
    /// Opens an age file with any identity of this key.
    pub fn decrypt<R: BufRead + Seek>(&self, input: R) -> Result<AgeReader<R>, StreamError> {
        let identities: Vec<_> = self.identities().iter().filter_map(|it| it.native().ok()).collect();
        let opened = Decryptor::new_buffered(input)
            .and_then(|file| file.decrypt(identities.iter().map(|it| it as &dyn age::Identity)));
        opened.map_err(|error| match error {
            DecryptError::Io(_) => StreamError::NoEnd,
            _ => StreamError::OtherKey,
        })
    }
}

#[cfg(test)]
mod tests {
    use std::io::{Cursor, Read};

    use super::*;

    fn open(key: &BackupKey, file: &[u8]) -> Option<Vec<u8>> {
        let mut content = Vec::new();
        key.decrypt(Cursor::new(file)).ok()?.read_to_end(&mut content).ok()?;
        Some(content)
    }

    #[test]
    fn an_age_file_opens_only_whole_and_with_its_identity() {
        let [key, other] = [(); 2].map(|()| BackupKey::parse(&AgeIdentity::generate().unwrap()).unwrap());
        let mut writer = key.identity().encrypt(Vec::new()).unwrap();
        writer.write_all(b"content").unwrap();
        let file = writer.finish().unwrap();
        assert!(file.starts_with(AGE_MAGIC));
        assert_eq!(open(&key, &file).unwrap(), b"content");
        assert_eq!(other.decrypt(Cursor::new(&file)).err(), Some(StreamError::OtherKey));
        assert_eq!(open(&key, &file[..file.len() - 1]), None);
    }
}
