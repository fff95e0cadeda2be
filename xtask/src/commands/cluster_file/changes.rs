//! `cargo xtask campaign cluster-file-changes`: changes every field of the cluster file while the cluster runs.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::path;
use std::process::{Command, ExitCode};

use serde::Deserialize;
use serde_json::Value;

use super::trial::{ClusterSpec, SETTINGS, Trial, as_administrator, attempt};
use crate::arguments::{Arguments, Flag};
use crate::commands::packages::answer;
use crate::commands::test::expect;
use crate::commands::{BUILD, Ground, build};
use crate::documents::{read, write};
use crate::error::Error;

pub const FLAGS: &[Flag] = &[BUILD];

const NAME: &str = "cluster-changes";
const TABLE: &str = include_str!("changes.toml");
/// Prints the processes whose restarts are checked. The controller manager and the scheduler are left out, because they also
/// restart when they lose a lease.
const PROCESSES: &str =
    "for name in containerd etcd kube-apiserver kubelet; do echo $name $(pidof $name); done";
/// Fields whose parts need no change of their own: `groups` repeats the fields of hosts, and `kubeadm` holds kubeadm's documents.
const WHOLE: [&str; 2] = ["groups", "kubeadm"];

#[derive(Deserialize)]
struct Table {
    /// The file with which the cluster is created.
    file: String,
    /// A script that creates the files that the cluster file refers to.
    before: String,
    change: Vec<Change>,
}

/// A change of the cluster file, and its expected effects.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Change {
    fields: Vec<String>,
    /// A script that runs before the change, in the directory of the cluster file.
    before: String,
    /// Pairs of a text in the cluster file and its replacement.
    replace: Vec<(String, String)>,
    outcome: Outcome,
    /// Texts that the plan, or the error, must contain.
    says: Vec<String>,
    /// Exactly these processes restart or end, as `HOST NAME`.
    restarts: BTreeSet<String>,
    /// Scripts that have to succeed afterwards, by host.
    then: BTreeMap<String, String>,
    /// Whether the scripts in `then` change settings of nodes, which `cluster drift` must then accept.
    accepts_drift: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Outcome {
    /// The plan has steps, and is empty once they are applied.
    #[default]
    Done,
    /// The plan is empty.
    Nothing,
    /// The plan has a note and no step. The file is restored afterwards, as for `Refused` and `Fails`.
    Noted,
    /// Like `Noted`, but the note names a change that is not made, so both commands exit with status 9.
    Unapplied,
    /// `plan` refuses the file.
    Refused,
    /// The plan has steps, and one of them fails.
    Fails,
}

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let Ground { progress, lab, set } = Ground::prepare(&arguments)?;
    // The path must be absolute, because some commands run in the directory of the cluster file.
    let program = build::chosen(&arguments)?;
    let program = path::absolute(&program).map_err(|source| Error::File { path: program, source })?;
    let trial = Trial::begin(&lab, &set.rootfs, &progress, (program, ClusterSpec::default()), (NAME, 1, 1))?;
    let table = table(&trial, &set.version)?;
    require_all_fields(&table, &answer(Command::new(&trial.program).args(["cluster", "schema"]))?)?;
    let create = ["bundle", "create", "--source", "modules", "--output", "first.bundle"];
    answer(Command::new(&trial.program).args(create).current_dir(&trial.place))?;
    beside_file(&trial, &table.before)?;
    write(&trial.file(), &(table.file + SETTINGS))?;
    trial.apply("two hosts become a cluster", "create the cluster")?;
    for change in &table.change {
        let fields = change.fields.join(", ");
        make(&trial, change)?;
        progress.tell(&format!("{fields}: {:?}; restarted: {:?}", change.outcome, change.restarts));
    }
    trial.end()?;
    Ok(ExitCode::SUCCESS)
}

/// Parses `changes.toml`, with its placeholders replaced by the values of these machines.
fn table(trial: &Trial<'_>, version: &str) -> Result<Table, Error> {
    let mut text = TABLE.replace("@place", &trial.place.display().to_string());
    text = text.replace("@version", version).replace("@program", &trial.program.display().to_string());
    for machine in &trial.machines {
        let address = machine.addresses().v4;
        let [a, b, c, _] = address.octets();
        text = text.replace(&format!("@{}", machine.name()), &address.to_string());
        text = text.replace("@free", &Ipv4Addr::new(a, b, c, 100).to_string());
    }
    toml::from_str(&text)
        .map_err(|e| Error::Scenario { fact: "a table of changes".into(), found: e.to_string() })
}

/// Fails if the format has a field that no change names.
fn require_all_fields(table: &Table, schema: &str) -> Result<(), Error> {
    let mut missing = fields("", &json(schema)?);
    missing.retain(|field| table.change.iter().all(|change| !change.fields.contains(field)));
    expect("every field changes", missing.is_empty(), &missing.join(", "))
}

