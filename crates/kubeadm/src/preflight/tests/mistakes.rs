//! Typical mistakes, and the messages of `kubewright` for them. Under the name `kubeadm`, the messages are kubeadm's.

use std::io::ErrorKind;

use cri::{Call, Error, Failure, Service};

use crate::CalledAs;
use crate::context::finding::Severity;
use crate::preflight::runtime::RuntimeAnswers;
use crate::preflight::{IgnoredChecks, View, checks, run};
use crate::testbed::configuration::{INIT, init};
use crate::testbed::fake_host::{FakeHost, runtime};

fn unreachable(kind: ErrorKind) -> RuntimeAnswers {
    let socket = "/run/containerd/containerd.sock";
    let failure = Failure::Dial { socket: socket.into(), kind, reason: "no".into() };
    let call = Call::Connect { service: Service::Runtime, endpoint: format!("unix://{socket}") };
    RuntimeAnswers(Err(Error { call, failure }))
}

/// The findings of `init` on a machine, one per line, each with its cause and the beginning of its remedy.
fn found(called_as: CalledAs, host: &FakeHost, runtime: &RuntimeAnswers) -> Vec<String> {
    let mut view = View::new(host, runtime);
    view.called_as = called_as;
    let report = run(&checks::init(&init(INIT)), &view, &IgnoredChecks::default());
    let line = |finding: &crate::context::finding::Finding| {
        let cause = finding.cause.as_ref().map(|cause| format!(" ({cause})")).unwrap_or_default();
        let remedy = finding.remedy.clone().unwrap_or_default();
        format!("{}{cause}: {remedy}", finding.message)
    };
    report.findings.iter().filter(|finding| finding.severity == Severity::Error).map(line).collect()
}

#[test]
fn one_cause_has_one_clear_answer() {
    let check = |change: fn(&mut FakeHost), answers: RuntimeAnswers, expected: &str| {
        let mut host = FakeHost::ready();
        change(&mut host);
        assert_eq!(found(CalledAs::Kubewright, &host, &answers), [expected]);
        assert!(
            found(CalledAs::Kubeadm, &host, &answers).len() > 1,
            "the reference tells consequences as well"
        );
    };
    check(
        |_| {},
        unreachable(ErrorKind::NotFound),
        "there is no container runtime on this host (/run/containerd/containerd.sock does not exist, and no containerd is \
         installed): install everything that a node needs: kubewright node prepare --bundle FILE, or install one: apt-get \
         install containerd",
    );
    check(
        |host| _ = host.programs.insert("containerd"),
        unreachable(ErrorKind::NotFound),
        "the container runtime is not running (containerd is installed, but /run/containerd/containerd.sock does not exist): \
         start it now and at boot: systemctl enable --now containerd",
    );
    check(
        |_| {},
        unreachable(ErrorKind::ConnectionRefused),
        "the container runtime is not running (nothing is listening on /run/containerd/containerd.sock): find out why: \
         systemctl status containerd; then restart it: systemctl restart containerd",
    );
    check(
        |host| _ = host.programs.remove("kubelet"),
        runtime(),
        "the kubelet is not installed: install everything that a node needs: kubewright node prepare --bundle FILE, or add \
         the repository pkgs.k8s.io and install the package kubelet",
    );
    check(
        |host| host.addresses = vec![[192, 168, 50, 1].into()],
        runtime(),
        "10.1.2.3 is not an address of this host, which has 192.168.50.1: --apiserver-advertise-address 192.168.50.1, or \
         localAPIEndpoint.advertiseAddress in the file. If clients reach the API server at 10.1.2.3, for example \
         through NAT, add --apiserver-cert-extra-sans 10.1.2.3",
    );
}
