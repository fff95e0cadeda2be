//! Connects to all hosts of a cluster file, and gathers their facts.

mod logins;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;
use std::thread::{self};
use std::time::{Duration, Instant};

use host::parallel::in_parallel;
use jiff::Timestamp;
use lifecycle::agent::facts::HostFacts;
use lifecycle::agent::requests::{ObserveFacts, ReadKubeconfig};
use lifecycle::backup::requests::ObserveClusterUid;

pub(crate) use self::logins::Logins;
use self::logins::{FailedLogin, STALL_TIMEOUT};
use crate::FleetError;
use crate::connection::programs::Programs;
use crate::connection::{Connection, interrupt, is_unresponsive};
use crate::file::{ClusterFile, HostSpec, Role, Ssh, State, own_notation};
use serde::{Deserialize, Serialize};

/// The number of hosts that are queried at once.
pub(crate) const PARALLEL_QUERIES: usize = 32;
/// The number of concurrent logins that a default SSH server never refuses. See `MaxStartups` in sshd_config(5).
const SAFE_PARALLEL_LOGINS: usize = 8;
/// How long to wait for a command that an earlier run left running on a host.
const LEFTOVER_COMMAND_TIMEOUT: Duration = Duration::from_secs(900);
const COMMAND_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// A cluster file with open connections to its hosts.
pub struct Fleet<'a> {
    /// The file whose hosts these are.
    pub file: &'a ClusterFile,
    pub(crate) connections: Arc<BTreeMap<String, Connection>>,
}

/// The facts of a host, and the time on this machine, in Unix seconds, at which they arrived.
pub type Dated = (HostFacts, i64);

/// The result of connecting to all hosts.
pub struct Arrival<'a> {
    /// The connections to the hosts that were reached.
    pub fleet: Fleet<'a>,
    /// The facts of the hosts that were reached, by name.
    pub hosts: BTreeMap<String, Dated>,
    /// The hosts that were not reached, each with its error.
    pub errors: Vec<(&'a HostSpec, FleetError)>,
    /// Those of them at whose address no SSH server responds. The others have another host key, refuse the login, or are unfit.
    pub unresponsive: BTreeSet<String>,
    /// The workers that [`Self::leave_out_off_workers`] has found to be off, now or in an earlier stage.
    pub off: Vec<OffWorker>,
}

impl<'a> Arrival<'a> {
    /// Uses the connections for another file with the same hosts.
    pub(crate) fn for_stage(self, file: &'a ClusterFile) -> Self {
        Self { fleet: Fleet { file, ..self.fleet }, ..self }
    }
}

