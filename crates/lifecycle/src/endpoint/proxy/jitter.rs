//! Random delays, so that nodes that start together do not send their requests together.

use std::hash::{BuildHasher, RandomState};
use std::time::Duration;

/// A random duration from zero up to `whole`.
pub(super) fn random_part(whole: Duration) -> Duration {
    // Each `RandomState` has other keys, which start from a random value in each process.
    let thousandths = RandomState::new().hash_one(0_u8) % 1000;
    whole / 1000 * thousandths as u32
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn delays_cover_the_whole_interval_and_no_more() {
        let seconds: BTreeSet<u64> =
            (0..1000).map(|_| random_part(Duration::from_secs(10)).as_secs()).collect();
        assert_eq!(Vec::from_iter(seconds), [0, 1, 2, 3, 4, 5, 6, 7, 8, 9]);
        assert_eq!(random_part(Duration::ZERO), Duration::ZERO);
    }
}
