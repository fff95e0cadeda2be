//! Creates machines and turns them into nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use fleet::FleetError;
use fleet::connection::hosts::{Arrival, Dated};
use fleet::file::draft::{Login, from_addresses};
use fleet::file::record::{FileRecord, by_hand};
use fleet::file::{API_VERSION, ClusterFile, HostSpec, Hosts, KIND, MachineProvider, Role, State};
use fleet::operations::apply::Scope;
use fleet::operations::machines::provider::cloud::Cloud;
use fleet::operations::machines::provider::{Answer, Machine};
use fleet::run::Batches;
use host::Code;
use serde_json::{Value, json};

use super::batches::in_batches;
use super::departure::dismiss;
use super::listed::{Listed, foreign_nodes, refuse_names};
use super::{
    agree, beyond, chosen, clouds, count, existing, failed, machines, names_of, open, path, unnamed,
};
use crate::cli::names;
use crate::commands::bundle::{file_name, version_at_hand};
use crate::commands::cluster::operator::convergence;
use crate::commands::cluster::{batches, connect, parse, usage, warn};
use crate::commands::{Command, Failure};

/// The timeout for a new machine to accept SSH logins.
const FIRST_LOGIN_TIMEOUT: Duration = Duration::from_secs(300);
const LOGIN_RETRY_INTERVAL: Duration = Duration::from_secs(3);

/// Creates the machines of a zone, and either creates a cluster from them or adds them to one.
pub(in super::super) fn up(command: &Command<'_>) -> Result<(), Failure> {
    let batches = batches(command)?;
    let path = path(command);
    let record = FileRecord::read(command.context, &path)?;
    let hosts = record.as_ref().map(FileRecord::hosts).transpose()?;
    let is_new = hosts.as_ref().is_none_or(|hosts| hosts.present().next().is_none());
    let provider = chosen(command, &path, hosts.as_ref().and_then(|hosts| hosts.provider()), is_new)?;
    let (mut control_planes, workers) =
        (count(command, names::CONTROL_PLANES)?, count(command, names::WORKERS)?);
    if is_new {
        control_planes = control_planes.max(1);
    }
    if control_planes > 0 && command.invocation.flags.bool(names::USE_EXISTING_CONTROL_PLANE) {
        let (reason, help) = if is_new {
            (
                format!("{} has no control plane yet", path.display()),
                "name the file of the cluster, or create its first zone without",
            )
        } else {
            ("--control-planes asks for more control-plane nodes".to_owned(), "add them without")
        };
        return Err(usage(
            reason,
            &format!("{help} --use-existing-control-plane and KUBE_USE_EXISTING_MASTER"),
        ));
    }
    let mut wanted = machines(command, Role::ControlPlane, control_planes)?;
    wanted.extend(machines(command, Role::Worker, workers)?);
    if wanted.is_empty() {
        return Err(usage("no machine was asked for", "add --workers 3"));
    }
    let unwritten_module = clouds::prepare(command, &path, hosts.as_ref(), &provider, &mut wanted)?;
    if command.invocation.flags.bool(names::DRY_RUN) {
        let request = json!({ "cluster": provider.cluster, "machines": wanted });
        let text = format!("{} create\n{request:#}\n", provider.program);
        command.report(&text, json!({ "result": "dry-run", "changed": false, "request": request }));
        return Ok(());
    }
    let (record, strangers) = match record {
        record if unwritten_module.is_some() => {
            (record.unwrap_or(FileRecord { path, text: String::new() }), Vec::new())
        }
        Some(record) => {
            let listed = Listed::look(command, &record, &provider, &[], false)?;
            listed.refuse_taken(&record.path, &wanted)?;
            let strangers = strangers(&record, &wanted, &listed)?;
            (record, strangers)
        }
        None => {
            refuse_existing(&path, &provider)?;
            (FileRecord { path, text: String::new() }, Vec::new())
        }
    };
    check_size(command, &record, &provider, &wanted)?;
    check_endpoint(command, &record, &wanted);
    let question = format!("Create the machines {}, and make them nodes.", names_of(&wanted));
    agree(command, &(question + &beyond(&record.path, &strangers)))?;
    if let Some(cloud) = unwritten_module {
        clouds::install(command, cloud, &record.path, &provider)?;
    }
    welcome(command, record, &provider, &wanted, &strangers, batches)
}

