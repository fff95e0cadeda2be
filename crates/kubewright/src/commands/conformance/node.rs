//! `conformance node`: whether this machine is fit to be a node.

use std::path::Path;

use conformance::node::{NodeRequest, test as test_node};
use kubeadm::Context;

use super::progress::with_progress;
use super::report::{save, seconds, tests, text, verdict};
use super::{bundle_path, failed, results, test_filter};
use crate::cli::names;
use crate::commands::format::format;
use crate::commands::private_cache::private_cache;
use crate::commands::{Command, Failure, bundle};
use crate::render;
use crate::render::document::Document;

pub(super) fn run(command: &Command<'_>) -> Result<(), Failure> {
    let format = format(command)?;
    let flags = &command.invocation.flags;
    let config =
        Some(Path::new(flags.string(names::CONFIG)).to_owned()).filter(|path| *path != Path::new(""));
    let request = NodeRequest {
        bundle: bundle_path(command)?,
        pin: bundle::pin(flags)?,
        filter: test_filter(command)?,
        config,
        cache: private_cache(command.context)?,
        results: results(command)?,
    };
    let test = |context: Context<'_>| test_node(context, &request, &["conformance", "inside"]);
    let report = with_progress(command.context, test).map_err(failed)?;
    let outcome = &report.outcome;
    let [failures, skipped, passed] = tests(outcome);
    let document = Document::own_kind(
        "NodeConformanceReport",
        [
            ("testsVersion", Document::text(report.tests_version.as_str())),
            ("bundle", Document::text(format!("sha256:{}", report.bundle))),
            ("started", Document::text(report.begun.strftime("%Y-%m-%dT%H:%M:%SZ").to_string())),
            ("seconds", seconds(report.took)),
            ("interrupted", Document::Bool(report.is_interrupted)),
            failures,
            skipped,
            passed,
        ],
    );
    save(command, &request.results, &document)?;
    let rendered = format.render(&[document]).map_err(|e| Failure::of(&e))?;
    let title = format!("Node conformance {}", report.tests_version);
    render::print(&rendered.unwrap_or_else(|| text(&title, &request.results, outcome, report.took)));
    verdict(outcome, report.is_interrupted, &request.results)
}
