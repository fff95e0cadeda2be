//! The table `tests/campaigns.toml`: in which parts each campaign runs, and what it is made of.

use std::collections::BTreeMap;

use serde::Deserialize;

use crate::documents::{in_tree, read_toml};
use crate::error::Error;

/// The part of the harness that every result depends on.
const FIXTURE: &str = "xtask/src/fixture";

/// Which parts of a campaign run.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Selection {
    Whole,
    /// The fixed sample.
    Short,
    /// Those that check a release. Most campaigns have none.
    Release,
}

impl Selection {
    pub const ALL: [Self; 3] = [Self::Whole, Self::Short, Self::Release];
}

/// The row of a campaign. A part is a line of arguments.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub struct Plan {
    /// By default, one part without arguments.
    parts: Option<Vec<String>>,
    /// The fixed sample. By default, all parts.
    short: Option<Vec<String>>,
    /// The share of `--short` that the sample may take on two processors, without compiling.
    minutes: u64,
    /// The parts of `--release`, each with the minutes that it may take.
    release: BTreeMap<String, u64>,
    /// Whether it takes so long that `all` runs it only if it is named.
    pub only_if_named: bool,
    /// Its module in `xtask/src/commands`, unless that has its name.
    module: Option<String>,
    /// The beginnings of the parts that need a build with failpoints. An empty one stands for all parts.
    failpoints: Vec<String>,
    /// Other files that it depends on.
    reads: Vec<String>,
}

impl Plan {
    /// The rows by name.
    pub fn read() -> Result<BTreeMap<String, Self>, Error> {
        read_toml(&in_tree("tests/campaigns.toml"))
    }

    /// The arguments of each part.
    pub fn parts(&self, selection: Selection) -> Vec<String> {
        let parts = match selection {
            Selection::Whole => self.parts.as_ref(),
            Selection::Short => self.short.as_ref().or(self.parts.as_ref()),
            Selection::Release => return self.release.keys().cloned().collect(),
        };
        parts.cloned().unwrap_or_else(|| vec![String::new()])
    }

    /// The parts of all selections.
    pub fn planned(&self) -> Vec<String> {
        Selection::ALL.map(|selection| self.parts(selection)).concat()
    }

    /// The minutes that a part may take. A whole campaign has no budget.
    pub fn minutes(&self, selection: Selection, part: &str) -> Option<u64> {
        match selection {
            Selection::Whole => None,
            Selection::Short => Some(self.minutes),
            Selection::Release => self.release.get(part).copied(),
        }
    }

    /// Whether a part needs a build with failpoints.
    pub fn needs_failpoints(&self, part: &str) -> bool {
        self.failpoints.iter().any(|beginning| part.starts_with(beginning))
    }

    /// The paths of the harness whose change outdates a result.
    pub fn sources(&self, campaign: &str) -> Vec<String> {
        let module = format!(
            "xtask/src/commands/{}",
            self.module.clone().unwrap_or_else(|| campaign.replace('-', "_"))
        );
        let module = if in_tree(&module).is_dir() { module } else { module + ".rs" };
        [&self.reads[..], &[FIXTURE.into(), module]].concat()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::campaigns::CAMPAIGNS;
    use crate::commands::scenarios::Scenario;

    #[test]
    fn every_campaign_takes_its_parts_and_has_its_sources() {
        let mut plans = Plan::read().unwrap();
        assert!(plans.values().map(|plan| plan.minutes).sum::<u64>() <= 5 * 60);
        for campaign in CAMPAIGNS {
            let plan = plans.remove(campaign.name).unwrap_or_default();
            assert!((1..=30).contains(&plan.minutes), "{}", campaign.name);
            for part in plan.planned() {
                assert!(campaign.accepts(&part), "{} {part}", campaign.name);
            }
            for path in plan.sources(campaign.name) {
                assert!(in_tree(&path).exists(), "{path}");
            }
        }
        assert_eq!(plans.keys().next(), None);
    }

    #[test]
    fn the_check_of_a_release_fits_into_150_minutes_and_needs_one_build() {
        let plans = Plan::read().unwrap();
        assert!(plans.values().flat_map(|plan| plan.release.values()).sum::<u64>() <= 150);
        for part in plans["scenarios"].parts(Selection::Release) {
            let name = part.strip_suffix(" --due").unwrap();
            assert!(!Scenario::named(name).unwrap().needs.failpoints, "{name}");
        }
    }

    #[test]
    fn each_release_is_a_part_in_campaigns_toml() {
        let releases = dev::components::candidate().into_iter().chain(dev::components::releases());
        let minors: Vec<_> = releases.map(|it| it.split('.').take(2).collect::<Vec<_>>().join(".")).collect();
        assert_eq!(Plan::read().unwrap()["releases"].parts(Selection::Whole), minors);
    }
}
