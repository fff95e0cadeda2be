//! `cluster`: a whole cluster from one file.

mod apply;
mod arguments;
mod backup;
mod doctor;
mod drains;
mod drift;
mod exec;
mod hosts;
mod http_proxy;
mod impact;
mod init;
mod kubeconfig;
mod left_out;
mod machines;
mod offline;
mod operator;
mod patch;
pub(super) mod plan;
mod reset;
mod restore;
mod rotate_ca;
mod rotate_key;
mod sockets;
mod status;
mod story;

use std::collections::BTreeSet;
use std::env::current_exe;
use std::io::{stdin, stdout};
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::time::Duration;

use cluster::artifacts::layout::THIS_PROGRAM;
use fleet::FleetError;
use fleet::connection::hosts::{Arrival, Fleet};
use fleet::connection::programs::Programs;
use fleet::file::{ClusterFile, MANIFESTS_SIZE_LIMIT, document};
use fleet::run::Batches;
use host::Code;
use host::local::allow_many_open_files;
use kubeadm::context::event::Warning;
use lifecycle::status::Holder;

use self::sockets::sockets;
use super::system::IS_MAC;
use super::{Command, Failure, Output, wait};
use crate::cli::names::{self, Name};
use crate::cli::task::{Cluster, Task};
use crate::render;

const EXAMPLE: &str = include_str!("cluster.yaml");
const FILE_HELP: &str = "name your cluster file, or write one: kubewright cluster init --help";
const DOWNLOAD_TIMEOUT: Duration = Duration::from_secs(120);

/// Runs a command of the group.
pub fn run(command: &Command<'_>, task: Cluster) -> Result<(), Failure> {
    use Cluster::{Agent, Example, Exec, Init, Relay, Schema};
    // These end at once, or hold a dialogue with a person or a program.
    let is_long = !matches!(task, Agent | Example | Exec | Init | Relay | Schema);
    if is_long && command.output == Output::Text {
        render::without_silences(|| dispatch(command, task))
    } else {
        dispatch(command, task)
    }
}

fn dispatch(command: &Command<'_>, task: Cluster) -> Result<(), Failure> {
    match task {
        Cluster::Example => {
            render::print(EXAMPLE);
            Ok(())
        }
        Cluster::Agent => wait(fleet::connection::agent::serve(command.context, stdin(), render::print)),
        Cluster::Relay => {
            let address = command.invocation.positionals.first().map_or("", String::as_str);
            let unreachable = |e| {
                Failure::plain(Code("cluster.unreachable"), format!("cannot connect to {address}: {e}"), None)
            };
            fleet::connection::serve_relay(address, stdin(), stdout()).map_err(unreachable)
        }
        Cluster::Plan => plan::run(command),
        Cluster::Apply => apply::run(command),
        Cluster::Backup => backup::run(command),
        Cluster::Doctor => doctor::run(command),
        Cluster::Drift => drift::run(command),
        Cluster::Exec => exec::run(command),
        Cluster::Init => init::run(command),
        Cluster::Kubeconfig => kubeconfig::run(command),
        Cluster::Patch => patch::run(command),
        Cluster::Reset => reset::run(command),
        Cluster::Restore => restore::run(command),
        Cluster::RotateCa => rotate_ca::run(command),
        Cluster::RotateKey => rotate_key::run(command),
        Cluster::Schema => {
            render::print(&format!("{:#}\n", fleet::file::schema(command.context.release)));
            Ok(())
        }
        Cluster::Status => status::run(command),
        Cluster::Up => machines::up(command),
        Cluster::Scale => machines::scale(command),
        Cluster::Down => machines::down(command),
    }
}

/// Reads and parses the cluster file.
fn file(command: &Command<'_>) -> Result<(PathBuf, ClusterFile), Failure> {
    let path = path(command);
    Ok((path.to_owned(), parse(command, path, &read(command, path)?)?))
}

/// Returns the path of the cluster file.
fn path<'a>(command: &'a Command<'_>) -> &'a Path {
    arguments::split(command.invocation).0
}

/// Returns the positional arguments other than the cluster file.
fn operands<'a>(command: &'a Command<'_>) -> &'a [String] {
    arguments::split(command.invocation).1
}

/// Reads the text of a cluster file.
fn read(command: &Command<'_>, path: &Path) -> Result<String, Failure> {
    let text = document::load(command.context.host, path).map_err(|e| Failure::of(&e))?;
    text.ok_or_else(|| usage(format!("{} does not exist", path.display()), FILE_HELP))
}

