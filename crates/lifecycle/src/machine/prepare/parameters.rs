//! The kernel parameters that Pod networking needs.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use host::{HostError, Observe};

use super::facts::parameters;
use kubeadm::observed::node_address::default_address;

/// The file that sets the parameters at boot.
pub(crate) const FILE: &str = "/etc/sysctl.d/90-kubernetes.conf";
/// The IPv6 routing table, one route per line.
const ROUTES: &str = "/proc/net/ipv6_route";
/// `RTF_ADDRCONF`, the flag of a route learned from a router advertisement.
const ADVERTISED: u32 = 0x0004_0000;
/// Where the kernel has a directory for each adapter.
const ADAPTERS: &str = "/proc/sys/net/ipv6/conf";
/// Enables IPv6 forwarding on all adapters, including future ones.
const ALL: &str = "net.ipv6.conf.all.forwarding";

/// A kernel parameter and its required value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Parameter {
    pub name: String,
    pub value: &'static str,
}

impl Parameter {
    fn new(name: impl Into<String>, value: &'static str) -> Self {
        Self { name: name.into(), value }
    }

    /// Whether the parameter lets the packet filter see the traffic of bridges.
    pub fn is_of_bridges(&self) -> bool {
        self.name.starts_with("net.bridge")
    }

    /// Whether the parameter keeps an adapter's routes from router advertisements while forwarding is on.
    pub fn is_of_router_advertisements(&self) -> bool {
        self.name.ends_with(".accept_ra")
    }
}

/// Whether `init` would choose an IPv6 address, and therefore require IPv6 forwarding.
pub(crate) fn has_ipv6_address(host: &dyn Observe) -> bool {
    default_address(host).is_some_and(|address| address.is_ipv6())
}

/// Whether an earlier run prepared the machine for IPv6. Later runs keep that choice.
pub(super) fn were_for_ipv6(host: &dyn Observe) -> Result<bool, HostError> {
    Ok(at_boot(host)?.iter().any(|name| name.starts_with("net.ipv6.")))
}

/// Returns the required parameters, in the order in which they must be set.
pub(crate) fn needed(host: &dyn Observe, has_ipv6: bool) -> Result<Vec<Parameter>, HostError> {
    let mut needed = Vec::new();
    if has_ipv6 {
        // Enabling forwarding drops addresses and routes from router advertisements, unless `accept_ra` is 2.
        let mut accepting: BTreeSet<String> = advertised(host)?.iter().map(|name| accept(name)).collect();
        accepting.extend(at_boot(host)?.into_iter().filter(|name| name.ends_with(".accept_ra")));
        needed.extend(accepting.into_iter().map(|name| Parameter::new(name, "2")));
        needed.push(Parameter::new(ALL, "1"));
    }
    needed.extend(parameters(has_ipv6).map(|(name, value)| Parameter::new(name, value)));
    Ok(needed)
}

/// Returns the required parameters that have the wrong value.
pub(crate) fn wrong(host: &dyn Observe, has_ipv6: bool) -> Result<Vec<Parameter>, HostError> {
    let mut wrong = Vec::new();
    for parameter in needed(host, has_ipv6)? {
        let found = host.read(Path::new(&file(&parameter.name)))?;
        // The bridge parameters only appear once their module is loaded.
        let is_wrong = match found {
            Some(found) => found.trim_ascii() != parameter.value.as_bytes(),
            None => parameter.is_of_bridges(),
        };
        wrong.extend(is_wrong.then_some(parameter));
    }
    Ok(wrong)
}

/// Returns the current values that setting `name` would overwrite. Setting [`ALL`] also overwrites each adapter's
/// value.
pub(super) fn changing_with(host: &dyn Observe, name: &str) -> Result<BTreeMap<String, String>, HostError> {
    let read = |name: &str| -> Result<Option<String>, HostError> {
        Ok(host.read(Path::new(&file(name)))?.map(|value| host::text::lossy(&value).trim().to_owned()))
    };
    let Some(value) = read(name)? else { return Ok(BTreeMap::new()) };
    let mut changing = BTreeMap::new();
    if name == ALL {
        for adapter in host.list(Path::new(ADAPTERS))?.unwrap_or_default() {
            let single = of_adapter(&adapter.to_string_lossy(), "forwarding");
            // Adapters with the same value as `all` are restored along with it.
            if let Some(found) = read(&single)?.filter(|found| *found != value) {
                changing.insert(single, found);
            }
        }
    }
    changing.insert(name.to_owned(), value);
    Ok(changing)
}

