//! Checks that nodes work, before and after a run changes them. A control-plane node creates the Pod, and the node itself probes.

use std::collections::{BTreeMap, BTreeSet};
use std::thread;
use std::time::Duration;

use host::Diagnostic;
use host::diagnostic::Fault;
use host::parallel::in_parallel;
use lifecycle::function_check::requests::{
    ChooseTrialPod, DeleteTrialPod, ListUncheckedNodes, MarkUnchecked, ObserveFunctionTargets, ProbeFunction,
};
use lifecycle::function_check::{
    ATTEMPT_INTERVAL, Function, FunctionCheck, FunctionDepth, FunctionFindings, FunctionOutcome,
    FunctionReport, RECOVERY_TIMEOUT, STEADY_TIMEOUT, TrialPod, UNCHECKED_ANNOTATION,
};
use serde_json::{Value, json};

use crate::FleetError;
use crate::connection::hosts::Fleet;
use crate::connection::{Connection, Site};
use crate::file::State;
use crate::run::{HostEvent, PARALLEL_STEPS};

/// The timeout for a node that was just uncordoned.
const UNCORDONED_TIMEOUT: Duration = Duration::from_mins(1);
const CHECKING: &str = "checking that Pods, Services and DNS work";
const DIAGNOSIS: &str = "kubewright doctor --with-pod (on a worker: kubewright doctor --with-pod --kubeconfig COPY-OF-ADMIN.CONF)";

/// What worked on each node before a run. The default knows nothing.
#[derive(Clone, Debug, Default)]
pub struct FormerFunction {
    reports: BTreeMap<String, FunctionReport>,
    /// The nodes that an earlier run has changed, and that have not passed a check since.
    unchecked: BTreeSet<String>,
}

/// How a check of all nodes has ended that has found no error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClusterFunction {
    /// Everything was tried, and works.
    Works,
    /// Warnings have said what could not be tried, or did not work before either.
    Doubtful,
}

impl FormerFunction {
    /// For nodes without a past. They must be seen to reach Services, so a check that could not be made is no success.
    pub(crate) fn of_new_nodes(nodes: &BTreeSet<String>) -> Self {
        let expected = FunctionReport::from_iter([(Function::Service, FunctionOutcome::Works)]);
        Self {
            reports: nodes.iter().map(|node| (node.clone(), expected.clone())).collect(),
            ..Self::default()
        }
    }

    /// Forgets the failures, for an operation that may have caused them before it began.
    pub(crate) fn without_failures(mut self) -> Self {
        self.reports.values_mut().for_each(|report| *report = report.working());
        self
    }

    /// The nodes that an earlier run has changed, and that have not passed a check since.
    pub(crate) fn unchecked(&self) -> &BTreeSet<String> {
        &self.unchecked
    }

    fn of(&self, node: &str) -> FunctionReport {
        self.reports.get(node).cloned().unwrap_or_default()
    }

    /// Checks a node after a change, and reports the warnings.
    fn check(
        &self,
        member: &Connection,
        node: &Connection,
        timeout: Duration,
        on_event: &dyn Fn(&Value),
    ) -> (FunctionReport, FunctionFindings) {
        let before = self.of(&node.name);
        let report = run_check(FunctionCheck::after_change(timeout, &before), member, node, on_event);
        let findings = report.findings(&before);
        findings
            .warnings
            .iter()
            .for_each(|warning| on_event(&json!({ "event": "warning", "message": warning })));
        (report, findings)
    }

    /// Lets the cluster remember what works on a node that is about to be changed.
    pub(crate) fn announce_change(&self, member: &Connection, node: &str) -> Result<(), FleetError> {
        self.mark(member, node, Some(self.of(node)))
    }

    /// Lets the cluster forget that a node was changed, because it has passed its check.
    pub(crate) fn record_pass(&self, member: &Connection, node: &str) -> Result<(), FleetError> {
        self.mark(member, node, None)
    }

    /// A node on which nothing was seen to work has nothing to lose. That covers a member whose program is older than the check.
    fn mark(
        &self,
        member: &Connection,
        node: &str,
        before: Option<FunctionReport>,
    ) -> Result<(), FleetError> {
        if self.of(node).working() == FunctionReport::default() {
            return Ok(());
        }
        member.query(&MarkUnchecked { node: node.into(), before })
    }

