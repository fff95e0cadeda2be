//! What others have changed on a node since a run on many hosts has settled it.
//!
//! Copies of everything that decides how a node works are kept on it, and those of objects on control-plane nodes. A change is told by
//! place, field, and both values. It can be taken as right, taken back, or left alone until a day.

mod edit;
pub(super) mod fields;
mod objects;
mod revert;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use cluster::artifacts::layout::{
    KUBELET_CONFIG, KUBELET_FLAGS_ENV, KUBELET_INSTANCE_CONFIG, KUBERNETES_DIR, MANIFESTS_DIR,
};
use host::files::FileSpec;
use host::{FileKind, HostError, Observe};
use jiff::civil::Date;
use jiff::tz::TimeZone;
use kubeadm::Context;
use kubeadm::actions::node::settled_notes;
use kubeadm::secrets::{self, Cover, HIDDEN};
use serde::{Deserialize, Serialize};

use super::error::NodeError;
use super::prepare::facts::parameters as needed_parameters;
pub use edit::Edit;
use fields::Fields;

/// Files of which each setting matters, and directories with such files.
const PLACES: [&str; 17] = [
    "/etc/containerd/config.toml",
    "/etc/crictl.yaml",
    "/etc/crio/crio.conf.d",
    "/etc/default/kubelet",
    KUBERNETES_DIR,
    MANIFESTS_DIR,
    "/etc/sysctl.d/90-kubernetes.conf",
    "/etc/modules-load.d/kubernetes.conf",
    "/etc/sysconfig/kubelet",
    "/etc/systemd/system/containerd.service.d",
    "/etc/systemd/system/kubelet.service",
    "/etc/systemd/system/kubelet.service.d",
    "/usr/lib/systemd/system/kubelet.service",
    "/usr/lib/systemd/system/kubelet.service.d",
    KUBELET_CONFIG,
    KUBELET_INSTANCE_CONFIG,
    KUBELET_FLAGS_ENV,
];
const KERNEL_PARAMETER: &str = "kernel parameter";
/// Where the kernel shows its parameters.
const KERNEL: &str = "/proc/sys";
/// What is here belongs to Pod networks, which write it when their Pods start. Earlier releases have noted it.
const NETWORKS: &str = "/etc/cni/net.d/";

/// What becomes of changes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DriftDecision {
    /// These are right, and all else that nobody has changed.
    Accept(BTreeSet<Edit>),
    /// These and no others become what they were, if that is possible: nothing is changed yet.
    Rehearse(BTreeSet<Edit>),
    /// These and no others become what they were.
    Revert(BTreeSet<Edit>),
    /// Nobody is told of these before a day. One that is over ends what was decided earlier.
    Ignore {
        /// Which.
        shown: BTreeSet<Edit>,
        /// The day.
        until: Date,
    },
}

/// A file or an object.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Content {
    /// Permissions; 0 for what is no file.
    mode: u32,
    text: String,
}

/// What is kept of a node.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
struct Notes {
    contents: BTreeMap<String, Content>,
    /// Changes that nobody is told of before a day.
    ignored: Vec<(Edit, Date)>,
    /// What is being taken back. If that is interrupted, services may still run with it.
    reverting: BTreeSet<String>,
    /// What others had changed when a run began that has not settled this node yet. All else is its own work.
    theirs: Option<BTreeSet<Edit>>,
}

impl Notes {
    /// `None`: no run has settled this node.
    fn load(context: Context<'_>) -> Result<Option<Self>, NodeError> {
        let path = settled_notes::path(context);
        let Some(text) = context.host.read(&path)? else { return Ok(None) };
        let mut notes: Self = serde_json::from_slice(&text)
            .map_err(|e| NodeError::Notes { path: path.clone(), reason: e.to_string() })?;
        notes.contents.retain(|place, _| !place.starts_with(NETWORKS));
        Ok(Some(notes))
    }

    fn save(&self, context: Context<'_>) -> Result<(), NodeError> {
        let text = serde_json::to_vec(self).unwrap_or_default();
        Ok(context.host.write_file(&FileSpec::new(&settled_notes::path(context), 0o600, &text))?)
    }
}

