//! The hardware of a virtual machine, and the QEMU command line for it.

use std::io;
use std::path::{Path, PathBuf};

use dev::machine::Identity;
use serde::{Deserialize, Serialize};

use super::{disk_path, hardware_path, mac};

/// The hardware of a virtual machine. It is stored in the machine's directory for later starts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hardware {
    /// The number of processors.
    pub processors: u8,
    /// In MiB.
    pub memory: u32,
    /// The base disk. It is read-only, so many machines can share it.
    pub disk: PathBuf,
    /// Additional read-only disks.
    pub further_disks: Vec<PathBuf>,
    /// The memory image that was saved with the disk. The first start resumes from it.
    pub resumes: Option<PathBuf>,
    /// The kernel to boot if the disk has no boot loader.
    pub kernel: Option<Kernel>,
    /// The hardware clock at power-on, such as `2024-02-29T12:00:00`. `None` means the real time.
    #[serde(default)]
    pub clock: Option<String>,
    #[serde(default)]
    pub pace: Pace,
}

/// What advances the time of a virtual machine while it works. Its idle time passes as on the host.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Pace {
    /// The host's clock. Programs find a very slow processor, and may run into their timeouts.
    #[default]
    Host,
    /// Its own instructions, a nanosecond each. Programs find a processor of almost normal speed, however busy the host is, and the
    /// machine's clock falls behind. Such a machine uses only one processor of the host.
    Instructions,
}

impl Pace {
    fn options(self) -> &'static [&'static str] {
        match self {
            Self::Host => &["-accel", "tcg,thread=multi"],
            Self::Instructions => &["-accel", "tcg,thread=single", "-icount", "shift=0"],
        }
    }
}

/// A kernel that QEMU starts itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Kernel {
    pub image: PathBuf,
    pub initial_disk: PathBuf,
    pub arguments: String,
}

/// QEMU's machine and processor options. The processor has every feature that can be emulated quickly.
///
/// A fifth level of page tables and protection keys would slow down every address translation. With ERMS or FSRM the
/// kernel copies and clears memory byte by byte, and SMAP ends a translated block at each access to user memory.
const MODEL: [&str; 4] =
    ["-machine", "pc", "-cpu", "max,la57=off,pku=off,pks=off,erms=off,fsrm=off,smap=off"];

impl Hardware {
    /// A machine that is large enough for a control-plane node.
    pub fn for_a_node(disk: PathBuf) -> Hardware {
        Hardware {
            processors: 2,
            memory: 4096,
            disk,
            further_disks: Vec::new(),
            resumes: None,
            kernel: None,
            clock: None,
            pace: Pace::Host,
        }
    }

    /// Reads the description of a machine.
    pub fn load(machine: &Path) -> io::Result<Hardware> {
        Ok(serde_json::from_slice(&std::fs::read(hardware_path(machine))?)?)
    }

    /// Writes the description into the machine's directory.
    pub fn keep(&self, machine: &Path) -> io::Result<()> {
        std::fs::write(hardware_path(machine), serde_json::to_vec_pretty(self)?)
    }

    /// The additional disks, with their names for QEMU.
    pub(super) fn named_disks(&self) -> impl Iterator<Item = (String, &PathBuf)> {
        self.further_disks.iter().enumerate().map(|(number, disk)| (format!("further{number}"), disk))
    }

