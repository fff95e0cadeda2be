//! Detects drift: changes made to a node since a `cluster` command last recorded its baseline.
//!
//! Each node keeps copies of the files that determine its behavior, and control-plane nodes also keep copies of API
//! objects. A change is reported with its place, field, and old and new value. The user can accept it, revert it, or
//! ignore it until a given date.

mod edit;
pub(crate) mod fields;
mod files;
mod objects;
pub(crate) mod own_changes;
pub mod requests;
mod revert;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use host::text::has_lost_bytes;
use host::{HostError, Observe};
use jiff::civil::Date;
use jiff::tz::TimeZone;
use kubeadm::Context;
use kubeadm::notes::Note;
use kubeadm::notes::progress::ApplyProgress;
use kubeadm::secrets::{self, Cover, HIDDEN};
use serde::{Deserialize, Serialize};

use crate::machine::prepare::facts::parameters as needed_parameters;
use crate::node::NodeError;
pub use edit::Edit;
use fields::Fields;

const KERNEL_PARAMETER: &str = "kernel parameter";
const KERNEL: &str = "/proc/sys";

/// What to do with the listed changes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DriftDecision {
    /// Adds these changes to the baseline, together with everything that is not drift.
    Accept(BTreeSet<Edit>),
    /// Checks whether exactly these changes can be reverted, without changing anything.
    Rehearse(BTreeSet<Edit>),
    /// Reverts exactly these changes.
    Revert(BTreeSet<Edit>),
    /// Hides these changes until a date. A date in the past cancels all earlier `Ignore` decisions.
    Ignore { shown: BTreeSet<Edit>, until: Date },
}

/// A file or an object.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Content {
    /// The file mode; 0 for objects and kernel parameters.
    mode: u32,
    text: String,
}

/// The stored baseline of a node.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
struct Notes {
    contents: BTreeMap<String, Content>,
    /// Changes that are hidden until a date.
    ignored: Vec<(Edit, Date)>,
    /// The places being reverted. If the revert is interrupted, services may still run with the changed settings.
    reverting: BTreeSet<String>,
    #[serde(flatten)]
    progress: ApplyProgress<BTreeSet<Edit>>,
}

impl Notes {
    /// Returns `None` if no baseline has been recorded.
    fn load(context: Context<'_>) -> Result<Option<Self>, NodeError> {
        let loaded = Note::Baseline.of(context).load(context.host);
        loaded.map_err(|e| e.into_error(|path, e| NodeError::Notes { path, reason: e.to_string() }))
    }

    fn save(&self, context: Context<'_>) -> Result<(), NodeError> {
        Ok(Note::Baseline.of(context).save(context.host, self)?)
    }
}

/// Records that a run is starting to change this node, and which drift existed before.
pub async fn begin(context: Context<'_>, earlier: &BTreeSet<Edit>) -> Result<(), NodeError> {
    let Some(mut notes) = Notes::load(context)? else { return Ok(()) };
    // Keep the set from an interrupted run, because its changes cannot be distinguished from later ones.
    notes.progress.theirs.get_or_insert_with(|| earlier.clone());
    notes.save(context)
}

/// Whether there is a state to compare with. Only the commands for a cluster file record one.
pub fn has_baseline(context: Context<'_>) -> bool {
    Note::Baseline.of(context).exists(context.host)
}

/// The exact copies in the baseline, each with its mode and its text. A damaged baseline has none, and the run names an unreadable one.
pub(crate) fn baseline_files(context: Context<'_>) -> Vec<(String, u32, String)> {
    let contents = Notes::load(context).unwrap_or_default().unwrap_or_default().contents.into_iter();
    contents
        .filter(|(place, content)| place.starts_with('/') && !has_lost_bytes(&content.text))
        .map(|(path, Content { mode, text })| (path, mode, text))
        .collect()
}

/// Records the current state as the baseline, except for earlier drift and ignored changes.
pub async fn settle(context: Context<'_>, earlier: &BTreeSet<Edit>) -> Result<(), NodeError> {
    let mut notes = Notes::load(context)?.unwrap_or_default();
    let now = look(context, &mut notes).await?;
    let put_off = notes.ignored.iter().map(|(edit, _)| edit.for_readers());
    let earlier = earlier.iter().cloned().chain(put_off).collect();
    let contents = settled(notes.contents, now, &earlier);
    Notes { contents, progress: ApplyProgress::default(), ..notes }.save(context)
}

