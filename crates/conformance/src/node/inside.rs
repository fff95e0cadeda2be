//! The part of a node test that runs inside the Linux namespaces.

use std::path::Path;

use kubeadm::context::event::Notice;
use kubeadm::{Context, Event, Reporter};
use serde_json::json;

use super::{Line, Order};
use crate::ConformanceError;
use crate::follow::follow;
use crate::ginkgo::{Ending, Suite};
use crate::selection::expression;

const SOCKET: &str = "unix:///run/containerd/containerd.sock";

/// Sends events to the process outside the namespaces, as one line of JSON each.
struct Relay {
    print: fn(&str),
}

impl Relay {
    fn send(&self, line: &Line) {
        (self.print)(&format!("{}\n", json!(line)));
    }
}

impl Reporter for Relay {
    fn event(&self, event: &Event) {
        match event {
            Event::Notice(Notice::Line(step)) => self.send(&Line::Step(step.clone())),
            Event::Item(progress) => self.send(&Line::Course(progress.message.clone())),
            // Running a suite reports nothing else.
            _ => {}
        }
    }
}

/// Runs the tests that `order.json` in the directory lists. `print` writes to standard output, which the outer process reads.
pub async fn run_inside(context: Context<'_>, directory: &Path, print: fn(&str)) {
    let relay = Relay { print };
    let ended = run(Context { reporter: &relay, ..context }, directory).await;
    relay.send(&ended.unwrap_or_else(|e| Line::Failed(host::Diagnostic::of(&e).one_line())));
}

async fn run(context: Context<'_>, directory: &Path) -> Result<Line, ConformanceError> {
    let path = directory.join("order.json");
    let order = context.host.read(&path)?.unwrap_or_default();
    let order: Order = serde_json::from_slice(&order)
        .map_err(|e| ConformanceError::Answer { program: path.clone(), reason: e.to_string() })?;
    let program = directory.join("bin/e2e_node.test");
    let log = order.results.join("output.log");
    let arguments = [
        format!("--ginkgo.focus={}", expression(&order.selected)),
        format!("--report-dir={}", order.results.display()),
        format!("--container-runtime-endpoint={SOCKET}"),
        format!("--kubelet-config-file={}", directory.join("kubelet.yaml").display()),
        "--node-name=conformance".into(),
        // The images were imported from the bundle.
        "--prepull-images=false".into(),
    ];
    let search = directory.join("bin");
    let suite = Suite {
        program: &program,
        // The tests look for the kubelet in the directory of their `argv[0]`.
        name: &program.to_string_lossy(),
        search: Some(&search),
        arguments: &arguments,
        scratch: &order.results,
        log: &log,
        // Some tests reconfigure the kubelet, so they cannot run in parallel.
        processes: 1,
    };
    context.say(format!("running {} tests", order.selected.len()));
    let (mut outcome, ending) = follow(context, &suite, &order.results, order.selected.len()).await?;
    if outcome.is_empty() && ending != Ending::Stopped {
        return Err(ConformanceError::NotBegun { log });
    }
    outcome.complete(&order.selected, &ending);
    Ok(Line::Ended { outcome, is_interrupted: ending == Ending::Stopped })
}
