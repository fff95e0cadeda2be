//! Virtual machines: machines with their own kernel, which QEMU emulates without hardware acceleration.
//!
//! They have the same names, addresses and directories as other machines, and the same commands work on them:
//!
//! - their *driver* starts them, and runs QEMU and SSH as *attendants* in their cgroups (`qemu`, `attendant`);
//! - the *hardware* determines QEMU's command line (`hardware`, `power`);
//! - the *port* is a shell inside that needs no network; a machine gets its identity through it (`port`,
//!   `introduction`);
//! - commands run over SSH (`ssh`);
//! - QEMU itself is controlled through its *monitor* (`monitor`);
//! - a running machine can be *saved* with its memory, and others resume from it within seconds (`saved`, `template`).

mod attendant;
mod hardware;
mod introduction;
mod monitor;
mod port;
mod power;
mod qemu;
mod saved;
mod ssh;
mod template;

use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;

pub(crate) use attendant::attend_if_asked;
use dev::machine::{Claim, ClaimError, Driver, Identity, Machine, Namespaces};
pub use hardware::{Hardware, Kernel, Pace};
pub use template::{add_virtual, boot_virtual, complete_node, ensure_saved, ensure_saved_node};

/// The directory for QEMU's sockets and pipes. It is under `/run` because socket paths have to be short. They outlast
/// their machine, and the next one with its number replaces them.
const RUNTIME: &str = "/run/kubewright-dev/machines";

/// The sockets and pipes of a machine.
fn runtime_directory(group: &str) -> PathBuf {
    Path::new(RUNTIME).join(group)
}

/// The file that describes a virtual machine's hardware. Other machines have none.
fn hardware_path(machine: &Path) -> PathBuf {
    machine.join("hardware.json")
}

/// The machine's own disk.
fn disk_path(machine: &Path) -> PathBuf {
    machine.join("disk.qcow2")
}

/// Whether the machine in this directory is a virtual one.
pub(crate) fn is_in(machine: &Path) -> bool {
    hardware_path(machine).exists()
}

/// The driver of the machine in this directory.
pub(crate) fn driver_of(machine: &Path) -> &'static dyn Driver {
    if is_in(machine) { &qemu::Qemu } else { &Namespaces }
}

/// Creates an announced machine as a virtual machine, and boots it.
fn create(claim: &Claim<'_>, identity: &Identity, hardware: &Hardware) -> Result<Machine, ClaimError> {
    let machine = claim.machine(identity);
    let path = machine.directory();
    std::fs::create_dir_all(path).map_err(|source| ClaimError::Write { path: path.into(), source })?;
    power::create_disk(claim.lock(), path, hardware)?;
    claim.start(&machine)?;
    Ok(machine)
}

/// Changes the hardware of a stopped virtual machine. It keeps its disk.
pub fn change_hardware(machine: &Machine, hardware: &Hardware) -> Result<(), ClaimError> {
    let path = machine.directory();
    hardware.keep(path).map_err(|source| ClaimError::Write { path: path.into(), source })
}

/// The hardware address of a virtual machine: QEMU's prefix, then its IPv4 block, slot and number.
fn mac(identity: &Identity) -> String {
    let [_, block, slot, _] = identity.addresses().v4.octets();
    format!("52:54:00:{block:02x}:{slot:02x}:{:02x}", identity.index.number())
}

/// Makes an image with the files of a directory, for [`Hardware::further_disks`]. Machines find it by its label.
pub fn pack_disk(directory: &Path, label: &str, image: &Path) -> io::Result<()> {
    let mut size = 0;
    let mut pending = vec![directory.to_owned()];
    while let Some(directory) = pending.pop() {
        for entry in std::fs::read_dir(directory)? {
            let entry = entry?;
            if entry.file_type()?.is_dir() {
                pending.push(entry.path());
            } else {
                // Allow for a partly filled block and for the directory entry.
                size += entry.metadata()?.len() + 8192;
            }
        }
    }
    let blocks = (size + size / 20) / 1024 + 16384;
    let mut command = Command::new("mke2fs");
    command.args(["-q", "-F", "-t", "ext4", "-m", "0", "-O", "^has_journal", "-L", label, "-d"]);
    let output = command.arg(directory).arg(image).arg(format!("{blocks}k")).output()?;
    if output.status.success() {
        Ok(())
    } else {
        Err(io::Error::other(String::from_utf8_lossy(&output.stderr).trim_end().to_owned()))
    }
}
