//! What hosts are to each other, and what follows for each of them.

use cluster::api::endpoint::{join_host_port, parse_host_port};
use cluster::artifacts::node_labels::ZONE;
use lifecycle::endpoint::proxy::PORT;
use lifecycle::node::facts::HostFacts;
use lifecycle::node::{KnownNode, shared_settings};

use super::versions::{Versions, is_far, is_left_behind, versions};
use super::{Action, FleetState, Foreign, NEXT_ENDPOINT, Step, authority, member};
use crate::drift::{self, differences};
use crate::file::endpoint::is_same_address;
use crate::file::{ClusterFile, Endpoint, HostSpec, Role, State, TAINTS};

/// What hosts are to each other.
pub(super) struct View<'a> {
    file: &'a ClusterFile,
    seen: &'a FleetState,
    pub(super) member: Option<&'a HostSpec>,
    /// What that node is like.
    member_facts: Option<&'a HostFacts>,
    /// The host that creates the cluster, if there is none.
    founder: Option<&'a HostSpec>,
    /// The host that upgrades what all have in common, if that is to be done.
    upgrader: Option<&'a HostSpec>,
}

impl<'a> View<'a> {
    pub(super) fn of(file: &'a ClusterFile, seen: &'a FleetState) -> Self {
        let facts = |host: &HostSpec| seen.hosts.get(&host.name).map(|(found, _)| found);
        let member = member(file, &seen.hosts);
        let unfinished = |host: &HostSpec| facts(host).and_then(|found| found.unfinished.as_deref());
        let may_found = |host: &&HostSpec| facts(host).is_some() && unfinished(host) != Some("join");
        // Where a cluster was begun, its creation goes on.
        let begun = file.present(Role::ControlPlane).find(|host| unfinished(host) == Some("init"));
        let is_upgraded =
            |(found, _): &(HostFacts, i64)| found.api_server.as_ref() == Some(&file.kubernetes_version);
        let mut members =
            file.present(Role::ControlPlane).filter(|host| facts(host).is_some_and(|it| it.node.is_some()));
        Self {
            file,
            seen,
            member,
            member_facts: member.and_then(facts),
            founder: begun
                .or_else(|| file.present(Role::ControlPlane).find(may_found))
                .filter(|_| member.is_none()),
            upgrader: members.next().filter(|_| !seen.hosts.values().any(is_upgraded)),
        }
    }

    /// What is to be done on a host, or why it cannot become what the file says.
    pub(super) fn actions(&self, host: &HostSpec, found: &HostFacts) -> Result<Vec<Action>, String> {
        match (&found.node, host.state) {
            (None, State::Absent) => {
                // A removal that was interrupted has closed the node, or stopped its kubelet a moment ago. Otherwise, the host has left long
                // ago, and what is there now may be needed.
                let is_begun =
                    |node: &KnownNode| !found.serves_others && (node.is_cordoned_by_us || node.is_ready);
                let action = |node| if is_begun(node) { Action::FinishRemoval } else { Action::Forget };
                Ok(self.named(host).filter(|node| node.is_on(found)).map(action).into_iter().collect())
            }
            // A reset cannot be undone, so it is for nodes of this cluster alone.
            (Some(_), State::Absent) if !self.is_ours(found) => Err(self.foreign_node(found)),
            (Some(node), State::Absent) => {
                self.recognize(host, found, node)?;
                if self.is_endpoint(found) {
                    return Err(format!(
                        "all nodes reach the cluster through it ({}); give them another address first: kubewright endpoint set",
                        self.file.endpoint_address().unwrap_or_default()
                    ));
                }
                Ok(vec![Action::Remove])
            }
            // What was begun goes on when the same command is given again.
            (Some(node), State::Present) if found.unfinished.is_none() => {
                if !self.is_ours(found) {
                    return Err(self.foreign_node(found));
                }
                self.recognize(host, found, node)?;
                if found.is_control_plane != (host.role == Role::ControlPlane) {
                    return Err(
                        "it has another role in the cluster; correct the file, or let it leave first, with state: absent".into()
                    );
                }
                self.upgrade(host, found)
            }
            (_, State::Present) => {
                let is_elsewhere = match self.member {
                    Some(_) => found.authority.is_some() && !self.is_ours(found),
                    None => found.unfinished.as_deref() == Some("join"),
                };
                if is_elsewhere {
                    return Err("it has begun to join another cluster; correct the file, or, if that cluster is gone for good, clean this \
                         host: kubewright reset"
                        .into());
                }
                if found.serves_others && found.unfinished.is_none() {
                    return Err("it runs a kubelet or etcd that others have set up; correct its address, or stop them there"
                        .into());
                }
                let namesake =
                    self.named(host).filter(|node| node.is_ready && self.is_elsewhere(node, found));
                if namesake.is_some() {
                    return Err(
                        "the cluster has a node of this name on another machine; choose another name".into(),
                    );
                }
                self.creation(host, found)
            }
        }
    }

