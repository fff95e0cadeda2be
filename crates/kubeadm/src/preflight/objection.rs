//! Conflicts between a joining machine and its cluster.

use host::Code;

use super::names::{Kind, kinds};
use crate::context::finding::Problem;

/// A conflict that cannot be detected on the machine alone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Objection {
    /// Another node has the same value, although it must be unique.
    SharedValue {
        value: UniqueValue,
        /// The other node.
        node: String,
    },
    /// DaemonSets have no image for the machine's architecture.
    NoImage {
        architecture: String,
        /// The DaemonSets, as `namespace/name`.
        daemon_sets: Vec<String>,
    },
    /// DaemonSets select no operating system, and the machine runs Windows.
    AnySystem {
        /// The DaemonSets, as `namespace/name`.
        daemon_sets: Vec<String>,
    },
}

kinds! {
    Objection {
        SharedValue: "UniqueValues", Code("preflight.unique-values");
        NoImage: "DaemonSetImages", Code("preflight.daemon-set-images");
        AnySystem: "DaemonSetSystems", Code("preflight.daemon-set-systems");
    }
}

/// A value that must differ on every node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UniqueValue {
    MachineId,
    ProductUuid,
}

impl Objection {
    pub(super) fn problem(&self) -> Problem {
        match self {
            Self::SharedValue { value, node } => {
                let (what, remedy) = match value {
                    UniqueValue::MachineId => (
                        "machine ID",
                        "if this machine is a clone, give it a new one and reboot: \
                         rm -f /etc/machine-id /var/lib/dbus/machine-id && systemd-machine-id-setup",
                    ),
                    UniqueValue::ProductUuid => {
                        ("product_uuid", "if this machine is a clone, change its UUID in the settings of the virtual machine")
                    }
                };
                Problem::warning(format!("this machine has the same {what} as node {node}")).fixed_by(remedy)
            }
            Self::NoImage { architecture, daemon_sets } => Problem::warning(format!(
                "these DaemonSets have no image for the architecture of this machine, {architecture}: {}",
                daemon_sets.join(", ")
            ))
            .fixed_by("use images for all architectures, or keep the DaemonSets away with the node selector kubernetes.io/arch"),
            Self::AnySystem { daemon_sets } => Problem::warning(format!(
                "these DaemonSets select no operating system, so they will also run on this Windows machine: {}",
                daemon_sets.join(", ")
            ))
            .fixed_by("unless they have images for Windows, give them the node selector kubernetes.io/os: linux"),
        }
    }
}
