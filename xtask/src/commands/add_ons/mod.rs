//! `cargo xtask campaign add-ons`: real charts and manifests under the field `manifests`, with Helm and kubectl as the judges.
//!
//! The judge takes each add-on through its steps first. Kubewright then does the same in the emptied cluster, and must leave the same
//! objects after each step. `functions.sh` has the steps, and `comparable.jq` says what is compared.

mod benchmark;
mod description;

use std::fmt::Write;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use self::description::{AddOn, Part};
use super::{BUILD, KEEP, VERBOSE, build, expect, open_lab};
use crate::arguments::{Arguments, Flag};
use crate::documents::in_tree;
use crate::documents::results::{WRITE, publish};
use crate::error::{Error, report};
use crate::fixture::{Fixture, Needs, Supplies, Tool, shell};
use crate::progress::Progress;

/// The variable that names the directory of add-ons.
const DIRECTORY_VARIABLE: &str = "KUBEWRIGHT_ADD_ONS";
/// The name of the campaign and of its cluster.
const NAME: &str = "add-ons";
const MACHINE: &str = "cp1";
const SOURCES: &str = "xtask/src/commands/add_ons";
/// The steps of an add-on that has a change. The others have only the first.
const STEPS: [&str; 4] = ["install", "change", "remove", "return"];
const METHOD: &str = "Each add-on is planned, installed, and applied again without a change. One with a change is then changed, removed, and \
    added again. After each step, its objects, its release and the Jobs that have run equal those of Helm or `kubectl apply --server-side`. \
    No image of an add-on runs: entries have `wait: false`, and the test completes the Pods of all Jobs, also those of hooks.";

const PAIRS: Flag =
    Flag { name: "--pairs", value: Some("NUMBER"), help: "measurements of the benchmark (default: 5)" };
const RESUME: Flag =
    Flag { name: "--resume", value: None, help: "use the kept cluster, also with another build" };
pub const FLAGS: &[Flag] =
    &[WRITE, PAIRS, Flag { help: "leave the cluster running", ..KEEP }, RESUME, VERBOSE, BUILD];

/// The cluster, and how the steps on it are reported.
struct Stage<'a> {
    fixture: Fixture<'a>,
    progress: &'a Progress,
    is_verbose: bool,
}

impl Stage<'_> {
    /// Runs a script with the campaign's functions, and returns its output.
    fn run(&self, subject: &str, variables: &str, script: &str) -> Result<String, Error> {
        let place = format!("{subject}: {script}");
        self.progress.tell(&place);
        let ended =
            self.fixture.succeed(MACHINE, "success", &format!(". ./functions.sh\n{variables}\n{script}"));
        let output = ended.map_err(|error| Error::Step { place, source: error.into() })?;
        if self.is_verbose {
            println!("{}", output.both());
        }
        Ok(output.text())
    }
}

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let directory = std::env::var_os(DIRECTORY_VARIABLE).map(PathBuf::from).ok_or_else(|| Error::Scenario {
        fact: format!("{DIRECTORY_VARIABLE} names a directory of add-ons, as docs/contributing/testing.md describes it"),
        found: "no such variable".into(),
    })?;
    let add_ons = AddOn::load_all(&directory)?;
    let all = Part::ALL.into_iter().flat_map(|part| add_ons.iter().map(move |add_on| (part, add_on)));
    let chosen = arguments.parts_where(all.filter(|(part, add_on)| add_on.is_in(*part)), is_named)?;
    expect("the directory has add-ons", !chosen.is_empty(), "none")?;
    let pair_count = arguments.count(PAIRS.name, 5)?;

    let (needs, progress) = (Needs::default(), Progress::begin());
    let supplies = Supplies::provide(build::chosen(&arguments)?, &[&needs], &progress)?;
    let is_resumed = arguments.has(RESUME.name);
    let fixture = if is_resumed { Fixture::open } else { Fixture::new }(&supplies, NAME, &needs)?;
    let stage = Stage { fixture, progress: &progress, is_verbose: arguments.has(VERBOSE.name) };
    let ended = equip(&directory).and_then(|()| {
        stage.run(NAME, "", "[ -e baseline.json ] || adopt_cluster")?;
        run_parts(&stage, &chosen, pair_count, &arguments)
    });
    if arguments.has(KEEP.name) {
        stage.fixture.keep();
    }
    ended
}

