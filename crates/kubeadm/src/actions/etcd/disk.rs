//! Keeps the kubelet from starting while etcd's own disk is not mounted.
//!
//! The first member would found an empty cluster in the mount point, and the kubelets would then delete their Pods. Changing the
//! member's arguments would restart it ([`super::founding`]), and this does not.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use cluster::artifacts::layout::KUBELET_DIR;
use host::action::Action;
use host::files::FileSpec;
use host::service::ServiceManager;
use host::{Host, HostError, Observe};

use super::member_host::EtcdMemberHost;
use super::separate_log::SeparateLog;
use super::space::{existing, is_mounted, own_disk};
use crate::actions::unit::{DIRECTORY, Unit};
use crate::{Context, Difference};

fn drop_in() -> PathBuf {
    Path::new(DIRECTORY).join("kubelet.service.d/kubewright-etcd-disk.conf")
}

/// Makes the kubelet's service require the file systems of etcd's data and log, except the one with the kubelet's own files.
pub(crate) fn require_at_boot(context: Context<'_>) -> Result<(), HostError> {
    let host = context.host;
    if !context.does(Difference::WaitsForEtcdDisk) || host.service_manager() != Some(ServiceManager::Systemd)
    {
        return Ok(());
    }
    let Some(member) = EtcdMemberHost::observe(host)? else { return Ok(()) };
    let kubelet = existing(host, KUBELET_DIR.as_ref())?;
    let mut disks = BTreeSet::new();
    for directory in member.log.iter().map(SeparateLog::directory).chain([member.directory.as_path()]) {
        disks.extend(own_disk(host, directory)?.filter(|disk| !kubelet.starts_with(disk)));
    }
    if disks.is_empty() {
        return release(host);
    }
    let (path, text) =
        (drop_in(), disks.iter().fold(Unit::drop_in(), |unit, disk| unit.mounted(disk)).text());
    if host.read(&path)?.as_deref() != Some(text.as_bytes()) {
        host.create_directories(path.parent().unwrap_or(&path), 0o755)?;
        host.write_file(&FileSpec::new(&path, 0o644, text.as_bytes()))?;
        host.act(Action::ReloadUnits)?;
    }
    Ok(())
}

/// A mount point that the kubelet waits for, and where nothing is mounted.
pub fn unmounted(host: &dyn Observe) -> Result<Option<PathBuf>, HostError> {
    let text = host.read_text(&drop_in())?.unwrap_or_default();
    for disk in text.lines().filter_map(|line| line.strip_prefix("RequiresMountsFor=")) {
        if !is_mounted(host, disk.as_ref())? {
            return Ok(Some(disk.into()));
        }
    }
    Ok(None)
}

/// What to do about a disk that is not mounted.
pub fn advice() -> String {
    format!(
        "mount it. If the disk is gone for good, remove it from /etc/fstab, delete {}, and run `systemctl daemon-reload`",
        drop_in().display()
    )
}

/// Fails while the disk is not mounted, because a later mount would hide the data that is written now.
pub fn require_mounted(host: &dyn Observe) -> Result<(), HostError> {
    let Some(disk) = unmounted(host)? else { return Ok(()) };
    Err(HostError::Foreign {
        reason: format!("the disk of etcd is not mounted at {}", disk.display()),
        help: advice(),
    })
}

/// Lets the kubelet start without that disk again.
pub(crate) fn release(host: &dyn Host) -> Result<(), HostError> {
    let path = drop_in();
    if host.remove_file(&path)? {
        host.remove_if_empty(path.parent().unwrap_or(&path))?;
        host.act(Action::ReloadUnits)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::CalledAs;
    use crate::testbed::Testbed;
    use crate::testbed::fake_host::FakeHost;

    const MANIFEST: &str = "spec: {containers: [{name: etcd, image: etcd, command: [etcd, --name=a, --data-dir=/srv/disk/etcd, \
        --initial-advertise-peer-urls=https://a:2380, --advertise-client-urls=https://a:2379]}]}";

    fn drop_in_with(mount_point: &'static str, called_as: CalledAs) -> Option<Vec<u8>> {
        let mut machine = FakeHost::ready();
        machine.file("/etc/kubernetes/manifests/etcd.yaml", MANIFEST).directory("/srv/disk/etcd");
        machine.mounts.push((mount_point, "ext4"));
        let mut testbed = Testbed::new(machine);
        testbed.called_as = called_as;
        let written = testbed.run(async |context| {
            require_at_boot(context).unwrap();
            let text = context.host.read(&drop_in()).unwrap();
            require_mounted(context.host).unwrap();
            release(context.host).unwrap();
            assert!(!context.host.exists(&drop_in()));
            text
        });
        written.0
    }

    #[test]
    fn no_data_is_written_while_that_disk_is_not_mounted() {
        let mut machine = FakeHost::ready();
        machine.file(drop_in().to_str().unwrap(), "[Unit]\nRequiresMountsFor=/srv/disk\n");
        assert_eq!(
            require_mounted(&machine).unwrap_err().to_string(),
            "the disk of etcd is not mounted at /srv/disk"
        );
    }

    #[test]
    fn the_kubelet_waits_for_a_disk_that_only_etcd_needs() {
        let expected = b"[Unit]\nRequiresMountsFor=/srv/disk\n";
        assert_eq!(drop_in_with("/srv/disk", CalledAs::Kubewright).unwrap(), expected);
        assert_eq!(drop_in_with("/", CalledAs::Kubewright), None);
        assert_eq!(drop_in_with("/srv/disk", CalledAs::Kubeadm), None);
    }
}
