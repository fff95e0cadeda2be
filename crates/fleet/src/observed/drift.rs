//! Compares the labels and taints of a node with the cluster file, and detects changes by others. Has no side effects.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use cluster::artifacts::node::CONTROL_PLANE_LABEL;
use cluster::artifacts::node_labels::is_allowed;
use kubeadm::secrets::HIDDEN;
use lifecycle::addons::manifests::ObjectId;
use lifecycle::drift::Edit;
use lifecycle::settings::KnownNode;
use lifecycle::settings::labels_and_taints::{MarkRequest, Marks};
use serde::{Deserialize, Serialize};

use crate::file::{Effect, HostSpec, Role, Taint};

/// Domains whose labels and taints belong to Kubernetes, its components and cloud providers.
const RESERVED: [&str; 2] = ["kubernetes.io", "k8s.io"];

/// The kind of thing that a [`Difference`] concerns.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Kind {
    /// A label of the Node.
    Label,
    /// A taint of the Node.
    Taint,
    /// A setting that all nodes share: `KubeletConfiguration.maxPods`.
    Setting,
    /// An argument of the kubelet of one node.
    Argument,
    /// A patch file. The old and new values are digests.
    Patch,
    /// A program or systemd unit from the bundle. The old and new values are digests.
    Program,
    /// An image from the bundle. The old and new values are digests.
    Image,
    /// A file that may have secrets. The values say only whether it exists.
    File,
    /// An object of the field `manifests`, or a Helm release. The new value says what is done with it, such as `create`.
    Object,
    /// A field of such an object. Values that may be secrets are hidden.
    Field,
}

impl Kind {
    /// Returns the name that is used in both text and JSON output.
    pub fn name(self) -> &'static str {
        match self {
            Self::Label => "label",
            Self::Taint => "taint",
            Self::Setting => "setting",
            Self::Argument => "argument",
            Self::Patch => "patch",
            Self::Program => "program",
            Self::Image => "image",
            Self::File => "file",
            Self::Object => "object",
            Self::Field => "field",
        }
    }
}

/// A value that differs from the cluster file and will be changed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Difference {
    /// What kind of thing `name` refers to.
    pub kind: Kind,
    /// The name of the value. The name of a taint includes its effect: `gpu:NoSchedule`.
    pub name: String,
    /// The current value, or `None` if it is not set.
    pub from: Option<String>,
    /// The value in the cluster file, or `None` if it is to be removed.
    pub to: Option<String>,
    /// Whether someone else has changed the value since it was last applied.
    pub is_drift: bool,
}

impl Difference {
    /// Creates a difference that comes from a change of the cluster file, not from drift.
    pub(crate) fn new(kind: Kind, name: &str, from: Option<String>, to: Option<String>) -> Self {
        Self { kind, name: name.into(), from, to, is_drift: false }
    }

    /// Says what is done with an object.
    pub(crate) fn of_object(id: &ObjectId, verb: &str) -> Self {
        Self::new(Kind::Object, &id.to_string(), None, Some(verb.into()))
    }

    /// Says what is done with a Helm release.
    pub(crate) fn of_release(namespace: &str, name: &str, verb: &str) -> Self {
        Self::new(Kind::Object, &format!("release {namespace}/{name}"), None, Some(verb.into()))
    }