    /// Fails if a node does not work after its change. `way_back` says how to undo that change.
    pub(crate) fn require_node(
        &self,
        site: Site<'_>,
        member: &Connection,
        way_back: &str,
        since_control_plane_change: Option<Duration>,
    ) -> Result<(), FleetError> {
        site.begin(CHECKING);
        let timeout = timeout_of_node(since_control_plane_change);
        let (name, (_, findings)) =
            (&site.host.name, self.check(member, site.connection, timeout, site.event));
        if findings.errors.is_empty() {
            return self.record_pass(member, name);
        }
        let help = format!(
            "no further node was changed. Find the cause on {name}: {DIAGNOSIS}\n\
             once {name} works, run this command again; {way_back}\n\
             to continue although it does not work: kubectl annotate node {name} {UNCHECKED_ANNOTATION}-"
        );
        Err(FleetError::NotWorking { faults: faults_of(name, findings.errors), help })
    }
}

impl Fleet<'_> {
    /// The connected hosts that the file wants as nodes.
    pub fn present_nodes(&self) -> Vec<&str> {
        let present = self.file.hosts.iter().filter(|host| host.state == State::Present);
        present.map(|host| host.name.as_str()).filter(|name| self.connections.contains_key(*name)).collect()
    }

    /// Observes what works on these nodes. `member` is a control-plane node.
    pub fn observe_function(
        &self,
        member: &str,
        nodes: &[&str],
        on_event: &(dyn Fn(&str, HostEvent<'_>) + Sync),
    ) -> FormerFunction {
        let (Some(member), nodes @ [_, ..]) = (self.connections.get(member), &self.connected(nodes)[..])
        else {
            return FormerFunction::default();
        };
        on_event(&member.name, HostEvent::Batch("checking what works before the change"));
        let observe = |node: &&Connection| {
            (node.name.clone(), run_check(FunctionCheck::as_it_is(STEADY_TIMEOUT), member, node, &|_| {}))
        };
        let reports = in_parallel(nodes, PARALLEL_STEPS, observe).into_iter().collect();
        FormerFunction { reports, ..FormerFunction::default() }
    }

    /// Fails if any node does not work at the end of an operation that breaks things midway.
    pub fn require_function(
        &self,
        member: &str,
        before: &FormerFunction,
        on_event: &(dyn Fn(&str, HostEvent<'_>) + Sync),
    ) -> Result<ClusterFunction, FleetError> {
        self.require_function_of(member, (&self.present_nodes(), "all nodes"), before, on_event)
    }

    /// Like [`Self::require_function`], for these nodes, which the text describes.
    pub(crate) fn require_function_of(
        &self,
        member: &str,
        (names, description): (&[&str], &str),
        before: &FormerFunction,
        on_event: &(dyn Fn(&str, HostEvent<'_>) + Sync),
    ) -> Result<ClusterFunction, FleetError> {
        let unconnected = || FleetError::unfit(member, "it is not connected", None);
        let member = self.connections.get(member).ok_or_else(unconnected)?;
        on_event(&member.name, HostEvent::Batch(&format!("{CHECKING} on {description}")));
        let check = |node: &&Connection| {
            let on_event = |event: &Value| on_event(&node.name, HostEvent::Event(event));
            before.check(member, node, RECOVERY_TIMEOUT, &on_event)
        };
        let nodes = self.connected(names);
        let checked = in_parallel(&nodes, PARALLEL_STEPS, check);
        // Only in a cluster without a Pod network is it normal that a node is not Ready.
        let has_network = checked.iter().any(|(report, _)| report.has_started_pod());
        let is_doubtful = checked.iter().any(|(_, findings)| !findings.warnings.is_empty());
        let mut faults = Vec::new();
        for (node, (report, FunctionFindings { mut errors, .. })) in nodes.iter().zip(checked) {
            if errors.is_empty() && has_network {
                errors.extend(report.new_obstacle(&before.of(&node.name)));
            }
            faults.extend(faults_of(&node.name, errors));
        }
        if faults.is_empty() {
            return Ok(if is_doubtful { ClusterFunction::Doubtful } else { ClusterFunction::Works });
        }
        let help = format!(
            "the operation is done, and nothing was undone; the fault may be older. Find its cause on these nodes: {DIAGNOSIS}"
        );
        Err(FleetError::NotWorking { faults, help })
    }

    /// Adds what worked on the nodes that an earlier run has left unchecked.
    pub(crate) fn add_unchecked(
        &self,
        before: &mut FormerFunction,
        member: &str,
        on_event: &(dyn Fn(&str, HostEvent<'_>) + Sync),
    ) {
        let Some(connection) = self.connections.get(member) else { return };
        let earlier = connection.query(&ListUncheckedNodes).unwrap_or_else(|error| {
            let reason = Diagnostic::of(&error).one_line();
            let message = format!("it is not known whether an earlier run has left a node broken: {reason}");
            on_event(member, HostEvent::Event(&json!({ "event": "warning", "message": message })));
            BTreeMap::new()
        });
        for (node, worked) in earlier {
            let merged = worked.or(&before.of(&node));
            before.reports.insert(node.clone(), merged);
            before.unchecked.insert(node);
        }
    }

    /// Fails if a node that an earlier run has left unchecked does not work. One that the file does not want is left out.
    pub(crate) fn require_unchecked(
        &self,
        before: &FormerFunction,
        member: &str,
        node: &str,
        on_event: &(dyn Fn(&str, HostEvent<'_>) + Sync),
    ) -> Result<(), FleetError> {
        let host = self.file.hosts.iter().find(|host| host.name == node && host.state == State::Present);
        let (Some(host), Some(connection), Some(member)) =
            (host, self.connections.get(node), self.connections.get(member))
        else {
            return Ok(());
        };
        on_event(node, HostEvent::Batch("checking whether it works since its last change"));
        let site = Site { connection, host, event: &|event| on_event(node, HostEvent::Event(event)) };
        before.require_node(
            site,
            member,
            "if it cannot be repaired, undo its last change, or replace it",
            None,
        )
    }

    fn connected(&self, names: &[&str]) -> Vec<&Connection> {
        names.iter().filter_map(|name| self.connections.get(*name)).collect()
    }
}

/// After an API server has restarted, kube-proxy and the kubelets take their time to watch it again, whatever the node's own state is.
fn timeout_of_node(since_control_plane_change: Option<Duration>) -> Duration {
    let recovery = since_control_plane_change.map(|elapsed| RECOVERY_TIMEOUT.saturating_sub(elapsed));
    recovery.unwrap_or_default().max(UNCORDONED_TIMEOUT)
}

fn faults_of(node: &str, errors: Vec<String>) -> Vec<Fault> {
    let fault = |error| Fault { place: None, message: format!("{node}: {error}"), suggestion: None };
    errors.into_iter().map(fault).collect()
}

/// A host that does not respond leaves the outcome unknown, and so does one whose program is older than the check.
fn run_check(
    mut check: FunctionCheck<'_>,
    member: &Connection,
    node: &Connection,
    on_event: &dyn Fn(&Value),
) -> FunctionReport {
    let unknown = |error| FunctionReport::unknown(FunctionDepth::WithPod, &Diagnostic::of(&error).one_line());
    let mut chosen: Option<TrialPod> = None;
    let report = loop {
        let pod =
            match chosen.take().filter(TrialPod::has_image).map_or_else(|| node.query(&ChooseTrialPod), Ok) {
                Ok(pod) => chosen.insert(pod).clone(),
                Err(error) => break unknown(error),
            };
        let targets = member.query(&ObserveFunctionTargets { node: node.name.clone(), pod });
        let report = targets.and_then(|targets| node.query(&ProbeFunction(targets))).unwrap_or_else(unknown);
        let Some(cause) = check.awaited(&report).filter(|_| member.is_open() && node.is_open()) else {
            break report;
        };
        on_event(
            &json!({ "event": "waiting", "for": "the node to work", "cause": cause, "secondsLeft": check.time_left().as_secs() }),
        );
        thread::sleep(ATTEMPT_INTERVAL);
    };
    if let Some(pod) = chosen {
        // If this fails, the cluster deletes the Pod after its deadline.
        let _ = member.query(&DeleteTrialPod(pod));
    }
    report
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_gets_longer_while_the_cluster_recovers_from_a_restart_of_an_api_server() {
        let seconds = |elapsed: Option<u64>| timeout_of_node(elapsed.map(Duration::from_secs)).as_secs();
        assert_eq!([None, Some(0), Some(50), Some(270), Some(900)].map(seconds), [60, 300, 250, 60, 60]);
    }
}
