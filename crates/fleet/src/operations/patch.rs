//! `cluster patch`: its plan, and its end. The order of hosts is that of upgrades.

use std::collections::{BTreeMap, BTreeSet};

use host::parallel::in_parallel;
use lifecycle::function_check::requests::ListUncheckedNodes;
use lifecycle::maintenance::patch::{Order, PatchOutcome, Prospect};
use lifecycle::maintenance::requests::{ForgetPatch, PlanPatch};
use lifecycle::settings::KnownNode;

use crate::FleetError;
use crate::connection::Connection;
use crate::connection::hosts::{Dated, Fleet, PARALLEL_QUERIES, all};
use crate::observed::{member, only_own_nodes};
use crate::plan::{Action, Plan, Step, Topology};

const NOTHING_CHANGED: &str = "no host is patched";

/// What a patch means for a cluster.
#[derive(Clone, Debug)]
pub struct Maintenance {
    /// It has a step for each host with work.
    pub plan: Plan,
    /// By host.
    pub prospects: BTreeMap<String, Prospect>,
    /// The nodes of the cluster.
    pub nodes: Vec<KnownNode>,
}

impl Fleet<'_> {
    /// The nodes that a patch of other nodes has to examine: an earlier run has drained them or has not seen them work again, or
    /// somebody may be changing them.
    pub fn nodes_in_maintenance(
        &self,
        hosts: &BTreeMap<String, Dated>,
    ) -> Result<BTreeSet<String>, FleetError> {
        let member = member(self.file, hosts).and_then(|host| self.connections.get(&host.name));
        let unchecked =
            member.map(|member| member.query(&ListUncheckedNodes)).transpose()?.unwrap_or_default();
        let is_drained = |node: &KnownNode| node.is_cordoned_by_us || node.is_cordoned && node.is_ready;
        let drained = self.nodes(hosts)?.into_iter().filter(is_drained).map(|node| node.name);
        Ok(drained.chain(unchecked.into_keys()).collect())
    }

    /// Asks the nodes what they would do. `only` limits them, unless it is empty.
    pub fn plan_patch(
        &self,
        hosts: &BTreeMap<String, Dated>,
        only: &[String],
        order: &Order,
    ) -> Result<Maintenance, FleetError> {
        only_own_nodes(self.file, hosts, NOTHING_CHANGED)?;
        let nodes = self.nodes(hosts)?;
        let is_meant = |it: &&Connection| only.is_empty() || only.contains(&it.name);
        let meant: Vec<&Connection> = self.connections.values().filter(is_meant).collect();
        if let Some(stranger) = meant.iter().find(|it| nodes.iter().all(|node| node.name != it.name)) {
            let help = "apply the file first, or leave the host out with --hosts";
            return Err(FleetError::unfit(&stranger.name, "it is no node of the cluster", Some(help.into())));
        }
        let look = |it: &&Connection| Ok((it.name.clone(), it.query(&PlanPatch(order.clone()))?));
        let mut prospects: BTreeMap<_, _> =
            all(in_parallel(&meant, PARALLEL_QUERIES, look))?.into_iter().collect();
        let has_work = |name: &&String| prospects.get(*name).is_some_and(|it| it.has_work() && !it.is_done);
        let steps = self.file.hosts.iter().map(|host| &host.name).filter(has_work);
        // A node that an earlier run has left behind counts as down, so it comes first.
        let is_down = |node: &&KnownNode| {
            !node.is_ready || prospects.get(&node.name).is_some_and(|it| it.is_unfinished)
        };
        let mut plan = Plan {
            steps: steps.map(|name| Step::new(name, Action::Maintain)).collect(),
            member: member(self.file, hosts).map(|host| host.name.clone()),
            down: nodes.iter().filter(is_down).map(|node| node.name.clone()).collect(),
            patch: Some(order.clone()),
            topology: Topology::of(hosts, &nodes),
            ..Plan::default()
        };
        plan.verdicts =
            self.verdicts(plan.member.as_deref(), plan.steps.iter().map(|step| step.host.as_str()));
        plan.refuse_obstacles(self.file, |step| {
            prospects.get(&step.host).map(|it| it.refusable(order)).unwrap_or_default()
        })?;
        for (host, verdict) in &plan.verdicts {
            prospects.entry(host.clone()).and_modify(|prospect| prospect.remark_on(order, verdict));
        }
        Ok(Maintenance { plan, prospects, nodes })
    }

    /// Ends a run that has patched all its hosts. Until then, they remember it, so that an interrupted run does not repeat them.
    /// Returns what the run has left on each host that it has patched.
    pub fn end_patch(
        &self,
        hosts: impl Iterator<Item = impl AsRef<str>>,
    ) -> Result<BTreeMap<String, PatchOutcome>, FleetError> {
        let hosts: Vec<&Connection> = hosts.filter_map(|name| self.connections.get(name.as_ref())).collect();
        let end = |it: &&Connection| Ok(it.query(&ForgetPatch)?.map(|outcome| (it.name.clone(), outcome)));
        Ok(all(in_parallel(&hosts, PARALLEL_QUERIES, end))?.into_iter().flatten().collect())
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use lifecycle::agent::facts::HostFacts;
    use lifecycle::function_check::{BeforeChange, FormerWorkloads, FunctionReport};
    use serde_json::json;

    use super::*;
    use crate::file::ClusterFile;

    #[test]
    fn drained_and_unchecked_nodes_are_in_maintenance_but_one_that_is_off_is_not() {
        let text = "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nkubernetesVersion: v1.37.0\n\
                    hosts: [{name: cp1, role: control-plane}]\n";
        let file = ClusterFile::parse(Path::new("cluster.yaml"), text).unwrap();
        let node = |name: &str, is_ready, is_cordoned, is_cordoned_by_us| KnownNode {
            name: name.into(),
            is_ready,
            is_cordoned,
            is_cordoned_by_us,
            ..KnownNode::default()
        };
        let arrival = Fleet::played(&file, move |_, call| {
            Ok(match call.name().as_str() {
                "facts" => json!(HostFacts {
                    node: Some("cp1".into()),
                    is_control_plane: true,
                    ..HostFacts::default()
                }),
                "nodes" => json!([
                    node("ready", true, false, false),
                    node("off", false, true, false),
                    node("rebooting", false, true, true),
                    node("drained", true, true, false),
                ]),
                _ => {
                    json!({ "unchecked": BeforeChange { verdict: FunctionReport::default(), workloads: FormerWorkloads::default() } })
                }
            })
        });
        let found = arrival.fleet.nodes_in_maintenance(&arrival.hosts).unwrap();
        assert_eq!(Vec::from_iter(found), ["drained", "rebooting", "unchecked"]);
    }
}
