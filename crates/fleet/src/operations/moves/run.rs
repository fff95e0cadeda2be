//! Carries out moves: first on the control-plane nodes that are down, then on the others, one at a time, and last on the workers.

use host::parallel::in_parallel;
use lifecycle::backup::Irreversible;
use lifecycle::readdress::PeerUrls;
use lifecycle::readdress::requests::{
    BeginMove, CheckMoveOutage, EndMove, FinishMove, SetDetours, SwitchAddresses, SwitchWithoutWaiting,
    TrustAddresses, UpdateNextMember,
};

use super::{Moves, detection};
use crate::FleetError;
use crate::connection::agent::Served;
use crate::connection::hosts::{Fleet, PARALLEL_QUERIES, all};
use crate::connection::interrupt;
use crate::plan::Action;
use crate::run::HostEvent;

impl Fleet<'_> {
    /// Moves the nodes, and returns what is left to the user. Another run resumes after a failure.
    pub fn relocate(
        &self,
        moves: &Moves,
        on_event: &(dyn Fn(&str, HostEvent<'_>) + Sync),
    ) -> Result<Vec<String>, FleetError> {
        self.require_unchanged(moves)?;
        let hosts: Vec<&str> = moves.nodes.keys().map(String::as_str).collect();
        let (mut control_planes, workers): (Vec<&str>, Vec<&str>) =
            hosts.iter().partition(|host| moves.has_control_plane(host));
        let is_down =
            |host: &&str| moves.nodes.get(*host).is_some_and(|plan| plan.stopped_member().is_some());
        let stays =
            |host: &&str| moves.nodes.get(*host).is_some_and(|plan| plan.relocation().address.is_none());
        control_planes.sort_by_key(|host| (!is_down(host), stays(host)));
        let down: Vec<&str> = control_planes.iter().copied().filter(is_down).collect();
        // Members that are down come back before any other stops, and each is checked again in its turn.
        for (host, plan) in moves
            .nodes
            .iter()
            .filter(|(host, plan)| down.is_empty() && moves.has_control_plane(host) && !plan.has_moved())
        {
            self.order(host, &CheckMoveOutage(plan.clone()))?;
        }
        if let Some(host) = control_planes.last() {
            self.back_up_before(host, Irreversible::Move, on_event)?;
        }
        // The control-plane nodes move as one step.
        interrupt::check()?;
        let begin = |host: &&str| {
            on_event(host, HostEvent::Begun(Action::Readdress));
            moves.nodes.get(*host).map_or(Ok(()), |plan| self.order(host, &BeginMove(plan.clone())))
        };
        all(in_parallel(&hosts, PARALLEL_QUERIES, begin))?;

        if down.len() > 1 {
            let wanted = moves.nodes.values().filter_map(|plan| plan.stopped_member()).cloned().collect();
            self.bring_quorum_back(&control_planes, &down, &wanted)?;
        }
        control_planes.iter().try_for_each(|host| self.order(host, &SwitchAddresses))?;
        let mut objects = Vec::<String>::new();
        for host in &control_planes {
            objects = self.order(host, &FinishMove)?;
        }
        // A worker that still has its address is serving, and its Pods on the host's network are replaced.
        let is_serving = |host: &&str| {
            moves.nodes.get(*host).is_some_and(|plan| plan.replaces_pods())
                && moves
                    .seen
                    .hosts
                    .get(*host)
                    .is_some_and(|(facts, _)| facts.addresses.lost().next().is_none())
        };
        let (serving, others): (Vec<&str>, Vec<&str>) = workers.iter().copied().partition(is_serving);
        for batch in [others.as_slice()].into_iter().chain(serving.chunks(1)) {
            interrupt::check()?;
            self.order_all(batch, &SwitchAddresses)?;
            self.order_all(batch, &FinishMove)?;
        }
        if let Some(member) = control_planes.first() {
            // A kubelet that chooses its address may have moved by itself.
            let may_have_moved = |host: &&str| {
                !stays(host)
                    || moves
                        .seen
                        .hosts
                        .get(*host)
                        .is_some_and(|(facts, _)| facts.addresses.of_kubelet.is_empty())
            };
            self.order(
                member,
                &TrustAddresses(workers.iter().copied().filter(may_have_moved).map(String::from).collect()),
            )?;
        }
        let mut left =
            Vec::from_iter((!objects.is_empty()).then(|| {
                format!("these have a former address; change them yourself: {}", objects.join(", "))
            }));
        for (host, reason) in hosts.iter().zip(self.order_all(&hosts, &EndMove)?) {
            left.extend(reason.map(|reason| format!("{host}: {reason}")));
            on_event(host, HostEvent::Done(Action::Readdress));
        }
        Ok(left)
    }

    /// Fails if another run has moved nodes since the plan was made. Waits for what a killed run has left running.
    fn require_unchanged(&self, moves: &Moves) -> Result<(), FleetError> {
        let now = detection::relocations(self.file, &self.facts(|_, _| {})?, &moves.run)?;
        let changed = moves.nodes.iter().filter(|(host, plan)| now.get(*host) != Some(plan.relocation()));
        let hosts: Vec<String> = changed.map(|(host, _)| host.clone()).collect();
        if hosts.is_empty() { Ok(()) } else { Err(FleetError::Stale { hosts }) }
    }

    /// Starts members that no longer find each other, and corrects etcd's member list through detours.
    fn bring_quorum_back(
        &self,
        control_planes: &[&str],
        down: &[&str],
        wanted: &PeerUrls,
    ) -> Result<(), FleetError> {
        let follow_list = || self.order_all(control_planes, &SetDetours(wanted.clone()));
        follow_list()?;
        self.order_all(down, &SwitchWithoutWaiting)?;
        while self.order(down.first().unwrap_or(&""), &UpdateNextMember(wanted.clone()))? {
            follow_list()?;
        }
        self.order_all(control_planes, &SetDetours(PeerUrls::new())).map(drop)
    }

    fn order<R: Served>(&self, host: &str, request: &R) -> Result<R::Answer, FleetError> {
        let connection =
            self.connections.get(host).ok_or_else(|| FleetError::unfit(host, "it is not connected", None))?;
        connection.query(request)
    }

    fn order_all<R: Served<Answer: Send> + Sync>(
        &self,
        hosts: &[&str],
        request: &R,
    ) -> Result<Vec<R::Answer>, FleetError> {
        all(in_parallel(hosts, PARALLEL_QUERIES, |host| self.order(host, request)))
    }
}
