//! Elects the node that holds the virtual address, with VRRP: version 2 for IPv4 and version 3 for IPv6, as
//! keepalived does. The election does not need the cluster.

use std::io;
use std::io::IoSliceMut;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::num::NonZeroU32;
use std::os::fd::AsRawFd;
use std::time::Duration;

use nix::sys::socket::{
    ControlMessageOwned, MsgFlags, SockaddrStorage, recvmsg, setsockopt, sockopt as option,
};
use rustix::net::{
    AddressFamily, Protocol, SendFlags, SocketFlags, SocketType, bind, sendto, socket_with, sockopt,
};
use tokio::io::Interest;
use tokio::net::UdpSocket;
use tokio::time::timeout;
use tokio::time::{Instant, sleep, sleep_until};

use super::address::ip_address;
use super::address::{LIFETIME, Place};
use crate::endpoint::proxy::virtual_address::VirtualAddress;

const VRRP: u8 = 112;
const GROUP_V4: Ipv4Addr = Ipv4Addr::new(224, 0, 0, 18);
const GROUP_V6: Ipv6Addr = Ipv6Addr::new(0xff02, 0, 0, 0, 0, 0, 0, 0x12);
/// All nodes have the same priority, so the current holder keeps the address.
const PRIORITY: u8 = 100;
/// The priority beside routers of the site that have the same ID. Some of them yield to any stronger sender.
const MODEST: u8 = 1;
/// The priority that a node advertises when it releases the address.
const LEAVING: u8 = 0;

/// The interval at which the holder renews and advertises the address. The advertisements state an interval
/// of one second.
const ADVERTISE_INTERVAL: Duration = Duration::from_millis(500);
/// VRRP's skew time for this priority: how long a node waits after the holder has released the address. If
/// the holder just stops advertising, it waits three seconds longer.
const SKEW: Duration = Duration::from_millis(609);
/// Nodes of one priority claim a free address in the same instant. Each waits this long for a stronger one, because the
/// connections that it accepted meanwhile would break.
const CLAIM_TIME: Duration = Duration::from_millis(100);
const HOLDER_DOWN_TIMEOUT: Duration = Duration::from_millis(3609);

/// Takes part in the election forever. Dropping the future releases the address.
pub(super) async fn share(wanted: VirtualAddress, say: fn(&str)) {
    loop {
        // Retry, because the interface may not exist yet.
        if let Err(e) = take_part(&wanted, say).await {
            say(&format!("{} on {}: {e}\n", wanted.address, wanted.interface));
        }
        sleep(Duration::from_secs(1)).await;
    }
}

/// Listens for a router of the site that has the ID of this address, and returns its address.
pub(in crate::endpoint::proxy) async fn find_stranger(wanted: &VirtualAddress) -> Option<IpAddr> {
    let group = Group::join(&Place::find(wanted).ok()?, wanted).ok()?;
    let listen = async {
        loop {
            if let (sender, Heard::Stranger) = group.hear().await.ok()? {
                return Some(sender);
            }
        }
    };
    timeout(HOLDER_DOWN_TIMEOUT, listen).await.ok()?
}

async fn take_part(wanted: &VirtualAddress, say: fn(&str)) -> io::Result<()> {
    let place = Place::find(wanted)?;
    let group = Group::join(&place, wanted)?;
    let election = Election::new(place.own, Instant::now());
    let mut seat = Seat { place, group, election, turns: 0, say };
    loop {
        tokio::select! {
            heard = seat.group.hear() => seat.hear(heard?)?,
            () = sleep_until(seat.election.deadline) => seat.act()?,
        }
    }
}

/// This node's state in the election, without any I/O.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Election {
    own: IpAddr,
    priority: u8,
    has_address: bool,
    /// When [`Election::act`] is due.
    deadline: Instant,
}

impl Election {
    /// Starts without the address, because another node may hold it.
    fn new(own: IpAddr, now: Instant) -> Self {
        Self { own, priority: PRIORITY, has_address: false, deadline: now + HOLDER_DOWN_TIMEOUT }
    }

    /// Handles an advertisement from another node.
    fn hear(&mut self, sender: IpAddr, priority: u8, now: Instant) {
        let is_weaker = (priority, sender) < (self.priority, self.own);
        self.deadline = match self.has_address {
            // Advertise at once, so that the weaker node gives way.
            true if is_weaker => now,
            false if priority == LEAVING => now + SKEW,
            _ => now + HOLDER_DOWN_TIMEOUT,
        };
        self.has_address &= is_weaker;
    }

