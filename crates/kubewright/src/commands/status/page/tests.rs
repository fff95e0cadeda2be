//! The page as text. `tests/scenarios/doctor/status-page.txt` shows those of real clusters to a browser.

use serde_json::json;

use super::*;

fn node(name: &str, state: &str) -> Value {
    json!({ "name": name, "state": state, "zone": null, "kubeletVersion": "v1.37.3", "runtime": "containerd://2.4.2", "pressures": [] })
}

fn healthy() -> Value {
    json!({
        "server": "10.0.0.11:6443", "version": "v1.37.3", "hasControlPlane": true, "situation": {}, "nodes": [node("cp1", "Ready")],
        "certificates": { "items": [{ "name": "apiserver", "expirationDate": "1970-01-31T00:00:00Z", "residualTime": 30 * 86_400 }] },
    })
}

fn with(field: &str, value: Value) -> Result<Value, String> {
    let mut status = healthy();
    status[field] = value;
    Ok(status)
}

fn page<const N: usize>(statuses: [Result<Value, String>; N]) -> String {
    let host = |(status, number)| HostStatus { name: format!("cp{number}"), complaint: None, status };
    let hosts: Vec<_> = statuses.into_iter().zip(1..).map(host).collect();
    template::render(&overview::of(&hosts), jiff::Timestamp::UNIX_EPOCH).unwrap()
}

#[test]
fn what_is_unknown_is_never_healthy() {
    assert!(page([Ok(healthy())]).contains(r#"<h1 class="good">"#));
    let partial = [
        page([]),
        page([Ok(healthy()), Err("cannot be reached".into())]),
        page([with("version", Value::Null)]),
        page([with("hasControlPlane", false.into())]),
        page([with("unseen", json!(["files that only root can read"]))]),
        page([with("certificates", json!({ "unknown": "they could not be read" }))]),
        page([with("backups", json!({ "unreachable": "no response" }))]),
    ];
    for (number, page) in partial.iter().enumerate() {
        assert!(page.contains(r#"<h1 class="unknown">"#), "{number}");
    }
}

#[test]
fn certificates_that_end_on_one_day_share_a_row_on_the_axis() {
    let page = page([Ok(healthy()), Ok(healthy())]);
    assert!(
        page.contains("<td>apiserver<td><small>cp1, cp2<") && page.contains(r#"height="8" width="50%""#),
        "{page}"
    );
}

#[test]
fn the_text_of_others_stays_text_and_loses_its_secrets() {
    let text = format!("<script>\"{{{{ 6 * 7 }}}}\u{202e} abcdef.0123456789abcdef {}", "long ".repeat(2000));
    let labelled = json!([{ "name": text, "zone": text, "state": "Lost", "kubeletVersion": text, "runtime": text, "pressures": [] }]);
    let page = page([
        with("nodes", labelled),
        with("attention", json!([{ "severity": "error", "message": text, "seen": [text], "help": text }])),
    ]);
    assert!(
        page.contains(r"&lt;script&gt;&quot;{{ 6 * 7 }}\u{202e}") && page.contains("more characters"),
        "{page}"
    );
    assert!(!page.contains("<script") && !page.contains('\u{202e}') && !page.contains("0123456789abcdef"));
}

#[test]
fn of_5000_nodes_the_sick_one_comes_first() {
    let nodes = (0..5000).map(|it| node(&format!("n{it}"), if it == 4711 { "Lost" } else { "Ready" }));
    let page = page([with("nodes", nodes.collect())]);
    assert!(page.len() < 1_000_000 && page.find("<td>n4711<").unwrap() < page.find("<td>n0<").unwrap());
}
