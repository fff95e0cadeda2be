//! The packages that this host needs to emulate processors.

use std::path::Path;
use std::process::Command;

use dev::components::workspace::answer;
use dev::components::{ComponentsError, Package, ensure_packages};
use dev::progress::Progress;

use crate::vm::Processor;

/// What virtual machines need.
const EMULATOR: &[Package] = &[
    Package { name: "e2fsprogs", file: "mke2fs" },
    Package { name: "fdisk", file: "sfdisk" },
    Package { name: "openssh-client", file: "ssh" },
    Package { name: "qemu-system-x86", file: "qemu-system-x86_64" },
    Package { name: "qemu-utils", file: "qemu-img" },
];

/// What compiles and runs programs for arm64.
const ARM64: &[Package] = &[
    Package { name: "binfmt-support", file: "update-binfmts" },
    Package { name: "gcc-aarch64-linux-gnu", file: "aarch64-linux-gnu-gcc" },
    Package { name: "libc6-dev-arm64-cross", file: "/usr/aarch64-linux-gnu/include/stdlib.h" },
    Package { name: "qemu-system-arm", file: "qemu-system-aarch64" },
    Package { name: "qemu-user-static", file: "qemu-aarch64-static" },
];

/// Installs the missing packages for virtual machines with this processor. For arm64, it also registers QEMU with this
/// host's kernel (`binfmt_misc`), as the package does on hosts with systemd, because debootstrap runs programs of the tree.
pub fn ensure_emulator(processor: Processor, progress: &mut dyn Progress) -> Result<(), ComponentsError> {
    ensure_packages(EMULATOR, progress)?;
    if processor == Processor::Arm64 {
        ensure_packages(ARM64, progress)?;
        if !Path::new("/proc/sys/fs/binfmt_misc/qemu-aarch64").exists() {
            let mut register = Command::new("update-binfmts");
            answer(register.args(["--enable", "qemu-aarch64"]))?;
        }
    }
    Ok(())
}