/// The images that the field `manifests` of a cluster file names. The file's bundle need not exist.
pub(super) fn images_of_manifests(command: &Command<'_>, path: &Path) -> Result<BTreeSet<String>, Failure> {
    let mut file = ClusterFile::parse(path, &read(command, path)?).map_err(|e| Failure::of(&e))?;
    if file.manifests.is_none() {
        return Err(usage(format!("{} has no field manifests", path.display()), "leave out --manifests-of"));
    }
    read_manifests(command, path, &mut file)?;
    file.images_of_manifests().map_err(|e| Failure::of(&e))
}

/// Parses a cluster file, and reads the patches and bundles that it names.
fn parse(command: &Command<'_>, path: &Path, text: &str) -> Result<ClusterFile, Failure> {
    let mut found = ClusterFile::parse(path, text).map_err(|e| Failure::of(&e))?;
    let release = command.context.release_for(&found.kubernetes_version);
    found.read_patches(path, command.context.host, release).map_err(|e| Failure::of(&e))?;
    found.read_bundles(path, command.context.host).map_err(|e| Failure::of(&e))?;
    found.read_documents(path, text, command.context.host, release).map_err(|e| Failure::of(&e))?;
    // Whoever only looks at a cluster need not have its secrets.
    if matches!(
        command.invocation.task,
        Task::Cluster(
            Cluster::Plan | Cluster::Apply | Cluster::Restore | Cluster::Up | Cluster::Scale | Cluster::Down
        )
    ) {
        warn(command, found.read_features(path, command.context.host).map_err(|e| Failure::of(&e))?);
        if !matches!(command.invocation.task, Task::Cluster(Cluster::Plan)) {
            found.require_secrets_of_hosts(path).map_err(|e| Failure::of(&e))?;
        }
        require_backup_files(command, &found)?;
    }
    if matches!(
        command.invocation.task,
        Task::Cluster(Cluster::Plan | Cluster::Apply | Cluster::Up | Cluster::Scale)
    ) {
        http_proxy::warn_of_variable(command, &found);
        // A restore brings the add-ons of its backup, and must not depend on downloads.
        read_manifests(command, path, &mut found)?;
    }
    Ok(found)
}

/// Refuses a command that needs the secret files of `backup`, and acts before a plan could say so.
fn require_backup_files(command: &Command<'_>, file: &ClusterFile) -> Result<(), Failure> {
    let flags = &command.invocation.flags;
    let (purpose, is_new) = match command.invocation.task {
        Task::Cluster(Cluster::Restore) => ("a restore", false),
        Task::Cluster(Cluster::Apply) if flags.bool(names::TAKE_OVER) => ("--take-over", false),
        Task::Cluster(Cluster::Up) if !file.names_cluster() || flags.int32(names::CONTROL_PLANES) > 0 => {
            ("a new control-plane node", !file.names_cluster())
        }
        _ => return Ok(()),
    };
    file.backup
        .iter()
        .try_for_each(|backup| backup.require_files(purpose, is_new))
        .map_err(|e| Failure::of(&e))
}

/// Reads and downloads what the field `manifests` names.
fn read_manifests(command: &Command<'_>, path: &Path, file: &mut ClusterFile) -> Result<(), Failure> {
    let proxy = file.proxy_for_downloads();
    let download = |url: &str| {
        let fetched = http_proxy::download_through(command, proxy.as_ref(), |command| {
            let fetched = wait(command.context.fetch_at_most(url, MANIFESTS_SIZE_LIMIT, DOWNLOAD_TIMEOUT))?;
            fetched.map_err(|e| Failure::plain(Code("download.interrupted"), e.to_string(), None))
        });
        fetched.map_err(|failure| failure.diagnostic.one_line())
    };
    file.read_manifests(path, command.context.host, &download).map_err(|e| Failure::of(&e))
}

/// Returns the failure for an invalid command line.
fn usage(message: impl Into<String>, help: &str) -> Failure {
    Failure::invalid(Code("cluster.usage"), message, Some(help.to_owned()))
}