    /// The command line of QEMU. `runtime` has the machine's sockets and pipes, and `link` is its end of the network.
    pub(super) fn command(
        &self,
        identity: &Identity,
        machine: &Path,
        runtime: &Path,
        link: &str,
    ) -> Vec<String> {
        let mut words = vec!["qemu-system-x86_64".to_owned()];
        let mut add = |more: &[&str]| words.extend(more.iter().map(|word| (*word).to_owned()));
        add(&["-name", &identity.group(), "-nodefaults", "-no-user-config", "-display", "none"]);
        add(self.pace.options());
        add(&MODEL);
        add(&["-smp", &self.processors.to_string(), "-m", &format!("{}M", self.memory)]);
        let console = format!("file,id=console,append=on,path={}", option(&machine.join("console.log")));
        add(&["-chardev", &console, "-serial", "chardev:console"]);
        let monitor = format!("unix:{},server=on,wait=off", option(&runtime.join("monitor")));
        add(&["-qmp", &monitor]);
        // `cache=unsafe` is safe here: a simulated power loss kills only QEMU, and the host still has
        // everything that QEMU wrote.
        let own = format!("if=none,id=disk,format=qcow2,cache=unsafe,file={}", option(&disk_path(machine)));
        add(&["-drive", &own, "-device", "virtio-blk-pci,drive=disk"]);
        let link = format!("tap,id=link,ifname={link},script=no,downscript=no");
        let adapter = format!("virtio-net-pci,netdev=link,romfile=,mac={}", mac(identity));
        add(&["-netdev", &link, "-device", &adapter, "-device", "virtio-rng-pci"]);
        let port = format!("pipe,id=port,path={}", option(&runtime.join("port")));
        let device = format!("virtserialport,chardev=port,name={}", super::port::NAME);
        add(&["-chardev", &port, "-device", "virtio-serial-pci", "-device", &device]);
        if let Some(clock) = &self.clock {
            add(&["-rtc", &format!("base={clock}")]);
        }
        if let Some(Kernel { image, initial_disk, arguments }) = &self.kernel {
            let (image, disk) = (image.display().to_string(), initial_disk.display().to_string());
            add(&["-kernel", &image, "-initrd", &disk, "-append", arguments]);
        }
        if let Some(memory) = &self.resumes {
            // The saved memory expects the original devices, so additional disks are hot-plugged later.
            add(&["-incoming", &format!("exec:{}", super::saved::reading(memory))]);
            return words;
        }
        for (name, disk) in self.named_disks() {
            let drive = format!("if=none,id={name},format=raw,read-only=on,file={}", option(disk));
            add(&["-drive", &drive, "-device", &format!("virtio-blk-pci,drive={name}")]);
        }
        words
    }
}

/// Escapes a path for a QEMU option, in which a literal comma is doubled.
fn option(path: &Path) -> String {
    path.display().to_string().replace(',', ",,")
}

#[cfg(test)]
mod tests {
    use super::*;
    use dev::machine::{MachineIndex, Slot};

    fn identity() -> Identity {
        Identity {
            cluster: "c".parse().unwrap(),
            name: "m".parse().unwrap(),
            slot: Slot(3),
            index: MachineIndex::new(2).unwrap(),
        }
    }

    fn command(hardware: &Hardware) -> String {
        hardware.command(&identity(), Path::new("/state/m,1"), Path::new("/run/kw3m2"), "m2").join(" ")
    }

    #[test]
    fn disks_links_and_sockets_are_the_machine_s_own() {
        let command = command(&Hardware::for_a_node("/cache/disk".into()));
        for part in [
            "file=/state/m,,1/disk.qcow2",
            "ifname=m2,",
            "mac=52:54:00:d5:03:02",
            "unix:/run/kw3m2/monitor,",
            "-accel tcg,thread=multi",
            "-smp 2 -m 4096M",
        ] {
            assert!(command.contains(part), "{part}: {command}");
        }
        assert!(!command.contains("-kernel") && !command.contains("-incoming"), "{command}");
    }

    #[test]
    fn counting_instructions_needs_a_single_thread() {
        let command =
            command(&Hardware { pace: Pace::Instructions, ..Hardware::for_a_node("/cache/disk".into()) });
        assert!(command.contains("-accel tcg,thread=single -icount shift=0"), "{command}");
    }

    #[test]
    fn a_machine_may_have_a_kernel_and_disks_beside_its_own() {
        let hardware = Hardware {
            clock: Some("2024-02-29T12:00:00".into()),
            further_disks: vec!["/a.img".into(), "/b.img".into()],
            kernel: Some(Kernel {
                image: "/k".into(),
                initial_disk: "/i".into(),
                arguments: "root=/dev/vda".into(),
            }),
            ..Hardware::for_a_node("/cache/disk".into())
        };
        let command = command(&hardware);
        for part in [
            "-kernel /k -initrd /i -append root=/dev/vda",
            "drive=further1",
            "read-only=on,file=/b.img",
            "-rtc base=2024-02-29T12:00:00",
        ] {
            assert!(command.contains(part), "{part}: {command}");
        }
    }
}
