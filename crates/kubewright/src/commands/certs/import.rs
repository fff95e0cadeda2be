//! `certs import`: installs certificates that an external CA has signed.

use cluster::artifacts::layout::KUBERNETES_DIR;
use kubeadm::certs::{ImportRequest, import};
use serde_json::json;

use super::renew::{components, left_to_do};
use super::request;
use crate::commands::{Command, Failure, wait};

/// Imports the certificates in the given directory, or in `/etc/kubernetes`.
pub fn run(command: &Command<'_>) -> Result<(), Failure> {
    let flags = &command.invocation.flags;
    let request = ImportRequest {
        from: command.invocation.positionals.first().map_or(KUBERNETES_DIR, String::as_str).into(),
        certificates: request(command)?,
        components: components(flags),
    };
    let aftermath = wait(import(command.context, &request))?.map_err(|e| Failure::of(&e))?;
    let report = json!({ "result": "done", "changed": true, "restart": aftermath.stale });
    command.report(&left_to_do(&aftermath), report);
    Ok(())
}
