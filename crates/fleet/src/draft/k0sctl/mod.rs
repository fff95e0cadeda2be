//! Drafts a cluster file from a k0sctl file.
//!
//! Based on the README of k0sctl, the configuration reference of k0s, and the parsers of both.

mod charts;
mod environment;
mod flags;
mod hosts;
mod settings;

use std::collections::BTreeSet;
use std::path::Path;

use yaml::{Entry, Node, Value};

use super::Draft;
use super::foreign::{self, Foreign};
use super::notes;
use crate::FleetError;
use crate::document::{self, refused};

use hosts::Summary;

/// The kinds of documents, each as the prefix of `apiVersion` and the `kind`. Both are case-insensitive.
const HOSTS: (&str, &str) = ("k0sctl.k0sproject.io/", "Cluster");
const SETTINGS: (&str, &str) = ("k0s.k0sproject.io/", "ClusterConfig");
/// The values that need no note, because they are the defaults of k0s or only concern k0s itself.
const DEFAULTS: &str = include_str!("defaults.tsv");
/// The top-level fields of a k0s configuration, which are those of every Kubernetes object.
const TOP: [&str; 5] = ["apiVersion", "kind", "metadata", "spec", "status"];
/// Where k0s keeps certificates and keys.
const CERTIFICATES: &str = "/var/lib/k0s/pki";

/// Describes the hosts of a k0sctl file as a new cluster. `variable` looks up environment variables.
pub fn from_k0sctl(
    path: &Path,
    text: &str,
    variable: &dyn Fn(&str) -> Option<String>,
) -> Result<Draft, FleetError> {
    let filled = environment::fill(text, variable);
    let (root, others) = root(path, &filled.text)?;
    let file = Foreign::new(path, &root, DEFAULTS);
    let mut draft = Draft::new(format!("the k0sctl file {}", path.display()));
    for name in ["apiVersion", "kind"] {
        file.take(&root, name);
    }
    let hosts = match root.at("spec.hosts").map(|hosts| &hosts.value) {
        Some(Value::Sequence(hosts)) if !hosts.is_empty() => hosts,
        _ => return Err(refused(path, file.place(root.span), "the file has no hosts under spec.hosts")),
    };
    let mut summary = Summary::default();
    hosts.iter().for_each(|host| hosts::add(&file, host, &mut draft, &mut summary));
    if !summary.faults.is_empty() {
        return Err(FleetError::File { path: path.into(), faults: summary.faults });
    }
    if draft.control_planes().next().is_none() {
        let place = root.at("spec.hosts").map_or(root.span, |hosts| hosts.span);
        return Err(refused(path, file.place(place), "no host has the role controller"));
    }
    if let Some(version) = root.at("spec.k0s").and_then(|k0s| file.take(k0s, "version")) {
        let text = foreign::written(&filled.text, version);
        draft.take_version(&text, Some(file.place(version.span)));
    }
    settings::convert(&file, root.at("spec.k0s.config.spec"), &summary, &mut draft);
    note_misplaced(&file, root.at("spec.k0s.config"), &mut draft);
    let place = |word: &str| {
        let flags = hosts.iter().filter_map(|host| host.get("installFlags"));
        root.at("spec.k0s").into_iter().chain(flags).find_map(|part| file.place_of(part, word))
    };
    draft.use_own_certificates(CERTIFICATES, &place);
    draft.leave_out_refused(&place);
    charts::convert(&file, root.at("spec.k0s.config.spec.extensions.helm"), &mut draft);
    note_unset(&file, &root, false, &filled.unset, &mut draft);
    draft.notes.extend(file.rest());
    if let Some(first) = others.first() {
        let message =
            "k0sctl also applies objects that follow in the file: kubectl apply, once the cluster runs";
        draft.note(Some(file.place(first.span)), message);
    }
    notes::condense(&mut draft.notes);
    Ok(draft)
}

