//! Tests whether components accept their arguments, by running each with all of them and `--version`.
//!
//! A component parses all arguments before it prints its version. A removed or misspelled argument, or an image for another
//! architecture, therefore shows before anything is stopped.

use std::path::Path;
use std::time::{Duration, Instant};

use cluster::artifacts::static_pod::{Component, expand_variables};
use cluster::kube::{Deadline, Poll};
use cri::{CgroupDriver, Limits, Program, Runtime};
use host::{Host, Observe};
use serde_json::Value;

use crate::actions::error::ChangeError;
use crate::context::finding::{Finding, Severity};
use crate::observed::evidence::{said, telling};
use crate::observed::kubelet_settings::KubeletSettings;
use crate::preflight::upgrade_check::UpgradeCheck;
use crate::preflight::{IgnoredChecks, Report};
use crate::{Event, Reporter};

pub(crate) const POD: &str = "trial";
pub(crate) const LOGS: &str = "/run/kubewright-trial";
/// The timeout for one run of a component. Printing the version takes only a moment.
const RUN_TIMEOUT: Duration = Duration::from_secs(60);
/// How often the kubelet stops Pods that it does not know.
const HOUSEKEEPING_PERIOD: Duration = Duration::from_secs(2);
/// A run may need several attempts to fit between two such rounds.
const ATTEMPTS: usize = 5;
const LOG_TIMEOUT: Duration = Duration::from_secs(3);
const PROBES: [&str; 3] = ["startupProbe", "livenessProbe", "readinessProbe"];
/// The exit codes after SIGKILL and SIGTERM.
const KILLED: [i32; 2] = [128 + 9, 128 + 15];

/// The components whose arguments are tested.
#[derive(Clone, Debug)]
pub struct Trial {
    pub cri_socket: String,
    /// The cgroup driver to use if neither the runtime nor the kubelet's configuration names one.
    pub cgroup_driver: Option<CgroupDriver>,
    pub manifests: Vec<(&'static str, String)>,
    /// The help for a component that rejects its arguments.
    pub remedy: &'static str,
    /// The checks whose errors are only warnings.
    pub ignored: IgnoredChecks,
}

/// Tests all components. A rejected argument is an error, and nothing has been changed at that point.
pub(crate) async fn perform(
    host: &dyn Host,
    trial: &Trial,
    reporter: &dyn Reporter,
) -> Result<(), ChangeError> {
    let mut findings = Vec::new();
    // Old runtimes do not report what a trial Pod needs. That the test cannot run is no reason to stop.
    if let Err(e) = find_refusals(host, trial, &mut findings).await {
        findings.push(warning(format!("could not test whether the components start: {e}")));
    }
    let mut report = Report { findings, verification: None };
    report.ignore(&trial.ignored);
    report.warnings().for_each(|finding| reporter.event(&Event::Finding(finding.clone())));
    report.error().map_or(Ok(()), |error| Err(ChangeError::Preflight(error)))
}

/// Runs each component whose image is present. What it has added to `findings` holds also after an error.
async fn find_refusals(
    host: &dyn Host,
    trial: &Trial,
    findings: &mut Vec<Finding>,
) -> Result<(), cri::Error> {
    let runtime = Runtime::connect(&trial.cri_socket, Limits::default()).await?;
    for (component, manifest) in &trial.manifests {
        let Ok(pod) = yaml::parse(manifest).map(|document| document.root.to_json()) else { continue };
        findings.extend(check_probes(component, own_container(component, &pod).unwrap_or(&Value::Null)));
        let Some(mut program) = program(component, &pod) else { continue };
        program.command.push("--version".into());
        // Some registries give images only to the kubelet, so the image may not be pulled yet.
        if !runtime.has_image(&program.image).await? {
            let message = format!("did not test whether {component} starts: its image is not there yet");
            findings.push(warning(message));
            continue;
        }
        let driver = KubeletSettings::observe(host).cgroup_driver.or(trial.cgroup_driver);
        findings.extend(try_once(host, &runtime, &program, driver).await?.finding(component, trial.remedy));
    }
    clear(host);
    Ok(())
}

/// The result of a short-lived container.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TrialResult {
    /// The container succeeded.
    Done,
    /// The container failed, for this reason.
    Refused(String),
    /// The kubelet may have stopped the container in every attempt.
    Unclear,
}

