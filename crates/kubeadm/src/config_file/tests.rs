//! Tests of configuration files on an in-memory machine.

use std::sync::Mutex;

use super::*;
use crate::context::finding::{Finding, Severity};
use crate::testbed::Testbed;
use crate::testbed::fake_host::FakeHost;
use crate::{CalledAs, Reporter};

const CLUSTER: &str =
    "apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\nkubernetesVersion: v1.37.0\n";
const INIT: &str = "---\napiVersion: kubeadm.k8s.io/v1beta4\nkind: InitConfiguration\nlocalAPIEndpoint: {advertiseAddress: 10.0.0.5}\n";
const JOIN: &str = "apiVersion: kubeadm.k8s.io/v1beta4\nkind: JoinConfiguration\n\
                    discovery: {file: {kubeConfigPath: /disc.conf}}\n";

fn machine(text: &str) -> FakeHost {
    let mut machine = FakeHost::ready();
    machine.file("/c.yaml", text);
    machine
}

fn run_validate(machine: FakeHost) -> Result<(), String> {
    let testbed = Testbed::new(machine);
    let operation = async |context: Context<'_>| {
        validate(context, Path::new("/c.yaml"), Experimental::Refused, Deprecated::Allowed).await
    };
    testbed.run(operation).0.map_err(|e| host::Diagnostic::of(&e).one_line())
}

fn run_migrate(machine: FakeHost) -> Result<String, String> {
    migrate_as(CalledAs::Kubeadm, machine)
}

fn migrate_as(called_as: CalledAs, machine: FakeHost) -> Result<String, String> {
    let mut testbed = Testbed::new(machine);
    testbed.called_as = called_as;
    let operation =
        async |context: Context<'_>| migrate(context, Path::new("/c.yaml"), Experimental::Refused).await;
    testbed.run(operation).0.map_err(|e| host::Diagnostic::of(&e).one_line())
}

#[track_caller]
fn check(text: &str, expected: Result<(), &str>) {
    assert_eq!(run_validate(machine(text)), expected.map_err(String::from), "{text}");
}

#[test]
fn files_are_judged_as_the_reference_judges_them() {
    check(&format!("{CLUSTER}{INIT}"), Ok(()));
    check(&format!("{CLUSTER}{INIT}").replace("v1.37.0", "stable-1"), Ok(()));
    check(
        &format!("{CLUSTER}foo: bar\n{INIT}"),
        Err(
            "error unmarshaling configuration schema.GroupVersionKind{Group:\"kubeadm.k8s.io\", Version:\"v1beta4\", \
             Kind:\"ClusterConfiguration\"}: strict decoding error: unknown field \"foo\"",
        ),
    );
    check(
        "a: b",
        Err(
            "invalid configuration for GroupVersionKind /, Kind=: kind and apiVersion is mandatory information that \
             must be specified",
        ),
    );
}

#[test]
fn a_file_that_is_named_for_discovery_must_exist() {
    check(
        JOIN,
        Err(
            "discovery.file.kubeConfigPath: Invalid value: \"/disc.conf\": not a valid HTTPS URL or a file on disk",
        ),
    );
    let mut machine = machine(JOIN);
    machine.file("/disc.conf", "");
    assert_eq!(run_validate(machine), Ok(()));
}

#[test]
fn a_file_that_is_not_there_is_named() {
    assert_eq!(run_migrate(FakeHost::ready()).unwrap_err(), "open /c.yaml: no such file or directory");
}

#[test]
fn what_a_file_leaves_open_is_filled_in() {
    let migrated = run_migrate(machine(&format!("{CLUSTER}{INIT}bootstrapTokens: [{{}}, {{}}]\n"))).unwrap();
    assert_eq!(migrated.matches("  token: ").count(), 2, "{migrated}");
    assert!(migrated.contains("name: vm\n"), "{migrated}");
}

#[test]
fn only_as_kubeadm_documents_for_other_commands_are_called_ignored() {
    for (called_as, expected) in [(CalledAs::Kubeadm, 3), (CalledAs::Kubewright, 0)] {
        let mut machine = machine(&format!("{CLUSTER}{INIT}---\n{JOIN}"));
        machine.file("/disc.conf", "");
        let mut testbed = Testbed::new(machine);
        testbed.called_as = called_as;
        let operation = async |context: Context<'_>| {
            validate(context, Path::new("/c.yaml"), Experimental::Refused, Deprecated::Allowed).await.is_ok()
        };
        assert!(testbed.run(operation).0);
        let ignored = testbed.warnings().iter().filter(|warning| warning.contains("Ignored")).count();
        assert_eq!(ignored, expected, "{called_as:?}");
    }
}