    /// Handles the deadline, and returns whether this node now holds the address.
    fn act(&mut self, now: Instant) -> bool {
        // If this process was suspended for too long, the address has expired and another node may hold it.
        let has_slept = self.has_address && now.duration_since(self.deadline) > LIFETIME;
        self.has_address = !has_slept;
        self.deadline = now + if has_slept { HOLDER_DOWN_TIMEOUT } else { ADVERTISE_INTERVAL };
        self.has_address
    }
}

/// This node in the election.
struct Seat {
    place: Place,
    group: Group,
    election: Election,
    /// How many times the address has been renewed since this node took it.
    turns: u32,
    say: fn(&str),
}

impl Seat {
    fn hear(&mut self, (sender, heard): (IpAddr, Heard)) -> io::Result<()> {
        let Heard::Node { priority } = heard else {
            if std::mem::replace(&mut self.election.priority, MODEST) != MODEST {
                (self.say)(&format!(
                    "{sender} has the router ID {} too; choose another with --router-id\n",
                    self.group.router
                ));
            }
            return Ok(());
        };
        let had = self.election.has_address;
        self.election.hear(sender, priority, Instant::now());
        // The other node has announced the address, so the announcements begin again.
        self.turns = self.turns.min(1);
        if had && !self.election.has_address { self.lose() } else { Ok(()) }
    }

    fn act(&mut self) -> io::Result<()> {
        let is_claim = !self.election.has_address;
        if !self.election.act(Instant::now()) {
            return self.lose();
        }
        if is_claim {
            self.election.deadline = Instant::now() + CLAIM_TIME;
            return self.group.say(self.election.priority);
        }
        if self.turns == 0 {
            (self.say)(&format!("{} is on this node\n", self.place.address));
        }
        self.place.keep()?;
        self.group.say(self.election.priority)?;
        // Switches and hosts may miss the first announcement, so repeat it for five seconds and then every half minute.
        if self.turns < 10 || self.turns.is_multiple_of(60) {
            self.place.announce()?;
        }
        self.turns = self.turns.saturating_add(1);
        Ok(())
    }

    fn lose(&mut self) -> io::Result<()> {
        self.turns = 0;
        (self.say)(&format!("{} is on another node\n", self.place.address));
        // The kernel may already have removed the address.
        self.place.give_up().or(Ok(()))
    }
}

impl Drop for Seat {
    fn drop(&mut self) {
        if self.election.has_address {
            let _ = self.place.give_up();
            let _ = self.group.say(LEAVING);
        }
    }
}

/// The VRRP multicast group of the nodes that share an address.
struct Group {
    /// A raw socket, wrapped as a UDP socket because it sends and receives in the same way.
    socket: UdpSocket,
    everybody: SocketAddr,
    own: IpAddr,
    address: IpAddr,
    router: u8,
}

impl Group {
    fn join(place: &Place, wanted: &VirtualAddress) -> io::Result<Self> {
        let (family, group) = match place.address {
            IpAddr::V4(_) => (AddressFamily::INET, IpAddr::V4(GROUP_V4)),
            IpAddr::V6(_) => (AddressFamily::INET6, IpAddr::V6(GROUP_V6)),
        };
        let flags = SocketFlags::NONBLOCK | SocketFlags::CLOEXEC;
        let protocol = NonZeroU32::new(VRRP.into()).map(Protocol::from_raw);
        let socket = socket_with(family, SocketType::RAW, flags, protocol)?;
        let index = place.index;
        // Pods and other networks reach this host through other interfaces.
        setsockopt(&socket, option::BindToDevice, &wanted.interface.clone().into())?;
        match place.own {
            IpAddr::V4(own) => {
                sockopt::set_ip_multicast_ttl(&socket, 255)?;
                sockopt::set_ip_multicast_loop(&socket, false)?;
                sockopt::set_ip_multicast_if_with_ifindex(&socket, &GROUP_V4, &own, index)?;
                sockopt::set_ip_add_membership_with_ifindex(&socket, &GROUP_V4, &own, index)?;
            }
            IpAddr::V6(own) => {
                setsockopt(&socket, option::Ipv6RecvHopLimit, &true)?;
                setsockopt(&socket, option::Ipv6RecvPacketInfo, &true)?;
                sockopt::set_ipv6_multicast_hops(&socket, 255)?;
                sockopt::set_ipv6_multicast_loop(&socket, false)?;
                sockopt::set_ipv6_multicast_if(&socket, index)?;
                sockopt::set_ipv6_add_membership(&socket, &GROUP_V6, index)?;
                bind(&socket, &std::net::SocketAddrV6::new(own, 0, 0, index))?;
            }
        }
        Ok(Self {
            socket: UdpSocket::from_std(socket.into())?,
            everybody: SocketAddr::new(group, 0),
            own: place.own,
            address: place.address,
            router: wanted.router(),
        })
    }

