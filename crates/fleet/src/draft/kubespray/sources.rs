//! Finds and reads the files of an inventory that Ansible would read, and detects their format.
//!
//! Follows `InventoryManager`, and `find_vars_files` of Ansible's loader, which the plugin `host_group_vars` uses.
//! Files with other names are backups or notes.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use host::diagnostic::{Diagnostic, Fault};
use host::{Explain, FileKind, Observe, ShellWord};
use yaml::Value as Yaml;

use super::inventory::{Inventory, Layer, Variable};
use super::{ini, yaml_form};
use crate::FleetError;
use crate::document::{self, refused};

/// The extensions of YAML files. Ansible accepts only these, in lower case.
const YAML: [&str; 3] = ["yml", "yaml", "json"];
/// The extensions that are ignored in an inventory directory, according to Kubespray's settings.
const IGNORED: [&str; 13] =
    ["orig", "bak", "ini", "cfg", "retry", "pyc", "pyo", "creds", "gpg", "swp", "md", "txt", "rst"];
/// The entries of an inventory directory that are not inventories.
const OTHERS: [&str; 6] = ["group_vars", "host_vars", "vars_plugins", "artifacts", "credentials", "patches"];
const VAULT: &str = "$ANSIBLE_VAULT";
/// The nesting limit for directories, because links could form a cycle.
const MAX_DEPTH: usize = 8;

/// Reads an inventory, a file or a directory with several, and the variables beside it.
pub fn read(machine: &dyn Observe, path: &Path) -> Result<Inventory, FleetError> {
    let mut inventory = Inventory::default();
    let beside = match names_in(machine, path) {
        Some(names) => {
            let files: Vec<PathBuf> =
                names.iter().filter(|name| counts(name)).map(|name| path.join(name)).collect();
            if files.is_empty() {
                let message = "no file in this directory counts as an inventory; name the file itself";
                return Err(refused(path, path.display().to_string(), message));
            }
            files.iter().try_for_each(|file| read_file(machine, file, &mut inventory))?;
            path
        }
        None => {
            read_file(machine, path, &mut inventory)?;
            path.parent().unwrap_or(Path::new(""))
        }
    };
    let mut found = Findings::default();
    let groups = Directory::read(machine, beside.join("group_vars"), &mut found);
    for name in [super::inventory::ALL, "kube_control_plane", "kube_node", "k8s_cluster"] {
        inventory.group(name);
    }
    for (name, group) in &mut inventory.groups {
        group.beside = groups.variables_of(machine, name, &mut found);
    }
    let hosts = Directory::read(machine, beside.join("host_vars"), &mut found);
    for (name, own) in &mut inventory.hosts {
        own.beside = hosts.variables_of(machine, name, &mut found);
    }
    inventory.notes.extend(found.notes);
    if found.errors.is_empty() {
        Ok(inventory)
    } else {
        Err(FleetError::File { path: path.into(), faults: found.errors })
    }
}

/// The notes and errors from reading variable files.
#[derive(Default)]
struct Findings {
    notes: Vec<Fault>,
    /// The faults at which Ansible would fail too.
    errors: Vec<Fault>,
}

/// Whether a file in an inventory directory is an inventory.
fn counts(name: &OsString) -> bool {
    let name = name.to_string_lossy();
    let ending = name.rsplit_once('.').map_or("", |(_, ending)| ending);
    !(name.starts_with('.')
        || name.ends_with('~')
        || IGNORED.contains(&ending)
        || OTHERS.contains(&name.as_ref()))
}

/// Returns the other files beside an inventory that may be inventories. That includes `.ini` files such as the samples,
/// which Ansible reads only if they are named explicitly.
pub fn beside(machine: &dyn Observe, path: &Path) -> Vec<PathBuf> {
    let directory = match path.parent() {
        Some(parent) if parent != Path::new("") => parent,
        _ => Path::new("."),
    };
    if names_in(machine, path).is_some() {
        return Vec::new();
    }
    let names = names_in(machine, directory).unwrap_or_default().into_iter();
    let names = names.filter(|name| Some(name.as_os_str()) != path.file_name());
    let names = names.filter(|name| counts(name) || Path::new(name).extension() == Some("ini".as_ref()));
    names.map(|name| directory.join(name)).filter(|other| names_in(machine, other).is_none()).collect()
}

