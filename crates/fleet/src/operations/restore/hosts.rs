//! Observes and locks the hosts of a restore, and plans their steps.

use cluster::api::endpoint::parse_host_port;
use host::parallel::in_parallel;
use lifecycle::agent::reach::{Port, Protocol, Reach, Target};
use lifecycle::agent::requests::{ProbeTargets, ResolveName};
use lifecycle::backup::Inventory;
use lifecycle::backup::requests::ListWaitingBackups;
use lifecycle::etcd::requests::ObserveSurvivor;
use lifecycle::etcd::survivor::Survivor;

use super::{Course, Remains, steps};
use crate::FleetError;
use crate::connection::Connection;
use crate::connection::hosts::{Fleet, PARALLEL_QUERIES, all};
use crate::file::{ClusterFile, Role};
use crate::observed::FleetState;
use crate::plan::{Action, Plan, Step, plan};
use crate::run::Hold;

/// The hosts of a cluster file that are not gone, and those of its external etcd.
pub(super) struct Restore<'a> {
    /// The nodes, and the hosts that become nodes.
    pub nodes: &'a Fleet<'a>,
    /// The hosts in `etcdHosts`.
    pub etcd: &'a Fleet<'a>,
}

impl Restore<'_> {
    pub fn connection(&self, host: &str) -> Result<&Connection, FleetError> {
        let found = self.nodes.connections.get(host).or_else(|| self.etcd.connections.get(host));
        found.ok_or_else(|| FleetError::unfit(host, "it was not reached", None))
    }

    /// All hosts in one file, for the output.
    pub fn everyone(&self) -> ClusterFile {
        ClusterFile {
            hosts: [&self.nodes.file.hosts[..], &self.etcd.file.hosts].concat(),
            ..ClusterFile::default()
        }
    }

    /// Locks all hosts. The cluster's Lease is left out, because no API server may be running.
    pub fn hold(&self, remains: &Remains, holder: &str) -> Result<Vec<Hold>, FleetError> {
        let groups = [(self.nodes, &remains.hosts), (self.etcd, &remains.etcd_hosts)].into_iter();
        groups
            .map(|(fleet, hosts)| {
                fleet.hold(&FleetState { hosts: hosts.clone(), ..FleetState::default() }, holder)
            })
            .collect()
    }

    /// Asks the hosts for their state and their etcd members. `on_wait` reports a wait for a command of an interrupted run.
    pub fn observe(&self, on_wait: impl Fn(&str, &str) + Sync) -> Result<Remains, FleetError> {
        let (hosts, etcd_hosts) = (self.nodes.facts(&on_wait)?, self.etcd.facts(&on_wait)?);
        let mut remains = Remains { hosts, etcd_hosts, ..Remains::default() };
        if let Some((host, damage)) =
            remains.notes().find_map(|(host, notes)| Some((host, notes.damage.as_ref()?)))
        {
            let help = "check whether an earlier restore has replaced data there; then move the file away, and run the command again";
            return Err(FleetError::unfit(host, damage, Some(help.into())));
        }
        let of_etcd = self.etcd.file.hosts.iter().map(|host| host.name.as_str());
        let asked: Vec<&str> =
            remains.nodes(self.nodes.file, Role::ControlPlane).map(|(name, _)| name).chain(of_etcd).collect();
        let found = in_parallel(&asked, PARALLEL_QUERIES, |host| {
            let member = self.connection(host)?.query(&ObserveSurvivor)?;
            Ok(member.map(|member| ((*host).to_owned(), member)))
        });
        remains.members = all(found)?.into_iter().flatten().collect();
        // A reset leaves such a backup on its host.
        let senders: Vec<&str> =
            self.nodes.file.present(Role::ControlPlane).map(|host| host.name.as_str()).collect();
        let waiting = in_parallel(&senders, PARALLEL_QUERIES, |host| {
            let backups = self.connection(host)?.query(&ListWaitingBackups)?;
            Ok(backups.into_iter().map(|backup| ((*host).to_owned(), backup)).collect::<Vec<_>>())
        });
        remains.waiting = all(waiting)?.concat();
        if remains.nodes(self.nodes.file, Role::ControlPlane).next().is_none()
            && let Some((host, endpoint)) = senders.first().zip(self.nodes.file.endpoint_address())
            && let Ok((name, _)) = parse_host_port(&endpoint)
        {
            remains.endpoint_addresses = self.connection(host)?.query(&ResolveName(name))?;
        }
        Ok(remains)
    }

    /// The members of the copy that still accept connections, although no host of the file has one.
    pub fn living_elsewhere(&self, remains: &Remains, copy: &Inventory) -> Result<Vec<String>, FleetError> {
        let is_of_copy = |member: &Survivor| {
            member.cluster.is_none() || copy.cluster.is_none() || member.cluster == copy.cluster
        };
        let has_member = remains.members.iter().any(|(_, member)| is_of_copy(member));
        let first = self
            .nodes
            .file
            .present(Role::ControlPlane)
            .next()
            .filter(|_| !has_member && !copy.has_external_etcd);
        let Some(first) = first else { return Ok(Vec::new()) };
        let is_of_file = |address| remains.hosts.values().any(|(facts, _)| facts.has_address(address));
        let others: Vec<_> = copy.members.iter().filter(|member| !is_of_file(member.ip())).collect();
        let targets = others.iter().map(|it| Target {
            address: it.ip(),
            port: Port { protocol: Protocol::Tcp, number: it.port() },
            echoes: false,
        });
        let found = self.connection(&first.name)?.query(&ProbeTargets { targets: targets.collect() })?;
        Ok(others
            .iter()
            .zip(found)
            .filter(|(_, found)| *found == Reach::Open)
            .map(|(member, _)| member.to_string())
            .collect())
    }

    /// The steps up to a cluster with one working control-plane node.
    pub fn plan(&self, remains: &Remains, course: &Course) -> Result<(Plan, FleetState), FleetError> {
        let (file, clearing) = (self.nodes.file, course.clearing(remains));
        let remains = &remains.without(&course.displaced);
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
        let (founder, followers) = (Vec::from_iter(founder), steps::of_followers(file, remains, course));
        let changes = [clearing, founding.steps.clone(), course.steps(remains), founder, followers].concat();
        let steps = [steps::of_preparation(file, remains, course, &changes), changes].concat();
        Ok((Plan { steps, api_servers: founding.api_servers, ..Plan::default() }, seen))
    }
}
