//! Statistics of paired measurements. Has no side effects.

/// The number of bootstrap resamples for the confidence interval of a ratio.
const RESAMPLES: usize = 2000;

/// The summary of a series of values.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Summary {
    pub count: usize,
    pub median: f64,
    pub p90: f64,
    pub least: f64,
    pub most: f64,
}

impl Summary {
    /// Summarizes the values. Returns `None` if there are none.
    pub fn of(values: &[f64]) -> Option<Summary> {
        let mut sorted = values.to_vec();
        sorted.sort_by(f64::total_cmp);
        Some(Summary {
            count: sorted.len(),
            median: quantile(&sorted, 0.5)?,
            p90: quantile(&sorted, 0.9)?,
            least: *sorted.first()?,
            most: *sorted.last()?,
        })
    }
}

/// Kubewright's value divided by kubeadm's, over pairs that were measured back to back.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Ratio {
    /// The median of the pairs' ratios.
    pub median: f64,
    /// The 95 % confidence interval of the median (percentile bootstrap).
    pub interval: (f64, f64),
}

impl Ratio {
    /// The ratio of (kubeadm, Kubewright) pairs. Returns `None` if there are no pairs, or if a value of kubeadm is 0.
    pub fn of(pairs: &[(f64, f64)]) -> Option<Ratio> {
        if pairs.iter().any(|(reference, _)| *reference <= 0.0) {
            return None;
        }
        let ratios: Vec<f64> = pairs.iter().map(|(reference, ours)| ours / reference).collect();
        let median = Summary::of(&ratios)?.median;
        // The seed is fixed, so that the same measurements give the same document.
        let mut random = fastrand::Rng::with_seed(1);
        let resampled = || {
            let sample: Vec<f64> = ratios.iter().filter_map(|_| random.choice(&ratios).copied()).collect();
            Summary::of(&sample).map(|summary| summary.median)
        };
        let mut medians: Vec<f64> = std::iter::repeat_with(resampled).take(RESAMPLES).flatten().collect();
        medians.sort_by(f64::total_cmp);
        Some(Ratio { median, interval: (quantile(&medians, 0.025)?, quantile(&medians, 0.975)?) })
    }
}

/// A quantile of sorted values, with linear interpolation.
fn quantile(sorted: &[f64], share: f64) -> Option<f64> {
    let place = share * sorted.len().checked_sub(1)? as f64;
    let (below, above) = (sorted.get(place.floor() as usize)?, sorted.get(place.ceil() as usize)?);
    Some(below + (above - below) * place.fract())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(values: &[f64], median: f64, p90: f64) {
        let summary = Summary::of(values).unwrap();
        assert!((summary.median - median).abs() < 1e-9 && (summary.p90 - p90).abs() < 1e-9, "{summary:?}");
    }

    #[test]
    fn quantiles_lie_between_neighbours() {
        check(&[7.0], 7.0, 7.0);
        check(&[3.0, 1.0], 2.0, 2.8);
        check(&[5.0, 1.0, 3.0], 3.0, 4.6);
        check(&[10.0, 9.0, 8.0, 7.0, 6.0, 5.0, 4.0, 3.0, 2.0, 1.0, 0.0], 5.0, 9.0);
    }

    #[test]
    fn the_extremes_are_kept() {
        let summary = Summary::of(&[2.0, 9.0, 4.0]).unwrap();
        assert_eq!((summary.count, summary.least, summary.most), (3, 2.0, 9.0));
    }

    #[test]
    fn nothing_measured_says_nothing() {
        assert_eq!(Summary::of(&[]), None);
        assert_eq!(Ratio::of(&[]), None);
        assert_eq!(Ratio::of(&[(0.0, 1.0)]), None);
    }

    #[test]
    fn a_ratio_is_that_of_pairs_not_of_medians() {
        // A noisy quarter of an hour slows both of a pair.
        let ratio = Ratio::of(&[(1.0, 0.5), (10.0, 5.0), (100.0, 50.0)]).unwrap();
        assert_eq!(ratio, Ratio { median: 0.5, interval: (0.5, 0.5) });
    }

    #[test]
    fn the_interval_surrounds_the_median_and_widens_with_the_spread() {
        let pairs = |spread: f64| -> Vec<(f64, f64)> {
            (0..11).map(|index| (1.0, 0.5 + spread * f64::from(index - 5))).collect()
        };
        let width = |spread| {
            let ratio = Ratio::of(&pairs(spread)).unwrap();
            assert!(ratio.interval.0 < ratio.median && ratio.median < ratio.interval.1, "{ratio:?}");
            ratio.interval.1 - ratio.interval.0
        };
        assert!(width(0.01) < width(0.05));
    }

    #[test]
    fn the_same_pairs_give_the_same_interval() {
        let pairs = [(1.0, 0.4), (1.0, 0.6), (1.0, 0.5), (1.0, 0.9)];
        assert_eq!(Ratio::of(&pairs), Ratio::of(&pairs));
    }
}
