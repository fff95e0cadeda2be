//! Facts about a host, as plain data.

use std::net::IpAddr;
use std::path::{Path, PathBuf};

use serde::Serialize;

/// Kernel, memory, processors, user and host name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Facts {
    /// `uname -n`, as set; not lower-cased.
    pub host_name: String,
    /// `uname -r`.
    pub kernel_release: String,
    /// `uname -s`.
    pub system: String,
    /// Effective user id.
    pub uid: u32,
    /// Usable processors (scheduling affinity).
    pub processors: usize,
    /// Memory in bytes. 0 on a Mac.
    pub memory: u64,
}

/// A network interface.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Interface {
    /// For example `eth0`.
    pub name: String,
    pub up: bool,
    pub loopback: bool,
    pub point_to_point: bool,
    /// Addresses with their prefix lengths.
    pub addresses: Vec<(IpAddr, u8)>,
}

/// A route of the main table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Route {
    /// Destination and prefix length; `0.0.0.0/0` is the default route.
    pub destination: (IpAddr, u8),
    pub gateway: Option<IpAddr>,
    pub interface: String,
}

/// Addresses and routes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct NetworkFacts {
    /// Interfaces in the kernel's order.
    pub interfaces: Vec<Interface>,
    /// IPv4 and IPv6 routes in the kernel's order. `None` if `/proc` is not mounted, as after a chroot.
    pub routes: Option<Vec<Route>>,
}

/// A line of `/proc/self/mountinfo`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mount {
    /// The mount point.
    pub target: PathBuf,
    /// The file system type.
    pub kind: String,
    /// Device or source.
    pub source: String,
}

impl Mount {
    /// The mount that has a path without links. Of several mounts at one mount point, the last hides the others.
    pub fn containing<'m>(mounts: &'m [Self], path: &Path) -> Option<&'m Self> {
        let above = mounts.iter().filter(|mount| path.starts_with(&mount.target));
        above.max_by_key(|mount| mount.target.as_os_str().len())
    }
}

/// The architecture of this program, by the name that Go and Kubernetes use.
pub fn architecture() -> &'static str {
    match std::env::consts::ARCH {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        "powerpc64" => "ppc64le",
        other => other,
    }
}
