//! The hosts of a file, all reached: what they are like, and the right to work on them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::thread;
use std::time::{Duration, Instant};

use jiff::Timestamp;
use kubeadm::network::Source;
use lifecycle::node::KnownNode;
use lifecycle::node::drift::{DriftDecision, Edit};
use lifecycle::node::facts::HostFacts;
use lifecycle::node::reach::{Port, Reach, Target};

use crate::FleetError;
use crate::agent::{Question, SILENCE};
use crate::connection::{Connection, Upload};
use crate::file::{ClusterFile, HostSpec, Ssh, State, own_notation};
use crate::parallel::in_parallel;
use crate::plan::{Edited, FleetState, Plan, member};
use crate::programs::Programs;
use crate::reach::{self, Way};

/// So many hosts are asked at once.
pub(crate) const CROWD: usize = 32;
/// A server with usual settings never refuses so many logins at once: `MaxStartups` of sshd_config(5).
const LOGINS: usize = 8;
/// How long a command may take that another run has left on a host.
const REST: Duration = Duration::from_secs(900);
const COMMAND_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The hosts of a cluster, all reached.
pub struct Fleet<'a> {
    pub(crate) file: &'a ClusterFile,
    pub(crate) connections: Arc<BTreeMap<String, Connection>>,
}

/// The right to work on the hosts, until it is dropped. If this process ends in another way, the hosts notice it.
#[derive(Debug)]
pub struct Hold {
    _sign: Sender<()>,
}

/// What a host is like, and the time here when it said so.
pub type Dated = (HostFacts, i64);

/// What came of connecting to all hosts.
pub struct Arrival<'a> {
    /// Those that were reached.
    pub fleet: Fleet<'a>,
    /// What they are like.
    pub hosts: BTreeMap<String, Dated>,
    /// Why the others were not, by host.
    pub errors: Vec<(&'a HostSpec, FleetError)>,
}

impl<'a> Arrival<'a> {
    /// Looks at the cluster. All hosts that belong to it must have been reached. `told` hears for what this waits, by host.
    pub fn complete(self, told: impl Fn(&str, &str) + Sync) -> Result<(Fleet<'a>, FleetState), FleetError> {
        // A machine that is gone can leave the cluster.
        let (absent, present): (Vec<_>, Vec<_>) =
            self.errors.into_iter().partition(|(host, _)| host.state == State::Absent);
        if let Some(error) = FleetError::join(present.into_iter().map(|(_, error)| error).collect()) {
            return Err(error);
        }
        let silent = absent.into_iter().map(|(host, _)| host.name.clone()).collect();
        let hosts = self.fleet.settle(self.hosts, told)?;
        let seen = self.fleet.survey(hosts, silent)?;
        Ok((self.fleet, seen))
    }
}

impl<'a> Fleet<'a> {
    /// Connects to every host, and looks at it.
    pub fn connect(file: &'a ClusterFile, sockets: &Path, programs: &Programs) -> Arrival<'a> {
        let open = |host: &&'a HostSpec| {
            Connection::open(host, sockets, programs).map(|(found, facts)| (found, dated(facts)))
        };
        let (first, others) = by_login(&file.hosts);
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
        let mut errors = reach(&first, CROWD);
        errors.extend(reach(&others, CROWD));
        // If `~/.ssh/config` leads all through one server, it may have refused some of so many logins.
        if file.hosts.len() > LOGINS {
            let again: Vec<&HostSpec> = errors.iter().map(|(host, _)| *host).collect();
            errors = reach(&again, LOGINS);
        }
        Arrival { fleet: Self { file, connections: Arc::new(connections) }, hosts, errors }
    }

    /// Looks at all hosts and the cluster once more.
    pub fn look(
        &self,
        earlier: &FleetState,
        told: impl Fn(&str, &str) + Sync,
    ) -> Result<FleetState, FleetError> {
        self.survey(self.facts(told)?, earlier.silent.clone())
    }

    /// Looks at all hosts once more, and at nothing else.
    pub fn facts(&self, told: impl Fn(&str, &str) + Sync) -> Result<BTreeMap<String, Dated>, FleetError> {
        let ask = |connection: &&Connection| {
            connection.query(&Question::Facts).map(|facts| (connection.name.clone(), dated(facts)))
        };
        let connections: Vec<&Connection> = self.connections.values().collect();
        self.settle(all(in_parallel(&connections, CROWD, ask))?.into_iter().collect(), told)
    }

