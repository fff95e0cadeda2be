//! etcd refuses a new member while another is down. So a lost control-plane node is removed before its successor joins, although all
//! other nodes are removed last.

use super::{Action, Plan, Step};

/// Moves the removals of lost control-plane nodes in front of the first control-plane join. The steps must be sorted.
pub(super) fn remove_before_joins(steps: &mut [Step], is_of_worker: impl Fn(&Step) -> bool) {
    if let Some(first) = first_join(steps) {
        steps[first..].sort_by_key(|step| step.action != Action::Forget || is_of_worker(step));
    }
}

fn first_join(steps: &[Step]) -> Option<usize> {
    steps.iter().position(|step| step.action == Action::JoinControlPlane)
}

impl Plan {
    /// The removals of lost nodes: those before the joins, and those after them.
    pub(crate) fn lost_nodes(&self) -> [Vec<&Step>; 2] {
        let (before, after) = self.steps.split_at(first_join(&self.steps).unwrap_or_default());
        [before, after].map(|steps| steps.iter().filter(|step| step.action == Action::Forget).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_lost_member_that_would_block_a_join_is_removed_early() {
        let removed = |join| {
            let mut steps = vec![
                Step::new("new", join),
                Step::new("w1", Action::Forget),
                Step::new("cp3", Action::Forget),
            ];
            remove_before_joins(&mut steps, |step| step.host == "w1");
            let mut plan = Plan { steps, ..Plan::default() };
            plan.precede(Vec::new());
            plan.lost_nodes()
                .map(|steps| Vec::from_iter(steps.iter().map(|step| step.host.as_str())).join(" "))
        };
        assert_eq!(removed(Action::JoinControlPlane), ["cp3", "w1"]);
        assert_eq!(removed(Action::Join), ["", "w1 cp3"]);
    }
}
