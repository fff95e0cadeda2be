//! What a cluster file says of one node alone: the arguments of its kubelet, its patches, and its bundle.
//!
//! The node remembers what it has got, so that a change of the file can be told from what others have done. A node without such a
//! memory is compared with what it has, and is not restarted to find out more.

mod arguments;
mod flags;
mod memory;
mod patches;
mod programs;

use std::collections::BTreeMap;

use kubeadm::Context;
use serde::{Deserialize, Serialize};

use super::error::NodeError;
pub use arguments::{Arguments, NODE_IP, follow_labels, set_arguments};
use memory::Memory;
pub use patches::{PatchFiles, Phase, keep_patches, show_former_patches};
pub use programs::{BundleChanges, BundleContents};

/// What the file says of a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OwnSettings {
    pub arguments: Arguments,
    pub patches: PatchFiles,
    /// `None`: there is no bundle to compare the node with.
    pub bundle: Option<BundleContents>,
    /// Further values that the node keeps for whoever has the file, by name.
    pub fields: BTreeMap<String, String>,
}

/// Something that the file wants otherwise than the node has it. Secrets are covered.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Altered {
    pub name: String,
    /// `None`: the node does not have it.
    pub from: Option<String>,
    /// `None`: the file does not have it.
    pub to: Option<String>,
}

/// How a node differs from the file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct OwnChanges {
    /// Arguments that the kubelet can be restarted with.
    pub arguments: Vec<Altered>,
    /// Arguments that a node keeps as long as it is one.
    pub fixed_arguments: Vec<Altered>,
    /// An interrupted run has changed the arguments, and the kubelet may still run with the former ones.
    pub awaits_restart: bool,
    /// Files with patches, each by its digest.
    pub patches: Vec<Altered>,
    pub bundle: BundleChanges,
    /// The further values as the node has kept them.
    pub fields: BTreeMap<String, String>,
    /// The node has yet to remember something that needs no change.
    pub is_news: bool,
}

/// What a node has got.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Received {
    /// Everything: it has just become a node.
    All(OwnSettings),
    /// Whatever of these settings it has without a change.
    Unchanged(OwnSettings),
    /// Those of these patches that the phases apply.
    Patches { files: PatchFiles, phases: Vec<Phase> },
    /// The programs and images of a bundle.
    Bundle(BundleContents),
}

/// Compares this node with what the file says of it.
pub async fn compare_own_settings(
    context: Context<'_>,
    settings: &OwnSettings,
) -> Result<OwnChanges, NodeError> {
    let memory = Memory::load(context.host)?;
    let (arguments, fixed_arguments) =
        arguments::compare(context.host, &memory.arguments, &settings.arguments)?;
    let bundle = compare_bundle(context, &memory, settings).await?;
    let next = completed(context, memory.clone(), settings, &bundle)?;
    Ok(OwnChanges {
        arguments,
        fixed_arguments,
        awaits_restart: arguments::awaits_restart(context.host),
        patches: patches::compare(context.host, &patches::in_force(context, &memory)?, &settings.patches),
        bundle,
        is_news: next != memory,
        fields: memory.fields,
    })
}

/// Remembers what this node has got.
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

/// The memory with everything that the node has without a change.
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
