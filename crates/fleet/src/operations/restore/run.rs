//! Carries out the steps of a restore. The first failure ends it, unless it can be left to the user as a task.

use std::collections::BTreeSet;

use host::parallel::in_parallel;
use lifecycle::agent::requests::{ForgetLostNodes, ObserveFacts};
use lifecycle::backup::Inventory;
use lifecycle::drift::requests::{ListDrift, RecordBaseline, RecordRunStart};
use lifecycle::etcd::requests::{
    HaltMember, RecordRestore, SetMemberAside, StartMember, StartMemberAndWait, VerifyUploadedBackup,
};
use lifecycle::etcd::restore::uploaded;
use lifecycle::etcd::restore_notes::{RestoreRecord, RestoredInit, Task};
use lifecycle::reconcile::RECONCILE_COMMAND;
use serde_json::json;

use super::leftovers::StepReport;
use super::steps::is_preparation;
use super::{BackupWish, Choice, Course, Data, Leftovers, Remains, Restore, RestoreWish};
use crate::FleetError;
use crate::connection::hosts::all;
use crate::connection::interrupt;
use crate::connection::{Connection, Site, Upload};
use crate::file::Role;
use crate::plan::{Action, Plan, Step};
use crate::run::creation::{UNUSED_TOKEN, documents};
use crate::run::supply::Supplies;
use crate::run::{HostEvent, PARALLEL_STEPS};

/// A backup on this machine.
pub struct RestoreSource {
    /// Its path at the target, or the file that the user has named.
    pub name: String,
    /// Its file, and its key.
    pub files: [Upload; 2],
    /// What it holds.
    pub inventory: Inventory,
}

/// What a restore works with.
#[derive(Clone, Copy)]
pub(super) struct RestoreOrder<'a> {
    /// From [`Restore::plan`].
    pub plan: &'a Plan,
    /// What the plan was made of.
    pub remains: &'a Remains,
    /// What was decided.
    pub course: &'a Course,
    /// What the user has asked for.
    pub wish: &'a RestoreWish,
    /// The backup, if the course needs one.
    pub source: Option<&'a RestoreSource>,
    /// The hosts that are declared gone.
    pub gone: &'a [String],
    /// The bundles that hosts need, by their processor.
    pub supplies: &'a Supplies,
    /// Receives the events, each with the name of its host.
    pub on_event: &'a (dyn Fn(&str, HostEvent<'_>) + Sync),
}

impl<'a> RestoreOrder<'a> {
    /// The record of this run, or of the one that it resumes.
    pub fn record(&self) -> RestoreRecord {
        let (course, twin_of) = (self.course, self.course.twin_of.clone());
        let moved_endpoint = course.moved_endpoint.clone();
        if let Some(record) = &course.resumed {
            return RestoreRecord { twin_of, moved_endpoint, ..record.clone() };
        }
        let source =
            self.source.filter(|_| matches!(course.data, Data::Copy(_)) || course.control_plane.is_none());
        let survivor = || self.remains.member(course.first(self.remains)?)?.cluster.clone();
        RestoreRecord {
            began: self.wish.now,
            backup: source.map(|source| source.name.clone()),
            digest: source.map(|source| source.files[0].digest.clone()),
            cluster: source.map_or_else(survivor, |source| source.inventory.cluster.clone()),
            is_practice: self.wish.backups == BackupWish::Practice,
            twin_of,
            moved_endpoint,
            is_founding: course.control_plane.is_none(),
            is_past_return: self.remains.is_past_return() && !self.remains.halted().is_empty(),
            ..RestoreRecord::default()
        }
    }

    pub(super) fn source(&self, host: &str) -> Result<&'a RestoreSource, FleetError> {
        self.source.ok_or_else(|| FleetError::unfit(host, "it needs a backup, and none was fetched", None))
    }
}