    /// Whether this is a Kubernetes label, such as the zone. A kubelet that has such a label in its arguments may set
    /// it again when it starts.
    pub(crate) fn concerns_kubelet(&self) -> bool {
        self.kind == Kind::Label && is_reserved(&self.name)
    }
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = &self.name;
        let drift = if self.is_drift { ", changed outside Kubewright" } else { "" };
        let kind = match (self.kind, &self.from, &self.to) {
            (Kind::Object, _, Some(verb)) => return write!(f, "{verb} {name}{drift}"),
            (Kind::Field, _, Some(to)) if to == HIDDEN => return write!(f, "set {name}{drift}"),
            (Kind::Program, ..) => return write!(f, "replace {name}"),
            (Kind::Image, ..) => return write!(f, "load image {name}"),
            (Kind::Patch, None, Some(_)) => return write!(f, "apply the new patch {name}"),
            (Kind::Patch, Some(_), Some(_)) => return write!(f, "apply the changed patch {name}"),
            (Kind::File, None, Some(_)) => return write!(f, "add the file {name}"),
            (Kind::File, Some(_), Some(_)) => return write!(f, "replace the file {name}"),
            (Kind::Setting | Kind::Field, ..) => String::new(),
            (Kind::Argument, ..) => "kubelet argument ".into(),
            (kind, ..) => format!("{} ", kind.name()),
        };
        let was = |from: &Option<String>| from.as_ref().map_or("not set".into(), |from| format!("{from:?}"));
        match &self.to {
            Some(to) => write!(f, "set {kind}{name} to {to:?} (currently {}{drift})", was(&self.from)),
            None => write!(f, "remove {kind}{name}"),
        }
    }
}

impl From<&Edit> for Difference {
    fn from(edit: &Edit) -> Self {
        let field = edit.field.as_deref().unwrap_or_default();
        Self::new(Kind::Setting, &format!("{}.{field}", edit.place), edit.from.clone(), edit.to.clone())
    }
}

/// Returns the labels and taints that the cluster file gives a node.
pub(crate) fn wanted(host: &HostSpec) -> Marks {
    // The variants of `Effect` are spelled as in Kubernetes, so `Debug` prints the right name.
    let taint = |taint: &Taint| (format!("{}:{:?}", taint.key, taint.effect), taint.value.clone());
    Marks { labels: host.labels.clone(), taints: host.taints.iter().flatten().map(taint).collect() }
}

/// Returns the labels and taints to change on a node. `named_taints` says whether the last applied file listed the
/// node's taints, if the node has recorded that.
pub(crate) fn differences(host: &HostSpec, node: &KnownNode, named_taints: Option<bool>) -> Vec<Difference> {
    let (mut wanted, mut applied) = (wanted(host), node.applied.taints.clone());
    // A control-plane node has this taint if the file lists none. Users remove it by hand, so it is added or removed
    // only when the file changes.
    let usual = format!("{CONTROL_PLANE_LABEL}:{:?}", Effect::NoSchedule);
    match (host.role, named_taints, &host.taints) {
        (Role::Worker, ..) => {}
        (_, Some(false), Some(_)) => _ = applied.insert(usual, String::new()),
        (_, Some(true), None) => _ = wanted.taints.insert(usual, String::new()),
        (_, _, None) => _ = applied.remove(&usual),
        _ => {}
    }
    let labels = compare(Kind::Label, &wanted.labels, &node.applied.labels, &node.marks.labels);
    let taints = compare(Kind::Taint, &wanted.taints, &applied, &node.marks.taints);
    labels.chain(taints).collect()
}

/// Returns the labels that a new node still lacks, because its kubelet may not set them.
pub(crate) fn of_new_node(host: &HostSpec) -> Vec<Difference> {
    let lacking = host.labels.iter().filter(|(name, _)| !is_allowed(name));
    lacking.map(|(name, value)| Difference::new(Kind::Label, name, None, Some(value.clone()))).collect()
}

type Values = BTreeMap<String, String>;

fn compare<'a>(
    kind: Kind,
    wanted: &'a Values,
    applied: &'a Values,
    present: &'a Values,
) -> impl Iterator<Item = Difference> + use<'a> {
    let names: BTreeSet<&String> = wanted.keys().chain(applied.keys()).collect();
    names.into_iter().filter_map(move |name| {
        let (to, before, from) = (wanted.get(name), applied.get(name), present.get(name));
        let is_drift = before.is_some() && before != from;
        // A value that was deleted from the file stays if someone else has changed it since.
        let is_left_alone = to.is_none() && is_drift;
        (to != from && !is_left_alone).then(|| Difference {
            kind,
            name: name.clone(),
            from: from.cloned(),
            to: to.cloned(),
            is_drift,
        })
    })
}

