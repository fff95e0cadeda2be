//! The public OpenPGP keys (RFC 9580) with which package repositories are signed: their fingerprints and their expiry.
//!
//! No signature is verified here. The package manager does that whenever it uses a key.

use aws_lc_rs::digest::{SHA1_FOR_LEGACY_USE_ONLY, SHA256, digest};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use jiff::Timestamp;

const BEGIN: &str = "-----BEGIN PGP PUBLIC KEY BLOCK-----";
const END: &str = "-----END PGP PUBLIC KEY BLOCK-----";
/// This many bytes fill one line of armor.
const BYTES_PER_LINE: usize = 48;

// The types of packets.
const SIGNATURE: u8 = 2;
const PRIMARY_KEY: u8 = 6;
const TRUST: u8 = 12;
const USER_ID: u8 = 13;
const SUBKEY: u8 = 14;

// The types of signatures.
const CERTIFICATIONS: [u8; 4] = [0x10, 0x11, 0x12, 0x13];
const SUBKEY_BINDING: u8 = 0x18;
const DIRECT: u8 = 0x1f;
const REVOCATIONS: [u8; 2] = [0x20, 0x28];

// The types of a signature's subpackets.
const CREATED: u8 = 2;
const KEY_LIFETIME: u8 = 9;
const ISSUER_ID: u8 = 16;
const KEY_FLAGS: u8 = 27;
const ISSUER_FINGERPRINT: u8 = 33;
const FLAG_SIGNS: u8 = 2;

/// A primary key with its names, subkeys and signatures.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OpenPgpKey {
    primary: Part,
    others: Vec<Part>,
}

/// A key or a name, and the signature packets that follow it.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Part {
    tag: u8,
    body: Vec<u8>,
    signatures: Vec<Vec<u8>>,
}

impl OpenPgpKey {
    /// Parses a binary keyring, or all armored blocks in a text. Returns `None` if the content is damaged or has no key.
    pub fn parse_all(content: &[u8]) -> Option<Vec<Self>> {
        let blocks = blocks(content);
        if blocks.is_empty() {
            return parse_packets(content);
        }
        let keys: Option<Vec<_>> = blocks.iter().map(|block| block.keys(content)).collect();
        Some(keys?.concat())
    }

    /// The fingerprint of the primary key, as gpg prints it.
    pub fn fingerprint(&self) -> String {
        self.primary.fingerprint()
    }

    /// The fingerprints of the primary key and of the subkeys that can sign.
    pub fn fingerprints(&self) -> Vec<String> {
        [&self.primary].into_iter().chain(self.signing_subkeys()).map(Part::fingerprint).collect()
    }

    /// The user IDs, one in each line.
    pub fn names(&self) -> String {
        self.parts(USER_ID).map(|part| format!("{}\n", String::from_utf8_lossy(&part.body))).collect()
    }

    /// When the key stops signing: the expiry of the primary key, or of the last of its subkeys that sign.
    pub fn expiry(&self) -> Option<Timestamp> {
        let lifetime =
            |signature: Option<Signature<'_>>| signature?.number(KEY_LIFETIME).filter(|it| *it > 0);
        let own = lifetime(self.newest(self.parts(USER_ID), &CERTIFICATIONS))
            .or_else(|| lifetime(self.newest([&self.primary], &[DIRECT])));
        let of_subkeys =
            self.signing_subkeys().map(|it| it.end(lifetime(self.newest([it], &[SUBKEY_BINDING]))));
        let end = self.primary.end(own).min(of_subkeys.max().unwrap_or(i64::MAX));
        Timestamp::from_second(end).ok()
    }

    /// Whether the key has expired at this time.
    pub fn is_expired(&self, now: Timestamp) -> bool {
        self.expiry().is_some_and(|expiry| expiry <= now)
    }

