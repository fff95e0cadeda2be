//! Upstream's kubeadm and its own tests, which Kubewright is compared with.

use std::path::{Path, PathBuf};

use dev::components::cache::Cache;
use dev::components::program::{Build, CONFORMANCE, KUBERNETES, REFERENCE, program};
use dev::components::{ComponentsError, begin, news};
use dev::progress::Progress;

/// Only upstream kubeadm, for releases whose other components are not needed.
pub(super) const KUBEADM: Build =
    Build { name: "kubeadm", programs: &[REFERENCE], seconds: 500, ..KUBERNETES };

/// kubeadm's own tests of a running cluster.
const KUBEADM_CLUSTER_TESTS: Build = Build {
    name: "kubeadm-cluster-tests",
    programs: &[program("e2e_kubeadm.test", "k8s.io/kubernetes/test/e2e_kubeadm", LIST_TESTS, "TestE2E")],
    seconds: 200,
    ..CONFORMANCE
};

/// kubeadm's own tests of its command line.
const KUBEADM_COMMAND_TESTS: Build = Build {
    name: "kubeadm-command-tests",
    programs: &[program("cmd.test", "k8s.io/kubernetes/cmd/kubeadm/test/cmd", LIST_TESTS, "TestCmdVersion")],
    seconds: 30,
    ..CONFORMANCE
};

const LIST_TESTS: &[&str] = &["--test.list=."];

/// Returns the upstream kubeadm of a release, without building the other components.
pub fn ensure_reference(
    cache: &Path,
    version: &str,
    progress: &mut dyn Progress,
) -> Result<PathBuf, ComponentsError> {
    Ok(ensure_build(cache, version, &KUBEADM, progress)?.join("kubeadm"))
}

/// Returns the program with kubeadm's own tests of a running cluster.
pub fn ensure_kubeadm_cluster_tests(
    cache: &Path,
    version: &str,
    progress: &mut dyn Progress,
) -> Result<PathBuf, ComponentsError> {
    Ok(ensure_build(cache, version, &KUBEADM_CLUSTER_TESTS, progress)?.join("e2e_kubeadm.test"))
}

/// Returns the program with kubeadm's own tests of its command line.
pub fn ensure_kubeadm_command_tests(
    cache: &Path,
    version: &str,
    progress: &mut dyn Progress,
) -> Result<PathBuf, ComponentsError> {
    Ok(ensure_build(cache, version, &KUBEADM_COMMAND_TESTS, progress)?.join("cmd.test"))
}

/// Returns the directory with the programs of one build.
fn ensure_build(
    cache: &Path,
    version: &str,
    build: &Build,
    progress: &mut dyn Progress,
) -> Result<PathBuf, ComponentsError> {
    let (release, go, root) = begin(cache, version, build, progress)?;
    news::follow(progress, |reporter| {
        let cache = Cache::new(&root, reporter);
        cache.reporter.ahead(go.estimate(&cache, &release, &[build]));
        go.ensure(&cache, &release, build)
    })
}
