//! Tests that the JSON stream holds everything that the screen shows, in the documented form.

use std::collections::BTreeSet;
use std::time::Duration;

use host::Code;
use kubeadm::context::event::node::NodeNotice;
use kubeadm::context::event::{Event, Item, Notice, PhaseEvent, Wait, Warning, WarningPrefix};
use kubeadm::context::finding::{CheckName, Finding, Severity};
use serde_json::Value;

use super::describe;
use crate::render::{klog, notices, own_voice};

const DOCUMENTED: &str = include_str!("../../../../../docs/reference/events.md");

/// One event of each kind, and a few with unusual text.
fn story() -> Vec<Event> {
    let finding = Finding {
        check: CheckName("Swap".into()),
        code: Code("preflight.swap"),
        severity: Severity::Warning,
        message: "swap is on".into(),
        cause: Some("/dev/sda2".into()),
        remedy: None,
    };
    vec![
        PhaseEvent::Started { phase: "certs/ca", step: "certs/ca".into() }.into(),
        Notice::KubernetesVersion("v1.37.0".into()).into(),
        Event::warning("an old certificate\n"),
        Event::Finding(finding),
        Event::detail(5, "not shown"),
        Event::Waiting(Wait {
            awaited: "10.0.0.1:6443".into(),
            cause: "connection refused".into(),
            left: Duration::from_secs(297),
        }),
        Notice::ControlPlaneHelp { cri_socket: "unix:///run/x.sock".into() }.into(),
        Notice::from(NodeNotice::Doing("write /etc/a".into())).into(),
        Item::new("host", "etcd1", "upgraded", "etcd1: upgraded").into(),
        PhaseEvent::Finished { phase: "certs/ca", step: "certs/ca".into(), took: Duration::from_millis(3) }
            .into(),
    ]
}

/// The text that a terminal shows for an event.
fn screen(event: &Event) -> String {
    match event {
        Event::Notice(notice) => notices::text(notice),
        Event::Item(item) => format!("{}\n", item.message),
        Event::Warning(warning) => own_voice::warning(warning),
        Event::Finding(finding) => own_voice::finding(finding),
        Event::Waiting(wait) => own_voice::waiting(&format!("{}: {}", wait.awaited, wait.cause), wait.left),
        Event::Phase(_) | Event::Detail { .. } => String::new(),
    }
}

/// Reconstructs the terminal's text from a line of the stream.
fn replay(line: &Value) -> String {
    let text = |name: &str| line[name].as_str().map(str::to_owned);
    let message = text("message").unwrap_or_default();
    match line["event"].as_str() {
        Some("notice" | "item") => message + "\n",
        Some("warning") => own_voice::warning(&Warning::new(message)),
        Some("finding") => own_voice::finding(&Finding {
            check: CheckName(text("check").unwrap()),
            code: Code(text("code").unwrap().leak()),
            severity: if text("severity").unwrap() == "error" { Severity::Error } else { Severity::Warning },
            message,
            cause: text("cause"),
            remedy: text("help"),
        }),
        Some("waiting") => own_voice::waiting(
            &format!("{}: {}", text("for").unwrap(), text("cause").unwrap()),
            Duration::from_secs(line["secondsLeft"].as_u64().unwrap()),
        ),
        _ => String::new(),
    }
}

#[test]
fn a_replayed_stream_gives_the_same_screen() {
    let shown: String = story().iter().map(screen).collect();
    let replayed: String = story().iter().filter_map(describe).map(|line| replay(&line)).collect();
    assert_eq!(replayed, shown);
    assert!(shown.lines().count() > 8, "{shown}");
}

/// Scripts read the prefixes in the stream and under the name `kubeadm`. The text output of `kubewright` omits them.
#[test]
fn the_prefix_of_a_warning_is_only_for_those_who_look_for_it() {
    let check = |prefix: WarningPrefix, expected: &str| {
        let warning = Warning::new("Run kubeadm reset first\n").at("a.go:1").prefixed(prefix);
        assert_eq!(own_voice::warning(&warning), "warning: Run kubewright reset first\n");
        let line = klog::warning(&warning);
        assert_eq!(line.split_once(" a.go:1] ").unwrap().1, format!("{expected}Run kubeadm reset first\n"));
        let event = describe(&warning.into()).unwrap();
        assert_eq!(event["message"], format!("{expected}Run kubeadm reset first\n"));
    };
    check(WarningPrefix::None, "");
    check(WarningPrefix::Phase("reset"), "[reset] ");
    check(WarningPrefix::PhaseWarning("reset"), "[reset] WARNING: ");
    check(WarningPrefix::Warning, "WARNING: ");
    check(WarningPrefix::CapitalizedWarning, "Warning: ");
}

/// Removing or renaming a field breaks consumers, and requires a new schema version.
#[test]
fn events_have_the_fields_that_are_documented() {
    let mut documented = BTreeSet::new();
    for row in DOCUMENTED.lines().filter_map(|line| line.strip_prefix("| `")) {
        let (event, fields) = row.split_once('`').unwrap();
        let fields = fields.split('|').nth(1).unwrap().split('`').skip(1).step_by(2);
        documented.extend(fields.map(|field| format!("{event}.{field}")));
    }
    let mut told = BTreeSet::new();
    for line in story().iter().filter_map(describe) {
        let event = line["event"].as_str().unwrap().to_owned();
        let fields = line.as_object().unwrap().keys().filter(|field| *field != "event");
        told.extend(fields.map(|field| format!("{event}.{field}")));
    }
    let of_report = ["result", "changed", "error", "findings", "evidence"];
    told.extend(of_report.map(|field| format!("report.report.{field}")));
    assert_eq!(told, documented);
}
