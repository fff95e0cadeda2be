//! What the cluster got from an entry, and the file no longer has. The plan and the run both decide here.

use std::collections::BTreeSet;

use lifecycle::addons::manifests::requests::{CheckRemoval, FindClaims};
use lifecycle::addons::manifests::{
    CREATED, ClaimOrigin, InventoryEntry, ObjectFate, ObjectId, RemovalOrder,
};

use super::helm::{HelmError, Release};
use crate::FleetError;
use crate::connection::Connection;
use crate::file::{ManifestEntry, State};
use crate::observed::Note;
use crate::observed::drift::Difference;

const REPAIR_API: &str = "repair or delete its APIService: kubectl get apiservices";
const DELETE_CLAIMS: &str = "if the data is no longer needed, delete each claim first: kubectl -n NAMESPACE delete pvc NAME --wait=false";

/// The objects and the release of one entry that the file has dropped, each with its fate.
pub(crate) struct Dropped<'a> {
    name: &'a str,
    /// Whether the entry is still in the file, and not absent.
    is_present: bool,
    /// The order that removes the objects.
    pub order: RemovalOrder,
    fates: Vec<ObjectFate>,
    pub release: Option<(Release<'a>, ReleaseFate)>,
}

/// What becomes of a release whose entry the file has dropped.
pub(crate) enum ReleaseFate {
    /// The release no longer exists, or somebody else has installed it.
    Forgotten,
    /// The whole release stays, because this object must.
    Kept(ObjectId, ObjectFate),
    /// The release is uninstalled, with these objects. With `state: absent`, the claims of its StatefulSets are deleted too.
    Uninstalled { objects: Vec<ObjectId>, claims: Vec<ObjectId> },
}

impl<'a> Dropped<'a> {
    /// `wanted` are the objects of all entries in the file, and `deleted` those that are removed before these.
    pub fn observe(
        member: &Connection,
        entries: &[ManifestEntry],
        record: &'a InventoryEntry,
        wanted: &BTreeSet<ObjectId>,
        deleted: &BTreeSet<ObjectId>,
    ) -> Result<Self, FleetError> {
        let state = entries.iter().find(|entry| entry.name == record.name).map(|entry| entry.state);
        let (is_present, is_absent) = (state == Some(State::Present), state == Some(State::Absent));
        let objects = record.objects.difference(wanted).cloned().collect();
        let mut order = RemovalOrder { objects, release: None, is_absent, deleted_before: deleted.clone() };
        let release = record
            .release
            .as_ref()
            .filter(|_| !is_present)
            .map(|it| Release { name: &record.name, namespace: &it.namespace });
        let release = release
            .map(|release| Ok::<_, FleetError>((release, ReleaseFate::observe(member, release, &order)?)))
            .transpose()?;
        if let Some((_, ReleaseFate::Uninstalled { objects, claims })) = &release {
            order.deleted_before.extend(objects.iter().chain(claims).cloned());
            order.objects.retain(|id| !claims.contains(id));
        }
        let fates =
            if order.objects.is_empty() { Vec::new() } else { member.query(&CheckRemoval(order.clone()))? };
        Ok(Self { name: &record.name, is_present, order, fates, release })
    }

    fn objects(&self) -> impl Iterator<Item = (&ObjectId, &ObjectFate)> {
        self.order.objects.iter().zip(&self.fates)
    }

    /// The objects that are deleted.
    pub fn deleted(&self) -> impl Iterator<Item = &ObjectId> {
        let of_release = match &self.release {
            Some((_, ReleaseFate::Uninstalled { objects, claims })) => Some(objects.iter().chain(claims)),
            _ => None,
        };
        of_release
            .into_iter()
            .flatten()
            .chain(self.objects().filter(|(_, fate)| **fate == ObjectFate::Deleted).map(|(id, _)| id))
    }

    /// What the removal changes; `None` if there is nothing to do.
    pub fn differences(&self) -> Option<Vec<Difference>> {
        let of_release = self.release.iter().filter_map(|(release, fate)| {
            let verb = match fate {
                ReleaseFate::Forgotten => "stop managing",
                ReleaseFate::Uninstalled { .. } => "uninstall",
                ReleaseFate::Kept(..) => return None,
            };
            Some(Difference::of_release(release.namespace, release.name, verb))
        });
        let deleted = self.deleted().map(|id| Difference::of_object(id, "delete"));
        let foreign = self
            .objects()
            .filter(|(_, fate)| **fate == ObjectFate::Foreign)
            .map(|(id, _)| Difference::of_object(id, "stop managing"));
        Some(of_release.chain(deleted).chain(foreign).collect::<Vec<_>>()).filter(|all| !all.is_empty())
    }