    /// Returns this key with the self-signatures and names that its other copies among `keys` add, if they add any.
    ///
    /// The former self-signatures stay: apt 3 verifies an index with the one that was in force when the index was signed, and
    /// apt 2 with the newest. No copy adds a subkey, and a copy that is revoked or would bring the expiry forward adds nothing.
    pub fn merged_with<'k>(&self, keys: impl IntoIterator<Item = &'k Self>) -> Option<Self> {
        let end = |key: &Self| key.expiry().unwrap_or(Timestamp::MAX);
        let mut merged = self.clone();
        for copy in keys.into_iter().filter(|copy| copy.primary.body == self.primary.body) {
            let extended = merged.with_signatures_of(copy);
            if !extended.primary.is_revoked() && end(&extended) >= end(&merged) {
                merged = extended;
            }
        }
        (merged != *self).then_some(merged)
    }

    /// Puts this key in the place of its other copies in a keyring or a text. Other keys, the text around armored blocks and
    /// their indentation stay.
    pub fn replace_in(&self, content: &[u8]) -> Vec<u8> {
        let is_copy = |key: &Self| key.primary.body == self.primary.body;
        let replaced = |keys: Option<Vec<Self>>| {
            let keys = keys.filter(|keys| keys.iter().any(is_copy))?.into_iter();
            Some(keys.map(|key| if is_copy(&key) { self.clone() } else { key }).collect::<Vec<_>>())
        };
        let blocks = blocks(content);
        if blocks.is_empty() {
            return replaced(parse_packets(content))
                .map_or_else(|| content.into(), |keys| Self::render(&keys));
        }
        let mut edited = content.to_vec();
        for block in blocks.iter().rev() {
            if let Some(keys) = replaced(block.keys(content)) {
                edited
                    .splice(block.span.clone(), armor(&Self::render(&keys), &block.indentation).into_bytes());
            }
        }
        edited
    }

    /// Renders a binary keyring.
    pub fn render(keys: &[Self]) -> Vec<u8> {
        let mut bytes = Vec::new();
        for part in keys.iter().flat_map(|key| [&key.primary].into_iter().chain(&key.others)) {
            let signatures = part.signatures.iter().map(|body| (SIGNATURE, body));
            for (tag, body) in [(part.tag, &part.body)].into_iter().chain(signatures) {
                // All versions of apt and rpm read the header that gpg writes.
                match u16::try_from(body.len()) {
                    Ok(length) if tag < 16 => {
                        bytes.push(0x81 | (tag << 2));
                        bytes.extend(length.to_be_bytes());
                    }
                    _ => {
                        bytes.extend([0xc0 | tag, 0xff]);
                        bytes.extend((body.len() as u32).to_be_bytes());
                    }
                }
                bytes.extend(body);
            }
        }
        bytes
    }

    /// Renders an armored keyring.
    pub fn render_armored(keys: &[Self]) -> String {
        armor(&Self::render(keys), "") + "\n"
    }

    fn with_signatures_of(&self, copy: &Self) -> Self {
        let mut extended = self.clone();
        for part in [&copy.primary].into_iter().chain(&copy.others) {
            let mut signatures = part.signatures.clone();
            signatures.retain(|body| Signature::parse(body).is_some_and(|it| self.has_issued(&it)));
            let mut known = std::iter::once(&mut extended.primary).chain(&mut extended.others);
            match known.find(|known| known.tag == part.tag && known.body == part.body) {
                Some(known) => {
                    signatures.retain(|body| !known.signatures.contains(body));
                    known.signatures.extend(signatures);
                }
                // Names stand before subkeys.
                None if part.tag == USER_ID && !signatures.is_empty() => {
                    extended.others.insert(0, Part { signatures, ..part.clone() });
                }
                None => {}
            }
        }
        extended
    }

    fn parts(&self, tag: u8) -> impl Iterator<Item = &Part> {
        self.others.iter().filter(move |part| part.tag == tag)
    }

    fn signing_subkeys(&self) -> impl Iterator<Item = &Part> {
        self.parts(SUBKEY).filter(|part| {
            let flags = self.newest([*part], &[SUBKEY_BINDING]).and_then(|it| it.value(KEY_FLAGS)?.first());
            !part.is_revoked() && flags.is_some_and(|flags| flags & FLAG_SIGNS != 0)
        })
    }

    /// The newest signature of one of these types that the primary key has made on these parts.
    fn newest<'k>(&self, parts: impl IntoIterator<Item = &'k Part>, kinds: &[u8]) -> Option<Signature<'k>> {
        let all =
            parts.into_iter().flat_map(|part| &part.signatures).filter_map(|body| Signature::parse(body));
        all.filter(|it| kinds.contains(&it.kind) && self.has_issued(it)).max_by_key(|it| it.number(CREATED))
    }

    fn has_issued(&self, signature: &Signature<'_>) -> bool {
        let fingerprint = self.fingerprint().to_lowercase();
        signature.hashed.iter().chain(&signature.unhashed).any(|(kind, value)| match (*kind, *value) {
            (ISSUER_ID, id) if id.len() == 8 => fingerprint.ends_with(&hex::encode(id)),
            (ISSUER_FINGERPRINT, [_, issuer @ ..]) => fingerprint == hex::encode(issuer),
            _ => false,
        })
    }
}