    /// Whether the CA on a host is that of the cluster.
    fn is_ours(&self, found: &HostFacts) -> bool {
        self.member_facts.is_some_and(|member| member.shares_authority(found))
    }

    /// Why a node is not taken for one of this cluster, and what to do. It may be needed, so nobody is told to clean it.
    fn foreign_node(&self, found: &HostFacts) -> String {
        let (known, own) = (authority(self.file, &self.seen.hosts), found.authority.as_deref());
        if let Some(known) = known.filter(|known| !found.has_authority(known)) {
            let own = own.unwrap_or("unknown");
            let replaced = match self.file.ca_cert_hash {
                Some(_) => "; if you have replaced the CA by hand, delete caCertHash",
                None => "",
            };
            return format!(
                "it is a node of another cluster: its CA is {own}, not {known}; correct its address, or take it out of the file{replaced}"
            );
        }
        let founder = self.founder.and_then(|host| self.seen.hosts.get_key_value(&host.name));
        let is_begun = |(_, (founder, _)): &(&String, &(HostFacts, i64))| {
            founder.unfinished.is_some() && founder.authority == found.authority
        };
        match founder.filter(is_begun) {
            Some((name, _)) => {
                format!("its control plane is not complete; run this on {name} again: kubewright init")
            }
            None => "it is a node already, but no host with role: control-plane runs its API server; add that host, or restore the control \
                     plane (see: kubewright etcd restore --help), or correct the address of this one"
                .into(),
        }
    }

    /// Makes sure that a node of this cluster is the one that the file means: whatever is done to it is done by its name, too.
    fn recognize(&self, host: &HostSpec, found: &HostFacts, node: &String) -> Result<(), String> {
        if *node != host.name {
            return Err(format!("the cluster knows it as {node}; correct the name in the file"));
        }
        match self.named(host).filter(|known| self.is_elsewhere(known, found)) {
            None => Ok(()),
            Some(known) => Err(format!(
                "the cluster knows {node} as another machine, with the machine id {}; correct the address in the file, or restart the \
                 kubelet if the id of this machine has changed",
                known.machine
            )),
        }
    }

    /// The node that the cluster knows by the name of a host.
    fn named(&self, host: &HostSpec) -> Option<&KnownNode> {
        self.seen.nodes.iter().find(|node| node.name == host.name)
    }

    /// Whether a node is certainly on another machine than this one.
    fn is_elsewhere(&self, node: &KnownNode, found: &HostFacts) -> bool {
        found.machine_id().is_some() && !node.machine.is_empty() && !node.is_on(found)
    }

    /// Whether the endpoint of the cluster is nothing but the API server of this host.
    fn is_endpoint(&self, found: &HostFacts) -> bool {
        let address = |endpoint: &Option<String>| Some(parse_host_port(endpoint.as_deref()?).ok()?.0);
        let own = address(&found.endpoint);
        own.is_some() && own == address(&self.file.endpoint_address())
    }

