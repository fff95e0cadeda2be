//! Shows the progress of many hosts at once: one updating line for each host on a terminal, plain lines in a log.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{IsTerminal, stdout};
use std::sync::{Mutex, PoisonError};
use std::time::Instant;

use serde_json::Value;

use super::output::{has_status, print, show_status};
use super::waits::Waits;

/// At most this many hosts have a status line. The others are only counted.
const LINES: usize = 16;

/// Shows what happens on each host.
pub struct HostLines {
    begin: Instant,
    /// The length of the longest host name.
    width: usize,
    /// Whether the output is a log, which has no status lines.
    is_log: bool,
    /// Prints a line that stays.
    write: fn(&str),
    state: Mutex<State>,
}

/// What is shown at this moment.
#[derive(Default)]
struct State {
    /// The current work of each host, by host name.
    working: BTreeMap<String, Work>,
    /// The warnings that were printed, each with its host. Several phases may give the same one.
    warnings: BTreeSet<(String, String)>,
}

struct Work {
    action: String,
    /// The phase of the operation, or what it is waiting for.
    detail: String,
    waits: Waits,
    begin: Instant,
}

impl HostLines {
    /// The lines of a run that has started at `begin`.
    pub fn new<'a>(begin: Instant, hosts: impl Iterator<Item = &'a str>) -> Self {
        let width = hosts.map(str::len).max().unwrap_or_default();
        let is_log = !stdout().is_terminal() || !has_status();
        Self { begin, width, is_log, write: print, state: Mutex::default() }
    }

    /// Records that a host has begun an action.
    pub fn begun(&self, host: &str, action: &str) {
        self.change(|state| {
            let work = Work {
                action: action.into(),
                detail: String::new(),
                waits: Waits::default(),
                begin: Instant::now(),
            };
            state.working.insert(host.into(), work);
            if self.is_log { self.line(host, action) } else { String::new() }
        });
    }

    /// Shows a JSON event of the operation that runs on a host.
    pub fn event(&self, host: &str, event: &Value) {
        let text = |name: &str| event[name].as_str().unwrap_or_default();
        let (detail, is_lasting) = match text("event") {
            "started" => (text("phase").split('/').next().unwrap_or_default().to_owned(), false),
            "waiting" => {
                let Some(description) = self.describe_wait(host, text("for"), text("cause")) else { return };
                (description, false)
            }
            "warning" => (format!("warning: {}", text("message").trim_end()), true),
            "item" if text("kind") == "backup" => (text("message").to_owned(), true),
            _ => return,
        };
        let detail = detail.replace('\n', " ");
        self.change(|state| {
            let Some(work) = state.working.get_mut(host) else {
                return if is_lasting { self.line(host, &detail) } else { String::new() };
            };
            if work.detail == detail || (is_lasting && !state.warnings.insert((host.into(), detail.clone())))
            {
                return String::new();
            }
            work.detail.clone_from(&detail);
            if text("event") == "started" {
                work.waits = Waits::default();
            }
            let is_shown = is_lasting || self.is_log;
            if is_shown { self.line(host, &format!("  {detail}")) } else { String::new() }
        });
    }

    fn describe_wait(&self, host: &str, awaited: &str, cause: &str) -> Option<String> {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        state.working.get_mut(host)?.waits.report(awaited, cause, Instant::now())
    }

    /// Prints the outcome of a host's action, and how long the action took.
    pub fn ended(&self, host: &str, outcome: &str) {
        self.change(|state| {
            let work = state.working.remove(host);
            let took =
                work.map(|work| format!("{}: {outcome}, {} s", work.action, work.begin.elapsed().as_secs()));
            self.line(host, took.as_deref().unwrap_or(outcome))
        });
    }

    /// Updates the elapsed times on a terminal. Prints nothing to a log.
    pub fn tick(&self) {
        self.change(|_| String::new());
    }

    fn line(&self, host: &str, text: &str) -> String {
        let (seconds, width) = (self.begin.elapsed().as_secs(), self.width);
        format!("{seconds:>4} s  {host:width$}  {text}\n")
    }

    /// Applies `change` and redraws. The text that `change` returns is printed permanently, above the status lines.
    fn change(&self, change: impl FnOnce(&mut State) -> String) {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        let lasting = change(&mut state);
        if !self.is_log {
            show_status(&self.status_lines(&state).join("\n"));
        }
        (self.write)(&lasting);
    }

    fn status_lines(&self, state: &State) -> Vec<String> {
        let line = |(host, work): (&String, &Work)| {
            let Work { action, detail, begin, .. } = work;
            let joint = if detail.is_empty() { "" } else { ": " };
            format!(
                "{:>4} s  {host:name$}  {action}{joint}{detail}",
                begin.elapsed().as_secs(),
                name = self.width
            )
        };
        let mut lines: Vec<String> = state.working.iter().take(LINES).map(line).collect();
        if let Some(more) = state.working.len().checked_sub(LINES).filter(|more| *more > 0) {
            lines.push(format!("        and {more} others"));
        }
        lines
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn lines() -> HostLines {
        HostLines { is_log: true, write: |_| {}, ..HostLines::new(Instant::now(), ["cp1", "w1"].into_iter()) }
    }

    #[test]
    fn a_status_line_says_what_is_awaited() {
        let lines = lines();
        lines.begun("w1", "join as a worker node");
        lines.event("w1", &json!({ "event": "waiting", "for": "cp1", "cause": "connection\nrefused" }));
        let state = lines.state.lock().unwrap();
        assert_eq!(lines.status_lines(&state), ["   0 s  w1   join as a worker node: waiting for cp1"]);
    }

    #[test]
    fn a_warning_is_shown_once_for_each_host() {
        let lines = lines();
        for (host, shown) in [("cp1", "warning: a"), ("cp1", ""), ("w1", "warning: a")] {
            lines.begun(host, "join");
            lines.event(host, &json!({ "event": "warning", "message": "a" }));
            assert_eq!(lines.state.lock().unwrap().working[host].detail, shown);
        }
    }

    #[test]
    fn many_hosts_do_not_fill_the_screen() {
        let lines = lines();
        (0..20).for_each(|number| lines.begun(&format!("w{number}"), "join"));
        let state = lines.state.lock().unwrap();
        assert_eq!(lines.status_lines(&state)[LINES..], ["        and 4 others"]);
    }

    #[test]
    fn a_log_has_a_line_for_each_thing_that_is_new() {
        let lines = lines();
        lines.begun("w1", "join");
        lines.event("w1", &json!({ "event": "started", "phase": "kubelet-start/a" }));
        assert_eq!(lines.state.lock().unwrap().working["w1"].detail, "kubelet-start");
        lines.ended("w1", "done");
        assert!(lines.state.lock().unwrap().working.is_empty());
        assert_eq!(lines.line("w1", "join"), "   0 s  w1   join\n");
    }
}
