//! The current state of a machine that is to be prepared.

use std::path::{Path, PathBuf};

use cluster::release::Release;
use host::service::{Query, ServiceManager};
use host::{HostError, Observe};
use kubeadm::actions::bundled::error::PrepareError;
use kubeadm::actions::node::containerd::{self, Needs};

use super::parameters::{self, Parameter};
use super::{sign_of_use, swap};

/// The kernel parameters that Pod networking needs, if the kernel has them.
const PARAMETERS: [(&str, &str); 3] = [
    ("net.ipv4.ip_forward", "1"),
    ("net.bridge.bridge-nf-call-iptables", "1"),
    ("net.bridge.bridge-nf-call-ip6tables", "1"),
];
/// The additional parameter for IPv6, which `init` checks.
const PARAMETERS_OF_IPV6: [(&str, &str); 1] = [("net.ipv6.conf.default.forwarding", "1")];
/// The required kernel modules, each with a path that exists once it is loaded.
pub(crate) const MODULES: [(&str, &str); 2] =
    [("overlay", "/sys/module/overlay"), ("br_netfilter", "/proc/sys/net/bridge")];
/// The bit of CAP_SYS_RESOURCE, which is needed to protect a process from the OOM killer.
const SYS_RESOURCE: u64 = 1 << 24;

#[derive(Clone, Debug)]
pub(super) struct Facts {
    /// The machine is a node or runs an etcd member.
    pub is_in_use: bool,
    /// Swap space in use.
    pub swap: Vec<PathBuf>,
    /// Modules that are not loaded.
    pub modules: Vec<&'static str>,
    /// Kernel parameters that have the wrong value.
    pub parameters: Vec<Parameter>,
    /// CAP_SYS_RESOURCE is missing, so the runtime must be configured not to lower the OOM scores of containers.
    pub no_sys_resource: bool,
    pub runtime_runs: bool,
    /// The version of containerd, if it has been queried.
    pub containerd: Option<String>,
    /// The sockets on which a container runtime listens.
    pub runtimes: Vec<&'static str>,
    /// containerd has per-registry configuration files.
    pub has_registries: bool,
    /// Services that start at boot.
    pub enabled: Vec<&'static str>,
    /// Values that must be unique to each node.
    pub identity: Vec<String>,
}

/// The services of a node.
const SERVICES: [&str; 2] = [CONTAINERD, "kubelet"];
pub(super) const CONTAINERD: &str = "containerd";

/// Returns the required kernel parameters, including those for IPv6 if `has_ipv6` is set.
pub(crate) fn parameters(has_ipv6: bool) -> impl Iterator<Item = (&'static str, &'static str)> {
    PARAMETERS.into_iter().chain(PARAMETERS_OF_IPV6.into_iter().filter(move |_| has_ipv6))
}

impl Facts {
    pub fn observe(host: &dyn Observe, has_ipv6: bool) -> Result<Self, PrepareError> {
        if host.service_manager() != Some(ServiceManager::Systemd) {
            return Err(PrepareError::NoSystemd);
        }
        let runtimes = cri::endpoint::listening(host);
        let text = |path: &str| -> Result<Option<String>, PrepareError> {
            Ok(host.read(Path::new(path))?.map(|bytes| host::text::lossy(&bytes)))
        };
        let is_enabled = |service: &&str| {
            let answer = host.query(Query::ServiceEnabled(service));
            answer.is_ok_and(|answer| answer.stdout.trim() == "enabled")
        };
        Ok(Self {
            is_in_use: sign_of_use(host)?.is_some(),
            swap: swap::in_use(host)?,
            modules: missing_modules(host)?,
            parameters: parameters::wrong(host, has_ipv6)?,
            no_sys_resource: lacks_sys_resource(&text("/proc/self/status")?.unwrap_or_default()),
            runtime_runs: runtimes.contains(&cri::endpoint::CONTAINERD),
            containerd: None,
            runtimes,
            has_registries: host
                .list(Path::new(containerd::REGISTRIES))?
                .is_some_and(|names| !names.is_empty()),
            enabled: SERVICES.into_iter().filter(is_enabled).collect(),
            identity: identity(host),
        })
    }

    /// Returns the settings needed in a containerd configuration that comes from a bundle.
    pub fn runtime_needs(&self) -> Needs {
        let Self { no_sys_resource: restricted_scores, has_registries, is_in_use: keeps_driver, .. } = *self;
        Needs { pause: None, restricted_scores, has_registries, keeps_driver }
    }

    /// Returns the settings needed in a containerd configuration from any other source.
    pub fn needs_of_others(&self) -> Needs {
        Needs { pause: Some(Release::newest().pause), ..self.runtime_needs() }
    }

