//! Disk images for virtual machines: a Debian tree with a kernel, and further directories laid over it.

use std::path::{Path, PathBuf, absolute};
use std::process::Command;

use dev::components::cache::{Cache, Entry, Key};
use dev::components::{ComponentsError, Debian, ensure_host_packages, files, news, rootfs};
use dev::progress::Progress;

use super::emulator::ensure_emulator;

/// The unit that runs the shell behind a virtual machine's port (`vm/port.rs`).
const SERVICE_NAME: &str = "kubewright-port.service";
/// The text of the unit [`SERVICE_NAME`].
const SERVICE: &str = "\
[Unit]
Description=Commands of the host that runs this virtual machine
After=local-fs.target
StartLimitIntervalSec=0

[Service]
ExecStart=/bin/sh -c 'exec /bin/sh 0<>/dev/virtio-ports/kubewright.port 1>&0'
Restart=always
RestartSec=1

[Install]
WantedBy=multi-user.target
";

/// The packages that make Debian look like a normal installation to Kubernetes. Firewalls and SELinux are
/// installed but off.
const PACKAGES: &[&str] = &[
    "apparmor",
    "cloud-guest-utils",
    "fdisk",
    "firewalld",
    "grub-pc-bin",
    "grub2-common",
    "initramfs-tools",
    "iputils-ping",
    "libpam-systemd",
    "linux-image-cloud-amd64",
    "selinux-basics",
    "selinux-policy-default",
    "udev",
    "ufw",
    "zstd",
];

/// The size of the sparse disk. `FREE` bytes at its end are left for partitions that a test creates.
const SIZE: u64 = 24 << 30;
const FREE: u64 = 2 << 30;

/// A partition table with a BIOS boot partition, followed by the root file system.
const PARTITIONS: &str = "label: gpt\nstart=2048, size=2048, type=21686148-6449-6E6F-744E-656564454649\nstart=4096, size=ROOT, type=linux\n";
const ROOT_BEGIN: u64 = 4096 * 512;

/// Files that the tree lacks.
const FILES: &[(&str, &str)] = &[
    ("etc/fstab", "LABEL=root / ext4 defaults,errors=remount-ro 0 1\n"),
    // An emulated processor does not speculate, so mitigations would only cost time. Its time stamp counter is the host's, but the
    // kernel distrusts it, and would ask an emulated timer chip for each reading of the clock.
    (
        "etc/default/grub",
        "GRUB_DEFAULT=0\nGRUB_TIMEOUT=0\nGRUB_DISTRIBUTOR=Debian\nGRUB_TERMINAL=serial\n\
         GRUB_CMDLINE_LINUX_DEFAULT=\"console=ttyS0 loglevel=4 mitigations=off tsc=reliable\"\n",
    ),
    // The runtime of each Go program sets a timer as often as every 20 µs. Emulating so many interrupts and context switches is
    // slow, so timers may fire late.
    ("etc/systemd/system.conf.d/timer-slack.conf", "[Manager]\nTimerSlackNSec=4ms\n"),
    // Emulated processors are slow: pictures of the manual and of the boot menu are left out.
    ("etc/initramfs-tools/conf.d/quick", "COMPRESS=lz4\nRESUME=none\n"),
];

/// Increase this when the same inputs should produce a different disk.
const REVISION: &str = "2";

/// A disk without a boot loader, with the kernel and initrd for its first boot.
#[derive(Clone, Debug)]
pub struct DiskImage {
    pub disk: PathBuf,
    pub kernel: PathBuf,
    pub initial_disk: PathBuf,
}

/// The distributions for virtual machines, the default first.
pub const VIRTUAL: [Debian; 2] = [of_virtual_machines("trixie"), of_virtual_machines("bookworm")];

const fn of_virtual_machines(suite: &'static str) -> Debian {
    Debian { suite, further: PACKAGES, ..Debian::USUAL }
}

