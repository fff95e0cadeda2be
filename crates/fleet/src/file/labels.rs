//! Validates the labels of a host.

use cluster::api::dns_name::is_valid_subdomain;
use cluster::artifacts::node::CONTROL_PLANE_LABEL;
use cluster::artifacts::node_labels::is_allowed;

const MAX_LABEL_LENGTH: usize = 63;

/// The domains that Kubernetes reserves for administrators. A kubelet may not set their labels, so `cluster apply` does.
const OF_ADMINISTRATORS: [&str; 2] = [".node-role.kubernetes.io", ".node-restriction.kubernetes.io"];

/// Whether a cluster file can give a node the label with this name.
pub(super) fn is_settable(key: &str) -> bool {
    let domain = format!(".{}", key.split_once('/').map_or("", |(domain, _)| domain));
    is_allowed(key) || key != CONTROL_PLANE_LABEL && OF_ADMINISTRATORS.iter().any(|it| domain.ends_with(it))
}

/// Returns why a cluster file cannot have this label, or `None` if it can.
pub(crate) fn fault(key: &str, value: &str) -> Option<String> {
    let (domain, name) = key.split_once('/').map_or((None, key), |(domain, name)| (Some(domain), name));
    if !is_word(name) || domain.is_some_and(|domain| !is_valid_subdomain(domain)) {
        return Some(format!("{key:?} cannot be the name of a label; write it like example.org/disk"));
    }
    if !value.is_empty() && !is_word(value) {
        return Some(format!(
            "{value:?} cannot be the value of a label: use at most {MAX_LABEL_LENGTH} letters, digits, - _ and ."
        ));
    }
    if key == CONTROL_PLANE_LABEL {
        return Some(format!("the label {key} follows from the host's role; write role: control-plane"));
    }
    (!is_settable(key)).then(|| {
        format!(
            "Kubernetes reserves the label {key}; to set it anyway: kubectl label node NAME {key}={value}"
        )
    })
}

fn is_word(text: &str) -> bool {
    let is_inner = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.');
    let is_outer = |c: Option<char>| c.is_some_and(|c| c.is_ascii_alphanumeric());
    text.len() <= MAX_LABEL_LENGTH
        && text.chars().all(is_inner)
        && is_outer(text.chars().next())
        && is_outer(text.chars().last())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn labels_that_kubernetes_refuses_are_refused() {
        let check = |key: &str, value: &str, expected: &str| {
            let found = fault(key, value).unwrap_or_default();
            assert!(found.contains(expected) && found.is_empty() == expected.is_empty(), "{found}");
        };
        check("disk", "ssd", "");
        check("disk", "", "");
        check("disk/", "ssd", "cannot be the name");
        check("Example.org/disk", "ssd", "cannot be the name");
        check("disk", "a b", "cannot be the value");
        check("disk", "-a", "cannot be the value");
        check("disk", &"a".repeat(64), "cannot be the value");
        check("node-role.kubernetes.io/worker", "", "");
        check("example.org.node-restriction.kubernetes.io/fips", "true", "");
        check("node-role.kubernetes.io/control-plane", "", "write role");
        check("topology.kubernetes.io/rack", "a", "kubectl label node");
    }
}