/// Scales the workers of a zone to the wanted number.
pub(in super::super) fn scale(command: &Command<'_>) -> Result<(), Failure> {
    // A missing number must not mean zero workers.
    if !command.invocation.flags.changed(names::WORKERS) {
        return Err(usage("the number of workers is missing", "add it, for example: --workers 2"));
    }
    let batches = batches(command)?;
    let (record, provider) = existing(command)?;
    let (count, zone) = (count(command, names::WORKERS)?, command.invocation.flags.string(names::ZONE));
    let others = command.invocation.flags.list(names::EXCEPT);
    let listed = Listed::look(command, &record, &provider, &others, false)?;
    let is_worker = |machine: &&Machine| {
        machine.role == Role::Worker && machine.zone.as_deref().unwrap_or_default() == zone
    };
    // Count the workers regardless of their names: the numbering may have gaps, and others may have created some.
    let mut wanted: Vec<Machine> = listed.machines.iter().filter(is_worker).cloned().collect();
    wanted.sort_by_key(|machine| (machine.name.len(), machine.name.clone()));
    let surplus = wanted.split_off(count.min(wanted.len()));
    if !surplus.is_empty() {
        return dismiss(command, record, &provider, &listed, &surplus);
    }
    let mut free = machines(command, Role::Worker, count + wanted.len())?;
    free.retain(|machine| wanted.iter().all(|it| it.name != machine.name));
    free.truncate(count - wanted.len());
    if let Some(cloud) = Cloud::of(&provider) {
        cloud.place(&mut free, &open(&record.path, &provider).list().map_err(failed)?).map_err(failed)?;
    }
    wanted.extend(free);
    listed.refuse_taken(&record.path, &wanted)?;
    let strangers = strangers(&record, &wanted, &listed)?;
    check_size(command, &record, &provider, &wanted)?;
    let question = format!("These machines are to be nodes: {}", names_of(&wanted));
    agree(command, &(question + &beyond(&record.path, &strangers)))?;
    welcome(command, record, &provider, &wanted, &strangers, batches)
}

/// Warns if the second control-plane node of a cluster may move all nodes to another endpoint, which is more than `up` may do.
fn check_endpoint(command: &Command<'_>, record: &FileRecord, wanted: &[Machine]) {
    let Ok(file) = ClusterFile::parse(&record.path, &record.text) else { return };
    let is_further = |machine: &Machine| {
        machine.role == Role::ControlPlane
            && file.present(Role::ControlPlane).any(|host| host.name != machine.name)
    };
    if file.endpoint.is_none() && wanted.iter().any(is_further) {
        let path = host::ShellWord::of(&record.path);
        let warning = format!(
            "{path} has no endpoint, which a further control-plane node needs; if this command stops after creating the machines, \
             finish it with: kubewright cluster apply {path}"
        );
        warn(command, vec![warning]);
    }
}

/// Fails if the provider already lists machines for a cluster that is new.
fn refuse_existing(path: &Path, provider: &MachineProvider) -> Result<(), Failure> {
    let listed = open(path, provider).list().map_err(failed)?.machines;
    if listed.is_empty() {
        return Ok(());
    }
    let (program, names) = (&provider.program, names_of(&listed));
    let message = format!("{program} has machines already, although this cluster is a new one: {names}");
    let help = "if they are a cluster of yours, name its file: kubewright cluster up FILE; a provider must list only machines that it has \
                created for the cluster that it is asked for";
    Err(Failure::refused(Code("cluster.foreign-machines"), message, help))
}

/// Returns the wanted machines that already exist and that the file does not list.
fn strangers(record: &FileRecord, wanted: &[Machine], listed: &Listed) -> Result<Vec<Machine>, Failure> {
    let is_wanted = |machine: &&Machine| wanted.iter().any(|it| it.name == machine.name);
    unnamed(record, listed.machines.iter().filter(is_wanted))
}

/// Warns if the cluster would become too large. Refuses a new cluster whose own file has too small a Pod range. Without such a
/// file, the provider may still choose the range.
fn check_size(
    command: &Command<'_>,
    record: &FileRecord,
    provider: &MachineProvider,
    wanted: &[Machine],
) -> Result<(), Failure> {
    let hosts: Vec<HostSpec> = wanted.iter().map(Machine::host).collect();
    let written = Hosts::read(&record.text).filter(|written| !written.is_begun());
    let text = match written {
        Some(_) => enlist(record, &hosts),
        None => Some(describe(command, provider, &hosts, &Answer::default())),
    };
    // Other faults of the file are reported later.
    let Some(file) = text.and_then(|text| ClusterFile::parse(&record.path, &text).ok()) else {
        return Ok(());
    };
    if written.is_some_and(|written| written.present().count() == 0) {
        file.check_pod_range(&record.path, 0).map_err(failed)?;
    }
    warn(command, file.size_warnings(None, 0));
    Ok(())
}

