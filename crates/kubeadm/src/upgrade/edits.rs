//! Detects manual edits of this node's manifests, and keeps or drops them.

use std::path::Path;

use cluster::api::internal::{ClusterConfiguration, InitConfiguration};
use cluster::artifacts::layout;
use cluster::artifacts::static_pod::{Component, Edit, keep_edits};
use serde_json::Value;

use super::error::UpgradeError;
use super::gates;
use super::versions::image_version;
use crate::Context;
use crate::actions::host::etcd_user;
use crate::config::remembered::former_patches;
use crate::config::selection::Selection;
use crate::context::finding::Finding;
use crate::control_plane::artifacts::{self, Artifacts};
use crate::control_plane::plan::{AuthorityKeys, PHASES};
use crate::preflight::upgrade_check::UpgradeCheck;

/// What an upgrade does with manual edits of a manifest.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Edits {
    /// Refuse to upgrade.
    #[default]
    Stop,
    /// Carry the edits over to the new manifest.
    Keep,
    /// Render the new manifest from the configuration alone, as kubeadm does.
    Drop,
}

/// A manifest with manual edits.
pub(super) struct Edited {
    component: &'static str,
    edits: Vec<Edit>,
    /// The new manifest with the edits applied.
    merged: String,
    /// The upgrade changes only the configuration, not the version.
    reconfigures: bool,
}

/// One finding for each manifest whose manual edits an upgrade would drop.
pub(super) fn findings(
    context: Context<'_>,
    wanted: &InitConfiguration,
    former: Option<&ClusterConfiguration>,
) -> Result<Vec<Finding>, UpgradeError> {
    Ok(find(context, wanted, former)?.iter().map(Edited::finding).collect())
}

/// Compares the current manifests with what the configuration renders for the current version. If the cluster's
/// configuration has changed since they were written, `former` is rendered instead.
pub(super) fn find(
    context: Context<'_>,
    wanted: &InitConfiguration,
    former: Option<&ClusterConfiguration>,
) -> Result<Vec<Edited>, UpgradeError> {
    let mut there = Vec::new();
    for component in Component::ALL {
        if let Some(manifest) = context.host.read(layout::manifest(component.name()).as_ref())? {
            there.push((component, parse(&String::from_utf8_lossy(&manifest))));
        }
    }
    let api_server = there.iter().find(|(component, _)| *component == Component::KubeApiServer);
    let version = api_server.map(|(_, pod)| image_version(&pod["spec"])).unwrap_or_default();
    if version.is_empty() {
        return Ok(Vec::new());
    }
    let new = manifests(context, wanted)?;
    let reconfigures = version == wanted.cluster.kubernetes_version;
    let mut present = wanted.clone();
    if let Some(former) = former {
        present.cluster = former.clone();
    }
    if let Some(directory) = former_patches(context.host) {
        present.patches_directory = Some(directory);
    }
    present.cluster.release = context.release_for(&version);
    present.cluster.kubernetes_version = version;
    let made = manifests(Context { release: present.cluster.release, ..context }, &present)?;
    let of = |manifests: &[(&'static str, Value)], component: Component| {
        manifests.iter().find(|(name, _)| *name == component.name()).map(|(_, pod)| pod.clone())
    };
    let edited = there.into_iter().filter_map(|(component, found)| {
        let merged = keep_edits(&of(&made, component)?, &found, &of(&new, component)?);
        let name = component.name();
        (!merged.edits.is_empty()).then(|| Edited {
            component: name,
            edits: merged.edits,
            merged: yaml::to_string(&merged.document),
            reconfigures,
        })
    });
    Ok(edited.collect())
}

fn manifests(
    context: Context<'_>,
    config: &InitConfiguration,
) -> Result<Vec<(&'static str, Value)>, UpgradeError> {
    let keys = AuthorityKeys::observe(context.host, Path::new(&config.cluster.certificates_dir))?;
    // Skip the addons: their patches do not matter here, and may not apply.
    let selection = Selection::all_but(&["addon".to_owned()], &PHASES)?;
    let Artifacts { etcd, control_plane, .. } =
        artifacts::render(context, config, keys, &selection, etcd_user::observe(context.host)?)?;
    let etcd = etcd.map(|manifest| (Component::Etcd.name(), manifest));
    Ok(etcd.into_iter().chain(control_plane).map(|(name, manifest)| (name, parse(&manifest))).collect())
}

fn parse(manifest: &str) -> Value {
    yaml::parse(manifest).map(|document| document.root.to_json()).unwrap_or_default()
}

impl Edited {
    /// The finding that asks the user to keep or drop the edits.
    pub fn finding(&self) -> Finding {
        let edits = self.edits.iter().map(|edit| match (edit.place.rsplit('.').next(), &edit.new) {
            // The text of an argument already contains its name.
            (Some(name), None) if name.starts_with("--") => edit.found.clone(),
            (Some(name), Some(new)) if name.starts_with("--") => format!("{} instead of {new}", edit.found),
            (_, None) => format!("{} = {}", edit.place, edit.found),
            (_, Some(new)) => format!("{} = {} instead of {new}", edit.place, edit.found),
        });
        let edits: Vec<String> = edits.collect();
        // Only warn if the version stays: users upgrade to the same version to apply a new configuration, which is expected
        // to differ from the manifests.
        let found = if self.reconfigures { gates::warning } else { gates::error };
        found(
            UpgradeCheck::ManifestEdits,
            format!(
                "{} has settings that are not in the cluster configuration: {}",
                layout::manifest(self.component),
                edits.join(", ")
            ),
            "add --manifest-edits=keep to keep these settings, or --manifest-edits=drop to replace them with the \
             cluster configuration; to keep them permanently, move them to patches (--patches)",
        )
    }
}

/// Replaces the rendered manifests with versions that include the manual edits.
pub(super) fn keep(edited: Vec<Edited>, artifacts: &mut Artifacts) {
    for Edited { component, merged, .. } in edited {
        let etcd = artifacts.etcd.as_mut().filter(|_| component == Component::Etcd.name());
        let others = artifacts.control_plane.iter_mut().find(|(name, _)| *name == component);
        if let Some(manifest) = etcd.or(others.map(|(_, manifest)| manifest)) {
            *manifest = merged;
        }
    }
}
