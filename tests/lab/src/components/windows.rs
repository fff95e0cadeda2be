//! Upstream's programs for Windows on amd64, which tests run under Wine.

use std::path::{Path, PathBuf};

use dev::components::cache::Cache;
use dev::components::go::WINDOWS;
use dev::components::program::{Build, FLANNEL, KUBE_PROXY, KUBELET, KUBERNETES, Linking, program};
use dev::components::{ComponentsError, begin, news};
use dev::progress::Progress;

use super::kubeadm::KUBEADM;

/// The program under which the kubelet of a Windows node runs. It has no version to report.
const LOG_RUNNER: Build = Build {
    name: "kube-log-runner",
    programs: &[program(
        "kube-log-runner",
        "k8s.io/component-base/logs/kube-log-runner",
        &["--help"],
        "-also-stdout",
    )],
    variables: &[],
    seconds: 20,
    ..KUBEADM
};

/// The Kubernetes components of a Windows node.
const WINDOWS_NODE: Build =
    Build { name: "windows-node", programs: &[KUBELET, KUBE_PROXY], seconds: 700, ..KUBEADM };

/// Flannel needs C only on Linux.
const WINDOWS_FLANNEL: Build = Build { linking: Linking::Go, tags: &[], ..FLANNEL };

/// Programs for Windows that are compiled together.
#[derive(Clone, Copy, Debug)]
pub enum WindowsBuild {
    /// `kubeadm.exe`.
    Kubeadm,
    /// `kube-log-runner.exe`.
    LogRunner,
    /// `kubelet.exe` and `kube-proxy.exe`.
    Node,
    /// `flanneld.exe`.
    Flannel,
}

/// Returns the directory with programs of a release for Windows, and compiles them if they are not cached.
pub fn ensure_for_windows(
    cache: &Path,
    version: &str,
    programs: WindowsBuild,
    progress: &mut dyn Progress,
) -> Result<PathBuf, ComponentsError> {
    let build = match programs {
        WindowsBuild::Kubeadm => &KUBEADM,
        WindowsBuild::LogRunner => &LOG_RUNNER,
        WindowsBuild::Node => &WINDOWS_NODE,
        WindowsBuild::Flannel => &WINDOWS_FLANNEL,
    };
    let (release, mut go, root) = begin(cache, version, &KUBERNETES, progress)?;
    (go.system, go.architecture) = (WINDOWS.into(), "amd64".into());
    news::follow(progress, |reporter| {
        let cache = Cache::new(&root, reporter);
        cache.reporter.ahead(go.estimate(&cache, &release, &[build]));
        go.ensure(&cache, &release, build)
    })
}
