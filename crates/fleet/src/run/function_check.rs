//! Takes the verdict on a node with a Pod. A control-plane node creates the Pod, and the node itself sends the probes.

use std::collections::BTreeMap;
use std::thread;
use std::time::{Duration, Instant};

use host::Diagnostic;
use host::diagnostic::Fault;
use host::parallel::in_parallel;
use lifecycle::function_check::requests::{
    ChooseTrialPod, DeleteTrialPod, ObserveFunctionTargets, ProbeFunction, ProbeImagePulls,
};
use lifecycle::function_check::{
    ATTEMPT_INTERVAL, FunctionCheck, FunctionDepth, FunctionFindings, FunctionOutcome, FunctionReport,
    RECOVERY_TIMEOUT, STEADY_TIMEOUT, TrialPod,
};
use serde_json::{Value, json};

use super::HostEvent;
use crate::FleetError;
use crate::connection::hosts::Fleet;
use crate::connection::{Connection, interrupt};
use crate::file::State;

pub(super) const CHECKING: &str = "smoke test of Pods, Services and DNS";
pub(super) const DIAGNOSIS: &str = "kubewright doctor --with-pod (on a worker: kubewright doctor --with-pod --kubeconfig COPY-OF-ADMIN.CONF)";
/// The number of nodes that are checked at once. By default, the controller manager handles about four Jobs a second, and the last
/// Pod has to start well within [`STEADY_TIMEOUT`].
const PARALLEL_CHECKS: usize = 32;
/// If one attempt takes longer, this machine has probably slept.
const LONGEST_ATTEMPT: Duration = Duration::from_secs(20);

/// The verdict on each node before a change. The default knows nothing.
#[derive(Clone, Debug, Default)]
pub struct FormerFunction(pub(super) BTreeMap<String, FunctionReport>);

impl FormerFunction {
    /// Forgets the failures, for an operation that may have caused them before it began.
    pub(crate) fn without_failures(mut self) -> Self {
        self.0.values_mut().for_each(|report| *report = report.working());
        self
    }
}

/// How a check of all nodes has ended that has found no error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClusterFunction {
    /// Everything was tried, and works.
    Works,
    /// Warnings have said what could not be tried, or did not work before either.
    Doubtful,
}

/// The check of one node.
#[derive(Clone, Copy)]
pub(super) struct NodeCheck<'a> {
    pub(super) member: &'a Connection,
    pub(super) node: &'a Connection,
    pub(super) timeout: Duration,
    /// Whether the change may have added network policies, so that a denied probe is what the user has asked for.
    pub(super) accepts_policies: bool,
    /// Whether the node fails if the Pod is not admitted, or lacks its image.
    pub(super) needs_pod: bool,
    /// Whether the node also asks the registries of its images.
    pub(super) probes_pulls: bool,
}

impl<'a> NodeCheck<'a> {
    pub(super) fn new(member: &'a Connection, node: &'a Connection, timeout: Duration) -> Self {
        Self { member, node, timeout, accepts_policies: false, needs_pod: false, probes_pulls: false }
    }

    /// Waits until the node is no worse than `before`, and reports the warnings.
    pub(super) fn compare(
        self,
        before: &FunctionReport,
        on_event: &dyn Fn(&Value),
    ) -> Result<(FunctionReport, FunctionFindings), FleetError> {
        let report = self.run(|| FunctionCheck::after_change(self.timeout, before), on_event)?;
        let findings = report.findings(before);
        for warning in &findings.warnings {
            on_event(&json!({ "event": "warning", "message": warning }));
        }
        Ok((report, findings))
    }

