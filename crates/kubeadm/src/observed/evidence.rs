//! Finds the cause of a timeout in the logs of components and the kubelet. A timeout alone explains nothing.

use std::path::Path;

use cluster::artifacts::layout::WINDOWS_KUBELET_LOG;
use host::service::Query;
use host::{Code, Observe};
use serde_json::Value;

use crate::secrets;

/// Components did not become healthy.
pub(crate) const COMPONENTS_UNHEALTHY: Code = Code("change.components-unhealthy");
/// The error codes that a failing component can cause.
const AWAITED: [&str; 7] = [
    COMPONENTS_UNHEALTHY.0,
    "change.deadline",
    "change.kubelet-unhealthy",
    "etcd.deadline",
    // etcd refuses to promote a member that does not start, because it is never in sync.
    "etcd.refused",
    "etcd.unreachable",
    "kube.unreachable",
];
/// Where the kubelet keeps container logs.
const LOGS: &str = "/var/log/pods";
/// The static Pods of a control plane, in dependency order.
const COMPONENTS: [&str; 4] = ["etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler"];
/// Markers of log lines that say why a program exited.
const FATAL: [&str; 8] = [
    "Error: ",
    "panic: ",
    "\"level\":\"fatal\"",
    "\"command failed\"",
    "Failed at step",
    "failed to verify flags",
    "flag provided but not defined",
    "invalid value",
];
/// Markers of the kubelet's log lines that say why it does not reach the API server, the best first. If packets are dropped, the
/// request for the Lease fails long before the registration does.
const UNREGISTERED: [&str; 2] = ["Unable to register node", "Failed to ensure lease"];
/// At most this many characters of a line are shown.
const LONGEST: usize = 400;
/// At most this many bytes are read from the end of a log.
const TAIL: usize = 64 * 1024;

/// Whether an error with this code says only that a wait failed, and not why.
pub fn is_awaited(code: Code) -> bool {
    AWAITED.contains(&code.0)
}

/// Returns sentences, based on the logs, that may explain the error with this code.
pub fn gather(host: &dyn Observe, code: Code) -> Vec<String> {
    if !is_awaited(code) {
        return Vec::new();
    }
    let ended = COMPONENTS.iter().filter_map(|component| of_component(host, component));
    let ended: Vec<String> = ended.collect();
    // The local kubelet's log does not explain a failure to reach another host.
    let of_this_host = code.0.starts_with("change.");
    if ended.is_empty() && of_this_host { of_kubelet(host).into_iter().collect() } else { ended }
}

/// The end of a component's log, in short.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LastWords {
    /// How often the component was started.
    pub starts: usize,
    /// The most informative line.
    pub line: String,
}

/// Reports the last log line of a component that was started more than once, and so must have exited.
fn of_component(host: &dyn Observe, component: &str) -> Option<String> {
    let LastWords { starts, line } = last_words(host, component)?;
    (starts > 1).then(|| format!("{component} was started {starts} times; its last log line: {line}"))
}

/// Summarizes the log of a static Pod's latest container.
pub fn last_words(host: &dyn Observe, component: &str) -> Option<LastWords> {
    let Log { starts, text, .. } = last_log(host, component)?;
    Some(LastWords { starts, line: telling(&said(&text))? })
}

/// The end of the log of a container.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Log {
    /// The time of its last line.
    time: String,
    /// How often the component was started.
    starts: usize,
    /// The text in the container runtime's log format.
    pub text: String,
}

/// The log of the latest container of a static Pod.
pub fn last_log(host: &dyn Observe, component: &str) -> Option<Log> {
    let logs = Path::new(LOGS);
    let prefix = format!("kube-system_{component}-");
    let pods = host.list(logs).ok()??;
    let pods = pods.iter().filter(|pod| pod.to_string_lossy().starts_with(&prefix));
    // A changed manifest leaves the old Pod's directory behind. Use the log with the latest line.
    pods.filter_map(|pod| log_in(host, &logs.join(pod).join(component))).max()
}

fn log_in(host: &dyn Observe, directory: &Path) -> Option<Log> {
    let names = host.list(directory).ok()??;
    let number = |name: &std::ffi::OsString| name.to_str()?.strip_suffix(".log")?.parse::<usize>().ok();
    let last = names.iter().filter_map(number).max()?;
    // A new container may not have logged anything yet.
    [last, last.saturating_sub(1)].into_iter().find_map(|attempt| {
        let text = tail(host, &directory.join(format!("{attempt}.log")))?;
        let time = text.lines().last()?.split(' ').next()?.to_owned();
        Some(Log { time, starts: attempt + 1, text })
    })
}

/// Extracts the messages from a CRI log, in which each line begins with a time, a stream, and a tag for partial lines.
pub(crate) fn said(log: &str) -> Vec<&str> {
    log.lines().filter_map(|line| line.splitn(4, ' ').nth(3)).collect()
}