impl Part {
    fn fingerprint(&self) -> String {
        let length = (self.body.len() as u32).to_be_bytes();
        let hashed = match self.body.first() {
            Some(6) => digest(&SHA256, &[&[0x9b], &length[..], &self.body].concat()),
            _ => digest(&SHA1_FOR_LEGACY_USE_ONLY, &[&[0x99], &length[2..], &self.body].concat()),
        };
        hex::encode_upper(hashed)
    }

    /// The second at which a key with this lifetime expires.
    fn end(&self, lifetime: Option<usize>) -> i64 {
        let created = self.body.get(1..5).map(number);
        created.zip(lifetime).map_or(i64::MAX, |(created, lifetime)| created as i64 + lifetime as i64)
    }

    fn is_revoked(&self) -> bool {
        self.signatures
            .iter()
            .filter_map(|body| Signature::parse(body))
            .any(|it| REVOCATIONS.contains(&it.kind))
    }
}

/// The type and the value of each subpacket.
type Subpackets<'a> = Vec<(u8, &'a [u8])>;

struct Signature<'a> {
    kind: u8,
    hashed: Subpackets<'a>,
    unhashed: Subpackets<'a>,
}

impl<'a> Signature<'a> {
    fn parse(mut body: &'a [u8]) -> Option<Self> {
        let [version @ (4 | 6), kind, _, _] = *take(&mut body, 4)? else { return None };
        let mut area = || {
            let size = number(take(&mut body, if version == 4 { 2 } else { 4 })?);
            let (mut rest, mut subpackets) = (take(&mut body, size)?, Vec::new());
            while !rest.is_empty() {
                let length = take_length(&mut rest)?;
                let (kind, value) = take(&mut rest, length)?.split_first()?;
                subpackets.push((kind & 0x7f, value));
            }
            Some(subpackets)
        };
        Some(Self { kind, hashed: area()?, unhashed: area()? })
    }

    fn value(&self, wanted: u8) -> Option<&'a [u8]> {
        self.hashed.iter().rfind(|(kind, _)| *kind == wanted).map(|(_, value)| *value)
    }

    fn number(&self, wanted: u8) -> Option<usize> {
        self.value(wanted).filter(|value| value.len() == 4).map(number)
    }
}

fn parse_packets(mut rest: &[u8]) -> Option<Vec<OpenPgpKey>> {
    let mut keys: Vec<OpenPgpKey> = Vec::new();
    while let Some(&[header]) = take(&mut rest, 1) {
        let (tag, length) = match header >> 6 {
            // Packets of keys always state their whole length.
            0b11 if !matches!(rest.first(), Some(224..=254)) => (header & 0x3f, take_length(&mut rest)?),
            0b10 if header & 3 != 3 => ((header >> 2) & 0xf, number(take(&mut rest, 1 << (header & 3))?)),
            _ => return None,
        };
        let part = Part { tag, body: take(&mut rest, length)?.into(), signatures: Vec::new() };
        match tag {
            PRIMARY_KEY => keys.push(OpenPgpKey { primary: part, others: Vec::new() }),
            SIGNATURE => {
                let OpenPgpKey { primary, others } = keys.last_mut()?;
                others.last_mut().unwrap_or(primary).signatures.push(part.body);
            }
            // gpg keeps its own notes between the packets of a keyring.
            TRUST => {}
            _ => keys.last_mut()?.others.push(part),
        }
    }
    (!keys.is_empty()).then_some(keys)
}

