use serde_json::json;

use super::kubelet::{SystemdResolved, set_resolver};
use super::*;

#[track_caller]
fn check_resolver(given: serde_json::Value, resolved: SystemdResolved, expected: &str, warned: bool) {
    let mut document = json!({});
    if !given.is_null() {
        document["resolvConf"] = given;
    }
    let warning = set_resolver(&mut document, &resolved);
    assert_eq!((document["resolvConf"].as_str().unwrap_or("absent"), warning.is_some()), (expected, warned));
}

#[test]
fn the_kubelet_is_pointed_past_the_stub_of_systemd_resolved() {
    const REAL: &str = "/run/systemd/resolve/resolv.conf";
    check_resolver(json!(null), SystemdResolved::Active, REAL, false);
    check_resolver(json!(REAL), SystemdResolved::Active, REAL, false);
    check_resolver(json!("/etc/resolv.conf"), SystemdResolved::Active, "/etc/resolv.conf", true);
    check_resolver(json!(""), SystemdResolved::Active, "", true);
    check_resolver(json!(null), SystemdResolved::Inactive, "absent", false);
    check_resolver(json!(null), SystemdResolved::Unknown("no init system".into()), "absent", true);
}

#[test]
fn completing_a_complete_document_changes_nothing() {
    for component in COMPONENTS {
        let complete = component.complete(&json!({"logging": {"flushFrequency": "5s"}}));
        assert_eq!(component.complete(&complete), complete);
        assert_eq!(complete["kind"], component.kind.name());
    }
}

#[test]
#[allow(
    clippy::disallowed_methods,
    reason = "only this test needs the file, so the program does not include it"
)]
fn every_release_has_the_fields_that_its_source_text_has() {
    fn paths(path: &str, schema: &serde_json::Value) -> Vec<String> {
        match (schema["properties"].as_object(), &schema["items"]) {
            (Some(fields), _) => {
                fields.iter().flat_map(|(name, field)| paths(&format!("{path}.{name}"), field)).collect()
            }
            (None, item) if item["properties"].is_object() => paths(&format!("{path}[]"), item),
            _ => vec![path.to_owned()],
        }
    }
    for release in Release::all() {
        let file = format!("{}/1.{}/fields.txt", upstream::DIRECTORY, release.version.minor);
        let theirs: Vec<String> = std::fs::read_to_string(file).unwrap().lines().map(str::to_owned).collect();
        let schemas = crate::api::json_schemas(release);
        let ours: Vec<String> = schemas.iter().flat_map(|(kind, schema)| paths(kind, schema)).collect();
        let only = |these: &[String], those: &[String]| {
            Vec::from_iter(these.iter().filter(|it| !those.contains(it)).cloned())
        };
        let (missing, surplus) = (only(&theirs, &ours), only(&ours, &theirs));
        assert!(
            missing.is_empty() && surplus.is_empty(),
            "{release:?} lacks {missing:#?}, and has too many: {surplus:#?}"
        );
    }
}
