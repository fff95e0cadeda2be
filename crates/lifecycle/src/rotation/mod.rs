//! `certs rotate-ca`: replaces the CAs of a running cluster, the keys of their certificates, and the service account key.
//!
//! The old CA signs a *bridge*: a certificate with the name and the key of the new CA. The control plane sends the
//! bridge in all its certificate chains, so a client that trusts either CA accepts them. Nodes can therefore switch in
//! any order, and each worker is visited once.
//!
//! Each control-plane node goes through the [`Phase`]s. `files.rs` defines what its files contain in each phase, and
//! `run.rs` when it may take the next step. An aborted rotation is the same rotation with old and new swapped.
//!
//! A node stores the old keys, the new keys and its phase in one file (`state.rs`). All its other files are derived from that one, so
//! a killed run resumes by rewriting them. It adds its phase to a ConfigMap once a handshake has confirmed it. No node refuses the old
//! etcd CA before a handshake has shown that every member on a separate host has the new one.

mod aggregated;
mod credential;
mod dependents;

mod error;
mod etcd_hosts;
mod files;
mod finish;
mod keys;
mod kubelet_keys;
mod members;
mod new_file;
mod node;
mod old_copies;
mod pem;
mod progress;
mod proof;
mod published;
mod record;
pub mod requests;
mod root;
mod run;
mod start;
mod state;
mod tokens;
mod transfer;
mod trial;
mod turned_away;
mod worker;
mod workloads;

#[cfg(test)]
mod tests;

use std::fmt;

use serde::{Deserialize, Serialize};

pub use dependents::{Dependents, StalePod};
pub use error::RotationError;
pub use finish::{FinishRequest, finish};
pub use progress::{Next, NodeProgress, Progress, Replacement, RotationOutcome, Step, reminder, status};
pub use root::Root;
pub(crate) use run::reconcile;
pub use run::{abort, resume};
pub use start::{StartRequest, start};

/// The progress of one control-plane node. "Old" and "new" are swapped if the rotation is aborted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Phase {
    /// The node has the new keys, and nothing uses them.
    Received,
    /// The node accepts the old and the new keys. Its own certificates have new keys, and are signed by the new CAs.
    Trust,
    /// The node signs tokens and kubelet certificates with the new keys. All other control-plane nodes accept them.
    Sign,
    /// The node rejects the old keys, but still has them.
    Refuse,
    /// The node has deleted the old keys.
    Done,
}

impl Phase {
    /// Returns the name used in output.
    pub fn name(self) -> &'static str {
        match self {
            Self::Received => "received",
            Self::Trust => "trust",
            Self::Sign => "sign",
            Self::Refuse => "refuse",
            Self::Done => "done",
        }
    }

    /// Describes what a node does in this phase.
    pub fn describe(self, is_aborted: bool) -> String {
        let (stays, goes) = if is_aborted { ("old", "new") } else { ("new", "old") };
        match self {
            Self::Received => "has the keys".into(),
            Self::Trust => "accepts the old and the new keys".into(),
            Self::Sign => format!("accepts the old and the new keys, and signs with the {stays} ones"),
            Self::Refuse => format!("refuses the {goes} keys"),
            Self::Done => format!("uses the {stays} keys alone"),
        }
    }
}

impl fmt::Display for Phase {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}
