//! Rules for disks, swap and IP forwarding, and the checks of `node check` that apply to a running node.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use cluster::artifacts::layout::{ETCD_DATA_DIR, KUBELET_DIR, KUBERNETES_DIR};
use cluster::artifacts::static_pod::Component;
use host::facts::Mount;
use host::{Code, ShellWord};
use kubeadm::observed::containerd;
use kubeadm::preflight::prepare_command::prepare_command;
use kubeadm::preflight::swap::BY_HAND;

use super::{Rule, runtime};
use crate::doctor::advice::Step;
use crate::doctor::fault::Fault;
use crate::doctor::fix::Fix;
use crate::doctor::look::Look;
use crate::doctor::part::Part;
use crate::function_check::next_start::allows_swap;
use crate::machine::check::{HostReadiness, Remark, RunningNode};
use crate::machine::prepare::{parameters, swap as swap_space};

pub(super) const RULES: &[Rule] = &[full_disk, swap, forwarding, host_checks];

/// With fewer free bytes than this, a disk counts as full.
const LEAST: u64 = 50 << 20;

/// The directories that this node writes to.
fn places(look: &Look<'_>) -> [PathBuf; 5] {
    let etcd = look.component(Component::Etcd).and_then(|view| view.manifest.as_ref()?.file("data-dir"));
    [
        KUBERNETES_DIR.into(),
        etcd.unwrap_or_else(|| ETCD_DATA_DIR.into()),
        look.kubelet.flag("root-dir").unwrap_or(KUBELET_DIR).into(),
        "/var/lib/containerd".into(),
        "/var/log".into(),
    ]
}

/// The device and the mount point of the file system that has a path without links.
fn file_system<'m>(mounts: &'m [Mount], path: &Path) -> (&'m str, &'m Path) {
    Mount::containing(mounts, path)
        .map_or(("", Path::new("/")), |mount| (mount.source.as_str(), mount.target.as_path()))
}

fn full_disk(look: &Look<'_>) -> Vec<Fault> {
    let mut full_places = Vec::new();
    for place in places(look) {
        let subject = format!("the free space in {}", place.display());
        if let Some(Some(real)) = look.observed(&subject, look.host.canonical(&place))
            && let Some(free) = look.observed(&subject, look.host.free_space(&real))
            && free < LEAST
        {
            full_places.push((place, real, free));
        }
    }
    if full_places.is_empty() {
        return Vec::new();
    }
    let mounts = look.observed("the mounts of this machine", look.host.mounts()).unwrap_or_default();
    // A device can be mounted several times, and all file systems in memory have the same name.
    let mut disks: BTreeMap<(&str, u64), (&Path, Vec<String>)> = BTreeMap::new();
    for (place, real, free) in &full_places {
        let (device, mount_point) = file_system(&mounts, real);
        let (top, names) = disks.entry((device, *free)).or_insert((mount_point, Vec::new()));
        if mount_point.components().count() < top.components().count() {
            *top = mount_point;
        }
        names.push(place.display().to_string());
    }
    let fault = |((_, free), (top, names)): ((&str, u64), (&Path, Vec<String>))| {
        let message = format!("the disk with {} is full", names.join(", "));
        Fault::cause(Part::Machine, Code("doctor.disk-full"), message)
            .seen(format!("{} MiB are free on {}", free >> 20, top.display()))
            .inspect("see what needs most", format!("du -xhd3 {} | sort -h | tail -n 20", ShellWord::of(top)))
            .decide("free space there")
    };
    disks.into_iter().map(fault).collect()
}

