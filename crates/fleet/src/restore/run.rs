//! Carries out the steps of a restore. The first failure ends it.

use std::collections::BTreeMap;

use lifecycle::backup::{Inventory, Ownership};
use lifecycle::etcd::survivor::MemberOrder;
use serde_json::{Value, json};

use super::{Course, Data, Remains, Restore};
use crate::FleetError;
use crate::agent::Question;
use crate::apply::{Site, Supply, UNUSED_TOKEN, documents};
use crate::connection::{Connection, Upload};
use crate::file::Role;
use crate::hosts::all;
use crate::parallel::in_parallel;
use crate::plan::{Action, Plan, Step};
use crate::run::{HostEvent, PARALLEL_STEPS};

/// What a restore works with.
#[derive(Clone, Copy)]
pub struct RestoreOrder<'a> {
    /// From [`Restore::plan`].
    pub plan: &'a Plan,
    /// What the plan was made of.
    pub remains: &'a Remains,
    /// What was decided.
    pub course: &'a Course,
    /// The copy, and its key.
    pub files: [&'a Upload; 2],
    /// What the copy holds.
    pub copy: &'a Inventory,
    /// The hosts that are declared gone.
    pub gone: &'a [String],
    /// Whether `etcd restore` may replace a cluster that works.
    pub is_forced: bool,
    /// The bundles that hosts need, by their processor.
    pub bundles: &'a BTreeMap<&'static str, Supply>,
    /// Receives the events, each with the name of its host.
    pub on_event: &'a (dyn Fn(&str, HostEvent<'_>) + Sync),
}

