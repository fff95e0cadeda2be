//! Rotates the CAs on all hosts. Each `certs rotate-ca` command reports which command has to run next and where, and
//! this module runs it.

use std::collections::{BTreeMap, BTreeSet};

use host::Diagnostic;
use host::parallel::in_parallel;
use lifecycle::rotation::requests::ObserveRotation;
use lifecycle::rotation::{Dependents, Next, Progress, Replacement, Step};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::FleetError;
use crate::connection::Connection;
use crate::connection::hosts::{Dated, Fleet};
use crate::connection::interrupt;
use crate::file::Role;
use crate::observed::{member, only_own_nodes};

const COMMAND: [&str; 2] = ["certs", "rotate-ca"];
/// The number of worker nodes whose kubelets restart at once.
const WORKERS_AT_ONCE: usize = 10;
/// The limit on rounds. A rotation takes three rounds of `continue`, one for the workers, and two of `finish`.
const MOST_ROUNDS: usize = 12;

/// What to do with the rotation.
#[derive(Clone, Copy, Debug)]
pub enum RotationOrder<'a> {
    /// Starts the rotation of these roots, or resumes it, and stops before `finish`.
    Start(&'a [String]),
    /// Resumes a rotation, if there is one, and stops before `finish`.
    Continue,
    /// Runs all remaining steps, with these flags for `finish`.
    Finish(&'a [String]),
    /// Reverses the rotation, and stops before `finish`.
    Abort,
}

/// Where the rotation has stopped.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RotationEnd {
    /// No rotation is in progress any more. If this run has finished one, it has replaced these keys.
    Ended(Option<Replacement>),
    /// All nodes are ready for `finish`.
    Ready,
    /// These worker nodes still have to be updated. They were not reached, or have failed.
    WorkersLeft(Vec<String>),
}

/// The report of a step.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct RotationReport {
    /// `None` if no rotation is in progress.
    next: Option<Next>,
    /// The key with which the other control-plane nodes receive the new keys.
    certificate_key: Option<String>,
}

/// Runs a CA rotation on hosts that are all known to be nodes of one cluster.
pub struct Rotation<'a> {
    fleet: &'a Fleet<'a>,
    /// The control-plane node that leads. If a rotation is in progress, it is one that has the keys.
    leader: &'a Connection,
    /// Whether a rotation is in progress whose keys have not reached all control-plane nodes.
    lacks_keys: bool,
    /// What the rotation in progress replaces, unless it is aborted.
    replacement: Option<Replacement>,
}

impl<'a> Rotation<'a> {
    /// Checks that no host is a node of another cluster, and chooses the node that leads.
    pub fn of(fleet: &'a Fleet<'a>, hosts: &BTreeMap<String, Dated>) -> Result<Self, FleetError> {
        only_own_nodes(fleet.file, hosts, "nothing is changed")?;
        let first = member(fleet.file, hosts).and_then(|host| fleet.connections.get(&host.name));
        let no_cluster = || FleetError::unfit("the file", "none of its hosts is a control-plane node", None);
        let mut rotation =
            Self { fleet, leader: first.ok_or_else(no_cluster)?, lacks_keys: false, replacement: None };
        let Some((Progress { control_planes, is_aborted, replacement, .. }, _)) = rotation.status()? else {
            return Ok(rotation);
        };
        rotation.replacement = Some(replacement).filter(|it| !is_aborted && !it.roots.is_empty());
        let mut with_keys = control_planes.iter().filter(|node| node.phase.is_some());
        if let Some(leader) = with_keys.find_map(|node| fleet.connections.get(&node.name)) {
            rotation.leader = leader;
            rotation.lacks_keys = control_planes.iter().any(|node| node.phase.is_none());
        }
        Ok(rotation)
    }

    /// The progress of the rotation, and who still needs the replaced keys; `None` if no rotation is under way.
    pub fn status(&self) -> Result<Option<(Progress, Dependents)>, FleetError> {
        self.leader.query(&ObserveRotation)
    }