    /// What a host needs for the endpoint of the file, or why it cannot have it.
    pub(super) fn endpoint(
        &self,
        host: &HostSpec,
        found: &HostFacts,
        becomes_node: bool,
    ) -> Result<Vec<Action>, String> {
        let Some(endpoint) = self.file.endpoint.as_ref().filter(|_| host.state == State::Present) else {
            return Ok(Vec::new());
        };
        let address = endpoint.address();
        let mut actions = Vec::new();
        // A proxy with a virtual address also listens on the loopback address.
        let serves = |proxy: &String| {
            *proxy == address || (*endpoint == Endpoint::Proxy && proxy.ends_with(&format!(":{PORT}")))
        };
        // The proxy of a new node may be left from another cluster.
        if endpoint.is_on(host) && (becomes_node || !found.proxy.as_ref().is_some_and(serves)) {
            if found.is_proxy_port_taken {
                return Err(format!(
                    "another program listens on port {PORT}, which the proxy to the API servers needs"
                ));
            }
            actions.push(Action::StartProxy);
        }
        let differs =
            |found: &Option<String>| found.as_ref().is_some_and(|found| !is_same_address(found, &address));
        let cluster = &self.seen.cluster;
        let is_new = differs(&cluster.endpoint);
        // Nodes may have a way of their own to a load balancer that has not changed, such as a proxy of somebody else.
        let all_follow = !matches!(endpoint, Endpoint::Elsewhere(_))
            || is_new
            || cluster.remembered.get(NEXT_ENDPOINT) == Some(&address);
        let switches = (all_follow && differs(&found.reaches)) || (is_new && found.is_control_plane);
        if switches && !becomes_node && found.node.is_some() {
            actions.push(Action::SwitchEndpoint);
        }
        Ok(actions)
    }

    /// What is to be done about a host that leaves, and that cannot be reached.
    pub(super) fn gone(&self, host: &HostSpec) -> Result<Option<Action>, String> {
        match self.named(host).filter(|_| self.seen.silent.contains(&host.name)) {
            None => Ok(None),
            Some(node) if node.is_ready => {
                Err("it cannot be reached, but its kubelet reports to the cluster; make `ssh` work first"
                    .into())
            }
            Some(_) => Ok(Some(Action::Forget)),
        }
    }

    /// Where API servers are and will be, each with its zone.
    pub(super) fn api_servers(&self) -> Vec<String> {
        let place = |host: &HostSpec| {
            let (found, _) = self.seen.hosts.get(&host.name)?;
            let own = || Some(join_host_port(&host.internal_address.or(found.address)?.to_string(), "6443"));
            let zone = host.labels.get(ZONE).map(|zone| format!("={zone}")).unwrap_or_default();
            Some(found.endpoint.clone().or_else(own)? + &zone)
        };
        self.file.present(Role::ControlPlane).filter_map(place).collect()
    }

    fn upgrade(&self, host: &HostSpec, found: &HostFacts) -> Result<Vec<Action>, String> {
        let version = &self.file.kubernetes_version;
        match versions(found, version) {
            // Its programs are new, and an earlier run has not got as far as a kubelet that works.
            Versions::Right
                if !self.file.bundle.0.is_empty()
                    && self.node(host).is_some_and(|node| is_left_behind(node, version)) =>
            {
                Ok(vec![Action::UpgradeNode])
            }
            Versions::Right => {
                let is_left = self.named(host).is_some_and(|node| node.is_cordoned_by_us);
                Ok(is_left.then_some(Action::Uncordon).into_iter().collect())
            }
            Versions::Newer => {
                Err(format!("it has a newer version than {version}, and there is no way back"))
            }
            Versions::Older if self.file.bundle.0.is_empty() => {
                Err("it has an older version, and the file names no bundle to upgrade it with".into())
            }
            Versions::Older if is_far(found, version) => Err(format!(
                "it has {}, and no minor version can be left out on the way to {version}; add the bundles between to upgradeThrough",
                found.api_server.as_deref().unwrap_or_default()
            )),
            Versions::Older if self.upgrader.is_some_and(|it| it.name == host.name) => {
                Ok(vec![Action::LoadImages, Action::UpgradeCluster, Action::UpgradeNode])
            }
            Versions::Older if self.upgrader.is_some() => Ok(vec![Action::LoadImages, Action::UpgradeNode]),
            Versions::Older => Ok(vec![Action::UpgradeNode]),
        }
    }

