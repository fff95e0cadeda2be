//! Tests of `join` on an in-memory Windows machine.

use cluster::api::internal::JoinConfiguration;
use cluster::artifacts::kubelet::TaintedBy;
use cluster::artifacts::patches::Patches;
use host::Diagnostic;
use serde_json::json;

use super::*;
use crate::CalledAs;
use crate::config::settings::Runtimes;
use crate::control_plane::artifacts::kubelet_artifacts;
use crate::join::{ClusterSource, JoinRequest, config, directories, run};
use crate::testbed::Testbed;
use crate::testbed::api::{Api, status};
use crate::testbed::configuration::{INIT, init};
use crate::testbed::fake_host::FakeHost;

const PIPE: &str = "npipe:////./pipe/containerd-containerd";

/// A Windows machine whose configuration file has these further lines.
fn testbed(called_as: CalledAs, further: &str) -> Testbed {
    let file = "apiVersion: kubeadm.k8s.io/v1beta4\nkind: JoinConfiguration\ndiscovery:\n  bootstrapToken:\n    \
                apiServerEndpoint: 127.0.0.1:1\n    token: abcdef.0123456789abcdef\n    unsafeSkipCAVerification: true\n";
    let mut machine = FakeHost::plain_windows();
    machine.facts.host_name = "WIN1".into();
    machine.file("/join.yaml", format!("{file}{further}\n"));
    let mut testbed = Testbed::new(machine);
    testbed.called_as = called_as;
    testbed
}

fn request() -> JoinRequest {
    JoinRequest {
        config: Some("/join.yaml".into()),
        join: cluster::api::v1beta4::JoinConfiguration::default(),
        node_name: None,
        cri_socket: None,
        ignore_preflight_errors: Vec::new(),
        dry_run: None,
        patches: None,
        skip_phases: Vec::new(),
        phase: None,
        hardened: false,
        certificate_timers: true,
        runtimes: Runtimes::LookedFor,
        cluster_source: ClusterSource::Flags,
    }
}

fn loaded(further: &str) -> Result<JoinConfiguration, String> {
    let testbed = testbed(CalledAs::Kubeadm, further);
    let (loaded, _) = testbed.run(async |context| config::load(context, &request()));
    loaded.map(|loaded| loaded.config).map_err(|e| Diagnostic::of(&e).one_line())
}

#[test]
fn the_defaults_are_those_of_kubeadm_for_windows() {
    let config = loaded("").unwrap();
    assert_eq!(config.node_registration.name, "win1");
    assert_eq!(config.node_registration.cri_socket, PIPE);
    assert_eq!(config.ca_cert_path, "C:/etc/kubernetes/pki/ca.crt");
}

#[test]
fn the_runtime_is_a_named_pipe() {
    let socket = |given: &str| {
        loaded(&format!("nodeRegistration: {{criSocket: '{given}'}}"))
            .map(|config| config.node_registration.cri_socket)
    };
    assert_eq!(socket("npipe:////./pipe/other").as_deref(), Ok("npipe:////./pipe/other"));
    assert_eq!(socket("//./pipe/other").as_deref(), Ok("npipe:////./pipe/other"));
    let refused = socket("npipes:///other").unwrap_err();
    assert!(refused.contains("only URL scheme \"npipe\" is supported, got \"npipes\""), "{refused}");
}

#[test]
fn the_ca_has_one_path_however_it_is_written() {
    let check = |further: &str, expected: &str| {
        let config = loaded(further).unwrap();
        let testbed = testbed(CalledAs::Kubeadm, "");
        let (found, _) = testbed.run(async |context| directories(context, &config));
        assert_eq!(found.authority.to_str(), Some(expected));
    };
    check("", "/etc/kubernetes/pki/ca.crt");
    check(r"caCertPath: C:\pki\ca.crt", "/pki/ca.crt");
    check(r"caCertPath: D:\pki\ca.crt", "D:/pki/ca.crt");
    assert!(loaded(r"caCertPath: pki\ca.crt").is_err());
}

#[test]
fn the_files_of_the_kubelet_are_those_of_kubeadm_for_windows() {
    let mut config = init(INIT);
    let registration = &mut config.node_registration;
    (registration.name, registration.cri_socket, registration.taints) = ("win1".into(), PIPE.into(), None);
    let testbed = testbed(CalledAs::Kubeadm, "");
    let (files, _) = testbed.run(async |context| {
        kubelet_artifacts(context, &config, "WIN1", TaintedBy::Kubelet, &Patches::default())
    });
    let files = files.unwrap();
    assert_eq!(files.environment, "KUBELET_KUBEADM_ARGS=\"\"\n");
    assert_eq!(files.instance, Some(format!("containerRuntimeEndpoint: \"{PIPE}\"\n")));
    let lines = [
        r"    clientCAFile: C:\etc\kubernetes\pki\ca.crt",
        "containerRuntimeEndpoint: npipe:////./pipe/containerd-containerd",
        "resolvConf: \"\"",
        r"staticPodPath: C:\etc\kubernetes\manifests",
    ];
    for line in lines {
        assert!(files.config().lines().any(|found| found == line), "{line} in {}", files.config());
    }
}

