//! Queries a cluster and waits for conditions, with kubectl on its first machine.

use std::fs;
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use serde_json::Value;

use super::endpoint::kubeconfig_for_host;
use super::{Cluster, ClusterError, Role};
use crate::machine::{Machine, Output};

/// The administrator's credentials on a control-plane machine.
const ADMIN_CONF: &str = "/etc/kubernetes/admin.conf";
/// Timeout for one kubectl command.
const KUBECTL_TIMEOUT: Duration = Duration::from_secs(60);
const CONDITION_POLL_INTERVAL: Duration = Duration::from_millis(250);

/// The result of checking a condition.
pub enum Look {
    Done,
    /// The condition does not hold yet. The string describes the current state.
    NotYet(String),
}

impl Cluster<'_> {
    /// Runs kubectl as administrator and returns what it printed.
    pub fn kubectl(&self, arguments: &[&str]) -> Result<Output, ClusterError> {
        self.kubectl_with(arguments, Vec::new())
    }

    /// Like [`Cluster::kubectl`], with standard input.
    pub fn kubectl_with(&self, arguments: &[&str], input: Vec<u8>) -> Result<Output, ClusterError> {
        let command = [&["kubectl", "--kubeconfig", ADMIN_CONF], arguments].concat();
        Ok(self.first()?.command(&command).input(input).timeout(KUBECTL_TIMEOUT).succeed()?)
    }

    /// Lists objects.
    pub fn list(&self, arguments: &[&str]) -> Result<Vec<Value>, ClusterError> {
        let command = [&["get", "--output", "json"], arguments].concat();
        let output = self.kubectl(&command)?;
        let mut list: Value = serde_json::from_slice(&output.stdout).map_err(|error| {
            ClusterError::Unexpected { command: command.join(" "), found: error.to_string() }
        })?;
        match list.get_mut("items").map(Value::take) {
            Some(Value::Array(items)) => Ok(items),
            _ => Ok(vec![list]),
        }
    }

    /// Waits until every machine except the etcd hosts is a ready node.
    pub fn wait_for_nodes(&self, patience: Duration) -> Result<(), ClusterError> {
        wait_for("all nodes to be Ready", patience, || {
            let nodes = match self.list(&["nodes"]) {
                Ok(nodes) => nodes,
                Err(error) => return Ok(Look::NotYet(error.to_string())),
            };
            let ready: Vec<_> = nodes.iter().filter(|node| is_ready(node)).filter_map(name).collect();
            let is_node = |machine: &&Machine| Role::of(&machine.identity().name) != Role::Etcd;
            let machines = self.machines().iter().filter(is_node).map(|machine| machine.name());
            let missing: Vec<_> = machines.filter(|name| !ready.contains(name)).map(str::to_owned).collect();
            Ok(Look::unless_missing(&missing))
        })
    }

    /// Writes the administrator's kubeconfig to a file on the host, and returns its path.
    pub fn write_kubeconfig(&self) -> Result<PathBuf, ClusterError> {
        let content = kubeconfig_for_host(self.first()?)?;
        let path = self.lab.cluster_directory(&self.spec.name).join("kubeconfig");
        let write = || {
            let mut options = fs::OpenOptions::new();
            options
                .write(true)
                .create(true)
                .truncate(true)
                .mode(0o600)
                .open(&path)?
                .write_all(content.as_bytes())
        };
        write().map_err(|source| ClusterError::Io { path: path.clone(), source })?;
        Ok(path)
    }
}

impl Look {
    /// `Done` if no object is missing.
    pub fn unless_missing(missing: &[String]) -> Look {
        match missing {
            [] => Look::Done,
            missing => Look::NotYet(format!("not Ready: {}", missing.join(", "))),
        }
    }
}

/// Polls until a condition holds or the timeout expires.
pub fn wait_for(
    awaited: &str,
    patience: Duration,
    mut look: impl FnMut() -> Result<Look, ClusterError>,
) -> Result<(), ClusterError> {
    let deadline = Instant::now() + patience;
    loop {
        match look()? {
            Look::Done => return Ok(()),
            Look::NotYet(state) if Instant::now() > deadline => {
                let (awaited, seconds) = (awaited.to_owned(), patience.as_secs());
                return Err(ClusterError::TimedOut { awaited, seconds, state });
            }
            Look::NotYet(_) => std::thread::sleep(CONDITION_POLL_INTERVAL),
        }
    }
}

/// The name of an object.
pub fn name(object: &Value) -> Option<&str> {
    object.pointer("/metadata/name")?.as_str()
}

/// Whether a node or a Pod has the condition `Ready`.
pub fn is_ready(object: &Value) -> bool {
    let conditions = object.pointer("/status/conditions").and_then(Value::as_array);
    conditions.into_iter().flatten().any(|condition| {
        let field = |name| condition.get(name).and_then(Value::as_str);
        field("type") == Some("Ready") && field("status") == Some("True")
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_the_condition_ready_counts() {
        let check = |conditions: Value, ready: bool| {
            assert_eq!(is_ready(&json!({ "status": { "conditions": conditions } })), ready);
        };
        check(json!([{ "type": "Ready", "status": "True" }]), true);
        check(
            json!([{ "type": "PIDPressure", "status": "True" }, { "type": "Ready", "status": "False" }]),
            false,
        );
        check(json!([{ "type": "Ready", "status": "Unknown" }]), false);
        check(json!([]), false);
        assert!(!is_ready(&json!({})));
    }

    #[test]
    fn waiting_ends_with_what_was_there_instead() {
        let mut looks = 0;
        let error = wait_for("rain", Duration::ZERO, || {
            looks += 1;
            Ok(Look::NotYet(format!("sun {looks}")))
        });
        let Err(ClusterError::TimedOut { awaited, state, .. }) = error else { panic!("{error:?}") };
        assert_eq!((awaited.as_str(), state), ("rain", format!("sun {looks}")));
    }

    #[test]
    fn waiting_ends_when_it_has_come_about() {
        let mut looks = 0;
        let result = wait_for("rain", Duration::from_secs(60), || {
            looks += 1;
            Ok(if looks == 2 { Look::Done } else { Look::NotYet(String::new()) })
        });
        assert!(result.is_ok());
        assert_eq!(looks, 2);
    }
}
