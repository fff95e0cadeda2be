//! Runs checks and collects what they find.

use std::thread::{self, ScopedJoinHandle};

use super::check::Check;
use super::{
    IgnoredChecks, Report, View, external_etcd, extra, files, hostname, kubelet_version, kubernetes_version,
    machine, port, program, proxy, runtime, services, swap, system, windows,
};
use crate::Difference;
use crate::context::finding::{Finding, Problem, Severity};

/// The result of one check.
#[derive(Debug, Default)]
pub(super) struct Outcome {
    pub problems: Vec<Problem>,
    /// A readable log of everything that the check inspected.
    pub transcript: Option<String>,
}

impl<P: IntoIterator<Item = Problem>> From<P> for Outcome {
    fn from(problems: P) -> Self {
        Self { problems: problems.into_iter().collect(), transcript: None }
    }
}

/// Runs the checks, and reports in their order. A failed check does not stop the others, so that the user sees all problems at once.
pub fn run(checks: &[Check], view: &View<'_>, ignored: &IgnoredChecks) -> Report {
    let mut report = Report::default();
    for (check, Outcome { mut problems, transcript }) in checks.iter().zip(outcomes(checks, view)) {
        // kubeadm prints the warnings of a check before its errors.
        problems.sort_by_key(|problem| problem.severity == Severity::Error);
        let problems = problems
            .into_iter()
            .map(|problem| windows::reworded(view, check, problem.in_words_of(view.called_as)));
        report.findings.extend(problems.map(|problem| Finding {
            check: check.name(),
            code: check.code(),
            severity: problem.severity,
            message: problem.message,
            cause: problem.cause,
            remedy: problem.remedy,
        }));
        report.verification = report.verification.or(transcript);
    }
    report.ignore(ignored);
    if view.called_as.does(Difference::ReportsCausesOnce) {
        report.tell_once();
    }
    report
}

/// The checks that wait for another program run beside the others. `kubelet --version` alone takes a tenth of a `join`.
fn outcomes(checks: &[Check], view: &View<'_>) -> Vec<Outcome> {
    let is_slow = |check: &Check| {
        matches!(check, Check::KubeletVersion { .. } | Check::Service { .. } | Check::Firewalld { .. })
    };
    thread::scope(|scope| {
        let start = |check| thread::Builder::new().spawn_scoped(scope, move || outcome(check, view)).ok();
        let threads: Vec<_> =
            checks.iter().map(|check| is_slow(check).then(|| start(check)).flatten()).collect();
        let finish = |(check, thread): (&Check, Option<ScopedJoinHandle<'_, Outcome>>)| {
            thread.and_then(|thread| thread.join().ok()).unwrap_or_else(|| outcome(check, view))
        };
        checks.iter().zip(threads).map(finish).collect()
    })
}

fn outcome(check: &Check, view: &View<'_>) -> Outcome {
    match check {
        Check::PrivilegedUser => machine::check_user(view).into(),
        Check::Processors { required } => machine::check_processors(view, *required).into(),
        Check::Memory { required } => machine::check_memory(view, *required).into(),
        Check::KubernetesVersion { target, program } => kubernetes_version::check(target, program).into(),
        Check::Firewalld { ports, ranges } => services::check_firewalld(view, ports, ranges).into(),
        Check::PortFree { address, port } => port::check(view, address, *port).into(),
        Check::FileFree { path } => files::check_free(view, path).into(),
        Check::DirectoryFree { path } => files::check_directory_free(view, path).into(),
        Check::EtcdClientFile { path } => files::check_exists(view, path).into(),
        Check::KernelSetting { path, value } => files::check_setting(view, path, value).into(),
        Check::Program { name } => program::check(view, name).into(),
        Check::Proxy { host } => proxy::check_host(view.proxies, host).into(),
        Check::ProxyOfSubnet { subnet } => proxy::check_subnet(view.proxies, subnet).into(),
        Check::Runtime => runtime::check(view.host, view.runtime).into(),
        Check::RuntimeVersion { required_in } => {
            runtime::check_version(view.host, view.runtime, required_in).into()
        }
        Check::Swap => swap::check(view).into(),
        Check::System { kubelet } => system::check(view, *kubelet),
        Check::Hostname { node_name } => hostname::check(view, node_name).into(),
        Check::KubeletVersion { control_plane, minimum } => {
            kubelet_version::check(view, control_plane.as_deref(), minimum).into()
        }
        Check::Service { name, .. } => services::check(view, name).into(),
        Check::ExternalEtcdVersion => external_etcd::check(view.external_etcd).into(),
        Check::Extra(extra) => extra::check(view, extra).into(),
    }
}