/// Creates machines, adds them to the file, and applies it.
fn welcome(
    command: &Command<'_>,
    mut record: FileRecord,
    provider: &MachineProvider,
    wanted: &[Machine],
    strangers: &[Machine],
    batches: Option<Batches>,
) -> Result<(), Failure> {
    // Report faults in the file before any machine is created.
    if !record.text.is_empty() && record.hosts()?.present().next().is_some() {
        parse(command, &record.path, &record.text)?;
    }
    let report = match batches {
        Some(batches) => in_batches(command, record, provider, wanted, strangers, batches)?,
        None => {
            announce(command, &mut record, provider, wanted, strangers)?;
            let mut answer = open(&record.path, provider).create(wanted).map_err(failed)?;
            answer.machines.retain(|machine| wanted.iter().any(|it| it.name == machine.name));
            admit(command, &mut record, provider, &answer, &[], None)?
        }
    };
    command.report("", report);
    Ok(())
}

/// Lists machines in the file before they exist, so that they are found again after a killed run.
pub(super) fn announce(
    command: &Command<'_>,
    record: &mut FileRecord,
    provider: &MachineProvider,
    wanted: &[Machine],
    strangers: &[Machine],
) -> Result<(), Failure> {
    let text = match record.text.is_empty() {
        true => begin(provider),
        false if record.hosts()?.provider().is_none() => with_provider(record, provider)?,
        false => record.text.clone(),
    };
    let announced = Hosts::read(&text).and_then(|hosts| {
        let known: BTreeSet<&str> =
            hosts.names().chain(strangers.iter().map(|it| it.name.as_str())).collect();
        let new = wanted.iter().filter(|machine| !known.contains(machine.name.as_str()));
        let new: Vec<HostSpec> =
            new.map(|machine| HostSpec { state: State::Absent, ..machine.host() }).collect();
        if new.is_empty() { Some(text.clone()) } else { hosts.add(&new) }
    });
    let announced = announced.ok_or_else(|| unwritten(&record.path, wanted))?;
    Ok(record.save(command.context, announced)?)
}

/// Makes the machines of `answer` hosts of the file, applies it, and returns the report. `later` are the machines of further
/// batches.
pub(super) fn admit(
    command: &Command<'_>,
    record: &mut FileRecord,
    provider: &MachineProvider,
    answer: &Answer,
    later: &[Machine],
    batches: Option<Batches>,
) -> Result<Value, Failure> {
    let new: Vec<HostSpec> = answer.machines.iter().map(Machine::host).collect();
    let awaited: BTreeSet<&str> = later.iter().map(|machine| machine.name.as_str()).collect();
    let complete = |record: &FileRecord| -> Result<(ClusterFile, String), Failure> {
        let text = if record.hosts()?.is_begun() {
            with_others(record, &new, &describe(command, provider, &new, answer))
        } else {
            enlist(record, &new)
        };
        let mut text = text.ok_or_else(|| unwritten(&record.path, &answer.machines))?;
        if record.hosts()?.present().next().is_none() {
            text = with_manifests(command, &record.path, text, answer)?;
        }
        let mut file = parse(command, &record.path, &text)?;
        // Machines that were announced and not delivered have no address to connect to.
        file.hosts.retain(|host| host.state == State::Present || !awaited.contains(host.name.as_str()));
        Ok((file, text))
    };
    let hosts = wait_for_login(command, &complete(record)?.0)?;
    // Creating the machines takes minutes, in which others may have changed the file.
    record.reload(command.context)?;
    let (file, text) = complete(record)?;
    // Someone may have created machines with the same names meanwhile. The file must not list those.
    let taken = foreign_nodes(record, &new, &hosts)?;
    if !taken.is_empty() {
        let without = |text: String, name: &String| Hosts::read(&text)?.remove(name);
        if let Some(text) = taken.iter().try_fold(record.text.clone(), without) {
            record.save(command.context, text)?;
        }
        refuse_names(&taken)?;
    }
    record.save(command.context, text)?;
    // The first batch creates the cluster, with the Pod range for all batches.
    if hosts.values().all(|(facts, _)| facts.node.is_none()) {
        file.check_pod_range(&record.path, later.len()).map_err(failed)?;
    }
    convergence(command, &record.path, batches).apply_confirmed(&file, &Scope::Arriving)
}

/// Appends the provider's add-ons to the file of a new cluster, unless the file has chosen its own.
fn with_manifests(
    command: &Command<'_>,
    path: &Path,
    text: String,
    answer: &Answer,
) -> Result<String, Failure> {
    let directory =
        command.context.host.canonical(clouds::directory(path)).map_err(FleetError::Host).map_err(failed)?;
    let entries = answer.manifests(&directory.unwrap_or_default());
    if entries.is_empty() || yaml::parse(&text).is_ok_and(|file| file.root.get("manifests").is_some()) {
        return Ok(text);
    }
    let field = yaml::to_string(&json!({ "manifests": entries }));
    Ok(format!(
        "{text}\n# Add-ons, in the order in which they are applied. The machines need these.\n{field}"
    ))
}

