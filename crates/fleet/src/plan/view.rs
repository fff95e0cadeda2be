//! Determines the part that each host plays in the cluster, and the actions that it needs.

use std::collections::BTreeMap;

use cluster::api::endpoint::{join_host_port, parse_host_port};
use cluster::artifacts::node_labels::ZONE;
use kubeadm::situation::names::RENEWAL_TIMER;
use kubeadm::situation::{Condition, IdleUnit, Remark};
use lifecycle::agent::facts::HostFacts;
use lifecycle::endpoint::proxy::PORT;
use lifecycle::settings::KnownNode;
use lifecycle::settings::shared_settings;

use super::versions::{Versions, is_far, reports_older, versions};
use super::{Action, FleetState, Foreign, NEXT_ENDPOINT, Note, Remnant, Step, member};
use crate::file::endpoint::is_same_address;
use crate::file::{ClusterFile, Endpoint, HostSpec, Role, State, TAINTS};
use crate::observed::drift;
use crate::observed::drift::{Difference, Kind, differences};
use crate::observed::{of_other_cluster, of_other_name};

/// The cluster file and the observed state, with the hosts that play a special part in the plan.
pub(super) struct View<'a> {
    file: &'a ClusterFile,
    seen: &'a FleetState,
    /// The nodes of the cluster, by name.
    nodes: BTreeMap<&'a str, &'a KnownNode>,
    pub(super) member: Option<&'a HostSpec>,
    /// The facts of `member`.
    member_facts: Option<&'a HostFacts>,
    /// The host that creates the cluster, if there is none.
    pub(super) founder: Option<&'a HostSpec>,
    /// The host that upgrades the cluster-wide configuration, unless an API server has the new version already. That of an upgrade which has failed before it stored the version remains it.
    upgrader: Option<&'a HostSpec>,
}

impl<'a> View<'a> {
    pub(super) fn of(file: &'a ClusterFile, seen: &'a FleetState) -> Self {
        let facts = |host: &HostSpec| seen.hosts.get(&host.name).map(|(found, _)| found);
        let member = member(file, &seen.hosts);
        let unfinished = |host: &HostSpec| facts(host).and_then(|found| found.unfinished.as_deref());
        let may_found = |host: &&HostSpec| facts(host).is_some() && unfinished(host) != Some("join");
        // An interrupted `init` resumes on the same host.
        let begun = file.present(Role::ControlPlane).find(|host| unfinished(host) == Some("init"));
        let is_upgraded =
            |(found, _): &(HostFacts, i64)| found.api_server.as_ref() == Some(&file.kubernetes_version);
        let has_former_version =
            seen.cluster.version.as_ref().is_some_and(|it| *it != file.kubernetes_version);
        let has_failed = |host: &&HostSpec| {
            seen.hosts.get(&host.name).is_some_and(is_upgraded)
                && seen.situations.get(&host.name).is_some_and(|it| it.find(Condition::UpgradeRest).is_some())
        };
        let failed = file.present(Role::ControlPlane).find(has_failed).filter(|_| has_former_version);
        let mut members =
            file.present(Role::ControlPlane).filter(|host| facts(host).is_some_and(|it| it.node.is_some()));
        Self {
            file,
            seen,
            nodes: seen.nodes.iter().map(|node| (node.name.as_str(), node)).collect(),
            member,
            member_facts: member.and_then(facts),
            founder: begun
                .or_else(|| file.present(Role::ControlPlane).find(may_found))
                .filter(|_| member.is_none()),
            upgrader: failed.or(members.next().filter(|_| !seen.hosts.values().any(is_upgraded))),
        }
    }