    /// Says what stays, and how to remove it.
    pub fn notes(&self) -> Vec<Note> {
        let name = self.name;
        let note = |message, help| super::note(name, message, help);
        let absent = if self.is_present {
            "delete them with kubectl".into()
        } else {
            format!("add the entry {{name: {name}, state: absent}}")
        };
        let mut notes = Vec::new();
        let mut protected = Vec::new();
        for (id, fate) in self.objects() {
            match fate {
                ObjectFate::Protected(_) => protected.push(id.to_string()),
                ObjectFate::Occupied(other) => notes.push(note(
                    format!("keeps {id}, because {other} would be deleted with it"),
                    format!("delete {other} first"),
                )),
                ObjectFate::NeededBy(claims) => notes.push(
                    note(
                        format!("keeps {id}, because the data of {} may need it", listed(claims)),
                        DELETE_CLAIMS.into(),
                    )
                    .advice(),
                ),
                ObjectFate::Unknown(api) => notes.push(note(
                    format!("keeps {id}, because {api} does not say what it holds"),
                    REPAIR_API.into(),
                )),
                _ => {}
            }
        }
        if !protected.is_empty() {
            let help = format!(
                "to remove them, {absent}; to keep them without this note: kubectl annotate KIND NAME {}-",
                CREATED.0
            );
            notes.push(
                note(
                    format!(
                        "keeps what may hold data or belongs to the Pod network: {}",
                        protected.join(", ")
                    ),
                    help,
                )
                .advice(),
            );
        }
        if let Some((_, ReleaseFate::Kept(id, fate))) = &self.release {
            let (reason, help) = match fate {
                ObjectFate::Protected(what) => {
                    (format!("{id} is {what}"), format!("to remove the release, {absent}"))
                }
                ObjectFate::Occupied(other) => {
                    (format!("{other} would be deleted with {id}"), format!("delete {other} first"))
                }
                ObjectFate::NeededBy(claims) => (
                    format!("the data of {} may need {id}", listed(claims)),
                    if self.order.is_absent {
                        DELETE_CLAIMS.into()
                    } else {
                        format!(
                            "to remove the release, and the claims of its StatefulSets with their data, {absent}"
                        )
                    },
                ),
                ObjectFate::Unknown(api) => {
                    (format!("{api} does not say what {id} holds"), REPAIR_API.into())
                }
                _ => (format!("somebody else has replaced {id}"), "uninstall the release with helm".into()),
            };
            let is_advice = matches!(fate, ObjectFate::Protected(_))
                || (matches!(fate, ObjectFate::NeededBy(_)) && !self.order.is_absent);
            notes.push(Note { is_advice, ..note(format!("keeps its release, because {reason}"), help) });
        }
        notes
    }
}

impl ReleaseFate {
    fn observe(
        member: &Connection,
        release: Release<'_>,
        of_objects: &RemovalOrder,
    ) -> Result<Self, FleetError> {
        let Some(state) = member.observe_release(release)?.filter(|state| state.is_own) else {
            return Ok(Self::Forgotten);
        };
        let failed = |error: HelmError| FleetError::helm(release.name, error.reason());
        let objects = release.deletable_objects(member, state.revision).map_err(failed)?;
        let mut order = RemovalOrder {
            objects: member.identify(&objects, release.namespace)?,
            release: Some(release.name.into()),
            ..of_objects.clone()
        };
        let mut claims = member.query(&FindClaims(order.objects.clone()))?;
        claims.retain(|claim| !order.is_absent || claim.origin == ClaimOrigin::StatefulSet);
        let mut claims: Vec<ObjectId> = claims.into_iter().map(|claim| claim.id).collect();
        if order.is_absent {
            order.deleted_before.extend(of_objects.objects.iter().chain(&claims).cloned());
        } else if !claims.is_empty() {
            // The Secret of a hook outlives the release, but the next installation would generate it again.
            let hooks = member.identify(&release.hooks(member).map_err(failed)?, release.namespace)?;
            if let Some(secret) = hooks.into_iter().find(|id| id.kind == "Secret") {
                return Ok(Self::Kept(secret, ObjectFate::NeededBy(claims)));
            }
            claims.clear();
        }
        let fates = member.query(&CheckRemoval(order.clone()))?;
        let (deleted, kept): (Vec<_>, Vec<_>) = order
            .objects
            .into_iter()
            .zip(fates)
            .filter(|(_, fate)| *fate != ObjectFate::Gone)
            .partition(|(_, fate)| *fate == ObjectFate::Deleted);
        Ok(kept.into_iter().next().map_or_else(
            || Self::Uninstalled { objects: deleted.into_iter().map(|(id, _)| id).collect(), claims },
            |(id, fate)| Self::Kept(id, fate),
        ))
    }
}

fn listed(objects: &[ObjectId]) -> String {
    Vec::from_iter(objects.iter().map(ObjectId::to_string)).join(", ")
}