    fn run<'r>(
        self,
        begin: impl Fn() -> FunctionCheck<'r>,
        on_event: &dyn Fn(&Value),
    ) -> Result<FunctionReport, FleetError> {
        let (mut check, mut pod, mut has_slept) = (begin(), None, false);
        let mut repeat = || loop {
            interrupt::check()?;
            let start = Instant::now();
            let report = match self.attempt(&mut pod) {
                Ok(report) => report,
                Err(error) if error.says_nothing_of_nodes() => return Err(error),
                Err(error) => {
                    FunctionReport::unknown(FunctionDepth::WithPod, &Diagnostic::of(&error).one_line())
                }
            };
            // The cluster has deleted the Pod meanwhile, so the node gets its time once more.
            if start.elapsed() > LONGEST_ATTEMPT && !has_slept {
                (check, has_slept) = (begin(), true);
            }
            let Some(cause) = check.awaited(&report).filter(|_| pod.is_some()) else { return Ok(report) };
            let left = check.time_left().as_secs();
            on_event(
                &json!({ "event": "waiting", "for": "the smoke test to pass", "cause": cause, "secondsLeft": left }),
            );
            thread::sleep(ATTEMPT_INTERVAL);
        };
        let report = repeat();
        if let Some(pod) = pod {
            // If this fails, the cluster deletes the Pod after its deadline.
            let _ = self.member.query(&DeleteTrialPod(pod));
        }
        report
    }

    fn attempt(self, chosen: &mut Option<TrialPod>) -> Result<FunctionReport, FleetError> {
        let pod = match chosen.take().filter(TrialPod::has_image) {
            Some(pod) => pod,
            None => self.node.query(&ChooseTrialPod)?,
        };
        let request =
            ObserveFunctionTargets { node: self.node.name.clone(), pod: chosen.insert(pod).clone() };
        let mut report = self.node.query(&ProbeFunction(self.member.query(&request)?))?;
        if self.needs_pod {
            report = report.with_rejected_pod_as_failure();
        }
        if self.probes_pulls {
            report = report.or(&self.node.query(&ProbeImagePulls)?);
        }
        let counts = |outcome: &FunctionOutcome| {
            !self.accepts_policies || !matches!(outcome, FunctionOutcome::MayBeDenied(_))
        };
        Ok(report
            .iter()
            .filter(|(_, outcome)| counts(outcome))
            .map(|(function, outcome)| (function.clone(), outcome.clone()))
            .collect())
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
    ) -> Result<FormerFunction, FleetError> {
        let (Some(member), nodes @ [_, ..]) = (self.connections.get(member), &self.connected(nodes)[..])
        else {
            return Ok(FormerFunction::default());
        };
        on_event(&member.name, HostEvent::Batch("smoke test before the change"));
        let observe = |node: &&Connection| {
            let report = NodeCheck::new(member, node, STEADY_TIMEOUT)
                .run(|| FunctionCheck::as_it_is(STEADY_TIMEOUT), &|_| {})?;
            Ok((node.name.clone(), report))
        };
        in_parallel(nodes, PARALLEL_CHECKS, observe).into_iter().collect::<Result<_, _>>().map(FormerFunction)
    }

    /// Fails if any node does not work at the end of an operation that breaks things midway.
    pub fn require_function(
        &self,
        member: &str,
        before: &FormerFunction,
        on_event: &(dyn Fn(&str, HostEvent<'_>) + Sync),
    ) -> Result<ClusterFunction, FleetError> {
        let unconnected = || FleetError::unfit(member, "it is not connected", None);
        let member = self.connections.get(member).ok_or_else(unconnected)?;
        let former = |node: &Connection| before.0.get(&node.name).cloned().unwrap_or_default();
        let check = |node: &&Connection| {
            on_event(&node.name, HostEvent::Activity(CHECKING));
            let checked = NodeCheck::new(member, node, RECOVERY_TIMEOUT)
                .compare(&former(node), &|event| on_event(&node.name, HostEvent::Event(event)));
            let has_passed = checked.as_ref().is_ok_and(|(_, it)| *it == FunctionFindings::default());
            on_event(&node.name, HostEvent::Batch(if has_passed { "passed" } else { "not passed" }));
            checked
        };
        let nodes = self.connected(&self.present_nodes());
        let checked =
            in_parallel(&nodes, PARALLEL_CHECKS, check).into_iter().collect::<Result<Vec<_>, _>>()?;
        // Only in a cluster without a Pod network is it normal that a node is not Ready.
        let has_network = checked.iter().any(|(report, _)| report.has_started_pod());
        let is_doubtful = checked.iter().any(|(_, findings)| !findings.warnings.is_empty());
        let mut faults = Vec::new();
        for (node, (report, FunctionFindings { mut errors, .. })) in nodes.iter().zip(checked) {
            if errors.is_empty() && has_network {
                errors.extend(report.new_obstacle(&former(node)));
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

    fn connected(&self, names: &[&str]) -> Vec<&Connection> {
        names.iter().filter_map(|name| self.connections.get(*name)).collect()
    }
}

pub(super) fn faults_of(node: &str, errors: Vec<String>) -> Vec<Fault> {
    let fault = |error| Fault { place: None, message: format!("{node}: {error}"), suggestion: None };
    errors.into_iter().map(fault).collect()
}
