//! Whether a host owes a reboot: by what its distribution says, and by the kernels that are installed and running.

use std::path::Path;
use std::time::{Duration, SystemTime};

use host::action::Action;
use host::packages::{PackageAction, PackageManager};
use host::{Host, HostError, Observe};

/// Packages create one of these files, in the Debian and in the SUSE family.
const MARKS: [&str; 2] = ["/run/reboot-required", "/run/reboot-needed"];
/// Has a directory for each installed kernel, named after its release.
const MODULES: &str = "/lib/modules";

/// What is known about the need for a reboot.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct RebootNeed {
    pub is_owed: bool,
    /// What could not be found out, or what a reboot would not change.
    pub remarks: Vec<String>,
}

impl RebootNeed {
    pub fn observe(host: &dyn Host) -> Result<Self, HostError> {
        let mut need = Self::of_kernels(host)?;
        need.is_owed |= MARKS.iter().any(|mark| host.exists(Path::new(mark)));
        if super::updates::manager(host).is_ok_and(|manager| manager == PackageManager::Dnf) {
            match host.act(Action::Packages(PackageManager::Dnf, PackageAction::AskForReboot)) {
                Ok(()) => {}
                // dnf also ends with status 1 if it lacks the plugin, and then prints an error.
                Err(HostError::Failed { status, stderr, .. })
                    if status == "exit status 1" && stderr.is_empty() =>
                {
                    need.is_owed = true;
                }
                Err(error) => {
                    need.remarks.push(format!("it is not known whether libraries need a reboot: {error}"))
                }
            }
        }
        Ok(need)
    }

    /// A kernel counts if it was installed since the boot. If the host has passed over a newer one at boot, as it does if an
    /// administrator has chosen an older one, another reboot would change nothing.
    fn of_kernels(host: &dyn Observe) -> Result<Self, HostError> {
        let (running, booted) = (host.facts()?.kernel_release, boot_time(host)?);
        let is_since_boot =
            |path: &Path| host.modified(path).zip(booted).map(|(written, booted)| written > booted);
        // Debian updates a kernel without changing its release.
        let is_replaced = is_since_boot(Path::new(&format!("/var/lib/dpkg/info/linux-image-{running}.list")));
        let mut need = Self { is_owed: is_replaced == Some(true), remarks: Vec::new() };
        for name in host.list(Path::new(MODULES))?.unwrap_or_default() {
            let (release, directory) = (name.to_string_lossy(), Path::new(MODULES).join(&name));
            let images = [format!("/boot/vmlinuz-{release}").into(), directory.join("vmlinuz")];
            if numbers(&release) <= numbers(&running)
                || images.iter().all(|image| matches!(host.info(image), Ok(None)))
            {
                continue;
            }
            if is_since_boot(&directory.join("modules.dep")) == Some(false) {
                need.remarks
                    .push(format!("the kernel {release} is installed, but the host has booted {running}"));
            } else {
                need.is_owed = true;
            }
        }
        Ok(need)
    }
}

/// The numbers in a kernel's release, such as `6.1.0-13-amd64`, in the order in which they count. The name of the
/// processor or flavour ends them.
fn numbers(release: &str) -> Vec<u64> {
    release.split(['.', '-', '+']).map_while(|part| part.parse().ok()).collect()
}

fn boot_time(host: &dyn Observe) -> Result<Option<SystemTime>, HostError> {
    let statistics = host::text::lossy(&host.read(Path::new("/proc/stat"))?.unwrap_or_default());
    let seconds = statistics.lines().find_map(|line| line.strip_prefix("btime ")?.trim().parse().ok());
    Ok(seconds.and_then(|seconds| SystemTime::UNIX_EPOCH.checked_add(Duration::from_secs(seconds))))
}

#[cfg(test)]
mod tests {
    use kubeadm::testbed::fake_host::FakeHost;

    use super::*;

    #[test]
    fn a_newer_kernel_that_is_installed_is_owed_a_reboot() {
        let is_owed = |running: &str, installed: &str, has_image: bool| {
            let mut host = FakeHost::ready();
            host.facts.kernel_release = running.into();
            host.file(&format!("{MODULES}/{installed}/modules.dep"), "");
            if has_image {
                host.file(&format!("/boot/vmlinuz-{installed}"), "");
            }
            RebootNeed::of_kernels(&host).unwrap().is_owed
        };
        assert!(is_owed("6.1.0-9-amd64", "6.1.0-13-amd64", true));
        assert!(is_owed("6.12.9+deb13-amd64", "6.12.48+deb13-amd64", true));
        assert!(is_owed("5.14.0-427.13.1.el9_4.x86_64", "5.14.0-503.11.1.el9_5.x86_64", true));
        assert!(!is_owed("6.1.0-13-amd64", "6.1.0-9-amd64", true));
        assert!(!is_owed("6.1.0-13-amd64", "6.1.0-13-rt-amd64", true));
        // A removed kernel can leave its directory behind.
        assert!(!is_owed("6.1.0-9-amd64", "6.1.0-13-amd64", false));
    }
}
