//! Labels that a kubelet may give its own node. Corresponds to `ValidateKubeletFlags` of the kubelet, to
//! `IsKubeletLabel` of `k8s.io/kubelet/pkg/apis`, and to the admission plugin NodeRestriction.

/// The label for a node's zone, which is a failure domain.
pub const ZONE: &str = "topology.kubernetes.io/zone";
/// The label for a node's region, which is a group of zones.
pub const REGION: &str = "topology.kubernetes.io/region";

/// The label domains that Kubernetes reserves. A kubelet may set only certain labels in them.
const RESERVED: [&str; 2] = ["kubernetes.io", "k8s.io"];
/// The reserved labels that a kubelet may set.
const ALLOWED: [&str; 11] = [
    ZONE,
    REGION,
    "failure-domain.beta.kubernetes.io/zone",
    "failure-domain.beta.kubernetes.io/region",
    "kubernetes.io/hostname",
    "kubernetes.io/os",
    "kubernetes.io/arch",
    "beta.kubernetes.io/os",
    "beta.kubernetes.io/arch",
    "node.kubernetes.io/instance-type",
    "beta.kubernetes.io/instance-type",
];
/// The reserved subdomains in which a kubelet may set any label.
const OPEN: [&str; 2] = ["kubelet.kubernetes.io", "node.kubernetes.io"];

/// Whether a kubelet accepts this label in `--node-labels`. With any other label it fails to start.
pub fn is_allowed(key: &str) -> bool {
    let domain = key.split_once('/').map_or("", |(domain, _)| domain);
    let is_within = |parent: &&str| {
        domain.strip_suffix(*parent).is_some_and(|rest| rest.is_empty() || rest.ends_with('.'))
    };
    ALLOWED.contains(&key) || OPEN.iter().any(&is_within) || !RESERVED.iter().any(is_within)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_kubelet_may_say_where_it_is_but_not_which_role_it_has() {
        let check = |key: &str, expected: bool| assert_eq!(is_allowed(key), expected, "{key}");
        check(ZONE, true);
        check(REGION, true);
        check("disk", true);
        check("example.org/disk", true);
        check("node.kubernetes.io/speed", true);
        check("rack.node.kubernetes.io/row", true);
        check("node-role.kubernetes.io/infra", false);
        check("node-restriction.kubernetes.io/tenant", false);
        check("topology.kubernetes.io/rack", false);
        check("x-k8s.io/a", true);
        check("x.k8s.io/a", false);
    }
}
