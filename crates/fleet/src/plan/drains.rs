//! What the drains of a plan would meet. A plan that is certain to be blocked is refused.

use std::collections::BTreeSet;

use host::diagnostic::Fault;
use kubeadm::actions::node::drain::Losses;
use kubeadm::actions::node::drain::forecast::{
    Concern, DrainEffect, DrainFinding, DrainForecast, PlannedDrains,
};

use crate::FleetError;
use crate::file::{ClusterFile, DrainSettings, State};
use crate::plan::{Action, Plan};

/// At most this many findings of one kind are shown as text.
pub const MAX_SHOWN_FINDINGS: usize = 20;

/// What is known of the drains of a plan. Pods come and go, so it is no part of what a saved plan binds.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DrainOutlook {
    /// The command that must succeed before each drain. Empty if there is none, or if no node is drained.
    pub wait_for: Vec<String>,
    /// What would be lost, and what may block.
    pub forecast: DrainForecast,
    /// Why the cluster could not be asked.
    pub unknown: Option<String>,
    /// The hosts whose machines are deleted after the run, also those that are no longer nodes.
    pub deleted_machines: BTreeSet<String>,
}

impl DrainOutlook {
    /// Fails if a drain cannot succeed. Call it after the plan is shown, and before any question or change.
    pub fn require_unblocked(&self, settings: &DrainSettings) -> Result<(), FleetError> {
        self.require_no_lost_volume(settings)?;
        refuse_blocked(settings, &self.forecast.findings)
    }

    /// Fails if a machine that is deleted has a claimed local volume, or may have one, unless the file accepts that loss.
    pub fn require_no_lost_volume(&self, settings: &DrainSettings) -> Result<(), FleetError> {
        if settings.delete_local_volumes || self.deleted_machines.is_empty() {
            return Ok(());
        }
        let fault = |place, message| Fault { place, message, suggestion: None };
        let is_lost = |finding: &&DrainFinding| {
            finding.concern == Concern::LocalVolume
                && finding.node.as_ref().is_some_and(|node| self.deleted_machines.contains(node))
        };
        let lost = self.forecast.findings.iter().filter(is_lost);
        let unknown =
            self.unknown.iter().map(|reason| format!("the PersistentVolumes cannot be listed: {reason}"));
        let faults: Vec<Fault> = lost
            .map(|finding| fault(finding.node.clone(), finding.message.clone()))
            .chain(unknown.map(|message| fault(None, message)))
            .collect();
        let line =
            DrainSettings { delete_local_volumes: true, ..settings.clone() }.render_with(Losses::default());
        let help = format!(
            "move the data, and delete the claims and their PersistentVolumes; to accept the loss, set this in the cluster file: {line}"
        );
        if faults.is_empty() { Ok(()) } else { Err(FleetError::VolumesLost { faults, help }) }
    }
}

impl Plan {
    /// The nodes that the steps drain, and those that leave.
    pub(crate) fn planned_drains(&self, file: &ClusterFile) -> PlannedDrains {
        let hosts_with = |is_meant: fn(Action) -> bool| -> BTreeSet<String> {
            self.steps.iter().filter(|step| is_meant(step.action)).map(|step| step.host.clone()).collect()
        };
        let mut drained = hosts_with(Action::drains);
        // Later versions reach all nodes, also those that have the version of this stage already.
        if !self.then.is_empty() {
            let present = file.hosts.iter().filter(|host| host.state == State::Present);
            drained.extend(
                present
                    .map(|host| host.name.clone())
                    .filter(|name| self.hosts.iter().any(|host| host.name == *name)),
            );
        }
        let mut leaving =
            hosts_with(|action| matches!(action, Action::Remove | Action::FinishRemoval | Action::Forget));
        leaving.extend(self.replaced.iter().chain(&self.drains.deleted_machines).cloned());
        // Upgrades come before joins and new taints, but removals and the upgrades of later stages come after them.
        let opens_node = |action: Action| action.creates_node() || action == Action::Mark;
        let mut after_joins = BTreeSet::new();
        if self.steps.iter().any(|step| opens_node(step.action)) {
            after_joins = &drained - &hosts_with(Action::drains_for_a_while);
        }
        let (losses, timeout) = (file.drain.losses(), file.drain.timeout_or_default());
        PlannedDrains { drained, leaving, after_joins, losses, timeout }
    }

    /// Add-ons change before working nodes leave, and that may remove the Pod or the budget that is in the way.
    pub(crate) fn doubt_removals(&mut self) {
        let changes_add_ons = [Action::ApplyManifests, Action::RemoveManifests, Action::SizeAddons];
        if !self.steps.iter().any(|step| changes_add_ons.contains(&step.action)) {
            return;
        }
        let removed: Vec<String> = self
            .steps
            .iter()
            .filter(|step| step.place(&self.down) == Action::Remove)
            .map(|step| step.host.clone())
            .collect();
        let is_removed = |node: &String| removed.contains(node);
        for finding in &mut self.drains.forecast.findings {
            if finding.effect == DrainEffect::Blocks && finding.node.as_ref().is_some_and(is_removed) {
                finding.effect = DrainEffect::MayBlock;
            }
        }
    }
}

