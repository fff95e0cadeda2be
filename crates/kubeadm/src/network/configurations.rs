//! Finds CNI configurations that an administrator or a package has put on this node.
//!
//! The container runtime uses the first configuration in its directory. Pods would get addresses from that one until the
//! plugin is installed, and possibly afterwards too.

use std::path::{Path, PathBuf};

use cluster::artifacts::layout::CNI_CONFIG_DIR;
use host::{HostError, Observe};

use super::known::Known;

/// The file extensions that container runtimes read.
const ENDS: [&str; 3] = ["conf", "conflist", "json"];

/// Whether this node has a CNI configuration.
pub fn is_set_up(host: &dyn Observe) -> Result<bool, HostError> {
    Ok(first(host)?.is_some())
}

/// The configuration that the container runtime uses.
pub fn first(host: &dyn Observe) -> Result<Option<PathBuf>, HostError> {
    of_others(host, None)
}

/// The first configuration that is not the plugin's own.
pub(super) fn of_others(host: &dyn Observe, plugin: Option<&Known>) -> Result<Option<PathBuf>, HostError> {
    let directory = Path::new(CNI_CONFIG_DIR);
    let mut paths: Vec<PathBuf> =
        host.list(directory)?.into_iter().flatten().map(|name| directory.join(name)).collect();
    paths.sort();
    let counts = |path: &PathBuf| ENDS.iter().any(|end| path.extension().is_some_and(|found| found == *end));
    let is_own = |path: &PathBuf| plugin.is_some_and(|plugin| path.ends_with(plugin.configuration));
    Ok(paths.into_iter().find(|path| counts(path) && !is_own(path)))
}

#[cfg(test)]
mod tests {
    use super::super::known::FLANNEL;
    use super::*;
    use crate::testbed::fake_host::FakeHost;

    #[test]
    fn only_configurations_of_others_count() {
        let check = |files: &[&str], expected: Option<&str>| {
            let mut host = FakeHost::ready();
            for name in files {
                host.file(&format!("{CNI_CONFIG_DIR}/{name}"), "{}");
            }
            let found = of_others(&host, Some(&FLANNEL)).unwrap();
            assert_eq!(found, expected.map(|name| Path::new(CNI_CONFIG_DIR).join(name)), "{files:?}");
        };
        check(&[], None);
        check(&["10-flannel.conflist", "calico-kubeconfig", "87-podman.conflist.disabled"], None);
        check(&["10-flannel.conflist", "10-kubewright.conflist"], Some("10-kubewright.conflist"));
    }
}
