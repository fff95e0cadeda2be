//! `capacity`: where a cluster stands against its limits, and what to change before it grows. It changes nothing.
//!
//! [`observe()`] reads the [`Facts`] of a running cluster; a cluster file gives some of them too. [`assess`] is pure: it applies the
//! table in `rules.rs` to the facts. `doctor` uses the same rules at today's size.

mod addon;
mod addon_rules;
mod configuration;
mod control_plane;
mod facts;
mod limits;
mod observe;
mod quotas;
mod rules;
mod settings;
mod strain;
mod throttling;
mod usage;

#[cfg(test)]
mod tests;

pub use addon::{Addon, Recommendation};
pub use configuration::Configuration;
pub use facts::{EtcdSize, Facts};
pub use limits::MAX_PODS_PER_NODE;
pub use observe::observe;
pub(crate) use observe::{PodCount, count_pods};
pub use quotas::Quota;
pub(crate) use settings::addon_entries;
pub use strain::Strain;
pub(crate) use strain::{LimitedContainer, Symptom};
pub(crate) use throttling::{Throttling, throttling};
pub use usage::{Unit, Usage};

use rules::{Finding, RULES, Rule};

/// What the rules say about a cluster with a certain number of nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Assessment {
    /// The limits and the advice, in the order of the rules.
    pub rows: Vec<Row>,
    /// The subjects of the rules that lack facts.
    pub unchecked: Vec<&'static str>,
    /// What the provider must allow. Empty unless the cluster grows.
    pub quotas: Vec<Quota>,
    /// The proposed settings, as fields of a cluster file. Empty if there are none.
    pub cluster_file: String,
}

/// One result of a rule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Row {
    /// The stable name of the rule.
    pub rule: &'static str,
    pub subject: &'static str,
    /// Where the rule's numbers come from.
    pub source: &'static str,
    /// Present if the rule is about a limit.
    pub usage: Option<Usage>,
    /// Present if something should be changed.
    pub advice: Option<String>,
}

/// Applies all rules to a cluster that grows to `wanted` nodes.
pub fn assess(facts: &Facts, wanted: u64) -> Assessment {
    let mut assessment = Assessment { quotas: quotas::quotas(facts, wanted), ..Assessment::default() };
    let mut proposed = Vec::new();
    for Rule { name, subject, source, check } in RULES {
        let findings = check(facts, wanted);
        let is_partial = |finding: &Finding| finding.usage.is_some_and(|usage| usage.then.is_none());
        if findings.as_ref().is_none_or(|findings| findings.iter().any(is_partial)) {
            assessment.unchecked.push(subject);
        }
        for Finding { usage, advice, settings } in findings.into_iter().flatten() {
            assessment.rows.push(Row { rule: name, subject, source, usage, advice });
            proposed.extend(settings);
        }
    }
    assessment.cluster_file = settings::render(&proposed, facts.configuration.as_ref());
    assessment
}

impl Assessment {
    /// Whether the cluster can have the wanted size as it is; `None` if the answer depends on what was not checked.
    pub fn fits(&self) -> Option<bool> {
        if self.rows.iter().any(|row| row.advice.is_some()) {
            Some(false)
        } else {
            self.unchecked.is_empty().then_some(true)
        }
    }

    /// The first limit that the cluster outgrows. A setting above its limit is only a risk, and does not count.
    pub fn exceeded(&self) -> Option<&Row> {
        let is_outgrown = |usage: Usage| usage.unit != Unit::Setting && usage.is_exceeded();
        self.rows.iter().find(|row| row.usage.is_some_and(is_outgrown))
    }
}

/// `amount * numerator / denominator`, rounded down. It saturates, because a kubelet can report any value.
fn scaled(amount: u64, numerator: u64, denominator: u64) -> u64 {
    let exact = u128::from(amount) * u128::from(numerator) / u128::from(denominator.max(1));
    u64::try_from(exact).unwrap_or(u64::MAX)
}

/// The number of bits that are needed to number `count` things.
fn bits_for(count: u64) -> u32 {
    u64::BITS - count.saturating_sub(1).leading_zeros()
}
