//! `cluster up`, `scale` and `down`: a provider creates the machines of a cluster, which become hosts in its file.
//!
//! A provider finds machines by a name that anyone can assign. So a new cluster gets a unique name, the file lists
//! machines from before they are created until they are deleted, and any other machine that the provider lists has to
//! prove that it belongs to the cluster.

mod arrival;
mod batches;
mod clouds;
mod departure;
mod listed;

use std::path::{Path, PathBuf};

use cluster::artifacts::layout::THIS_PROGRAM;
use fleet::FleetError;
use fleet::file::record::FileRecord;
use fleet::file::{MachineProvider, Role};
use fleet::operations::machines::provider::cloud::Cloud;
use fleet::operations::machines::provider::{Machine, Provider};
use pki::BootstrapToken;

use super::{confirm, usage};
use crate::cli::names;
use crate::commands::system::{IS_MAC, needs_linux};
use crate::commands::{Command, Failure};

pub(super) use arrival::{scale, up};
pub(super) use departure::down;

const FILE: &str = "cluster.yaml";
/// The name of the provider that is built into this program.
const LOCAL: &str = "local";
/// The length limit for the stem of a cluster's name. A provider may use the name in those of machines, networks and
/// tags.
const LONGEST_NAME: usize = 23;

fn path(command: &Command<'_>) -> PathBuf {
    command.invocation.positionals.first().map_or_else(|| PathBuf::from(FILE), PathBuf::from)
}

/// Reads the file of a cluster whose machines a provider has created.
fn existing(command: &Command<'_>) -> Result<(FileRecord, MachineProvider), Failure> {
    let path = path(command);
    let missing = || {
        let help = "create a cluster first: kubewright cluster up --help";
        usage(format!("{} does not exist", path.display()), help)
    };
    let record = FileRecord::read(command.context, &path)?.ok_or_else(missing)?;
    let provider = record.hosts()?.provider().ok_or_else(|| {
        let message =
            format!("{} names no provider, so its machines are not made by Kubewright", path.display());
        usage(message, "change the hosts in the file, and run: kubewright cluster apply")
    })?;
    Ok((record, available(provider)?))
}

/// Refuses the built-in provider on a Mac, because its machines are Linux namespaces.
fn available(provider: MachineProvider) -> Result<MachineProvider, Failure> {
    if IS_MAC && provider.program == LOCAL { Err(needs_linux("--provider local")) } else { Ok(provider) }
}

/// Returns the provider of the cluster file at `path`.
fn open(path: &Path, provider: &MachineProvider) -> Provider {
    let words = match provider.program.as_str() {
        LOCAL => [THIS_PROGRAM, "dev", "provider"].map(str::to_owned).to_vec(),
        _ if Cloud::of(provider).is_some() => vec![clouds::program(path, provider).display().to_string()],
        program => vec![program.to_owned()],
    };
    Provider { words, cluster: provider.cluster.clone() }
}

/// Returns the provider and the cluster's name there, from the file or else from `--provider`. Only for a new cluster does the name of
/// a cloud mean its module; otherwise it is the name of a program.
fn chosen(
    command: &Command<'_>,
    path: &Path,
    provider: Option<MachineProvider>,
    is_new: bool,
) -> Result<MachineProvider, Failure> {
    let named = command.invocation.flags.string(names::PROVIDER);
    let is_named = |provider: &MachineProvider| {
        named == provider.program || Cloud::of(provider).is_some_and(|cloud| cloud.name == named)
    };
    match provider {
        Some(provider) if named.is_empty() || is_named(&provider) => available(provider),
        Some(provider) => Err(usage(
            format!("the machines of this cluster are made by {}", provider.program),
            "leave out --provider",
        )),
        None if named.is_empty() => {
            let help = "add --provider with aws, gce, a program, or local for test machines on this host";
            Err(usage("nobody is named who makes the machines", help))
        }
        None => match Cloud::named(named).filter(|_| is_new) {
            Some(cloud) => Ok(cloud.provider(&new_name(path)?)),
            None => available(MachineProvider { program: named.to_owned(), cluster: new_name(path)? }),
        },
    }
}

/// Generates a unique cluster name. The file name alone is not enough, because many directories have the same one.
fn new_name(path: &Path) -> Result<String, Failure> {
    let stem = path.file_stem().and_then(|name| name.to_str()).unwrap_or_default().to_lowercase();
    let plain = |letter: char| if letter.is_ascii_alphanumeric() { letter } else { '-' };
    let stem: String = stem.chars().map(plain).take(LONGEST_NAME).collect();
    let stem = Some(stem.trim_matches('-')).filter(|stem| !stem.is_empty()).unwrap_or("cluster");
    // The id of a new token supplies six random letters and digits.
    let random = BootstrapToken::generate()
        .map_err(|e| Failure::plain(host::Code("host.randomness"), e.to_string(), None))?;
    Ok(format!("{stem}-{}", random.id()))
}

/// Returns `count` numbered machines of this role in the zone. Fails before any is created if they could not become
/// nodes.
fn machines(command: &Command<'_>, role: Role, count: usize) -> Result<Vec<Machine>, Failure> {
    let flags = &command.invocation.flags;
    let given = |name| Some(flags.string(name).to_owned()).filter(|text: &String| !text.is_empty());
    let short = if role == Role::ControlPlane { "cp" } else { "w" };
    let zone = given(names::ZONE);
    let name = |number: usize| match &zone {
        Some(zone) => format!("{}-{short}{number}", zone.to_lowercase()),
        None => format!("{short}{number}"),
    };
    let machine = |number| Machine {
        name: name(number),
        role,
        zone: zone.clone(),
        region: given(names::REGION),
        subnet: given(names::SUBNET),
        ..Machine::default()
    };
    let machines: Vec<Machine> = (1..=count).map(machine).collect();
    match machines.first().and_then(|machine| machine.host().fault()) {
        Some(message) => Err(usage(message, "choose another --zone or --region")),
        None => Ok(machines),
    }
}

fn count(command: &Command<'_>, name: names::Name<i32>) -> Result<usize, Failure> {
    let count = command.invocation.flags.int32(name);
    usize::try_from(count)
        .map_err(|_| usage(format!("--{name} must not be negative"), "kubewright cluster up --help"))
}

fn failed(e: FleetError) -> Failure {
    Failure::of(&e)
}

fn agree(command: &Command<'_>, what: &str) -> Result<(), Failure> {
    command.context.say(what);
    confirm(command)
}

fn names_of<'a>(machines: impl IntoIterator<Item = &'a Machine>) -> String {
    machines.into_iter().map(|machine| machine.name.as_str()).collect::<Vec<_>>().join(", ")
}

/// Returns those of the machines that the file does not list. Someone with a newer copy of the file has added them.
fn unnamed<'a>(
    record: &FileRecord,
    machines: impl IntoIterator<Item = &'a Machine>,
) -> Result<Vec<Machine>, Failure> {
    let hosts = record.hosts()?;
    let is_unnamed = |machine: &&Machine| hosts.names().all(|name| name != machine.name);
    Ok(machines.into_iter().filter(is_unnamed).cloned().collect())
}

/// Returns a line for the prompt that names the machines which the file does not list.
fn beyond(path: &Path, unnamed: &[Machine]) -> String {
    match unnamed {
        [] => String::new(),
        unnamed => format!("\n{} does not name: {}", path.display(), names_of(unnamed)),
    }
}