impl TrialResult {
    /// The result of a container that has failed by itself.
    fn of_failure(exit_code: i32, log: &str) -> Self {
        Self::Refused(telling(&said(log)).unwrap_or_else(|| format!("it exited with {exit_code}")))
    }

    /// What the user must know about the trial of a component; `None` only if it was seen to start.
    fn finding(&self, component: &str, remedy: &str) -> Option<Finding> {
        match self {
            Self::Done => None,
            Self::Refused(reason) => Some(refusal(component, reason, remedy)),
            Self::Unclear => Some(warning(format!(
                "could not test whether {component} starts: none of {ATTEMPTS} attempts ran to its end"
            ))),
        }
    }
}

/// Runs a program to completion, and retries if the kubelet interferes.
pub async fn try_once(
    host: &dyn Host,
    runtime: &Runtime,
    program: &Program,
    driver: Option<CgroupDriver>,
) -> Result<TrialResult, cri::Error> {
    let (begin, mut failures, mut without_log) = (Instant::now(), Vec::new(), None);
    for _ in 0..ATTEMPTS {
        let workbench = match runtime.workbench(POD, Path::new(LOGS), driver).await {
            Ok(workbench) => workbench,
            Err(e) => return without_log.ok_or(e),
        };
        let ended = workbench.run(program, RUN_TIMEOUT).await;
        // A container cannot start in a Pod that the kubelet has stopped, which says nothing about the program.
        let is_disturbed = ended.is_err() && workbench.is_stopped().await.unwrap_or_default();
        // The kubelet may have removed the Pod already.
        let _ = workbench.remove().await;
        match ended {
            Ok(ended) if ended.exit_code == 0 => return Ok(TrialResult::Done),
            Ok(ended) if KILLED.contains(&ended.exit_code) => failures.clear(),
            Ok(ended) => match read_log(host, &ended.log).await {
                Some(log) => return Ok(TrialResult::of_failure(ended.exit_code, &log)),
                // A kubelet that notices the exit of a container that it does not know deletes its log.
                None => without_log = Some(TrialResult::of_failure(ended.exit_code, "")),
            },
            Err(_) if is_disturbed => {}
            Err(e) => failures.push(e.to_string()),
        }
    }
    let is_certain = !may_be_housekeeping(failures.len(), begin.elapsed());
    let failure = failures.pop().filter(|_| is_certain).map(TrialResult::Refused);
    Ok(without_log.or(failure).unwrap_or(TrialResult::Unclear))
}

/// Whether the kubelet can have caused so many failed starts in this time. A Pod that it is still stopping looks
/// undisturbed, and on a busy host every attempt meets one of its rounds.
fn may_be_housekeeping(failures: usize, time: Duration) -> bool {
    failures as u128 <= 1 + time.as_millis() / HOUSEKEEPING_PERIOD.as_millis()
}

/// Removes the logs of all trials.
pub fn clear(host: &dyn Host) {
    let _ = host.remove_tree(Path::new(LOGS), host::KeepTop::Remove);
}

/// Reads a program's log; `None` if it is gone or unreadable. Waits a moment while it is empty, because the runtime may
/// still be writing it.
async fn read_log(host: &dyn Observe, log: &Path) -> Option<String> {
    let deadline = Deadline::after(LOG_TIMEOUT);
    let mut poll = Poll::local();
    loop {
        let content = host.read(log).ok()??;
        if !content.is_empty() || !poll.pause(deadline).await {
            return Some(host::text::lossy(&content));
        }
    }
}

/// The container that runs the component with this name. There is none if a wrapper starts it.
fn own_container<'a>(name: &str, pod: &'a Value) -> Option<&'a Value> {
    let component = Component::ALL.into_iter().find(|component| component.name() == name)?;
    pod.pointer(&component.container_in(pod)?)
}

