//! Sealed streams: files of any size, encrypted part by part, so that they need not fit in memory.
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
//!
//! The payload of an [age file](crate::age) is the same construction, with ChaCha20-Poly1305, parts of 64 KiB, and no further
//! authenticated data.

use std::mem;
use std::ops::Range;

use aws_lc_rs::aead::{AES_256_GCM, Aad, LessSafeKey, MAX_TAG_LEN, NONCE_LEN, Nonce, UnboundKey};
use thiserror::Error;

use crate::age::{self, AgeIdentity};
use crate::backup_key::BackupKey;
use crate::random;
use crate::sealed::{CertificateKey, SealError};

const MAGIC: &[u8] = b"KubewrightSealed";
const VERSION: u32 = 1;
const FILE_KEY: usize = 32;
/// The length of the magic and the version, which precede the file key.
const BEGINNING: usize = 20;
const HEADER: usize = BEGINNING + NONCE_LEN + FILE_KEY + MAX_TAG_LEN;
const PART: usize = 1 << 20;
const AGE_PART: usize = 64 << 10;
const TAG: u64 = MAX_TAG_LEN as u64;

/// Why a sealed stream cannot be opened.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum StreamError {
    /// The format version is unknown, so another release wrote the file.
    #[error("its format has the unknown version {version}")]
    Version {
        /// The version in the header.
        version: u32,
    },
    /// The file was sealed with another key, or its header was changed.
    #[error("it was encrypted with another key, or its first bytes were changed")]
    OtherKey,
    /// The file ends between two parts, or inside the tag of a part.
    #[error("its end is missing")]
    NoEnd,
    /// A part was changed or moved. The last part may also be truncated.
    #[error("it is damaged or incomplete: bytes {} to {} do not decrypt", place.start, place.end)]
    Part {
        /// The byte range of the part in the file.
        place: Range<u64>,
    },
}

/// Whether a part is the last one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Position {
    Within = 0,
    Last = 1,
}

/// What sealing and opening a stream have in common.
struct Framing {
    key: LessSafeKey,
    header: Vec<u8>,
    /// What is authenticated with each part.
    associated: Vec<u8>,
    /// The size of a part's content.
    part: usize,
}

impl Framing {
    fn own(key: &[u8], header: &[u8]) -> Option<Self> {
        let key = LessSafeKey::new(UnboundKey::new(&AES_256_GCM, key).ok()?);
        Some(Self { key, header: header.into(), associated: header.into(), part: PART })
    }

    fn age(header: age::Header) -> Self {
        Self { key: header.key, header: header.bytes, associated: Vec::new(), part: AGE_PART }
    }

    fn sealed_part(&self) -> u64 {
        self.part as u64 + TAG
    }
}

/// Seals a stream, buffering one part at a time.
pub struct StreamSealer {
    framing: Framing,
    number: u64,
    part: Vec<u8>,
}

impl StreamSealer {
    /// Starts a stream with a fresh file key, so that no nonce is ever reused with the same key.
    pub fn new(key: &CertificateKey) -> Result<Self, SealError> {
        let own = random::bytes::<FILE_KEY>().map_err(|_| SealError::Failed)?;
        let mut header = [MAGIC, &VERSION.to_be_bytes()].concat();
        let sealed = key.seal_for(&header, own.as_slice())?;
        header.extend(sealed);
        Framing::own(own.as_slice(), &header).map(Self::of).ok_or(SealError::Failed)
    }

    /// Starts an age file.
    pub fn age(identity: &AgeIdentity) -> Result<Self, SealError> {
        identity.new_header().map(Framing::age).map(Self::of).map_err(|_| SealError::Failed)
    }

    fn of(framing: Framing) -> Self {
        Self { part: empty_part(framing.part), framing, number: 0 }
    }

    /// The header, which must be written before the output of [`Self::seal`] and [`Self::finish`].
    pub fn header(&self) -> &[u8] {
        &self.framing.header
    }

    /// Adds content, and returns the sealed parts that are now complete.
    pub fn seal(&mut self, mut content: &[u8]) -> Result<Vec<u8>, SealError> {
        let mut complete = Vec::with_capacity(content.len());
        while !content.is_empty() {
            // A full part is sealed only when more content arrives, because until then it could be the last.
            if self.part.len() == self.framing.part {
                complete.append(&mut self.end_part(Position::Within)?);
            }
            let (now, later) = content.split_at(content.len().min(self.framing.part - self.part.len()));
            self.part.extend_from_slice(now);
            content = later;
        }
        Ok(complete)
    }

