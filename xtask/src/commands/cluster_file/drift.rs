//! `cargo xtask campaign cluster-drift`: changes settings on the nodes of a cluster, and checks that `cluster drift` reports each.

use std::process::{Command, ExitCode};

use dev::cluster::CONFLIST;
use serde::Deserialize;
use serde_json::Value;

use super::trial::{ClusterSpec, Listed, Trial};
use crate::arguments::{Arguments, Flag};
use crate::commands::packages::answer;
use crate::commands::test::expect;
use crate::commands::{BUILD, Ground, build};
use crate::error::Error;
use crate::fixture::ensure_bundle;

pub const FLAGS: &[Flag] = &[BUILD];

const NAME: &str = "cluster-drift";
const EDITS: &str = include_str!("edits.toml");
const READY: &str = "kubectl wait --for=condition=Ready node --all --timeout=300s";
/// A file like the one that a Pod network writes after the cluster has been created.
const OF_NETWORK: &str = "/etc/cni/net.d/99-network.conflist";
/// Waits until the API server has restarted with its edited manifest.
const SETTLED: &str = "until kubectl -n kube-system get pod kube-apiserver-cp1 -o yaml 2>/dev/null | grep -q event-ttl=2h; do sleep 1; done";

/// A manual change on a node, and how `cluster drift` must report it.
#[derive(Deserialize)]
struct Edit {
    host: String,
    /// The command that makes the change on `host`.
    run: String,
    place: String,
    field: Option<String>,
    from: Option<String>,
    to: Option<String>,
    /// Whether the change creates a file.
    #[serde(default)]
    is_new: bool,
}

#[derive(Deserialize)]
struct Edits {
    edit: Vec<Edit>,
}

impl Edit {
    /// Whether an entry in the output of `cluster drift` describes this edit.
    fn is(&self, host: &str, told: &Value) -> bool {
        let same = |name: &str, value: &Option<String>| told[name].as_str() == value.as_deref();
        let is_field = match (&self.field, told["field"].as_str()) {
            (Some(field), Some(told)) => {
                told.ends_with(field) && same("from", &self.from) && same("to", &self.to)
            }
            (field, told) => field.is_none() && told.is_none(),
        };
        host == self.host && told["place"] == self.place && is_field
    }
}

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let Ground { progress, lab, set } = Ground::prepare(&arguments)?;
    let program = build::chosen(&arguments)?;
    let bundle = ensure_bundle(&program, &set.version, &[])?;
    let wanted = ClusterSpec { version: set.version.clone(), bundle, ..ClusterSpec::default() };
    let trial = Trial::begin(&lab, &set.rootfs, &progress, (program, wanted), (NAME, 1, 2))?;
    trial.describe(|_| Listed::Present)?;
    trial.apply("all hosts become a cluster", "All hosts are what the file says")?;
    trial.on_first("all nodes are Ready", READY)?;
    told(&trial, &[])?;
    on(&trial, "w2", &format!("cp {CONFLIST} {OF_NETWORK}"))?;
    told(&trial, &[])?;
    let all = toml::from_str::<Edits>(EDITS)
        .map_err(|e| Error::Scenario { fact: "a table of changes".into(), found: e.to_string() })?;
    for edit in &all.edit {
        on(&trial, &edit.host, &edit.run)?;
    }
    trial.on_first("the control plane runs with the changes", SETTLED)?;
    told(&trial, &all.edit)?;
    progress
        .tell(&format!("{} changes: each is told with host, place, field and both values", all.edit.len()));
    trial.nothing_to_do()?;
    drift(&trial, &["--ignore-until", "2999-01-01"])?;
    told(&trial, &[])?;
    drift(&trial, &["--ignore-until", "2000-01-01"])?;
    told(&trial, &all.edit)?;
    drift(&trial, &["--revert", "--yes"])?;
    progress.tell("`--revert`");
    let (new, others): (Vec<Edit>, Vec<Edit>) = all.edit.into_iter().partition(|edit| edit.is_new);
    told(&trial, &new)?;
    for Edit { place, .. } in &new {
        drift(&trial, &["--revert", "--only", place, "--yes"])?;
    }
    progress.tell("`--revert` removes new files only if they are named");
    told(&trial, &[])?;
    trial.on_first("all is what it was, and all nodes are Ready", READY)?;
    on(&trial, "w2", &format!("test -e {OF_NETWORK}"))?;
    keys_stay(&trial)?;
    servers_stay(&trial)?;
    progress.tell("`--revert` leaves the Pod network, and keys and servers that somebody has changed");
    if let Some(edit) = others.iter().find(|edit| edit.host == "cp1") {
        trial.on_first("a change", &edit.run)?;
        drift(&trial, &["--accept"])?;
        told(&trial, &[])?;
    }
    trial.end()?;
    Ok(ExitCode::SUCCESS)
}