/// Notes that a run begins to change this node, and what others have changed before.
pub async fn begin(context: Context<'_>, earlier: &BTreeSet<Edit>) -> Result<(), NodeError> {
    let Some(mut notes) = Notes::load(context)? else { return Ok(()) };
    // After an interrupted run nobody can tell its changes from later ones.
    notes.theirs.get_or_insert_with(|| earlier.clone());
    notes.save(context)
}

/// Whether a run has begun to change this node, and has not settled it.
pub(super) fn is_unsettled(context: Context<'_>) -> bool {
    Notes::load(context).is_ok_and(|notes| notes.is_some_and(|notes| notes.theirs.is_some()))
}

/// Remembers this node as it is, but for changes that others had made before, and those of which nobody wants to hear yet.
pub async fn settle(context: Context<'_>, earlier: &BTreeSet<Edit>) -> Result<(), NodeError> {
    let notes = Notes::load(context)?.unwrap_or_default();
    let put_off = notes.ignored.iter().map(|(edit, _)| edit.for_readers());
    let earlier = earlier.iter().cloned().chain(put_off).collect();
    let contents = settled(notes.contents, look(context).await?, &earlier);
    Notes { contents, theirs: None, ..notes }.save(context)
}

/// Remembers this node as it is, but for changes that nobody was shown.
async fn accept(context: Context<'_>, shown: &BTreeSet<Edit>) -> Result<(), NodeError> {
    let now = look(context).await?;
    let Some(notes) = Notes::load(context)? else {
        return Notes { contents: now, ..Notes::default() }.save(context);
    };
    let mut others: Vec<Edit> = of_others(&notes, &now).iter().map(Edit::for_readers).collect();
    others.retain(|edit| !shown.contains(edit));
    // A place is remembered as a whole.
    if let Some(other) = others.iter().find(|other| shown.iter().any(|edit| edit.place == other.place)) {
        return Err(NodeError::NotShown { change: other.to_string() });
    }
    let contents = renewed(notes.contents, now, |place| others.iter().any(|edit| edit.place == place));
    Notes { contents, ignored: notes.ignored, ..Notes::default() }.save(context)
}

/// What is right from now on. A place that has more changes than those of others was written by a run, and is right as it is.
fn settled(
    before: BTreeMap<String, Content>,
    now: BTreeMap<String, Content>,
    earlier: &BTreeSet<Edit>,
) -> BTreeMap<String, Content> {
    let edits = compare(&before, &now);
    let of = |place: &str, edits: &mut dyn Iterator<Item = &Edit>| -> BTreeSet<Edit> {
        edits.filter(|edit| edit.place == place).map(Edit::for_readers).collect()
    };
    let is_theirs = |place: &str| {
        let found = of(place, &mut edits.iter());
        !found.is_empty() && found == of(place, &mut earlier.iter())
    };
    renewed(before, now, is_theirs)
}

/// Everything as it is now, but for places that stay as they were remembered.
fn renewed(
    mut before: BTreeMap<String, Content>,
    now: BTreeMap<String, Content>,
    stays: impl Fn(&str) -> bool,
) -> BTreeMap<String, Content> {
    before.retain(|place, _| stays(place));
    before.extend(now.into_iter().filter(|(place, _)| !stays(place)));
    before
}

/// What others have changed since, but for what nobody wants to hear of yet. Nothing, if no run has settled this node.
pub async fn edits(context: Context<'_>) -> Result<Vec<Edit>, NodeError> {
    let Some(notes) = Notes::load(context)? else { return Ok(Vec::new()) };
    let today = today(context);
    let mut found = of_others(&notes, &look(context).await?);
    found.retain(|edit| !notes.ignored.iter().any(|(one, until)| today < *until && edit.is_noted_as(one)));
    Ok(found.iter().map(Edit::for_readers).collect())
}

/// What others have changed since, and not a run that was interrupted.
fn of_others(notes: &Notes, now: &BTreeMap<String, Content>) -> Vec<Edit> {
    let mut found = compare(&notes.contents, now);
    found.retain(|edit| notes.theirs.as_ref().is_none_or(|all| all.iter().any(|one| edit.is_noted_as(one))));
    found
}