    /// Returns the last part.
    pub fn finish(mut self) -> Result<Vec<u8>, SealError> {
        self.end_part(Position::Last)
    }

    fn end_part(&mut self, position: Position) -> Result<Vec<u8>, SealError> {
        let Framing { key, associated, part, .. } = &self.framing;
        let mut part = mem::replace(&mut self.part, empty_part(*part));
        let nonce = nonce(self.number, position);
        key.seal_in_place_append_tag(nonce, Aad::from(associated), &mut part)
            .map_err(|_| SealError::Failed)?;
        self.number += 1;
        Ok(part)
    }
}

/// Opens parts of a sealed stream, in any order.
pub struct StreamOpener {
    framing: Framing,
    /// The size of the file in bytes.
    size: u64,
}

impl StreamOpener {
    /// The number of bytes that [`Self::new`] needs from the start of a file. An age file may have many recipients.
    pub const HEADER: usize = 16 << 10;

    /// Whether a file that begins like this is a sealed stream, of either format.
    pub fn recognizes(beginning: &[u8]) -> bool {
        beginning.starts_with(MAGIC) || Self::is_age(beginning)
    }

    /// Whether a file that begins like this is an age file.
    pub fn is_age(beginning: &[u8]) -> bool {
        beginning.starts_with(age::MAGIC.as_bytes())
    }

    /// Opens a stream, given up to [`Self::HEADER`] bytes from its start and the size of the file.
    pub fn new(key: &BackupKey, beginning: &[u8], size: u64) -> Result<Self, StreamError> {
        let framing = if Self::is_age(beginning) {
            age::open_header(&key.identities(), beginning).map(Framing::age).ok_or(StreamError::OtherKey)?
        } else {
            open_header(key.certificate_key(), beginning)?
        };
        // The second condition of `is_cut` is needed because a stump of a part could pass for an empty last
        // part, which no reader would open.
        let (parts, sealed) = (size.saturating_sub(framing.header.len() as u64), framing.sealed_part());
        let is_cut = parts < TAG || parts > sealed && (1..=TAG).contains(&(parts % sealed));
        if is_cut { Err(StreamError::NoEnd) } else { Ok(Self { framing, size }) }
    }

    /// The size of the plaintext in bytes.
    pub fn content_size(&self) -> u64 {
        let parts = self.size - self.framing.header.len() as u64;
        parts - parts.div_ceil(self.framing.sealed_part()) * TAG
    }

    /// The byte range in the file of the part that contains this plaintext offset.
    pub fn place(&self, offset: u64) -> Range<u64> {
        let (header, sealed) = (self.framing.header.len() as u64, self.framing.sealed_part());
        let start = header.saturating_add(self.number(offset).saturating_mul(sealed)).min(self.size);
        start..start.saturating_add(sealed).min(self.size)
    }

    /// The plaintext offset at which the part that contains `offset` begins.
    pub fn start(&self, offset: u64) -> u64 {
        self.number(offset) * self.framing.part as u64
    }

    fn number(&self, offset: u64) -> u64 {
        offset / self.framing.part as u64
    }

    /// Decrypts the part that contains this plaintext offset.
    pub fn open(&self, offset: u64, part: Vec<u8>) -> Result<Vec<u8>, StreamError> {
        let (number, place) = (self.number(offset), self.place(offset));
        if place.end < self.size {
            return self.open_as(number, Position::Within, part).ok_or(StreamError::Part { place });
        }
        match self.open_as(number, Position::Last, part.clone()) {
            Some(content) => Ok(content),
            None if self.open_as(number, Position::Within, part).is_some() => Err(StreamError::NoEnd),
            None => Err(StreamError::Part { place }),
        }
    }

    fn open_as(&self, number: u64, position: Position, mut part: Vec<u8>) -> Option<Vec<u8>> {
        let Framing { key, associated, .. } = &self.framing;
        let opened = key.open_in_place(nonce(number, position), Aad::from(associated), &mut part);
        let length = opened.ok()?.len();
        part.truncate(length);
        Some(part)
    }
}

