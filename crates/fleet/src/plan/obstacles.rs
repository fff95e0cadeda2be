//! Refuses the steps that the verdict on a node rules out, unless the plan may be the repair.

use std::collections::BTreeSet;

use lifecycle::function_check::{Function, NodeInterruption, NodeObstacle};

use super::{Action, Gate, Plan, Restart, Step};
use crate::FleetError;
use crate::file::ClusterFile;

impl Plan {
    /// The hosts whose verdicts [`Self::require_no_obstacle`] needs.
    pub(crate) fn interrupted_hosts(&self) -> impl Iterator<Item = &str> {
        let interrupts = |step: &&Step| self.interruption(step) != NodeInterruption::default();
        self.steps.iter().filter(interrupts).map(|step| step.host.as_str())
    }

    /// Fails if a step would stop something that is known not to come back. Call it before any question or change.
    pub fn require_no_obstacle(&self, file: &ClusterFile) -> Result<(), FleetError> {
        self.refuse_obstacles(file, |step| self.interruption(step))
    }

    /// Like [`Self::require_no_obstacle`], for steps of which the caller knows what they do.
    pub(crate) fn refuse_obstacles(
        &self,
        file: &ClusterFile,
        interruption: impl Fn(&Step) -> NodeInterruption,
    ) -> Result<(), FleetError> {
        let mut found = Vec::new();
        for step in &self.steps {
            let obstacles = self.verdicts.get(&step.host).map(|it| it.obstacles(interruption(step)));
            for obstacle in obstacles.unwrap_or_default() {
                let is_ignored = obstacle.function.check_name().is_some_and(|name| file.ignores(name));
                if !is_ignored && !self.may_repair(step, &obstacle.function) {
                    found.push((step.host.as_str(), obstacle));
                }
            }
        }
        let Some((code, reason, mut help)) = NodeObstacle::refusal(&found) else { return Ok(()) };
        let names = BTreeSet::from_iter(found.iter().filter_map(|(_, it)| it.function.check_name()));
        if !names.is_empty() {
            help += &format!(
                "\nto continue anyway, add {} to ignorePreflightErrors",
                Vec::from_iter(names).join(" and ")
            );
        }
        Err(FleetError::Refused { code, reason, help })
    }

    fn interruption(&self, step: &Step) -> NodeInterruption {
        // Moves and restores begin with nodes that do not work.
        if matches!(step.action.gate(), Gate::Exempt(_)) {
            return NodeInterruption::default();
        }
        let restarts = self.impact(step).restarts;
        NodeInterruption {
            reboots: restarts.contains(&Restart::WholeHost),
            restarts_services: restarts.contains(&Restart::Kubelet)
                || restarts.contains(&Restart::ContainerRuntime),
            stops_etcd: restarts.contains(&Restart::Etcd),
        }
    }

    /// Whether the plan changes a setting with this word in its name, for the whole cluster or on the host of `step`.
    fn changes_setting(&self, step: &Step, word: &str) -> bool {
        let reaching =
            self.steps.iter().filter(|it| it.host == step.host || it.action == Action::ConfigureCluster);
        reaching.flat_map(|it| &it.changes).any(|it| it.name.to_lowercase().replace('-', "").contains(word))
    }

    fn may_repair(&self, step: &Step, function: &Function) -> bool {
        // A patch for the kubelet can change any of its settings.
        let changes_kubelet = |word| {
            self.changes_setting(step, word)
                || self.steps.iter().any(|it| {
                    it.host == step.host
                        && it.action == Action::Patch
                        && it.changes.iter().any(|it| it.name.contains("kubeletconfiguration"))
                })
        };
        match function {
            Function::CgroupDriver => changes_kubelet("cgroupdriver"),
            Function::Swap => changes_kubelet("failswapon"),
            Function::Quorum => {
                let has_broken_member = |it: &Step| {
                    let mut failures = self.verdicts.get(&it.host).into_iter().flat_map(|it| it.failures());
                    failures.any(|(function, _)| *function == Function::EtcdMember)
                };
                let earlier = self.steps.iter().take_while(|it| *it != step);
                let first = self.steps.iter().filter(|it| self.down.contains(&it.host));
                earlier.chain(first).any(has_broken_member)
            }
            _ => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use host::Explain;
    use lifecycle::function_check::FunctionOutcome::Fails;

    use super::*;
    use crate::observed::drift::{Difference, Kind};

    /// The code of the refusal, for these steps and failures.
    fn refusal(steps: Vec<Step>, failures: &[(&str, Function)], ignored: &[&str]) -> Option<&'static str> {
        let verdict = |(host, function): &(&str, Function)| {
            ((*host).to_owned(), [(function.clone(), Fails("x".into()))].into_iter().collect())
        };
        let plan = Plan { steps, verdicts: failures.iter().map(verdict).collect(), ..Plan::default() };
        let mut file = ClusterFile::default();
        file.ignore_preflight_errors.extend(ignored.iter().map(|name| (*name).to_owned()));
        let interruption = |step: &Step| NodeInterruption {
            reboots: false,
            restarts_services: true,
            stops_etcd: step.action == Action::UpgradeNode,
        };
        plan.refuse_obstacles(&file, interruption).err().map(|error| error.code().0)
    }

    #[test]
    fn a_restart_is_refused_only_for_what_would_not_come_back() {
        let restart = || vec![Step::new("w1", Action::SetArguments)];
        assert_eq!(refusal(restart(), &[("w1", Function::Swap)], &[]), Some("node.would-not-return"));
        assert_eq!(refusal(restart(), &[("w1", Function::Swap)], &["swap"]), None);
        assert_eq!(refusal(restart(), &[("w2", Function::Swap)], &[]), None);
        for older in
            [Function::Dns, Function::SwapAtBoot, Function::Quorum, Function::DaemonSet("a/b".into())]
        {
            assert_eq!(refusal(restart(), &[("w1", older)], &[]), None);
        }
        let changes = vec![Difference::new(Kind::Setting, "fail-swap-on", None, Some("false".into()))];
        let repair = Step { changes, ..Step::new("w1", Action::SetArguments) };
        assert_eq!(refusal(vec![repair], &[("w1", Function::Swap)], &[]), None);
    }

    #[test]
    fn the_quorum_cannot_be_ignored_but_the_broken_member_may_go_first() {
        let failures = [("cp1", Function::Quorum), ("cp3", Function::EtcdMember)];
        let upgrades = |hosts: [&str; 2]| hosts.map(|host| Step::new(host, Action::UpgradeNode)).into();
        assert_eq!(refusal(upgrades(["cp1", "cp3"]), &failures, &["all"]), Some("etcd.member-down"));
        assert_eq!(refusal(upgrades(["cp3", "cp1"]), &failures, &[]), None);
    }
}
