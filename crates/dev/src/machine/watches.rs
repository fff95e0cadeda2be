//! Raises the limit on inotify instances. The limit is host-wide, and every systemd, containerd and kubelet
//! in a machine counts against it. With the usual 128, the kubelets of a third cluster fail in odd ways.

use std::fs;
use std::io;

const MAX_INSTANCES_SYSCTL: &str = "/proc/sys/fs/inotify/max_user_instances";

/// Enough for some hundred nodes.
const WANTED: u32 = 8192;

/// Raises the limit if it is lower.
pub fn ensure_watch_limit() -> io::Result<()> {
    let current: u32 = fs::read_to_string(MAX_INSTANCES_SYSCTL)?.trim().parse().map_err(io::Error::other)?;
    if current >= WANTED { Ok(()) } else { fs::write(MAX_INSTANCES_SYSCTL, WANTED.to_string()) }
}