/// A buffer with room for a whole part and its tag.
fn empty_part(size: usize) -> Vec<u8> {
    Vec::with_capacity(size + MAX_TAG_LEN)
}

fn open_header(key: &CertificateKey, beginning: &[u8]) -> Result<Framing, StreamError> {
    let version = beginning.get(MAGIC.len()..).and_then(|rest| rest.first_chunk().copied());
    match version.map(u32::from_be_bytes) {
        None => return Err(StreamError::NoEnd),
        Some(VERSION) => {}
        Some(version) => return Err(StreamError::Version { version }),
    }
    let header = beginning.get(..HEADER).ok_or(StreamError::NoEnd)?;
    let (beginning, sealed) = header.split_at(BEGINNING);
    let own = key.open_for(beginning, sealed).map_err(|_| StreamError::OtherKey)?;
    Framing::own(&own, header).ok_or(StreamError::OtherKey)
}

fn nonce(number: u64, position: Position) -> Nonce {
    let mut nonce = [0; NONCE_LEN];
    nonce[3..11].copy_from_slice(&number.to_be_bytes());
    nonce[11] = position as u8;
    Nonce::assume_unique_for_key(nonce)
}

#[cfg(test)]
mod tests {
    use super::*;

    const SEALED_PART: u64 = PART as u64 + TAG;

    fn key(digit: char) -> CertificateKey {
        CertificateKey::from_hex(&digit.to_string().repeat(64)).unwrap()
    }

    /// Content in which no two parts are equal.
    fn content(length: usize) -> Vec<u8> {
        (0..length).map(|place| (place / 251 + place) as u8).collect()
    }

    fn seal(content: &[u8], steps: usize) -> Vec<u8> {
        let mut sealer = StreamSealer::new(&key('1')).unwrap();
        let mut sealed = sealer.header().to_vec();
        for step in content.chunks(steps) {
            sealed.extend(sealer.seal(step).unwrap());
            assert!(sealer.part.len() <= PART);
        }
        sealed.extend(sealer.finish().unwrap());
        sealed
    }

    fn open(key: &CertificateKey, sealed: &[u8]) -> Result<Vec<u8>, StreamError> {
        let header = &sealed[..sealed.len().min(StreamOpener::HEADER)];
        let opener = StreamOpener::new(&BackupKey::of(key.clone()).unwrap(), header, sealed.len() as u64)?;
        let mut content = Vec::new();
        loop {
            let place = opener.place(content.len() as u64);
            let part = sealed[place.start as usize..place.end as usize].to_vec();
            content.extend(opener.open(content.len() as u64, part)?);
            if place.end == sealed.len() as u64 {
                assert_eq!(opener.content_size(), content.len() as u64);
                return Ok(content);
            }
        }
    }

    /// Where a part begins.
    fn start(number: usize) -> usize {
        HEADER + number * SEALED_PART as usize
    }

    #[test]
    fn content_comes_back_whatever_its_length_and_however_it_came() {
        for length in [0, 1, PART - 1, PART, PART + 1, 2 * PART, 3 * PART + 7] {
            let content = content(length);
            for steps in [100_000, PART, 4 * PART] {
                let sealed = seal(&content, steps);
                let parts = length.div_ceil(PART).max(1);
                assert_eq!(sealed.len(), HEADER + length + parts * MAX_TAG_LEN);
                assert!(open(&key('1'), &sealed).unwrap() == content, "{length} {steps}");
            }
        }
    }

    /// Decrypts a file using only the format description at the top of this module.
    #[test]
    fn the_format_is_as_described() {
        let content = content(PART + 5);
        let sealed = seal(&content, PART);
        assert_eq!(&sealed[..20], b"KubewrightSealed\0\0\0\x01");
        let own = key('1').open_for(&sealed[..20], &sealed[20..80]).unwrap();
        let own = LessSafeKey::new(UnboundKey::new(&AES_256_GCM, &own).unwrap());
        let mut opened = Vec::new();
        let parts = [(80..1_048_672, [0; 12]), (1_048_672..1_048_693, [0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 1])];
        for (place, nonce) in parts {
            let mut part = sealed[place].to_vec();
            let nonce = Nonce::assume_unique_for_key(nonce);
            opened.extend_from_slice(own.open_in_place(nonce, Aad::from(&sealed[..80]), &mut part).unwrap());
        }
        assert!(opened == content);
    }

