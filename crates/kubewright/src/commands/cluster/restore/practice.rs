//! What `cluster restore` and `cluster apply --take-over` say about the workloads that a practice run holds.

use std::path::Path;

use cluster::artifacts::layout::ADMIN_KUBECONFIG;
use fleet::FleetError;
use fleet::file::{ClusterFile, Role};
use fleet::operations::restore::{BackupWish, Course, Data, Remains, RestoreWish};
use host::{Diagnostic, ShellWord};
use kubeadm::observed::workload_hold::WorkloadHold;
use lifecycle::etcd::restore_notes::TWIN_WORKLOADS_START;

use crate::commands::Command;
use crate::commands::cluster::hosts::connect_only;
use crate::commands::cluster::warn;
use crate::render::table;

const WORKLOADS_STAY_STOPPED: &str = "The workloads stay stopped, because they have the original's Secrets and would act on its \
    databases, DNS zones and volumes. The command that starts them is printed at the end.\n\
    The Pods in kube-system and in the namespaces of the Pod network do start, except for known controllers of clouds and storage. \
    If you run your own there, use an isolated network.";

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

/// What the cluster has said about a hold on its workloads.
pub(super) type ObservedHold = Result<Option<WorkloadHold>, FleetError>;

/// Says which Pods are held. Ends with the command that starts them, which can reach only the hosts of this file.
pub(super) fn how_to_start(file: &ClusterFile, path: &Path, observed: &ObservedHold) -> Option<String> {
    let hold = observed.as_ref().ok()?.as_ref()?;
    let host = file.present(Role::ControlPlane).next().map_or("", |host| host.name.as_str());
    Some(format!(
        "a practice restore holds {}. To start them, with the original's Secrets:\n  \
         kubewright cluster exec {} --hosts {} -- kubectl --kubeconfig {ADMIN_KUBECONFIG} {}",
        table::cell(&hold.held_pods()),
        ShellWord::of(path),
        ShellWord::new(host),
        WorkloadHold::release_arguments()
    ))
}

/// The warning that a practice run has no hold, or that the cluster could not be asked.
pub(super) fn missing_hold(observed: &ObservedHold, is_practice: bool) -> Option<String> {
    match observed {
        Ok(None) if is_practice => Some(
            "the workloads are NOT held, and run with the original's Secrets: an older release of Kubewright has begun this \
             practice run, or somebody has ended the hold. To stop them, reset these hosts, and practise again"
                .into(),
        ),
        Ok(_) => None,
        Err(error) => Some(format!(
            "it is unknown whether a practice restore holds the workloads: {}. To find out, run on a control-plane node: \
             kubewright doctor",
            Diagnostic::of(error).one_line()
        )),
    }
}

/// Warns if the workloads are held, for a command that makes a practice cluster the original's successor.
pub(in crate::commands::cluster) fn warn_of_hold(command: &Command<'_>, file: &ClusterFile, path: &Path) {
    let Ok(arrival) = connect_only(command, file, |host| host.role == Role::ControlPlane) else {
        return warn(command, vec!["it is unknown whether a practice restore holds the workloads".into()]);
    };
    let observed = arrival.fleet.observe_workload_hold();
    warn(
        command,
        how_to_start(file, path, &observed).into_iter().chain(missing_hold(&observed, false)).collect(),
    );
}

#[cfg(test)]
mod tests {
    use lifecycle::agent::facts::HostFacts;

    use super::*;

    #[test]
    fn the_ending_follows_the_cluster_and_not_the_record() {
        let hold = WorkloadHold { exempt_namespaces: vec!["kube-system".into()], ..WorkloadHold::default() };
        let (held, free): (ObservedHold, ObservedHold) = (Ok(Some(hold)), Ok(None));
        let said = |observed| how_to_start(&ClusterFile::default(), Path::new("cluster.yaml"), observed);
        assert!(said(&held).is_some_and(|text| text.contains("all Pods outside kube-system.")));
        assert_eq!([said(&free), missing_hold(&free, false), missing_hold(&held, true)], [None, None, None]);
        assert!(missing_hold(&free, true).is_some_and(|text| text.contains("NOT held")));
    }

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
                moved_endpoint: None,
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
