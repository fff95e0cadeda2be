//! The virtual address on a network interface. It is assigned for two seconds at a time, so the kernel
//! removes it if this program is killed or hangs.

use std::io::{self, ErrorKind};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddrV6};
use std::os::fd::{AsRawFd, OwnedFd};
use std::time::Duration;

use nix::ifaddrs::getifaddrs;
use nix::sys::socket::{self as link, LinkAddr, MsgFlags, SockFlag, SockType, SockaddrStorage};
use rustix::net::netlink::SocketAddrNetlink;
use rustix::net::{AddressFamily, RecvFlags, SendFlags, SocketType, ipproto, recv, sendto, socket, sockopt};

use crate::endpoint::proxy::virtual_address::VirtualAddress;

/// How long the address stays after each renewal.
pub(super) const LIFETIME: Duration = Duration::from_secs(2);

/// See rtnetlink(7) and `linux/if_addr.h`.
mod rtnetlink {
    pub const NEW_ADDRESS: u16 = 20;
    pub const DELETE_ADDRESS: u16 = 21;
    /// `NLM_F_REQUEST`, `NLM_F_ACK`, `NLM_F_REPLACE` and `NLM_F_CREATE`.
    pub const FLAGS: u16 = 0x1 | 0x4 | 0x100 | 0x400;
    pub const ADDRESS: u16 = 1;
    pub const LOCAL: u16 = 2;
    pub const LIFETIMES: u16 = 6;
    /// `IFA_F_NODAD`. Duplicate address detection is not needed, because the election prevents duplicates.
    pub const NO_DUPLICATE_DETECTION: u8 = 0x2;
}

/// The interface for a virtual address.
pub(super) struct Place {
    pub address: IpAddr,
    /// The interface's own address. For IPv6, this is the link-local one.
    pub own: IpAddr,
    pub index: u32,
    link: LinkAddr,
    netlink: OwnedFd,
}

impl Place {
    /// Finds the interface.
    pub fn find(wanted: &VirtualAddress) -> io::Result<Self> {
        let address = wanted.address;
        let (mut own, mut found) = (None, None);
        for entry in getifaddrs()?.filter(|entry| entry.interface_name == wanted.interface) {
            let Some(known) = entry.address else { continue };
            found = found.or(known.as_link_addr().copied());
            own = own.or(ip_address(&known).filter(|own| is_own(*own, address)));
        }
        let missing =
            || io::Error::new(ErrorKind::NotFound, format!("{} has no address of its own", wanted.interface));
        let (own, link) = own.zip(found).ok_or_else(missing)?;
        let index = u32::try_from(link.ifindex()).map_err(io::Error::other)?;
        // Without a protocol, it is NETLINK_ROUTE.
        let netlink = socket(AddressFamily::NETLINK, SocketType::RAW, None)?;
        Ok(Self { address, own, index, link, netlink })
    }

    /// Assigns or renews the address for [`LIFETIME`].
    pub fn keep(&self) -> io::Result<()> {
        self.change(rtnetlink::NEW_ADDRESS)
    }

    pub fn give_up(&self) -> io::Result<()> {
        self.change(rtnetlink::DELETE_ADDRESS)
    }

    fn change(&self, kind: u16) -> io::Result<()> {
        let request = request(kind, self.address, self.index);
        sendto(&self.netlink, &request, SendFlags::empty(), &SocketAddrNetlink::new(0, 0))?;
        let mut answer = [0; 256];
        let (_, length) = recv(&self.netlink, &mut answer, RecvFlags::empty())?;
        match answer[..length].get(16..20).and_then(|code| code.try_into().ok()).map(i32::from_ne_bytes) {
            Some(0) => Ok(()),
            Some(code) => Err(io::Error::from_raw_os_error(-code)),
            None => Err(ErrorKind::InvalidData.into()),
        }
    }

    /// Announces the address to the network, so that neighbours update their caches.
    pub fn announce(&self) -> io::Result<()> {
        let Some(own) = self.link.addr() else { return Ok(()) };
        match self.address {
            IpAddr::V4(address) => {
                let socket =
                    link::socket(link::AddressFamily::Packet, SockType::Raw, SockFlag::SOCK_CLOEXEC, None)?;
                let frame = announcement(own, address);
                link::sendto(socket.as_raw_fd(), &frame, &self.link, MsgFlags::empty())?;
            }
            IpAddr::V6(address) => {
                let socket = socket(AddressFamily::INET6, SocketType::RAW, Some(ipproto::ICMPV6))?;
                sockopt::set_ipv6_multicast_hops(&socket, 255)?;
                let everybody =
                    SocketAddrV6::new(Ipv6Addr::new(0xff02, 0, 0, 0, 0, 0, 0, 1), 0, 0, self.index);
                sendto(&socket, &advertisement(own, address), SendFlags::empty(), &everybody)?;
            }
        }
        Ok(())
    }
}

