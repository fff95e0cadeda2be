//! Merges the command line with `UpgradeConfiguration`.

use std::path::Path;

use cluster::api::internal::{Timeouts, UpgradeConfiguration};
use cluster::api::{UpgradeDraft, ignored_checks, v1beta4};

use super::policy::Unstable;
use super::request::{CommonRequest, UpgradeRequest};
use crate::Context;
use crate::config::limits::fit_to_processor;
use crate::config::load::{self, LoadError};
use crate::context::event::upgrade::Scope;

/// The effective settings of `upgrade apply` and `upgrade node`.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Settings {
    /// The requested version.
    pub version: Option<String>,
    /// Which pre-release versions are allowed.
    pub unstable: Unstable,
    /// Renew certificates of components that change.
    pub renew_certificates: bool,
    /// Change nothing.
    pub dry_run: bool,
    /// Upgrade etcd.
    pub etcd: bool,
    /// Override the objections that can be overridden.
    pub force: bool,
    /// Ask the user for confirmation.
    pub ask: bool,
    /// Print the configuration.
    pub print_config: bool,
    /// Names of checks whose errors become warnings.
    pub ignored: Vec<String>,
    /// A directory of patches.
    pub patches: Option<String>,
    pub skip_phases: Vec<String>,
    /// `Always`, `IfNotPresent` or `Never`.
    pub pull_policy: String,
    /// Pull one image after the other.
    pub pull_serial: bool,
    pub timeouts: Timeouts,
}

/// Reads the configuration file, or returns the defaults if there is none.
pub(super) fn load(context: Context<'_>, file: Option<&Path>) -> Result<UpgradeConfiguration, LoadError> {
    let defaults = UpgradeDraft::new(v1beta4::UpgradeConfiguration::default());
    let draft = load::draft(context, file, defaults, UpgradeDraft::load)?;
    let mut config = draft.complete()?.into_internal();
    fit_to_processor(context, &mut config.timeouts);
    Ok(config)
}

/// The requested version. As with kubeadm, a positional argument overrides the file only if it is the only one.
pub(super) fn version(common: &CommonRequest, configured: &str) -> Option<String> {
    let configured = Some(configured.to_owned()).filter(|version| !version.is_empty());
    match common.versions.as_slice() {
        [version] => Some(version.clone()),
        _ => configured,
    }
}

impl Settings {
    /// Merges both sources. Flags override the file.
    pub fn merge(request: &UpgradeRequest<'_>, config: UpgradeConfiguration) -> Result<Self, LoadError> {
        let UpgradeConfiguration { apply, node, timeouts, .. } = config;
        let typed = request.common.switches;
        let ignore = |configured: &[String]| -> Result<Vec<String>, LoadError> {
            let names = ignored_checks(&request.common.ignore_preflight_errors, configured)?;
            Ok(names.into_iter().collect())
        };
        let skipped = |configured: Vec<String>| match request.skip_phases.as_slice() {
            [] => configured,
            typed => typed.to_vec(),
        };
        let patches = |configured| request.patches.clone().or(configured);
        Ok(match request.scope {
            Scope::Cluster => {
                let force = typed.force.or(apply.force_upgrade).unwrap_or_default();
                let dry_run = typed.dry_run.or(apply.dry_run).unwrap_or_default();
                let switch =
                    |typed: Option<bool>, configured: Option<bool>| typed.or(configured).unwrap_or_default();
                Self {
                    version: version(&request.common, &apply.kubernetes_version),
                    unstable: Unstable {
                        experimental: switch(typed.allow_experimental, apply.allow_experimental_upgrades),
                        candidates: switch(typed.allow_candidates, apply.allow_rc_upgrades),
                    },
                    renew_certificates: typed.certificate_renewal.unwrap_or(apply.certificate_renewal),
                    dry_run,
                    etcd: typed.etcd_upgrade.unwrap_or(apply.etcd_upgrade),
                    force,
                    ask: !(request.yes || dry_run || force),
                    print_config: switch(typed.print_config, apply.print_config),
                    ignored: ignore(&apply.ignore_preflight_errors)?,
                    patches: patches(apply.patches_directory),
                    skip_phases: skipped(apply.skip_phases),
                    pull_policy: apply.image_pull_policy,
                    pull_serial: apply.image_pull_serial,
                    timeouts,
                }
            }
            Scope::Node => Self {
                version: None,
                unstable: Unstable::default(),
                renew_certificates: typed.certificate_renewal.unwrap_or(node.certificate_renewal),
                dry_run: typed.dry_run.or(node.dry_run).unwrap_or_default(),
                etcd: typed.etcd_upgrade.unwrap_or(node.etcd_upgrade),
                force: false,
                ask: false,
                print_config: false,
                ignored: ignore(&node.ignore_preflight_errors)?,
                patches: patches(node.patches_directory),
                skip_phases: skipped(node.skip_phases),
                pull_policy: node.image_pull_policy,
                pull_serial: node.image_pull_serial,
                timeouts,
            },
        })
    }
}