fn unwritten(path: &Path, machines: &[Machine]) -> Failure {
    by_hand(path, "add", &machines.iter().map(|machine| machine.name.as_str()).collect::<Vec<_>>()).into()
}

/// Returns the placeholder file for a cluster whose machines are being created.
fn begin(provider: &MachineProvider) -> String {
    format!(
        "# The machines of this cluster are being created. If that was interrupted, run the same command again.\n\
         apiVersion: {API_VERSION}\nkind: {KIND}\n{}hosts: []\n",
        section(provider)
    )
}

fn section(provider: &MachineProvider) -> String {
    yaml::to_string(&json!({ "provider": { "program": provider.program, "cluster": provider.cluster } }))
}

/// Appends the `provider` field to a file that was written by hand.
fn with_provider(record: &FileRecord, provider: &MachineProvider) -> Result<String, Failure> {
    let text = format!("{}\n{}", record.text, section(provider));
    if Hosts::read(&text).is_some_and(|hosts| hosts.provider().as_ref() == Some(provider)) {
        Ok(text)
    } else {
        let message = format!("{} does not say who makes its machines", record.path.display());
        Err(usage(message, &format!("add this, and run the command again:\n{}", section(provider))))
    }
}

/// Returns the text of the file with these hosts, which replace their `absent` placeholders.
fn enlist(record: &FileRecord, new: &[HostSpec]) -> Option<String> {
    let hosts = Hosts::read(&record.text)?;
    let present: BTreeSet<&str> = hosts.present().collect();
    let added: Vec<HostSpec> =
        new.iter().filter(|host| !present.contains(host.name.as_str())).cloned().collect();
    if added.is_empty() {
        return Some(record.text.clone());
    }
    let without = hosts.remove_all(&added.iter().map(|host| host.name.as_str()).collect())?;
    Hosts::read(&without)?.add(&added)
}

/// Adds to the file of a new cluster the machines that other runs are creating for it meanwhile.
fn with_others(record: &FileRecord, new: &[HostSpec], text: &str) -> Option<String> {
    let mut others = Hosts::read(&record.text)?.file().hosts;
    others.retain(|host| new.iter().all(|it| it.name != host.name));
    Hosts::read(text)?.add(&others)
}

/// Generates the file of a new cluster.
fn describe(
    command: &Command<'_>,
    provider: &MachineProvider,
    hosts: &[HostSpec],
    answer: &Answer,
) -> String {
    let mut draft = from_addresses(&[], &[], &Login::default());
    draft.origin = "new machines".into();
    draft.hosts = hosts.to_vec();
    let settings = &answer.settings;
    if let Some(network) = settings.get("network") {
        draft.network = network.as_str().map(str::to_owned);
    }
    draft.endpoint = settings.get("endpoint").and_then(Value::as_str).map(str::to_owned);
    draft.kubeadm = settings.get("kubeadm").and_then(Value::as_array).cloned().unwrap_or_default();
    let named = command.invocation.flags.string(names::BUNDLE);
    draft.kubernetes_version = version_at_hand(command.context.host, named);
    let bundle = match named {
        "" => file_name(&draft.kubernetes_version),
        bundle => bundle.to_owned(),
    };
    let mut text = draft.to_yaml(&bundle);
    text.push_str(&format!(
        "\n# Who makes the machines, for: kubewright cluster up, scale, down\n{}",
        section(provider)
    ));
    if let Some(ignored) = settings.get("ignorePreflightErrors").filter(|it| **it != json!([])) {
        text.push_str(&yaml::to_string(&json!({ "ignorePreflightErrors": ignored })));
    }
    text
}

/// Waits until all new machines accept logins, and returns the facts of all hosts.
fn wait_for_login(command: &Command<'_>, file: &ClusterFile) -> Result<BTreeMap<String, Dated>, Failure> {
    let begin = Instant::now();
    loop {
        let Arrival { hosts, mut errors, .. } = connect(command, file)?;
        errors.retain(|(host, _)| host.state == State::Present);
        match errors.pop() {
            None => return Ok(hosts),
            Some((_, error)) if begin.elapsed() > FIRST_LOGIN_TIMEOUT => return Err(failed(error)),
            Some((host, _)) => {
                command.context.say(format!("waiting until somebody can log in to {}", host.name));
            }
        }
        thread::sleep(LOGIN_RETRY_INTERVAL);
    }
}
