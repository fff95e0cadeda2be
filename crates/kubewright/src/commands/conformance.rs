//! `conformance`: runs upstream's tests, and shows the results as text or JSON.

mod node;
mod progress;
mod report;

use std::path::{Path, PathBuf};

use conformance::ConformanceError;
use conformance::cluster::{ClusterReport, ClusterRequest, clean, test};
use conformance::node::run_inside;
use conformance::readiness::{Downloads, Node, NodeSystem};
use conformance::selection::{Mode, TestFilter, pattern};
use host::{Code, HostError};
use kubeadm::token::find_kubeconfig;
use progress::with_progress;
use report::{save, seconds, tests, text, verdict};

use super::format::format;
use super::private_cache::private_cache;
use super::{Command, Failure, bundle, wait};
use crate::cli::names;
use crate::cli::task::Conformance;
use crate::render;
use crate::render::document::Document;
use crate::render::own_voice::indent;

/// The upper limit for `--parallel`.
const MAX_PARALLEL: i32 = 100;

/// Dispatches the subcommands of `conformance`.
pub fn run(command: &Command<'_>, task: Conformance) -> Result<(), Failure> {
    match task {
        Conformance::Cluster if command.invocation.flags.bool(names::CLEANUP) => run_cleanup(command),
        Conformance::Cluster => run_cluster(command),
        Conformance::Node => node::run(command),
        // Not for users: `conformance node` starts this subcommand inside the Linux namespaces of its tests.
        Conformance::Inside => {
            let directory = command.invocation.positionals.first().map(PathBuf::from).unwrap_or_default();
            wait(run_inside(command.context, &directory, render::print))
        }
    }
}

fn failed(error: ConformanceError) -> Failure {
    Failure::of(&error)
}

fn usage(message: String) -> Failure {
    let help = "see: kubewright conformance cluster --help";
    Failure::invalid(Code("conformance.usage"), message, Some(help.into()))
}

fn kubeconfig(command: &Command<'_>) -> PathBuf {
    match command.invocation.flags.string(names::KUBECONFIG) {
        "" => find_kubeconfig(command.context.host, command.context.environment),
        path => path.into(),
    }
}

fn run_cleanup(command: &Command<'_>) -> Result<(), Failure> {
    let kubeconfig = kubeconfig(command);
    let removed =
        with_progress(command.context, |context| wait(clean(context, &kubeconfig)))?.map_err(failed)?;
    render::print(&match removed.as_slice() {
        [] => "Nothing is left of earlier runs.\n".to_owned(),
        removed => format!("Removed: {}\n", indent(&removed.join("\n"))),
    });
    Ok(())
}

fn run_cluster(command: &Command<'_>) -> Result<(), Failure> {
    let format = format(command)?;
    let request = request(command)?;
    let report = with_progress(command.context, |context| wait(test(context, &request)))?.map_err(failed)?;
    let document = document(&request, &report);
    save(command, &request.results, &document)?;
    let rendered = format.render(&[document]).map_err(|e| Failure::of(&e))?;
    let title = format!("Kubernetes {}", report.cluster_version);
    render::print(&rendered.unwrap_or_else(|| text(&title, &request.results, &report.outcome, report.took)));
    verdict(&report.outcome, report.is_interrupted, &request.results)
}

fn request(command: &Command<'_>) -> Result<ClusterRequest, Failure> {
    let flags = &command.invocation.flags;
    let processes = flags.int32(names::PARALLEL);
    let processes = usize::try_from(processes).ok().filter(|_| (1..=MAX_PARALLEL).contains(&processes));
    let processes = processes.ok_or_else(|| usage(format!("--parallel must be from 1 to {MAX_PARALLEL}")))?;
    Ok(ClusterRequest {
        kubeconfig: kubeconfig(command),
        bundle: bundle_path(command)?,
        pin: bundle::pin(flags)?,
        filter: test_filter(command)?,
        system: match flags.string(names::NODE_OS) {
            "windows" => NodeSystem::Windows,
            _ => NodeSystem::Linux,
        },
        processes,
        downloads: if flags.bool(names::PULL) { Downloads::Allowed } else { Downloads::Forbidden },
        cache: private_cache(command.context)?,
        results: results(command)?,
    })
}

