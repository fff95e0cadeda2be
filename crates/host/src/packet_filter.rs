//! The tools that list and change the rules of the kernel's packet filter.

use crate::commands::Invocation;

/// A packet filter back end. A host can use several at once, and one tool may not show the rules of another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PacketFilter {
    /// iptables with the distribution's default back end.
    Iptables,
    /// ip6tables with the distribution's default back end.
    Ip6tables,
    /// iptables on top of nftables.
    IptablesNft,
    /// ip6tables on top of nftables.
    Ip6tablesNft,
    /// iptables with the legacy back end.
    IptablesLegacy,
    /// ip6tables with the legacy back end.
    Ip6tablesLegacy,
    Nftables,
    /// IP sets, which iptables rules refer to.
    IpSets,
    /// IPVS virtual servers.
    VirtualServers,
}

impl PacketFilter {
    /// The back ends that hold rules. IP sets and IPVS are left out: they are not rules, and listing them
    /// would load kernel modules.
    pub const RULES: [Self; 7] = [
        Self::IptablesNft,
        Self::Ip6tablesNft,
        Self::IptablesLegacy,
        Self::Ip6tablesLegacy,
        Self::Iptables,
        Self::Ip6tables,
        Self::Nftables,
    ];

    /// The command that lists the rules, in the format that [`PacketFilter::change`] reads. For nftables it
    /// lists only the table names.
    pub fn list(self) -> Invocation {
        match self {
            Self::Nftables => Invocation::new("nft", &["list", "tables"]),
            Self::IpSets => Invocation::new("ipset", &["save"]),
            Self::VirtualServers => Invocation::new("ipvsadm", &["--save", "--numeric"]),
            _ => Invocation::new(&format!("{}-save", self.name()), &[]),
        }
    }

    /// The command that reads changes from its standard input. Changes to rules are applied all together or not at all.
    pub fn change(self) -> Invocation {
        match self {
            Self::Nftables => Invocation::new("nft", &["--file", "-"]),
            Self::IpSets => Invocation::new("ipset", &["restore"]),
            Self::VirtualServers => Invocation::new("ipvsadm", &["--restore"]),
            // `--wait` is for other programs that hold the lock while they change rules. Without `--noflush`,
            // every rule that the input does not mention would be deleted.
            _ => Invocation::new(&format!("{}-restore", self.name()), &["--wait", "5", "--noflush"]),
        }
    }

    fn name(self) -> &'static str {
        match self {
            Self::Iptables => "iptables",
            Self::Ip6tables => "ip6tables",
            Self::IptablesNft => "iptables-nft",
            Self::Ip6tablesNft => "ip6tables-nft",
            Self::IptablesLegacy => "iptables-legacy",
            Self::Ip6tablesLegacy => "ip6tables-legacy",
            Self::Nftables => "nft",
            Self::IpSets => "ipset",
            Self::VirtualServers => "ipvsadm",
        }
    }
}