/// The result of validating a file as `kubewright`.
fn judged(file: &str) -> Result<(), String> {
    let mut machine = machine(file);
    machine.file("/disc.conf", "");
    let mut testbed = Testbed::new(machine);
    testbed.called_as = CalledAs::Kubewright;
    let operation = async |context: Context<'_>| {
        validate(context, Path::new("/c.yaml"), Experimental::Refused, Deprecated::Allowed).await
    };
    testbed.run(operation).0.map_err(|error| match error {
        ConfigFileError::Unworkable(error) => error.findings()[0].message.clone(),
        other => host::Diagnostic::of(&other).one_line(),
    })
}

#[test]
fn what_init_refuses_is_not_valid() {
    let judge = |cluster: &str, expected: Option<&str>| {
        let refused = judged(&format!("{CLUSTER}{cluster}{INIT}")).err();
        assert_eq!(refused.is_some(), expected.is_some(), "{cluster}: {refused:?}");
        let refused = refused.unwrap_or_default();
        assert!(refused.contains(expected.unwrap_or_default()), "{cluster}: {refused}");
        // kubeadm accepts all of these files.
        check(&format!("{CLUSTER}{cluster}{INIT}"), Ok(()));
    };
    judge("", None);
    judge("networking: {podSubnet: 10.100.0.0/16}\n", Some("overlap"));
    judge("controlPlaneEndpoint: localhost\n", Some("is a loopback address"));
    judge("controlPlaneEndpoint: 'fd00::1:6443'\n", Some("write [fd00::1]:6443"));
    let certificates = "{name: mine, hostPath: /a, mountPath: /etc/ssl/certs}";
    judge(
        &format!("apiServer: {{extraVolumes: [{certificates}]}}\n"),
        Some("the volumes ca-certs and mine are both mounted at /etc/ssl/certs"),
    );
}

#[test]
fn what_join_refuses_is_not_valid() {
    let judge = |arguments: &str, expected: Result<(), &str>| {
        let file = format!("{JOIN}nodeRegistration: {{kubeletExtraArgs: [{arguments}]}}\n");
        assert_eq!(judged(&file), expected.map_err(String::from), "{arguments}");
    };
    judge("{name: node-labels, value: disk=ssd}", Ok(()));
    judge(
        "{name: node-labels, value: node-role.kubernetes.io/x=}",
        Err(
            "kubelet would not start: nodeRegistration.kubeletExtraArgs has the label node-role.kubernetes.io/x, which a \
             node cannot give itself",
        ),
    );
    judge(
        "{name: container-runtime, value: remote}",
        Err(
            "kubelet would not start: nodeRegistration.kubeletExtraArgs has the argument container-runtime, which it does \
             not know",
        ),
    );
}

#[test]
fn only_as_kubewright_the_configurations_of_components_are_kept() {
    let kubelet = "apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\ncgroupDriver: cgroupfs # until May\n";
    let file = format!("{kubelet}---\n{}", CLUSTER.replace("v1beta4", "v1beta3"));
    let migrated = migrate_as(CalledAs::Kubewright, machine(&file)).unwrap();
    assert!(migrated.contains("kubeadm.k8s.io/v1beta4\n"), "{migrated}");
    assert!(migrated.ends_with(&format!("---\n{kubelet}")), "{migrated}");
    let as_kubeadm = run_migrate(machine(&format!("{kubelet}---\n{CLUSTER}"))).unwrap();
    assert!(!as_kubeadm.contains("KubeletConfiguration"), "{as_kubeadm}");
}

#[test]
fn only_as_kubewright_a_file_with_nothing_to_convert_is_refused() {
    let master = "apiVersion: kubeadm.k8s.io/v1alpha1\nkind: MasterConfiguration\n";
    for file in ["", master] {
        assert_eq!(run_migrate(machine(file)), Ok(String::new()), "{file}");
        assert!(migrate_as(CalledAs::Kubewright, machine(file)).is_err(), "{file}");
    }
}

/// The output and the warnings of `config migrate` as `kubewright`.
fn migrate_with_warnings(file: &str) -> (String, Vec<String>) {
    let mut testbed = Testbed::new(machine(file));
    testbed.called_as = CalledAs::Kubewright;
    let operation =
        async |context: Context<'_>| migrate(context, Path::new("/c.yaml"), Experimental::Refused).await;
    let migrated = testbed.run(operation).0.unwrap();
    (migrated, testbed.warnings())
}

