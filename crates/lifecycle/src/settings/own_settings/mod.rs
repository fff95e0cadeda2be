//! The per-node settings of a cluster file: kubelet arguments, patches and the bundle.
//!
//! The node records what it has received, so that changes to the file can be distinguished from changes by others. A
//! node without such a record is compared by its current state, and is not restarted to find out more.

mod arguments;
mod edits;
mod flags;
mod memory;
mod patches;
mod programs;
pub mod requests;

use std::collections::BTreeMap;

use cluster::artifacts::static_pod::Component;
use kubeadm::Context;
use kubeadm::control_plane::list_defaults;
use kubeadm::observed::manifest::Manifest;
use serde::{Deserialize, Serialize};

use crate::node::NodeError;
pub use arguments::{Arguments, FormerArguments, NODE_IP, follow_labels, set_arguments};
pub(crate) use arguments::{flags_with, set_argument};
pub use edits::FormerEdits;
use memory::Memory;
pub use patches::{PatchFiles, Phase, keep_patches, show_former_patches};
pub use programs::{BundleChanges, BundleContents};

/// The settings that the cluster file has for one node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OwnSettings {
    pub arguments: Arguments,
    pub patches: PatchFiles,
    /// `None` if there is no bundle to compare the node with.
    pub bundle: Option<BundleContents>,
    /// Further values, by name, that the node only stores for the `cluster` commands.
    pub fields: BTreeMap<String, String>,
}

/// A value that differs between the cluster file and the node. Secrets are masked.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Altered {
    pub name: String,
    /// `None` if the node does not have the value.
    pub from: Option<String>,
    /// `None` if the cluster file does not have the value.
    pub to: Option<String>,
}

/// How a node differs from the file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct OwnChanges {
    /// Arguments that can be changed by restarting the kubelet.
    pub arguments: Vec<Altered>,
    /// Arguments that cannot be changed while the machine is a node.
    pub fixed_arguments: Vec<Altered>,
    /// An interrupted run has changed the arguments, and the kubelet may still run with the former ones.
    pub awaits_restart: bool,
    /// The changed patch files, with their digests as values.
    pub patches: Vec<Altered>,
    /// The admission plugins that the API server lacks, although nobody has disabled them.
    pub missing_plugins: Vec<String>,
    pub bundle: BundleChanges,
    /// The stored values of [`OwnSettings::fields`].
    pub fields: BTreeMap<String, String>,
    /// The node's record needs an update, even if the node itself needs no change.
    pub is_news: bool,
}

/// The settings to record as received.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Received {
    /// All settings, because the machine has just become a node.
    All(OwnSettings),
    /// The settings that the node already has, without any change.
    Unchanged(OwnSettings),
    /// The patches among `files` that `phases` apply.
    Patches { files: PatchFiles, phases: Vec<Phase> },
    /// The programs and images of a bundle.
    Bundle(BundleContents),
}

/// Compares this node with its settings in the cluster file.
pub async fn compare_own_settings(
    context: Context<'_>,
    settings: &OwnSettings,
) -> Result<OwnChanges, NodeError> {
    let memory = Memory::load(context.host)?;
    let (arguments, fixed_arguments) =
        arguments::compare(context.host, &memory.arguments, &settings.arguments)?;
    let bundle = compare_bundle(context, &memory, settings).await?;
    let next = completed(context, memory.clone(), settings, &bundle)?;
    let api_server = Manifest::read(context.host, Component::KubeApiServer)?;
    let missing_plugins = api_server.iter().flat_map(list_defaults::replaced_in);
    Ok(OwnChanges {
        missing_plugins: missing_plugins.map(|default| default.entry.into()).collect(),
        arguments,
        fixed_arguments,
        awaits_restart: arguments::awaits_restart(context.host),
        patches: patches::compare(context.host, &patches::in_force(context, &memory)?, &settings.patches),
        bundle,
        is_news: next != memory,
        fields: memory.fields,
    })
}

/// Compares a bundle with a machine that has Kubernetes installed, but is not a node yet.
pub async fn compare_prepared(
    context: Context<'_>,
    bundle: &BundleContents,
) -> Result<BundleChanges, NodeError> {
    programs::compare(context, None, bundle).await
}

/// Records the settings that this node has received.
pub async fn remember_own_settings(context: Context<'_>, received: Received) -> Result<(), NodeError> {
    let mut memory = Memory::load(context.host)?;
    match received {
        Received::All(OwnSettings { arguments, patches, bundle, fields }) => {
            memory =
                Memory { arguments: arguments.into_keys().collect(), patches: Some(patches), bundle, fields };
        }
        Received::Unchanged(settings) => {
            let bundle = compare_bundle(context, &memory, &settings).await?;
            memory = completed(context, memory, &settings, &bundle)?;
        }
        Received::Patches { files, phases } => {
            patches::hide_former(context.host)?;
            memory.patches = Some(patches::after(patches::in_force(context, &memory)?, files, &phases));
        }
        Received::Bundle(contents) => memory.bundle = Some(contents),
    }
    memory.save(context.host)
}

async fn compare_bundle(
    context: Context<'_>,
    memory: &Memory,
    settings: &OwnSettings,
) -> Result<BundleChanges, NodeError> {
    match &settings.bundle {
        Some(contents) => programs::compare(context, memory.bundle.as_ref(), contents).await,
        None => Ok(BundleChanges::default()),
    }
}

/// Returns the record, extended by the settings that the node already has without any change.
fn completed(
    context: Context<'_>,
    memory: Memory,
    settings: &OwnSettings,
    changes: &BundleChanges,
) -> Result<Memory, NodeError> {
    let bundle = settings.bundle.clone().filter(|_| *changes == BundleChanges::default());
    Ok(Memory {
        arguments: arguments::of_file(context.host, &memory.arguments, &settings.arguments)?,
        patches: Some(patches::in_force(context, &memory)?),
        bundle: bundle.or(memory.bundle),
        fields: settings.fields.clone(),
    })
}

#[cfg(test)]
mod tests;
