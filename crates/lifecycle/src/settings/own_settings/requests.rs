//! The requests about a node's own settings in a cluster file.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use kubeadm::actions::bundled::offer::Offer;
use serde::{Deserialize, Serialize};

use super::arguments::{FormerArguments, follow_labels, set_arguments};
use super::edits::FormerEdits;
use super::patches::{PatchFiles, keep_patches, observe_patches, show_former_patches};
use super::{
    Arguments, BundleChanges, BundleContents, OwnChanges, OwnSettings, Received, compare_own_settings,
    compare_prepared, remember_own_settings,
};
use crate::protocol::{Agent, Refusal, Request};

/// Compares the host with its own settings in the cluster file.
#[derive(Serialize, Deserialize)]
pub struct CompareOwnSettings(pub OwnSettings);

impl Request for CompareOwnSettings {
    type Answer = OwnChanges;
    const NAME: &str = "ownSettings";
    const DOING: &str = "comparing the node with the file";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(compare_own_settings(agent.context, &self.0).await?)
    }
}

/// Compares a bundle with a host that is not a node yet.
#[derive(Serialize, Deserialize)]
pub struct CompareBundle(pub BundleContents);

impl Request for CompareBundle {
    type Answer = BundleChanges;
    const NAME: &str = "bundle";
    const DOING: &str = "comparing the host with the bundle";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(compare_prepared(agent.context, &self.0).await?)
    }
}

/// Asks which files of a bundle the host lacks. The answer has their paths in the bundle.
#[derive(Serialize, Deserialize)]
pub struct OfferBundle(pub Offer);

impl Request for OfferBundle {
    type Answer = BTreeSet<String>;
    const NAME: &str = "offerBundle";
    const DOING: &str = "comparing the host with the bundle";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(self.0.lacking(agent.context.host).await?)
    }
}

/// Records which of its own settings the host has received.
#[derive(Serialize, Deserialize)]
pub struct RecordReceived(pub Received);

impl Request for RecordReceived {
    type Answer = ();
    const NAME: &str = "received";
    const DOING: &str = "noting what the node has got";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(remember_own_settings(agent.context, self.0).await?)
    }
}

/// Restarts the kubelet with these arguments.
#[derive(Serialize, Deserialize)]
pub struct SetKubeletArguments(pub Arguments);

impl Request for SetKubeletArguments {
    type Answer = ();
    const NAME: &str = "arguments";
    const DOING: &str = "changing the arguments of the kubelet";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(set_arguments(agent.context, &self.0).await?)
    }
}

/// Reads what [`SetKubeletArguments`] would replace.
#[derive(Serialize, Deserialize)]
pub struct ObserveKubeletArguments(pub Arguments);

impl Request for ObserveKubeletArguments {
    type Answer = FormerArguments;
    const NAME: &str = "former/arguments";
    const DOING: &str = "reading the arguments of the kubelet";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(FormerArguments::observe(agent.context.host, &self.0)?)
    }
}

/// Gives the kubelet its former arguments.
#[derive(Serialize, Deserialize)]
pub struct RestoreKubeletArguments(pub FormerArguments);

impl Request for RestoreKubeletArguments {
    type Answer = ();
    const NAME: &str = "restore/arguments";
    const DOING: &str = "rolling back the arguments of the kubelet";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(self.0.restore(agent.context).await?)
    }
}

/// Reads the patches that the node has from the cluster file.
#[derive(Serialize, Deserialize)]
pub struct ObservePatches;

impl Request for ObservePatches {
    type Answer = PatchFiles;
    const NAME: &str = "former/patches";
    const DOING: &str = "reading the patches of the node";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(observe_patches(agent.context)?)
    }
}

/// Reads what others have changed in the kubelet's configuration, and their patches.
#[derive(Serialize, Deserialize)]
pub struct ObserveEdits;

impl Request for ObserveEdits {
    type Answer = FormerEdits;
    const NAME: &str = "former/edits";
    const DOING: &str = "reading the configuration of the kubelet";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(FormerEdits::observe(agent.context)?)
    }
}

/// Restores these changes. The answer says whether the node had lost patches, which it has to apply again.
#[derive(Serialize, Deserialize)]
pub struct RestoreEdits(pub FormerEdits);

impl Request for RestoreEdits {
    type Answer = bool;
    const NAME: &str = "restore/edits";
    const DOING: &str = "rolling back the configuration of the kubelet";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(self.0.restore(agent.context).await?)
    }
}

/// Changes these labels in the kubelet's arguments. `None` removes a label.
#[derive(Serialize, Deserialize)]
pub struct SetKubeletLabels(pub BTreeMap<String, Option<String>>);

impl Request for SetKubeletLabels {
    type Answer = ();
    const NAME: &str = "labels";
    const DOING: &str = "changing the arguments of the kubelet";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(follow_labels(agent.context, &self.0)?)
    }
}

/// Saves the patches behind the current manifests, so that the next upgrade does not take their effects for manual
/// edits.
#[derive(Serialize, Deserialize)]
pub struct SaveFormerPatches;

impl Request for SaveFormerPatches {
    type Answer = ();
    const NAME: &str = "formerPatches";
    const DOING: &str = "noting what the node has got";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(show_former_patches(agent.context)?)
    }
}

/// Saves patches for `init`, `join` and `upgrade`. The answer is their directory.
#[derive(Serialize, Deserialize)]
pub struct PlacePatches(pub PatchFiles);

impl Request for PlacePatches {
    type Answer = PathBuf;
    const NAME: &str = "placePatches";
    const DOING: &str = "saving the patches";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(keep_patches(agent.context, &self.0)?)
    }
}