/// Whether a word is the name of a part, that of an add-on, or both with a slash. The benchmark runs only whole.
fn is_named((part, add_on): &(Part, &AddOn), word: &str) -> bool {
    let names_add_on = word == add_on.name || word == format!("{}/{}", part.name(), add_on.name);
    word == part.name() || names_add_on && *part != Part::Benchmark
}

/// Gives the machine the add-ons, the tools and the campaign's scripts.
fn equip(directory: &Path) -> Result<(), Error> {
    let machine = open_lab()?.machine(&NAME.parse()?, &MACHINE.parse()?)?;
    for (tool, path) in
        [(Tool::Helm, "/opt/helm-4"), (Tool::Helm3, "/opt/helm-3"), (Tool::Gojq, "/usr/bin/gojq")]
    {
        machine.copy_in(&tool.ensure()?, path, 0o755)?;
    }
    for name in ["functions.sh", "comparable.jq"] {
        machine.copy_in(&in_tree(SOURCES).join(name), &format!("/root/{name}"), 0o644)?;
    }
    shell(&machine, "rm -rf /root/add-ons")?;
    Ok(machine.send(directory, "/root/add-ons")?)
}

/// Runs and reports the parts. An add-on that fails does not keep the others from running.
fn run_parts(
    stage: &Stage<'_>,
    chosen: &[(Part, &AddOn)],
    pair_count: usize,
    arguments: &Arguments,
) -> Result<ExitCode, Error> {
    let (mut has_passed, mut rows, mut body) = (true, String::new(), String::new());
    let use_helm = |part: Part| {
        let script =
            format!("ln -sf /opt/{} /usr/bin/helm; helm version --template '{{{{.Version}}}}'", part.name());
        stage.run(NAME, "", &script)
    };
    let of = |part| Vec::from_iter(chosen.iter().filter(|it| it.0 == part).map(|it| it.1));
    for part in [Part::Helm4, Part::Helm3].into_iter().filter(|part| !of(*part).is_empty()) {
        let helm = format!("Helm {}", use_helm(part)?.trim());
        for add_on @ AddOn { name, version, change, note, .. } in of(part) {
            let outcome = compare(stage, part, add_on).unwrap_or_else(|error| {
                report(&error);
                has_passed = false;
                "**failed**".into()
            });
            let judge = if add_on.namespace.is_some() { &helm } else { "kubectl" };
            let change = change.as_deref().unwrap_or_default();
            let _ = writeln!(rows, "| {name} {version} | {judge} | {change} | {outcome} | {note} |");
        }
    }
    if !rows.is_empty() {
        let head = "| add-on | judge | change | outcome | note |\n|---|---|---|---|---|";
        body = format!("{METHOD}\n\n{head}\n{rows}\n");
    }
    if !of(Part::Benchmark).is_empty() {
        let helm = use_helm(Part::Helm4)?;
        let figures = benchmark::measure(stage, &of(Part::Benchmark), pair_count)?;
        let _ = write!(body, "Both sides run Helm {}. {figures}", helm.trim());
    }
    publish(arguments, NAME, &body, has_passed)
}

/// Takes an add-on through its steps, first with its judge and then with Kubewright. Returns the outcome for the report.
fn compare(stage: &Stage<'_>, part: Part, add_on: &AddOn) -> Result<String, Error> {
    let run =
        |script: &str| stage.run(&format!("{}/{}", part.name(), add_on.name), &add_on.variables(), script);
    let steps = Vec::from_iter(STEPS.into_iter().take(if add_on.change.is_some() { STEPS.len() } else { 1 }));
    run(&format!("judge {}", steps.join(" ")))?;
    for step in steps {
        run(&format!("perform {step}"))?;
        if matches!(step, "install" | "return") {
            run("repeat_apply")?;
        }
    }
    let summary = run("summary")?;
    let mut lines = summary.lines();
    let [objects, jobs] = [lines.next(), lines.next()].map(Option::unwrap_or_default);
    let random: String = lines.flat_map(|key| [", random `", key, "`"]).collect();
    let stays: String = add_on
        .stays
        .iter()
        .map(|it| it.replacen(' ', ": `", 1))
        .map(|it| "; kept in the step ".to_owned() + &it + "`")
        .collect();
    Ok(format!("equal; objects: {objects}, Jobs: {jobs}{random}{stays}"))
}
