//! Asks the cluster and its nodes how they differ from the cluster file.

use std::collections::{BTreeMap, BTreeSet};

use host::parallel::in_parallel;
use lifecycle::addons::requests::CompareAddons;
use lifecycle::agent::requests::{ObserveSituation, RenewUnits};
use lifecycle::encryption::requests::CompareEncryption;
use lifecycle::settings::features::requests::CompareFeatures;
use lifecycle::settings::features::{FeatureChanges, Features};
use lifecycle::settings::own_settings::requests::{CompareBundle, CompareOwnSettings};
use lifecycle::settings::own_settings::{BundleChanges, OwnChanges};
use lifecycle::settings::shared_settings::ClusterFields;
use lifecycle::settings::shared_settings::requests::{CompareSettings, ObserveClusterFields};

use crate::FleetError;
use crate::connection::Connection;
use crate::connection::agent::Served;
use crate::connection::hosts::{Arrival, Dated, Fleet, PARALLEL_QUERIES, all};
use crate::file::{HostSpec, State};
use crate::observed::manifests::ManifestChanges;
use crate::observed::{Edited, FleetState, member};
use host::Code;
use kubeadm::situation::Condition;
use lifecycle::drift::requests::ListDrift;
use lifecycle::settings::KnownNode;
use lifecycle::settings::requests::ListNodes;

impl Fleet<'_> {
    /// Gathers the state of the hosts' cluster, if there is one, and of its nodes.
    pub(crate) fn survey(
        &self,
        hosts: BTreeMap<String, Dated>,
        silent: BTreeSet<String>,
    ) -> Result<FleetState, FleetError> {
        let nodes = self.nodes(&hosts)?;
        let (edits, without_baseline) = self.edits(&hosts)?;
        let mut seen = FleetState {
            nodes,
            etcd_members: self.etcd_members(&hosts),
            edits,
            without_baseline,
            prepared: self.ask_prepared(&hosts)?,
            hosts,
            silent,
            ..FleetState::default()
        };
        seen.processors = self.connections.values().map(|host| (host.name.clone(), host.processor)).collect();
        if let Some(member) = member(self.file, &seen.hosts).and_then(|host| self.connections.get(&host.name))
        {
            seen.settings = member.query(&CompareSettings { wanted: self.file.kubeadm.to_vec() })?;
            seen.cluster = self.ask_fields(member)?;
            if self.file.backup.is_some() {
                seen.cluster_uid = self.cluster_uid(&member.name);
            }
            if !self.file.addons.is_empty() {
                seen.addons = member.query(&CompareAddons(self.file.addon_sizes()))?;
            }
            seen.own = self.ask_nodes(&seen.hosts, &member.name)?;
            seen.situations = self.ask_each_node(&seen, &ObserveSituation)?;
            seen.features = self.ask_features(&seen)?;
            if let Some(wanted) = &self.file.encryption {
                seen.encryption = member.query(&CompareEncryption(wanted.goal()))?;
            }
        }
        let member = member(self.file, &seen.hosts).and_then(|host| self.connections.get(&host.name));
        seen.manifests = ManifestChanges::observe(self.file, member)?;
        Ok(seen)
    }

    /// Lets the timers and proxies of all nodes run this release.
    pub fn renew_units(&self, seen: &FleetState) -> Result<(), FleetError> {
        self.ask_each_node(seen, &RenewUnits).map(drop)
    }

    /// The request has secrets, so only the nodes of the member's cluster get it.
    fn ask_features(&self, seen: &FleetState) -> Result<BTreeMap<String, FeatureChanges>, FleetError> {
        let nodes = self.file.hosts.iter().filter(|host| seen.own.contains_key(&host.name));
        let wanted = nodes
            .map(|host| (host, self.file.features(host)))
            .filter(|(_, wanted)| *wanted != Features::default());
        ask_each(
            &wanted
                .filter_map(|(host, wanted)| {
                    Some((self.connections.get(&host.name)?, CompareFeatures(wanted)))
                })
                .collect::<Vec<_>>(),
        )
    }

    /// Sends the same request to each node of the member's cluster, and returns the answers by host.
    fn ask_each_node<R: Served<Answer: Send> + Sync>(
        &self,
        seen: &FleetState,
        request: &R,
    ) -> Result<BTreeMap<String, R::Answer>, FleetError> {
        let nodes: Vec<&Connection> = seen.own.keys().filter_map(|name| self.connections.get(name)).collect();
        let answers =
            in_parallel(&nodes, PARALLEL_QUERIES, |node| Ok((node.name.clone(), node.query(request)?)));
        Ok(all(answers)?.into_iter().collect())
    }

    /// Returns the cluster's values for the fields outside the kubeadm documents.
    pub(crate) fn ask_fields(&self, member: &Connection) -> Result<ClusterFields, FleetError> {
        member.query(&ObserveClusterFields { network: self.file.network_identity().into() })
    }

    /// Compares the bundle with the hosts that could become nodes without it. They may have been prepared from another
    /// bundle, or from packages.
    fn ask_prepared(
        &self,
        hosts: &BTreeMap<String, Dated>,
    ) -> Result<BTreeMap<String, BundleChanges>, FleetError> {
        let prepared = |host: &HostSpec| {
            let (facts, _) = hosts.get(&host.name).filter(|_| host.state == State::Present)?;
            let connection = self.connections.get(&host.name)?;
            let is_node = facts.node.is_some() && facts.unfinished.is_none();
            if is_node || !facts.is_prepared_for(&self.file.kubernetes_version) {
                return None;
            }
            Some((connection, CompareBundle(self.file.bundle_contents(host, connection.processor)?)))
        };
        let asked: Vec<_> = self.file.hosts.iter().filter_map(prepared).collect();
        ask_each(&asked)
    }

    /// Returns how each node differs from its own settings in the file. Patches can contain secrets, so only nodes of
    /// the member's cluster are asked.
    fn ask_nodes(
        &self,
        hosts: &BTreeMap<String, Dated>,
        member: &str,
    ) -> Result<BTreeMap<String, OwnChanges>, FleetError> {
        let authority = hosts.get(member).map(|(facts, _)| &facts.authority);
        let node = |host: &HostSpec| {
            let (facts, _) = hosts.get(&host.name).filter(|_| host.state == State::Present)?;
            let is_node = facts.node.as_ref() == Some(&host.name) && facts.unfinished.is_none();
            let connection = self.connections.get(&host.name)?;
            let mut settings =
                (is_node && Some(&facts.authority) == authority).then(|| self.file.own_settings(host))?;
            // Skip the comparison for a node of another version, because its upgrade installs the whole bundle anyway.
            let bundle = self.file.bundle_contents(host, connection.processor);
            settings.bundle = bundle.filter(|bundle| facts.kubelet.as_ref() == Some(&bundle.version));
            Some((connection, CompareOwnSettings(settings)))
        };
        let nodes: Vec<_> = self.file.hosts.iter().filter_map(node).collect();
        ask_each(&nodes)
    }
}

