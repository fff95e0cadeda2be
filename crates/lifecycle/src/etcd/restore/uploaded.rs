//! The files that `cluster restore` uploads to a host: the backup, and its key.

use std::path::Path;

use host::{Host, HostError, Observe};

use crate::protocol::uploads::{DIRECTORY, remove_files};

/// The name of the uploaded backup.
pub const BACKUP: &str = "copy.tar.age";
/// The name of the uploaded key.
pub const KEY: &str = "copy.key";

/// The path on the host of [`BACKUP`] or [`KEY`].
pub fn path(name: &str) -> String {
    format!("{DIRECTORY}/{name}")
}

/// Whether the host has a complete upload of this size. The upload function compares the digests.
pub(super) fn has_backup_of_size(host: &dyn Observe, size: u64) -> Result<bool, HostError> {
    Ok(host.info(Path::new(&path(BACKUP)))?.is_some_and(|info| info.size == size))
}

/// Removes both files, and the partial files of killed runs. A complete backup of `reusable_size` stays.
pub(crate) fn remove(host: &dyn Host, reusable_size: Option<u64>) -> Result<(), HostError> {
    let is_reusable = reusable_size.map_or(Ok(false), |size| has_backup_of_size(host, size))?;
    remove_files(host, |name| {
        [BACKUP, KEY].iter().any(|own| name.starts_with(own)) && !(is_reusable && name == BACKUP)
    })
}

#[cfg(test)]
mod tests {
    use std::ffi::OsString;

    use kubeadm::testbed::Testbed;
    use kubeadm::testbed::fake_host::FakeHost;

    use super::*;

    #[test]
    fn only_a_complete_backup_of_the_right_size_is_kept() {
        let check = |reusable_size, expected: &[&str]| {
            let mut machine = FakeHost::ready();
            for name in [BACKUP, KEY, "copy.tar.age.77", "kubewright-1"] {
                machine.file(&path(name), "four");
            }
            let (left, _) = Testbed::new(machine).run(async |context| {
                remove(context.host, reusable_size).unwrap();
                context.host.list(Path::new(DIRECTORY)).unwrap().unwrap()
            });
            assert_eq!(left, Vec::from_iter(expected.iter().map(OsString::from)), "{reusable_size:?}");
        };
        check(Some(4), &[BACKUP, "kubewright-1"]);
        check(Some(5), &["kubewright-1"]);
        check(None, &["kubewright-1"]);
    }
}