    /// The digest of the key of the CA of a host, if it is a node. It gets into the file, and so nothing else may that a host says.
    pub fn authority(&self, host: &str) -> Option<String> {
        let facts: HostFacts = self.connections.get(host)?.query(&Question::Facts).ok()?;
        own_notation(&facts.authority?)
    }

    /// Waits for commands that an interrupted run has left.
    fn settle(
        &self,
        hosts: BTreeMap<String, Dated>,
        told: impl Fn(&str, &str) + Sync,
    ) -> Result<BTreeMap<String, Dated>, FleetError> {
        let hosts: Vec<(String, Dated)> = hosts.into_iter().collect();
        let settled = in_parallel(&hosts, hosts.len(), |(name, facts)| {
            let (mut facts, begin) = (facts.clone(), Instant::now());
            while let (Some(command), Some(connection)) = (&facts.0.under_way, self.connections.get(name)) {
                if begin.elapsed() > REST {
                    let reason = format!("{command} is still running there");
                    return Err(FleetError::unfit(name, &reason, None));
                }
                if begin.elapsed() < COMMAND_POLL_INTERVAL {
                    told(name, command);
                }
                thread::sleep(COMMAND_POLL_INTERVAL);
                facts = dated(connection.query(&Question::Facts)?);
            }
            Ok((name.clone(), facts))
        });
        Ok(all(settled)?.into_iter().collect())
    }

    /// The nodes of the cluster, if there is one.
    pub fn nodes(&self, hosts: &BTreeMap<String, Dated>) -> Result<Vec<KnownNode>, FleetError> {
        let member = member(self.file, hosts).and_then(|host| self.connections.get(&host.name));
        member.map_or(Ok(Vec::new()), |member| member.query(&Question::Nodes))
    }

    /// The administrator's kubeconfig of a control-plane node, as it works on other machines.
    pub fn kubeconfig(&self, member: &str) -> Result<String, FleetError> {
        self.connections.get(member).map_or(Ok(String::new()), |member| member.query(&Question::Kubeconfig))
    }

    /// What others have changed on nodes since they were settled. Objects of the cluster are told once.
    pub fn edits(&self, hosts: &BTreeMap<String, Dated>) -> Result<Vec<Edited>, FleetError> {
        let is_node = |(facts, _): &Dated| facts.node.is_some() && facts.unfinished.is_none();
        let nodes = self.connections.values().filter(|it| hosts.get(&it.name).is_some_and(is_node));
        let nodes: Vec<&Connection> = nodes.collect();
        let ask = |connection: &&Connection| {
            let edits = connection.query(&Question::Edits)?;
            Ok(Edited { host: connection.name.clone(), edits })
        };
        let mut found = all(in_parallel(&nodes, CROWD, ask))?;
        let mut told = BTreeSet::new();
        for edited in &mut found {
            edited.edits.retain(|edit| edit.is_of_host() || told.insert(edit.clone()));
        }
        found.retain(|edited| !edited.edits.is_empty());
        Ok(found)
    }

    /// Lets nodes note that a run begins to change them.
    pub(crate) fn begin_all(&self, edits: &[Edited]) -> Result<(), FleetError> {
        self.note_all(edits, |earlier| Question::Begin { earlier })
    }

    /// Lets nodes remember what they are like, but for what others had changed before.
    pub fn settle_all(&self, edits: &[Edited]) -> Result<(), FleetError> {
        self.note_all(edits, |earlier| Question::Settle { earlier })
    }

    fn note_all(
        &self,
        edits: &[Edited],
        question: impl Fn(BTreeSet<Edit>) -> Question + Sync,
    ) -> Result<(), FleetError> {
        let nodes: Vec<&Connection> = self.connections.values().collect();
        let note = |connection: &&Connection| {
            let is_meant = |edited: &&Edited| edited.host == connection.name;
            let of_host = edits.iter().filter(is_meant).flat_map(|edited| &edited.edits);
            let of_cluster = edits.iter().flat_map(|edited| &edited.edits).filter(|edit| !edit.is_of_host());
            let earlier = of_host.chain(of_cluster).cloned().collect();
            let facts: HostFacts = connection.query(&Question::Facts)?;
            match facts.node {
                Some(_) => connection.query(&question(earlier)),
                None => Ok(()),
            }
        };
        all(in_parallel(&nodes, CROWD, note)).map(drop)
    }