fn take<'a>(rest: &mut &'a [u8], count: usize) -> Option<&'a [u8]> {
    let taken;
    (taken, *rest) = rest.split_at_checked(count)?;
    Some(taken)
}

fn take_length(rest: &mut &[u8]) -> Option<usize> {
    Some(match number(take(rest, 1)?) {
        short @ ..192 => short,
        255 => number(take(rest, 4)?),
        high => ((high - 192) << 8) + number(take(rest, 1)?) + 192,
    })
}

/// A big-endian number of at most four bytes.
fn number(bytes: &[u8]) -> usize {
    bytes.iter().fold(0, |number, byte| (number << 8) | usize::from(*byte))
}

/// An armored block in a text.
struct Block {
    /// From the first dash to the last.
    span: std::ops::Range<usize>,
    indentation: String,
}

impl Block {
    fn keys(&self, content: &[u8]) -> Option<Vec<OpenPgpKey>> {
        let text = String::from_utf8_lossy(content.get(self.span.clone())?);
        let is_data = |line: &&str| !line.contains(':') && !line.starts_with(['-', '=', '.', '#']);
        let data: String = text.lines().map(str::trim).filter(is_data).collect();
        parse_packets(&STANDARD.decode(data).ok()?)
    }
}

fn blocks(content: &[u8]) -> Vec<Block> {
    let (mut blocks, mut begin, mut offset) = (Vec::new(), None, 0);
    for line in content.split_inclusive(|byte| *byte == b'\n') {
        let (trimmed, end) = (line.trim_ascii(), offset + line.trim_ascii_end().len());
        // In a source of apt, the name of a field can stand before the block.
        if trimmed.ends_with(BEGIN.as_bytes()) && !trimmed.starts_with(b"#") {
            begin = Some(end - BEGIN.len());
        } else if let Some(begin) = begin.take_if(|_| trimmed == END.as_bytes()) {
            let indentation = line.iter().take_while(|byte| **byte != b'-').map(|byte| char::from(*byte));
            blocks.push(Block { span: begin..end, indentation: indentation.collect() });
        }
        offset += line.len();
    }
    blocks
}

/// An indented block is a field of a source of apt, where a dot stands for the empty line.
fn armor(bytes: &[u8], indentation: &str) -> String {
    let mut lines = vec![BEGIN.to_owned(), if indentation.is_empty() { "" } else { "." }.to_owned()];
    lines.extend(bytes.chunks(BYTES_PER_LINE).map(|chunk| STANDARD.encode(chunk)));
    lines.extend([format!("={}", STANDARD.encode(&crc24(bytes).to_be_bytes()[1..])), END.to_owned()]);
    lines.join(&format!("\n{indentation}"))
}

fn crc24(bytes: &[u8]) -> u32 {
    let shift = |crc: u32, _| if crc & 0x80_0000 == 0 { crc << 1 } else { (crc << 1) ^ 0x186_4cfb };
    bytes.iter().fold(0xb7_04ce, |crc, byte| (0..8).fold(crc ^ (u32::from(*byte) << 16), shift))
}

#[cfg(test)]
mod tests {
    use super::*;

    const EXPIRED: &[u8] = testdata!("openpgp/expired.asc");
    const RENEWED: &[u8] = testdata!("openpgp/renewed.asc");
    const OTHER: &[u8] = testdata!("openpgp/other.asc");
    const WITH_SUBKEY: &[u8] = testdata!("openpgp/with-subkey.asc");

    fn key(content: &[u8]) -> OpenPgpKey {
        OpenPgpKey::parse_all(content).unwrap().remove(0)
    }

