//! The values that the project aims at, and whether a measurement has reached them.

use super::statistics::{Ratio, Summary};
use crate::documents::results::MISSED;

/// A time that is at most this multiple of its floor counts as done.
const NEAR_THE_FLOOR: f64 = 1.1;

/// An upper limit for Kubewright's values.
#[derive(Clone, Copy)]
pub enum Target {
    /// The median ratio to kubeadm.
    OfKubeadm(f64),
    /// The median, which must be near the floor.
    Floor,
    /// Nine of ten runs, as a multiple of kubeadm's median.
    NineOfTen(f64),
}

impl Target {
    /// Renders the target and the verdict on pairs of kubeadm's value and Kubewright's. Returns `None` if a value is missing.
    pub fn render(self, pairs: &[(f64, f64)], floor: Option<f64>) -> Option<String> {
        let (reference, ours): (Vec<_>, Vec<_>) = pairs.iter().copied().unzip();
        let median = Summary::of(&ours)?.median;
        let of_floor = floor.map(|floor| median / floor);
        let (text, is_met) = match self {
            Self::OfKubeadm(limit) => {
                let is_met = Ratio::of(pairs)?.median <= limit;
                if !is_met && of_floor.is_some_and(|ratio| (1.0..=NEAR_THE_FLOOR).contains(&ratio)) {
                    return Some(format!("{limit:.2}, at the floor"));
                }
                (format!("{limit:.2}"), is_met)
            }
            Self::Floor => {
                (format!("{NEAR_THE_FLOOR:.2} of the floor: {:.2}", of_floor?), of_floor? <= NEAR_THE_FLOOR)
            }
            Self::NineOfTen(limit) => {
                let highest = limit * Summary::of(&reference)?.median;
                let within = ours.iter().filter(|value| **value <= highest).count();
                (
                    format!("{limit:.2} in nine of ten runs: {within} of {}", ours.len()),
                    10 * within >= 9 * ours.len(),
                )
            }
        };
        Some(format!("{text}, {}", if is_met { "met" } else { MISSED }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_good_median_does_not_hide_slow_runs() {
        let mut pairs = [(10.0, 4.0); 10];
        for (slow, verdict) in [(0, "9 of 10, met"), (1, "8 of 10, **missed**")] {
            pairs[slow].1 = 4.6;
            assert!(Target::NineOfTen(0.45).render(&pairs, None).unwrap().ends_with(verdict));
        }
    }

    #[test]
    fn the_floor_must_be_known_and_near() {
        let render = |floor| Target::Floor.render(&[(100.0, 6.0)], floor);
        assert_eq!(render(Some(5.5)).unwrap(), "1.10 of the floor: 1.09, met");
        assert_eq!(render(Some(5.0)).unwrap(), "1.10 of the floor: 1.20, **missed**");
        assert_eq!(render(None), None);
    }
}