/// Sends each host its own request, and returns the answers by host.
fn ask_each<R: Served<Answer: Send> + Sync>(
    asked: &[(&Connection, R)],
) -> Result<BTreeMap<String, R::Answer>, FleetError> {
    let answers =
        in_parallel(asked, PARALLEL_QUERIES, |(host, request)| Ok((host.name.clone(), host.query(request)?)));
    Ok(all(answers)?.into_iter().collect())
}

impl<'a> Arrival<'a> {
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

impl Fleet<'_> {
    /// Gathers the state of all hosts and of the cluster again.
    pub fn look(
        &self,
        earlier: &FleetState,
        on_wait: impl Fn(&str, &str) + Sync,
    ) -> Result<FleetState, FleetError> {
        let seen = self.survey(self.facts(on_wait)?, earlier.silent.clone())?;
        Ok(FleetState { off: earlier.off.clone(), ..seen })
    }

    /// The nodes of the cluster, if there is one.
    pub fn nodes(&self, hosts: &BTreeMap<String, Dated>) -> Result<Vec<KnownNode>, FleetError> {
        let member = member(self.file, hosts).and_then(|host| self.connections.get(&host.name));
        member.map_or(Ok(Vec::new()), |member| member.query(&ListNodes))
    }

    /// Returns what others have changed on each node since its baseline was recorded. A change to a cluster object is
    /// reported for one node only. Also returns the nodes that have no baseline.
    fn edits(&self, hosts: &BTreeMap<String, Dated>) -> Result<(Vec<Edited>, Vec<String>), FleetError> {
        let is_node = |(facts, _): &Dated| facts.node.is_some() && facts.unfinished.is_none();
        let nodes = self.connections.values().filter(|it| hosts.get(&it.name).is_some_and(is_node));
        let nodes: Vec<&Connection> = nodes.collect();
        let ask = |node: &&Connection| Ok((node.name.clone(), node.query(&ListDrift)?));
        let (mut found, mut without_baseline) = (Vec::new(), Vec::new());
        for (host, edits) in all(in_parallel(&nodes, PARALLEL_QUERIES, ask))? {
            match edits {
                Some(edits) => found.push(Edited { host, edits }),
                None => without_baseline.push(host),
            }
        }
        let mut reported = BTreeSet::new();
        for edited in &mut found {
            edited.edits.retain(|edit| edit.is_of_host() || reported.insert(edit.clone()));
        }
        found.retain(|edited| !edited.edits.is_empty());
        Ok((found, without_baseline))
    }
}
