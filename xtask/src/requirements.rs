//! The table `tests/requirements.toml`, and which of its requirements the recorded verdicts show.

use std::collections::BTreeMap;

use serde::Deserialize;

use crate::commands::all::has_passed_whole;
use crate::commands::together::{ClaimOutcome, Scenario, ScenarioVerdict};
use crate::documents::{in_tree, read_toml};
use crate::error::Error;

/// The names of what shows each requirement.
type Evidence = BTreeMap<String, Vec<String>>;

/// Each requirement stands in `texts`, and in one other table.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Requirements {
    /// Tests of the test run.
    pub by_test: Evidence,
    /// Claims, as `SCENARIO: BEGINNING OF THE TEXT`.
    pub by_claim: Evidence,
    /// Campaigns that have no claims.
    pub by_campaign: Evidence,
    /// Why nothing shows a requirement that applies.
    pub open: BTreeMap<String, String>,
    /// Why a requirement does not apply.
    pub does_not_apply: BTreeMap<String, String>,
    /// What each requirement says.
    pub texts: BTreeMap<String, String>,
}

impl Requirements {
    /// Reads the table of this repository.
    pub fn load() -> Result<Self, Error> {
        read_toml(&in_tree("tests/requirements.toml"))
    }

    /// The number of requirements in each state.
    pub fn counts(&self) -> Result<[(&'static str, usize); 6], Error> {
        let by_claim = count_shown(&self.by_claim, has_claim_passed)?;
        let by_campaign = count_shown(&self.by_campaign, has_passed_whole)?;
        Ok([
            ("checked by every test run", self.by_test.len()),
            ("shown by claims that have passed", by_claim),
            ("shown by campaigns that have passed whole", by_campaign),
            (
                "waiting for a claim or a whole campaign to pass",
                self.by_claim.len() + self.by_campaign.len() - by_claim - by_campaign,
            ),
            ("open", self.open.len()),
            ("not applicable", self.does_not_apply.len()),
        ])
    }
}

fn count_shown(
    evidence: &Evidence,
    has_passed: impl Fn(&str) -> Result<bool, Error>,
) -> Result<usize, Error> {
    let mut count = 0;
    for names in evidence.values() {
        let outcomes = names.iter().map(|name| has_passed(name)).collect::<Result<Vec<_>, _>>()?;
        count += usize::from(!outcomes.is_empty() && !outcomes.contains(&false));
    }
    Ok(count)
}

fn has_claim_passed(name: &str) -> Result<bool, Error> {
    let (scenario, beginning) = name.split_once(": ").unwrap_or((name, ""));
    let mut claims = ScenarioVerdict::load(&Scenario::named(scenario)?)?.claims;
    claims.retain(|claim| claim.text.starts_with(beginning));
    match &claims[..] {
        [claim] => Ok(claim.outcome == ClaimOutcome::Passed && !claim.resumed),
        _ => Err(Error::Scenario {
            fact: format!("{name:?} names one claim"),
            found: claims.len().to_string(),
        }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::campaigns::CAMPAIGNS;

    #[test]
    fn a_requirement_is_shown_only_if_all_its_evidence_has_passed() {
        let evidence = toml::from_str("A = ['passed']\nB = ['passed', 'failed']\nC = []").unwrap();
        assert_eq!(count_shown(&evidence, |name| Ok(name == "passed")).unwrap(), 1);
        assert!(has_claim_passed("life: No such claim").is_err() && has_claim_passed("life").is_err());
    }

    #[test]
    fn the_requirements_of_this_tree_are_well_formed() {
        let Requirements { by_test, by_claim, by_campaign, open, does_not_apply, texts } =
            Requirements::load().unwrap();
        for id in texts.keys() {
            let (group, number) = id.split_once('-').unwrap();
            assert!(group.bytes().all(|b| b.is_ascii_uppercase()) && number.parse::<u8>().is_ok(), "{id}");
        }
        for (id, names) in &by_campaign {
            let exists = |name| name != "together" && CAMPAIGNS.iter().any(|campaign| campaign.name == name);
            assert!(!names.is_empty() && names.iter().map(String::as_str).all(exists), "{id}");
        }
        assert!(open.values().chain(does_not_apply.values()).all(|reason| !reason.is_empty()));
        let with_evidence = [&by_test, &by_claim, &by_campaign].into_iter().flat_map(BTreeMap::keys);
        let mut all: Vec<_> = with_evidence.chain(open.keys()).chain(does_not_apply.keys()).collect();
        all.sort();
        assert_eq!(all, texts.keys().collect::<Vec<_>>(), "each is in one table, and has a text");
    }
}
