//! The packages that this host needs to emulate processors.

use std::path::Path;
use std::process::Command;

use dev::components::workspace::answer;
use dev::components::{ComponentsError, Package, ensure_packages};
use dev::progress::Progress;

/// What virtual machines need.
const EMULATOR: &[Package] = &[
    Package { name: "e2fsprogs", file: "mke2fs" },
    Package { name: "fdisk", file: "sfdisk" },
    Package { name: "openssh-client", file: "ssh" },
    Package { name: "qemu-system-x86", file: "qemu-system-x86_64" },
    Package { name: "qemu-utils", file: "qemu-img" },
];

/// What runs programs for arm64.
const ARM64: &[Package] = &[
    Package { name: "binfmt-support", file: "update-binfmts" },
    Package { name: "qemu-user-static", file: "qemu-aarch64-static" },
];

/// Installs the missing packages for virtual machines.
pub fn ensure_emulator(progress: &mut dyn Progress) -> Result<(), ComponentsError> {
    Ok(ensure_packages(EMULATOR, progress)?)
}

/// Lets this host run programs for arm64: registers QEMU with its kernel (`binfmt_misc`), as the package does on hosts with systemd.
pub fn ensure_arm64_emulator(progress: &mut dyn Progress) -> Result<(), ComponentsError> {
    ensure_packages(ARM64, progress)?;
    if !Path::new("/proc/sys/fs/binfmt_misc/qemu-aarch64").exists() {
        let mut register = Command::new("update-binfmts");
        answer(register.args(["--enable", "qemu-aarch64"]))?;
    }
    Ok(())
}
