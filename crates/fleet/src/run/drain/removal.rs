//! Takes a host out of the cluster, while it can be reached.

use lifecycle::agent::requests::ObserveFacts;
use lifecycle::node::requests::{ObserveNodeService, RemoveNode, StopLeftoverPods};
use lifecycle::settings::features::requests::ForgetPasswords;
use serde::Deserialize;
use serde_json::json;

use crate::FleetError;
use crate::connection::hosts::Fleet;
use crate::connection::{Connection, Site};

const ANYWAY: &str = "--allow-quorum-loss";

/// The report of `reset`.
#[derive(Default, Deserialize)]
#[serde(default)]
struct ResetReport {
    /// The paths that stay, because Kubewright did not create them.
    kept: Vec<String>,
}

impl Fleet<'_> {
    /// Resets the host and removes its node from the cluster. The Node goes last, because its Pods get successors then.
    pub(crate) fn remove(&self, site: Site<'_>, member: &Connection) -> Result<(), FleetError> {
        let node = &site.host.name;
        let service = member.query(&ObserveNodeService { node: node.clone() })?;
        let mut has_runtime = true;
        if service.is_down {
            site.begin("stopping the Pods that the kubelet cannot end");
            has_runtime = site.connection.query(&StopLeftoverPods { pods: service.leftovers })?;
        }
        if let Err(error) = site.reset(&[]) {
            // Without a container runtime, no reset is ever complete. The Pods have been seen to stop.
            if has_runtime || site.connection.query(&ObserveFacts)?.node.is_some() {
                return Err(error);
            }
            let message = format!(
                "the host is not completely reset, because its container runtime does not start: {error}"
            );
            (site.event)(&json!({ "event": "warning", "message": message, "unfinished": true }));
        }
        self.release(site)?;
        member.query(&RemoveNode { node: node.clone(), is_stopped: true })
    }

    /// Resets a host of a cluster that is being deleted.
    pub(crate) fn reset(&self, site: Site<'_>) -> Result<(), FleetError> {
        site.reset(&[ANYWAY])?;
        self.release(site)
    }

    /// Takes away what the cluster file has given a host beyond its node.
    fn release(&self, site: Site<'_>) -> Result<(), FleetError> {
        let repository = self.file.packages.as_ref().and_then(|packages| packages.address());
        let request = ForgetPasswords {
            of_registries: self.file.registries.is_some(),
            of_proxy: self.file.http_proxy.is_some(),
            of_repository: repository.is_some_and(|it| it.is_ok_and(|it| it.login.is_some())),
        };
        if request.of_registries || request.of_proxy || request.of_repository {
            site.connection.query(&request)?;
        }
        self.stop_proxy(site)
    }
}

impl Site<'_> {
    /// Resets a host that gets the data of a backup. The data that it had stays in its copies.
    pub(crate) fn reset_for_restore(&self) -> Result<(), FleetError> {
        self.reset(&[ANYWAY, "--cleanup-tmp-dir=false"])
    }

    /// Resets the host, and says what stays on it.
    fn reset(&self, flags: &[&str]) -> Result<(), FleetError> {
        let words = [&["reset", "--yes"], flags].concat();
        let ResetReport { kept } = self.connection.operate_for_report(&words, &[], self.event)?;
        if !kept.is_empty() {
            self.warn(&format!(
                "these paths stay on the host, because Kubewright did not create them: {}",
                kept.join(", ")
            ));
        }
        Ok(())
    }

    pub(super) fn warn(&self, message: &str) {
        (self.event)(&json!({ "event": "warning", "message": message }));
    }
}