fn tail(host: &dyn Observe, path: &Path) -> Option<String> {
    // The log file may be a link.
    let size = host.info(&host.canonical(path).ok()??).ok()??.size;
    let bytes = host.read_part(path, size.saturating_sub(TAIL as u64), TAIL).ok()?;
    Some(String::from_utf8_lossy(&bytes).into_owned())
}

fn of_kubelet(host: &dyn Observe) -> Option<String> {
    Some(format!("the kubelet logged: {}", last_of_kubelet(host)?))
}

/// The most informative of the kubelet's last log lines.
pub(crate) fn last_of_kubelet(host: &dyn Observe) -> Option<String> {
    telling(&kubelet_log(host)?.lines().collect::<Vec<_>>())
}

/// The kubelet's last log line on why it has not registered. Most of its other errors only follow from that.
pub(crate) fn registration_failure(host: &dyn Observe) -> Option<String> {
    let log = kubelet_log(host)?;
    let lines: Vec<&str> = log.lines().collect();
    let marked = UNREGISTERED.iter().find_map(|mark| lines.iter().rfind(|line| line.contains(mark)));
    marked.map(|line| readable(line)).or_else(|| telling(&lines))
}

fn kubelet_log(host: &dyn Observe) -> Option<String> {
    match host.windows() {
        Some(_) => tail(host, Path::new(WINDOWS_KUBELET_LOG)),
        None => Some(host.query(Query::Journal("kubelet")).ok()?.stdout),
    }
}

/// The last line that says why a program exited, or else the last error, or else the last line.
pub fn telling(lines: &[&str]) -> Option<String> {
    let last = |wanted: &dyn Fn(&str) -> bool| lines.iter().rfind(|line| wanted(line)).copied();
    let line = last(&|line| FATAL.iter().any(|mark| line.contains(mark)))
        .or_else(|| last(&is_klog_error))
        .or_else(|| last(&|line| !line.trim().is_empty()))?;
    Some(readable(line))
}

/// Lines of klog begin with their severity and the date: `E1217 ...`.
fn is_klog_error(line: &str) -> bool {
    let mut letters = line.chars();
    matches!(letters.next(), Some('E' | 'F')) && letters.take(4).all(|letter| letter.is_ascii_digit())
}

/// Shortens a log line for display; of JSON, keeps message and error. Removes secrets, because errors get shared and stored.
fn readable(line: &str) -> String {
    let object: Option<Value> = serde_json::from_str(line).ok();
    let field = |name: &str| Some(object.as_ref()?.get(name)?.as_str()?.to_owned());
    let text = match (field("msg"), field("error")) {
        (Some(message), Some(error)) => format!("{message}: {error}"),
        (Some(message), None) => message,
        (None, _) => line.trim().to_owned(),
    };
    secrets::text(&text).chars().take(LONGEST).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testbed::fake_host::{FakeHost, output};

    #[test]
    fn a_component_that_ends_again_and_again_tells_why() {
        let mut host = FakeHost::ready();
        let log = |text: &str| format!("2026-12-17T10:00:00Z stderr F {text}\n");
        host.file("/var/log/pods/kube-system_etcd-cp1_1/etcd/0.log", log("ready"))
            .file("/var/log/pods/kube-system_kube-apiserver-cp1_2/kube-apiserver/0.log", log("older"))
            .file(
                "/var/log/pods/kube-system_kube-apiserver-cp1_2/kube-apiserver/3.log",
                log("Error: unknown flag: --x") + &log("Usage:"),
            );
        let expected = "kube-apiserver was started 4 times; its last log line: Error: unknown flag: --x";
        assert_eq!(gather(&host, COMPONENTS_UNHEALTHY), [expected]);
        host.file("/var/log/pods/kube-system_kube-apiserver-cp1_2/kube-apiserver/4.log", "");
        assert_eq!(gather(&host, COMPONENTS_UNHEALTHY), [expected]);
        assert_eq!(gather(&host, Code("config.yaml")), Vec::<String>::new());
    }

    #[test]
    fn else_the_kubelet_is_asked() {
        let mut host = FakeHost::ready();
        let journal = "I1217 started\nE1217 09:00 no sandbox\nI1217 goes on\n";
        host.says("Journal(\"kubelet\")", output(true, journal));
        assert_eq!(gather(&host, COMPONENTS_UNHEALTHY), ["the kubelet logged: E1217 09:00 no sandbox"]);
    }

    #[test]
    fn of_json_message_and_error_are_shown() {
        let check = |line: &str, expected: &str| assert_eq!(readable(line), expected);
        check(r#"{"level":"fatal","msg":"no","error":"disk"}"#, "no: disk");
        check(r#"{"level":"fatal","msg":"no"}"#, "no");
        check(" plain ", "plain");
        check(r#"{"level":"fatal","msg":"no","error":"password: x"}"#, "no: password: <left out>");
    }
}