/// Rejects an empty value for a flag that limits the scope of a command. An unset variable in a script must not mean
/// "everything".
fn refuse_empty<T: ?Sized>(command: &Command<'_>, name: Name<T>, is_empty: bool) -> Result<(), Failure> {
    if is_empty && command.invocation.flags.changed(name) {
        return Err(usage(
            format!("--{name} has no value"),
            "in a script, check whether a variable is empty; to mean everything, leave out the flag",
        ));
    }
    Ok(())
}

/// Reads `--batch-size` and `--batch-pause`.
fn batches(command: &Command<'_>) -> Result<Option<Batches>, Failure> {
    let flags = &command.invocation.flags;
    if !flags.changed(names::BATCH_SIZE) && !flags.changed(names::BATCH_PAUSE) {
        return Ok(None);
    }
    let size = usize::try_from(flags.int32(names::BATCH_SIZE)).ok().and_then(NonZeroUsize::new);
    let help = "for example: --batch-size 50 --batch-pause 1m";
    let size = size.ok_or_else(|| usage("batches need a --batch-size of at least 1", help))?;
    Ok(Some(Batches { size, pause: flags.duration(names::BATCH_PAUSE).or_zero() }))
}

/// Connects to all hosts.
fn connect<'f>(command: &Command<'_>, file: &'f ClusterFile) -> Result<Arrival<'f>, Failure> {
    connect_except(command, file, &BTreeSet::new())
}

/// Connects to the hosts that are not `skipped`.
fn connect_except<'f>(
    command: &Command<'_>,
    file: &'f ClusterFile,
    skipped: &BTreeSet<String>,
) -> Result<Arrival<'f>, Failure> {
    allow_many_open_files();
    fleet::connection::interrupt::enable(render::print_error);
    Ok(Fleet::connect(file, skipped, &sockets(command)?, &programs()?))
}

/// Returns the builds for hosts: this program, unless it is the one for Macs, and those in its directory.
fn programs() -> Result<Programs, Failure> {
    let running = current_exe()
        .map_err(|source| Failure::of(&FleetError::Read { path: "this binary".into(), source }))?;
    // macOS returns the path that was run, which may be a link.
    let installed = running.canonicalize().unwrap_or(running);
    let directory = installed.parent().unwrap_or(&installed);
    let programs =
        if IS_MAC { Programs::only_in(directory) } else { Programs::new(Path::new(THIS_PROGRAM), directory) };
    programs.map_err(|e| Failure::of(&e))
}

fn warn(command: &Command<'_>, messages: Vec<String>) {
    for message in messages {
        command.context.tell(Warning::new(message).into());
    }
}

/// Reports a wait for a command that an interrupted run left running.
fn waits(host: &str, command: &str) {
    render::print_error(&format!("waiting for {host}: {command}\n"));
}

/// Asks the user to confirm what was just shown.
fn confirm(command: &Command<'_>) -> Result<(), Failure> {
    command.confirm(Code("cluster.not-confirmed"), "\nDo this?")
}

/// Returns the description of this run that other runs see when they try to take its locks.
fn holder(command: &Command<'_>, path: &Path) -> String {
    let holder = Holder {
        operation: format!("{} {}", command.invocation.command.join(" "), path.display()),
        pid: std::process::id(),
        started: command.context.clock.now(),
    };
    let machine = command.context.host.facts().map(|facts| facts.host_name).unwrap_or_default();
    format!("{holder}, on {machine}")
}

#[cfg(test)]
mod tests {
    use cluster::release::Release;
    use serde_json::Value;

    use super::*;

    /// The names of all fields that a schema describes, without former ones.
    fn fields(schema: &Value) -> Vec<String> {
        let own = schema["properties"].as_object().into_iter().flatten();
        let own = own.filter(|(_, part)| part["deprecated"] != true);
        let with_parts = |(name, part): (&String, &Value)| [vec![name.clone()], fields(part)].concat();
        own.flat_map(with_parts).chain(schema.get("items").into_iter().flat_map(fields)).collect()
    }

    #[test]
    fn the_example_is_valid_and_names_every_field() {
        let file = ClusterFile::parse(Path::new("cluster.yaml"), EXAMPLE).unwrap();
        assert_eq!(file.hosts.len(), 4);
        let mut schema = fleet::file::schema(Release::newest());
        schema["properties"]["kubeadm"] = Value::Null;
        let is_missing = |field: &String| !EXAMPLE.contains(&format!("{field}:"));
        let missing: Vec<String> = fields(&schema).into_iter().filter(is_missing).collect();
        assert!(missing.is_empty(), "the example lacks {missing:?}");
    }
}