fn refuse_blocked(settings: &DrainSettings, findings: &[DrainFinding]) -> Result<(), FleetError> {
    let blocking: Vec<&DrainFinding> =
        findings.iter().filter(|it| it.effect == DrainEffect::Blocks).collect();
    if blocking.is_empty() {
        return Ok(());
    }
    let fault = |finding: &&DrainFinding| {
        let remedy =
            remedy_for_budget(&finding.concern).map(|remedy| format!("; {remedy}")).unwrap_or_default();
        Fault {
            place: finding.node.clone(),
            message: format!("{}{remedy}", finding.message),
            suggestion: None,
        }
    };
    let mut faults: Vec<Fault> = blocking.iter().take(MAX_SHOWN_FINDINGS).map(fault).collect();
    if blocking.len() > faults.len() {
        let message = format!("and {} more", blocking.len() - faults.len());
        faults.push(Fault { place: None, message, suggestion: None });
    }
    let has = |concern: Concern| blocking.iter().any(|finding| finding.concern == concern);
    let needed = Losses { local_data: has(Concern::EmptyDir), unmanaged: has(Concern::Unmanaged) };
    let help = if needed == Losses::default() {
        "change these budgets, and run the command again".into()
    } else {
        format!(
            "save what you need; to accept the losses, set this in the cluster file: {}",
            settings.render_with(needed)
        )
    };
    Err(FleetError::DrainBlocked { faults, help })
}

fn remedy_for_budget(concern: &Concern) -> Option<String> {
    // A budget cannot have both fields, so its owner could not apply it again if the patch set the other one.
    let suspension = |namespace: &str, name: &str, has_minimum: bool| {
        let field = if has_minimum { r#""minAvailable":0"# } else { r#""maxUnavailable":"100%""# };
        format!(
            r#"accept the outage, and set the budget back afterwards: kubectl -n {namespace} patch poddisruptionbudget {name} --type merge -p '{{"spec":{{{field}}}}}'"#
        )
    };
    match concern {
        Concern::UnmeetableBudget { namespace, name, has_minimum } => {
            Some(format!("add replicas, or {}", suspension(namespace, name, *has_minimum)))
        }
        Concern::BudgetWithoutPlace { namespace, name, has_minimum } => {
            Some(format!("add a node first, or {}", suspension(namespace, name, *has_minimum)))
        }
        Concern::SeveralBudgets { namespace, names } => Some(format!(
            "keep only one, for example: kubectl -n {namespace} delete poddisruptionbudget {}",
            names.get(1..)?.join(" ")
        )),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use host::Explain;

    use super::*;
    use crate::file::ClusterFile;
    use crate::plan::Step;

    fn settings(line: &str) -> DrainSettings {
        let head = "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nkubernetesVersion: v1.37.0\nhosts: [{name: cp1, role: control-plane}]";
        ClusterFile::parse(Path::new("c"), &format!("{head}\n{line}\n")).unwrap().drain
    }

    fn finding(effect: DrainEffect, concern: Concern) -> DrainFinding {
        DrainFinding { effect, concern, node: Some("w1".into()), message: "m".into() }
    }

    #[test]
    fn the_advised_line_keeps_the_other_settings() {
        let before = settings("drain: {force: true, timeout: 5m, waitFor: [./ready, 'a, b']}");
        let error = refuse_blocked(&before, &[finding(DrainEffect::Blocks, Concern::EmptyDir)]).unwrap_err();
        let after = settings(error.help().unwrap().split_once("file: ").unwrap().1);
        assert_eq!(after.losses(), Losses { local_data: true, unmanaged: true });
        assert_eq!(
            (after.timeout_or_default().as_secs(), after.wait_for.words),
            (300, before.wait_for.words)
        );
    }

    #[test]
    fn a_machine_with_a_volume_is_deleted_only_with_the_advised_line() {
        let before = settings("drain: {deleteEmptydirData: true, deleteUnmanaged: true}");
        let mut outlook = DrainOutlook::default();
        outlook.forecast.findings.push(finding(DrainEffect::Loses, Concern::LocalVolume));
        // A host that only leaves the cluster keeps its disks.
        assert!(outlook.require_unblocked(&before).is_ok());
        outlook.deleted_machines.insert("w2".into());
        assert!(outlook.require_unblocked(&before).is_ok());
        let unknown = DrainOutlook { unknown: Some("timeout".into()), ..outlook.clone() };
        outlook.deleted_machines.insert("w1".into());
        for outlook in [outlook, unknown] {
            let help = outlook.require_unblocked(&before).unwrap_err().help().unwrap();
            let after = settings(help.split_once("file: ").unwrap().1);
            assert!(outlook.require_unblocked(&after).is_ok() && after.losses() == before.losses());
        }
    }

    #[test]
    fn only_what_is_certain_is_refused() {
        let budget = Concern::UnmeetableBudget { namespace: "n".into(), name: "b".into(), has_minimum: true };
        let refusal = |actions: &[Action], effect| {
            let mut plan =
                Plan { steps: actions.iter().map(|it| Step::new("w1", *it)).collect(), ..Plan::default() };
            plan.drains.forecast.findings.push(finding(effect, budget.clone()));
            plan.doubt_removals();
            refuse_blocked(&DrainSettings::default(), &plan.drains.forecast.findings).err()
        };
        let faults = refusal(&[Action::Remove], DrainEffect::Blocks).unwrap().faults();
        let patch =
            r#"kubectl -n n patch poddisruptionbudget b --type merge -p '{"spec":{"minAvailable":0}}'"#;
        assert!(faults[0].message.ends_with(patch));
        assert!(refusal(&[Action::Remove], DrainEffect::MayBlock).is_none());
        assert!(refusal(&[Action::ApplyManifests, Action::Remove], DrainEffect::Blocks).is_none());
        assert!(refusal(&[Action::UpgradeNode, Action::ApplyManifests], DrainEffect::Blocks).is_some());
    }
}
