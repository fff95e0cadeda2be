//! Rules for disks, swap and IP forwarding.

use std::collections::BTreeMap;

use cluster::artifacts::layout::{ETCD_DATA_DIR, KUBELET_DIR, KUBERNETES_DIR};
use host::Code;
use kubeadm::preflight::swap::BY_HAND;

use super::Rule;
use crate::doctor::advice::Step;
use crate::doctor::fault::Fault;
use crate::doctor::fix::Fix;
use crate::doctor::look::Look;
use crate::doctor::part::Part;

pub(super) const RULES: &[Rule] = &[full_disk, swap, forwarding];

/// The directories that a node writes to.
const PLACES: [&str; 5] = [KUBERNETES_DIR, ETCD_DATA_DIR, KUBELET_DIR, "/var/lib/containerd", "/var/log"];
/// With fewer free bytes than this, a disk counts as full.
const LEAST: u64 = 50 << 20;

fn full_disk(look: &Look<'_>) -> Vec<Fault> {
    // Directories with the same free space are taken to be on the same disk.
    let mut full: BTreeMap<u64, Vec<&str>> = BTreeMap::new();
    for place in PLACES {
        if look.host.exists(place.as_ref())
            && let Some(free) =
                look.observed(format_args!("the free space in {place}"), look.host.free_space(place.as_ref()))
            && free < LEAST
        {
            full.entry(free).or_default().push(place);
        }
    }
    let fault = |(free, places): (u64, Vec<&str>)| {
        let message = format!("the disk with {} is full", places.join(", "));
        Fault::cause(Part::Machine, Code("doctor.disk-full"), message)
            .seen(format!("{} MiB are free", free >> 20))
            .inspect("see what needs most", format!("du -xhd2 {} | sort -h | tail", places[0]))
            .decide("free space there")
    };
    full.into_iter().map(fault).collect()
}

fn swap(look: &Look<'_>) -> Vec<Fault> {
    let is_in_use = look.text("/proc/swaps").is_some_and(|table| table.lines().count() > 1);
    let is_allowed =
        look.kubelet.config["failSwapOn"] == false || look.is_hidden(look.kubelet.service.config());
    if look.node.is_none() || !is_in_use || is_allowed {
        return Vec::new();
    }
    let help = format!(
        "{BY_HAND} (kubewright node check names what else turns it on at boot); or set failSwapOn: false in {}",
        look.kubelet.service.config().display()
    );
    vec![
        match look.kubelet.complaint {
            Some(_) => {
                Fault::cause(Part::Machine, Code("doctor.swap"), "swap is on, so the kubelet does not start")
            }
            None => Fault::note(
                Part::Machine,
                Code("doctor.swap"),
                "swap is on: the kubelet runs, but will not start again",
            ),
        }
        .decide(help),
    ]
}

/// Without IP forwarding, packets from Pods do not leave the machine.
fn forwarding(look: &Look<'_>) -> Vec<Fault> {
    if look.node.is_none() || look.is_hidden(look.kubelet.service.config()) {
        return Vec::new();
    }
    // Services and Pods use the same IP family, so `clusterDNS` shows which one.
    let addresses = look.kubelet.config["clusterDNS"].as_array();
    let is_ipv6 =
        addresses.and_then(|all| all.first()?.as_str()).is_some_and(|address| address.contains(':'));
    let (file, parameter) = if is_ipv6 {
        ("/proc/sys/net/ipv6/conf/all/forwarding", "net.ipv6.conf.all.forwarding")
    } else {
        ("/proc/sys/net/ipv4/ip_forward", "net.ipv4.ip_forward")
    };
    if look.text(file).is_none_or(|value| value.trim() != "0") {
        return Vec::new();
    }
    let fault = Fault::cause(
        Part::PodNetwork,
        Code("doctor.forwarding"),
        "the kernel of this machine forwards no packets, so its Pods reach no others",
    );
    vec![
        fault
            .seen(format!("{parameter} = 0"))
            .repair("turn it on, now and at boot", "kubewright doctor --fix")
            .advise(
                Step::alternative("or only until the next boot").running(format!("sysctl -w {parameter}=1")),
            )
            .repaired_by(Fix::SetParameter(parameter, "1")),
    ]
}
