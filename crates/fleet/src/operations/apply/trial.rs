//! Tries changed files of the API server in a sandbox, before any node gets them.

use lifecycle::sandbox::Verdict;

use super::scope::Consent;
use super::{Confirmation, Convergence, Notice, Operator, RejectedFiles};
use crate::connection::hosts::Fleet;
use crate::plan::Plan;

impl<O: Operator> Convergence<'_, O> {
    /// Refuses files that the API server rejects. If the sandbox cannot run, the user decides.
    pub(super) fn try_files(
        &self,
        fleet: &Fleet<'_>,
        plan: &Plan,
        consent: &Consent,
    ) -> Result<(), O::Error> {
        match fleet.try_files(plan, |host| self.operator.notify(Notice::TrialBegun(host)))? {
            None => Ok(()),
            Some((_, Verdict::Passed(census))) => {
                self.operator.notify(Notice::TrialPassed { unjudged: &census.unjudged });
                Ok(())
            }
            Some((host, Verdict::NotRun(reason))) => {
                self.operator.notify(Notice::TrialNotRun { host, reason: &reason });
                self.ask(consent, Confirmation::UntriedFiles)
            }
            Some((host, Verdict::Failed(reason))) => Err(RejectedFiles { host: host.into(), reason }.into()),
        }
    }
}