impl Restore<'_> {
    /// Returns the directories in which hosts keep the data that was replaced.
    pub fn carry_out(&self, order: RestoreOrder<'_>) -> Result<BTreeMap<String, String>, FleetError> {
        let (preparing, restoring): (Vec<&Step>, Vec<&Step>) =
            order.plan.steps.iter().partition(|step| step.action < Action::Init);
        let hosts: Vec<&str> = self.nodes.file.hosts.iter().map(|host| host.name.as_str()).collect();
        let prepare = |host: &&str| {
            preparing
                .iter()
                .filter(|step| step.host == *host)
                .try_for_each(|step| self.step(order, step).map(drop))
        };
        all(in_parallel(&hosts, PARALLEL_STEPS, prepare))?;

        let (mut former, mut halted) = (BTreeMap::new(), Vec::new());
        for step in &restoring {
            halted.extend((step.action == Action::Halt).then_some(&step.host));
            let report = self.step(order, step).inspect_err(|_| {
                // If the data is as it was, the former cluster goes on.
                let is_unchanged = matches!(step.action, Action::Halt | Action::Restore);
                for host in halted.iter().filter(|_| is_unchanged) {
                    let _ = self
                        .connection(host)
                        .and_then(|host| host.query::<()>(&Question::Member(MemberOrder::Start)));
                }
            })?;
            former.extend(
                report["oldData"].as_str().map(|directory| (step.host.clone(), directory.to_owned())),
            );
        }
        let founder = restoring.iter().find(|step| step.action == Action::Refound).map(|step| &step.host);
        if let Some(first) = founder.or(order.course.control_plane.as_ref()) {
            self.step(order, &Step::new(first, Action::ForgetLost))?;
        }
        Ok(former)
    }

    fn step(&self, order: RestoreOrder<'_>, step: &Step) -> Result<Value, FleetError> {
        let (connection, tell) =
            (self.connection(&step.host)?, |event: HostEvent<'_>| (order.on_event)(&step.host, event));
        let host =
            self.nodes.file.hosts.iter().chain(&self.etcd.file.hosts).find(|host| host.name == step.host);
        let site = Site {
            connection,
            host: host.ok_or_else(|| FleetError::unfit(&step.host, "it is not in the file", None))?,
            event: &|event| tell(HostEvent::Event(event)),
        };
        tell(HostEvent::Begun(step.action));
        let done = self.perform(order, step.action, site);
        tell(done.as_ref().map_or_else(HostEvent::Failed, |_| HostEvent::Done(step.action)));
        done
    }

    fn perform(&self, order: RestoreOrder<'_>, action: Action, site: Site<'_>) -> Result<Value, FleetError> {
        let (fleet, node) = (self.nodes, site.connection);
        let operate = |words: &[&str]| node.operate(words, &[], site.event);
        let done = match (action, order.bundles.get(node.processor)) {
            (Action::Prepare, Some(bundle)) => fleet.prepare(site, bundle),
            (Action::AddImages, Some(bundle)) => fleet.add_images(site, bundle, false),
            (Action::StartProxy, _) => fleet.start_proxy(site, &order.plan.api_servers),
            (Action::Halt, _) => node.query(&Question::Member(MemberOrder::Halt)),
            (Action::Restore, _) => {
                let force = order.is_forced.then_some("--force");
                return with_copy(order, node, |copy, key| {
                    operate(
                        &[&["etcd", "restore", copy, "--key-file", key, "--yes"], force.as_slice()].concat(),
                    )
                });
            }
            (Action::Recover, _) => return operate(&["etcd", "recover", "--yes"]),
            (Action::Rejoin, _) => {
                return operate(&["etcd", "rejoin", first_member(order), "--force", "--yes"]);
            }
            (Action::Reconcile, _) => {
                return with_copy(order, node, |copy, key| {
                    operate(&["etcd", "reconcile", "--pki", copy, "--key-file", key])
                });
            }
            (Action::Refound, _) => return self.refound(order, site),
            (Action::ForgetLost, _) => self.forget_lost(order, site),
            (action, _) => fleet.set_feature(site, action),
        };
        done.map(|()| Value::Null)
    }

    /// Restores the copy on an empty host, and builds a control plane on it.
    fn refound(&self, order: RestoreOrder<'_>, site: Site<'_>) -> Result<Value, FleetError> {
        let (fleet, node, host) = (self.nodes, site.connection, site.host);
        // An interrupted `init` must not go on with data of an earlier attempt, or of no copy at all.
        if order.remains.hosts.get(&host.name).is_some_and(|(facts, _)| facts.unfinished.is_some()) {
            site.operate(&["reset", "--yes", "--allow-quorum-loss"], &[])?;
            fleet.set_feature(site, Action::PlaceFiles)?;
        }
        let address = host.internal_address.map(|address| format!("--apiserver-advertise-address={address}"));
        let report = with_copy(order, node, |copy, key| {
            let words = ["etcd", "restore", copy, "--key-file", key, "--yes", "--node-name", &host.name];
            node.operate(&[&words, address.as_deref().as_slice()].concat(), &[], site.event)
        })?;
        let missing: Vec<&str> =
            report["missing"].as_array().into_iter().flatten().filter_map(Value::as_str).collect();
        if !missing.is_empty() {
            let reason = format!("the control plane needs files that the copy lacks: {}", missing.join(", "));
            return Err(FleetError::unfit(
                &host.name,
                &reason,
                Some("put them on the control-plane hosts, and run the command again".into()),
            ));
        }
        let mut first = fleet.complete(host.creating(), site)?;
        first["bootstrapTokens"] = json!([{ "ttl": UNUSED_TOKEN }]);
        let ignored =
            fleet.file.ignore_preflight_errors.iter().map(String::as_str).chain(report["ignore"].as_str());
        first["nodeRegistration"]["ignorePreflightErrors"] = ignored.collect();
        let mut stored = order.copy.documents.clone();
        if let (Some(cluster), Some(endpoint)) = (stored.first_mut(), fleet.file.endpoint_address()) {
            cluster["controlPlaneEndpoint"] = endpoint.into();
        }
        let hardened = (report["hardened"] == true).then_some("--hardened");
        let words =
            ["init", "--config", "/dev/stdin"].into_iter().chain(hardened).chain(fleet.without_timers());
        site.operate(&words.collect::<Vec<_>>(), documents(&[first], &stored).as_bytes())?;
        fleet.remember_new_node(
            site,
            order.plan.steps.iter().any(|step| step.action.needs_bundle() && step.host == host.name),
        )?;
        Ok(report)
    }

    /// The Nodes of empty hosts would keep them from joining. The cluster is also the owner of its backups from now on.
    fn forget_lost(&self, order: RestoreOrder<'_>, site: Site<'_>) -> Result<(), FleetError> {
        let file = self.nodes.file;
        let nodes =
            [Role::ControlPlane, Role::Worker].into_iter().flat_map(|role| order.remains.nodes(file, role));
        let mut living: Vec<String> =
            nodes.map(|(name, _)| name.to_owned()).chain([site.host.name.clone()]).collect();
        // A control-plane node that the file does not list may still work.
        living.extend(order.remains.members.iter().flat_map(|(_, member)| member.responding.clone()));
        let lost = file.hosts.iter().map(|host| &host.name).chain(order.gone).cloned().collect();
        site.connection.query::<()>(&Question::ForgetLost {
            lost,
            living,
            is_rewound: order.course.data != Data::Living,
        })?;
        self.nodes.schedule_backups(site, Ownership::TakeOver)
    }

    /// Lets the surviving workers register again, if they joined after the copy was made.
    pub fn recall_workers(&self, remains: &Remains) -> Result<(), FleetError> {
        let workers: Vec<&str> = remains.nodes(self.nodes.file, Role::Worker).map(|(name, _)| name).collect();
        all(in_parallel(&workers, PARALLEL_STEPS, |host| {
            self.connection(host)?.operate(&["etcd", "reconcile"], &[], |_| {})
        }))
        .map(drop)
    }
}

/// The client URL of the member that the others join.
fn first_member<'a>(order: RestoreOrder<'a>) -> &'a str {
    let first = order.plan.steps.iter().find(|step| matches!(step.action, Action::Restore | Action::Recover));
    order
        .remains
        .members
        .iter()
        .find(|(host, _)| first.is_some_and(|step| step.host == *host))
        .map_or("", |(_, member)| &member.client_url)
}

/// Calls `work` with the paths of the copy and its key on a host, which keeps neither.
fn with_copy(
    order: RestoreOrder<'_>,
    node: &Connection,
    work: impl FnOnce(&str, &str) -> Result<Value, FleetError>,
) -> Result<Value, FleetError> {
    let [copy, key] = order.files;
    let (copy, key) = (node.bring_file("copy.tar.age", copy)?, node.bring_file("copy.key", key)?);
    let done = work(&copy, &key);
    let forgotten = node.forget_file(&key).and(node.forget_file(&copy));
    done.and_then(|report| forgotten.map(|()| report))
}