/// Decides what becomes of changes.
pub async fn judge(context: Context<'_>, verdict: DriftDecision) -> Result<(), NodeError> {
    match verdict {
        DriftDecision::Accept(shown) => accept(context, &shown).await,
        DriftDecision::Rehearse(shown) => revert::rehearse(context, &shown).await,
        DriftDecision::Revert(shown) => revert::revert(context, &shown).await,
        DriftDecision::Ignore { shown, until } => {
            let Some(mut notes) = Notes::load(context)? else { return Ok(()) };
            let (found, today) = (compare(&notes.contents, &look(context).await?), today(context));
            notes.ignored.retain(|(_, earlier)| today < until && today < *earlier);
            let put_off = found.into_iter().filter(|edit| shown.contains(&edit.for_readers()));
            notes.ignored.extend(put_off.map(|edit| (edit, until)));
            notes.save(context)
        }
    }
}

fn today(context: Context<'_>) -> Date {
    context.clock.now().to_zoned(TimeZone::UTC).date()
}

/// Everything that is compared, by place.
async fn look(context: Context<'_>) -> Result<BTreeMap<String, Content>, NodeError> {
    let host: &dyn Observe = context.host;
    let mut found = BTreeMap::new();
    for place in PLACES.map(Path::new) {
        let paths = match host.list(place) {
            Ok(Some(names)) => names.iter().map(|name| place.join(name)).collect(),
            _ => vec![place.to_owned()],
        };
        for path in paths {
            let Some(info) = host.info(&path)?.filter(|info| info.kind == FileKind::File) else { continue };
            let Some(content) = host.read(&path)? else { continue };
            let text = String::from_utf8_lossy(&content).into_owned();
            found.insert(path.display().to_string(), Content { mode: info.mode, text });
        }
    }
    found.insert(KERNEL_PARAMETER.into(), Content { mode: 0, text: parameters(host)? });
    for (name, object) in objects::read(context).await? {
        found.insert(name, Content { mode: 0, text: object.to_string() });
    }
    Ok(found)
}

fn fields_of(place: &str, content: &Content) -> Fields {
    // `ConfigMap kube-proxy`
    let kind = place.split(' ').next().unwrap_or_default();
    match serde_json::from_str(&content.text) {
        Ok(object) if content.mode == 0 => {
            fields::of_value(&secrets::object(kind, &object, Cover::Fingerprint))
        }
        _ => {
            let mode = (content.mode != 0).then(|| ("permissions".into(), format!("{:o}", content.mode)));
            fields::of(place, &content.text).into_iter().chain(mode).collect()
        }
    }
}

/// What is told of something that is new or gone.
fn presence(place: &str, content: &Content) -> String {
    let has_secret = fields_of(place, content).values().any(|value| value.contains(HIDDEN));
    if has_secret { HIDDEN.into() } else { "there".into() }
}

fn compare(before: &BTreeMap<String, Content>, now: &BTreeMap<String, Content>) -> Vec<Edit> {
    let places: BTreeSet<&String> = before.keys().chain(now.keys()).collect();
    let mut edits = Vec::new();
    for place in places {
        let (before, now) = (before.get(place), now.get(place));
        if before == now {
            continue;
        }
        let edit = |field: String, from, to| Edit {
            place: place.clone(),
            field: (!field.is_empty()).then_some(field),
            from,
            to,
        };
        match (before, now) {
            (Some(before), Some(now)) => {
                let changes = fields::differences(&fields_of(place, before), &fields_of(place, now));
                edits.extend(changes.into_iter().map(|(field, from, to)| edit(field, from, to)));
            }
            (before, now) => {
                let told = |content: Option<&Content>| content.map(|content| presence(place, content));
                edits.push(edit(String::new(), told(before), told(now)));
            }
        }
    }
    edits
}

/// What the kernel has of the parameters that matter to nodes, a line each.
fn parameters(host: &dyn Observe) -> Result<String, HostError> {
    let mut lines = String::new();
    for (name, _) in needed_parameters(true) {
        let path = Path::new(KERNEL).join(name.replace('.', "/"));
        if let Some(value) = host.read(&path)? {
            lines.push_str(&format!("{name} = {}\n", String::from_utf8_lossy(&value).trim()));
        }
    }
    Ok(lines)
}

#[cfg(test)]
mod tests;
