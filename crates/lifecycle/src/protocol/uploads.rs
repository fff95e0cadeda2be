//! The files that `cluster` commands upload to a host: whether one fits, and when they are removed.

use std::path::Path;

use host::{FileKind, Host, HostError, Observe};
use kubeadm::Context;
use kubeadm::actions::etcd::space::{self, SpaceError};
use kubeadm::context::lock;

/// The directory for uploads. Until a file is complete, its name ends with a dot and the ID of the receiving process.
pub const DIRECTORY: &str = "/var/lib/kubewright/fleet";
/// The name of an uploaded build of this program is this, followed by its digest.
pub const PROGRAM_PREFIX: &str = "kubewright-";

/// Removes a former file of this name and its partial copies, and checks that `bytes` then fit.
pub(crate) fn prepare(host: &dyn Host, name: &str, bytes: u64) -> Result<(), SpaceError> {
    let is_partial = |found: &str| {
        found.rsplit_once('.').is_some_and(|(stem, process)| stem == name && process.parse::<u32>().is_ok())
    };
    remove_files(host, |found| found == name || is_partial(found))?;
    require_room(host, bytes)
}

/// Checks that an upload of `bytes` fits.
pub(crate) fn require_room(host: &dyn Observe, bytes: u64) -> Result<(), SpaceError> {
    // The margin stays free on a host without etcd too: its kubelet and its Pods write to this disk.
    space::require(host, Path::new(DIRECTORY), bytes, Some(Path::new(DIRECTORY)))
}

/// Removes what a run has left, however it has ended. Only the holder of the agent's host lock may call this.
///
/// A command that has outlived its run may still read the files. The end of the next run removes them then.
pub fn remove_unused(context: Context<'_>) -> Result<(), HostError> {
    if lock::under_way(context.host).is_some() {
        return Ok(());
    }
    remove_files(context.host, |name| !name.starts_with(PROGRAM_PREFIX))
}

/// Removes the regular files whose names `is_meant` accepts. Directories hold settings of the node, such as its patches.
pub(crate) fn remove_files(host: &dyn Host, is_meant: impl Fn(&str) -> bool) -> Result<(), HostError> {
    let names = host.list(Path::new(DIRECTORY))?.unwrap_or_default();
    for name in names.iter().filter_map(|name| name.to_str()).filter(|name| is_meant(name)) {
        let path = Path::new(DIRECTORY).join(name);
        if host.info(&path)?.is_some_and(|info| info.kind == FileKind::File) {
            host.remove_file(&path)?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use kubeadm::testbed::Testbed;
    use kubeadm::testbed::fake_host::FakeHost;

    use super::*;

    const NAMES: [&str; 5] = ["bundle", "bundle.77", "copy.key", "kubewright-1", "patches/etcd.yaml"];

    fn machine() -> FakeHost {
        let mut machine = FakeHost::ready();
        machine.directory(DIRECTORY).directory(&format!("{DIRECTORY}/patches"));
        for name in NAMES {
            machine.file(&format!("{DIRECTORY}/{name}"), "content");
        }
        machine.free_space = 300 << 20;
        machine
    }

    fn left_after(machine: FakeHost, work: impl FnOnce(Context<'_>)) -> Vec<&'static str> {
        let testbed = Testbed::new(machine);
        let (left, _) = testbed.run(async |context| {
            work(context);
            NAMES.into_iter().filter(|name| context.host.exists(&Path::new(DIRECTORY).join(name))).collect()
        });
        left
    }

    #[test]
    fn an_upload_replaces_its_former_copies_and_leaves_a_margin() {
        let left = left_after(machine(), |context| {
            prepare(context.host, "bundle", 44 << 20).unwrap();
            assert_eq!(
                prepare(context.host, "copy", 45 << 20).unwrap_err().to_string(),
                format!("{DIRECTORY} has 300 MiB of free space, but 301 MiB are needed")
            );
        });
        assert_eq!(left, ["copy.key", "kubewright-1", "patches/etcd.yaml"]);
    }

    #[test]
    fn only_the_program_and_the_settings_outlast_a_run() {
        let left = left_after(machine(), |context| remove_unused(context).unwrap());
        assert_eq!(left, ["kubewright-1", "patches/etcd.yaml"]);
    }

    #[test]
    fn a_command_that_has_outlived_its_run_keeps_its_files() {
        let holder = lock::Holder { operation: "upgrade".into(), pid: 1, started: kubeadm::testbed::now() };
        let mut machine = machine();
        machine.file("/run/kubewright.lock", holder.to_string()).directory("/proc/1");
        assert_eq!(left_after(machine, |context| remove_unused(context).unwrap()), NAMES);
    }
}