/// Checks that `--revert` keeps the current encryption keys, without which the Secrets would be unreadable.
fn keys_stay(trial: &Trial<'_>) -> Result<(), Error> {
    const FILE: &str = "/etc/kubernetes/encryption.yaml";
    let write = |key: &str| format!("printf 'kind: EncryptionConfiguration\\nkey: {key}\\n' >{FILE}");
    trial.on_first("a file with keys", &write("earlier"))?;
    drift(trial, &["--accept"])?;
    trial.on_first("other keys in it", &write("present"))?;
    drift(trial, &["--revert", "--yes"])?;
    trial.on_first("the present keys stay", &format!("grep -q present {FILE}"))?;
    drift(trial, &["--accept"])?;
    told(trial, &[])
}

/// Checks that `--revert` keeps a changed server address, because the earlier address may be unreachable.
fn servers_stay(trial: &Trial<'_>) -> Result<(), Error> {
    const FILE: &str = "/etc/kubernetes/kubelet.conf";
    let change = format!("sed -i 's/server: .*/server: https:\\/\\/10.0.0.99:6443/' {FILE}");
    on(trial, "w1", &format!("cp --preserve {FILE} /root/kubelet.conf\n{change}"))?;
    drift(trial, &["--revert", "--yes"])?;
    on(trial, "w1", &format!("grep -q 10.0.0.99 {FILE}\nmv /root/kubelet.conf {FILE}"))?;
    told(trial, &[])
}

fn on(trial: &Trial<'_>, host: &str, script: &str) -> Result<(), Error> {
    let script = format!("export KUBECONFIG=/etc/kubernetes/super-admin.conf\nset -e\n{script}");
    if let Some(machine) = trial.machines.iter().find(|machine| machine.name() == host) {
        machine.command(&["bash", "-o", "pipefail", "-c", &script]).succeed()?;
    }
    Ok(())
}

fn drift(trial: &Trial<'_>, flags: &[&str]) -> Result<String, Error> {
    answer(Command::new(&trial.program).args(["cluster", "drift"]).arg(trial.file()).args(flags))
}

/// Checks that `cluster drift` reports exactly these edits.
fn told(trial: &Trial<'_>, edits: &[Edit]) -> Result<(), Error> {
    let text = drift(trial, &["-o", "json"])?;
    let found: Value = serde_json::from_str(&text)
        .map_err(|e| Error::Scenario { fact: "JSON".into(), found: format!("{e}: {text}") })?;
    let hosts = found["hosts"].as_array().into_iter().flatten();
    let mut told: Vec<(&str, &Value)> = hosts
        .flat_map(|host| {
            let name = host["host"].as_str().unwrap_or_default();
            host["edits"].as_array().into_iter().flatten().map(move |edit| (name, edit))
        })
        .collect();
    let mut missing = Vec::new();
    for edit in edits {
        match told.iter().position(|(host, told)| edit.is(host, told)) {
            Some(place) => drop(told.remove(place)),
            None => missing.push(format!("{}: {}", edit.host, edit.run)),
        }
    }
    let surplus: Vec<String> = told.iter().map(|(host, edit)| format!("{host}: {edit}")).collect();
    let found = format!("not told:\n{}\n\ntold instead:\n{}", missing.join("\n"), surplus.join("\n"));
    expect("each change is told, and nothing else", missing.is_empty() && surplus.is_empty(), &found)
}
