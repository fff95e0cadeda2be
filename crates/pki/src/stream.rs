//! Reads the encrypted snapshots that releases up to 0.5 wrote. New files are [age files](crate::age).
//!
//! This is the construction STREAM of Hoang, Reyhanitabar, Rogaway and Vizár (<https://eprint.iacr.org/2015/189>) with AES-256-GCM,
//! and this is its format. Numbers are big-endian.
//!
//! | bytes | content |
//! |---|---|
//! | 16 | `KubewrightSealed` |
//! | 4 | version of the format: 1 |
//! | 60 | the key of this file, 32 random bytes, sealed with the [`CertificateKey`]: nonce, ciphertext and tag. The 20 bytes before are authenticated with it |
//! | 1 MiB + 16 for each part | what is encrypted, and its tag. The last part may be shorter, and is empty only if there is nothing to encrypt |
//!
//! The nonce of a part is its number, counted from 0, in 11 bytes, then 1 for the last part, or 0. The 80 bytes in front of the parts are
//! authenticated with each of them. So a part opens only in its own file and place, and a file that lost its end has no last part.

use std::io::{self, Read, Seek, SeekFrom};

use aws_lc_rs::aead::{AES_256_GCM, Aad, LessSafeKey, MAX_TAG_LEN, NONCE_LEN, Nonce, UnboundKey};
use thiserror::Error;

use crate::sealed::CertificateKey;

/// How a sealed stream begins.
pub const SEALED_MAGIC: &[u8] = b"KubewrightSealed";
const VERSION: u32 = 1;
const FILE_KEY: usize = 32;
/// The length of the magic and the version, which precede the file key.
const BEGINNING: usize = 20;
const HEADER: usize = BEGINNING + NONCE_LEN + FILE_KEY + MAX_TAG_LEN;
const PART: u64 = 1 << 20;
const TAG: u64 = MAX_TAG_LEN as u64;

/// Why an encrypted file cannot be opened.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum StreamError {
    /// The format version is unknown, so another release wrote the file.
    #[error("its format has the unknown version {version}")]
    Version {
        /// The version in the header.
        version: u32,
    },
    /// The file was encrypted with another key, or its header was changed.
    #[error("it was encrypted with another key, or its first bytes were changed")]
    OtherKey,
    /// The file was cut off, or its last part was changed.
    #[error("its end is missing or damaged")]
    NoEnd,
    /// A part was changed or moved.
    #[error("it is damaged near byte {offset}")]
    Part {
        /// The offset in the plaintext that could not be read.
        offset: u64,
    },
}

/// Decrypts a sealed stream, from any offset.
pub struct SealedReader<R> {
    input: R,
    key: LessSafeKey,
    header: [u8; HEADER],
    /// The number of parts.
    parts: u64,
    /// The size of the plaintext.
    size: u64,
    offset: u64,
    /// The number and the content of the part that was decrypted last.
    recent: Option<(u64, Vec<u8>)>,
}

impl<R: Read + Seek> SealedReader<R> {
    /// Opens the header.
    pub fn new(key: &CertificateKey, mut input: R) -> Result<Self, StreamError> {
        let mut header = [0; HEADER];
        input.read_exact(&mut header).map_err(|_| StreamError::NoEnd)?;
        let (beginning, sealed) = header.split_at(BEGINNING);
        let version = beginning.last_chunk().copied().map_or(0, u32::from_be_bytes);
        if version != VERSION {
            return Err(StreamError::Version { version });
        }
        let own = key.open_for(beginning, sealed).map_err(|_| StreamError::OtherKey)?;
        let key = LessSafeKey::new(UnboundKey::new(&AES_256_GCM, &own).map_err(|_| StreamError::OtherKey)?);
        let file_size = input.seek(SeekFrom::End(0)).map_err(|_| StreamError::NoEnd)?;
        let payload = file_size.saturating_sub(HEADER as u64);
        let parts = payload.div_ceil(PART + TAG).max(1);
        let size = payload.saturating_sub(parts * TAG);
        let mut reader = Self { input, key, header, parts, size, offset: 0, recent: None };
        // Only the last part proves the size.
        reader.part(parts - 1).map_err(|_| StreamError::NoEnd)?;
        Ok(reader)
    }

    fn part(&mut self, number: u64) -> io::Result<&[u8]> {
        let recent = match self.recent.take() {
            Some(recent) if recent.0 == number => recent,
            _ => (number, self.decrypt(number)?),
        };
        Ok(&self.recent.insert(recent).1)
    }

