//! Removes the cgroups of Pods, which stay behind when the kubelet stops.

use std::path::Path;

use host::service::ServiceAction;
use host::{Diagnostic, Host, HostError};

/// The parent of Pod cgroups with the systemd driver.
const SLICE: &str = "kubepods.slice";
/// The parent of Pod cgroups with the cgroupfs driver.
pub(super) const CGROUP: &str = "kubepods";

/// Removes the cgroups, and returns a message for each failure.
pub fn remove(host: &dyn Host) -> Vec<String> {
    // systemd keeps a slice until it is stopped. With the cgroupfs driver there is no slice, so errors are ignored.
    let _: Result<(), HostError> = host.service(ServiceAction::Stop, SLICE);
    let removed = [SLICE, CGROUP].map(|name| host.remove_cgroup(Path::new(name)));
    removed.into_iter().filter_map(Result::err).map(|e| Diagnostic::of(&e).one_line()).collect()
}
