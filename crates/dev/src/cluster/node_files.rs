//! The files that prepare a machine to become a node, in addition to the node layer of the components.

use std::path::{Path, PathBuf};

use super::kernel_config::kernel_config;
use super::pod_network::{CONFLIST, render_conflist};
use super::spec::IpFamilies;
use crate::components::{ComponentSet, ComponentsError, ContainerdSettings, OomScores};
use crate::machine::{Content, Identity, Oddities, SeedFile};

const CONTAINERD_CONFIG: &str = "/etc/containerd/config.toml";

/// Kernel settings that the Kubernetes documentation asks for.
pub const SYSCTL: (&str, &str) =
    ("/etc/sysctl.d/k8s.conf", "net.ipv4.ip_forward = 1\nnet.ipv6.conf.all.forwarding = 1\n");

/// The link that enables the kubelet's unit, as its packages do.
const KUBELET_ENABLED: (&str, &str) = (
    "/etc/systemd/system/multi-user.target.wants/kubelet.service",
    "/usr/lib/systemd/system/kubelet.service",
);

/// There is no DNS server. Machines resolve each other through `/etc/hosts`, and look up nothing else.
const NSSWITCH: (&str, &str) =
    ("/etc/nsswitch.conf", "passwd: files\ngroup: files\nshadow: files\nhosts: files\nnetworks: files\n");

/// Where kubeadm is installed.
pub const KUBEADM: &str = "/usr/bin/kubeadm";
const KUBEWRIGHT: &str = "/usr/bin/kubewright";
const HOSTS: &str = "/etc/hosts";

/// The files of a machine that runs containerd and a kubelet.
pub fn node_files(
    set: &ComponentSet,
    oddities: &Oddities,
    identity: &Identity,
    families: IpFamilies,
) -> Result<Vec<SeedFile>, ComponentsError> {
    let mut files = resolver_files(identity, families);
    files.extend([
        text(SYSCTL.0, SYSCTL.1),
        text(CONFLIST, &render_conflist(families, &identity.pod_ranges())),
        SeedFile {
            path: KUBELET_ENABLED.0.into(),
            mode: 0o777,
            content: Content::LinkTo(KUBELET_ENABLED.1.into()),
        },
    ]);
    files.extend(kernel_config());
    let settings = ContainerdSettings {
        sandbox_image: sandbox_image(set),
        oom_scores: if oddities.no_sys_resource.is_odd() {
            OomScores::Restricted
        } else {
            OomScores::AsRequested
        },
    };
    files.push(text(CONTAINERD_CONFIG, &set.containerd_config(&settings)?));
    Ok(files)
}

/// The resolver configuration for a machine without a DNS server.
pub fn resolver_files(identity: &Identity, families: IpFamilies) -> Vec<SeedFile> {
    vec![text(NSSWITCH.0, NSSWITCH.1), text("/etc/resolv.conf", &render_resolv_conf(identity, families))]
}

/// The kubeadm binary and, if `has_own_name`, a link to it named `kubewright`.
pub fn program_files(kubeadm: PathBuf, has_own_name: bool) -> Vec<SeedFile> {
    let link = SeedFile { path: KUBEWRIGHT.into(), mode: 0o777, content: Content::LinkTo(KUBEADM.into()) };
    let program = SeedFile { path: KUBEADM.into(), mode: 0o755, content: Content::CopyOf(kubeadm) };
    [program].into_iter().chain(has_own_name.then_some(link)).collect()
}

/// The `/etc/hosts` through which machines resolve each other.
pub fn hosts_file(machines: &[Identity]) -> SeedFile {
    text(HOSTS, &render_hosts(machines))
}

/// Renders `/etc/hosts`.
pub fn render_hosts(machines: &[Identity]) -> String {
    let mut lines = "127.0.0.1 localhost\n::1 localhost ip6-localhost ip6-loopback\n".to_owned();
    for machine in machines {
        let addresses = machine.addresses();
        lines.push_str(&format!("{} {name}\n{} {name}\n", addresses.v4, addresses.v6, name = machine.name));
    }
    lines
}

/// CoreDNS requires a name server, so name the gateway. It rejects queries at once, so nothing waits for a timeout.
pub fn render_resolv_conf(identity: &Identity, families: IpFamilies) -> String {
    let gateway = identity.slot.gateway();
    let server = match families {
        IpFamilies::Ipv4 | IpFamilies::DualStack => gateway.v4.to_string(),
        IpFamilies::Ipv6 => gateway.v6.to_string(),
    };
    format!("nameserver {server}\noptions timeout:1 attempts:1\n")
}

fn sandbox_image(set: &ComponentSet) -> String {
    let pause = set.images.iter().find(|image| image.reference.contains("/pause:"));
    pause.map(|image| image.reference.clone()).unwrap_or_default()
}

fn text(path: &str, text: &str) -> SeedFile {
    SeedFile { path: Path::new(path).to_owned(), mode: 0o644, content: Content::Bytes(text.into()) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::{MachineIndex, Slot};

    fn identity(name: &str, number: u8) -> Identity {
        Identity {
            cluster: "c".parse().unwrap(),
            name: name.parse().unwrap(),
            slot: Slot(3),
            index: MachineIndex::new(number).unwrap(),
        }
    }

    #[test]
    fn machines_know_each_other_by_both_families() {
        let hosts = render_hosts(&[identity("cp1", 1), identity("w1", 2)]);
        for line in ["127.0.0.1 localhost", "10.213.3.11 cp1", "10.213.3.12 w1", "fd4b:7770:213:3::c w1"] {
            assert!(hosts.lines().any(|found| found == line), "{line} is not in\n{hosts}");
        }
    }

    #[test]
    fn the_name_server_is_one_that_refuses_at_once() {
        let check = |families, server: &str| {
            let rendered = render_resolv_conf(&identity("cp1", 1), families);
            assert!(rendered.starts_with(&format!("nameserver {server}\n")), "{rendered}");
        };
        check(IpFamilies::Ipv4, "10.213.3.1");
        check(IpFamilies::DualStack, "10.213.3.1");
        check(IpFamilies::Ipv6, "fd4b:7770:213:3::1");
    }
}
