//! Virtual machines: machines with their own kernel, which QEMU emulates without hardware acceleration.
//!
//! They have the same names, addresses and directories as other machines, and the same commands work on them:
//!
//! - the *hardware* determines QEMU's command line (`hardware`, `power`);
//! - the *port* is a shell inside that needs no network; a machine gets its identity through it (`port`,
//!   `introduction`);
//! - commands run over SSH (`ssh`);
//! - QEMU itself is controlled through its *monitor* (`monitor`);
//! - a running machine can be *saved* with its memory, and others resume from it within seconds (`saved`).

mod hardware;
mod introduction;
mod monitor;
mod port;
mod power;
mod saved;
mod ssh;

use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;

pub use hardware::{Hardware, Kernel, Pace};
pub use port::PortError;
pub use saved::{SaveError, SavedMachine};

pub use crate::components::Processor;

pub(super) use power::{PowerError, create_disk, start};
pub(super) use saved::save;
pub(super) use ssh::arguments as ssh_arguments;

use super::slot::Slot;
use super::teardown::{DirectoryError, remove_directory};

/// The directory for QEMU's sockets and pipes. It is under `/run` because socket paths have to be short.
const RUNTIME: &str = "/run/kubewright-dev/machines";

/// The sockets and pipes of a machine.
pub(super) fn runtime_directory(group: &str) -> PathBuf {
    Path::new(RUNTIME).join(group)
}

/// Removes the sockets and pipes of all machines of a slot.
pub(super) fn remove_runtime(slot: Slot) -> Result<(), DirectoryError> {
    let entries = std::fs::read_dir(RUNTIME).into_iter().flatten().flatten();
    let groups = entries.filter_map(|entry| entry.file_name().into_string().ok());
    groups.filter(|group| slot.owns(group)).try_for_each(|group| remove_directory(&runtime_directory(&group)))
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
pub(super) fn is_in(machine: &Path) -> bool {
    hardware_path(machine).exists()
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
