//! Removes the data path of Cilium and Calico. It outlives their Pods, goes on serving Services, and breaks the next cluster.

use std::path::Path;

use cluster::artifacts::layout::CNI_CONFIG_DIR;
use host::action::Action;
use host::packet_filter::PacketFilter;
use host::{Diagnostic, Host, HostError, KeepTop, UnmountFlags};

use super::{flannel, ipvs, rules};

/// What a network plugin leaves on a node.
struct Remains {
    title: &'static str,
    /// The files that the plugin's Pod writes into the CNI configuration directory at each start.
    configurations: &'static [&'static str],
    /// The interfaces between nodes. Their routes go with them.
    interfaces: &'static [&'static str],
    /// The interface of a Pod has this prefix, and so many hexadecimal digits. It is left if the plugin could not release the Pod.
    of_pod: (&'static str, usize),
    /// The socket of an agent. If it still listens, Kubernetes has not started it.
    socket: Option<&'static str>,
    /// The prefixes of the names of its firewall chains and IP sets, and of the comments of its rules.
    prefixes: &'static [&'static str],
    mount: &'static str,
    /// Directories with pinned BPF programs and state, each with the prefix of the plugin's entries.
    entries: &'static [(&'static str, &'static str)],
    /// What stays.
    rest: &'static str,
}

const PLUGINS: [Remains; 2] = [
    Remains {
        title: "Cilium",
        configurations: &["05-cilium.conflist"],
        interfaces: &["cilium_host", "cilium_vxlan", "cilium_geneve", "cilium_wg0", "lxc_health"],
        of_pod: ("lxc", 12),
        socket: Some("/run/cilium/cilium.sock"),
        prefixes: &["CILIUM_", "OLD_CILIUM_", "cilium_node_set_"],
        mount: "/run/cilium/cgroupv2",
        entries: &[
            ("/sys/fs/bpf", "cilium"),
            ("/sys/fs/bpf/tc/globals", "cilium_"),
            ("/run/cilium", "state"),
        ],
        rest: "Its routing rules and the mount /sys/fs/bpf stay. With a kernel before 6.6, reboot to detach its programs from the other interfaces.",
    },
    Remains {
        title: "Calico",
        configurations: &["10-calico.conflist", "calico-kubeconfig"],
        interfaces: &["vxlan.calico", "vxlan-v6.calico", "wireguard.cali", "wg-v6.cali"],
        of_pod: ("cali", 11),
        socket: None,
        prefixes: &["cali-", "cali:", "cali40", "cali60"],
        mount: "/run/calico/cgroup",
        entries: &[("/var/lib/calico", "nodename")],
        rest: "Its routes, the interface tunl0, and its eBPF and nftables data planes stay; reboot before this host gets another Pod network.",
    },
];

/// Removes the data path of each plugin that this node has run. Returns a sentence for each, and the failures.
pub(super) fn remove(host: &dyn Host) -> (Vec<String>, Vec<String>) {
    let (mut sentences, mut failures) = (Vec::new(), Vec::new());
    let outcomes = PLUGINS.iter().map(|plugin| (plugin.title, plugin.remove(host)));
    for (title, outcome) in outcomes.chain([("Flannel", flannel::remove(host))]) {
        match outcome {
            Ok(sentence) => sentences.extend(sentence),
            Err(error) => failures.push(format!("{title}: {}", Diagnostic::of(&error).one_line())),
        }
    }
    (sentences, failures)
}

impl Remains {
    fn is_of_pod(&self, interface: &str) -> bool {
        let (prefix, length) = self.of_pod;
        interface
            .strip_prefix(prefix)
            .is_some_and(|rest| rest.len() == length && rest.bytes().all(|it| it.is_ascii_hexdigit()))
    }

    fn remove(&self, host: &dyn Host) -> Result<Option<String>, HostError> {
        let Self { title, rest, .. } = self;
        let configurations: Vec<_> =
            self.configurations.iter().map(|name| Path::new(CNI_CONFIG_DIR).join(name)).collect();
        let mut interfaces: Vec<String> =
            host.network()?.interfaces.into_iter().map(|interface| interface.name).collect();
        interfaces.retain(|name| self.interfaces.contains(&name.as_str()) || self.is_of_pod(name));
        if interfaces.is_empty() && !configurations.iter().any(|path| host.exists(path)) {
            return Ok(None);
        }
        if self.socket.is_some_and(|socket| host.has_listener(Path::new(socket))) {
            return Ok(Some(format!(
                "{title} still runs on this host, so its interfaces, rules and programs stay."
            )));
        }
        if host.mounts()?.iter().any(|mount| mount.target == Path::new(self.mount)) {
            host.unmount(Path::new(self.mount), UnmountFlags { detach: true, ..UnmountFlags::default() })?;
        }
        for (directory, prefix) in self.entries {
            let names = host.list(Path::new(directory))?.unwrap_or_default();
            let own = names.iter().filter(|name| name.to_string_lossy().starts_with(prefix));
            own.into_iter()
                .try_for_each(|name| host.remove_tree(&Path::new(directory).join(name), KeepTop::Remove))?;
        }
        rules::remove_chains(host, self.prefixes)?;
        if host.find_program("ipset").is_some() {
            rules::change(host, PacketFilter::IpSets, |listed| ipvs::without_sets(listed, self.prefixes))?;
        }
        // These show a repeated run that something is left, so they go last.
        interfaces.iter().try_for_each(|name| host.act(Action::RemoveInterface(name)))?;
        configurations.iter().try_for_each(|path| host.remove_file(path).map(drop))?;
        Ok(Some(format!(
            "The interfaces, firewall chains and network configuration of {title} were removed. {rest}"
        )))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_interfaces_of_pods_are_taken_for_them() {
        let is_of_pod = |name| PLUGINS.iter().any(|plugin| plugin.is_of_pod(name));
        let names = ["calibdcfba70c5f", "lxc0123456789ab", "lxcbr0", "california", "calico-uplink00"];
        assert_eq!(names.map(is_of_pod), [true, true, false, false, false]);
    }
}
