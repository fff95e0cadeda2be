//! Stands in for `election.rs` on a Mac and on Windows, where the proxy never runs. Holding an address needs the netlink of Linux.

use std::net::IpAddr;

use crate::endpoint::proxy::virtual_address::VirtualAddress;

pub(super) async fn share(_: VirtualAddress, _: fn(&str)) {}

pub(in crate::endpoint::proxy) async fn find_stranger(_: &VirtualAddress) -> Option<IpAddr> {
    None
}
