//! What `cluster restore` says about the workloads that a practice run holds.

use std::path::Path;

use cluster::artifacts::layout::ADMIN_KUBECONFIG;
use fleet::file::{ClusterFile, Role};
use fleet::restore::{BackupWish, Course, Data, Remains, RestoreWish};
use host::ShellWord;
use kubeadm::observed::workload_hold::WorkloadHold;
use lifecycle::etcd::restore_notes::TWIN_WORKLOADS_START;

const WORKLOADS_STAY_STOPPED: &str = "The workloads stay stopped, because they have the original's Secrets and would act on its \
    databases, DNS zones and volumes. The command that starts them is printed at the end.\n\
    All Pods in kube-system and in the namespaces of the Pod network do start, cloud controllers and CSI drivers too, so use an \
    isolated network.";

/// What the question says about the workloads of a practice run, or of a twin that gets a backup.
pub(super) fn consequences(remains: &Remains, course: &Course, wish: &RestoreWish) -> Option<&'static str> {
    let is_practice =
        course.resumed.as_ref().map_or(wish.backups == BackupWish::Practice, |record| record.is_practice);
    if is_practice {
        return Some(WORKLOADS_STAY_STOPPED);
    }
    // With `--take-over`, only the hosts know that they are a twin.
    let is_twin =
        course.twin_of.is_some() || remains.hosts.values().any(|(facts, _)| facts.restore.twin_of.is_some());
    (is_twin && matches!(course.data, Data::Copy(_))).then_some(TWIN_WORKLOADS_START)
}

/// Says that the workloads are held. Ends with the command that starts them, which can reach only the hosts of this file.
pub(super) fn how_to_start(file: &ClusterFile, path: &Path) -> String {
    let host = file.present(Role::ControlPlane).next().map_or("", |host| host.name.as_str());
    format!(
        "no Pod outside kube-system and the Pod network starts in this practice cluster. To start them, with the original's Secrets:\n  \
         kubewright cluster exec {} --hosts {} -- kubectl --kubeconfig {ADMIN_KUBECONFIG} {}",
        ShellWord::of(path),
        ShellWord::new(host),
        WorkloadHold::release_arguments()
    )
}

#[cfg(test)]
mod tests {
    use lifecycle::agent::facts::HostFacts;

    use super::*;

    #[test]
    fn the_question_says_that_a_backup_starts_the_workloads_of_a_twin() {
        let said = |twin_of: Option<&str>, data, backups| {
            let mut facts = HostFacts::default();
            facts.restore.twin_of = twin_of.map(String::from);
            let remains = Remains { hosts: [("cp1".into(), (facts, 0))].into(), ..Remains::default() };
            let course = Course {
                data,
                control_plane: None,
                offer: None,
                displaced: Vec::new(),
                twin_of: None,
                resumed: None,
            };
            consequences(&remains, &course, &RestoreWish { backups, ..RestoreWish::default() })
        };
        let target = Some("s3://backups/prod");
        assert_eq!(said(target, Data::Copy(None), BackupWish::TakeOver), Some(TWIN_WORKLOADS_START));
        assert_eq!(said(target, Data::Living, BackupWish::Open), None);
        assert_eq!(said(None, Data::Copy(None), BackupWish::Open), None);
        assert_eq!(said(None, Data::Copy(None), BackupWish::Practice), Some(WORKLOADS_STAY_STOPPED));
    }
}
