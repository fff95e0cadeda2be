//! The order in which the hosts take one action, how many take it at once, and the second attempt at a drain.

use std::collections::BTreeMap;

use cluster::artifacts::node_labels::ZONE;
use host::parallel::in_parallel;

use super::{HostEvent, PARALLEL_STEPS, Run, lock};
use crate::FleetError;
use crate::file::{ClusterFile, Role};
use crate::plan::{Action, Pace, Step};

impl<'a> Run<'a> {
    /// Runs the steps of one action, as its row says.
    pub(super) fn at_pace(&self, action: Action, steps: &[&'a Step]) {
        let (control_planes, workers) = self.by_role(steps);
        match action.pace() {
            Pace::Together => self.all(steps, PARALLEL_STEPS),
            Pace::OneByOne => self.all(steps, 1),
            Pace::ControlPlaneLast => {
                self.all(&workers, PARALLEL_STEPS);
                self.all(&control_planes, 1);
            }
            Pace::ControlPlaneFirst => {
                self.all(&self.in_order(&control_planes), 1);
                self.all_workers(action, &workers, self.in_order(&workers));
            }
            Pace::WorkerFirst => {
                let (urgent, control_planes): (Vec<_>, Vec<_>) =
                    self.in_order(&control_planes).into_iter().partition(|step| self.is_urgent(step));
                self.all(&urgent, 1);
                let left = self.first_worker(&workers, self.in_order(&workers));
                self.all(&control_planes, 1);
                self.all_workers(action, &workers, left);
            }
        }
    }

    /// The steps of control-plane nodes, and those of worker nodes.
    pub(super) fn by_role(&self, steps: &[&'a Step]) -> (Vec<&'a Step>, Vec<&'a Step>) {
        steps.iter().partition(|step| self.host(step).is_some_and(|host| host.role == Role::ControlPlane))
    }

    /// Runs steps, and at the end repeats those whose node could not be drained.
    pub(super) fn all(&self, steps: &[&'a Step], at_once: usize) {
        let again =
            Vec::from_iter(in_parallel(steps, at_once, |step| self.attempt(step)).into_iter().flatten());
        in_parallel(&again, at_once, |step| self.attempt(step));
    }

    /// Runs the steps that are `left` of those of all `workers`, one at a time until a worker that worked before has passed. Returns the rest.
    fn first_worker(&self, workers: &[&Step], left: Vec<&'a Step>) -> Vec<&'a Step> {
        let verdicts = lock(&self.gate).verdicts.clone();
        let has_worked = |node| {
            !self.order.plan.down.contains(node)
                && verdicts.get(node).is_none_or(|it| it.first_fault().is_none())
        };
        let proofs = Vec::from_iter(workers.iter().copied().filter(|step| has_worked(&step.host)));
        let is_proof = |step: &Step| proofs.contains(&step);
        let (mut left, mut again) = (left.into_iter(), Vec::new());
        while !self.outcome().done.iter().any(is_proof)
            && let Some(step) = left.next()
        {
            again.extend(self.attempt(step));
        }
        left.chain(again).collect()
    }

    fn all_workers(&self, action: Action, workers: &[&Step], left: Vec<&'a Step>) {
        // Nodes that are already down count against `maxUnavailable`, except for the workers that these steps repair.
        let down =
            self.order.plan.down.iter().filter(|name| workers.iter().all(|step| step.host != **name)).count();
        let at_once = if action.drains() { drained_at_once(self.fleet.file, down) } else { PARALLEL_STEPS };
        self.all(&self.first_worker(workers, left), at_once);
    }

    /// Runs a step. Returns it if its node could not be drained, and has not had its second attempt.
    fn attempt(&self, step: &'a Step) -> Option<&'a Step> {
        match self.step(step).err()? {
            error @ FleetError::Undrained { .. }
                if step.action.drains_for_a_while()
                    && lock(&self.passed_over).insert((step.action, &step.host)) =>
            {
                (self.order.on_event)(&step.host, HostEvent::PassedOver(&error));
                Some(step)
            }
            error => {
                self.fail(step, error);
                None
            }
        }
    }

    /// Spreads the steps over the zones, after those that are urgent.
    fn in_order(&self, steps: &[&'a Step]) -> Vec<&'a Step> {
        let zone =
            |step: &Step| self.host(step).and_then(|host| host.labels.get(ZONE)).map_or("", String::as_str);
        let mut ordered = spread(steps, zone);
        ordered.sort_by_key(|step| (!self.is_suspect(&step.host), !self.is_urgent(step)));
        ordered
    }

    /// Whether a step may repair its node. The drains of other nodes may wait for that.
    fn is_urgent(&self, step: &Step) -> bool {
        self.is_suspect(&step.host) || self.order.plan.is_out_of_service(&step.host)
    }
}

/// How many workers are taken out of service together, beside those that are `down`.
fn drained_at_once(file: &ClusterFile, down: usize) -> usize {
    // Storage may look healthy after a drain, until the node reboots. So its command is only asked when the previous node is back.
    let allowed = file.options.max_unavailable.filter(|_| file.drain.wait_for.words.is_empty());
    allowed.map_or(1, usize::from).saturating_sub(down).max(1)
}

/// Takes one item from each zone in turn, so that nodes that are down together are in different zones where possible.
fn spread<'a, T: ?Sized>(all: &[&'a T], zone: impl Fn(&'a T) -> &'a str) -> Vec<&'a T> {
    let mut seen: BTreeMap<&str, usize> = BTreeMap::new();
    let mut turns: Vec<(usize, &T)> = Vec::new();
    for one in all {
        let turn = seen.entry(zone(one)).or_default();
        turns.push((*turn, one));
        *turn += 1;
    }
    turns.sort_by_key(|(turn, _)| *turn);
    turns.into_iter().map(|(_, one)| one).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn neighbours_are_in_different_zones() {
        let check = |nodes: &[&'static str], expected: &[&str]| {
            assert_eq!(spread(nodes, |node| &node[..1]), expected)
        };
        check(&["a1", "a2", "b1", "b2", "c1"], &["a1", "b1", "c1", "a2", "b2"]);
        check(&["a1", "a2"], &["a1", "a2"]);
        check(&["a1", "a2", "a3", "b1"], &["a1", "b1", "a2", "a3"]);
        check(&[], &[]);
    }

    #[test]
    fn nodes_that_wait_for_storage_go_one_at_a_time() {
        let head = "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nkubernetesVersion: v1.37.0\nhosts: [{name: cp1, role: control-plane}]";
        let text = format!("{head}\noptions: {{maxUnavailable: 3}}\n");
        let mut file = ClusterFile::parse(std::path::Path::new("c"), &text).unwrap();
        assert_eq!([0, 1, 5].map(|down| drained_at_once(&file, down)), [3, 2, 1]);
        file.drain.wait_for.words.push("true".into());
        assert_eq!(drained_at_once(&file, 0), 1);
    }
}