/// Lists a directory, following a link. Returns `None` if the path is not a directory.
fn names_in(machine: &dyn Observe, path: &Path) -> Option<Vec<OsString>> {
    let kind = machine.info(path).ok()??.kind;
    let may_be_one = matches!(kind, FileKind::Directory | FileKind::Link);
    may_be_one.then(|| machine.list(path).ok()?)?
}

fn read_file(machine: &dyn Observe, path: &Path, inventory: &mut Inventory) -> Result<(), FleetError> {
    let whole = || path.display().to_string();
    let content =
        machine.read_text(path).map_err(|e| refused(path, whole(), Diagnostic::of(&e).one_line()))?;
    let content = content.ok_or_else(|| refused(path, whole(), "the file does not exist"))?;
    if content.len() > yaml::MAX_BYTES {
        return Err(refused(path, whole(), "the file is larger than 3 MiB"));
    }
    let ending = path.extension().map(|ending| ending.to_string_lossy().into_owned());
    let is_yaml = ending.as_deref().is_some_and(|ending| YAML.contains(&ending));
    let text = document::text(path, if is_yaml { content } else { without_comments(content) })?;
    if text.starts_with(VAULT) {
        return Err(refused(
            path,
            whole(),
            "the file is encrypted; make one for this command: ansible-vault view",
        ));
    }
    let parsed = yaml::parse(&text).ok().map(|document| document.root);
    let is_mapping = parsed.as_ref().is_some_and(|root| matches!(root.value, Yaml::Mapping(_)));
    if text.starts_with("#!")
        || ending.as_deref() == Some("toml")
        || parsed.as_ref().is_some_and(|it| it.get("plugin").is_some())
    {
        let file = ShellWord::of(path);
        let command = format!("ansible-inventory -i {file} --list --yaml >hosts.yaml");
        return Err(refused(
            path,
            whole(),
            format!("only Ansible can read this inventory; let it write another one: {command}"),
        ));
    }
    // Ansible tries its formats in turn, so the content decides as well as the extension.
    let is_ini = text.lines().map(str::trim).find(|line| !line.is_empty() && !line.starts_with(['#', ';']));
    let is_ini = is_ini.is_some_and(|line| line.starts_with('[') && !is_mapping);
    if (is_yaml && !is_ini) || (ending.is_none() && is_mapping) {
        return yaml_form::parse(path, &document::read(path, &text)?.root, inventory);
    }
    let in_yaml =
        "it is in YAML, which Ansible reads only from names with the ending .yaml, .yml or .json: rename it";
    let parsed = ini::parse(path, &text, inventory);
    parsed.map_err(|error| if is_mapping { refused(path, whole(), in_yaml) } else { error })
}

/// Removes the comment lines from content that is not UTF-8, because comments may be in any encoding.
fn without_comments(content: Vec<u8>) -> Vec<u8> {
    if std::str::from_utf8(&content).is_ok() {
        return content;
    }
    let lines = content.split_inclusive(|byte| *byte == b'\n');
    let lines = lines.map(|line| if line.starts_with(b"#") || line.starts_with(b";") { b"\n" } else { line });
    lines.collect::<Vec<_>>().concat()
}

/// `group_vars` or `host_vars`.
struct Directory {
    path: PathBuf,
    names: Vec<String>,
}

impl Directory {
    fn read(machine: &dyn Observe, path: PathBuf, found: &mut Findings) -> Self {
        let names = names_in(machine, &path).unwrap_or_default();
        let names: Vec<String> = names.into_iter().filter_map(|name| name.into_string().ok()).collect();
        for name in names.iter().filter(|name| has_large_ending(name)) {
            found.notes.push(miscased(&path.join(name)));
        }
        Self { path, names }
    }

