//! The temporary directory of the tests. Other entries of the results directory may belong to the user, and are kept.

use std::path::{Path, PathBuf};

use host::{Host, HostError, KeepTop};

/// A name that no directory of the user is expected to have.
const NAME: &str = ".kubewright-conformance";

/// Creates an empty scratch directory in the results directory, replacing one that a killed run has left.
pub(crate) fn make(host: &dyn Host, results: &Path) -> Result<PathBuf, HostError> {
    let scratch = results.join(NAME);
    host.remove_tree(&scratch, KeepTop::Remove)?;
    host.create_directories(&scratch, 0o755)?;
    Ok(scratch)
}

/// Removes the directories that were created only as mount points, unless they have content by now.
pub(crate) fn remove_unused(host: &dyn Host, places: &[&Path]) -> Result<(), HostError> {
    places.iter().try_for_each(|place| host.remove_if_empty(place))
}

#[cfg(test)]
#[allow(clippy::disallowed_methods, reason = "the tests make directories of somebody else")]
mod tests {
    use std::fs;

    use host::local::LocalHost;

    use super::*;

    #[test]
    fn only_what_tests_have_made_goes() {
        let (directory, host) = (tempfile::tempdir().unwrap(), LocalHost::new(None));
        let results = directory.path();
        let mine = results.join("scratch/mine");
        fs::create_dir_all(&mine).unwrap();
        let scratch = make(&host, results).unwrap();
        fs::write(scratch.join("old"), "").unwrap();
        assert_eq!(make(&host, results).unwrap(), scratch);
        assert!(mine.exists() && !scratch.join("old").exists());
    }

    #[test]
    fn a_machine_that_has_become_a_node_meanwhile_keeps_its_files() {
        let (directory, host) = (tempfile::tempdir().unwrap(), LocalHost::new(None));
        let [kubelet, runtime, missing] =
            ["kubelet", "containerd", "cni"].map(|it| directory.path().join(it));
        fs::create_dir_all(kubelet.join("pki")).unwrap();
        fs::create_dir(&runtime).unwrap();
        remove_unused(&host, &[&kubelet, &runtime, &missing]).unwrap();
        assert!(kubelet.join("pki").exists() && !runtime.exists());
    }
}