#[test]
fn what_no_program_takes_any_more_is_left_out_of_an_old_file() {
    let proxy = "apiVersion: kubeproxy.config.k8s.io/v1alpha1\nkind: KubeProxyConfiguration\nmode: nftables\n\
                 udpIdleTimeout: 250ms\nconntrack: {max: null, maxPerCore: 32768}\n";
    for (version, field) in
        [("v1beta1", "noSuchField: 1\n"), ("v1beta2", "noSuchField: 1\n"), ("v1beta3", "")]
    {
        let file = format!(
            "{}scheduler: {{extraArgs: {{address: 0.0.0.0, v: '2'}}}}\n{field}---\n{}nodeRegistration: \
             {{kubeletExtraArgs: {{network-plugin: cni, v: '3'}}}}\n---\n{proxy}",
            CLUSTER.replace("v1beta4", version),
            INIT.trim_start_matches("---\n").replace("v1beta4", version),
        );
        let (migrated, warnings) = migrate_with_warnings(&file);
        for gone in ["udpIdleTimeout", "max:", "0.0.0.0", "network-plugin", "noSuchField"] {
            assert!(!migrated.contains(gone), "{version}: {gone}: {migrated}");
        }
        for kept in ["maxPerCore: 32768", "mode: nftables", "value: \"2\"", "value: \"3\""] {
            assert!(migrated.contains(kept), "{version}: {kept}: {migrated}");
        }
        let told = warnings.iter().filter(|warning| warning.contains("dropped")).count();
        assert_eq!(told, 4 + usize::from(!field.is_empty()), "{warnings:?}");
        let mut result = machine(&migrated);
        result.file("/c.yaml", &migrated);
        assert_eq!(run_validate(result), Ok(()), "{version}");
    }
}

#[test]
fn what_is_gone_is_replaced_in_every_old_file() {
    for version in ["v1beta2", "v1beta3"] {
        let file = format!(
            "{}imageRepository: k8s.gcr.io\n{}nodeRegistration: {{criSocket: /var/run/dockershim.sock}}\n---\n\
             apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\ndynamicConfigDir: /a\nmaxPods: 99\n",
            CLUSTER.replace("v1beta4", version),
            INIT.replace("v1beta4", version),
        );
        let (migrated, warnings) = migrate_with_warnings(&file);
        for gone in ["k8s.gcr.io", "dockershim", "dynamicConfigDir"] {
            assert!(!migrated.contains(gone), "{version}: {gone}: {migrated}");
        }
        assert!(migrated.contains("imageRepository: registry.k8s.io"), "{version}: {migrated}");
        assert!(migrated.contains("maxPods: 99"), "{version}: {migrated}");
        assert_eq!(warnings.len(), 3, "{version}: {warnings:?}");
    }
}

/// Collects the findings of checks.
#[derive(Default)]
struct Findings(Mutex<Vec<Finding>>);

impl Reporter for Findings {
    fn event(&self, event: &Event) {
        if let Event::Finding(finding) = event {
            self.0.lock().unwrap().push(finding.clone());
        }
    }
}

#[test]
fn only_as_kubewright_people_are_warned_of_what_the_new_file_would_be_refused_for() {
    let file = format!(
        "{CLUSTER}controllerManager: {{extraArgs: [{{name: cloud-provider, value: aws}}]}}\n{INIT}---\n{JOIN}\
         nodeRegistration: {{kubeletExtraArgs: [{{name: container-runtime, value: remote}}]}}\n"
    );
    let expected = ["the cloud provider aws", "the argument container-runtime"];
    for (called_as, expected) in [(CalledAs::Kubeadm, &[][..]), (CalledAs::Kubewright, &expected[..])] {
        let mut machine = machine(&file);
        machine.file("/disc.conf", "");
        let mut testbed = Testbed::new(machine);
        testbed.called_as = called_as;
        let reporter = Findings::default();
        let operation = async |context: Context<'_>| {
            let context = Context { reporter: &reporter, ..context };
            migrate(context, Path::new("/c.yaml"), Experimental::Refused).await
        };
        assert!(testbed.run(operation).0.unwrap().contains("value: aws"));
        let found = reporter.0.into_inner().unwrap();
        assert_eq!(found.len(), expected.len(), "{found:?}");
        for (finding, expected) in found.iter().zip(expected) {
            assert!(finding.message.contains(expected), "{finding:?}");
            assert_eq!(finding.severity, Severity::Warning);
        }
    }
}

#[test]
fn nobody_is_sent_in_a_circle() {
    let mut testbed =
        Testbed::new(machine("apiVersion: kubeadm.k8s.io/v1beta1\nkind: MasterConfiguration\n"));
    testbed.called_as = CalledAs::Kubewright;
    let operation =
        async |context: Context<'_>| migrate(context, Path::new("/c.yaml"), Experimental::Refused).await;
    let help = testbed.run(operation).0.unwrap_err().help().unwrap_or_default();
    assert!(!help.contains("config migrate"), "{help}");
}
