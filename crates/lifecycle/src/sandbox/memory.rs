//! How much memory the sandbox needs, and how much the node can spare.

use std::path::Path;

use host::Observe;

use super::Verdict;

/// etcd, the API server and their programs, without data.
const BASE: u64 = 600 << 20;
/// What is left to the node in any case. It is above the kubelet's threshold for evicting Pods.
const RESERVE: u64 = 300 << 20;
/// For a node that is itself a container, under cgroup v2 and v1: the directory, the files with limit and usage, and the line of
/// `memory.stat` with what the kernel can reclaim.
const CGROUPS: [[&str; 4]; 2] = [
    ["/sys/fs/cgroup", "memory.max", "memory.current", "inactive_file "],
    ["/sys/fs/cgroup/memory", "memory.limit_in_bytes", "memory.usage_in_bytes", "total_inactive_file "],
];

/// The limit for a sandbox with a database of this size, which exists twice while it is restored.
pub(super) fn limit(host: &dyn Observe, size: u64) -> Result<u64, Verdict> {
    let needed = size.saturating_mul(2).saturating_add(BASE);
    let spare = spare(host)
        .ok_or_else(|| Verdict::NotRun("/proc/meminfo does not say how much memory is available".into()))?;
    if spare < needed {
        let (needed, spare) = (needed >> 20, spare >> 20);
        return Err(Verdict::NotRun(format!(
            "the sandbox needs {needed} MiB of memory, and this node can spare {spare} MiB"
        )));
    }
    Ok(spare.min(needed.saturating_mul(3)))
}

fn spare(host: &dyn Observe) -> Option<u64> {
    let kilobytes = |name| Some(number(host, Path::new("/proc/meminfo"), name)? << 10);
    let (mut total, mut available) = (kilobytes("MemTotal:")?, kilobytes("MemAvailable:")?);
    for [directory, limit, usage, reclaimable] in CGROUPS {
        let read = |file, name| number(host, &Path::new(directory).join(file), name);
        if let (Some(limit), Some(usage)) = (read(limit, ""), read(usage, "")) {
            let used = usage.saturating_sub(read("memory.stat", reclaimable).unwrap_or_default());
            (total, available) = (total.min(limit), available.min(limit.saturating_sub(used)));
        }
    }
    Some(available.saturating_sub(RESERVE.max(total / 10)))
}

/// Whether the cgroup of this process has at most this limit. systemd accepts one even if the kernel has no such controller.
#[cfg(target_os = "linux")]
pub(super) fn is_limited(host: &dyn Observe, most: u64) -> bool {
    let own = host.read(Path::new("/proc/self/cgroup")).ok().flatten().unwrap_or_default();
    String::from_utf8_lossy(&own).lines().filter_map(|line| line.split_once(":/")).any(|(_, cgroup)| {
        let limit = |[directory, file, ..]: &[&str; 4]| {
            number(host, &Path::new(directory).join(cgroup).join(file), "")
        };
        CGROUPS.iter().filter_map(limit).any(|limit| limit <= most)
    })
}

/// The number that follows `name` at the beginning of a line.
fn number(host: &dyn Observe, file: &Path, name: &str) -> Option<u64> {
    let text = host.read_lossy(file).ok()??;
    text.lines().find_map(|line| line.strip_prefix(name))?.split_whitespace().next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use kubeadm::testbed::fake_host::FakeHost;

    use super::*;

    #[test]
    fn the_control_plane_keeps_its_memory() {
        let mut host = FakeHost::ready();
        host.file("/proc/meminfo", "MemTotal: 2097152 kB\nMemFree: 1 kB\nMemAvailable: 1024000 kB\n");
        host.file("/sys/fs/cgroup/memory.max", "max\n").file("/sys/fs/cgroup/memory.current", "1\n");
        assert_eq!(limit(&host, 10 << 20), Ok(700 << 20));
        let refused = "the sandbox needs 800 MiB of memory, and this node can spare 700 MiB";
        assert_eq!(limit(&host, 100 << 20), Err(Verdict::NotRun(refused.into())));
        host.file("/sys/fs/cgroup/memory.max", format!("{}\n", 800 << 20));
        assert!(limit(&host, 0).is_err());
    }
}