    /// Returns the actions for a host, or why it cannot be brought in line with the file.
    pub(super) fn actions(&self, host: &HostSpec, found: &HostFacts) -> Result<Vec<Action>, String> {
        match (&found.node, host.state) {
            (None, State::Absent) => {
                // An interrupted removal has cordoned the node, or stopped its kubelet a moment ago. Otherwise the host
                // left long ago, and what runs there now may be needed.
                let is_begun =
                    |node: &KnownNode| !found.serves_others && (node.is_cordoned_by_us || node.is_ready);
                Ok(match Remnant::of(self.file, self.seen, host) {
                    Some(Remnant::Node(node)) if is_begun(node) => vec![Action::FinishRemoval],
                    Some(Remnant::Node(_) | Remnant::LostMember) => vec![Action::Forget],
                    Some(Remnant::DoubtfulMember(_) | Remnant::Unknown(_)) | None => Vec::new(),
                })
            }
            // A reset cannot be undone, so only nodes of this cluster are reset.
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
            // An unfinished `init` or `join` falls through to the next arm, which resumes it by running the command
            // again.
            (Some(node), State::Present) if found.unfinished.is_none() => {
                if !self.is_ours(found) {
                    return Err(self.foreign_node(found));
                }
                self.recognize(host, found, node)?;
                if found.is_control_plane != (host.role == Role::ControlPlane) {
                    return Err(
                        "it has another role in the cluster; correct the file, or remove it first, with state: absent".into()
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
                    return Err("it has begun to join another cluster; correct the file, or, if that cluster is gone for good, reset this \
                         host: kubewright reset"
                        .into());
                }
                if found.serves_others && found.unfinished.is_none() {
                    return Err("it runs a kubelet or etcd that others have set up; correct its address, or stop them there"
                        .into());
                }
                let namesake =
                    self.named(host).filter(|node| node.is_ready && found.is_other_machine_than(node));
                if namesake.is_some() {
                    return Err(
                        "the cluster has a node of this name on another machine; choose another name".into(),
                    );
                }
                let (version, has_source) = (
                    &self.file.kubernetes_version,
                    self.file.packages.is_some() || !self.file.bundle.0.is_empty(),
                );
                if found.has_packages && !found.is_prepared_for(version) && !has_source {
                    return Err(format!(
                        "it has packages of Kubernetes, but no container runtime with a kubelet {version}; install these, or add the \
                         field packages"
                    ));
                }
                self.creation(host, found)
            }
        }
    }

    /// Whether the CA on a host is that of the cluster.
    fn is_ours(&self, found: &HostFacts) -> bool {
        self.member_facts.is_some_and(|member| member.shares_authority(found))
    }

    /// Explains why a node does not count as part of this cluster, and what to do. The node may be in use, so the text
    /// never suggests a reset.
    fn foreign_node(&self, found: &HostFacts) -> String {
        if let Some(reason) = of_other_cluster(self.file, &self.seen.hosts, found) {
            return reason;
        }
        if found.authority.is_none() && self.member.is_some() {
            return "it is a node whose CA cannot be read, so its cluster is unknown; correct its address, or find the cause there: \
                    kubewright doctor"
                .into();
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

    /// Checks that a node of this cluster is the one that the file means, because steps also address it by its node
    /// name.
    fn recognize(&self, host: &HostSpec, found: &HostFacts, node: &String) -> Result<(), String> {
        of_other_name(&host.name, found).map_or(Ok(()), Err)?;
        match self.named(host).filter(|known| found.is_other_machine_than(known)) {
            None => Ok(()),
            Some(known) => Err(format!(
                "the cluster knows {node} as another machine, with the machine id {}; correct the address in the file, or restart the \
                 kubelet if the id of this machine has changed",
                known.machine
            )),
        }
    }

    /// Returns the Node that has the name of this host.
    fn named(&self, host: &HostSpec) -> Option<&KnownNode> {
        self.nodes.get(host.name.as_str()).copied()
    }

    /// Whether the endpoint of the cluster is simply the address of this host's API server.
    fn is_endpoint(&self, found: &HostFacts) -> bool {
        let address = |endpoint: &Option<String>| Some(parse_host_port(endpoint.as_deref()?).ok()?.0);
        let own = address(&found.endpoint);
        own.is_some() && own == address(&self.file.endpoint_address())
    }

    /// Returns the actions that a host needs to use the endpoint of the file, or why it cannot use it.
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
        // A proxy on a joining host may be left over from another cluster, so it is started again.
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
        // If the load balancer has not changed, nodes may keep their own route to it, such as a third-party proxy.
        let all_follow = !matches!(endpoint, Endpoint::Elsewhere(_))
            || is_new
            || cluster.remembered.get(NEXT_ENDPOINT) == Some(&address);
        let switches = (all_follow && differs(&found.reaches)) || (is_new && found.is_control_plane);
        if switches && !becomes_node && found.node.is_some() {
            actions.push(Action::SwitchEndpoint);
        }
        Ok(actions)
    }

    /// Returns the action for a host that is unreachable. Only one that is marked `absent` can have one.
    pub(super) fn gone(&self, host: &HostSpec) -> Result<Option<Action>, String> {
        match Remnant::of(self.file, self.seen, host).filter(|_| self.seen.silent.contains(&host.name)) {
            Some(Remnant::Node(node)) if node.is_ready => {
                Err("it is unreachable, but its kubelet reports to the cluster; make `ssh` work first, or, if it is off, wait \
                     about a minute until its Node is NotReady"
                    .into())
            }
            Some(Remnant::Node(_) | Remnant::LostMember) => Ok(Some(Action::Forget)),
            Some(Remnant::DoubtfulMember(_) | Remnant::Unknown(_)) | None => Ok(None),
        }
    }

    /// Returns the addresses of current and future API servers, each with its zone.
    pub(super) fn api_servers(&self) -> Vec<String> {
        let place = |host: &HostSpec| {
            let (found, _) = self.seen.hosts.get(&host.name)?;
            let own = || Some(join_host_port(&host.address(Some(found))?.to_string(), "6443"));
            let zone = host.labels.get(ZONE).map(|zone| format!("={zone}")).unwrap_or_default();
            Some(found.endpoint.clone().or_else(own)? + &zone)
        };
        self.file.present(Role::ControlPlane).filter_map(place).collect()
    }

    /// Whether a node is upgraded by its package manager.
    pub(super) fn is_from_packages(&self, host: &HostSpec) -> bool {
        let is_packaged = |(found, _): &(HostFacts, i64)| found.has_packages && found.node.is_some();
        self.file.bundle.0.is_empty()
            && host.state == State::Present
            && self.seen.hosts.get(&host.name).is_some_and(is_packaged)
    }

    /// The unfinished operation of this kind on a node.
    fn unfinished(&self, host: &HostSpec, condition: Condition) -> Option<&Remark> {
        self.seen.situations.get(&host.name)?.find(condition)
    }

    /// Returns why a node would refuse these steps of its own, after others have been changed.
    pub(super) fn obstacle(&self, host: &HostSpec, steps: &[Step]) -> Option<String> {
        let finishes_runtime = steps.iter().any(|step| step.action == Action::UpgradeRuntime);
        let runtime = || self.unfinished(host, Condition::Runtime).filter(|_| !finishes_runtime);
        let Remark { message, help } = self.unfinished(host, Condition::Patch).or_else(runtime)?;
        steps.iter().any(|step| step.action.drains_for_a_while()).then(|| format!("{message}; {help}"))
    }

    fn upgrade(&self, host: &HostSpec, found: &HostFacts) -> Result<Vec<Action>, String> {
        let (version, is_from_packages) = (&self.file.kubernetes_version, self.is_from_packages(host));
        // A package manager leaves the former kubelet running.
        let is_behind =
            |node: &KnownNode| (is_from_packages || !node.is_ready) && reports_older(node, version);
        // The kubelet may come before the node's settings and the add-ons.
        let is_unfinished = self.unfinished(host, Condition::UpgradeRest).is_some();
        let download = if is_from_packages { Action::DownloadUpgrade } else { Action::LoadImages };
        let is_upgrader = self.upgrader.is_some_and(|it| it.name == host.name);
        match versions(found, version) {
            Versions::Right if is_upgrader && found.api_server.is_some() => {
                Ok(vec![Action::UpgradeCluster, Action::UpgradeNode])
            }
            // The programs are new, but an earlier run stopped before the new kubelet worked.
            Versions::Right if is_unfinished || self.node(host).is_some_and(is_behind) => {
                Ok(vec![Action::UpgradeNode])
            }
            Versions::Right => {
                let is_busy = [Condition::Patch, Condition::Runtime]
                    .into_iter()
                    .any(|it| self.unfinished(host, it).is_some());
                let is_left = !is_busy && self.named(host).is_some_and(|node| node.is_cordoned_by_us);
                Ok(is_left.then_some(Action::Uncordon).into_iter().collect())
            }
            Versions::Newer => {
                Err(format!("it has a newer version than {version}, and a downgrade is not supported"))
            }
            Versions::Older if is_far(found, version) => Err(format!(
                "it has {}, and an upgrade cannot skip a minor version on the way to {version}; add the bundles between to upgradeThrough",
                found.api_server.as_deref().unwrap_or_default()
            )),
            Versions::Older if is_upgrader => Ok(vec![download, Action::UpgradeCluster, Action::UpgradeNode]),
            // A worker that was off has the new kube-proxy already, and perhaps no registry for its image.
            Versions::Older => Ok(vec![download, Action::UpgradeNode]),
        }
    }

    fn creation(&self, host: &HostSpec, found: &HostFacts) -> Result<Vec<Action>, String> {
        let becomes = match host.role {
            Role::ControlPlane if self.founder.is_some_and(|it| it.name == host.name) => Action::Init,
            Role::ControlPlane => Action::JoinControlPlane,
            Role::Worker => Action::Join,
        };
        let is_prepared = found.is_prepared_for(&self.file.kubernetes_version);
        let resumes = found.is_partly_prepared && found.unfinished.is_none();
        // `node prepare` turns forwarding on. It runs again only with a source that leaves the host's binaries as they are.
        let prepares_again = resumes || (self.lacks_forwarding(found) && found.unfinished.is_none());
        let supply = match self.seen.prepared.get(&host.name) {
            _ if !is_prepared && self.file.packages.is_some() => Some(Action::InstallPackages),
            _ if !is_prepared => Some(Action::Prepare),
            // `node prepare` refuses to replace the programs of a host that has begun to join.
            Some(lacks) if !lacks.unexplained.is_empty() => {
                found.unfinished.is_none().then_some(Action::Prepare)
            }
            Some(lacks) if lacks.lacks_network_manifest && found.unfinished.is_none() => {
                Some(Action::Prepare)
            }
            Some(_) if prepares_again && !found.has_packages => Some(Action::Prepare),
            None if prepares_again && found.has_packages && self.file.packages.is_some() => {
                Some(Action::InstallPackages)
            }
            None if resumes && !found.has_packages && self.file.packages.is_none() => Some(Action::Prepare),
            Some(lacks) if !lacks.images.is_empty() => Some(Action::AddImages),
            _ => None,
        };
        // With a bundle, a host with packages may be one that an earlier run was preparing, and lack only images.
        if resumes && supply.is_none() && self.file.bundle.0.is_empty() {
            return Err("its `node prepare` has not finished, and used another source than the file has; repeat that command on the \
                 host, or undo it there: kubewright node unprepare"
                .into());
        }
        Ok(supply.into_iter().chain([becomes]).collect())
    }

    fn lacks_forwarding(&self, found: &HostFacts) -> bool {
        found.lacks_ipv6_forwarding && self.file.has_ipv6_range()
    }

    /// Returns the note for a host that these actions make a node without the IPv6 forwarding that it needs.
    pub(super) fn forwarding(&self, host: &HostSpec, found: &HostFacts, actions: &[Action]) -> Option<Note> {
        let prepares = actions.contains(&Action::Prepare) || actions.contains(&Action::InstallPackages);
        let becomes_node = actions.iter().any(|action| action.creates_node());
        (becomes_node && !prepares && self.lacks_forwarding(found)).then(|| Note {
            host: Some(host.name.clone()),
            field: "kubeadm".into(),
            message: "has an IPv6 range, but this host was prepared without IPv6 forwarding".into(),
            help: "on the host, run `kubewright node prepare --ipv6` with its former flags, or set net.ipv6.conf.all.forwarding=1 permanently"
                .into(),
        is_advice: true,
})
    }

    /// Returns the step that updates the labels and taints of an existing node.
    pub(super) fn marks(&self, host: &HostSpec) -> Option<Step> {
        let node = self.node(host)?;
        let named_taints = self.seen.own.get(&host.name).and_then(|own| own.fields.get(TAINTS)?.parse().ok());
        let changes = differences(host, node, named_taints);
        (!changes.is_empty()).then(|| Step { changes, ..Step::new(&host.name, Action::Mark) })
    }

    /// Returns the steps that apply changed cluster-wide settings on this host.
    pub(super) fn settings(&self, host: &HostSpec) -> Vec<Step> {
        let Some(node) = self.node(host) else { return Vec::new() };
        let edits = &self.seen.settings.edits;
        let changer = self.member.filter(|member| member.name == host.name && !edits.is_empty());
        let change = changer.map(|_| Step {
            changes: edits.iter().map(Into::into).collect(),
            ..Step::new(&host.name, Action::ConfigureCluster)
        });
        let follows = node.has_old_settings || shared_settings::is_concerned(edits, node.is_control_plane);
        let missing_plugins = self.seen.own.get(&host.name).into_iter().flat_map(|own| &own.missing_plugins);
        let enabled = |plugin| {
            Difference::new(
                Kind::Setting,
                &format!("admission plugin {plugin}"),
                Some("off".into()),
                Some("on".into()),
            )
        };
        let changes: Vec<Difference> = missing_plugins.map(enabled).collect();
        let follow = (follows || !changes.is_empty())
            .then(|| Step { changes, ..Step::new(&host.name, Action::ConfigureNode) });
        change.into_iter().chain(follow).collect()
    }

    /// Returns the step that turns automatic certificate renewal on or off on a control-plane node, to match the file.
    pub(super) fn certificates(&self, host: &HostSpec, found: &HostFacts) -> Option<Step> {
        let (is_wanted, is_renewed) = (self.file.renews_certificates(), found.renews_certificates?);
        let is_complete = self.node(host).is_some() && found.unfinished.is_none();
        let action = if is_wanted { Action::RenewCertificates } else { Action::LeaveCertificates };
        (is_complete && is_wanted != is_renewed).then(|| Step::new(&host.name, action))
    }

    /// Returns the step that starts a node's idle timers and services, except a timer that the file removes.
    pub(super) fn idle_units(&self, host: &HostSpec) -> Option<Step> {
        self.node(host)?;
        let idle = self.seen.situations.get(&host.name)?.idle_units.iter();
        let wanted = idle.filter(|idle| self.file.renews_certificates() || !idle.is(RENEWAL_TIMER));
        let change = |idle: &IdleUnit| Difference {
            is_drift: true,
            ..Difference::new(Kind::Setting, &idle.unit, Some(idle.state.to_string()), Some("enabled".into()))
        };
        let changes: Vec<Difference> = wanted.map(change).collect();
        (!changes.is_empty()).then(|| Step { changes, ..Step::new(&host.name, Action::StartUnits) })
    }

    /// Returns the Node of a host that has joined and stays in the cluster.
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

    /// Returns the nodes of the cluster that the file does not list. That includes a node whose name the file uses for
    /// a different, absent machine.
    pub(super) fn unlisted(&self) -> Vec<String> {
        let hosts = self.file.hosts_by_name();
        let is_listed = |node: &&KnownNode| {
            hosts.get(node.name.as_str()).is_some_and(|host| {
                let found = self.seen.hosts.get(&host.name);
                host.state == State::Present || found.is_none_or(|(found, _)| found.is_machine_of(node))
            })
        };
        let unlisted = self.seen.nodes.iter().filter(|node| !is_listed(node));
        unlisted.map(|node| node.name.clone()).collect()
    }
}
