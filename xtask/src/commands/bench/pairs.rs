//! The two programs, the order of their runs, and the samples of each run.

use std::collections::BTreeMap;
use std::fmt;

use crate::error::Error;

/// One of the two programs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Arm {
    /// The real kubeadm.
    Reference,
    /// The program of this tree, called `kubeadm`.
    Ours,
}

impl fmt::Display for Arm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Arm::Reference => "reference",
            Arm::Ours => "ours",
        })
    }
}

/// What was measured in one run, by name: seconds, KiB or bytes.
pub type Sample = BTreeMap<String, f64>;

/// Runs of both programs, one right after the other.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Pair {
    pub reference: Sample,
    pub ours: Sample,
}

/// Measures pairs in the order A-B-B-A, so that drift affects both programs equally. The first run of each is not counted:
/// it warms the caches and establishes the expected end state.
pub fn measure(
    pairs: usize,
    tell: &mut dyn FnMut(&str),
    mut run: impl FnMut(Arm) -> Result<Sample, Error>,
) -> Result<Vec<Pair>, Error> {
    for arm in order(0) {
        run(arm)?;
    }
    let mut measured = Vec::new();
    for number in 0..pairs {
        let mut pair = Pair::default();
        for arm in order(number) {
            let sample = run(arm)?;
            match arm {
                Arm::Reference => pair.reference = sample,
                Arm::Ours => pair.ours = sample,
            }
        }
        tell(&format!("pair {} of {pairs}: {}", number + 1, describe(&pair)));
        measured.push(pair);
    }
    Ok(measured)
}

fn order(number: usize) -> [Arm; 2] {
    if number.is_multiple_of(2) { [Arm::Reference, Arm::Ours] } else { [Arm::Ours, Arm::Reference] }
}

fn describe(pair: &Pair) -> String {
    let both = pair.reference.iter().filter_map(|(name, reference)| {
        let ours = pair.ours.get(name)?;
        Some(format!("{name} {reference:.3} / {ours:.3}"))
    });
    both.collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arms_take_turns_as_a_b_b_a_after_one_run_each_that_is_not_counted() {
        let mut runs = Vec::new();
        let pairs = measure(3, &mut |_| {}, |arm| {
            runs.push(arm.to_string());
            Ok(Sample::from([("exit".to_owned(), runs.len() as f64)]))
        })
        .unwrap();
        let expected = ["reference", "ours", "reference", "ours", "ours", "reference", "reference", "ours"];
        assert_eq!(runs, expected);
        let exits: Vec<_> = pairs.iter().map(|pair| (pair.reference["exit"], pair.ours["exit"])).collect();
        assert_eq!(exits, [(3.0, 4.0), (6.0, 5.0), (7.0, 8.0)]);
    }

    #[test]
    fn a_failed_run_is_no_time() {
        let mut runs = 0;
        let result = measure(5, &mut |_| {}, |_| {
            runs += 1;
            if runs == 4 { Err(Error::BuildFailed { command: String::new() }) } else { Ok(Sample::new()) }
        });
        assert!(result.is_err() && runs == 4);
    }
}
