//! What a node remembers of its backups, for times when etcd or the target do not answer.

use std::collections::BTreeMap;

use jiff::Timestamp;
use kubeadm::Context;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::Drill;
use super::settings::{Schedule, write};

/// A note in a file of its own, because each has its own timer. A damaged one counts as none.
pub(super) trait Note: Serialize + DeserializeOwned + PartialEq {
    const FILE: &str;

    fn load(context: Context<'_>) -> Option<Self> {
        serde_json::from_slice(&context.host.read(&Schedule::directory(context).join(Self::FILE)).ok()??).ok()
    }

    /// A full disk must not stop a backup, so a failure does not count.
    fn save(&self, context: Context<'_>) {
        if Self::load(context).as_ref() != Some(self) {
            let _ = write(context, Self::FILE, &serde_json::to_vec(self).unwrap_or_default());
        }
    }
}

/// What the target has shown when this node's cluster last owned its folder.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Seen {
    /// The UID of the cluster.
    pub cluster: String,
    /// The ID of its etcd cluster.
    pub etcd: String,
    pub newest: Option<Timestamp>,
    /// The ID of the etcd cluster of each earlier cluster of this node, by its UID. A restore may bring one of them back.
    pub earlier: BTreeMap<String, String>,
}

impl Seen {
    /// The ID that the etcd cluster had when this node last sent backups of a cluster.
    pub fn etcd_of(&self, cluster: &str) -> Option<&String> {
        if self.cluster == cluster { Some(&self.etcd) } else { self.earlier.get(cluster) }
    }
}

impl Note for Seen {
    const FILE: &str = "seen.json";
}

impl Note for Drill {
    const FILE: &str = "drill.json";
}
