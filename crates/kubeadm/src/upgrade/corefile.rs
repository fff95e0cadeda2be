//! Checks that CoreDNS can be upgraded with its current Corefile.
//!
//! Corresponds to `RunCoreDNSMigrationCheck` in upstream's `phases/upgrade/preflight.go`.

use std::time::Duration;

use cluster::artifacts::addons::coredns::Installed;
use cluster::artifacts::addons::corefile::{ExistingCoreDns, plan_corefile, unsupported_plugins};
use cluster::artifacts::addons::corefile_versions::Migration;
use cluster::kube::{Client, Deadline};

use super::health::report_findings;
use crate::Context;
use crate::actions::cluster::coredns;
use crate::context::event::Notice;
use crate::context::event::upgrade::UpgradeNotice;
use crate::preflight::PreflightError;
use crate::preflight::upgrade_check::UpgradeCheck;

/// The timeout for reading the CoreDNS objects from the API server.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(10);

/// Runs both checks. An error that is listed in `ignored` becomes a warning.
pub(super) async fn check(
    context: Context<'_>,
    client: &Client,
    target: &Migration,
    ignored: &[String],
) -> Result<(), PreflightError> {
    let (plugins, migration) = match coredns::look_up(client, Deadline::after(LOOKUP_TIMEOUT)).await {
        Err(e) => {
            let message = host::Diagnostic::of(&e).one_line();
            (Some(message.clone()), Some(message))
        }
        Ok(installed) => judge(context, &installed, target),
    };
    let plugins = plugins.map(|message| UpgradeCheck::CorefilePlugins.kind().finding(message));
    let migration = migration.map(|message| UpgradeCheck::CorefileMigration.kind().finding(message));
    report_findings(context, plugins.into_iter().chain(migration).collect(), ignored)
}

/// Returns the problem with the installed plugins, and the problem with migrating the Corefile.
fn judge(
    context: Context<'_>,
    installed: &Installed,
    target: &Migration,
) -> (Option<String>, Option<String>) {
    let version = installed.version();
    let existing = installed.corefile.as_deref().map(|corefile| ExistingCoreDns { corefile, version });
    let plugins = match existing.filter(|existing| !existing.version.is_empty()) {
        Some(existing) => unsupported_plugins(existing, target),
        None => Ok(Vec::new()),
    };
    let plugins = match plugins {
        Ok(plugins) if plugins.is_empty() => None,
        Ok(plugins) => {
            context.tell(Notice::from(UpgradeNotice::UnknownPlugins).into());
            Some(format!("CoreDNS cannot migrate the following plugins:\n[{}]", plugins.join(" ")))
        }
        Err(e) => Some(e.to_string()),
    };
    let migration = plan_corefile(existing, target).err();
    (plugins, migration.map(|e| format!("CoreDNS will not be upgraded: {e}")))
}
