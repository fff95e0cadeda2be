//! How the controller manager divides a Pod range among the nodes.

use super::ip::Subnet;

/// The prefix length of each node's part of a Pod range; `None` if nodes get no parts. `argument` looks up an argument of the
/// controller manager.
pub fn node_mask<'a>(pods: &Subnet, argument: &dyn Fn(&str) -> Option<&'a str>) -> Option<u8> {
    if argument("allocate-node-cidrs") == Some("false") {
        return None;
    }
    let (flag, usual) = if pods.address.is_ipv4() {
        ("node-cidr-mask-size-ipv4", 24)
    } else {
        ("node-cidr-mask-size-ipv6", 64)
    };
    let given = argument(flag).or(argument("node-cidr-mask-size"));
    Some(given.and_then(|mask| mask.parse().ok()).unwrap_or(usual))
}