impl Restore<'_> {
    /// Runs the steps that [`Self::prepare`] has left, and removes the lost nodes. No uploaded file stays.
    pub fn carry_out(&self, order: RestoreOrder<'_>) -> Result<Leftovers, FleetError> {
        let left = self.change_hosts(order).inspect_err(|_| self.remove_uploads_after_failure())?;
        self.remove_uploads().map(|()| left)
    }

    fn change_hosts(&self, order: RestoreOrder<'_>) -> Result<Leftovers, FleetError> {
        let record = order.record();
        let mut left = Leftovers { tasks: record.tasks.clone(), ..Leftovers::default() };
        let listed = self.nodes.file.hosts.iter().chain(&self.etcd.file.hosts).map(|host| &host.name);
        let handled: Vec<&str> = listed.chain(order.gone).map(String::as_str).collect();
        let mut run = |order: RestoreOrder<'_>, step: &Step| -> Result<StepReport, FleetError> {
            let report = self.step(order, step).or_else(|error| self.leave_as_task(order, step, error))?;
            left.add(&step.host, &report, &handled);
            Ok(report)
        };
        let changes = order.plan.steps.iter().filter(|step| !is_preparation(step.action));
        let (clearing, rest): (Vec<&Step>, Vec<&Step>) =
            changes.partition(|step| matches!(step.action, Action::SetAside | Action::Reset));
        clearing.into_iter().try_for_each(|step| run(order, step).map(drop))?;
        let remains = order.remains.without(&order.course.displaced);
        let order = RestoreOrder { remains: &remains, ..order };

        let (preparing, restoring): (Vec<&Step>, Vec<&Step>) =
            rest.into_iter().partition(|step| step.action <= Action::StartProxy);
        let hosts: Vec<&str> = self.nodes.file.hosts.iter().map(|host| host.name.as_str()).collect();
        let prepare = |host: &&str| {
            preparing
                .iter()
                .filter(|step| step.host == *host)
                .try_for_each(|step| self.step(order, step).map(drop))
        };
        all(in_parallel(&hosts, PARALLEL_STEPS, prepare))?;

        let first = order.course.first(&remains).filter(|_| order.course.data != Data::Living);
        first.map_or(Ok(()), |host| self.save(host, &record))?;
        for step in &restoring {
            let report = run(order, step).inspect_err(|_| {
                if matches!(step.action, Action::Halt | Action::Restore | Action::Recover) {
                    // If that fails too, the members stay halted, and `status` names both ways out.
                    let _ = self
                        .observe(|_, _| {})
                        .and_then(|now| self.abort(RestoreOrder { remains: &now, ..order }));
                }
            })?;
            if report.tasks.iter().any(Task::finishes_restore) {
                // The host still has the keys of the backup, so it needs no second upload.
                run(RestoreOrder { source: None, ..order }, &Step::new(&step.host, Action::Reconcile))?;
            }
        }
        let founder =
            restoring.iter().find(|step| step.action == Action::Refound).map(|step| step.host.as_str());
        if let Some(host) = founder.or(order.course.control_plane.as_deref()) {
            let removed = self.step(order, &Step::new(host, Action::ForgetLost))?.removed_nodes;
            left.tasks.retain(|task| !removed.contains(&task.node));
        }
        // The founder of an interrupted run has the record too, if etcd is external.
        let holders = remains
            .notes()
            .filter(|(_, notes)| notes.record.as_ref().is_some_and(|own| own.began == record.began));
        let holders: BTreeSet<&str> = holders.map(|(host, _)| host).chain(first).chain(founder).collect();
        let cleaned = RestoreRecord { is_cleaned: true, tasks: left.tasks.clone(), ..record };
        holders.into_iter().try_for_each(|host| self.save(host, &cleaned))?;
        Ok(left)
    }

    /// Turns a failed reconciliation on the first member's node into the report of a task, so that the other members can rejoin. They
    /// must wait only while the data needs keys that their API servers lack.
    fn leave_as_task(
        &self,
        order: RestoreOrder<'_>,
        step: &Step,
        error: FleetError,
    ) -> Result<StepReport, FleetError> {
        let FleetError::Command { reason, .. } = &error else { return Err(error) };
        let reason = format!("reconciling has failed: {reason}");
        if step.action != Action::Reconcile || order.course.first(order.remains) != Some(step.host.as_str()) {
            return Err(error);
        }
        let facts = self.connection(&step.host)?.query(&ObserveFacts);
        if !facts.is_ok_and(|facts| !facts.restore.has_borrowed_keys && facts.restore.damage.is_none()) {
            return Err(error);
        }
        let task = Task { node: step.host.clone(), reason, command: RECONCILE_COMMAND.into() };
        Ok(StepReport { tasks: vec![task], ..StepReport::default() })
    }

    /// Lets the former cluster go on, if the hosts show that no data was replaced.
    fn abort(&self, order: RestoreOrder<'_>) -> Result<(), FleetError> {
        self.give_up(order.remains, &super::decide_abort(order.remains, order.wish)?, order.on_event)
    }

    /// Carries out the steps of [`super::decide_abort`], and removes the records and the uploads.
    pub fn give_up(
        &self,
        remains: &Remains,
        steps: &[Step],
        on_event: &dyn Fn(&str, HostEvent<'_>),
    ) -> Result<(), FleetError> {
        for Step { host, action, .. } in steps {
            on_event(host, HostEvent::Begun(*action));
            let started = self.connection(host)?.query(&StartMember);
            on_event(host, started.as_ref().map_or_else(HostEvent::Failed, |()| HostEvent::Done(*action)));
            started?;
        }
        self.forget_records(remains)?;
        self.remove_uploads()
    }

    fn save(&self, host: &str, record: &RestoreRecord) -> Result<(), FleetError> {
        self.connection(host)?.query(&RecordRestore(record.clone()))
    }

    pub(super) fn step(&self, order: RestoreOrder<'_>, step: &Step) -> Result<StepReport, FleetError> {
        let (connection, tell) =
            (self.connection(&step.host)?, |event: HostEvent<'_>| (order.on_event)(&step.host, event));
        let host =
            self.nodes.file.hosts.iter().chain(&self.etcd.file.hosts).find(|host| host.name == step.host);
        let site = Site {
            connection,
            host: host.ok_or_else(|| FleetError::unfit(&step.host, "it is not in the file", None))?,
            event: &|event| tell(HostEvent::Event(event)),
        };
        interrupt::check()?;
        tell(HostEvent::Begun(step.action));
        let done = self.perform(order, step.action, site);
        tell(done.as_ref().map_or_else(HostEvent::Failed, |_| HostEvent::Done(step.action)));
        done
    }

    fn perform(
        &self,
        order: RestoreOrder<'_>,
        action: Action,
        site: Site<'_>,
    ) -> Result<StepReport, FleetError> {
        let (fleet, node) = (self.nodes, site.connection);
        let operate = |words: &[&str]| node.operate_for_report(words, &[], site.event);
        let done = match action {
            Action::Prepare | Action::InstallPackages | Action::InstallRuntime => {
                fleet.install(site, action, order.supplies)
            }
            Action::AddImages => fleet.add_images(site, order.supplies.of(action, site)?, false),
            Action::StartProxy => fleet.start_proxy(site, &order.plan.api_servers),
            Action::CheckRoom => node.query(&order.duty_check(&site.host.name)?).map(|warning| {
                if let Some(message) = warning {
                    (site.event)(&json!({ "event": "warning", "message": message }));
                }
            }),
            Action::UploadBackup => order.upload(node),
            Action::VerifyBackup => {
                node.query(&VerifyUploadedBackup { force: order.wish.choice == Choice::Force })
            }
            Action::SetAside => {
                self.save(&site.host.name, &RestoreRecord { is_past_return: true, ..order.record() })?;
                let old_data = node.query(&SetMemberAside)?.map(|path| path.display().to_string());
                return Ok(StepReport { old_data, ..StepReport::default() });
            }
            Action::Reset => site.reset_for_restore().and_then(|()| fleet.stop_proxy(site)),
            Action::Halt => node.query(&HaltMember),
            Action::Start => node.query(&StartMemberAndWait),
            Action::Restore => {
                let force = (order.wish.choice == Choice::Force).then_some("--force");
                return with_copy(order, node, |copy, key| {
                    operate(
                        &[&["etcd", "restore", copy, "--key-file", key, "--yes"], force.as_slice()].concat(),
                    )
                });
            }
            Action::Recover => return operate(&["etcd", "recover", "--yes"]),
            Action::Rejoin => {
                let first = order.course.first(order.remains).and_then(|host| order.remains.member(host));
                return operate(&[
                    "etcd",
                    "rejoin",
                    first.map_or("", |it| &it.client_url),
                    "--force",
                    "--yes",
                ]);
            }
            // `etcd restore` has given its own node the keys of the backup.
            Action::Reconcile if order.source.is_none() => return operate(&["etcd", "reconcile"]),
            Action::Reconcile => {
                return with_copy(order, node, |copy, key| {
                    operate(&["etcd", "reconcile", "--pki", copy, "--key-file", key])
                });
            }
            Action::Refound => return self.refound(order, site),
            Action::SwitchEndpoint => {
                let moved = order.course.moved_endpoint.as_ref();
                moved.map_or(Ok(()), |moved| follow_endpoint(site, &moved.to))
            }
            Action::ForgetLost => {
                let removed_nodes = self.forget_lost(order, site)?;
                return Ok(StepReport { removed_nodes, ..StepReport::default() });
            }
            action => fleet.set_feature(site, action),
        };
        done.map(|()| StepReport::default())
    }

    /// Restores the backup on an empty host. Returns the report, and the options for `init`.
    fn restore_on_empty_host(
        &self,
        order: RestoreOrder<'_>,
        site: Site<'_>,
    ) -> Result<(StepReport, RestoredInit), FleetError> {
        let (node, host, record) = (site.connection, site.host, order.record());
        if let Some((facts, _)) =
            order.remains.hosts.get(&host.name).filter(|(facts, _)| facts.unfinished.is_some())
        {
            let own = facts.restore.record.as_ref().filter(|own| own.began == record.began);
            if let Some(init) = own.and_then(|own| own.init.clone()) {
                return Ok((StepReport::default(), init));
            }
            // An interrupted `init` must not go on with the data of another backup, or of none at all.
            site.reset_for_restore()?;
            self.nodes.set_feature(site, Action::PlaceFiles)?;
        }
        self.save(&host.name, &record)?;
        let address = host.internal_address.map(|address| format!("--apiserver-advertise-address={address}"));
        let report = with_copy(order, node, |copy, key| {
            let words = ["etcd", "restore", copy, "--key-file", key, "--yes", "--node-name", &host.name];
            node.operate_for_report(&[&words, address.as_deref().as_slice()].concat(), &[], site.event)
        })?;
        if !report.missing.is_empty() {
            let reason =
                format!("the control plane needs files that the backup lacks: {}", report.missing.join(", "));
            return Err(FleetError::unfit(
                &host.name,
                &reason,
                Some("put them on the control-plane hosts, and run the command again".into()),
            ));
        }
        let init = RestoredInit { is_hardened: report.hardened, ignored_check: report.ignore.clone() };
        self.save(&host.name, &RestoreRecord { init: Some(init.clone()), ..record })?;
        Ok((report, init))
    }

    /// Builds the first control plane on an empty host, from the backup.
    fn refound(&self, order: RestoreOrder<'_>, site: Site<'_>) -> Result<StepReport, FleetError> {
        let (fleet, host) = (self.nodes, site.host);
        let (report, init) = self.restore_on_empty_host(order, site)?;
        let mut first = fleet.complete(host.creating(), site)?;
        first["bootstrapTokens"] = json!([{ "ttl": UNUSED_TOKEN }]);
        let ignored = fleet
            .file
            .ignore_preflight_errors
            .iter()
            .map(String::as_str)
            .chain(init.ignored_check.as_deref());
        first["nodeRegistration"]["ignorePreflightErrors"] = ignored.collect();
        let mut stored = order.source(&host.name)?.inventory.documents.clone();
        if let (Some(cluster), Some(endpoint)) = (stored.first_mut(), fleet.file.endpoint_address()) {
            cluster["controlPlaneEndpoint"] = endpoint.into();
        }
        let hardened = init.is_hardened.then_some("--hardened");
        let words =
            ["init", "--config", "/dev/stdin"].into_iter().chain(hardened).chain(fleet.without_timers());
        site.operate(&words.collect::<Vec<_>>(), documents(&[first], &stored).as_bytes())?;
        fleet.remember_new_node(
            site,
            order.plan.steps.iter().any(|step| step.action.needs_bundle() && step.host == host.name),
        )?;
        Ok(report)
    }

    /// The Nodes of empty hosts would keep them from joining. Returns the nodes that were removed.
    fn forget_lost(&self, order: RestoreOrder<'_>, site: Site<'_>) -> Result<Vec<String>, FleetError> {
        let file = self.nodes.file;
        let nodes =
            [Role::ControlPlane, Role::Worker].into_iter().flat_map(|role| order.remains.nodes(file, role));
        let mut living: Vec<String> =
            nodes.map(|(name, _)| name.to_owned()).chain([site.host.name.clone()]).collect();
        // A control-plane node that the file does not list may still work.
        living.extend(order.remains.members.iter().flat_map(|(_, member)| member.responding.clone()));
        let lost = file.hosts.iter().map(|host| &host.name).chain(order.gone).cloned().collect();
        let is_cleaned = order.course.resumed.as_ref().is_some_and(|record| record.is_cleaned);
        site.connection.query(&ForgetLostNodes {
            lost,
            living,
            is_rewound: order.course.data != Data::Living && !is_cleaned,
        })
    }
}

/// Points a worker's kubelet to the endpoint. The change is this run's, so it must not count as drift.
fn follow_endpoint(site: Site<'_>, endpoint: &str) -> Result<(), FleetError> {
    let earlier = BTreeSet::from_iter(site.connection.query(&ListDrift)?.unwrap_or_default());
    site.connection.query(&RecordRunStart { earlier: earlier.clone() })?;
    site.operate(&["endpoint", "set", endpoint], &[])?;
    site.connection.query(&RecordBaseline { earlier })
}

/// Calls `work` with the paths of the copy and its key on a host, which keeps neither.
fn with_copy(
    order: RestoreOrder<'_>,
    node: &Connection,
    work: impl FnOnce(&str, &str) -> Result<StepReport, FleetError>,
) -> Result<StepReport, FleetError> {
    // Members are halted while a verified backup is restored, so its digest is not computed once more.
    if !order.plans(&node.name, Action::VerifyBackup) {
        order.upload(node)?;
    }
    let (copy, key) = (uploaded::path(uploaded::BACKUP), uploaded::path(uploaded::KEY));
    let done = work(&copy, &key);
    let forgotten = node.forget_file(&key).and(node.forget_file(&copy));
    done.and_then(|report| forgotten.map(|()| report))
}
