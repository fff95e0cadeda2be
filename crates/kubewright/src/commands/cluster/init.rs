//! `cluster init`: generates a cluster file from addresses, a running cluster, or the files of another tool.

use std::collections::BTreeMap;
use std::path::Path;

use cluster::kube::{Client, Connection as Access};
use fleet::FleetError;
use fleet::connection::Connection;
use fleet::file::draft::{Draft, ListNodeSettings, Login, Objects, ReadClusterObjects};
use fleet::file::record::prepare_directory;
use fleet::file::{HostSpec, document, draft};
use host::diagnostic::Fault;
use host::files::FileSpec;
use host::parallel::in_parallel;
use host::{Code, Diagnostic};
use lifecycle::settings::features::requests::FindFeatures;

use super::arguments::file_argument;
use super::{parse, path, sockets};
use crate::cli::names::{self, Name};
use crate::commands::bundle::release_at_hand;
use crate::commands::format::format;
use crate::commands::{Command, Failure, wait};
use crate::env::variable;
use crate::render;
use crate::render::document::Document;

/// A default SSH server, such as a jump host, never refuses this many logins at once.
const PARALLEL_LOGINS: usize = 8;

/// A generated file and its notes.
struct Described {
    file: String,
    notes: Vec<Note>,
}

struct Note {
    place: Option<String>,
    message: String,
}

/// Writes the file or, with a structured output format, prints it.
pub fn run(command: &Command<'_>) -> Result<(), Failure> {
    let format = format(command)?;
    let path = path(command);
    let host = command.context.host;
    if !prints(command) && host.info(path).map_err(|e| Failure::of(&e))?.is_some() {
        let message = format!("{} exists already", path.display());
        let help = "choose another name: kubewright cluster init [...] FILE";
        return Err(Failure::refused(Code("cluster.exists"), message, help));
    }
    let Described { file, notes } = describe(command)?;
    let note = |note: &Note| {
        let place = note.place.as_deref().map_or(Document::Null, Document::text);
        Document::Object(vec![("place", place), ("message", Document::text(note.message.as_str()))])
    };
    let notes_document = Document::List(notes.iter().map(note).collect());
    let fields = [("file", Document::text(file.as_str())), ("notes", notes_document)];
    let document = Document::own_kind("ClusterDraft", fields);
    if let Some(rendered) = format.render(&[document]).map_err(|e| Failure::of(&e))? {
        render::print(&rendered);
        return Ok(());
    }
    prepare_directory(command.context, path).map_err(|e| Failure::of(&e))?;
    // A bare file name has no parent directory, which is needed for the temporary file.
    let place = Path::new(".").join(path);
    // Only the owner may read the file, because etcd and control-plane settings can contain passwords.
    host.write_file(&FileSpec::new(&place, 0o600, file.as_bytes())).map_err(|e| Failure::of(&e))?;
    for Note { place, message } in &notes {
        let place = place.as_ref().map(|place| format!("{place}: ")).unwrap_or_default();
        render::print(&format!("note: {place}{message}\n"));
    }
    let gap = if notes.is_empty() { "" } else { "\n" };
    render::print(&format!(
        "{gap}Wrote {}, a schema for editors, and a .gitignore that keeps keys and passwords out of Git.\n\
         Look through the file, and apply it. The command shows its plan, and asks first:\n\n  kubewright cluster apply{}\n",
        path.display(),
        file_argument(path)
    ));
    Ok(())
}

/// Whether the file is printed instead of written.
fn prints(command: &Command<'_>) -> bool {
    command.invocation.flags.string(names::OUTPUT) != "text"
}