    fn say(&self, priority: u8) -> io::Result<()> {
        let message = advertisement(self.router, priority, self.address, self.own);
        sendto(&self.socket, &message, SendFlags::empty(), &self.everybody)?;
        Ok(())
    }

    /// Waits for an advertisement with this group's ID.
    async fn hear(&self) -> io::Result<(IpAddr, Heard)> {
        loop {
            if let Some(heard) = self.socket.async_io(Interest::READABLE, || self.receive()).await? {
                return Ok(heard);
            }
        }
    }

    /// Reads one packet, which counts only if it was sent to the group on this link (RFC 5798, section 7.1).
    fn receive(&self) -> io::Result<Option<(IpAddr, Heard)>> {
        let (mut packet, mut control) = ([0; 256], nix::cmsg_space!(i32, nix::libc::in6_pktinfo));
        let mut parts = [IoSliceMut::new(&mut packet)];
        let received = recvmsg::<SockaddrStorage>(
            self.socket.as_raw_fd(),
            &mut parts,
            Some(&mut control),
            MsgFlags::empty(),
        )?;
        let is_near = received.cmsgs()?.any(|it| it == ControlMessageOwned::Ipv6HopLimit(255))
&& received.cmsgs()?.any(|it| matches!(it, ControlMessageOwned::Ipv6PacketInfo(to) if to.ipi6_addr.s6_addr == GROUP_V6.octets()));
        let (sender, length) = (received.address.as_ref().and_then(ip_address), received.bytes);
        let packet = &packet[..length];
        let message = if self.address.is_ipv4() { behind_header(packet) } else { is_near.then_some(packet) };
        Ok(sender.zip(message).and_then(|(sender, message)| {
            match parse(message, self.router, self.address, sender) {
                Some(priority) => Some((sender, Heard::Node { priority })),
                None => {
                    is_of_stranger(message, self.router, self.address).then_some((sender, Heard::Stranger))
                }
            }
        }))
    }
}

/// Who has sent an advertisement.
#[derive(Clone, Copy)]
enum Heard {
    /// A node that holds the same address.
    Node { priority: u8 },
    /// A router with the same ID and other addresses.
    Stranger,
}

fn is_of_stranger(message: &[u8], router: u8, address: IpAddr) -> bool {
    let bytes = match address {
        IpAddr::V4(address) => address.octets().to_vec(),
        IpAddr::V6(address) => address.octets().to_vec(),
    };
    matches!(message, [0x21 | 0x31, id, _, _, _, _, _, _, addresses @ ..] if *id == router && addresses.chunks(bytes.len()).all(|it| it != bytes))
}

/// The payload of an IPv4 packet to the group. Its TTL must be 255, because each router decrements it.
fn behind_header(packet: &[u8]) -> Option<&[u8]> {
    let length = usize::from(packet.first()? & 0xf) * 4;
    (packet.get(8) == Some(&255) && packet.get(16..20) == Some(&GROUP_V4.octets()))
        .then(|| packet.get(length..))
        .flatten()
}

/// A VRRP advertisement (RFC 3768, section 5.1, and RFC 5798, section 5.1).
fn advertisement(router: u8, priority: u8, address: IpAddr, own: IpAddr) -> Vec<u8> {
    let mut message = match address {
        // Version and type, router ID, priority, one address, no authentication, an interval of one second.
        IpAddr::V4(address) => {
            [&[0x21, router, priority, 1, 0, 1, 0, 0][..], &address.octets(), &[0; 8]].concat()
        }
        IpAddr::V6(address) => [&[0x31, router, priority, 1, 0, 100, 0, 0][..], &address.octets()].concat(),
    };
    let sum = checksum(&message, own);
    message[6..8].copy_from_slice(&sum.to_be_bytes());
    message
}

/// The sender's priority, if the message is a valid advertisement for this address.
fn parse(message: &[u8], router: u8, address: IpAddr, sender: IpAddr) -> Option<u8> {
    let (version, bytes) = match address {
        IpAddr::V4(address) => (0x21, address.octets().to_vec()),
        IpAddr::V6(address) => (0x31, address.octets().to_vec()),
    };
    let &[found_version, found_router, priority, ..] = message else { return None };
    let is_meant = (found_version, found_router) == (version, router)
        && message.get(8..8 + bytes.len()) == Some(&bytes)
        && checksum(message, sender) == 0;
    is_meant.then_some(priority)
}