    /// Returns the socket of the runtime that will serve the kubelet, unless that runtime is containerd.
    pub fn other_runtime(&self) -> Option<&'static str> {
        Some(serving(&self.runtimes)).filter(|endpoint| *endpoint != cri::endpoint::CONTAINERD)
    }

    /// Returns the services that this node needs.
    pub fn services(&self) -> &'static [&'static str] {
        if self.other_runtime().is_some() { &SERVICES[1..] } else { &SERVICES }
    }
}

/// Chooses the runtime for the kubelet among those that are running.
pub(crate) fn serving(runtimes: &[&'static str]) -> &'static str {
    use cri::endpoint::{CONTAINERD, CRI_DOCKERD};
    match runtimes {
        // This containerd comes with Docker. An administrator who installed cri-dockerd intends to use Docker.
        [CONTAINERD, CRI_DOCKERD] => CRI_DOCKERD,
        [other, ..] if !runtimes.contains(&CONTAINERD) => other,
        _ => CONTAINERD,
    }
}

/// Returns the required modules that are neither loaded nor built into the kernel.
pub(crate) fn missing_modules(host: &dyn Observe) -> Result<Vec<&'static str>, HostError> {
    let release = host.facts()?.kernel_release;
    let built_in = host.read(&Path::new("/lib/modules").join(release.trim()).join("modules.builtin"))?;
    let built_in = String::from_utf8_lossy(&built_in.unwrap_or_default()).into_owned();
    let mut missing = Vec::new();
    for (name, sign) in MODULES {
        let file = format!("/{name}.ko");
        if host.info(Path::new(sign))?.is_none() && !built_in.lines().any(|line| line.ends_with(&file)) {
            missing.push(name);
        }
    }
    Ok(missing)
}

fn lacks_sys_resource(status: &str) -> bool {
    let effective = status.lines().find_map(|line| line.strip_prefix("CapEff:"));
    let effective = effective.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok());
    effective.is_some_and(|mask| mask & SYS_RESOURCE == 0)
}

/// The prefix of a MAC address in the list of values that must be unique to each node.
pub const INTERFACE: &str = "MAC address of ";

/// Returns the values that must be unique to each node: MAC addresses and the product UUID.
pub(crate) fn identity(host: &dyn Observe) -> Vec<String> {
    let read = |path: PathBuf| {
        let bytes = host.read(&path).ok()??;
        Some(String::from_utf8_lossy(&bytes).trim().to_owned()).filter(|text| !text.is_empty())
    };
    let interfaces = Path::new("/sys/class/net");
    let names = host.list(interfaces).ok().flatten().unwrap_or_default();
    let address = |name: &std::ffi::OsString| {
        let address = read(interfaces.join(name).join("address"))?;
        // Tunnels have no MAC address, which the kernel shows as zeros.
        let is_real = address.contains(|c| !matches!(c, '0' | ':' | '.'));
        is_real.then(|| format!("{INTERFACE}{}: {address}", name.to_string_lossy()))
    };
    let product = read("/sys/class/dmi/id/product_uuid".into()).map(|uuid| format!("product_uuid: {uuid}"));
    names.iter().filter_map(address).chain(product).collect()
}

#[cfg(test)]
mod tests {
    use kubeadm::testbed::fake_host::FakeHost;

    use super::*;

    #[test]
    fn mac_addresses_are_listed_with_or_without_a_product_uuid() {
        let mut host = FakeHost::ready();
        host.file("/sys/class/net/eth0/address", "02:00:0a:00:00:01\n")
            .file("/sys/class/net/lo/address", "00:00:00:00:00:00\n");
        assert_eq!(identity(&host), ["MAC address of eth0: 02:00:0a:00:00:01"]);
        host.file("/sys/class/dmi/id/product_uuid", "abcd-1\n");
        assert_eq!(identity(&host)[1..], ["product_uuid: abcd-1"]);
    }

    #[test]
    fn a_missing_capability_shows_in_the_mask() {
        let check = |status, expected| assert_eq!(lacks_sys_resource(status), expected, "{status}");
        check("Name:\tx\nCapEff:\t000001ffffffffff\n", false);
        check("CapEff:\t00000000a80425fb\n", true);
        check("", false);
    }

    #[test]
    fn where_another_runtime_serves_the_kubelet_containerd_is_not_started() {
        let mut facts = Facts::observe(&FakeHost::ready(), false).unwrap();
        assert_eq!((facts.other_runtime(), facts.services()), (None, &SERVICES[..]));
        let check = |facts: &Facts, expected| {
            assert_eq!((facts.other_runtime(), facts.services()), (Some(expected), &["kubelet"][..]));
        };
        facts.runtimes = vec![cri::endpoint::CRIO];
        check(&facts, cri::endpoint::CRIO);
        facts.runtimes = vec![cri::endpoint::CONTAINERD, cri::endpoint::CRI_DOCKERD];
        facts.runtime_runs = true;
        check(&facts, cri::endpoint::CRI_DOCKERD);
    }
}
