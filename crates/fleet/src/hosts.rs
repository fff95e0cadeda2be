//! Connects to all hosts of a cluster file, gathers their facts, and locks them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use host::Code;
use host::parallel::in_parallel;
use jiff::Timestamp;
use kubeadm::network::Source;
use kubeadm::situation::Condition;
use lifecycle::agent::facts::HostFacts;
use lifecycle::agent::reach::{Port, Reach, Target};
use lifecycle::agent::requests::{
    ListenOnPorts, LockCluster, LockHost, ObserveFacts, ProbeTargets, ReadKubeconfig,
};
use lifecycle::backup::requests::ObserveClusterUid;
use lifecycle::drift::requests::{ListDrift, RecordBaseline, RecordRunStart, ResolveDrift};
use lifecycle::drift::{DriftDecision, Edit};
use lifecycle::settings::KnownNode;
use lifecycle::settings::requests::ListNodes;

use crate::FleetError;
use crate::agent::{HEARTBEAT_INTERVAL, Served};
use crate::connection::{Connection, Upload, is_unresponsive, require_free};
use crate::file::{ClusterFile, HostSpec, Role, Ssh, State, own_notation};
use crate::off_workers::OffWorker;
use crate::plan::{Edited, FleetState, Plan, member};
use crate::programs::Programs;
use crate::reach::{self, Way};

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

/// Keeps the locks alive until it is dropped. If this process dies, the hosts notice the missing heartbeat.
#[derive(Debug)]
pub struct Hold {
    stop: Sender<()>,
    heartbeats: Option<JoinHandle<()>>,
}

impl Drop for Hold {
    /// Waits for the thread, because it shares the connections, and their sessions have to end with the [`Fleet`].
    fn drop(&mut self) {
        let _ = self.stop.send(());
        let _ = self.heartbeats.take().map(JoinHandle::join);
    }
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

    /// Gathers the state of the cluster. Fails if a host was not reached, unless it is marked `absent` or is a worker that is off.
    /// `on_wait` is called with the host and the command when a leftover command has to be waited for.
    pub fn complete(
        mut self,
        on_wait: impl Fn(&str, &str) + Sync,
    ) -> Result<(Fleet<'a>, FleetState), FleetError> {
        // A machine that is gone can leave the cluster. One whose disk is full may still run its Pods.
        self.errors.retain(|(host, error)| {
            host.state == State::Present || matches!(error, FleetError::NoRoom { .. })
        });
        if self.errors.iter().any(|(host, _)| self.unresponsive.contains(&host.name)) {
            let nodes = self.fleet.nodes(&self.hosts).ok();
            self.leave_out_off_workers(nodes.as_deref());
        }
        if let Some(error) = FleetError::join(self.errors.into_iter().map(|(_, error)| error).collect()) {
            return Err(error);
        }
        let absent = self.fleet.file.hosts.iter().filter(|host| host.state == State::Absent);
        let silent =
            absent.map(|host| host.name.clone()).filter(|name| !self.hosts.contains_key(name)).collect();
        let hosts = self.fleet.wait_for_leftovers(self.hosts, on_wait)?;
        if let Some((host, _)) = hosts.iter().find(|(_, (facts, _))| facts.restore.is_halted) {
            let reason = format!("an unfinished `cluster restore` has halted the etcd member of {host}");
            return Err(FleetError::Refused {
                code: Code("host.unfinished-operation"),
                reason,
                help: Condition::Halted.advice(),
            });
        }
        let seen = FleetState { off: self.off, ..self.fleet.survey(hosts, silent)? };
        Ok((self.fleet, seen))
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
        let open = |host: &HostSpec| Connection::open(host, sockets, programs);
        Self::connect_with(file, skipped, &open, &|host| is_unresponsive(host, sockets))
    }