#[test]
fn paths_are_cleaned_and_those_of_windows_are_kept() {
    let mut document = json!({
        "resolvConf": "/run/systemd/resolve/resolv.conf",
        "staticPodPath": "/srv//pods/",
        "authentication": {"x509": {"clientCAFile": "D:/ca.crt"}},
    });
    cluster::api::component::kubelet::adapt_to_windows(&mut document);
    let expected = json!({
        "resolvConf": "",
        "staticPodPath": r"C:\srv\pods",
        "authentication": {"x509": {"clientCAFile": "D:/ca.crt"}},
    });
    assert_eq!(document, expected);
}

#[test]
fn what_needs_linux_is_refused_before_any_change() {
    let check = |further: &str, hardened: bool, help: &str| {
        let mut testbed = testbed(CalledAs::Kubewright, further);
        testbed.machine.addresses = vec![[10, 0, 0, 5].into()];
        let (joined, host) =
            testbed.run(async |context| run(context, &JoinRequest { hardened, ..request() }).await);
        let error = joined.unwrap_err();
        assert_eq!((error.code().0, error.help().as_deref()), ("join.not-on-windows", Some(help)));
        assert!(host.files().is_empty());
    };
    let worker = "join as a worker node: leave out --control-plane, or controlPlane in the file";
    check("controlPlane: {localAPIEndpoint: {advertiseAddress: 10.0.0.5}}", false, worker);
    check("", true, "leave out --hardened");
}

#[test]
fn kubeadm_and_linux_refuse_nothing_of_this() {
    let mut linux = Testbed::new(FakeHost::ready());
    linux.called_as = CalledAs::Kubewright;
    for testbed in [linux, testbed(CalledAs::Kubeadm, "")] {
        let api = Api::start(|_| (200, json!({"gitVersion": "v1.16.15"})));
        let bootstrap = Kubeconfig::parse(&api.kubeconfig("")).unwrap();
        testbed.run(async |context| {
            check_request(context, true, true).unwrap();
            check_server(context, &bootstrap).await.unwrap();
            check_settings(context, "singleProcessOOMKill: true").unwrap();
        });
        assert_eq!(api.requests(), [""; 0]);
    }
}

#[test]
fn a_server_older_than_1_26_is_refused() {
    let check = |version: &'static str, is_refused: bool| {
        let api = Api::start(move |_| (200, json!({"gitVersion": version})));
        let bootstrap = Kubeconfig::parse(&api.kubeconfig("")).unwrap();
        let testbed = testbed(CalledAs::Kubewright, "");
        let (checked, _) = testbed.run(async |context| check_server(context, &bootstrap).await);
        let expected =
            format!("Windows nodes need Kubernetes v1.26 or later, but the API server has {version}");
        assert_eq!(checked.err().map(|e| e.to_string()), is_refused.then_some(expected));
        assert_eq!(api.requests(), ["GET /version"]);
    };
    check("v1.16.15", true);
    check("v1.25.16+k3s1", true);
    check("v1.26.0", false);
    check("v1.37.0", false);
    check("unknown", false);
}

#[test]
fn a_server_that_hides_its_version_is_not_refused() {
    let api = Api::start(|_| status(403, "Forbidden"));
    let bootstrap = Kubeconfig::parse(&api.kubeconfig("")).unwrap();
    let testbed = testbed(CalledAs::Kubewright, "");
    assert!(testbed.run(async |context| check_server(context, &bootstrap).await).0.is_ok());
}

#[test]
fn settings_with_which_the_kubelet_does_not_start_are_refused() {
    let check = |config: &str, expected: Option<&str>| {
        let testbed = testbed(CalledAs::Kubewright, "");
        let (checked, _) = testbed.run(async |context| check_settings(context, config));
        let expected = expected.map(|field| {
            format!("the kubelet does not start on Windows with {field}, which its configuration has")
        });
        assert_eq!(checked.err().map(|e| e.to_string()), expected);
    };
    check("cgroupDriver: systemd\n", None);
    check("singleProcessOOMKill: false\n", Some("singleProcessOOMKill"));
    check("userNamespaces: {idsPerPod: 65536}\n", Some("userNamespaces"));
}
