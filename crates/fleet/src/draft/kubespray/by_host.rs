//! Converts kubelet settings that differ between hosts. The new file has one kubelet configuration for all hosts, and
//! arguments for single hosts.

use host::diagnostic::Fault;

use super::settings::means;
use super::targets::{BY_HOST, KUBELET, TARGETS, Target};
use super::template::is_true;
use super::variables::Variables;
use crate::draft::foreign::text;
use crate::file::Argument;

/// Adds a kubelet argument for each setting in which the host differs from the cluster, even if the host's value is the
/// default.
pub fn add(cluster: &Variables, host: &Variables, arguments: &mut Vec<Argument>) {
    for (name, argument) in BY_HOST {
        let usual = TARGETS.iter().find(|(known, ..)| known == name).map_or("", |(_, usual, _)| *usual);
        let is_switch = ["true", "false"].contains(&usual);
        let value = |variables: &Variables| {
            let own = variables.own(name).and_then(|found| text(&found.value));
            own.map_or_else(
                || usual.to_owned(),
                |own| if is_switch { is_true(&own).to_string() } else { own },
            )
        };
        let own = value(host);
        if own != value(cluster) {
            arguments.push(Argument { name: (*argument).into(), value: own });
        }
    }
}

/// Returns notes for the settings that the first control-plane node has and some other hosts lack. In the new file,
/// they apply to all hosts.
pub fn spread(cluster: &Variables, hosts: &[String]) -> Vec<Fault> {
    let mut notes = Vec::new();
    for (name, usual, target) in TARGETS {
        let is_common =
            matches!(target, Target::Field(KUBELET, _)) && BY_HOST.iter().all(|(known, _)| known != name);
        let Some(found) = cluster.own(name).filter(|found| is_common && !means(&found.value, usual)) else {
            continue;
        };
        if hosts.iter().any(|host| cluster.known.variables_of(host).own(name).is_none()) {
            let message = format!("{name} counts only for some hosts, and for all in the new file");
            notes.push(Fault { place: found.place, message, suggestion: None });
        }
    }
    notes
}
