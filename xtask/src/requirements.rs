//! The table `tests/requirements.toml`, and which of its requirements the recorded verdicts show.

use std::collections::BTreeMap;

use serde::Deserialize;

use crate::commands::all::{has_part_passed, has_passed_whole};
use crate::commands::campaigns::CAMPAIGNS;
use crate::commands::together::{ClaimOutcome, Scenario, ScenarioVerdict};
use crate::documents::{in_tree, read_toml};
use crate::error::Error;

/// The names of what shows each requirement.
type Evidence = BTreeMap<String, Vec<String>>;
/// Why each requirement does not count as shown.
type Reasons = BTreeMap<String, String>;

/// Each requirement has a text, and evidence or a reason. Beside a reason, the evidence shows what Kubewright does.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Requirements {
    /// Tests of the test run.
    pub by_test: Evidence,
    /// Claims, as `SCENARIO: BEGINNING OF THE TEXT`.
    pub by_claim: Evidence,
    /// Campaigns that have no claims, as `CAMPAIGN` or `CAMPAIGN: BEGINNING OF ONE PART`.
    pub by_campaign: Evidence,
    /// What is not built, or not tested.
    pub open: Reasons,
    /// What Kubewright does instead, on purpose.
    pub differs: Reasons,
    /// Why a requirement does not apply.
    pub does_not_apply: Reasons,
    /// What each requirement says.
    pub texts: BTreeMap<String, String>,
}

/// How far a requirement is shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RequirementState {
    Tested,
    Recorded,
    Waiting,
    Open,
    Differs,
    DoesNotApply,
}

/// The states, with their rows on the results page.
const STATES: [(RequirementState, &str); 6] = [
    (RequirementState::Tested, "checked by every test run"),
    (RequirementState::Recorded, "shown with claims or campaigns that have passed"),
    (RequirementState::Waiting, "waiting for a claim or a campaign to pass"),
    (RequirementState::Open, "open, in whole or in part"),
    (RequirementState::Differs, "deliberate differences"),
    (RequirementState::DoesNotApply, "not applicable"),
];

impl Requirements {
    /// Reads the table of this repository.
    pub fn load() -> Result<Self, Error> {
        read_toml(&in_tree("tests/requirements.toml"))
    }

    /// The number of requirements in each state. Fails if a claim, a campaign or a part does not exist.
    pub fn counts(&self) -> Result<[(&'static str, usize); 6], Error> {
        let mut states = Vec::new();
        for id in self.texts.keys() {
            let claims = self.by_claim.get(id).into_iter().flatten().map(|name| has_claim_passed(name));
            let campaigns =
                self.by_campaign.get(id).into_iter().flatten().map(|name| has_campaign_passed(name));
            states.push(self.state(id, &claims.chain(campaigns).collect::<Result<Vec<_>, _>>()?));
        }
        Ok(STATES.map(|(state, row)| (row, states.iter().filter(|it| **it == state).count())))
    }

    /// The state of a requirement, given whether each of its claims and campaigns has passed.
    fn state(&self, id: &str, verdicts: &[bool]) -> RequirementState {
        let reason = self.reasons().into_iter().find(|(_, reasons)| reasons.contains_key(id));
        match (reason, verdicts) {
            (Some((state, _)), _) => state,
            (None, []) => RequirementState::Tested,
            (None, _) if verdicts.contains(&false) => RequirementState::Waiting,
            (None, _) => RequirementState::Recorded,
        }
    }

    fn reasons(&self) -> [(RequirementState, &Reasons); 3] {
        [
            (RequirementState::Open, &self.open),
            (RequirementState::Differs, &self.differs),
            (RequirementState::DoesNotApply, &self.does_not_apply),
        ]
    }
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

fn has_campaign_passed(name: &str) -> Result<bool, Error> {
    // The scenarios of `together` count by their claims.
    let exists = |campaign: &str| campaign != "together" && CAMPAIGNS.iter().any(|it| it.name == campaign);
    let verdict = match name.split_once(": ") {
        None if exists(name) => Some(has_passed_whole(name)?),
        Some((campaign, beginning)) if exists(campaign) => has_part_passed(campaign, beginning)?,
        _ => None,
    };
    verdict.ok_or_else(|| Error::Scenario {
        fact: format!("{name:?} names a campaign, or one of its parts in tests/campaigns.toml"),
        found: "none or several".into(),
    })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn a_requirement_is_shown_only_if_it_has_no_reason_and_all_its_evidence_has_passed() {
        let differs = [("B".to_owned(), "why".to_owned())].into();
        let requirements = Requirements { differs, ..Requirements::default() };
        assert_eq!(requirements.state("A", &[]), RequirementState::Tested);
        assert_eq!(requirements.state("A", &[true, true]), RequirementState::Recorded);
        assert_eq!(requirements.state("A", &[true, false]), RequirementState::Waiting);
        assert_eq!(requirements.state("B", &[true]), RequirementState::Differs);
    }

    #[test]
    fn a_name_must_mean_one_claim_one_campaign_or_one_part() {
        assert!(has_claim_passed("life: No such claim").is_err() && has_claim_passed("life").is_err());
        for name in ["kill", "kill: renew", "kill: init --undo"] {
            assert!(has_campaign_passed(name).is_ok(), "{name}");
        }
        // `init` begins two parts, and `short` is only a sample.
        for name in ["nothing", "together", "kill: nothing", "kill: init", "whole-machines: short"] {
            assert!(has_campaign_passed(name).is_err(), "{name}");
        }
    }

    #[test]
    fn the_requirements_of_this_tree_are_well_formed() {
        let table = Requirements::load().unwrap();
        table.counts().unwrap();
        for id in table.texts.keys() {
            let (group, number) = id.split_once('-').unwrap();
            assert!(group.bytes().all(|b| b.is_ascii_uppercase()) && number.parse::<u8>().is_ok(), "{id}");
        }
        let mut listed = BTreeSet::new();
        for (id, reason) in table.reasons().into_iter().flat_map(|(_, reasons)| reasons) {
            assert!(!reason.is_empty() && listed.insert(id), "{id} has exactly one reason");
        }
        for (id, names) in [&table.by_test, &table.by_claim, &table.by_campaign].into_iter().flatten() {
            assert!(!names.is_empty(), "{id}");
            listed.insert(id);
        }
        assert_eq!(listed, table.texts.keys().collect(), "each has a text, and evidence or a reason");
    }
}
