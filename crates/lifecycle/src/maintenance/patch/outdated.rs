//! The units whose processes still run replaced code, and why a patch does not restart some of them.

use std::collections::BTreeSet;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

/// The processes of one systemd unit that map a replaced program or library, or may do so.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutdatedUnit {
    /// `systemd` stands for the service manager itself.
    pub unit: String,
    pub reason: OutdatedReason,
    pub processes: Vec<OutdatedProcess>,
    /// The replaced files.
    pub files: BTreeSet<PathBuf>,
}

/// A process of an [`OutdatedUnit`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutdatedProcess {
    pub id: u32,
    pub name: String,
}

/// Why a unit still runs replaced code.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum OutdatedReason {
    /// The next patch restarts the unit.
    Due,
    /// A restart would stop etcd, the container runtime or a service of Kubewright, or start another kubelet.
    Essential,
    /// A restart would end sessions or guests, harm the network, or repeat a job.
    Disruptive,
    /// The host's configuration of needrestart excludes the unit.
    Excluded,
    /// That configuration has an exclusion that is not understood.
    UnknownExclusion,
    /// A restart could cut off a run of Kubewright, or an SSH session.
    Connection,
    /// The unit is no service that can be restarted, or its restart would leave the processes running.
    NotRestartable,
    /// It is not known which files the processes map.
    Unreadable,
}

impl OutdatedReason {
    fn clause(self) -> &'static str {
        match self {
            Self::Due => "the next patch restarts that",
            Self::Essential => "the node depends on that",
            Self::Disruptive => "a restart is disruptive",
            Self::Excluded => "excluded in /etc/needrestart",
            Self::UnknownExclusion => "an exclusion in /etc/needrestart is not understood",
            Self::Connection => "a restart could cut off this run",
            Self::NotRestartable => "only a reboot replaces them",
            Self::Unreadable => "the memory maps cannot be read",
        }
    }
}

impl OutdatedUnit {
    /// Whether a patch restarts the unit.
    pub fn is_due(&self) -> bool {
        self.reason == OutdatedReason::Due
    }

    /// The notes that name these units: one for each reason, and then the way out.
    pub fn notes<'a>(units: impl IntoIterator<Item = &'a Self>) -> Vec<String> {
        let units: Vec<&Self> = units.into_iter().collect();
        let note = |reason: OutdatedReason| {
            let names: Vec<String> =
                units.iter().filter(|it| it.reason == reason).map(|it| it.label()).collect();
            let verb =
                if reason == OutdatedReason::Unreadable { "may still be used" } else { "are still used" };
            format!("old libraries or binaries {verb} by {} ({})", names.join(", "), reason.clause())
        };
        let reasons: BTreeSet<OutdatedReason> = units.iter().map(|it| it.reason).collect();
        let way_out = (!units.is_empty())
            .then(|| "to restart everything that uses old libraries, patch with --reboot always".into());
        reasons.into_iter().map(note).chain(way_out).collect()
    }

    /// The unit, with the names of its processes if the unit's name does not stand for them.
    fn label(&self) -> String {
        if !matches!(self.reason, OutdatedReason::NotRestartable | OutdatedReason::Unreadable) {
            return self.unit.clone();
        }
        let names: BTreeSet<&str> = self.processes.iter().map(|it| it.name.as_str()).collect();
        format!("{} [{}]", self.unit, Vec::from_iter(names).join(" "))
    }
}