    /// Decides what becomes of what others have changed, on each host.
    pub fn judge(
        &self,
        seen: &FleetState,
        verdict: impl Fn(&str) -> DriftDecision,
    ) -> Result<(), FleetError> {
        let is_node = |name: &str| seen.hosts.get(name).is_some_and(|(facts, _)| facts.node.is_some());
        let mut nodes = self.connections.values().filter(|connection| is_node(&connection.name));
        let member = member(self.file, &seen.hosts).and_then(|host| self.connections.get(&host.name));
        // Kubelets and runtimes restart, one host after the other. Meanwhile, somebody else may have taken over.
        nodes.try_for_each(|connection| {
            connection.confirm_with(member)?;
            connection.query(&Question::Judge(verdict(&connection.name)))
        })
    }

    /// Tries whether hosts that become nodes, and those that are, reach each other where they have to. Nothing is changed.
    pub fn try_ways(&self, seen: &FleetState, plan: &Plan) -> Result<(), FleetError> {
        let is_ignored = |name: &String| name == reach::CHECK || name == "all";
        let read = |path: &Path| String::from_utf8(Upload::new(path).ok()?.whole().ok()?).ok();
        let network = self.file.network_name().and_then(|name| Source::parse(name).usual_network(read));
        let ways = reach::ways(self.file, seen, plan, network);
        if ways.is_empty() || self.file.ignore_preflight_errors.iter().any(is_ignored) {
            return Ok(());
        }
        let address = |name: &str| {
            let host = self.file.hosts.iter().find(|host| host.name == name)?;
            host.internal_address.or(seen.hosts.get(name)?.0.address)
        };
        let on = |name: &str| Some((self.connections.get(name)?, address(name)?));
        let listeners: Vec<(String, Vec<Port>)> = reach::listeners(&ways, plan).into_iter().collect();
        let listen = |(name, ports): &(String, Vec<Port>)| {
            let Some((connection, address)) = on(name) else { return Ok((name.clone(), Vec::new())) };
            let question = Question::Listen { address, ports: ports.clone() };
            connection.query(&question).map(|opened: Vec<Port>| (name.clone(), opened))
        };
        let opened: BTreeMap<String, Vec<Port>> =
            all(in_parallel(&listeners, CROWD, listen))?.into_iter().collect();
        let target = |way: Way| {
            let target = reach::target(&way, address(&way.to)?, &opened)?;
            Some((way, target))
        };
        let first = self.try_all(ways.into_iter().filter_map(target).collect())?;
        // On a busy machine an answer can be late.
        let (open, closed): (Vec<_>, _) = first.into_iter().partition(|(_, _, found)| *found == Reach::Open);
        let again = self.try_all(closed.into_iter().map(|(way, target, _)| (way, target)).collect())?;
        let tried = open.into_iter().chain(again).map(|(way, _, found)| (way, found)).collect();
        let close = |(name, _): &(String, Vec<Port>)| {
            let Some((connection, address)) = on(name) else { return Ok(()) };
            connection.query::<Vec<Port>>(&Question::Listen { address, ports: Vec::new() }).map(drop)
        };
        all(in_parallel(&listeners, CROWD, close))?;
        match reach::faults(tried) {
            faults if faults.is_empty() => Ok(()),
            faults => Err(FleetError::Unfit { faults }),
        }
    }

    /// Lets each host try its ways, and returns what came of each.
    fn try_all(&self, ways: Vec<(Way, Target)>) -> Result<Vec<(Way, Target, Reach)>, FleetError> {
        let mut by_host: BTreeMap<String, Vec<(Way, Target)>> = BTreeMap::new();
        for (way, target) in ways {
            by_host.entry(way.from.clone()).or_default().push((way, target));
        }
        let by_host: Vec<(String, Vec<(Way, Target)>)> = by_host.into_iter().collect();
        let tried = in_parallel(&by_host, CROWD, |(name, ways)| {
            let Some(connection) = self.connections.get(name) else { return Ok(Vec::new()) };
            let targets = ways.iter().map(|(_, target)| *target).collect();
            let found: Vec<Reach> = connection.query(&Question::Reach { targets })?;
            Ok(ways.iter().zip(found).map(|((way, target), found)| (way.clone(), *target, found)).collect())
        });
        Ok(all::<Vec<_>>(tried)?.into_iter().flatten().collect())
    }

