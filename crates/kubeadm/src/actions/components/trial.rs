//! Tests whether components accept their arguments, by running each with all of them and `--version`.
//!
//! A component parses all arguments before it prints its version. A removed or misspelled argument, or an image for another
//! architecture, therefore shows before anything is stopped.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use cluster::kube::{Deadline, Poll};
use cri::{CgroupDriver, Limits, Program, Runtime};
use host::Host;
use serde_json::Value;

use crate::actions::error::ChangeError;
use crate::context::finding::{Finding, Severity};
use crate::observed::evidence::{said, telling};
use crate::observed::kubelet_settings::KubeletSettings;
use crate::preflight::upgrade_check::UpgradeCheck;
use crate::preflight::{IgnoredChecks, Report};
use crate::{Event, Reporter};

const POD: &str = "trial";
const LOGS: &str = "/run/kubewright-trial";
/// The timeout for one run of a component. Printing the version takes only a moment.
const RUN_TIMEOUT: Duration = Duration::from_secs(60);
/// How often the kubelet stops Pods that it does not know.
const HOUSEKEEPING_PERIOD: Duration = Duration::from_secs(2);
/// A run may need several attempts to fit between two such rounds.
const ATTEMPTS: usize = 5;
const LOG_TIMEOUT: Duration = Duration::from_secs(3);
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
    let runtime = Runtime::connect(&trial.cri_socket, Limits::default()).await;
    let findings = match runtime {
        Ok(runtime) => find_refusals(host, &runtime, trial).await,
        Err(e) => Err(e),
    };
    // Old runtimes do not report what a trial Pod needs. That the test cannot run is no reason to stop.
    let findings = findings
        .unwrap_or_else(|e| vec![warning(format!("could not test whether the components start: {e}"))]);
    let mut report = Report { findings, verification: None };
    report.ignore(&trial.ignored);
    report.warnings().for_each(|finding| reporter.event(&Event::Finding(finding.clone())));
    report.error().map_or(Ok(()), |error| Err(ChangeError::Preflight(error)))
}

/// Runs each component whose image is present.
async fn find_refusals(
    host: &dyn Host,
    runtime: &Runtime,
    trial: &Trial,
) -> Result<Vec<Finding>, cri::Error> {
    let mut findings = Vec::new();
    for (component, manifest) in &trial.manifests {
        let Some(program) = program(component, manifest) else { continue };
        // Some registries give images only to the kubelet, so the image may not be pulled yet.
        if !runtime.has_image(&program.image).await? {
            let message = format!("did not test whether {component} starts: its image is not there yet");
            findings.push(warning(message));
            continue;
        }
        let driver = KubeletSettings::observe(host).cgroup_driver.or(trial.cgroup_driver);
        let refusal = refusal(host, runtime, &program, driver).await?;
        findings.extend(refusal.map(|reason| finding(component, &reason, trial.remedy)));
    }
    clear(host);
    Ok(findings)
}

/// Why a component does not start; `None` if it starts, or the result is unclear.
async fn refusal(
    host: &dyn Host,
    runtime: &Runtime,
    program: &Program,
    driver: Option<CgroupDriver>,
) -> Result<Option<String>, cri::Error> {
    Ok(match try_once(host, runtime, program, driver).await? {
        TrialResult::Refused(reason) => Some(reason),
        TrialResult::Done(_) | TrialResult::Unclear => None,
    })
}

/// The result of a short-lived container.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TrialResult {
    /// The container succeeded, and wrote this log file.
    Done(PathBuf),
    /// The container failed, for this reason.
    Refused(String),
    /// The kubelet may have stopped the container in every attempt.
    Unclear,
}

/// Runs a program to completion, and retries if the kubelet interferes.
pub async fn try_once(
    host: &dyn Host,
    runtime: &Runtime,
    program: &Program,
    driver: Option<CgroupDriver>,
) -> Result<TrialResult, cri::Error> {
    let (begin, mut failures) = (Instant::now(), Vec::new());
    for _ in 0..ATTEMPTS {
        let workbench = runtime.workbench(POD, Path::new(LOGS), driver).await?;
        let ended = workbench.run(program, RUN_TIMEOUT).await;
        // A container cannot start in a Pod that the kubelet has stopped, which says nothing about the program.
        let is_disturbed = ended.is_err() && workbench.is_stopped().await.unwrap_or_default();
        // The kubelet may have removed the Pod already.
        let _ = workbench.remove().await;
        match ended {
            Ok(ended) if KILLED.contains(&ended.exit_code) => failures.clear(),
            Ok(ended) if ended.exit_code == 0 => return Ok(TrialResult::Done(ended.log)),
            Ok(ended) => {
                let said = last_words(host, &ended.log).await;
                return Ok(TrialResult::Refused(
                    said.unwrap_or_else(|| format!("it exited with {}", ended.exit_code)),
                ));
            }
            Err(_) if is_disturbed => {}
            Err(e) => failures.push(e.to_string()),
        }
    }
    let is_certain = !may_be_housekeeping(failures.len(), begin.elapsed());
    Ok(failures.pop().filter(|_| is_certain).map_or(TrialResult::Unclear, TrialResult::Refused))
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

/// The last meaningful lines of a program's log.
async fn last_words(host: &dyn Host, log: &Path) -> Option<String> {
    read_log(host, log, telling).await
}

/// Searches a program's log with `find`. Retries for a moment, because the runtime may still be writing the log.
pub async fn read_log<T>(host: &dyn Host, log: &Path, find: impl Fn(&[&str]) -> Option<T>) -> Option<T> {
    let deadline = Deadline::after(LOG_TIMEOUT);
    let mut poll = Poll::local();
    loop {
        let log = host.read(log).ok().flatten().unwrap_or_default();
        let found = find(&said(&String::from_utf8_lossy(&log)));
        if found.is_some() || !poll.pause(deadline).await {
            return found;
        }
    }
}

/// The first container of a manifest, with `--version` appended to its command.
fn program(component: &str, manifest: &str) -> Option<Program> {
    let pod = yaml::parse(manifest).ok()?.root.to_json();
    let container = pod.pointer("/spec/containers/0")?;
    let command = container.get("command")?.as_array()?.iter().filter_map(Value::as_str).map(str::to_owned);
    Some(Program {
        name: component.to_owned(),
        image: container.get("image")?.as_str()?.to_owned(),
        command: command.chain(["--version".to_owned()]).collect(),
        sees: Vec::new(),
        changes: Vec::new(),
    })
}

fn finding(component: &str, reason: &str, remedy: &str) -> Finding {
    let message = format!("{component} does not start with its arguments: {reason}");
    Finding { remedy: Some(remedy.into()), ..UpgradeCheck::ComponentArguments.kind().finding(message) }
}

fn warning(message: String) -> Finding {
    Finding { severity: Severity::Warning, ..UpgradeCheck::ComponentArguments.kind().finding(message) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_component_is_asked_for_its_version_with_all_its_arguments() {
        let manifest = "spec: {containers: [{image: 'a:1', command: [kube-scheduler, --x=y]}]}";
        let program = program("kube-scheduler", manifest).unwrap();
        assert_eq!(program.command, ["kube-scheduler", "--x=y", "--version"]);
        assert_eq!(program.image, "a:1");
    }

    #[test]
    fn failed_starts_count_only_if_they_outnumber_the_rounds_of_the_kubelet() {
        let excused = |failures, seconds| may_be_housekeeping(failures, Duration::from_secs(seconds));
        assert!(excused(1, 0) && excused(3, 4) && excused(ATTEMPTS, 8));
        assert!(!excused(3, 3) && !excused(ATTEMPTS, 7));
    }
}