fn swap(look: &Look<'_>) -> Vec<Fault> {
    let config = look.kubelet.service.config();
    let flag = look.kubelet.flag("fail-swap-on");
    let is_allowed = allows_swap(flag, &look.kubelet.config) || flag.is_none() && look.is_hidden(&config);
    if look.node.is_none() || is_allowed {
        return Vec::new();
    }
    let in_use = look.observed("the swap space", swap_space::in_use(look.host)).unwrap_or_default();
    let at_boot =
        look.observed("what turns swap on at boot", swap_space::at_boot(look.host)).unwrap_or_default();
    let code = Code("doctor.swap");
    let mut fault = match (in_use.is_empty(), &look.kubelet.complaint) {
        (true, _) if at_boot.is_empty() => return Vec::new(),
        (true, _) => Fault::note(
            Part::Machine,
            code,
            "swap is off, but comes back at the next boot, and the kubelet then does not start",
        ),
        (false, Some(_)) => Fault::cause(Part::Machine, code, "swap is on, so the kubelet does not start"),
        (false, None) => {
            Fault::note(Part::Machine, code, "swap is on: the kubelet runs, but will not start again")
        }
    };
    fault.seen.extend(at_boot.iter().map(swap_space::AtBoot::sentence));
    vec![
        fault
            .decide(format!("{BY_HAND}; also disable whatever else turns swap on at boot"))
            .advise(Step::alternative(format!("or set failSwapOn: false in {}", config.display()))),
    ]
}

/// Services and Pods use the same IP family, so `clusterDNS` shows which one.
fn has_ipv6(look: &Look<'_>) -> bool {
    let addresses = look.kubelet.config["clusterDNS"].as_array();
    addresses.and_then(|all| all.first()?.as_str()).is_some_and(|address| address.contains(':'))
}

/// Without IP forwarding, packets from Pods do not leave the machine.
fn forwarding(look: &Look<'_>) -> Vec<Fault> {
    if look.node.is_none() || look.is_hidden(look.kubelet.service.config()) {
        return Vec::new();
    }
    let parameter = if has_ipv6(look) { "net.ipv6.conf.all.forwarding" } else { "net.ipv4.ip_forward" };
    let wrong = parameters::wrong(look.host, has_ipv6(look));
    let wrong = look.observed("the kernel parameters", wrong).unwrap_or_default();
    if wrong.iter().all(|it| it.name != parameter) {
        return Vec::new();
    }
    let message = "IP forwarding is off on this machine, so its Pods reach no others";
    let fault =
        Fault::cause(Part::PodNetwork, Code("doctor.forwarding"), message).seen(format!("{parameter} = 0"));
    let advertised = wrong.iter().filter(|it| it.is_of_router_advertisements());
    let first = Vec::from_iter(advertised.map(|it| format!("{} to {}", it.name, it.value))).join(", ");
    let fault = if first.is_empty() {
        fault.repaired_by(Fix::SetParameter(parameter, "1"))
    } else {
        fault.decide(format!(
            "first set {first}, also in /etc/sysctl.d, or this machine loses its IPv6 routes"
        ))
    };
    vec![
        fault.repair("turn it on, now and at boot", "kubewright doctor --fix").advise(
            Step::alternative("or only until the next boot").running(format!("sysctl -w {parameter}=1")),
        ),
    ]
}

/// The node runs, so these are notes. Whatever fails now has a rule of its own.
fn host_checks(look: &Look<'_>) -> Vec<Fault> {
    // Without root, some programs of these checks fail, which would pass for a finding.
    if look.node.is_none() || !look.is_administrator {
        return Vec::new();
    }
    // The rules for the container runtime say why it does not respond.
    let uses_containerd = look.runtime.is_ok() && runtime::service(look) == Some(containerd::NAME);
    let checks = RunningNode { has_ipv6: has_ipv6(look), uses_containerd }.check(look.host);
    let remarks = checks.into_iter().filter_map(|(subject, found)| look.observed(subject, found)).flatten();
    let note = |Remark { verdict, message, help, .. }: Remark| {
        let prepare = || format!("prepare this machine again: {}", prepare_command(look.host));
        let help = help.or_else(|| (verdict == HostReadiness::Prepare).then(prepare));
        Fault::note(Part::Machine, Code("doctor.host-check"), message).advise_all(help.map(Step::decision))
    };
    remarks.map(note).collect()
}