    /// Reads the variables of a group or host: from the directory or file with its name, or else from the first such
    /// file with a YAML extension.
    fn variables_of(&self, machine: &dyn Observe, name: &str, found: &mut Findings) -> Layer {
        let endings = YAML.map(|ending| format!("{name}.{ending}"));
        let mut candidates = std::iter::once(name).chain(endings.iter().map(String::as_str));
        let file = candidates.find(|name| self.names.binary_search_by(|it| it.as_str().cmp(name)).is_ok());
        let mut layer = Layer::new();
        if let Some(file) = file {
            read_all(machine, &self.path.join(file), 0, &mut layer, found);
        }
        layer
    }
}

/// Reads a file, or all variable files in a directory. Later files override earlier ones.
fn read_all(machine: &dyn Observe, path: &Path, depth: usize, layer: &mut Layer, found: &mut Findings) {
    let Some(names) = names_in(machine, path) else { return read_variables(machine, path, layer, found) };
    if depth > MAX_DEPTH {
        return found.errors.push(fault(path, "too many directories are in one another here"));
    }
    for name in names.iter().filter_map(|name| name.to_str()) {
        let path = path.join(name);
        let ending = name.rsplit_once('.').map(|(_, ending)| ending);
        if name.starts_with('.') || name.ends_with('~') {
            continue;
        }
        match ending {
            None => read_all(machine, &path, depth + 1, layer, found),
            Some(ending) if YAML.contains(&ending) && names_in(machine, &path).is_none() => {
                read_variables(machine, &path, layer, found);
            }
            Some(_) if has_large_ending(name) => found.notes.push(miscased(&path)),
            Some(_) => {}
        }
    }
}

fn read_variables(machine: &dyn Observe, path: &Path, layer: &mut Layer, found: &mut Findings) {
    let content = match machine.read_text(path) {
        Ok(content) => content.unwrap_or_default(),
        Err(e) => return found.errors.push(fault(path, Diagnostic::of(&e).one_line())),
    };
    let text = match document::text(path, content) {
        Ok(text) => text,
        Err(e) => return found.errors.extend(e.faults()),
    };
    if text.starts_with(VAULT) {
        let message = "the file is encrypted, so its variables are missing in the new file";
        return found.notes.push(fault(path, message));
    }
    match document::read(path, &text).map(|document| document.root) {
        Ok(root) if matches!(root.value, Yaml::Mapping(_)) => layer.extend(variables_of(path, &root)),
        Ok(root) => found.errors.push(Fault {
            place: Some(document::place(path, root.span)),
            message: "this is no mapping of variables".into(),
            suggestion: None,
        }),
        // Files with nothing but comments are common.
        Err(_) if yaml::parse(&text).is_ok_and(|document| document.root.value == Yaml::Null) => {}
        Err(e) => found.errors.extend(e.faults()),
    }
}

/// Converts the fields of a mapping into variables.
pub fn variables_of(path: &Path, node: &yaml::Node) -> Layer {
    let Yaml::Mapping(fields) = &node.value else { return Layer::new() };
    let variable = |field: &yaml::Entry| Variable {
        value: field.value.to_json(),
        place: Some(document::place(path, field.key_span)),
    };
    fields.iter().map(|field| (field.key.clone(), Arc::new(variable(field)))).collect()
}

fn has_large_ending(name: &str) -> bool {
    let ending = name.rsplit_once('.').map_or("", |(_, ending)| ending);
    !YAML.contains(&ending) && YAML.contains(&ending.to_lowercase().as_str())
}

fn miscased(path: &Path) -> Fault {
    fault(path, "Ansible takes only endings in small letters, so this file does not count")
}

fn fault(path: &Path, message: impl Into<String>) -> Fault {
    Fault { place: Some(path.display().to_string()), message: message.into(), suggestion: None }
}
