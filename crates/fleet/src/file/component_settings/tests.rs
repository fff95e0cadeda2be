use cluster::release::Release;
use host::files::FileSpec;
use host::local::LocalHost;
use host::{Explain, Host};

use super::*;

const POLICY: (&str, &str) = ("p.yaml", "kind: Policy\nrules: [{level: Metadata}]\n");
const WITH_POLICY: &str = "files: [{from: p.yaml, flag: audit-policy-file}]\n";

/// Reads a cluster file with these fields and these files beside it. Returns its warnings, or else its faults.
fn read(fields: &str, files: &[(&str, &str)]) -> (ClusterFile, Vec<String>) {
    let (directory, host) = (tempfile::tempdir().unwrap(), LocalHost::new(None));
    for (name, text) in files {
        let path = directory.path().join(name);
        host.create_directories(path.parent().unwrap(), 0o700).unwrap();
        host.write_file(&FileSpec::new(&path, 0o600, text.as_bytes())).unwrap();
    }
    let patches =
        if files.iter().any(|(name, _)| name.starts_with("patches/")) { ", patches: patches" } else { "" };
    let text = format!(
        "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nkubernetesVersion: v1.37.0\n\
         hosts: [{{name: a, role: control-plane{patches}}}]\n{fields}"
    );
    let path = directory.path().join("c.yaml");
    let mut file = ClusterFile::parse(&path, &text).unwrap();
    let patches_read = file.read_patches(&path, &host, Release::newest());
    file.read_documents(&path, &text, &host, Release::newest()).unwrap();
    let messages = patches_read.and_then(|()| file.read_features(&path, &host)).unwrap_or_else(|e| {
        e.faults().into_iter().map(|it| format!("refused: {}", user_file::as_warning(it))).collect()
    });
    (file, messages.iter().map(|it| it.replace(&format!("{}/", directory.path().display()), "")).collect())
}

fn api_server(settings: &str) -> String {
    format!(
        "kubeadm: [{{apiVersion: kubeadm.k8s.io/v1beta4, kind: ClusterConfiguration, apiServer: {{{settings}}}}}]\n"
    )
}

#[track_caller]
fn check(fields: &str, files: &[(&str, &str)], expected: &str) {
    let (_, messages) = read(fields, files);
    assert!(matches!(&messages[..], [one] if one.starts_with(expected)), "{messages:?}");
}

#[test]
fn an_audit_policy_gets_a_log_unless_its_events_go_elsewhere() {
    let log = |fields: &str, patch: Option<(&str, &str)>| {
        let (file, warnings) =
            read(&format!("{WITH_POLICY}{fields}"), &Vec::from_iter([POLICY].into_iter().chain(patch)));
        assert_eq!(warnings, [""; 0]);
        let arguments =
            file.arguments_of(API_SERVER).into_iter().filter(|it| it.name.starts_with("audit-log-"));
        let volumes = file.kubeadm[0]["apiServer"]["extraVolumes"].as_array().unwrap().iter();
        (arguments.count(), volumes.filter(|it| it["mountPath"] == "/var/log/kubernetes/audit").count())
    };
    assert_eq!(log("", None), (4, 1));
    assert_eq!(log("hardened: true\n", None), (4, 1));
    assert_eq!(
        log(
            &api_server("extraVolumes: [{name: a, hostPath: /a, mountPath: /var/log/kubernetes/audit}]"),
            None
        ),
        (4, 1)
    );
    assert_eq!(
        log(&api_server("extraVolumes: [{name: audit-logs, hostPath: /a, mountPath: /a}]"), None),
        (4, 1)
    );
    assert_eq!(log(&api_server("extraArgs: [{name: audit-log-path, value: '-'}]"), None), (1, 0));
    assert_eq!(log(&api_server("extraArgs: [{name: audit-webhook-config-file, value: /a}]"), None), (0, 0));
    let patch = "[{op: add, path: /spec/containers/0/command/-, value: --audit-log-path=-}]";
    assert_eq!(log("", Some(("patches/kube-apiserver+json.yaml", patch))), (0, 0));
}

#[test]
fn arguments_of_files_and_documents_are_checked_together() {
    let files = "files: [{from: a.yaml, flag: authentication-config}]\n";
    let oidc = api_server("extraArgs: [{name: oidc-client-id, value: a}]");
    check(
        &format!("{files}{oidc}"),
        &[("a.yaml", "jwt: []")],
        "c.yaml: apiServer has the argument oidc-client-id together with",
    );
    check(
        &api_server("extraArgs: [{name: anonymous-auth, value: 'false'}]"),
        &[],
        "c.yaml: with anonymous-auth=false",
    );
    let health_only = "anonymous: {enabled: true, conditions: [{path: /livez}, {path: /readyz}]}";
    check(
        files,
        &[("a.yaml", health_only)],
        "a.yaml:1:12: anonymous access leaves out /api/v1/namespaces/kube-public",
    );
}

#[test]
fn faults_in_the_files_of_the_api_server_have_line_and_field() {
    for (text, expected) in [
        ("rules: []\nrules: []", "p.yaml:2:1: rules: field written before"),
        ("rules: []\n---\nrules: []", "p.yaml:3:1: only the first document"),
        (
            "rules:\n- {level: None, verb: [get]}",
            "p.yaml:2:17: rules[0].verb: unknown field, which the API server ignores; did",
        ),
        ("{rules: []}", "p.yaml:1:1: the API server reads a file that begins with { as JSON"),
        ("kind: Config", "p.yaml:1:7: kind: audit-policy-file takes"),
        ("a: b\nc: *d", "p.yaml:2:4: it is not valid YAML"),
        ("# rules: []", "p.yaml: the file is empty"),
    ] {
        check(WITH_POLICY, &[("p.yaml", text)], expected);
    }
    check("files: [{from: p.yaml}]", &[POLICY], "p.yaml: no argument and no other file names");
    check(
        "files: [{from: p.yaml, flag: audit-policy}]",
        &[POLICY],
        "p.yaml: the API server has no argument audit-policy",
    );
}

#[test]
fn patches_manifests_and_certificates_are_checked_before_they_are_sent() {
    let good = ("patches/etcd.yaml", "spec: {}");
    check(
        "",
        &[("patches/etcd.yaml", "a: b\nc: *d")],
        "refused: patches/etcd.yaml:2:4: it is not valid YAML",
    );
    check(
        "",
        &[("patches/etcd.yaml", "spec: {}\nspec: {}")],
        "patches/etcd.yaml:2:1: spec: field written before",
    );
    check(
        "",
        &[good, ("patches/README.md", ""), ("patches/etcd1.yml", "")],
        "refused: patches/etcd1.yml: this file would not be applied",
    );
    check("", &[("patches/etcd.yaml", "  a: b\n  c: d")], "refused: patches/etcd.yaml: kubeadm cannot read");
    check("network: n.yaml", &[("n.yaml", "a: b\nc: *d")], "refused: n.yaml:2:4: it is not valid YAML");
    check("network: n.yaml", &[("n.yaml/a", "")], "refused: n.yaml: ");
    check(
        "registries: r.yaml",
        &[("r.yaml", "a: {ca: c.der}"), ("c.der", "0")],
        "c.der: it has no certificate in PEM format",
    );
}
