//! The steps that precede and follow the change of the data. Has no side effects.

use lifecycle::etcd::restore_notes::EndpointMove;

use super::{Course, Data, Remains};
use crate::file::endpoint::is_same_address;
use crate::file::{ClusterFile, Role};
use crate::plan::{Action, Step};

/// The steps that prepare the `later` ones. A resumed run has none: its data is in place, and must be served again soon.
pub(super) fn of_preparation(
    file: &ClusterFile,
    remains: &Remains,
    course: &Course,
    later: &[Step],
) -> Vec<Step> {
    if course.resumed.is_some() {
        return Vec::new();
    }
    let hosts_with = |actions: &[Action]| -> Vec<&str> {
        later.iter().filter(|step| actions.contains(&step.action)).map(|step| step.host.as_str()).collect()
    };
    let receivers = hosts_with(&[Action::Restore, Action::Reconcile, Action::Refound]);
    let mut checked = receivers.clone();
    if let Data::Copy(first) = &course.data {
        let is_stacked = first.as_ref().is_none_or(|host| remains.hosts.contains_key(host));
        let stacked = file.present(Role::ControlPlane).filter(|_| is_stacked).map(|host| host.name.as_str());
        for host in hosts_with(&[Action::Rejoin]).into_iter().chain(stacked) {
            if !checked.contains(&host) {
                checked.push(host);
            }
        }
    }
    let verifiers = hosts_with(&[Action::Restore]);
    [(Action::CheckRoom, checked), (Action::UploadBackup, receivers), (Action::VerifyBackup, verifiers)]
        .into_iter()
        .flat_map(|(action, hosts)| hosts.into_iter().map(move |host| Step::new(host, action)))
        .collect()
}

/// Whether a step with this action belongs to the preparation.
pub(super) fn is_preparation(action: Action) -> bool {
    matches!(action, Action::CheckRoom | Action::UploadBackup | Action::VerifyBackup)
}

/// The steps that point the surviving workers to the new endpoint. A worker with its own route to the API servers keeps it.
pub(super) fn of_followers(file: &ClusterFile, remains: &Remains, course: &Course) -> Vec<Step> {
    let Some(EndpointMove { from, to }) = &course.moved_endpoint else { return Vec::new() };
    // An interrupted run may have changed a kubeconfig, and not yet restarted its kubelet.
    let is_unfinished = course.resumed.as_ref().is_some_and(|record| !record.is_cleaned);
    let follows = |used: &String| is_same_address(used, from) || is_unfinished && is_same_address(used, to);
    let workers =
        remains.nodes(file, Role::Worker).filter(|(_, facts)| facts.reaches.as_ref().is_some_and(follows));
    workers.map(|(host, _)| Step::new(host, Action::SwitchEndpoint)).collect()
}
