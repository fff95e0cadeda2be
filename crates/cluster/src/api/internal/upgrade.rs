//! The internal configuration of the `upgrade` commands.

use super::Timeouts;

/// The configuration of the `upgrade` commands. `None` means that a value was not given.
#[derive(Clone, Debug, PartialEq)]
pub struct UpgradeConfiguration {
    pub apply: UpgradeApply,
    pub diff: UpgradeDiff,
    pub node: UpgradeNode,
    pub plan: UpgradePlan,
    pub timeouts: Timeouts,
}

/// What `upgrade apply` needs.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct UpgradeApply {
    /// Target version; may be empty.
    pub kubernetes_version: String,
    /// Allow alpha, beta and release-candidate versions.
    pub allow_experimental_upgrades: Option<bool>,
    /// Allow release candidates.
    pub allow_rc_upgrades: Option<bool>,
    /// Renew certificates.
    pub certificate_renewal: bool,
    /// Change nothing, show what would change.
    pub dry_run: Option<bool>,
    /// Upgrade etcd.
    pub etcd_upgrade: bool,
    /// Do not ask for confirmation.
    pub force_upgrade: Option<bool>,
    /// Names of checks whose errors become warnings.
    pub ignore_preflight_errors: Vec<String>,
    /// Directory of patch files.
    pub patches_directory: Option<String>,
    /// Print the configuration.
    pub print_config: Option<bool>,
    pub skip_phases: Vec<String>,
    /// `Always`, `IfNotPresent` or `Never`.
    pub image_pull_policy: String,
    /// Whether to pull images one at a time.
    pub image_pull_serial: bool,
}

/// What `upgrade diff` needs.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct UpgradeDiff {
    /// Target version; may be empty.
    pub kubernetes_version: String,
    /// Lines of context; 0 if not given.
    pub context_lines: i64,
}

/// What `upgrade node` needs.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct UpgradeNode {
    /// Renew certificates.
    pub certificate_renewal: bool,
    /// Change nothing, show what would change.
    pub dry_run: Option<bool>,
    /// Upgrade etcd.
    pub etcd_upgrade: bool,
    /// Names of checks whose errors become warnings.
    pub ignore_preflight_errors: Vec<String>,
    pub skip_phases: Vec<String>,
    /// Directory of patch files.
    pub patches_directory: Option<String>,
    /// `Always`, `IfNotPresent` or `Never`.
    pub image_pull_policy: String,
    /// Whether to pull images one at a time.
    pub image_pull_serial: bool,
}

/// What `upgrade plan` needs.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct UpgradePlan {
    /// Target version; may be empty.
    pub kubernetes_version: String,
    /// Allow alpha, beta and release-candidate versions.
    pub allow_experimental_upgrades: Option<bool>,
    /// Allow release candidates.
    pub allow_rc_upgrades: Option<bool>,
    /// Change nothing, show what would change.
    pub dry_run: Option<bool>,
    /// Upgrade etcd.
    pub etcd_upgrade: bool,
    /// Names of checks whose errors become warnings.
    pub ignore_preflight_errors: Vec<String>,
    /// Print the configuration.
    pub print_config: Option<bool>,
}
