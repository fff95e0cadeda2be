//! Describes the state of a host: files, mounts, network links, firewall rules, processes and cgroups.

use dev::machine::Machine;

use crate::error::Error;

/// Prints one line for each item.
///
/// It omits the state of the container runtime and systemd, logs, records, the built-in chains that appear once the packet
/// filter has been listed, and the index of a link's peer, which changes at boot. `active` and `activating` count as equal,
/// because a kubelet without a configuration restarts continuously.
const DESCRIBE: &str = r#"
cd / && find . -xdev \( -path ./var/lib/containerd -o -path ./var/lib/kubewright -o -path ./var/log -o -path ./var/cache \
    -o -path ./dev -o -path ./proc -o -path ./sys -o -path ./run -o -path ./tmp -o -path ./root \) -prune \
    -o -printf 'file %p %y %m %U:%G %l\n'
find ./etc/kubernetes ./etc/containerd ./etc/cni -type f -exec md5sum {} +
awk '{print "mount", $5}' /proc/self/mountinfo
ip -brief link | awk '{sub(/@.*/, "", $1); print "link", $1}'
for list in iptables-nft-save ip6tables-nft-save iptables-legacy-save; do
    $list 2>/dev/null | grep -e '^-A' -e '^:[^ ]* -' | sed "s/^/$list /"
done
ps -e -o comm= | grep -e kube- -e etcd -e coredns -e pause -e shim
find /sys/fs/cgroup -name 'kubepods*'
systemctl show kubelet --property=UnitFileState
systemctl is-active kubelet | sed 's/^active$/activating/'
true"#;

/// Describes a machine in sorted lines.
pub fn describe(machine: &Machine) -> Result<Vec<String>, Error> {
    let text = machine.command(&["sh", "-c", DESCRIBE]).succeed()?.text();
    let mut lines: Vec<String> = text.lines().map(str::to_owned).collect();
    lines.sort();
    Ok(lines)
}
