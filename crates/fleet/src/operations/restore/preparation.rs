//! What a restore does while the former cluster still runs: it checks the room of all members, backs up the data that it is going to
//! replace, and uploads and verifies the backup.

use cluster::artifacts::layout::ETCD_DATA_DIR;
use host::ShellWord;
use host::parallel::in_parallel;
use lifecycle::backup::Irreversible;
use lifecycle::etcd::preparation::RestoreDuty;
use lifecycle::etcd::requests::{CheckRestoreDuty, RemoveUploadedBackup};
use lifecycle::etcd::restore::uploaded;

use super::steps::is_preparation;
use super::{Data, REPEAT, Remains, Restore, RestoreOrder, RestoreWish};
use crate::FleetError;
use crate::connection::Connection;
use crate::connection::hosts::{PARALLEL_QUERIES, all};
use crate::file::Role;
use crate::plan::{Action, Step};

/// The advice if a restore ends before its first change.
pub(super) fn advice(remains: &Remains, wish: &RestoreWish) -> String {
    let advice = format!("{REPEAT}. This run has stopped nothing, and has replaced no data");
    match remains.halted().as_slice() {
        [] => advice,
        halted => format!(
            "{advice}\nAn earlier run has halted the etcd members of {}. To abort that run: kubewright cluster restore {} abort",
            halted.join(", "),
            ShellWord::of(&wish.path)
        ),
    }
}

impl RestoreOrder<'_> {
    /// Whether the plan has this step.
    pub(super) fn plans(&self, host: &str, action: Action) -> bool {
        self.plan.steps.contains(&Step::new(host, action))
    }

    /// The request that checks whether a host can do its steps of the plan.
    pub(super) fn duty_check(&self, host: &str) -> Result<CheckRestoreDuty, FleetError> {
        let source = self.source(host)?;
        let data = source.inventory.data_directory.clone().unwrap_or_else(|| ETCD_DATA_DIR.into());
        let duty = if self.plans(host, Action::Restore) {
            RestoreDuty::Restore
        } else if self.plans(host, Action::Rejoin) {
            RestoreDuty::Rejoin
        } else if !self.plans(host, Action::UploadBackup) {
            RestoreDuty::Join(data)
        } else if self.course.data == Data::Copy(None) {
            RestoreDuty::Found(data)
        } else {
            RestoreDuty::TakeFiles
        };
        let (backup_size, database_size) = (source.files[0].length, source.inventory.database_size);
        Ok(CheckRestoreDuty { duty, backup_size, database_size })
    }

    /// Uploads the backup and then its key, unless the host has them.
    pub(super) fn upload(&self, node: &Connection) -> Result<(), FleetError> {
        let [backup, key] = &self.source(&node.name)?.files;
        node.bring_file(uploaded::BACKUP, backup)?;
        node.bring_file(uploaded::KEY, key).map(drop)
    }
}

impl Restore<'_> {
    /// Runs the steps of the plan that stop nothing. An upload can take long, so `confirm_course` must then check that the decision
    /// still holds. A failure leaves no uploaded file.
    pub fn prepare(
        &self,
        order: RestoreOrder<'_>,
        confirm_course: impl FnOnce() -> Result<(), FleetError>,
    ) -> Result<(), FleetError> {
        let steps = order.plan.steps.iter().filter(|step| is_preparation(step.action));
        let (checks, rest): (Vec<&Step>, Vec<&Step>) =
            steps.partition(|step| step.action == Action::CheckRoom);
        if checks.is_empty() {
            return Ok(());
        }
        let prepare = || {
            all(in_parallel(&checks, PARALLEL_QUERIES, |step| self.step(order, step)))?;
            if let (Data::Copy(_), Some(host)) = (&order.course.data, &order.course.control_plane) {
                self.nodes.back_up_before(host, Irreversible::Restore, order.on_event)?;
                // That backup may have taken the room.
                if order.plans(host, Action::CheckRoom) {
                    self.connection(host)?.query(&order.duty_check(host)?)?;
                }
            }
            rest.iter().try_for_each(|step| self.step(order, step).map(drop))?;
            // The disk of another member may have filled up during the upload.
            let hosts = checks.iter().map(|step| step.host.as_str());
            let others: Vec<&str> = hosts.filter(|host| !order.plans(host, Action::UploadBackup)).collect();
            all(in_parallel(&others, PARALLEL_QUERIES, |host| {
                self.connection(host)?.query(&order.duty_check(host)?)
            }))?;
            confirm_course()
        };
        prepare().inspect_err(|_| self.remove_uploads_after_failure())
    }

    /// Removes the backup and its key from all hosts that may have received them, also in a run that was killed.
    pub(super) fn remove_uploads(&self) -> Result<(), FleetError> {
        let hosts = self.nodes.file.present(Role::ControlPlane).chain(&self.etcd.file.hosts);
        let names: Vec<&str> = hosts.map(|host| host.name.as_str()).collect();
        all(in_parallel(&names, PARALLEL_QUERIES, |host| self.connection(host)?.query(&RemoveUploadedBackup)))
            .map(drop)
    }

    /// The user must see the first error. If a host cannot be reached now, the next run or `abort` removes its files.
    pub(super) fn remove_uploads_after_failure(&self) {
        let _ = self.remove_uploads();
    }
}