    fn decrypt(&mut self, number: u64) -> io::Result<Vec<u8>> {
        let (mut part, mut nonce) = (Vec::with_capacity((PART + TAG) as usize), [0; NONCE_LEN]);
        self.input.seek(SeekFrom::Start(HEADER as u64 + number * (PART + TAG)))?;
        self.input.by_ref().take(PART + TAG).read_to_end(&mut part)?;
        nonce[3..11].copy_from_slice(&number.to_be_bytes());
        nonce[11] = (number + 1 == self.parts).into();
        let opened =
            self.key.open_in_place(Nonce::assume_unique_for_key(nonce), Aad::from(&self.header), &mut part);
        let length = opened.map_err(|_| io::ErrorKind::InvalidData)?.len();
        part.truncate(length);
        Ok(part)
    }
}

impl<R: Read + Seek> Read for SealedReader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.offset >= self.size {
            return Ok(0);
        }
        let (number, skipped) = (self.offset / PART, (self.offset % PART) as usize);
        let length = self.part(number)?.get(skipped..).unwrap_or_default().read(buffer)?;
        self.offset += length as u64;
        Ok(length)
    }
}

impl<R> Seek for SealedReader<R> {
    fn seek(&mut self, place: SeekFrom) -> io::Result<u64> {
        self.offset = seek_offset(place, self.offset, self.size)?;
        Ok(self.offset)
    }
}

/// The offset to which a reader of `size` bytes moves from `current`.
pub fn seek_offset(place: SeekFrom, current: u64, size: u64) -> io::Result<u64> {
    let offset = match place {
        SeekFrom::Start(offset) => Some(offset),
        SeekFrom::Current(step) => current.checked_add_signed(step),
        SeekFrom::End(step) => size.checked_add_signed(step),
    };
    offset.ok_or_else(|| io::ErrorKind::InvalidInput.into())
}

#[cfg(test)]
mod tests {
    use std::io::Cursor;

    use super::*;

    const LENGTH: usize = PART as usize;

    fn key(digit: char) -> CertificateKey {
        CertificateKey::from_hex(&digit.to_string().repeat(64)).unwrap()
    }

    /// Content in which no two parts are equal.
    fn content(length: usize) -> Vec<u8> {
        (0..length).map(|place| (place / 251 + place) as u8).collect()
    }

    /// Writes a file by the description at the top of this module.
    fn seal(content: &[u8]) -> Vec<u8> {
        let (beginning, own) = (b"KubewrightSealed\0\0\0\x01", [7; 32]);
        let header = [beginning.to_vec(), key('1').seal_for(beginning, &own).unwrap()].concat();
        let (own, mut file) =
            (LessSafeKey::new(UnboundKey::new(&AES_256_GCM, &own).unwrap()), header.clone());
        for (number, part) in content.chunks(LENGTH).enumerate() {
            let (mut nonce, mut part) = ([0; 12], part.to_vec());
            (nonce[10], nonce[11]) = (number as u8, ((number + 1) * LENGTH >= content.len()).into());
            own.seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), Aad::from(&header), &mut part)
                .unwrap();
            file.extend(part);
        }
        file
    }

    fn open(key: &CertificateKey, file: &[u8]) -> Result<Vec<u8>, StreamError> {
        let mut content = Vec::new();
        let read = SealedReader::new(key, Cursor::new(file))?.read_to_end(&mut content);
        read.map_err(|_| StreamError::Part { offset: content.len() as u64 })?;
        Ok(content)
    }

    /// Where a part begins.
    fn start(number: usize) -> usize {
        HEADER + number * (LENGTH + MAX_TAG_LEN)
    }

    #[test]
    fn content_comes_back_whatever_its_length() {
        for length in [1, LENGTH - 1, LENGTH, LENGTH + 1, 2 * LENGTH, 3 * LENGTH + 7] {
            assert!(open(&key('1'), &seal(&content(length))).unwrap() == content(length), "{length}");
        }
        assert_eq!(open(&key('2'), &seal(b"x")), Err(StreamError::OtherKey));
    }

    #[test]
    fn a_changed_byte_is_found_wherever_it_is() {
        let sealed = seal(&content(2 * LENGTH + 9));
        let cases = [
            (19, StreamError::Version { version: 0 }),
            (20, StreamError::OtherKey),
            (79, StreamError::OtherKey),
            (start(1) - 1, StreamError::Part { offset: 0 }),
            (start(1), StreamError::Part { offset: PART }),
            (sealed.len() - 1, StreamError::NoEnd),
        ];
        for (place, expected) in cases {
            let mut changed = sealed.clone();
            changed[place] ^= 1;
            assert_eq!(open(&key('1'), &changed), Err(expected), "{place}");
        }
    }

    #[test]
    fn a_stream_without_its_end_is_refused() {
        let sealed = seal(&content(2 * LENGTH + 9));
        for length in [0, 19, 79, 80, 95, start(1), start(1) + 1, start(1) + 16, start(2), sealed.len() - 1] {
            assert_eq!(open(&key('1'), &sealed[..length]), Err(StreamError::NoEnd), "{length}");
        }
    }
}