pub(super) fn ip_address(address: &SockaddrStorage) -> Option<IpAddr> {
    let v4 = address.as_sockaddr_in().map(|it| IpAddr::V4(it.ip()));
    v4.or_else(|| address.as_sockaddr_in6().map(|it| IpAddr::V6(it.ip())))
}

fn is_own(own: IpAddr, address: IpAddr) -> bool {
    match (own, address) {
        (IpAddr::V4(own), IpAddr::V4(address)) => own != address,
        (IpAddr::V6(own), IpAddr::V6(_)) => own.is_unicast_link_local(),
        _ => false,
    }
}

/// An rtnetlink(7) message. The preferred lifetime is zero, so this machine never chooses the address as the
/// source of its own connections.
fn request(kind: u16, address: IpAddr, index: u32) -> Vec<u8> {
    let (family, prefix, bytes) = match address {
        IpAddr::V4(address) => (AddressFamily::INET, 32, address.octets().to_vec()),
        IpAddr::V6(address) => (AddressFamily::INET6, 128, address.octets().to_vec()),
    };
    let lifetimes = [0, LIFETIME.as_secs() as u32, 0, 0].map(u32::to_ne_bytes).concat();
    let mut body = vec![family.as_raw() as u8, prefix, rtnetlink::NO_DUPLICATE_DETECTION, 0];
    body.extend(index.to_ne_bytes());
    for (kind, value) in
        [(rtnetlink::LOCAL, &bytes), (rtnetlink::ADDRESS, &bytes), (rtnetlink::LIFETIMES, &lifetimes)]
    {
        body.extend((value.len() as u16 + 4).to_ne_bytes());
        body.extend(kind.to_ne_bytes());
        body.extend(value);
    }
    let mut message = (body.len() as u32 + 16).to_ne_bytes().to_vec();
    message.extend(kind.to_ne_bytes());
    message.extend(rtnetlink::FLAGS.to_ne_bytes());
    message.extend([0; 8]);
    message.extend(body);
    message
}

/// A gratuitous ARP request, which updates the neighbours' caches (RFC 5227).
fn announcement(own: [u8; 6], address: Ipv4Addr) -> Vec<u8> {
    let address = address.octets();
    // Broadcast destination, source, EtherType ARP, then a request for Ethernet and IPv4.
    let head: [&[u8]; 4] = [&[0xff; 6], &own, &[8, 6], &[0, 1, 8, 0, 6, 4, 0, 1]];
    [head.concat(), own.to_vec(), address.to_vec(), vec![0; 6], address.to_vec()].concat()
}

/// An unsolicited IPv6 neighbour advertisement (RFC 4861, section 7.2.6). The kernel fills in the checksum.
fn advertisement(own: [u8; 6], address: Ipv6Addr) -> Vec<u8> {
    // A neighbour advertisement with the override flag.
    let head = [136, 0, 0, 0, 0x20, 0, 0, 0];
    [&head[..], &address.octets(), &[2, 1], &own].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_are_as_long_as_they_say() {
        let check = |address: &str, expected: usize| {
            let message = request(rtnetlink::NEW_ADDRESS, address.parse().unwrap(), 3);
            assert_eq!(message.len(), expected, "{address}");
            assert_eq!(message[..4], (expected as u32).to_ne_bytes());
        };
        check("10.0.0.100", 16 + 8 + 8 + 8 + 20);
        check("fd00::100", 16 + 8 + 20 + 20 + 20);
        assert_eq!(announcement([2; 6], "10.0.0.100".parse().unwrap()).len(), 42);
        assert_eq!(advertisement([2; 6], "fd00::100".parse().unwrap()).len(), 32);
    }

    #[test]
    fn an_interface_is_known_by_an_address_that_stays() {
        let check = |own: &str, address: &str, expected: bool| {
            assert_eq!(is_own(own.parse().unwrap(), address.parse().unwrap()), expected, "{own} {address}");
        };
        check("10.0.0.11", "10.0.0.100", true);
        check("10.0.0.100", "10.0.0.100", false);
        check("fe80::1", "fd00::100", true);
        check("fd00::11", "fd00::100", false);
        check("10.0.0.11", "fd00::100", false);
    }
}