/// The Internet checksum (RFC 1071), which is 0 for a message with a correct checksum. For IPv6 it includes
/// the pseudo-header.
fn checksum(message: &[u8], sender: IpAddr) -> u16 {
    let mut covered = message.to_vec();
    if let IpAddr::V6(sender) = sender {
        covered.resize(message.len().next_multiple_of(2), 0);
        covered.extend([sender.octets(), GROUP_V6.octets()].concat());
        covered.extend((message.len() as u32).to_be_bytes());
        covered.extend([0, 0, 0, VRRP]);
    }
    let word = |pair: &[u8]| u32::from(pair[0]) << 8 | pair.get(1).copied().map_or(0, u32::from);
    let mut sum: u32 = covered.chunks(2).map(word).sum();
    while sum > 0xffff {
        sum = (sum & 0xffff) + (sum >> 16);
    }
    !(sum as u16)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ip(text: &str) -> IpAddr {
        text.parse().unwrap()
    }

    /// Compares with what keepalived 2.2.7 has sent.
    #[test]
    fn keepalived_says_the_same() {
        let check = |address: &str, sender: &str, head: [u8; 8]| {
            let message = advertisement(100, 100, ip(address), ip(sender));
            assert_eq!(message[..8], head, "{address}");
            assert_eq!(parse(&message, 100, ip(address), ip(sender)), Some(PRIORITY));
        };
        check("10.9.0.100", "10.9.0.13", [0x21, 100, 100, 1, 0, 1, 0x70, 0x2c]);
        check("fd00::100", "fe80::2861:74ff:fef7:abbd", [0x31, 100, 100, 1, 0, 100, 0x26, 0x01]);
    }

    #[test]
    fn only_whole_messages_of_this_address_count() {
        let check = |address: &str, sender: &str| {
            let (address, sender) = (ip(address), ip(sender));
            let mut message = advertisement(100, 7, address, sender);
            assert_eq!(parse(&message, 100, address, sender), Some(7));
            assert_eq!(parse(&message, 101, address, sender), None);
            message[2] = 8;
            assert_eq!(parse(&message, 100, address, sender), None, "damaged");
            assert_eq!(parse(&message[..7], 100, address, sender), None);
            assert_eq!(parse(&[], 100, address, sender), None);
        };
        check("10.0.0.100", "10.0.0.11");
        check("fd00::100", "fe80::11");
    }

    #[test]
    fn packets_from_other_networks_do_not_count() {
        let mut packet = vec![0; 24];
        (packet[0], packet[8], packet[20]) = (0x45, 255, 0x21);
        assert_eq!(behind_header(&packet), None);
        packet[16..20].copy_from_slice(&GROUP_V4.octets());
        assert_eq!(behind_header(&packet), Some(&[0x21, 0, 0, 0][..]));
        packet[8] = 254;
        assert_eq!(behind_header(&packet), None);
        assert_eq!(behind_header(&[]), None);
    }

    #[test]
    fn one_node_has_the_address_and_keeps_it() {
        let start = Instant::now();
        let after = |milliseconds| start + Duration::from_millis(milliseconds);
        let (low, own, high) = (ip("10.0.0.11"), ip("10.0.0.12"), ip("10.0.0.13"));
        let mut election = Election::new(own, start);
        let check = |election: &Election, has_address: bool, deadline: u64| {
            assert_eq!(
                *election,
                Election { own, has_address, priority: PRIORITY, deadline: after(deadline) }
            );
        };
        check(&election, false, 3609);
        // The holder keeps the address, even if its own address is lower.
        election.hear(low, PRIORITY, after(1000));
        check(&election, false, 4609);
        election.hear(low, LEAVING, after(2000));
        check(&election, false, 2609);
        assert!(election.act(after(2609)));
        check(&election, true, 3109);
        // Both nodes hold the address: one gives way, and the other advertises at once.
        election.hear(low, PRIORITY, after(2700));
        check(&election, true, 2700);
        election.hear(high, PRIORITY, after(2800));
        check(&election, false, 6409);
        assert!(election.act(after(6409)));
        // The process was suspended for a while.
        assert!(!election.act(after(9000)));
        check(&election, false, 12609);
    }
}
