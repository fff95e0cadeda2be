//! `cluster restore`: gives a cluster its data and one control-plane node back, whatever is left of its hosts. The rest is the
//! work of an ordinary `cluster apply`.

mod course;
mod run;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use lifecycle::backup::Inventory;
use lifecycle::etcd::survivor::Survivor;
use lifecycle::node::facts::HostFacts;
use lifecycle::node::reach::{Port, Protocol, Reach, Target};

use crate::FleetError;
use crate::agent::Question;
use crate::connection::Connection;
use crate::file::{ClusterFile, Role};
use crate::hosts::{Dated, Fleet, PARALLEL_QUERIES, all};
use crate::parallel::in_parallel;
use crate::plan::{Action, FleetState, Plan, Step, plan};
pub use course::{Choice, Course, Data, decide};
pub use run::RestoreOrder;

/// The hosts of a cluster file that are not gone, and those of its external etcd.
pub struct Restore<'a> {
    /// The nodes, and the hosts that become nodes.
    pub nodes: &'a Fleet<'a>,
    /// The hosts in `etcdHosts`.
    pub etcd: &'a Fleet<'a>,
}

/// What is left of a cluster.
#[derive(Clone, Debug, Default)]
pub struct Remains {
    /// The facts of the hosts that were reached.
    pub hosts: BTreeMap<String, Dated>,
    /// The etcd members that still have their hosts, by host, in the order of the file.
    pub members: Vec<(String, Survivor)>,
}

impl Remains {
    /// The UID of the cluster, if a member still has its data.
    pub fn cluster(&self) -> Option<&str> {
        self.members.iter().find_map(|(_, member)| member.cluster.as_deref())
    }

    /// The hosts of this role that are nodes.
    pub fn nodes<'a>(
        &'a self,
        file: &'a ClusterFile,
        role: Role,
    ) -> impl Iterator<Item = (&'a str, &'a HostFacts)> {
        let found =
            file.present(role).filter_map(|host| Some((host.name.as_str(), &self.hosts.get(&host.name)?.0)));
        found.filter(|(_, facts)| facts.node.is_some() && facts.unfinished.is_none())
    }
}

impl Restore<'_> {
    fn connection(&self, host: &str) -> Result<&Connection, FleetError> {
        let found = self.nodes.connections.get(host).or_else(|| self.etcd.connections.get(host));
        found.ok_or_else(|| FleetError::unfit(host, "it was not reached", None))
    }

    /// Asks the hosts for their etcd members.
    pub fn survey(&self, hosts: BTreeMap<String, Dated>) -> Result<Remains, FleetError> {
        let mut remains = Remains { hosts, members: Vec::new() };
        let of_etcd = self.etcd.file.hosts.iter().map(|host| host.name.as_str());
        let asked: Vec<&str> =
            remains.nodes(self.nodes.file, Role::ControlPlane).map(|(name, _)| name).chain(of_etcd).collect();
        let found = in_parallel(&asked, PARALLEL_QUERIES, |host| {
            let member: Option<Survivor> = self.connection(host)?.query(&Question::Survivor)?;
            Ok(member.map(|member| ((*host).to_owned(), member)))
        });
        remains.members = all(found)?.into_iter().flatten().collect();
        Ok(remains)
    }

    /// The members of the copy that still accept connections, although no host of the file has one.
    pub fn living_elsewhere(&self, remains: &Remains, copy: &Inventory) -> Result<Vec<String>, FleetError> {
        let first = self
            .nodes
            .file
            .present(Role::ControlPlane)
            .next()
            .filter(|_| remains.members.is_empty() && !copy.has_external_etcd);
        let Some(first) = first else { return Ok(Vec::new()) };
        let is_of_file = |address| remains.hosts.values().any(|(facts, _)| facts.address == Some(address));
        let others: Vec<_> = copy.members.iter().filter(|member| !is_of_file(member.ip())).collect();
        let targets = others.iter().map(|it| Target {
            address: it.ip(),
            port: Port { protocol: Protocol::Tcp, number: it.port() },
            echoes: false,
        });
        let found: Vec<Reach> =
            self.connection(&first.name)?.query(&Question::Reach { targets: targets.collect() })?;
        Ok(others
            .iter()
            .zip(found)
            .filter(|(_, found)| *found == Reach::Open)
            .map(|(member, _)| member.to_string())
            .collect())
    }

    /// The steps up to a cluster with one working control-plane node.
    pub fn plan(&self, remains: &Remains, course: &Course) -> Result<(Plan, FleetState), FleetError> {
        let file = self.nodes.file;
        let (mut founding, mut seen) = (Plan::default(), FleetState::default());
        if course.control_plane.is_none() {
            // As for a new cluster, to which the surviving workers do not belong yet.
            let workers: Vec<&str> = remains.nodes(file, Role::Worker).map(|(name, _)| name).collect();
            let empty = remains.hosts.iter().filter(|(name, _)| !workers.contains(&name.as_str()));
            seen = self.nodes.survey(
                empty.map(|(name, facts)| (name.clone(), facts.clone())).collect(),
                Default::default(),
            )?;
            founding = plan(file, &seen)?;
            founding.steps.retain(|step| step.action <= Action::Init);
            let with_proxy = file
                .present(Role::Worker)
                .filter(|host| file.endpoint.as_ref().is_some_and(|it| it.is_on(host)));
            let surviving = with_proxy.filter(|host| workers.contains(&host.name.as_str()));
            founding.steps.extend(surviving.map(|host| Step::new(&host.name, Action::StartProxy)));
            founding.steps.sort_by_key(|step| step.action);
        }
        let founder = founding
            .steps
            .pop_if(|step| step.action == Action::Init)
            .map(|step| Step::new(&step.host, Action::Refound));
        let steps = [founding.steps.clone(), course.steps(remains), founder.into_iter().collect()].concat();
        Ok((Plan { steps, api_servers: founding.api_servers, ..Plan::default() }, seen))
    }
}