/// The bundle that has the tests.
fn bundle_path(command: &Command<'_>) -> Result<PathBuf, Failure> {
    match command.invocation.flags.string(names::BUNDLE) {
        "" => {
            let message = "--bundle is required; create one: kubewright bundle create --with conformance";
            Err(usage(message.into()))
        }
        bundle => Ok(bundle.into()),
    }
}

fn test_filter(command: &Command<'_>) -> Result<TestFilter, Failure> {
    let flags = &command.invocation.flags;
    let mode = match flags.string(names::MODE) {
        "full" => Mode::Full,
        _ => Mode::Quick,
    };
    let focus = pattern(names::FOCUS.text(), flags.string(names::FOCUS)).map_err(failed)?;
    let skip = pattern(names::SKIP.text(), flags.string(names::SKIP)).map_err(failed)?;
    Ok(TestFilter { mode, focus, skip })
}

/// Creates the results directory, and returns its absolute path.
fn results(command: &Command<'_>) -> Result<PathBuf, Failure> {
    let named = match command.invocation.flags.string(names::RESULTS) {
        "" => command.context.clock.now().strftime("conformance-%Y%m%d-%H%M%S").to_string(),
        named => named.to_owned(),
    };
    let unusable = |source| Failure::of(&HostError::file("create", &named, source));
    let path = std::path::absolute(Path::new(&named)).map_err(unusable)?;
    command.context.host.create_directories(&path, 0o755).map_err(|e| Failure::of(&e))?;
    Ok(path)
}

fn number(number: usize) -> Document {
    Document::Number(i64::try_from(number).unwrap_or(i64::MAX))
}

fn document(request: &ClusterRequest, report: &ClusterReport) -> Document {
    let node = |node: &Node| {
        Document::Object(vec![
            ("name", Document::text(node.name.as_str())),
            ("kubelet", Document::text(node.kubelet.as_str())),
            ("system", Document::text(node.system.as_str())),
            ("kernel", Document::text(node.kernel.as_str())),
            ("runtime", Document::text(node.runtime.as_str())),
            ("tested", Document::Bool(node.is_tested)),
        ])
    };
    let mode = match request.filter.mode {
        Mode::Quick => "quick",
        Mode::Full => "full",
    };
    let system = match request.system {
        NodeSystem::Linux => "linux",
        NodeSystem::Windows => "windows",
    };
    let pattern = |pattern: &Option<_>| match pattern {
        Some(pattern) => Document::text(format!("{pattern}")),
        None => Document::Null,
    };
    let [failed, skipped, passed] = tests(&report.outcome);
    Document::own_kind(
        "ConformanceReport",
        [
            ("clusterVersion", Document::text(report.cluster_version.as_str())),
            ("testsVersion", Document::text(report.tests_version.as_str())),
            ("bundle", Document::text(format!("sha256:{}", report.bundle))),
            ("nodes", Document::List(report.nodes.iter().map(node).collect())),
            ("mode", Document::text(mode)),
            ("nodeOs", Document::text(system)),
            ("focus", pattern(&request.filter.focus)),
            ("skip", pattern(&request.filter.skip)),
            ("parallel", number(request.processes)),
            ("started", Document::text(report.begun.strftime("%Y-%m-%dT%H:%M:%SZ").to_string())),
            ("seconds", seconds(report.took)),
            ("interrupted", Document::Bool(report.is_interrupted)),
            failed,
            skipped,
            passed,
            ("removed", Document::texts(report.removed.iter().map(String::as_str))),
        ],
    )
}