    #[test]
    fn a_changed_byte_is_found_wherever_it_is() {
        let sealed = seal(&content(2 * PART + 9), PART);
        let check = |place: usize, expected: StreamError| {
            let mut changed = sealed.clone();
            changed[place] ^= 1;
            assert_eq!(open(&key('1'), &changed), Err(expected), "{place}");
        };
        let part = |number, end: usize| StreamError::Part { place: start(number) as u64..end as u64 };
        check(19, StreamError::Version { version: 0 });
        for place in [20, 32, 79] {
            check(place, StreamError::OtherKey);
        }
        for place in [start(0), start(0) + 5000, start(1) - 1] {
            check(place, part(0, start(1)));
        }
        check(start(1), part(1, start(2)));
        check(start(2), part(2, sealed.len()));
        check(sealed.len() - 1, part(2, sealed.len()));
    }

    #[test]
    fn a_stream_without_its_end_is_refused() {
        let sealed = seal(&content(2 * PART + 9), PART);
        for length in
            [0, 16, 19, 20, 79, 80, 95, start(1), start(1) + 1, start(1) + 16, start(2), start(2) + 16]
        {
            assert_eq!(open(&key('1'), &sealed[..length]), Err(StreamError::NoEnd), "{length}");
        }
        for length in [96, start(1) - 1, start(1) + 17, sealed.len() - 1] {
            let place = HEADER as u64 + (length - HEADER) as u64 / SEALED_PART * SEALED_PART..length as u64;
            assert_eq!(open(&key('1'), &sealed[..length]), Err(StreamError::Part { place }), "{length}");
        }
        let longer = [sealed.as_slice(), &[0; 20]].concat();
        assert!(matches!(open(&key('1'), &longer), Err(StreamError::Part { .. })));
    }

    #[test]
    fn parts_open_only_in_their_own_file_and_place() {
        let content = content(3 * PART);
        let (sealed, other) = (seal(&content, PART), seal(&content, PART));
        assert!(sealed != other);
        let part = |file: &[u8], number| file[start(number)..start(number + 1)].to_vec();
        let made_of =
            |parts: [Vec<u8>; 3]| open(&key('1'), &[sealed[..HEADER].to_vec(), parts.concat()].concat());
        let [a, b, c] = [0, 1, 2].map(|number| part(&sealed, number));
        let refused =
            |number| Err(StreamError::Part { place: start(number) as u64..start(number + 1) as u64 });
        assert!(made_of([a.clone(), b.clone(), c.clone()]).unwrap() == content);
        assert_eq!(made_of([b.clone(), a.clone(), c.clone()]), refused(0));
        assert_eq!(made_of([a.clone(), c.clone(), b.clone()]), refused(1));
        assert_eq!(made_of([a, part(&other, 1), c]), refused(1));
        assert_eq!(open(&key('1'), &[&other[..HEADER], &sealed[HEADER..]].concat()), refused(0));
    }

    #[test]
    fn another_key_opens_nothing() {
        assert_eq!(open(&key('2'), &seal(b"x", 1)), Err(StreamError::OtherKey));
    }

    #[test]
    fn an_age_file_opens_only_whole_and_with_its_identity() {
        for length in [0, 1, AGE_PART, AGE_PART + 1, 3 * AGE_PART] {
            let mut sealer = StreamSealer::age(BackupKey::of(key('1')).unwrap().identity()).unwrap();
            let (header, content) = (sealer.header().to_vec(), content(length));
            let sealed = [header.clone(), sealer.seal(&content).unwrap(), sealer.finish().unwrap()].concat();
            assert!(open(&key('1'), &sealed).unwrap() == content);
            assert_eq!(open(&key('2'), &sealed), Err(StreamError::OtherKey));
            assert!(open(&key('1'), &sealed[..sealed.len() - 1]).is_err());
            for place in (0..header.len() + 16).filter(|_| length == 1) {
                let mut changed = sealed.clone();
                changed[place] ^= 1;
                assert!(open(&key('1'), &changed).is_err(), "{place}");
            }
        }
    }
}