/// Returns the names of the labels and taints that others have set. They are left alone.
pub(crate) fn foreign(host: &HostSpec, node: &KnownNode) -> Vec<String> {
    let (wanted, applied) = (wanted(host), &node.applied);
    let is_foreign = |name: &&String, wanted: &Values, applied: &Values, present: &Values| {
        !is_reserved(name) && !wanted.contains_key(*name) && applied.get(*name) != present.get(*name)
    };
    let Marks { labels, taints } = &node.marks;
    let labels = labels.keys().filter(|name| is_foreign(name, &wanted.labels, &applied.labels, labels));
    let taints = taints.keys().filter(|name| is_foreign(name, &wanted.taints, &applied.taints, taints));
    labels.chain(taints).cloned().collect()
}

fn is_reserved(name: &str) -> bool {
    let domain = name.split_once('/').map_or("", |(domain, _)| domain);
    RESERVED
        .iter()
        .any(|it| domain.strip_suffix(it).is_some_and(|rest| rest.is_empty() || rest.ends_with('.')))
}

/// Builds the request that makes these changes and records the file's labels and taints as last applied.
pub(crate) fn request(host: &HostSpec, changes: &[Difference]) -> MarkRequest {
    let of = |kind: Kind| {
        let changes = changes.iter().filter(|change| change.kind == kind);
        changes.map(|change| (change.name.clone(), change.to.clone())).collect()
    };
    MarkRequest {
        node: host.name.clone(),
        labels: of(Kind::Label),
        taints: of(Kind::Taint),
        applied: wanted(host),
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::file::ClusterFile;

    fn values(text: &str) -> Values {
        let pairs = text.split_whitespace().filter_map(|pair| pair.split_once('='));
        pairs.map(|(name, value)| (name.into(), value.into())).collect()
    }

    #[track_caller]
    fn check(wanted: &str, applied: &str, present: &str, expected: &[&str]) {
        let (wanted, applied, present) = (values(wanted), values(applied), values(present));
        let found: Vec<String> =
            compare(Kind::Label, &wanted, &applied, &present).map(|it| it.to_string()).collect();
        assert_eq!(found, expected);
    }

    #[test]
    fn who_has_changed_a_label_is_known_by_what_was_set() {
        check("a=1", "a=1", "a=1 b=2", &[]);
        check("a=1", "", "a=1", &[]);
        // The file has changed.
        check("a=2", "a=1", "a=1", &["set label a to \"2\" (currently \"1\")"]);
        check("a=1", "", "", &["set label a to \"1\" (currently not set)"]);
        check("", "a=1", "a=1", &["remove label a"]);
        // Someone else has changed the label.
        check("a=1", "a=1", "a=3", &["set label a to \"1\" (currently \"3\", changed outside Kubewright)"]);
        check("a=1", "a=1", "", &["set label a to \"1\" (currently not set, changed outside Kubewright)"]);
        check("", "a=1", "a=3", &[]);
        check("", "a=1", "", &[]);
    }

    #[test]
    fn labels_of_others_are_told_and_those_of_kubernetes_are_not() {
        let text = "\
apiVersion: kubewright.dev/v1alpha1
kind: Cluster
kubernetesVersion: v1.37.0
hosts:
- {name: cp1, role: control-plane, labels: {a: '1'}, taints: [{key: gpu, value: 'true', effect: NoSchedule}]}
";
        let file = ClusterFile::parse(Path::new("c"), text).unwrap();
        let host = &file.hosts[0];
        let marks = Marks {
            labels: values("a=1 team=x kubernetes.io/os=linux node.kubernetes.io/b=1 example.org/c=1 old=1"),
            taints: values("gpu:NoSchedule=true mine:NoExecute="),
        };
        let applied = Marks { labels: values("old=1"), ..Marks::default() };
        let node = KnownNode { marks, applied, ..KnownNode::default() };
        assert_eq!(foreign(host, &node), ["example.org/c", "team", "mine:NoExecute"]);
        let changes = differences(host, &node, None);
        assert_eq!(changes.len(), 1, "{changes:?}");
        let request = request(host, &changes);
        assert_eq!(request.labels["old"], None);
        assert_eq!(request.applied.taints["gpu:NoSchedule"], "true");
    }
}