    #[test]
    fn fingerprints_and_expiry_are_those_that_gpg_prints() {
        let check = |content: &[u8], fingerprints: &[&str], expiry: Option<i64>| {
            assert_eq!(key(content).fingerprints(), fingerprints);
            assert_eq!(key(content).expiry().map(Timestamp::as_second), expiry);
        };
        let own = "175987F000EC9E51ABF4BAA6BEC062AF6479F160";
        check(EXPIRED, &[own], Some(1_767_268_800));
        check(RENEWED, &[own], Some(2_082_801_600));
        check(WITH_SUBKEY, &[own, "28F0679CE3AA8A89FC2DE41BA28BEA1C74EC404E"], Some(1_893_499_200));
        check(OTHER, &["ACAFA7EEE1A7B9DDEBCBD7948BFE61969CF6B070"], None);
        let published = testdata!("openpgp/kubernetes.asc");
        check(published, &["DE15B14486CD377B9E876E1A234654DA9A296436"], Some(1_798_508_024));
    }

    #[test]
    fn a_key_keeps_both_self_signatures_whichever_it_had_first() {
        for (own, published) in [(key(EXPIRED), key(RENEWED)), (key(RENEWED), key(EXPIRED))] {
            let merged = own.merged_with([&published]).unwrap();
            let both = [&own, &published].map(|key| key.others[0].signatures[0].clone());
            assert_eq!((merged.others.len(), &merged.others[0].signatures[..]), (1, &both[..]));
            assert_eq!(merged.expiry(), key(RENEWED).expiry());
            assert_eq!(merged.merged_with([&own, &published]), None);
        }
    }

    #[test]
    fn only_a_certified_and_unrevoked_copy_of_the_same_key_adds_to_it() {
        let revoked = testdata!("openpgp/revoked.asc");
        let mut uncertified = key(RENEWED);
        uncertified.others[0].signatures.clear();
        assert_eq!(key(EXPIRED).merged_with([&uncertified]), None);
        for (own, published) in [(EXPIRED, EXPIRED), (EXPIRED, OTHER), (revoked, RENEWED), (EXPIRED, revoked)]
        {
            assert_eq!(key(own).merged_with([&key(published)]), None);
        }
    }

    #[test]
    fn a_renewal_brings_no_subkey_and_no_foreign_packet() {
        let (mut published, other) = (key(WITH_SUBKEY), key(OTHER));
        published.others[0].signatures.extend(other.others[0].signatures.clone());
        published.others.extend([Part { tag: 5, ..other.primary }, other.others[0].clone()]);
        assert_eq!(key(EXPIRED).merged_with([&published]), key(EXPIRED).merged_with([&key(RENEWED)]));
    }

    #[test]
    fn a_key_is_replaced_in_the_form_in_which_it_was_found() {
        let binary = |first: &[u8]| OpenPgpKey::render(&[key(first), key(OTHER)]);
        let armored = |first: &[u8]| [OpenPgpKey::render_armored(&[key(first)]).as_bytes(), OTHER].concat();
        let inline = |first: &[u8]| {
            let block = armor(&OpenPgpKey::render(&[key(first)]), "  ");
            format!("Types: deb\nSigned-By: {block}\nSuites: /\n").into_bytes()
        };
        for form in [binary, armored, inline] {
            assert_eq!(key(RENEWED).replace_in(&form(EXPIRED)), form(RENEWED));
            assert_eq!(key(&form(RENEWED)), key(RENEWED));
        }
        assert_eq!(key(RENEWED).replace_in(OTHER), OTHER);
    }

    #[test]
    fn the_checksum_of_the_armor_is_that_of_the_standard() {
        assert_eq!(crc24(b"123456789"), 0x21_cf02);
    }

    #[test]
    fn damage_causes_no_panic() {
        let binary = OpenPgpKey::render(&[key(WITH_SUBKEY)]);
        assert_eq!(OpenPgpKey::parse_all(&binary[..binary.len() - 1]), None);
        assert_eq!(OpenPgpKey::parse_all(b"<html>Sign in</html>"), None);
        for (position, byte) in (0..binary.len()).flat_map(|position| [(position, 0), (position, 0xff)]) {
            let mut damaged = binary.clone();
            damaged[position] = byte;
            for found in OpenPgpKey::parse_all(&damaged).unwrap_or_default() {
                let _ = (found.fingerprints(), found.expiry(), found.merged_with([&key(RENEWED)]));
            }
        }
    }
}