/// A function that describes a cluster from the value of a `--from-*` flag.
type Source = fn(&Command<'_>, &str, &Login) -> Result<Described, Failure>;

const SOURCES: [(Name<str>, Source); 4] = [
    (names::FROM_HOST, from_host),
    (names::FROM_KUBECONFIG, from_kubeconfig),
    (names::FROM_K0SCTL, |command, path, _| {
        let text = read(command, path)?;
        let draft = importers::from_k0sctl(Path::new(path), &text, &variable).map_err(|e| Failure::of(&e))?;
        Ok(finish_other(command, draft))
    }),
    (names::FROM_KUBESPRAY, |command, path, _| {
        let text = if Path::new(path).is_dir() { None } else { Some(read(command, path)?) };
        let draft =
            importers::from_kubespray(Path::new(path), text.as_deref()).map_err(|e| Failure::of(&e))?;
        Ok(finish_other(command, draft))
    }),
];

fn describe(command: &Command<'_>) -> Result<Described, Failure> {
    let flags = &command.invocation.flags;
    let given = |text: &str| (!text.is_empty()).then(|| text.to_owned());
    let options = flags.list(names::SSH_OPTIONS);
    let options: Option<_> = options.iter().map(|option| option.split_once('=')).collect();
    let options: Vec<(&str, &str)> = options.ok_or_else(|| {
        let help = "write it like --ssh-option Port=2222; see ssh_config(5)";
        Failure::invalid(Code("cluster.usage"), "an SSH option has no value", Some(help.into()))
    })?;
    let login = Login {
        user: given(flags.string(names::USER)),
        key: given(flags.string(names::KEY)),
        options: options.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect(),
    };
    let (control_planes, workers) = (flags.list(names::NEW_CONTROL_PLANES), flags.list(names::NEW_WORKERS));
    let has_addresses = !control_planes.is_empty() || !workers.is_empty();
    let sources = SOURCES.iter().map(|(name, source)| (flags.string(*name), source));
    let mut named = sources.filter(|(value, _)| !value.is_empty());
    let message = match (named.next(), named.next(), has_addresses) {
        (Some((value, source)), None, false) => return source(command, value, &login),
        (None, _, true) if !control_planes.is_empty() => {
            let mut draft = draft::from_addresses(&control_planes, &workers, &login);
            (draft.kubernetes_version, draft.bundle) =
                release_at_hand(command.context.host, path(command), "");
            return Ok(finish(draft));
        }
        (None, _, true) => "name at least one control-plane node",
        (None, _, false) => "name the hosts, or where they are described",
        _ => "only one source can be used",
    };
    let help = "kubewright cluster init --control-plane ADDRESS --worker ADDRESS; others: kubewright cluster init --help";
    Err(Failure::invalid(Code("cluster.usage"), message, Some(help.into())))
}

fn read(command: &Command<'_>, path: &str) -> Result<String, Failure> {
    let path = Path::new(path);
    let text = document::load(command.context.host, path).map_err(|e| Failure::of(&e))?;
    let missing =
        || Failure::invalid(Code("cluster.usage"), format!("{} does not exist", path.display()), None);
    text.ok_or_else(missing)
}

fn from_kubeconfig(command: &Command<'_>, path: &str, login: &Login) -> Result<Described, Failure> {
    let objects = wait(async {
        let client = Client::open(command.context.host, Path::new(path), &Access::default()).await;
        let client = client.map_err(|e| Failure::of(&e))?;
        Objects::read(&client).await.map_err(|e| Failure::of(&e))
    })??;
    let mut draft = draft::from_cluster(&objects, login);
    let unknown = "the file lacks manual edits of manifests, patches, kubelet flags and other static Pods";
    draft.note(None, format!("{unknown}, so new hosts do not get them; --from-host names each one"));
    Ok(finish(draft))
}

fn finish(draft: Draft) -> Described {
    let file = draft.to_yaml();
    let notes = draft.notes.into_iter().map(|Fault { place, message, .. }| {
        // A note may quote what a cluster says, which must not control the terminal.
        Note { place, message: message.replace(char::is_control, " ") }
    });
    Described { file, notes: notes.collect() }
}

/// Like `finish`, for a draft from another tool's file. Adds notes for everything that `cluster plan` would reject.
fn finish_other(command: &Command<'_>, mut draft: Draft) -> Described {
    let path = path(command);
    (draft.kubernetes_version, draft.bundle) = release_at_hand(command.context.host, path, "");
    let mut described = finish(draft);
    let checked = parse(command, path, &described.file)
        .and_then(|file| file.check_new_cluster(path).map_err(|e| Failure::of(&e)));
    let faults = checked.err().map(|failure| failure.diagnostic.faults).unwrap_or_default();
    let note = |Fault { place, message, .. }| Note {
        place,
        message: format!("correct this in the new file: {message}"),
    };
    described.notes.extend(faults.into_iter().map(note));
    described
}

/// Has a control-plane node read its cluster, so that the API server need not be reachable from this machine.
fn from_host(command: &Command<'_>, address: &str, login: &Login) -> Result<Described, Failure> {
    let host = HostSpec { name: address.into(), ssh: login.at(address), ..HostSpec::default() };
    let (sockets, programs) = (sockets(command)?, super::programs()?);
    let (connection, facts) = Connection::open(&host, &sockets, &programs, &|| {})?;
    let objects = connection.query(&ReadClusterObjects).map_err(|e| {
        let mut failure = Failure::of(&e);
        let help: Vec<String> =
            faults(&connection).into_iter().chain(failure.diagnostic.help.take()).collect();
        failure.diagnostic.help = (!help.is_empty()).then(|| help.join("\n"));
        failure
    })?;
    // The other nodes use the same login.
    let mut draft = draft::from_cluster(&objects, &Login { user: host.ssh.user.clone(), ..login.clone() });
    let request = ListNodeSettings::new(&objects);
    let examine = |node: &Connection| Ok([faults(node), node.query(&request)?].concat());
    let settings = |host: &HostSpec| {
        if facts.node.as_ref() == Some(&host.name) {
            return examine(&connection);
        }
        let (other, found) = Connection::open(host, &sockets, &programs, &|| {})?;
        if found.node.as_ref() == Some(&host.name) && found.shares_authority(&facts) {
            examine(&other)
        } else {
            Ok(vec!["its address leads to another machine, so its own settings were not checked".into()])
        }
    };
    let settings = in_parallel(&draft.hosts, PARALLEL_LOGINS, settings);
    note_node_settings(&mut draft, settings);
    let (fields, left) = draft::of_features(&connection.query(&FindFeatures).map_err(|e| Failure::of(&e))?);
    let left = left.into_iter().map(|message| Note { place: None, message });
    let Described { file, notes } = finish(draft);
    Ok(Described { file: file + &fields, notes: notes.into_iter().chain(left).collect() })
}

/// A sentence for each error that `doctor` finds on a host.
fn faults(node: &Connection) -> Vec<String> {
    let causes = match node.diagnose() {
        Ok(diagnosis) => diagnosis.findings.causes,
        Err(e) => return vec![format!("it was not examined for faults: {}", e.reason())],
    };
    let errors = causes.into_iter().map(|cause| cause.fault).filter(|fault| fault.is_error());
    errors.map(|fault| format!("{} ({})", fault.message, fault.code.0)).collect()
}

/// Adds a note for each finding of the hosts, which is printed once for all hosts that share it.
fn note_node_settings(draft: &mut Draft, settings: Vec<Result<Vec<String>, FleetError>>) {
    let unchecked = |e| vec![format!("its own settings were not checked: {}", Diagnostic::of(&e).one_line())];
    let mut hosts: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for (host, messages) in draft.hosts.iter().zip(settings) {
        for message in messages.unwrap_or_else(unchecked) {
            hosts.entry(message).or_default().push(host.name.clone());
        }
    }
    for (message, names) in hosts {
        draft.note(Some(names.join(", ").replace(char::is_control, " ")), message);
    }
}
