//! Plans for the cluster's relation to its backups: which UID points to them, and whether this instance may send them.

use std::collections::BTreeMap;

use super::{Action, FleetState, Note, Plan, Step};
use crate::connection::hosts::Dated;
use crate::file::{ClusterFile, NEW_UIDS, Role, UID};

const BACKUP: &str = "backup";

/// The address of the file's target of backups.
pub fn target(file: &ClusterFile) -> Option<String> {
    file.backup.as_ref().map(|backup| backup.settings().place.to)
}

/// The file's target, if the hosts' cluster was restored beside its original, which may still send its backups there.
pub fn twin_of(file: &ClusterFile, hosts: &BTreeMap<String, Dated>) -> Option<String> {
    let notes = || hosts.values().filter(|(facts, _)| facts.node.is_some()).map(|(facts, _)| &facts.restore);
    let is_twin = |target: &String| notes().any(|notes| notes.twin_of.as_ref() == Some(target));
    target(file).filter(|target| is_twin(target) && !notes().any(|notes| notes.has_taken_over))
}

/// Says that `clusterUID` stays although another cluster runs. `running` is `None` for a cluster that is yet to be created.
pub fn other_cluster(file: &ClusterFile, running: Option<&str>) -> Option<Note> {
    let former =
        file.cluster_uid.as_ref().filter(|uid| file.backup.is_some() && Some(uid.as_str()) != running)?;
    let found = running.map_or_else(
        || "this creates another cluster".into(),
        |uid| format!("the hosts run the cluster {uid}"),
    );
    Some(Note {
        host: None,
        field: UID.into(),
        message: format!(
            "stays {former}, because it points to the backups of that cluster; {found}, whose UID belongs in {NEW_UIDS}"
        ),
        help: format!(
            "to restore the former cluster: kubewright cluster restore FILE. If it is no longer needed, delete {UID} and {NEW_UIDS} \
             from the file, and run: kubewright cluster apply FILE"
        ),
        is_advice: true,
    })
}

impl Plan {
    /// Adds the notes on backups, and takes out the steps with which a twin would write to its original's target.
    pub(super) fn mind_backups(mut self, file: &ClusterFile, seen: &FleetState) -> Self {
        if self.steps.iter().any(|step| step.action == Action::Init) || seen.cluster_uid.is_some() {
            self.notes.extend(other_cluster(file, seen.cluster_uid.as_deref()));
        }
        if twin_of(file, &seen.hosts).is_some() {
            self.steps.retain(|step| step.action != Action::ScheduleBackups);
            self.notes.push(Note {
                host: None,
                field: BACKUP.into(),
                message: "is not scheduled: this cluster was restored beside its original, and sends no backups".into(),
                help: "if the original is gone for good: kubewright cluster apply FILE --take-over. If both are to live, give \
                       this one another target"
                    .into(),
            is_advice: false,
});
        }
        self
    }

    /// Lets all control-plane nodes send backups, even if another instance of the cluster has done so last.
    pub fn take_over(&mut self, file: &ClusterFile) {
        self.takes_over = true;
        self.notes.retain(|note| note.field != BACKUP);
        for host in file.present(Role::ControlPlane) {
            if !self.steps.iter().any(|step| step.action == Action::ScheduleBackups && step.host == host.name)
            {
                self.steps.push(Step::new(&host.name, Action::ScheduleBackups));
            }
        }
    }
}