/// Returns the `Cluster` document with all `ClusterConfig` documents merged into it, and the remaining documents.
fn root(path: &Path, text: &str) -> Result<(Node, Vec<Node>), FleetError> {
    let documents = match document::read(path, text) {
        Ok(document) => vec![document.root],
        // Unlike a cluster file, a k0sctl file may have several documents.
        Err(error) => match yaml::parse_documents(text) {
            Ok(all) if all.iter().any(|document| document.root.value != Value::Null) => all
                .into_iter()
                .map(|document| document.root)
                .filter(|root| root.value != Value::Null)
                .collect(),
            _ => return Err(error),
        },
    };
    let (mut clusters, mut settings, mut others) = (Vec::new(), Vec::new(), Vec::new());
    for root in documents {
        match () {
            () if is(&root, HOSTS) => clusters.push(root),
            () if is(&root, SETTINGS) => settings.push(root),
            () => others.push(root),
        }
    }
    let mut clusters = clusters.into_iter();
    let Some(mut root) = clusters.next() else {
        let message = format!(
            "it is no file of k0sctl, which begins with apiVersion: {}v1beta1 and kind: {}",
            HOSTS.0, HOSTS.1
        );
        let place = others.first().or(settings.first()).map(|other| document::place(path, other.span));
        return Err(refused(path, place.unwrap_or_default(), message));
    };
    if let Some(second) = clusters.next() {
        return Err(refused(
            path,
            document::place(path, second.span),
            "a second cluster begins here; make a file for each",
        ));
    }
    for document in settings {
        merge(&mut root, below(&["spec", "k0s", "config"], document));
    }
    Ok((root, others))
}

fn is(root: &Node, (group, kind): (&str, &str)) -> bool {
    let text = |name: &str| root.get(name).and_then(Node::as_str).unwrap_or_default().to_lowercase();
    text("apiVersion").starts_with(group) && text("kind") == kind.to_lowercase()
}

/// Nests a value under this path of keys.
fn below(names: &[&str], node: Node) -> Node {
    names.iter().rev().fold(node, |value, name| {
        let span = value.span;
        let field = Entry { key: (*name).to_owned(), key_span: span, value };
        Node { value: Value::Mapping(vec![field]), span }
    })
}

/// Merges `other` into `node`. Existing values win.
fn merge(node: &mut Node, other: Node) {
    match (&mut node.value, other.value) {
        (Value::Null, value) => *node = Node { value, span: other.span },
        (Value::Mapping(fields), Value::Mapping(others)) => {
            for other in others {
                match fields.iter_mut().find(|field| field.key == other.key) {
                    Some(field) => merge(&mut field.value, other.value),
                    None => fields.push(other),
                }
            }
        }
        _ => {}
    }
}

/// Adds notes for settings that are outside `spec`, where k0s does not look for them.
fn note_misplaced<'a>(file: &Foreign<'a>, config: Option<&'a Node>, draft: &mut Draft) {
    let Some(config) = config else { return };
    let Value::Mapping(fields) = &config.value else { return };
    for field in fields.iter().filter(|field| !TOP.contains(&field.key.as_str())) {
        file.take(config, &field.key);
        let message = format!("{0} counts only in spec.k0s.config.spec.{0}, so it is left out", field.key);
        draft.note(Some(file.place(field.key_span)), message);
    }
}

/// Adds notes for the taken values that contain an unset variable.
fn note_unset(file: &Foreign<'_>, node: &Node, is_taken: bool, unset: &BTreeSet<String>, draft: &mut Draft) {
    let is_taken = is_taken || file.is_taken(node);
    match &node.value {
        Value::String(text) if is_taken && unset.iter().any(|missing| text.contains(missing)) => {
            // The note does not quote the text, which may contain a password.
            let message = "k0sctl puts variables into this text that are not set here: write their values into the new file";
            draft.note(Some(file.place(node.span)), message);
        }
        Value::Mapping(fields) => {
            fields.iter().for_each(|field| note_unset(file, &field.value, is_taken, unset, draft));
        }
        Value::Sequence(items) => {
            items.iter().for_each(|item| note_unset(file, item, is_taken, unset, draft))
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests;
