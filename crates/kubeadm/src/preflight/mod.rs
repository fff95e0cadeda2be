//! Preflight checks: they run before anything is changed, and cannot change anything themselves.
//!
//! [`checks`] lists the checks of each operation as data, and [`run()`] runs a list and collects the findings. A check sees
//! the host through [`View`], which has no method that writes. The container runtime and an external etcd are queried
//! beforehand, and the view holds their responses.
//!
//! Names, severities and messages are kubeadm's; causes and remedies are Kubewright's. Corresponds to upstream's
//! `cmd/kubeadm/app/preflight`.

pub mod authentication_file;
pub mod checks;
pub mod combinations;
pub mod etcd_health;
pub mod external_etcd;
pub mod extra;
pub mod image_pull;
pub mod kube_proxy;
pub mod names;
pub mod objection;
pub mod patch_contents;
pub mod prepare_command;
pub mod refused;
pub(crate) mod run_checks;
pub mod runtime;
pub mod unmounted_paths;
pub mod unworkable;
pub(crate) mod upgrade_check;

mod addresses;
pub mod check;
mod files;
mod hostname;
pub(crate) mod ignore;
mod kubelet_version;
mod kubernetes_version;
mod machine;
mod port;
mod program;
mod proxy;
pub(crate) mod report;
mod run;
mod services;
pub mod swap;
mod system;
pub(crate) mod view;
mod windows;

#[cfg(test)]
mod tests;

pub use check::{Check, KubeletOf};
pub use ignore::IgnoredChecks;
pub use port::owner::{Owner, observe as listener};
pub use report::{PreflightError, Report};
pub use run::run;
pub(crate) use services::NO_SERVICE_MANAGER;
pub use services::{OTHER_NETWORKS, opened_ufw};
pub(crate) use system::is_supported_kernel;
pub use system::{Hierarchy, hierarchy};
pub use view::{Exemptions, View};