    /// Like [`Self::connect`], with the functions that open one connection, and that probe a host if that has failed.
    pub(crate) fn connect_with(
        file: &'a ClusterFile,
        skipped: &BTreeSet<String>,
        open: &(impl Fn(&HostSpec) -> Result<(Connection, HostFacts), FleetError> + Sync),
        is_unresponsive: &(dyn Fn(&HostSpec) -> bool + Sync),
    ) -> Arrival<'a> {
        let open = |host: &&'a HostSpec| open(host).map(|(found, facts)| (found, dated(facts)));
        let is_wanted = |host: &&HostSpec| !skipped.contains(&host.name) && !has_lost_its_address(file, host);
        let (first, others) = by_login(file.hosts.iter().filter(is_wanted));
        let (mut connections, mut hosts) = (BTreeMap::new(), BTreeMap::new());
        let mut reach = |wanted: &[&'a HostSpec], limit: usize| {
            let opened = wanted.iter().copied().zip(in_parallel(wanted, limit, open));
            let failed = opened.filter_map(|(host, opened)| match opened {
                Ok((connection, facts)) => {
                    hosts.insert(host.name.clone(), facts);
                    connections.insert(host.name.clone(), connection);
                    None
                }
                Err(e) => Some((host, e)),
            });
            failed.collect::<Vec<_>>()
        };
        let mut errors = reach(&first, PARALLEL_QUERIES);
        errors.extend(reach(&others, PARALLEL_QUERIES));
        let failed: Vec<&HostSpec> = errors.iter().map(|(host, _)| *host).collect();
        let probe = |host: &&HostSpec| is_unresponsive(host).then(|| host.name.clone());
        let unresponsive: BTreeSet<String> =
            in_parallel(&failed, SAFE_PARALLEL_LOGINS, probe).into_iter().flatten().collect();
        // If `~/.ssh/config` routes all hosts through one server, it may have refused some of the concurrent logins.
        if file.hosts.len() > SAFE_PARALLEL_LOGINS {
            let again = Vec::from_iter(failed.into_iter().filter(|host| !unresponsive.contains(&host.name)));
            errors.retain(|(host, _)| unresponsive.contains(&host.name));
            errors.extend(reach(&again, SAFE_PARALLEL_LOGINS));
        }
        let fleet = Self { file, connections: Arc::new(connections) };
        Arrival { fleet, hosts, errors, unresponsive, off: Vec::new() }
    }

    /// Gathers the state of all hosts and of the cluster again.
    pub fn look(
        &self,
        earlier: &FleetState,
        on_wait: impl Fn(&str, &str) + Sync,
    ) -> Result<FleetState, FleetError> {
        let seen = self.survey(self.facts(on_wait)?, earlier.silent.clone())?;
        Ok(FleetState { off: earlier.off.clone(), ..seen })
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
    fn wait_for_leftovers(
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
                thread::sleep(COMMAND_POLL_INTERVAL);
                facts = dated(connection.query(&ObserveFacts)?);
            }
            Ok((name.clone(), facts))
        });
        Ok(all(waited)?.into_iter().chain(idle).collect())
    }

    /// The nodes of the cluster, if there is one.
    pub fn nodes(&self, hosts: &BTreeMap<String, Dated>) -> Result<Vec<KnownNode>, FleetError> {
        let member = member(self.file, hosts).and_then(|host| self.connections.get(&host.name));
        member.map_or(Ok(Vec::new()), |member| member.query(&ListNodes))
    }

    /// Returns the administrator's kubeconfig from a control-plane node, in a form that works on other machines.
    pub fn kubeconfig(&self, member: &str) -> Result<String, FleetError> {
        self.connections.get(member).map_or(Ok(String::new()), |member| member.query(&ReadKubeconfig))
    }

    /// Returns what others have changed on each node since its baseline was recorded. A change to a cluster object is
    /// reported for one node only.
    pub fn edits(&self, hosts: &BTreeMap<String, Dated>) -> Result<Vec<Edited>, FleetError> {
        let is_node = |(facts, _): &Dated| facts.node.is_some() && facts.unfinished.is_none();
        let nodes = self.connections.values().filter(|it| hosts.get(&it.name).is_some_and(is_node));
        let nodes: Vec<&Connection> = nodes.collect();
        let ask = |connection: &&Connection| {
            let edits = connection.query(&ListDrift)?;
            Ok(Edited { host: connection.name.clone(), edits })
        };
        let mut found = all(in_parallel(&nodes, PARALLEL_QUERIES, ask))?;
        let mut reported = BTreeSet::new();
        for edited in &mut found {
            edited.edits.retain(|edit| edit.is_of_host() || reported.insert(edit.clone()));
        }
        found.retain(|edited| !edited.edits.is_empty());
        Ok(found)
    }

    /// Records on every node that a run is starting to change it.
    pub(crate) fn begin_all(&self, edits: &[Edited]) -> Result<(), FleetError> {
        self.note_all(edits, |earlier| RecordRunStart { earlier })
    }

    /// Records the current state of every node as its baseline, except for `edits`, the changes by others before the
    /// run.
    pub fn record_baselines(&self, edits: &[Edited]) -> Result<(), FleetError> {
        self.note_all(edits, |earlier| RecordBaseline { earlier })
    }

    fn note_all<R: Served<Answer = ()>>(
        &self,
        edits: &[Edited],
        request: impl Fn(BTreeSet<Edit>) -> R + Sync,
    ) -> Result<(), FleetError> {
        let nodes: Vec<&Connection> = self.connections.values().collect();
        let note = |connection: &&Connection| {
            let is_meant = |edited: &&Edited| edited.host == connection.name;
            let of_host = edits.iter().filter(is_meant).flat_map(|edited| &edited.edits);
            let of_cluster = edits.iter().flat_map(|edited| &edited.edits).filter(|edit| !edit.is_of_host());
            let earlier = of_host.chain(of_cluster).cloned().collect();
            let facts = connection.query(&ObserveFacts)?;
            match facts.node {
                Some(_) => connection.query(&request(earlier)),
                None => Ok(()),
            }
        };
        all(in_parallel(&nodes, PARALLEL_QUERIES, note)).map(drop)
    }

    /// Applies on each node the decision that `verdict` returns for its drift.
    pub fn judge(
        &self,
        seen: &FleetState,
        verdict: impl Fn(&str) -> DriftDecision,
    ) -> Result<(), FleetError> {
        let is_node = |name: &str| seen.hosts.get(name).is_some_and(|(facts, _)| facts.node.is_some());
        let mut nodes = self.connections.values().filter(|connection| is_node(&connection.name));
        let member = member(self.file, &seen.hosts).and_then(|host| self.connections.get(&host.name));
        // Kubelets and container runtimes restart, one host at a time. Another run may take over meanwhile, so check
        // the locks before each host.
        nodes.try_for_each(|connection| {
            connection.confirm_with(member)?;
            connection.query(&ResolveDrift(verdict(&connection.name)))
        })
    }

    /// Checks that joining hosts and existing nodes can reach each other on the required ports. Changes nothing.
    pub fn try_ways(&self, seen: &FleetState, plan: &Plan) -> Result<(), FleetError> {
        let is_ignored = |name: &String| name == reach::CHECK || name == "all";
        let read = |path: &Path| Some(host::text::lossy(&Upload::new(path).ok()?.whole().ok()?));
        let network = self.file.network_name().and_then(|name| Source::parse(name).usual_network(read));
        let ways = reach::ways(self.file, seen, plan, network);
        if ways.is_empty() || self.file.ignore_preflight_errors.iter().any(is_ignored) {
            return Ok(());
        }
        let hosts = self.file.hosts_by_name();
        let address = |name: &str| hosts.get(name)?.address(Some(&seen.hosts.get(name)?.0));
        let on = |name: &str| Some((self.connections.get(name)?, address(name)?));
        let listeners: Vec<(String, Vec<Port>)> = reach::listeners(&ways, plan).into_iter().collect();
        let listen = |(name, ports): &(String, Vec<Port>)| {
            let Some((connection, address)) = on(name) else { return Ok((name.clone(), Vec::new())) };
            let request = ListenOnPorts { address, ports: ports.clone() };
            connection.query(&request).map(|opened| (name.clone(), opened))
        };
        let opened: BTreeMap<String, Vec<Port>> =
            all(in_parallel(&listeners, PARALLEL_QUERIES, listen))?.into_iter().collect();
        let target = |way: Way| {
            let target = reach::target(seen, &way, address(&way.to)?, &opened)?;
            Some((way, target))
        };
        let first = self.try_all(ways.into_iter().filter_map(target).collect())?;
        // Retry the failures once, because a busy machine can answer late.
        let (open, closed): (Vec<_>, _) = first.into_iter().partition(|(_, _, found)| *found == Reach::Open);
        let again = self.try_all(closed.into_iter().map(|(way, target, _)| (way, target)).collect())?;
        let tried = open.into_iter().chain(again).map(|(way, _, found)| (way, found)).collect();
        let close = |(name, _): &(String, Vec<Port>)| {
            let Some((connection, address)) = on(name) else { return Ok(()) };
            connection.query(&ListenOnPorts { address, ports: Vec::new() }).map(drop)
        };
        all(in_parallel(&listeners, PARALLEL_QUERIES, close))?;
        match reach::faults(tried) {
            faults if faults.is_empty() => Ok(()),
            faults => Err(FleetError::Unfit { faults }),
        }
    }

    /// Tests each connection from its source host, and returns the results.
    fn try_all(&self, ways: Vec<(Way, Target)>) -> Result<Vec<(Way, Target, Reach)>, FleetError> {
        let mut by_host: BTreeMap<String, Vec<(Way, Target)>> = BTreeMap::new();
        for (way, target) in ways {
            by_host.entry(way.from.clone()).or_default().push((way, target));
        }
        let by_host: Vec<(String, Vec<(Way, Target)>)> = by_host.into_iter().collect();
        let tried = in_parallel(&by_host, PARALLEL_QUERIES, |(name, ways)| {
            let Some(connection) = self.connections.get(name) else { return Ok(Vec::new()) };
            let targets = ways.iter().map(|(_, target)| *target).collect();
            let found = connection.query(&ProbeTargets { targets })?;
            Ok(ways.iter().zip(found).map(|((way, target), found)| (way.clone(), *target, found)).collect())
        });
        Ok(all::<Vec<_>>(tried)?.into_iter().flatten().collect())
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

    /// The `status -o json` of each host.
    pub fn statuses(&self) -> BTreeMap<String, Result<serde_json::Value, FleetError>> {
        let connections: Vec<&Connection> = self.connections.values().collect();
        in_parallel(&connections, PARALLEL_QUERIES, |it| (it.name.clone(), it.status())).into_iter().collect()
    }

    /// Locks all hosts and the cluster. `holder` is the description of this run that other runs see.
    pub fn hold(&self, seen: &FleetState, holder: &str) -> Result<Hold, FleetError> {
        // Heartbeats begin first: a locked host must not give up while the others are still being locked.
        let (stop, end) = mpsc::channel();
        let connections = self.connections.clone();
        let heartbeats = thread::spawn(move || {
            while end.recv_timeout(HEARTBEAT_INTERVAL) == Err(RecvTimeoutError::Timeout) {
                connections.values().for_each(Connection::beat);
            }
        });
        let hold = Hold { stop, heartbeats: Some(heartbeats) };
        let take = |connection: &&Connection| {
            require_free(connection.query(&LockHost { holder: holder.into() })?, &connection.name)
        };
        // Every run locks the same machine first, whatever its name in the file, so one of two competing runs gets all
        // hosts.
        let identity = |connection: &&Connection| {
            seen.hosts.get(&connection.name).and_then(|(facts, _)| facts.identity.iter().max().cloned())
        };
        let mut connections: Vec<&Connection> = self.connections.values().collect();
        connections.sort_by_key(identity);
        if let Some((first, others)) = connections.split_first() {
            take(first)?;
            all(in_parallel(others, PARALLEL_QUERIES, take))?;
        }
        // If no nodes were listed, the cluster lock is not needed.
        if let Some(member) = member(self.file, &seen.hosts).filter(|_| !seen.nodes.is_empty()) {
            self.reserve(&member.name, holder)?;
        }
        Ok(hold)
    }

    /// Takes the cluster lock through a control-plane node. That also excludes runs whose file lists other hosts.
    pub fn reserve(&self, member: &str, holder: &str) -> Result<(), FleetError> {
        let Some(connection) = self.connections.get(member) else { return Ok(()) };
        require_free(connection.query(&LockCluster { holder: holder.into() })?, "the cluster")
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

fn dated(facts: HostFacts) -> Dated {
    (facts, Timestamp::now().as_second())
}

#[cfg(test)]
mod tests;
