//! New nodes: the batches in which workers join, and what the gate expects of a node that has no past.

use std::num::NonZeroUsize;
use std::thread;
use std::time::{Duration, Instant};

use cluster::api::schema::GoDuration;
use host::parallel::in_parallel;
use lifecycle::function_check::{Function, FunctionOutcome, FunctionReport, STEADY_TIMEOUT};
use lifecycle::settings::requests::ListNodes;

use super::{HostEvent, PARALLEL_STEPS, Run, lock};
use crate::FleetError;
use crate::connection::{Connection, Site, interrupt};
use crate::file::HostSpec;
use crate::plan::{Action, Step};

const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// How many machines become nodes together, and the time between two batches.
#[derive(Clone, Copy, Debug)]
pub struct Batches {
    /// The number of machines in a batch.
    pub size: NonZeroUsize,
    /// The pause after the nodes of a batch have passed the gate.
    pub pause: Duration,
}

impl<'a> Run<'a> {
    /// Joins the control-plane nodes one after the other, and meanwhile the worker nodes among these steps.
    pub(super) fn join_side_by_side(&self, steps: &[&'a Step]) {
        let (control_planes, workers) = self.by_role(steps);
        let groups = [(Action::JoinControlPlane, control_planes), (Action::Join, workers)];
        in_parallel(&groups, groups.len(), |(action, steps)| self.at_pace(*action, steps));
    }

    /// Joins the worker nodes. With batches: some of them, until all of these work, then the next after a pause.
    pub(super) fn join_workers(&self, steps: &[&'a Step]) {
        let Some(Batches { size, pause }) = self.order.batches else {
            return self.all(steps, PARALLEL_STEPS);
        };
        let plan = self.order.plan;
        let needs_later_step = plan.initialization.is_some()
            || plan.steps.iter().any(|step| step.action == Action::ApplyNetwork);
        for (number, batch) in steps.chunks(size.get()).enumerate() {
            let Some(first) = batch.first().filter(|_| !self.is_cut_short()) else { return };
            if number > 0 {
                let text = format!("the next batch starts in {}", GoDuration::from(pause));
                (self.order.on_event)(&first.host, HostEvent::Batch(&text));
                let begin = Instant::now();
                while begin.elapsed() < pause && interrupt::check().is_ok() {
                    thread::sleep(POLL_INTERVAL.min(pause));
                }
            }
            self.all(batch, PARALLEL_STEPS);
            if !needs_later_step && lock(&self.gate).verdicts.contains_key(&first.host) {
                self.require_awaited();
            }
        }
    }

    /// Gives a node that has just joined the verdict that it has to equal: that on its peer. It gets none if the cluster may be
    /// meant to stay without a Pod network for now.
    pub(super) fn expect_new_node(&self, host: &HostSpec) -> Result<(), FleetError> {
        let of_peer = self
            .peer_of(host.role)
            .and_then(|peer| lock(&self.gate).verdicts.get(peer).map(expected_of_peers));
        let is_ready = |peer: &FunctionReport| peer.new_obstacle(&FunctionReport::default()).is_none();
        let gets_network = (self.fleet.file.network.is_some() && self.gets_initialized(host))
            || self.order.plan.initialization.as_ref().is_some_and(|it| it.concerns(&host.name));
        match of_peer
            .filter(is_ready)
            .or_else(|| gets_network.then(|| self.least_verdict()))
            .zip(self.member())
        {
            Some((verdict, member)) => self.expect(member, &host.name, verdict),
            None => Ok(()),
        }
    }

    /// Waits for what new nodes need before they can work. Those of a cluster without a Pod network are not checked.
    pub(super) fn wait_for_pod_network(&self, member: &Connection) -> Result<(), FleetError> {
        let plan = self.order.plan;
        let was_initialized = std::mem::replace(&mut lock(&self.gate).is_initialized, true);
        if let Some(initialization) = plan.initialization.as_ref().filter(|_| !was_initialized) {
            let waiting = |site: Site<'_>| self.fleet.wait_until_initialized(site, initialization);
            self.on_site(&Step::new(&member.name, Action::ApplyManifests), waiting)?;
            // The nodes may have joined in an earlier run, which has ended before they were initialized.
            for node in initialization.nodes.iter().filter(|node| !plan.creates_node(node)) {
                lock(&self.gate).awaited.entry(node.clone()).or_insert_with(|| Step::new(node, Action::Join));
            }
        }
        let unexpected: Vec<String> = {
            let state = lock(&self.gate);
            state.awaited.keys().filter(|node| !state.verdicts.contains_key(*node)).cloned().collect()
        };
        let can_work =
            |node: &String| self.hosts.get(node.as_str()).is_some_and(|host| self.gets_initialized(host));
        if unexpected.is_empty() || (unexpected.iter().any(can_work) && self.has_ready_node(member)?) {
            return unexpected.iter().try_for_each(|node| self.expect(member, node, self.least_verdict()));
        }
        lock(&self.gate).awaited.retain(|node, _| !unexpected.contains(node));
        let text = "the smoke test of the new nodes was skipped, because the cluster has no Pod network or cloud controller manager yet";
        (self.order.on_event)(&member.name, HostEvent::Batch(text));
        Ok(())
    }

    /// A kubelet needs some seconds to notice a Pod network that an entry of `manifests` has just installed.
    fn has_ready_node(&self, member: &Connection) -> Result<bool, FleetError> {
        let timeout = if self.fleet.file.manifests.is_some() { STEADY_TIMEOUT } else { Duration::ZERO };
        let begin = Instant::now();
        while !member.query(&ListNodes)?.iter().any(|node| node.is_ready) {
            if begin.elapsed() >= timeout {
                return Ok(self.fleet.file.network.is_some());
            }
            thread::sleep(POLL_INTERVAL);
        }
        Ok(true)
    }

    fn gets_initialized(&self, host: &HostSpec) -> bool {
        !host.has_external_provider() || self.order.plan.has_cloud_controller
    }

    fn expect(&self, member: &Connection, node: &str, verdict: FunctionReport) -> Result<(), FleetError> {
        lock(&self.gate).verdicts.insert(node.into(), verdict);
        self.mark_unchecked(member, node)
    }

    /// What must be seen to work on a node that has no peer. Whatever else fails is an error too, unless the file has turned it off.
    fn least_verdict(&self) -> FunctionReport {
        let lacks_dns = self.fleet.file.kubeadm.iter().any(|document| document["dns"]["disabled"] == true);
        let turned_off = [Function::Dns, Function::PodDns].into_iter().filter(|_| lacks_dns);
        let working =
            [Function::Service, Function::PodStart].map(|function| (function, FunctionOutcome::Works));
        turned_off.map(|function| (function, FunctionOutcome::Fails(String::new()))).chain(working).collect()
    }
}

/// What fails on one node may fail on its peers too. What only depends on its own host says nothing of them.
fn expected_of_peers(verdict: &FunctionReport) -> FunctionReport {
    let excuses = verdict.iter().filter(|(_, outcome)| **outcome != FunctionOutcome::Works);
    verdict.working().or(&excuses.map(|(function, outcome)| (function.clone(), outcome.clone())).collect())
}
