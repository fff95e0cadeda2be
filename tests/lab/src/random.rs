//! Random numbers for campaigns.

/// A small pseudo-random generator (xorshift), so that a campaign can be repeated.
#[derive(Debug)]
pub struct Random(u64);

impl Random {
    /// Neighbouring seeds give unrelated numbers.
    pub fn new(seed: u64) -> Self {
        Self(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1)
    }

    fn next(&mut self) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        self.0
    }

    /// A number from 0 up to, but without, `bound`.
    pub fn below(&mut self, bound: usize) -> usize {
        usize::try_from(self.next() % bound.max(1) as u64).unwrap_or_default()
    }

    /// A number from 0 to 1.
    pub fn fraction(&mut self) -> f64 {
        (self.next() >> 11) as f64 / (1_u64 << 53) as f64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn random_points_stay_in_bounds_and_repeat_with_the_seed() {
        let draw = |seed| {
            let mut random = Random(seed);
            (0..100).map(|_| (random.below(7), random.fraction())).collect::<Vec<_>>()
        };
        assert_eq!(draw(5), draw(5));
        assert_ne!(draw(5), draw(7));
        assert!(draw(5).iter().all(|(below, fraction)| *below < 7 && (0.0..1.0).contains(fraction)));
        let drawn: std::collections::BTreeSet<_> = draw(5).iter().map(|(below, _)| *below).collect();
        assert_eq!(drawn.len(), 7);
    }
}
