//! Decides what a lost manifest is made from: a base, and what brings that base up to date.

use cluster::api::StoredConfiguration;
use cluster::artifacts::static_pod::Component;
use kubeadm::observed::manifest::Manifest;

use super::needs::Damage;
use super::plan::Obstacle;
use super::planner::Planner;
use super::sources::{FileSource, SourceKind};

/// What a restored manifest starts from.
#[derive(Clone, Copy)]
pub(super) enum ManifestBase<'a> {
    /// A copy of this node's file, with the edits that it had then.
    File(&'a FileSource),
    /// The manifest as Kubewright has written it last, without later edits by hand.
    Noted(&'a FileSource),
    /// What the cluster's configuration gives.
    Configuration,
}

/// What brings a base up to date.
pub(super) enum ManifestUpdate {
    /// The Pod that ran last, which is newer than any base.
    LastPod(Manifest),
    /// Nothing has to: the cluster's configuration is what it was when the file was copied.
    Current,
    /// The arguments that the configuration, and perhaps the other nodes, have today.
    Arguments,
}

impl<'a> ManifestBase<'a> {
    pub fn source(self) -> Option<&'a FileSource> {
        match self {
            Self::File(source) | Self::Noted(source) => Some(source),
            Self::Configuration => None,
        }
    }

    pub fn is_file(self) -> bool {
        matches!(self, Self::File(_))
    }
}

impl<'a> Planner<'a> {
    /// Returns this node's latest copy of the present version, or else what the configuration gives.
    pub(super) fn manifest_base(
        &self,
        component: Component,
    ) -> Result<(ManifestBase<'a>, Manifest), Obstacle> {
        let is_rejected = |source: &FileSource| self.is_rejected(source, component.manifest().as_ref());
        // A backup that the user has chosen may well be right, and what the configuration gives would lack its edits.
        let is_chosen = |source: &FileSource| source.kind == SourceKind::Backup && source.time.is_none();
        if let Some(same) = self.own_sources().find(|source| is_chosen(source) && is_rejected(source)) {
            let help = "name an older backup. Without --from-backup, the manifest is made again, and may lose manual edits";
            return Err(Obstacle::Refused {
                reason: format!("{} has the same file", same.name),
                help: help.into(),
            });
        }
        let copy = self
            .own_sources()
            .filter(|source| self.is_present_version(source.version()) && !is_rejected(source))
            .find_map(|source| Some((source, source.manifest(component)?)));
        Ok(match copy {
            Some((source, manifest)) if source.kind == SourceKind::ManifestNotes => {
                (ManifestBase::Noted(source), manifest)
            }
            Some((source, manifest)) => (ManifestBase::File(source), manifest),
            None => (ManifestBase::Configuration, self.rendered_manifest(component)?),
        })
    }

    /// The last Pod does not count for a manifest that the user wants replaced, because it has the same mistake.
    pub(super) fn manifest_update(
        &self,
        component: Component,
        base: ManifestBase<'_>,
        damage: Damage,
    ) -> ManifestUpdate {
        let is_usable = |pod: &Manifest| {
            let version = pod.version().map(|version| format!("v{version}"));
            damage != Damage::Named && (component == Component::Etcd || self.is_present_version(version))
        };
        match (self.evidence.records.pod(component, &self.evidence.node).filter(is_usable), base) {
            (Some(pod), _) => ManifestUpdate::LastPod(pod),
            (None, ManifestBase::File(source)) if self.has_present_configuration(source) => {
                ManifestUpdate::Current
            }
            (None, _) => ManifestUpdate::Arguments,
        }
    }

    fn is_present_version(&self, version: Option<String>) -> bool {
        version.is_none() || self.version.is_none() || version == self.version
    }

    /// Whether the cluster's configuration is still what it was when the copies of a source were made.
    fn has_present_configuration(&self, source: &FileSource) -> bool {
        let text = |stored: &StoredConfiguration| stored.cluster.trim_end().to_owned();
        self.evidence.records.stored.is_none()
            || source.stored.as_ref().map(text) == self.evidence.records.stored.as_ref().map(text)
    }
}