/// Returns a disk for virtual machines: a Debian tree with the directories of `over` laid over it.
pub fn ensure_disk(
    cache: &Path,
    debian: Debian,
    over: &[(&str, PathBuf)],
    progress: &mut dyn Progress,
) -> Result<DiskImage, ComponentsError> {
    ensure_host_packages(progress)?;
    ensure_emulator(progress)?;
    let root = absolute(cache).map_err(files::at("find", cache))?;
    news::follow(progress, |reporter| ensure(&Cache::new(&root, reporter), debian, over))
}

/// Returns a disk with the tree of a distribution. `over` lists directories to lay over it, each as its path
/// on the disk and its path on this host.
fn ensure(cache: &Cache, debian: Debian, over: &[(&str, PathBuf)]) -> Result<DiskImage, ComponentsError> {
    let tree = rootfs::ensure(cache, debian)?;
    let mut parts =
        vec![REVISION.to_owned(), cache.identity(&tree), SERVICE.to_owned(), PARTITIONS.to_owned()];
    parts.extend(FILES.iter().map(|(path, content)| format!("{path} {content}")));
    parts.extend(over.iter().map(|(target, source)| format!("{target} {}", cache.identity(source))));
    let name = if over.is_empty() { debian.suite.to_owned() } else { format!("{}-node", debian.suite) };
    let entry = Entry { kind: "disks", name, key: Key::of(parts) };
    let directory = cache.ensure(&entry, |workspace| {
        let root = workspace.scratch.join("root");
        // Copy as hard links. A differing file replaces the link and is never written through it.
        let link = |source: &Path, target: &Path| {
            let mut copy = Command::new("cp");
            copy.args(["-a", "--link", "--force", "--remove-destination", "--no-target-directory", "--"]);
            workspace.run(copy.arg(source).arg(target))
        };
        link(&tree, &root)?;
        for (target, source) in over {
            let target = root.join(target);
            files::create_directory(&target)?;
            link(source, &target)?;
        }
        let service = format!("etc/systemd/system/{SERVICE_NAME}");
        for (path, content) in FILES.iter().copied().chain([(service.as_str(), SERVICE)]) {
            let path = root.join(path);
            if path.exists() {
                files::remove_file(&path)?;
            }
            files::write(&path, content)?;
        }
        let wanted = root.join("etc/systemd/system/multi-user.target.wants").join(SERVICE_NAME);
        files::link_symbolically(&format!("../{SERVICE_NAME}"), &wanted)?;
        // The console is a file, so it needs no login prompt.
        let login = "etc/systemd/system/serial-getty@ttyS0.service";
        files::link_symbolically("/dev/null", &root.join(login))?;
        for (link, name) in [("vmlinuz", "kernel"), ("initrd.img", "initial-disk")] {
            // The distribution's links point from the root of its tree into /boot.
            let target = std::fs::read_link(root.join(link)).map_err(files::at("read", &root.join(link)))?;
            files::link_or_copy(&root.join(target), &workspace.result.join(name))?;
        }
        let disk = workspace.result.join("disk.img");
        let file = std::fs::File::create(&disk).map_err(files::at("create", &disk))?;
        file.set_len(SIZE).map_err(files::at("write", &disk))?;
        let blocks = (SIZE - FREE - ROOT_BEGIN) / 512;
        let table = workspace.scratch.join("partitions");
        files::write(&table, PARTITIONS.replace("ROOT", &blocks.to_string()))?;
        let mut partition = Command::new("sh");
        partition.args(["-c", r#"exec sfdisk --quiet "$1" <"$2""#, "sfdisk"]).arg(&disk).arg(&table);
        workspace.run(&mut partition)?;
        let mut format = Command::new("mke2fs");
        format.args(["-q", "-t", "ext4", "-L", "root", "-E", &format!("offset={ROOT_BEGIN}"), "-d"]);
        workspace.run(format.arg(&root).arg(&disk).arg(format!("{}k", blocks / 2)))?;
        Ok(())
    })?;
    Ok(DiskImage {
        disk: directory.join("disk.img"),
        kernel: directory.join("kernel"),
        initial_disk: directory.join("initial-disk"),
    })
}
