//! Upgrade gates: checks that kubeadm does not have, for anything that would stop an upgrade halfway or lose something
//! without the user's consent.
//!
//! Only `kubewright` runs them. `upgrade plan` shows the findings, and `upgrade apply` stops on errors. Each gate says what
//! is wrong, where, and how to fix it. No gate changes anything.

mod api_servers;
mod apis;
mod arguments;
mod budgets;
mod endpoint;
pub(super) mod etcd;
mod features;
mod hosts;
mod ipvs;
pub(super) mod manifests;
mod nodes;
mod space;
pub(super) mod this_host;
pub(super) mod webhooks;

use cluster::api::internal::InitConfiguration;
use cluster::api::version::KubernetesVersion;
use cluster::kube::{ApiError, Client};
use host::Diagnostic;

use super::versions::Versions;
use crate::Context;
use crate::context::finding::{Finding, Severity};
use crate::preflight::upgrade_check::UpgradeCheck;

/// The inputs of all gates.
pub(super) struct Scene<'a> {
    pub context: Context<'a>,
    pub client: &'a Client,
    /// The configuration for the target version.
    pub config: &'a InitConfiguration,
    /// What runs in the cluster.
    pub versions: &'a Versions,
    /// The current version.
    pub from: KubernetesVersion,
    pub to: KubernetesVersion,
    /// Whether etcd is upgraded as well.
    pub etcd: bool,
}

/// The findings of a gate, or the error that kept it from running.
type GateResult = Result<Vec<Finding>, ApiError>;

/// Runs all gates. The gates that query the cluster run concurrently.
pub(super) async fn look(scene: &Scene<'_>) -> Vec<Finding> {
    let (api_servers, budgets, webhooks, stored, requested, endpoint, etcd, hosts) = tokio::join!(
        api_servers::check(scene),
        budgets::check(scene),
        webhooks::check(scene),
        apis::stored(scene),
        apis::requested(scene),
        endpoint::check(scene),
        etcd::check(scene),
        hosts::check(scene),
    );
    let asked = [
        (UpgradeCheck::Nodes, api_servers),
        (UpgradeCheck::Budgets, budgets),
        (UpgradeCheck::Webhooks, webhooks),
        (UpgradeCheck::StoredObjects, stored),
        (UpgradeCheck::DeprecatedApis, requested),
        (UpgradeCheck::Endpoint, endpoint),
    ];
    let mut findings = space::check(scene);
    findings.extend(features::check(scene));
    findings.extend(ipvs::check(scene));
    findings.extend(arguments::check(scene));
    findings.extend(etcd);
    findings.extend(etcd::check_events(scene.context, &scene.config.cluster).await);
    findings.extend(nodes::check(scene.versions, &scene.to));
    findings.extend(hosts);
    for (check, found) in asked {
        findings.extend(found.unwrap_or_else(|e| {
            let reason = Diagnostic::of(&e).one_line();
            vec![warning(check, format!("could not run this check: {reason}"), "")]
        }));
    }
    findings.extend(this_host::check(scene.context.host, scene.config));
    findings
}

/// A finding that stops the upgrade.
pub(super) fn error(check: UpgradeCheck, message: String, remedy: impl Into<String>) -> Finding {
    let remedy = Some(remedy.into()).filter(|remedy| !remedy.is_empty());
    Finding { remedy, ..check.kind().finding(message) }
}

/// A finding that does not stop the upgrade.
pub(super) fn warning(check: UpgradeCheck, message: String, remedy: impl Into<String>) -> Finding {
    Finding { severity: Severity::Warning, ..error(check, message, remedy) }
}
