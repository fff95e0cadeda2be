//! Tests of the preflight checks on an in-memory Windows machine.

use cluster::api::{Documents, JoinDraft, ResolveFacts, System};
use cluster::release::Release;
use host::windows::{Service, ServiceState};

use super::*;
use crate::CalledAs;
use crate::actions::kubelet::windows::service;
use crate::context::finding::Finding;
use crate::preflight::runtime::RuntimeAnswers;
use crate::preflight::{Exemptions, IgnoredChecks, Report, run};
use crate::testbed::configuration::{facts, policy};
use crate::testbed::fake_host::{FakeHost, output, runtime, shown};

const CA: &str = "/etc/kubernetes/pki/ca.crt";

/// The checks of a worker node.
fn of_join() -> Vec<Check> {
    let text = "apiVersion: kubeadm.k8s.io/v1beta4\nkind: JoinConfiguration\ndiscovery:\n  bootstrapToken:\n    \
                apiServerEndpoint: 10.1.2.9:6443\n    token: abcdef.0123456789abcdef\n    unsafeSkipCAVerification: true\n";
    let draft =
        JoinDraft::load(&Documents::parse("join.yaml", text).unwrap(), policy(), &mut Vec::new()).unwrap();
    let facts = ResolveFacts { system: System::Windows, ..facts() };
    let config = draft.complete(&facts, &mut Vec::new()).unwrap().into_internal();
    checks(&FakeHost::plain_windows(), crate::preflight::checks::join(&config, Release::newest()))
}

/// A machine with the kubelet, and with this service.
fn with_service(service: Service) -> FakeHost {
    let mut host = FakeHost::plain_windows();
    host.programs.insert("kubelet");
    host.says("KubeletVersion", output(true, "Kubernetes v1.37.0\r\n"));
    host.windows.as_mut().unwrap().services.push((service, ServiceState::Stopped));
    host
}

fn prepared() -> FakeHost {
    with_service(service(&[]))
}

fn report(host: &FakeHost, called_as: CalledAs) -> Report {
    let runtime = runtime();
    let mut view = View::new(host, &runtime);
    view.called_as = called_as;
    run(&[vec![Check::PrivilegedUser], of_join()].concat(), &view, &IgnoredChecks::default())
}

fn lines(host: &FakeHost) -> Vec<String> {
    shown(&report(host, CalledAs::Kubeadm))
}

#[test]
fn the_checks_are_those_of_kubeadm_for_windows() {
    let names: Vec<String> = of_join().iter().map(|check| check.name().0).collect();
    let expected = [
        r"FileAvailable-\etc\kubernetes\kubelet.conf",
        r"FileAvailable-\etc\kubernetes\bootstrap-kubelet.conf",
        "CRI",
        "ContainerRuntimeVersion",
        "FileExisting-xcopy",
        "SystemVerification",
        "Hostname",
        "KubeletVersion",
        "Service-kubelet",
        "Port-10250",
        "FileAvailable-C:-etc-kubernetes-pki-ca.crt",
        "HTTPProxy",
    ];
    assert_eq!(names, expected);
}

#[test]
fn a_prepared_machine_passes_without_a_warning() {
    for called_as in [CalledAs::Kubeadm, CalledAs::Kubewright] {
        assert_eq!(shown(&report(&prepared(), called_as)), [""; 0]);
    }
}

#[test]
fn the_user_must_be_an_administrator() {
    let mut host = prepared();
    host.facts.uid = 1000;
    let expected =
        "[ERROR IsPrivilegedUser]: the kubeadm process must be run by a user with elevated privileges";
    assert_eq!(lines(&host), [expected]);
}

#[test]
fn files_of_an_earlier_cluster_are_named_as_kubeadm_names_them() {
    let mut host = prepared();
    host.file("/etc/kubernetes/kubelet.conf", "").file(CA, "");
    let expected = [
        r"[ERROR FileAvailable-\etc\kubernetes\kubelet.conf]: \etc\kubernetes\kubelet.conf already exists",
        "[ERROR FileAvailable-C:-etc-kubernetes-pki-ca.crt]: C:/etc/kubernetes/pki/ca.crt already exists",
    ];
    assert_eq!(lines(&host), expected);
}

#[test]
fn files_of_a_killed_run_are_no_obstacle() {
    let mut host = prepared();
    host.file("/etc/kubernetes/kubelet.conf", "").file(CA, "");
    let exempt =
        Exemptions { paths: [CA.into(), "/etc/kubernetes/kubelet.conf".into()].into(), ..Exemptions::none() };
    let runtime = runtime();
    let mut view = View::new(&host, &runtime);
    view.exempt = &exempt;
    assert_eq!(shown(&run(&of_join(), &view, &IgnoredChecks::default())), [""; 0]);
}

#[test]
fn a_machine_without_a_kubelet_is_sent_to_node_prepare() {
    let missing = "couldn't get kubelet version: cannot execute 'kubelet --version': executable file not found in %PATH%";
    let report = report(&FakeHost::plain_windows(), CalledAs::Kubeadm);
    let expected = [
        format!("[ERROR SystemVerification]: {missing}"),
        format!("[ERROR KubeletVersion]: {missing}"),
        "[WARNING Service-kubelet]: kubelet service does not exist".to_owned(),
    ];
    assert_eq!(shown(&report), expected);
    assert!(report.findings.iter().all(|finding| finding.remedy.as_deref() == Some(PREPARE)));
}

#[test]
fn the_service_of_another_tool_must_start_at_boot() {
    let check = |starts_at_boot: bool, called_as: CalledAs, expected: &[&str]| {
        let host = with_service(Service { command: vec!["nssm.exe".into()], starts_at_boot, ..service(&[]) });
        assert_eq!(shown(&report(&host, called_as)), expected);
    };
    let off = "[WARNING Service-kubelet]: kubelet service is not enabled, please run 'Set-Service 'kubelet' -StartupType Automatic'";
    check(false, CalledAs::Kubewright, &[off]);
    check(false, CalledAs::Kubeadm, &[]);
    check(true, CalledAs::Kubewright, &[]);
}

#[test]
fn a_name_that_does_not_resolve_names_no_name_server() {
    let mut host = prepared();
    host.lookup = Err("Der angegebene Host ist unbekannt");
    let expected = [
        "[WARNING Hostname]: hostname \"node-1\" could not be reached",
        "[WARNING Hostname]: hostname \"node-1\": lookup node-1: no such host",
    ];
    assert_eq!(lines(&host), expected);
}

#[test]
fn no_remedy_is_a_command_of_linux() {
    let mut host = FakeHost::plain_windows();
    (host.facts.uid, host.lookup) = (1000, Err("unknown"));
    host.programs.clear();
    host.file(CA, "").listening("0.0.0.0:10250");
    let runtime = RuntimeAnswers::unasked();
    let list = [vec![Check::PrivilegedUser], of_join()].concat();
    let findings = run(&list, &View::new(&host, &runtime), &IgnoredChecks::default()).findings;
    assert_eq!(findings.len(), 11);
    for Finding { remedy, .. } in findings {
        let remedy = remedy.unwrap();
        let of_linux = ["sudo", "systemctl", "journalctl", "apt-get", "package", "ss -", "mv ", "/etc/"];
        assert!(!of_linux.iter().any(|word| remedy.contains(word)), "{remedy}");
    }
}
