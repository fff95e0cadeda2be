use std::cell::RefCell;
use std::io::{Cursor, ErrorKind};
use std::path::Path;

use kubeadm::testbed::Testbed;
use kubeadm::testbed::fake_host::FakeHost;

use super::*;

const NULL: &str = "{\"Ok\":null}\n";

/// Returns what the agent responds to these lines. It has first tried to read the `unreadable` files.
fn responses(unreadable: &[&str], lines: &[&str]) -> Vec<String> {
    let mut machine = FakeHost::ready();
    for path in unreadable {
        machine.file(path, "").unreadable(path, ErrorKind::Other);
    }
    let said = RefCell::new(Vec::new());
    Testbed::new(machine).run(async |context| {
        assert!(unreadable.iter().all(|path| context.host.read_text(Path::new(path)).is_err()));
        serve(context, Cursor::new(lines.join("\n")), |line| said.borrow_mut().push(line.to_owned())).await;
    });
    said.into_inner()
}

#[test]
fn no_request_has_the_name_of_another() {
    for handler in Handler::all() {
        assert_eq!(Handler::all().filter(|other| other.name == handler.name).count(), 1, "{}", handler.name);
    }
}

#[test]
fn each_line_but_a_heartbeat_gets_one_response() {
    let lines = ["\"confirm\"", "", r#"{"reach":{"targets":[]}}"#, r#"{"withdraw":{"id":"abcdef"}}"#];
    assert_eq!(responses(&[], &lines), [NULL, "{\"Ok\":[]}\n", NULL]);
}

#[test]
fn the_requests_of_one_line_are_answered_up_to_the_first_refusal() {
    let said = responses(
        &[],
        &["\"confirm\"\t{\"reach\":{\"targets\":[]}}\t\"reboot\"\t\"confirm\"", "\"confirm\""],
    );
    assert_eq!([&said[0], &said[1], &said[3], &said[4]], [NULL, "{\"Ok\":[]}\n", &said[2], NULL]);
    assert!(said[2].starts_with(r#"{"Err":"#), "{said:?}");
}

#[test]
fn each_concurrent_request_gets_its_own_answer() {
    let said = responses(&[], &["{\"function/targets\":{}}\t{\"function/deletePod\":{}}"]);
    assert!(
        matches!(&said[..], [one, other] if one.contains("`node`") && other.contains("`name`")),
        "{said:?}"
    );
}

#[test]
fn a_request_may_arrive_in_parts() {
    let lines = [r#"+{"withdraw":{"id":"ab"#, "++", r#"==ef"}}"#, "\"confirm\""];
    assert_eq!(responses(&[], &lines), ["\n", "\n", NULL, NULL]);
}

/// As JSON, the objects of an entry can be larger than their files, because quotes and line ends are escaped.
#[test]
fn a_request_may_be_twice_as_large_as_an_entry() {
    let part = format!("+{}", " ".repeat(crate::connection::session::LARGEST_PART_BYTES));
    let mut lines = vec![
        part.as_str();
        2 * crate::file::MANIFESTS_SIZE_LIMIT
            / crate::connection::session::LARGEST_PART_BYTES
    ];
    lines.push("=\"confirm\"");
    assert_eq!(responses(&[], &lines).last().unwrap(), NULL);
}

#[test]
fn a_line_that_is_no_request_is_refused_and_the_session_continues() {
    for line in [
        "confirm",
        "null",
        "\"reboot\"",
        "\"member\"",
        "\"uncordon\"",
        r#"{"member":"reboot"}"#,
        r#"{"uncordon":{"node":1}}"#,
        r#"{"confirm":null,"release":null}"#,
    ] {
        let said = responses(&[], &[line, "\"confirm\""]);
        assert!(said[0].starts_with(r#"{"Err":{"reason":"this question is not known: "#), "{line}: {said:?}");
        assert_eq!(said[1..], [NULL]);
    }
}

#[test]
fn a_failed_read_refuses_one_request_unless_it_restores_or_cleans_up() {
    let said = responses(&["/etc/broken"], &["\"confirm\"", "\"confirm\""]);
    assert!(said[0].starts_with(r#"{"Err":"#) && said[0].contains("/etc/broken"), "{said:?}");
    assert_eq!(said[1..], [NULL]);
    assert_eq!(responses(&["/etc/broken"], &["\"release\"", "\"confirm\""]), [NULL, NULL]);
}
