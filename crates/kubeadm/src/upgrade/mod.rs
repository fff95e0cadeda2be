//! Upgrades a cluster to another version, node by node.
//!
//! [`plan()`] lists the available versions, [`diff()`] shows what would change, and [`upgrade()`] makes the changes.
//! Corresponds to upstream's `cmd/kubeadm/app/cmd/upgrade` and `phases/upgrade`.
//!
//! An upgrade renders everything for the new version as `init` does, and replaces what differs (`steps.rs`). Changed static Pods are
//! replaced together, and restored if they do not become healthy (`actions/components`). Before an API server stops, it leaves the
//! Service `kubernetes`; the only one is killed instead (`api_service.rs`). If Kubewright is killed, a temporary service rolls back or
//! finishes the upgrade (`guard.rs`).

mod can_run_pods;
mod checks;
mod cluster_config;
mod corefile;
mod diff;
mod download;
mod drain_and_replace;

mod error;
mod gates;
mod given;
pub(crate) mod guard;
mod health;
mod interrupted;
pub mod kept_copies;
mod kept_fields;
mod kept_sizes;
mod kubelet_files;
mod kubelet_settings;
mod plan;
pub mod policy;
mod possible;
mod preview;
mod reach;
mod removals;
mod request;
mod resolve;
mod roll_out;
mod run;
mod settings;
mod steps;
mod versions;
mod waiting_addons;
mod windows_proxy;

pub use crate::context::event::upgrade::Scope;
pub use crate::control_plane::edits::Edits;
pub use diff::{DiffRequest, ManifestDiff, diff};
pub use download::download;
pub use drain_and_replace::Care;
pub use error::{ClusterError, UpgradeError};
pub use gates::etcd::check_etcd_versions;

pub use interrupted::{
    SettleError, Settled, failed_command, latest, relieve, roll_back, settle, unfinished_command,
};
pub use kubelet_settings::own_kubelet_fields;
pub use plan::{ConfigState, Target, UpgradePlan, plan};
pub use possible::{ComponentStep, PossibleUpgrade};
pub use preview::{Preview, PreviewRequest, manual_edits, preview};
pub use request::{CommonRequest, Switches, UpgradeRequest};
pub use run::{UpgradeReport, upgrade};
