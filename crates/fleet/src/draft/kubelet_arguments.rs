//! Converts the kubelet arguments of other tools into fields of a host.

use crate::file::{Argument, Effect, HostSpec, Taint, label_fault};

use super::add_taints;

/// The result of adding an argument.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    /// The argument was added to the host.
    Taken,
    /// The argument sets the node name, which is left to the caller.
    Name(String),
    /// The value cannot be parsed.
    Refused,
    /// A node cannot set some of the labels itself, for these reasons. The other labels were added.
    Labels(Vec<String>),
}

/// Adds a kubelet argument to a host. Some arguments go into a dedicated field.
pub(super) fn add(name: &str, value: &str, host: &mut HostSpec) -> Outcome {
    match name.trim_start_matches('-') {
        "node-ip" => match value.split(',').next().map(str::parse) {
            Some(Ok(address)) => host.internal_address = Some(address),
            _ => return Outcome::Refused,
        },
        "node-labels" => match add_labels(value, host) {
            refused if refused.is_empty() => {}
            refused => return Outcome::Labels(refused),
        },
        "register-with-taints" if !add_taint_list(value, host) => return Outcome::Refused,
        "register-with-taints" => {}
        "hostname-override" => return Outcome::Name(value.to_owned()),
        name => {
            // If an argument is repeated, the last value wins.
            host.kubelet_extra_args.retain(|argument| argument.name != name);
            host.kubelet_extra_args.push(Argument { name: name.into(), value: value.into() });
        }
    }
    Outcome::Taken
}

fn items(list: &str) -> impl Iterator<Item = &str> {
    list.split(',').map(str::trim).filter(|item| !item.is_empty())
}

/// Adds labels written as `a=b,c=d`. Returns the reason for each label that a node cannot have.
pub(super) fn add_labels(list: &str, host: &mut HostSpec) -> Vec<String> {
    let mut refused = Vec::new();
    for (key, value) in items(list).map(|item| item.split_once('=').unwrap_or((item, ""))) {
        match label_fault(key, value) {
            Some(reason) => refused.push(reason),
            None => {
                host.labels.insert(key.to_owned(), value.to_owned());
            }
        }
    }
    refused
}

/// Adds taints written as `a=b:NoSchedule,c:NoExecute`. Returns whether all of them could be parsed.
pub(super) fn add_taint_list(list: &str, host: &mut HostSpec) -> bool {
    add_taints(host, items(list).filter_map(taint));
    items(list).all(|item| taint(item).is_some())
}

/// Parses a taint in the form of `kubectl taint`: `key=value:NoSchedule`.
pub(super) fn taint(text: &str) -> Option<Taint> {
    let (name, effect) = text.rsplit_once(':')?;
    let (key, value) = name.split_once('=').unwrap_or((name, ""));
    let effect = match effect {
        "NoSchedule" => Effect::NoSchedule,
        "PreferNoSchedule" => Effect::PreferNoSchedule,
        "NoExecute" => Effect::NoExecute,
        _ => return None,
    };
    Some(Taint { key: key.into(), value: value.into(), effect })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arguments_with_a_field_of_their_own_go_there() {
        let mut host = HostSpec::default();
        assert_eq!(add("--node-ip", "10.0.0.1,fd00::1", &mut host), Outcome::Taken);
        assert_eq!(add("--node-labels", "disk=ssd,empty", &mut host), Outcome::Taken);
        let refused = add("node-labels", "node-role.kubernetes.io/x=,rack=1,b=c d", &mut host);
        assert!(matches!(refused, Outcome::Labels(refused) if refused.len() == 2));
        assert_eq!(
            add("register-with-taints", "gpu=yes:NoSchedule,old:NoExecute", &mut host),
            Outcome::Taken
        );
        assert_eq!(add("--max-pods", "200", &mut host), Outcome::Taken);
        assert_eq!(add("--hostname-override", "w9", &mut host), Outcome::Name("w9".into()));
        assert_eq!(host.internal_address, "10.0.0.1".parse().ok());
        assert_eq!((host.labels.len(), host.taints.map(|taints| taints.len())), (3, Some(2)));
        assert_eq!(host.kubelet_extra_args, [Argument { name: "max-pods".into(), value: "200".into() }]);
    }
}
