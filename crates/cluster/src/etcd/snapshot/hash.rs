//! The SHA-256 at the end of a snapshot.

use aws_lc_rs::digest::{Context, SHA256};

/// The length of the hash in bytes.
pub const HASH_LENGTH: u64 = 32;

/// Hashes a stream and compares it with the hash at its end, without knowing the length in advance.
pub struct TrailingHash {
    context: Context,
    /// The last bytes seen, which may turn out to be the hash.
    last: Vec<u8>,
}

impl Default for TrailingHash {
    fn default() -> Self {
        Self { context: Context::new(&SHA256), last: Vec::new() }
    }
}

impl TrailingHash {
    /// Processes the next chunk.
    pub fn update(&mut self, part: &[u8]) {
        let known = (self.last.len() + part.len()).saturating_sub(HASH_LENGTH as usize);
        let of_last = known.min(self.last.len());
        let (of_part, rest) = part.split_at(known - of_last);
        self.context.update(&self.last[..of_last]);
        self.context.update(of_part);
        self.last.drain(..of_last);
        self.last.extend_from_slice(rest);
    }

    /// Returns the trailing hash in hexadecimal, if it matches the data before it.
    pub fn finish(self) -> Option<String> {
        let found = self.context.finish();
        (found.as_ref() == self.last).then(|| hex::encode(&self.last))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_hash_is_found_wherever_parts_end() {
        let content: Vec<u8> = (0..200_u8).collect();
        let hash = aws_lc_rs::digest::digest(&SHA256, &content);
        let whole = [&content, hash.as_ref()].concat();
        for length in [1, 7, 31, 32, 33, 100, 232] {
            let mut trailing = TrailingHash::default();
            whole.chunks(length).for_each(|part| trailing.update(part));
            assert!(trailing.finish().is_some_and(|hash| hash.len() == 64), "{length}");
        }
    }

    #[test]
    fn what_is_short_or_changed_has_another_hash() {
        assert_eq!(TrailingHash::default().finish(), None);
        let mut trailing = TrailingHash::default();
        trailing.update(&[0; 64]);
        assert_eq!(trailing.finish(), None);
    }
}
