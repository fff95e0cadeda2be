//! What `cluster restore` says about the workloads that a practice run holds.

use std::path::Path;

use cluster::artifacts::layout::ADMIN_KUBECONFIG;
use fleet::file::{ClusterFile, Role};
use fleet::restore::{BackupWish, Course, RestoreWish};
use host::ShellWord;
use kubeadm::observed::workload_hold::WorkloadHold;

/// The sentences of the question, if the run is a practice run or resumes one.
pub(super) fn consequences(course: &Course, wish: &RestoreWish) -> Option<String> {
    let is_practice =
        course.resumed.as_ref().map_or(wish.backups == BackupWish::Practice, |record| record.is_practice);
    is_practice.then(|| {
        "The workloads stay stopped, because they have the original's Secrets and would act on its databases, DNS zones and volumes. \
         The command that starts them is printed at the end.\n\
         The Pods of kube-system and of the Pod network do start, cloud controllers and CSI drivers too, so use an isolated network."
            .into()
    })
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