    /// Runs commands until the order is carried out. `on_event` gets their events, by host.
    pub fn carry_out(
        &self,
        order: RotationOrder<'_>,
        on_event: &(dyn Fn(&str, &Value) + Sync),
    ) -> Result<RotationEnd, FleetError> {
        let run = |host: &Connection, words: &[&str], input: &str| {
            let on_event = |event: &Value| on_event(&host.name, event);
            host.operate_for_report::<RotationReport>(&[&COMMAND, words].concat(), input.as_bytes(), on_event)
        };
        let mut report = match order {
            RotationOrder::Start(roots) => run(self.leader, &words("start", roots), "")?,
            RotationOrder::Abort => run(self.leader, &words("abort", &[]), "")?,
            // Only `start` hands out the keys again.
            RotationOrder::Continue if self.lacks_keys => run(self.leader, &words("start", &[]), "")?,
            RotationOrder::Continue | RotationOrder::Finish(_) => run(self.leader, &["continue"], "")?,
        };
        let key = report.certificate_key.take();
        let mut failed_workers = BTreeSet::new();
        for _ in 0..MOST_ROUNDS {
            let Some(Next { step, nodes }) = report.next else {
                let is_aborted = matches!(order, RotationOrder::Abort);
                return Ok(RotationEnd::Ended(self.replacement.clone().filter(|_| !is_aborted)));
            };
            interrupt::check()?;
            let named = |role| -> Vec<&Connection> {
                let is_named =
                    |host: &&Connection| nodes.contains(&host.name) && !failed_workers.contains(&host.name);
                self.hosts(role).into_iter().filter(is_named).collect()
            };
            let (workers, control_planes) = (named(Role::Worker), named(Role::ControlPlane));
            let (hosts, words, input) = match (step, order, &key) {
                (Step::Workers, ..) if !workers.is_empty() => {
                    let errors =
                        in_parallel(&workers, WORKERS_AT_ONCE, |host| run(host, &["continue"], "").err());
                    for (host, error) in
                        workers.iter().zip(errors).filter_map(|(host, error)| Some((host, error?)))
                    {
                        on_event(
                            &host.name,
                            &json!({ "event": "warning", "message": Diagnostic::of(&error).one_line() }),
                        );
                        failed_workers.insert(host.name.clone());
                    }
                    (Vec::new(), Vec::new(), "")
                }
                (
                    Step::Workers,
                    RotationOrder::Start(_) | RotationOrder::Continue | RotationOrder::Abort,
                    _,
                ) => {
                    return Ok(RotationEnd::WorkersLeft(nodes));
                }
                _ if step != Step::Workers && control_planes.len() < nodes.len() => {
                    return Err(self.not_in_the_file(&nodes));
                }
                // `finish` decides whether it can proceed without the remaining workers.
                (Step::Workers | Step::Finish, RotationOrder::Finish(flags), _) => {
                    (self.hosts(Role::ControlPlane), words("finish", flags), "")
                }
                (Step::Finish, ..) => return Ok(RotationEnd::Ready),
                (_, _, Some(key)) => (control_planes, vec!["continue", "--certificate-key=-"], key.as_str()),
                (_, _, None) => (control_planes, vec!["continue"], ""),
            };
            // Start all at once: control-plane nodes take turns by themselves, and have to run their trials at the same
            // time.
            let failures = in_parallel(&hosts, hosts.len(), |host| run(host, &words, input).err());
            if let Some(error) = FleetError::join(failures.into_iter().flatten().collect()) {
                return Err(error);
            }
            report = run(self.leader, &["continue"], "")?;
        }
        let help = "see what it waits for: kubewright certs rotate-ca status";
        Err(FleetError::unfit(&self.leader.name, "the rotation makes no progress", Some(help.into())))
    }

    fn hosts(&self, role: Role) -> Vec<&'a Connection> {
        let hosts = self.fleet.file.present(role);
        hosts.filter_map(|host| self.fleet.connections.get(&host.name)).collect()
    }

    fn not_in_the_file(&self, nodes: &[String]) -> FleetError {
        let known = self.hosts(Role::ControlPlane);
        let missing = nodes.iter().find(|name| known.iter().all(|host| host.name != **name));
        let reason = format!(
            "the cluster has the control-plane node {:?}, which the file does not name as one",
            missing.map_or("", String::as_str)
        );
        let help = "add it to the file, or, if it is gone, run here: kubewright node remove NAME";
        FleetError::unfit(&self.leader.name, &reason, Some(help.into()))
    }
}

/// Returns the arguments of a subcommand, with `--yes` so that it does not prompt.
fn words<'a>(verb: &'a str, rest: &'a [String]) -> Vec<&'a str> {
    [verb, "--yes"].into_iter().chain(rest.iter().map(String::as_str)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unknown_step_is_not_the_end_of_the_rotation() {
        let step =
            |report: Value| RotationReport::deserialize(report).map(|it| it.next.map(|next| next.step)).ok();
        assert_eq!(step(json!({ "state": "finished" })), Some(None));
        assert_eq!(step(json!({ "next": { "step": "finish", "nodes": [] } })), Some(Some(Step::Finish)));
        assert_eq!(step(json!({ "next": { "step": "of-a-later-version", "nodes": [] } })), None);
    }
}