/// Orders values for restoring. [`ALL`] comes first, because it overwrites each adapter's value.
pub(super) fn in_order(values: &BTreeMap<String, String>) -> impl Iterator<Item = (&String, &String)> {
    let of_all = values.iter().filter(|(name, _)| *name == ALL);
    of_all.chain(values.iter().filter(|(name, _)| *name != ALL))
}

/// Returns a parameter's path in `/proc/sys`. In a parameter name, a slash stands for a literal dot, as in a VLAN's
/// name.
pub(super) fn file(name: &str) -> String {
    let path = name.chars().map(|c| match c {
        '.' => '/',
        '/' => '.',
        c => c,
    });
    format!("/proc/sys/{}", path.collect::<String>())
}

fn of_adapter(adapter: &str, parameter: &str) -> String {
    format!("net.ipv6.conf.{}.{parameter}", adapter.replace('.', "/"))
}

fn accept(adapter: &str) -> String {
    of_adapter(adapter, "accept_ra")
}

/// Returns the adapters with routes that the kernel learned from router advertisements. A program that handles
/// advertisements itself is not affected by forwarding.
fn advertised(host: &dyn Observe) -> Result<BTreeSet<String>, HostError> {
    let routes = host.read(Path::new(ROUTES))?.unwrap_or_default();
    let adapter = |line: &str| {
        let fields: Vec<&str> = line.split_whitespace().collect();
        let flags = u32::from_str_radix(fields.get(8)?, 16).ok()?;
        (flags & ADVERTISED != 0).then(|| fields.get(9).map(|name| (*name).to_owned()))?
    };
    Ok(String::from_utf8_lossy(&routes).lines().filter_map(adapter).collect())
}

/// Returns the names of the parameters in [`FILE`].
fn at_boot(host: &dyn Observe) -> Result<Vec<String>, HostError> {
    let text = host.read(Path::new(FILE))?.unwrap_or_default();
    let name = |line: &str| Some(line.trim_start_matches('-').split_once('=')?.0.trim().to_owned());
    Ok(String::from_utf8_lossy(&text).lines().filter_map(name).collect())
}

#[cfg(test)]
mod tests {
    use kubeadm::testbed::fake_host::FakeHost;

    use super::*;

    fn named(parameters: Vec<Parameter>) -> Vec<String> {
        parameters.into_iter().map(|it| format!("{}={}", it.name, it.value)).collect()
    }

    #[test]
    fn who_lives_by_advertisements_goes_on_doing_so() {
        let route = |flags: &str, adapter: &str| {
            let (none, gateway) = ("0".repeat(32), format!("fe80{}", "0".repeat(28)));
            format!("{none} 00 {none} 00 {gateway} 00000400 00000001 00000000 {flags} {adapter}\n")
        };
        let routes = route("00450003", "eth0.7") + &route("00000003", "eth1") + &route("00200200", "lo");
        let mut host = FakeHost::ready();
        host.file(ROUTES, routes).file("/proc/sys/net/ipv6/conf/all/forwarding", "0\n");
        let accepting = "net.ipv6.conf.eth0/7.accept_ra=2";
        assert_eq!(named(needed(&host, true).unwrap())[..2], [accepting, "net.ipv6.conf.all.forwarding=1"]);
        assert!(named(needed(&host, false).unwrap()).iter().all(|name| !name.contains("ipv6")));
        host.file("/proc/sys/net/ipv6/conf/eth0.7/accept_ra", "1\n");
        assert_eq!(named(wrong(&host, true).unwrap())[0], accepting);

        // The parameter is also needed after a boot, before the routes are back.
        host.file(FILE, "-net.ipv6.conf.eth0/7.accept_ra = 2\n-net.ipv6.conf.all.forwarding = 1\n");
        host.without_file(ROUTES);
        assert_eq!(named(needed(&host, true).unwrap())[0], accepting);
        assert!(were_for_ipv6(&host).unwrap());
    }

    #[test]
    fn adapters_that_forwarded_alone_are_noted_with_all() {
        let mut host = FakeHost::ready();
        for (adapter, value) in [("all", "0"), ("default", "0"), ("Eth.1", "1"), ("eth0", "0")] {
            host.file(&format!("{ADAPTERS}/{adapter}/forwarding"), value);
        }
        let noted = changing_with(&host, ALL).unwrap();
        let restored: Vec<String> = in_order(&noted).map(|(name, value)| format!("{name}={value}")).collect();
        assert_eq!(restored, ["net.ipv6.conf.all.forwarding=0", "net.ipv6.conf.Eth/1.forwarding=1"]);
        assert_eq!(changing_with(&host, "net.ipv4.ip_forward").unwrap().len(), 1);
        assert!(changing_with(&host, "net.bridge.missing").unwrap().is_empty());
    }
}
