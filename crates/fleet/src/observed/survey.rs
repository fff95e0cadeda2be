//! Asks the cluster and its nodes how they differ from the cluster file.

use std::collections::{BTreeMap, BTreeSet};

use host::parallel::in_parallel;
use lifecycle::addons::requests::CompareAddons;
use lifecycle::agent::facts::HostFacts;
use lifecycle::agent::requests::{ObserveSituation, RenewUnits};
use lifecycle::encryption::requests::CompareEncryption;
use lifecycle::settings::features::Features;
use lifecycle::settings::features::requests::CompareFeatures;
use lifecycle::settings::own_settings::OwnSettings;
use lifecycle::settings::own_settings::requests::{CompareBundle, CompareOwnSettings};
use lifecycle::settings::shared_settings::ClusterFields;
use lifecycle::settings::shared_settings::requests::{CompareSettings, ObserveClusterFields};

use crate::FleetError;
use crate::connection::Connection;
use crate::connection::batch::Batch;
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
    /// Gathers the state of the hosts' cluster, if there is one, and of its nodes. Each host gets its requests in one round trip.
    pub(crate) fn survey(
        &self,
        hosts: BTreeMap<String, Dated>,
        silent: BTreeSet<String>,
    ) -> Result<FleetState, FleetError> {
        let member = member(self.file, &hosts).and_then(|host| self.connections.get(&host.name));
        let member_facts = member.and_then(|member| hosts.get(&member.name)).map(|(facts, _)| facts);
        let batch = |(name, host): (&str, &HostSpec)| {
            let (connection, (facts, _)) = self.connections.get(name).zip(hosts.get(name))?;
            let mut batch = Batch::to(connection);
            if member.is_some_and(|member| member.name == name) {
                self.ask_cluster(&mut batch);
            }
            self.ask_host(&mut batch, connection, (host, facts), member_facts);
            Some(batch)
        };
        let batches = Vec::from_iter(self.file.hosts_by_name().into_iter().filter_map(batch));
        let mut seen = FleetState { silent, ..FleetState::default() };
        let mut errors = Batch::send_all(&batches, &mut seen);
        // If the cluster does not even list its nodes, that explains the errors of the other hosts.
        let of_cluster =
            member.filter(|_| seen.nodes.is_empty()).and_then(|it| errors.remove(it.name.as_str()));
        if let Some(error) = of_cluster.or_else(|| FleetError::join(errors.into_values().collect())) {
            return Err(error);
        }
        report_objects_once(&mut seen.edits);
        seen.etcd_members = self.etcd_members(&hosts);
        seen.processors = self.connections.values().map(|host| (host.name.clone(), host.processor)).collect();
        seen.cluster_uid =
            member.filter(|_| self.file.backup.is_some()).and_then(|it| self.cluster_uid(&it.name));
        seen.manifests = ManifestChanges::observe(self.file, member)?;
        Ok(FleetState { hosts, ..seen })
    }

    /// Adds the requests about the whole cluster to the batch of the member.
    fn ask_cluster(&self, batch: &mut Batch<'_, FleetState>) {
        batch.add(&ListNodes, |seen, nodes| seen.nodes = nodes);
        batch.add(&CompareSettings { wanted: self.file.kubeadm.to_vec() }, |seen, found| {
            seen.settings = found
        });
        batch.add(&self.request_for_fields(), |seen, fields| seen.cluster = fields);
        if !self.file.addons.is_empty() {
            batch.add(&CompareAddons(self.file.addon_sizes()), |seen, found| seen.addons = found);
        }
        if let Some(wanted) = &self.file.encryption {
            batch.add(&CompareEncryption(wanted.goal()), |seen, found| seen.encryption = found);
        }
    }

    /// Adds the requests about a host itself to its batch. `member` are the facts of the member.
    fn ask_host<'c>(
        &self,
        batch: &mut Batch<'c, FleetState>,
        Connection { name, processor, .. }: &'c Connection,
        (host, facts): (&HostSpec, &HostFacts),
        member: Option<&HostFacts>,
    ) {
        let is_node = facts.node.is_some() && facts.unfinished.is_none();
        if is_node {
            batch.add(&ListDrift, |seen, edits| match edits {
                Some(edits) => seen.edits.push(Edited { host: name.clone(), edits }),
                None => seen.without_baseline.push(name.clone()),
            });
        }
        if host.state != State::Present {
            return;
        }
        let bundle = self.file.bundle_contents(host, processor);
        if !is_node {
            // A host that could become a node without the bundle may have been prepared from another one, or from packages.
            if let Some(bundle) = bundle.filter(|_| facts.is_prepared_for(&self.file.kubernetes_version)) {
                batch
                    .add(&CompareBundle(bundle), |seen, found| _ = seen.prepared.insert(name.clone(), found));
            }
            return;
        }
        // Patches and features can contain secrets, so only the nodes of the member's cluster get them.
        if facts.node.as_ref() != Some(name)
            || member.is_none_or(|member| member.authority != facts.authority)
        {
            return;
        }
        // The upgrade of a node with another version installs the whole bundle anyway.
        let bundle = bundle.filter(|bundle| facts.kubelet.as_ref() == Some(&bundle.version));
        let settings = CompareOwnSettings(OwnSettings { bundle, ..self.file.own_settings(host) });
        batch.add(&settings, |seen, found| _ = seen.own.insert(name.clone(), found));
        batch.add(&ObserveSituation, |seen, found| _ = seen.situations.insert(name.clone(), found));
        let features = self.file.features(host);
        if features != Features::default() {
            batch
                .add(&CompareFeatures(features), |seen, found| _ = seen.features.insert(name.clone(), found));
        }
    }

    /// Lets the timers and proxies of all nodes run this release.
    pub fn renew_units(&self, seen: &FleetState) -> Result<(), FleetError> {
        let nodes = Vec::from_iter(seen.own.keys().filter_map(|name| self.connections.get(name)));
        all(in_parallel(&nodes, PARALLEL_QUERIES, |node| node.query(&RenewUnits))).map(drop)
    }

    /// Returns the cluster's values for the fields outside the kubeadm documents.
    pub(crate) fn ask_fields(&self, member: &Connection) -> Result<ClusterFields, FleetError> {
        member.query(&self.request_for_fields())
    }

    fn request_for_fields(&self) -> ObserveClusterFields {
        ObserveClusterFields { network: self.file.network_identity().into() }
    }
}

/// Keeps a change to a cluster object for the first node that reports it, and only the nodes that then have a change.
fn report_objects_once(found: &mut Vec<Edited>) {
    let mut reported = BTreeSet::new();
    found.retain_mut(|edited| {
        edited.edits.retain(|edit| edit.is_of_host() || reported.insert(edit.clone()));
        !edited.edits.is_empty()
    });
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
}