/// The paths of the leaf fields of a schema.
fn fields(path: &str, schema: &Value) -> Vec<String> {
    let forms =
        [schema, &schema["items"]].into_iter().chain(schema["anyOf"].as_array().into_iter().flatten());
    match forms.into_iter().find_map(|form| form["properties"].as_object()) {
        Some(parts) if !WHOLE.contains(&path) => parts
            .iter()
            .flat_map(|(name, part)| fields(format!("{path}.{name}").trim_start_matches('.'), part))
            .collect(),
        _ => vec![path.to_owned()],
    }
}

/// The exit status of a command that leaves work undone.
const UNFINISHED: i32 = 9;

fn make(trial: &Trial<'_>, change: &Change) -> Result<(), Error> {
    let fact = |what: &str| format!("{}: {what}", change.fields.join(", "));
    beside_file(trial, &change.before)?;
    let former = read(&trial.file())?;
    let mut text = former.clone();
    for (from, to) in &change.replace {
        expect(&fact(&format!("the file has {from:?}")), text.contains(from), &text)?;
        text = text.replacen(from, to, 1);
    }
    write(&trial.file(), &text)?;
    let running = processes(trial)?;
    let (planned, plan) = attempt(Command::new(&trial.program).args(["cluster", "plan"]).arg(trial.file()))?;
    let (steps, notes) = if planned == Some(0) { counts(trial)? } else { (0, 0) };
    let (applied, said) = attempt(&mut trial.command())?;
    let outcome = match (planned, applied) {
        (Some(0), Some(0)) if steps > 0 => Outcome::Done,
        (Some(0), Some(0)) if notes > 0 => Outcome::Noted,
        (Some(UNFINISHED), Some(UNFINISHED)) => Outcome::Unapplied,
        (Some(0), Some(0)) => Outcome::Nothing,
        (Some(0), _) => Outcome::Fails,
        _ => Outcome::Refused,
    };
    expect(&fact(&format!("{:?}, not {outcome:?}", change.outcome)), outcome == change.outcome, &said)?;
    let shown = if outcome == Outcome::Fails { &said } else { &plan };
    for words in &change.says {
        expect(&fact(&format!("it says {words:?}")), shown.contains(words), shown)?;
    }
    if !matches!(outcome, Outcome::Done | Outcome::Nothing) {
        write(&trial.file(), &former)?;
    }
    let restarted: BTreeSet<String> = {
        let now = processes(trial)?;
        running.into_iter().filter(|(name, id)| now.get(name) != Some(id)).map(|(name, _)| name).collect()
    };
    expect(
        &fact(&format!("{:?} restart", change.restarts)),
        restarted == change.restarts,
        &format!("{restarted:?}"),
    )?;
    for machine in &trial.machines {
        if let Some(script) = change.then.get(machine.name()) {
            as_administrator(machine, &format!("set -ex\n{script}"))?;
        }
    }
    if change.accepts_drift {
        answer(Command::new(&trial.program).args(["cluster", "drift", "--accept"]).arg(trial.file()))?;
    }
    let again = answer(Command::new(&trial.program).args(["cluster", "plan"]).arg(trial.file()))?;
    expect(&fact("the next plan is empty"), again == "No changes. All hosts match the file.\n", &again)
}

fn beside_file(trial: &Trial<'_>, script: &str) -> Result<(), Error> {
    answer(Command::new("sh").args(["-ec", script]).current_dir(&trial.place)).map(drop)
}

/// Counts the steps and the notes of the plan.
fn counts(trial: &Trial<'_>) -> Result<(usize, usize), Error> {
    let plan =
        answer(Command::new(&trial.program).args(["cluster", "plan", "-o", "json"]).arg(trial.file()))?;
    let plan = json(&plan)?;
    let count = |name: &str| plan[name].as_array().map_or(0, Vec::len);
    Ok((count("steps"), count("notes") + count("fixed") + count("unlisted")))
}

/// The IDs of the running processes, by host and name.
fn processes(trial: &Trial<'_>) -> Result<BTreeMap<String, String>, Error> {
    let mut all = BTreeMap::new();
    for machine in &trial.machines {
        let listed = as_administrator(machine, PROCESSES)?;
        let found = listed.lines().filter_map(|line| line.split_once(' '));
        all.extend(found.map(|(name, id)| (format!("{} {name}", machine.name()), id.to_owned())));
    }
    Ok(all)
}

fn json(text: &str) -> Result<Value, Error> {
    serde_json::from_str(text)
        .map_err(|e| Error::Scenario { fact: "JSON".into(), found: format!("{e}: {text}") })
}
