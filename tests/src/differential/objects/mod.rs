//! Tests of cluster objects: runs the phases that talk to an API server, and collects every object that they create or change.
//!
//! - [`arena`]: the cluster, as this process sees it;
//! - [`servers`]: the cluster inside its namespaces, bare etcd and API server;
//! - [`api`]: its API;
//! - [`render`]: objects rendered as text.

mod api;
mod arena;
mod render;
mod servers;

use std::time::{Duration, Instant};

use dev::components::ComponentSet;

use super::arms::Arms;
use super::case::{CONFIG, Case};
use super::compare::{Documents, Side};
use super::documents::documents;
use super::files::{command_line, plan, prepare, reader};
use super::mask::Mask;
use crate::sandbox::{Network, Seed};
pub use arena::ArenaError;
use arena::{Answer, Arena, Kubeconfigs, Request, Settings};
pub use servers::run_hidden_helper_if_asked;

/// The default commands of a case.
const COMMANDS: &[&str] = &[
    "init phase certs all",
    "init phase upload-config all",
    "init phase upload-certs --upload-certs",
    "init phase mark-control-plane",
    "init phase bootstrap-token",
    "init phase addon all",
];

/// The result of a case with one of the programs.
pub struct ObjectRun {
    /// The output, files and objects.
    pub documents: Result<Documents, ArenaError>,
    pub took: Duration,
}

/// Whether a case has commands to run against a cluster.
pub fn has_commands(case: &Case) -> bool {
    case.object_commands.as_ref().is_none_or(|commands| !commands.is_empty())
}

/// Runs the cases one after the other with one of the programs, each in a cluster with matching settings, and passes each
/// result to `hand_over`.
pub fn run(
    arms: &Arms,
    side: Side,
    set: &ComponentSet,
    cases: &[&Case],
    mask: &Mask,
    mut hand_over: impl FnMut(ObjectRun),
) {
    let mut arena: Option<Arena> = None;
    for case in cases {
        let begin = Instant::now();
        let documents = run_case(arms, side, set, case, &mut arena).map(|answer| read(case, answer, mask));
        hand_over(ObjectRun { documents, took: begin.elapsed() });
    }
}

/// Sorts the cases by cluster settings, so that few clusters have to be started.
pub fn in_order(mut cases: Vec<(String, &Case)>) -> Vec<(String, &Case)> {
    cases.sort_by(|(_, a), (_, b)| (&a.service_range, a.port).cmp(&(&b.service_range, b.port)));
    cases
}

fn run_case(
    arms: &Arms,
    side: Side,
    set: &ComponentSet,
    case: &Case,
    arena: &mut Option<Arena>,
) -> Result<Answer, ArenaError> {
    let settings = Settings { service_range: case.service_range.clone(), port: case.port };
    let fitting = arena.take().filter(|arena| arena.settings == settings);
    let mut current = fitting.map_or_else(|| Arena::start(arms, set, settings), Ok)?;
    let answer = current.ask(&request(arms, side, case, &current))?;
    // The cluster is kept only on success, so after a failure the next case gets a new one.
    *arena = Some(current);
    Ok(answer)
}

fn request(arms: &Arms, side: Side, case: &Case, arena: &Arena) -> Request {
    let usual = || COMMANDS.iter().map(|command| format!("{command} --config {CONFIG}")).collect();
    let commands = case.object_commands.clone().unwrap_or_else(usual);
    let mut plan = plan(arms, side, case, &[]);
    plan.network = Network::Surrounding;
    plan.prepare = prepare(&format!("{}\n{}", case.prepare, case.object_prepare));
    plan.commands = commands.iter().map(|command| command_line(command)).collect();
    let Kubeconfigs { admin, super_admin, authority: [certificate, key] } = &arena.kubeconfigs;
    let files = [
        ("/etc/kubernetes/admin.conf", admin),
        ("/etc/kubernetes/super-admin.conf", super_admin),
        ("/srv/cluster/ca.crt", certificate),
        ("/srv/cluster/ca.key", key),
    ];
    plan.seeds.extend(files.map(|(path, content)| Seed { path: path.to_owned(), content: content.clone() }));
    Request { plan, node: case.node.clone() }
}

fn read(case: &Case, answer: Answer, mask: &Mask) -> Documents {
    let reader = reader(case, &answer.outcome);
    let mut documents = documents(&answer.outcome, &reader);
    for (path, mut object) in answer.objects {
        mask.object(&mut object);
        documents.insert(path, render::render(&object, &reader));
    }
    documents
}