    /// Runs any command on hosts as root, and hands on its lines by host. Returns what went wrong on which.
    pub fn execute(&self, words: &[String], line: impl Fn(&str, &str) + Sync) -> Vec<(String, FleetError)> {
        let connections: Vec<&Connection> = self.connections.values().collect();
        let run = |connection: &&Connection| {
            let result = connection.execute(words, |text| line(&connection.name, text));
            result.err().map(|error| (connection.name.clone(), error))
        };
        in_parallel(&connections, CROWD, run).into_iter().flatten().collect()
    }

    /// Keeps all others away. `holder` is what they are told.
    pub fn hold(&self, seen: &FleetState, holder: &str) -> Result<Hold, FleetError> {
        let take = |connection: &&Connection| {
            connection.take(&Question::Lock { holder: holder.into() }, &connection.name)
        };
        // Two runs meet at the same host first, whatever they call it. So one of them gets them all.
        let identity = |connection: &&Connection| {
            seen.hosts.get(&connection.name).and_then(|(facts, _)| facts.identity.iter().max().cloned())
        };
        let mut connections: Vec<&Connection> = self.connections.values().collect();
        connections.sort_by_key(identity);
        if let Some((first, others)) = connections.split_first() {
            take(first)?;
            all(in_parallel(others, CROWD, take))?;
        }
        // Who has not asked the cluster does not need it.
        if let Some(member) = member(self.file, &seen.hosts).filter(|_| !seen.nodes.is_empty()) {
            self.reserve(&member.name, holder)?;
        }
        let (sign, end) = mpsc::channel();
        let connections = self.connections.clone();
        thread::spawn(move || {
            while end.recv_timeout(SILENCE / 4) == Err(RecvTimeoutError::Timeout) {
                connections.values().for_each(Connection::beat);
            }
        });
        Ok(Hold { _sign: sign })
    }

    /// Keeps others away from the cluster of a control-plane node, also those whose file names other hosts.
    pub(crate) fn reserve(&self, member: &str, holder: &str) -> Result<(), FleetError> {
        let Some(connection) = self.connections.get(member) else { return Ok(()) };
        connection.take(&Question::Reserve { holder: holder.into() }, "the cluster")
    }
}

/// The first host of each login at a jump host, which serves all that log in there in the same way, and the other hosts.
fn by_login<'a>(hosts: &'a [HostSpec]) -> (Vec<&'a HostSpec>, Vec<&'a HostSpec>) {
    let mut known = BTreeSet::new();
    let is_first = |host: &&'a HostSpec| {
        let Ssh { jump, key, options, .. } = &host.ssh;
        jump.is_some() && known.insert((jump, key, options))
    };
    hosts.iter().partition(is_first)
}

/// All results, or all that went wrong.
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
mod tests {
    use super::*;

    #[test]
    fn one_login_at_a_jump_host_serves_those_with_the_same_key_and_options() {
        let host = |name: &str, jump: &str, key: &str, agent: &str| {
            let given = |text: &str| Some(text.to_owned()).filter(|text| !text.is_empty());
            let options = given(agent).map(|agent| ("IdentityAgent".to_owned(), agent));
            let ssh = Ssh {
                jump: given(jump),
                key: given(key),
                options: options.into_iter().collect(),
                ..Ssh::default()
            };
            HostSpec { name: name.into(), ssh, ..HostSpec::default() }
        };
        let hosts = [
            host("direct", "", "/a", ""),
            host("first", "jump", "/a", ""),
            host("served", "jump", "/a", ""),
            host("other-key", "jump", "/b", ""),
            host("other-agent", "jump", "/a", "/agent"),
            host("other-jump", "jump2", "/a", ""),
        ];
        let names = |hosts: Vec<&HostSpec>| hosts.iter().map(|it| it.name.clone()).collect::<Vec<_>>();
        let (first, others) = by_login(&hosts);
        assert_eq!(names(first), ["first", "other-key", "other-agent", "other-jump"]);
        assert_eq!(names(others), ["direct", "served"]);
    }
}