impl<'a> Fleet<'a> {
    /// Connects to every host that is not `skipped`, and gathers its facts.
    pub fn connect(
        file: &'a ClusterFile,
        skipped: &BTreeSet<String>,
        sockets: &Path,
        programs: &Programs,
    ) -> Arrival<'a> {
        let open = |host: &HostSpec, on_response: &dyn Fn()| {
            Connection::open(host, sockets, programs, on_response).map(|(found, facts)| (found, dated(facts)))
        };
        let is_unresponsive = &|host: &HostSpec| is_unresponsive(host, sockets);
        Self::connect_with(
            file,
            skipped,
            &Logins { open: &open, is_unresponsive, stall_timeout: STALL_TIMEOUT },
        )
    }

    /// Like [`Self::connect`], with any way to log in.
    pub(crate) fn connect_with(
        file: &'a ClusterFile,
        skipped: &BTreeSet<String>,
        logins: &Logins<'_, (Connection, Dated)>,
    ) -> Arrival<'a> {
        let is_wanted = |host: &&HostSpec| !skipped.contains(&host.name) && !has_lost_its_address(file, host);
        let (first, others) = by_login(file.hosts.iter().filter(is_wanted));
        let mut results = logins.run(&first, PARALLEL_QUERIES);
        results.extend(logins.run(&others, PARALLEL_QUERIES));
        // If `~/.ssh/config` routes all hosts through one server, it may have refused some of the concurrent logins.
        if file.hosts.len() > SAFE_PARALLEL_LOGINS {
            let refused =
                results.extract_if(.., |(_, result)| result.as_ref().is_err_and(|it| !it.is_unresponsive));
            let again = Vec::from_iter(refused.map(|(host, _)| host));
            let patient =
                Logins { open: logins.open, is_unresponsive: &|_| false, stall_timeout: Duration::MAX };
            results.extend(patient.run(&again, SAFE_PARALLEL_LOGINS));
        }
        let (mut connections, mut hosts) = (BTreeMap::new(), BTreeMap::new());
        let (mut errors, mut unresponsive) = (Vec::new(), BTreeSet::new());
        for (host, result) in results {
            match result {
                Ok((connection, facts)) => {
                    hosts.insert(host.name.clone(), facts);
                    connections.insert(host.name.clone(), connection);
                }
                Err(FailedLogin { error, is_unresponsive }) => {
                    unresponsive.extend(is_unresponsive.then(|| host.name.clone()));
                    errors.push((host, error));
                }
            }
        }
        let fleet = Self { file, connections: Arc::new(connections) };
        Arrival { fleet, hosts, errors, unresponsive, off: Vec::new() }
    }

    /// Gathers the facts of all hosts again, without querying the cluster.
    pub fn facts(&self, on_wait: impl Fn(&str, &str) + Sync) -> Result<BTreeMap<String, Dated>, FleetError> {
        let ask = |connection: &&Connection| {
            connection.query(&ObserveFacts).map(|facts| (connection.name.clone(), dated(facts)))
        };
        let connections: Vec<&Connection> = self.connections.values().collect();
        self.wait_for_leftovers(
            all(in_parallel(&connections, PARALLEL_QUERIES, ask))?.into_iter().collect(),
            on_wait,
        )
    }

    /// Returns the hash of a host's CA, if the host is a node. The value is written into the cluster file, so anything
    /// but a valid hash is discarded.
    pub fn authority(&self, host: &str) -> Option<String> {
        let facts = self.connections.get(host)?.query(&ObserveFacts).ok()?;
        own_notation(&facts.authority?)
    }

    /// Returns the UID of a control-plane node's cluster. It is written into the cluster file, so anything else is discarded.
    pub fn cluster_uid(&self, host: &str) -> Option<String> {
        let uid = self.connections.get(host)?.query(&ObserveClusterUid).ok()?;
        uid.filter(|uid| uid.len() == 36 && uid.chars().all(|c| c.is_ascii_hexdigit() || c == '-'))
    }

    /// Waits for commands that an interrupted run left running, and returns the updated facts.
    pub(crate) fn wait_for_leftovers(
        &self,
        hosts: BTreeMap<String, Dated>,
        on_wait: impl Fn(&str, &str) + Sync,
    ) -> Result<BTreeMap<String, Dated>, FleetError> {
        let (busy, idle): (Vec<(String, Dated)>, Vec<_>) =
            hosts.into_iter().partition(|(_, (facts, _))| facts.under_way.is_some());
        let waited = in_parallel(&busy, busy.len(), |(name, facts)| {
            let (mut facts, begin) = (facts.clone(), Instant::now());
            while let (Some(command), Some(connection)) = (&facts.0.under_way, self.connections.get(name)) {
                if begin.elapsed() > LEFTOVER_COMMAND_TIMEOUT {
                    let reason = format!("{command} is still running there");
                    return Err(FleetError::unfit(name, &reason, None));
                }
                if begin.elapsed() < COMMAND_POLL_INTERVAL {
                    on_wait(name, command);
                }
                interrupt::check()?;
                thread::sleep(COMMAND_POLL_INTERVAL);
                facts = dated(connection.query(&ObserveFacts)?);
            }
            Ok((name.clone(), facts))
        });
        Ok(all(waited)?.into_iter().chain(idle).collect())
    }

    /// Returns the administrator's kubeconfig from a control-plane node, in a form that works on other machines.
    pub fn kubeconfig(&self, member: &str) -> Result<String, FleetError> {
        self.connections.get(member).map_or(Ok(String::new()), |member| member.query(&ReadKubeconfig))
    }

    /// Runs any command as root on all hosts, and passes each line of output to `line` with the host's name. Returns
    /// the errors by host.
    pub fn execute(&self, words: &[String], line: impl Fn(&str, &str) + Sync) -> Vec<(String, FleetError)> {
        let connections: Vec<&Connection> = self.connections.values().collect();
        let run = |connection: &&Connection| {
            let result = connection.execute(words, |text| line(&connection.name, text));
            result.err().map(|error| (connection.name.clone(), error))
        };
        in_parallel(&connections, PARALLEL_QUERIES, run).into_iter().flatten().collect()
    }

    /// Like [`Self::execute`], on one host at a time, control-plane nodes first. Returns the first failure, which ends the run.
    pub fn execute_serially(
        &self,
        words: &[String],
        line: impl Fn(&str, &str) + Sync,
    ) -> Option<(String, FleetError)> {
        let mut hosts = Vec::from_iter(&self.file.hosts);
        hosts.sort_by_key(|host| host.role != Role::ControlPlane);
        hosts.into_iter().filter_map(|host| self.connections.get(&host.name)).find_map(|connection| {
            let error = connection.execute(words, |text| line(&connection.name, text)).err()?;
            Some((connection.name.clone(), error))
        })
    }

    /// The `status -o json` of each of these hosts that is connected.
    pub fn statuses<'n>(
        &self,
        names: impl Iterator<Item = &'n String>,
    ) -> BTreeMap<String, Result<serde_json::Value, FleetError>> {
        let connections: Vec<&Connection> = names.filter_map(|name| self.connections.get(name)).collect();
        in_parallel(&connections, PARALLEL_QUERIES, |it| (it.name.clone(), it.status())).into_iter().collect()
    }
}