/// Records the current state as the baseline, except for changes that the user was not shown.
async fn accept(context: Context<'_>, shown: &BTreeSet<Edit>) -> Result<(), NodeError> {
    let Some(mut notes) = Notes::load(context)? else {
        let contents = look(context, &mut Notes::default()).await?;
        return Notes { contents, ..Notes::default() }.save(context);
    };
    let now = look(context, &mut notes).await?;
    let mut others: Vec<Edit> = of_others(&notes, &now).iter().map(Edit::for_readers).collect();
    others.retain(|edit| !shown.contains(edit));
    // A file or object is recorded as a whole, so it cannot be accepted in part.
    if let Some(other) = others.iter().find(|other| shown.iter().any(|edit| edit.place == other.place)) {
        return Err(NodeError::NotShown { change: other.to_string() });
    }
    let contents = renewed(notes.contents, now, |place| others.iter().any(|edit| edit.place == place));
    Notes { contents, ignored: notes.ignored, ..Notes::default() }.save(context)
}

/// Returns the new baseline. If the changes to a place differ from the earlier drift, the run rewrote it, and its
/// current content is recorded.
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

/// Returns the current contents, but keeps the old baseline for the places that `stays` selects.
fn renewed(
    mut before: BTreeMap<String, Content>,
    now: BTreeMap<String, Content>,
    stays: impl Fn(&str) -> bool,
) -> BTreeMap<String, Content> {
    before.retain(|place, _| stays(place));
    before.extend(now.into_iter().filter(|(place, _)| !stays(place)));
    before
}

/// Returns the drift, without ignored changes. The result is empty if no baseline has been recorded.
pub async fn edits(context: Context<'_>) -> Result<Vec<Edit>, NodeError> {
    let Some(mut notes) = Notes::load(context)? else { return Ok(Vec::new()) };
    let (now, today) = (look(context, &mut notes).await?, today(context));
    let mut found = of_others(&notes, &now);
    found.retain(|edit| !notes.ignored.iter().any(|(one, until)| today < *until && edit.is_noted_as(one)));
    Ok(found.iter().map(Edit::for_readers).collect())
}

/// Returns the changes since the baseline, without those of an interrupted run.
fn of_others(notes: &Notes, now: &BTreeMap<String, Content>) -> Vec<Edit> {
    let mut found = compare(&notes.contents, now);
    found.retain(|edit| {
        notes.progress.theirs.as_ref().is_none_or(|all| all.iter().any(|one| edit.is_noted_as(one)))
    });
    found
}

/// Applies the user's decision about drift.
pub async fn judge(context: Context<'_>, verdict: DriftDecision) -> Result<(), NodeError> {
    match verdict {
        DriftDecision::Accept(shown) => accept(context, &shown).await,
        DriftDecision::Rehearse(shown) => revert::dry_run(context, &shown).await,
        DriftDecision::Revert(shown) => revert::revert(context, &shown).await,
        DriftDecision::Ignore { shown, until } => {
            let Some(mut notes) = Notes::load(context)? else { return Ok(()) };
            let now = look(context, &mut notes).await?;
            let (found, today) = (compare(&notes.contents, &now), today(context));
            notes.ignored.retain(|(_, earlier)| today < until && today < *earlier);
            let put_off = found.into_iter().filter(|edit| shown.contains(&edit.for_readers()));
            notes.ignored.extend(put_off.map(|edit| (edit, until)));
            notes.save(context)
        }
    }
}

fn today(context: Context<'_>) -> Date {
    context.clock.now().to_zoned_datetime(TimeZone::UTC).date()
}

/// Reads the current content of every checked place, and fits the baseline to these places.
async fn look(context: Context<'_>, notes: &mut Notes) -> Result<BTreeMap<String, Content>, NodeError> {
    let host: &dyn Observe = context.host;
    let mut found = files::observe(host, &mut notes.contents)?;
    found.insert(KERNEL_PARAMETER.into(), Content { mode: 0, text: parameters(host)? });
    for (name, object) in objects::read(context).await? {
        found.insert(name, Content { mode: 0, text: object.to_string() });
    }
    Ok(found)
}

fn fields_of(place: &str, content: &Content) -> Fields {
    // The place of an object starts with its kind, as in `ConfigMap kube-proxy`.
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

/// Returns the value to report for an added or removed file or object.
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

/// Returns the current values of the kernel parameters that nodes need, one per line.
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