/// The component's words as they are spelled, with variables expanded.
pub(crate) fn program(component: &str, pod: &Value) -> Option<Program> {
    let own = own_container(component, pod);
    let container = own.or_else(|| pod.pointer("/spec/containers/0"))?;
    // The `args` of a wrapper may be a script, which would start the component for good.
    let arguments = own.and_then(|it| it["args"].as_array()).into_iter().flatten();
    let words = container.get("command")?.as_array()?.iter().chain(arguments).filter_map(Value::as_str);
    let command = words.map(|word| expand_variables(pod, container, word));
    Some(Program {
        name: component.to_owned(),
        image: container.get("image")?.as_str()?.to_owned(),
        command: command.collect(),
        sees: Vec::new(),
        changes: Vec::new(),
    })
}

/// The probes get their host from an argument such as `bind-address`, but the kubelet expands no variable there.
fn check_probes(component: &str, container: &Value) -> Option<Finding> {
    let mut hosts = PROBES.iter().filter_map(|probe| container[probe]["httpGet"]["host"].as_str());
    let host = hosts.find(|host| host.contains("$("))?;
    let reason =
        format!("its probes would ask the host {host}, because the kubelet expands no variable in a probe");
    Some(refusal(component, &reason, "write the address itself in the argument"))
}

fn refusal(component: &str, reason: &str, remedy: &str) -> Finding {
    let message = format!("{component} does not start with its arguments: {reason}");
    Finding { remedy: Some(remedy.into()), ..UpgradeCheck::ComponentArguments.kind().finding(message) }
}

fn warning(message: String) -> Finding {
    Finding { severity: Severity::Warning, ..UpgradeCheck::ComponentArguments.kind().finding(message) }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::testbed::fake_host::FakeHost;

    #[tokio::test]
    async fn a_deleted_log_is_not_taken_for_an_empty_one() {
        let mut host = FakeHost::ready();
        host.file("/kept.log", "2026-12-17T10:00:00Z stderr F Error: unknown flag: --gone\n");
        assert_eq!(read_log(&host, Path::new("/deleted.log")).await, None);
        let log = read_log(&host, Path::new("/kept.log")).await.unwrap();
        assert_eq!(
            TrialResult::of_failure(1, &log),
            TrialResult::Refused("Error: unknown flag: --gone".into())
        );
        assert_eq!(TrialResult::of_failure(1, ""), TrialResult::Refused("it exited with 1".into()));
    }

    #[test]
    fn only_a_trial_that_succeeded_has_no_finding() {
        let severity = |result: TrialResult| result.finding("etcd", "remove it").map(|it| it.severity);
        assert_eq!(severity(TrialResult::Done), None);
        assert_eq!(severity(TrialResult::Unclear), Some(Severity::Warning));
        assert_eq!(severity(TrialResult::Refused("unknown flag".into())), Some(Severity::Error));
    }

    #[test]
    fn a_component_is_asked_for_its_version_with_all_its_arguments() {
        let manifest = "spec: {containers: [{image: 'sidecar:1', command: [sleep]},
            {image: 'a:1', command: [kube-scheduler, --x=$(X)], args: [-z_z], env: [{name: A, value: a}, {name: X, value: $(A)b}]}]}";
        let program = program("kube-scheduler", &yaml::parse(manifest).unwrap().root.to_json()).unwrap();
        assert_eq!(program.command, ["kube-scheduler", "--x=ab", "-z_z"]);
        assert_eq!(program.image, "a:1");
    }

    #[test]
    fn a_variable_in_a_probe_is_refused() {
        let found = |host| check_probes("etcd", &json!({ "livenessProbe": { "httpGet": { "host": host } } }));
        assert_eq!(found("$(OWN)").map(|it| it.severity), Some(Severity::Error));
        assert!(found("127.0.0.1").is_none());
    }

    #[test]
    fn failed_starts_count_only_if_they_outnumber_the_rounds_of_the_kubelet() {
        let excused = |failures, seconds| may_be_housekeeping(failures, Duration::from_secs(seconds));
        assert!(excused(1, 0) && excused(3, 4) && excused(ATTEMPTS, 8));
        assert!(!excused(3, 3) && !excused(ATTEMPTS, 7));
    }
}