/// Whether this is an absent worker whose address leads to its replacement, a present host of the file.
fn has_lost_its_address(file: &ClusterFile, host: &HostSpec) -> bool {
    fn way(host: &HostSpec) -> (&String, Option<u16>, &Option<String>, &BTreeMap<String, String>) {
        let Ssh { address, port, jump, options, .. } = &host.ssh;
        (address.as_ref().unwrap_or(&host.name), *port, jump, options)
    }
    let has_address = |other: &HostSpec| other.state == State::Present && way(other) == way(host);
    host.state == State::Absent && host.role == Role::Worker && file.hosts.iter().any(has_address)
}

/// Splits the hosts into those that open a shared connection to a jump host, one for each combination of jump host, key
/// and options, and all others.
fn by_login<'a>(hosts: impl IntoIterator<Item = &'a HostSpec>) -> (Vec<&'a HostSpec>, Vec<&'a HostSpec>) {
    let mut known = BTreeSet::new();
    let is_first = |host: &&'a HostSpec| {
        let Ssh { jump, key, options, .. } = &host.ssh;
        jump.is_some() && known.insert((jump, key, options))
    };
    hosts.into_iter().partition(is_first)
}

/// Returns all values or, if anything failed, the combined errors.
pub(crate) fn all<T>(results: Vec<Result<T, FleetError>>) -> Result<Vec<T>, FleetError> {
    let (mut found, mut errors) = (Vec::new(), Vec::new());
    for result in results {
        match result {
            Ok(one) => found.push(one),
            Err(e) => errors.push(e),
        }
    }
    FleetError::join(errors).map_or(Ok(found), Err)
}

pub(super) fn dated(facts: HostFacts) -> Dated {
    (facts, Timestamp::now().as_second())
}

/// A worker that is off.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct OffWorker {
    /// The name of the host in the cluster file.
    pub host: String,
    /// Why the connection has failed.
    pub reason: String,
    /// The version that the kubelet has reported last.
    pub kubelet_version: String,
}

#[cfg(test)]
mod tests;
