use super::*;
use crate::testbed::planted_secrets::{assert_hidden, planted};

#[test]
fn no_log_shows_a_secret() {
    for (text, secret) in planted() {
        assert_hidden(&super::text(&text), &text, &secret);
        let log = format!("I1217 17:34:56.001464 136 run.go:72] \"starting\"\n{text}\nE1217 done");
        let shown = super::text(&log);
        assert_hidden(&shown, &log, &secret);
        assert!(shown.contains("starting"), "{shown}");
        // Also test the text in the log format of a container runtime.
        let log: String =
            text.lines().map(|line| format!("2026-12-17T10:00:00.1Z stderr F {line}\n")).collect();
        assert_hidden(&super::text(&log), &log, &secret);
    }
}

#[test]
fn what_has_no_known_form_is_not_shown() {
    let file = |place: &str, text: &str| file(place, text, Cover::Remark);
    for (place, text) in [
        ("/etc/kubernetes/tokens.csv", "s3cret,admin,1"),
        ("/etc/kubernetes/x.yaml", "kind: EncryptionConfiguration\nsecret: x"),
        ("/etc/kubernetes/x.yaml", "a: 1"),
        ("/etc/kubernetes/x.key", "-----BEGIN PRIVATE KEY-----"),
    ] {
        assert_eq!(file(place, text), LEFT_OUT, "{place}");
    }
    let known = "kind: KubeletConfiguration\nmaxPods: 110\nstaticPodURLHeader: {a: [x]}\nhunter2: 1\n";
    let expected = serde_json::json!({
        "kind": "KubeletConfiguration", "maxPods": 110, "staticPodURLHeader": LEFT_OUT, REST: LEFT_OUT,
    });
    assert_eq!(file("/var/lib/kubelet/config.yaml", known), expected);
}

#[test]
fn pods_show_what_helps() {
    let pod = |command: &str, extra: &str| {
        format!(
            "kind: Pod\nspec:\n  containers:\n  - command: [{command}, --v=2, --root-ca-file=/a.crt, --password=x]\n{extra}"
        )
    };
    let shown = |text: &str| file("/etc/kubernetes/manifests/a.yaml", text, Cover::Remark);
    let environment =
        "    env: [{name: A, value: b}, {name: C, valueFrom: {fieldRef: {fieldPath: status.podIP}}}]\n";
    let found = shown(&pod("kube-apiserver", environment));
    let expected = serde_json::json!([{
        "command": ["kube-apiserver", "--v=2", "--root-ca-file=/a.crt", "--password=<left out>"],
        "env": [
            { "name": "A", "value": LEFT_OUT },
            { "name": "C", "valueFrom": { "fieldRef": { "fieldPath": "status.podIP" } } },
        ],
    }]);
    assert_eq!(found["spec"]["containers"], expected);
    // The flags of an unknown program are all redacted.
    let found = shown(&pod("/bin/x", ""));
    let expected = ["/bin/x", "--v=<left out>", "--root-ca-file=<left out>", "--password=<left out>"];
    assert_eq!(found["spec"]["containers"][0]["command"], serde_json::json!(expected));
}

#[test]
fn fingerprints_are_not_shown() {
    let text = file("/a", "x", Cover::Fingerprint);
    assert_ne!(text, file("/a", "y", Cover::Fingerprint));
    assert_eq!(for_readers(text.as_str().unwrap()), HIDDEN);
    assert_eq!(for_readers(&format!("a: {}, b", text.as_str().unwrap())), "a: (hidden), b");
}
