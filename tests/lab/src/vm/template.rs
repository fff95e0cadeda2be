//! The starting state of virtual machines: the disk and the memory of a booted one, so that others start
//! within seconds.
//!
//! It is created once per disk, by a machine that installs the distribution's boot loader, and is cached.

use std::path::{Path, PathBuf};
use std::process::Command;

use dev::cluster::node_files::{SYSCTL, render_hosts, render_resolv_conf};
use dev::cluster::template::{self, CONTAINERD_STATE, TemplateError, lock};
use dev::cluster::{CONFLIST, ClusterError, IpFamilies, render_conflist};
use dev::components::{ComponentSet, Debian};
use dev::machine::{Claim, ClaimError, ClusterName, Lab, Machine, Oddities};
use dev::progress::Progress;

use super::saved::{SavedMachine, save};
use super::{Hardware, Kernel, Pace, change_hardware, create};
use crate::components::{self, DiskImage};
use crate::machine::TestMachine as _;

/// The script that runs on the first boot of a disk.
const FIRST_BOOT: &str = "set -e
    systemctl disable --quiet apt-daily.timer apt-daily-upgrade.timer e2scrub_all.timer firewalld
    systemctl enable --quiet systemd-networkd
    grub-install --target=i386-pc /dev/vda
    update-grub";

/// Returns the saved state of a booted machine, for a distribution with the directories of `over` laid over its tree.
pub fn ensure_saved(
    lab: &Lab,
    debian: Debian,
    over: &[(&str, PathBuf)],
    pace: Pace,
    progress: &mut dyn Progress,
) -> Result<Hardware, TemplateError> {
    let image = components::ensure_disk(&lab.dirs().cache, debian, over, progress)?;
    let kept = lab.dirs().cache.join("virtual-machines");
    let directory = kept.join(key(&image, pace));
    let cluster: ClusterName = "disks".parse()?;
    if !directory.exists() {
        let failed = |source| TemplateError::Io { path: kept.clone(), source };
        let _lock = lock(&kept).map_err(failed)?;
        if !directory.exists() {
            progress.tell("virtual machines: booting one for others to begin with, which takes some minutes");
            lab.down(&cluster)?;
            let partial = kept.join("partial");
            if partial.exists() {
                std::fs::remove_dir_all(&partial).map_err(failed)?;
            }
            std::fs::create_dir_all(&partial).map_err(failed)?;
            make(&lab.claim(&cluster)?, &image, pace, &partial)?;
            lab.down(&cluster)?;
            std::fs::rename(&partial, &directory).map_err(failed)?;
        }
    }
    let read = |source| TemplateError::Io { path: directory.clone(), source };
    SavedMachine(directory.clone()).hardware().map_err(read)
}

/// Like [`ensure_saved`], for a machine that has the programs of a node, and whose containerd runs with the images of `set`.
/// [`complete_node`] adds the rest once the machine runs.
pub fn ensure_saved_node(
    lab: &Lab,
    debian: Debian,
    set: &ComponentSet,
    pace: Pace,
    progress: &mut dyn Progress,
) -> Result<Hardware, ClusterError> {
    let images = template::ensure(lab, set, &set.images, &Oddities::observe(&lab.dirs().state)?, progress)?;
    let over = [("", set.node_layer.clone()), (CONTAINERD_STATE.trim_start_matches('/'), images.directory)];
    Ok(ensure_saved(lab, debian, &over, pace, progress)?)
}

/// Makes a machine from [`ensure_saved_node`] ready for `init` or `join`: sets up its Pod network, and enables the kubelet.
pub fn complete_node(machine: &Machine) -> Result<(), ClusterError> {
    let network = render_conflist(IpFamilies::Ipv4, &machine.identity().pod_ranges());
    machine.write_file(CONFLIST, network.as_bytes(), 0o644)?;
    let (path, parameters) = SYSCTL;
    machine.write_file(path, parameters.as_bytes(), 0o644)?;
    machine.command(&["sysctl", "--load", path]).succeed()?;
    machine.command(&["systemctl", "enable", "kubelet"]).succeed()?;
    Ok(())
}

/// A machine whose kernel QEMU starts, because its disk has no boot loader.
fn without_boot_loader(image: &DiskImage) -> Hardware {
    let kernel = Kernel {
        image: image.kernel.clone(),
        initial_disk: image.initial_disk.clone(),
        arguments: "console=ttyS0 root=LABEL=root rw loglevel=4 mitigations=off".to_owned(),
    };
    Hardware { kernel: Some(kernel), ..Hardware::for_a_node(image.disk.clone()) }
}

/// Boots virtual machines with these names. They can resolve each other and nothing else.
pub fn boot_virtual<'lab>(
    lab: &'lab Lab,
    hardware: &Hardware,
    cluster: &ClusterName,
    names: &[&str],
) -> Result<(Claim<'lab>, Vec<Machine>), ClusterError> {
    lab.down(cluster)?;
    let claim = lab.claim(cluster)?;
    let machines = add_virtual(&claim, hardware, names)?;
    Ok((claim, machines))
}

/// Like [`boot_virtual`], for a cluster that may already have machines.
pub fn add_virtual(
    claim: &Claim<'_>,
    hardware: &Hardware,
    names: &[&str],
) -> Result<Vec<Machine>, ClusterError> {
    let mut identities = Vec::new();
    for name in names {
        identities.push(claim.announce(&name.parse()?)?);
    }
    let mut machines = Vec::new();
    for identity in &identities {
        let machine = create(claim, identity, hardware)?;
        machine.write_file("/etc/hosts", render_hosts(&identities).as_bytes(), 0o644)?;
        let resolver = render_resolv_conf(identity, IpFamilies::Ipv4);
        machine.write_file("/etc/resolv.conf", resolver.as_bytes(), 0o644)?;
        machines.push(machine);
    }
    Ok(machines)
}

/// Increase this when the same disk should produce a different machine.
const REVISION: u32 = 3;

/// The cache key of a saved machine: its disk, the QEMU version that saved its memory, and its pace.
fn key(image: &DiskImage, pace: Pace) -> String {
    let disk = image.disk.parent().and_then(Path::file_name).unwrap_or_default().to_string_lossy();
    let said = Command::new("qemu-img").arg("--version").output().map(|output| output.stdout);
    let said = String::from_utf8(said.unwrap_or_default()).unwrap_or_default();
    let version = said.split_ascii_whitespace().nth(2).unwrap_or("unknown").to_owned();
    match pace {
        Pace::Host => format!("{disk}-qemu-{version}-{REVISION}"),
        Pace::Instructions => format!("{disk}-qemu-{version}-icount-{REVISION}"),
    }
}

fn make(claim: &Claim<'_>, image: &DiskImage, pace: Pace, target: &Path) -> Result<(), TemplateError> {
    let identity = claim.announce(&"disk".parse()?)?;
    let hardware = without_boot_loader(image);
    let machine = create(claim, &identity, &hardware)?;
    machine.command(&["sh", "-c", FIRST_BOOT]).succeed()?;
    machine.stop()?;
    change_hardware(&machine, &Hardware { kernel: None, pace, ..hardware })?;
    claim.start(&machine)?;
    save(&machine, target).map_err(ClaimError::from)?;
    Ok(())
}