    fn creation(&self, host: &HostSpec, found: &HostFacts) -> Result<Vec<Action>, String> {
        let version = &self.file.kubernetes_version;
        let is_prepared = found.has_runtime && found.kubelet.as_ref() == Some(version);
        if !is_prepared && self.file.bundle.0.is_empty() {
            return Err(format!(
                "it has no container runtime with a kubelet {version}, and the file names no bundle"
            ));
        }
        let becomes = match host.role {
            Role::ControlPlane if self.founder.is_some_and(|it| it.name == host.name) => Action::Init,
            Role::ControlPlane => Action::JoinControlPlane,
            Role::Worker => Action::Join,
        };
        Ok((!is_prepared).then_some(Action::Prepare).into_iter().chain([becomes]).collect())
    }

    /// The step that sets labels and taints of a node that is there.
    pub(super) fn marks(&self, host: &HostSpec) -> Option<Step> {
        let node = self.node(host)?;
        let named_taints = self.seen.own.get(&host.name).and_then(|own| own.fields.get(TAINTS)?.parse().ok());
        let changes = differences(host, node, named_taints);
        (!changes.is_empty()).then(|| Step { changes, ..Step::new(&host.name, Action::Mark) })
    }

    /// The steps by which the settings that all nodes share reach this one.
    pub(super) fn settings(&self, host: &HostSpec) -> Vec<Step> {
        let Some(node) = self.node(host) else { return Vec::new() };
        let edits = &self.seen.settings.edits;
        let changer = self.member.filter(|member| member.name == host.name && !edits.is_empty());
        let change = changer.map(|_| Step {
            changes: edits.iter().map(Into::into).collect(),
            ..Step::new(&host.name, Action::ConfigureCluster)
        });
        let follows = node.has_old_settings || shared_settings::is_concerned(edits, node.is_control_plane);
        let follow = follows.then(|| Step::new(&host.name, Action::ConfigureNode));
        change.into_iter().chain(follow).collect()
    }

    /// The step after which certificates of a control-plane node are renewed automatically, or are not, as the file says.
    pub(super) fn certificates(&self, host: &HostSpec, found: &HostFacts) -> Option<Step> {
        let (is_wanted, is_renewed) = (self.file.renews_certificates(), found.renews_certificates?);
        let is_complete = self.node(host).is_some() && found.unfinished.is_none();
        let action = if is_wanted { Action::RenewCertificates } else { Action::LeaveCertificates };
        (is_complete && is_wanted != is_renewed).then(|| Step::new(&host.name, action))
    }

    /// A node that is there and stays.
    fn node(&self, host: &HostSpec) -> Option<&KnownNode> {
        let node = self.named(host)?;
        (host.state == State::Present && self.seen.hosts.get(&host.name)?.0.node.is_some()).then_some(node)
    }

    /// Labels and taints that the file does not name, by host. They stay.
    pub(super) fn foreign(&self) -> Vec<Foreign> {
        let foreign = self.file.hosts.iter().filter_map(|host| {
            Some(Foreign { host: host.name.clone(), names: drift::foreign(host, self.node(host)?) })
        });
        foreign.filter(|foreign| !foreign.names.is_empty()).collect()
    }

    /// Nodes of the cluster that the file does not name. One whose name belongs to another machine is none of the file's.
    pub(super) fn unlisted(&self) -> Vec<String> {
        let is_listed = |node: &&KnownNode| {
            let host = self.file.hosts.iter().find(|host| host.name == node.name);
            host.is_some_and(|host| {
                let found = self.seen.hosts.get(&host.name);
                host.state == State::Present || found.is_none_or(|(found, _)| node.is_on(found))
            })
        };
        let unlisted = self.seen.nodes.iter().filter(|node| !is_listed(node));
        unlisted.map(|node| node.name.clone()).collect()
    }
}
