//! Connects to only those hosts that a command needs.

use fleet::FleetError;
use fleet::connection::hosts::{Arrival, Fleet};
use fleet::file::{ClusterFile, HostSpec, Role};
use fleet::observed::{lacks_member, member, refuse_other_nodes};
use host::Code;

use super::{Command, Failure, connect_except, warn};

/// Connects to the hosts that `is_needed` accepts.
pub(super) fn connect_only<'f>(
    command: &Command<'_>,
    file: &'f ClusterFile,
    is_needed: impl Fn(&HostSpec) -> bool,
) -> Result<Arrival<'f>, Failure> {
    let skipped = file.hosts.iter().filter(|host| !is_needed(host));
    connect_except(command, file, &skipped.map(|host| host.name.clone()).collect())
}

/// Does work that any control-plane node can do. It connects to one after the other until one succeeds, and warns of the failures.
pub(super) fn on_one_control_plane<'f, T>(
    command: &Command<'_>,
    file: &'f ClusterFile,
    work: impl Fn(&Fleet<'f>, &str) -> Result<T, FleetError>,
) -> Result<(Fleet<'f>, &'f str, T), Failure> {
    let mut failures = Vec::new();
    for HostSpec { name, .. } in file.present(Role::ControlPlane) {
        let Arrival { fleet, hosts, errors, .. } = connect_only(command, file, |host| host.name == *name)?;
        failures.extend(errors.into_iter().map(|(_, error)| (name, error)));
        let work_if_node = |()| member(file, &hosts).map(|_| work(&fleet, name)).transpose();
        match refuse_other_nodes(file, &hosts, &hosts).and_then(work_if_node) {
            Ok(Some(result)) => {
                let warning =
                    |(host, error): (&String, FleetError)| format!("{host} was skipped: {}", error.reason());
                warn(command, failures.into_iter().map(warning).collect());
                return Ok((fleet, name.as_str(), result));
            }
            Ok(None) if lacks_member(file, &hosts) => {
                let (reason, help) = (
                    "it is a node, but has no manifest of the API server",
                    "find the cause: kubewright cluster doctor FILE",
                );
                failures.push((name, FleetError::unfit(name, reason, Some(help.into()))));
            }
            Ok(None) => {}
            Err(error) => failures.push((name, error)),
        }
    }
    let none = || {
        let (message, help) = if file.names_cluster() {
            (
                "no host is a control-plane node any more",
                "see what the hosts are: kubewright cluster doctor FILE",
            )
        } else {
            ("no host is a control-plane node yet", "create the cluster: kubewright cluster apply FILE")
        };
        Failure::plain(Code("cluster.none"), message, Some(help.into()))
    };
    Err(FleetError::join(failures.into_iter().map(|(_, error)| error).collect())
        .map_or_else(none, |e| Failure::of(&e)))
}
