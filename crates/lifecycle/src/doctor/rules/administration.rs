//! Rules for unfinished commands, missing backups, and the user's credentials.

use host::Code;
use jiff::SignedDuration;

use super::Rule;
use crate::doctor::fault::Fault;
use crate::doctor::look::Look;
use crate::doctor::part::Part;

pub(super) const RULES: &[Rule] = &[under_way, unfinished, backups, refused];

/// If the newest snapshot is older than this, the schedule is not working.
const OLDEST_BACKUP: SignedDuration = SignedDuration::from_hours(7 * 24);

fn under_way(look: &Look<'_>) -> Vec<Fault> {
    let fault = |holder: &crate::status::Holder| {
        let message =
            format!("a command is changing this machine, and some things may not work meanwhile: {holder}");
        Fault::note(Part::Administration, Code("doctor.under-way"), message)
    };
    look.status.under_way.iter().map(fault).collect()
}

fn unfinished(look: &Look<'_>) -> Vec<Fault> {
    let all = look.status.unfinished.iter().filter(|_| look.status.under_way.is_none());
    let fault = |operation: &crate::status::Operation| {
        let message =
            format!("'{}', begun at {}, was not finished on this machine", operation.name, operation.began);
        Fault::cause(Part::Administration, Code("doctor.unfinished"), message)
            .fixed_by("run the same command again: it resumes where it stopped")
    };
    all.map(fault).collect()
}

fn backups(look: &Look<'_>) -> Vec<Fault> {
    let Some(backups) = &look.status.backups else { return Vec::new() };
    let age = backups.newest.map(|newest| look.now.duration_since(newest));
    if age.is_some_and(|age| age < OLDEST_BACKUP) {
        return Vec::new();
    }
    let message = format!("the scheduled snapshots in {} are not being taken", backups.directory.display());
    vec![
        Fault::cause(Part::Administration, Code("doctor.snapshots"), message)
            .fixed_by("journalctl --unit kubewright-etcd-snapshot"),
    ]
}

/// The API server responds, but not to this kubeconfig.
fn refused(look: &Look<'_>) -> Vec<Fault> {
    let (Err(reason), Some(server)) = (&look.status.cluster, &look.status.server) else { return Vec::new() };
    if look.node.is_some() && look.endpoint_complaint.is_some() {
        return Vec::new();
    }
    let message =
        format!("the cluster at {server} cannot be asked with {}", look.status.kubeconfig.display());
    vec![
        Fault::effect(Part::Administration, Code("doctor.kubeconfig"), message)
            .seen(reason)
            .fixed_by("name another kubeconfig file: --kubeconfig FILE"),
    ]
}
