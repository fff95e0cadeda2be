//! Validates the labels that a kubelet sets when it registers its node.

use cluster::api::dns_name::is_valid_subdomain;
use cluster::artifacts::node_labels::is_allowed;

const MAX_LABEL_LENGTH: usize = 63;

/// Returns why a kubelet cannot set this label, or `None` if it can.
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
    (!is_allowed(key)).then(|| {
        format!(
            "a node cannot give itself the label {key}; set it later: kubectl label node NAME {key}={value}"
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
        check("node-role.kubernetes.io/worker", "", "kubectl label node");
    }
}
