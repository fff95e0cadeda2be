//! The `node prepare` command that advice names.

use cluster::api::version::KubernetesVersion;
use cluster::release::Release;
use host::Observe;

use crate::config::release_choice::kubelet_version;
use crate::observed::packages::is_kubelet_packaged;

const COMMAND: &str = "kubewright node prepare";

/// Returns the command that prepares this host, and keeps its Kubernetes version and its packages.
///
/// Without a version, `node prepare` installs the newest one, which may be too new for the host's cluster. It knows only
/// upstream's releases of the supported minor versions, so the command names no other.
pub fn prepare_command(host: &dyn Observe) -> String {
    let installed = kubelet_version(host).filter(|version| Release::of_minor(version.minor).is_some());
    let Some(KubernetesVersion { major, minor, patch, .. }) = installed else { return COMMAND.to_owned() };
    // If the source is unknown, downloads must not replace what may belong to packages.
    let source = if is_kubelet_packaged(host).unwrap_or(true) { " --packages" } else { "" };
    format!("{COMMAND}{source} --kubernetes-version v{major}.{minor}.{patch}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observed::packages::DPKG;
    use crate::testbed::fake_host::{FakeHost, output};

    #[test]
    fn the_command_names_the_version_of_the_installed_kubelet() {
        for (printed, flags) in [
            ("Kubernetes v1.36.8\n", " --kubernetes-version v1.36.8"),
            ("Kubernetes v1.36.8-eks-1552ad0\n", " --kubernetes-version v1.36.8"),
            ("Kubernetes v1.20.1\n", ""),
            ("", ""),
        ] {
            let mut host = FakeHost::ready();
            host.says("KubeletVersion", output(true, printed));
            assert_eq!(prepare_command(&host), format!("kubewright node prepare{flags}"), "{printed}");
        }
    }

    #[test]
    fn a_host_with_packages_keeps_them() {
        let mut host = FakeHost::ready();
        host.file(DPKG, "Package: kubelet\nStatus: hold ok installed\nVersion: 1.37.0-1.1\n");
        assert_eq!(prepare_command(&host), "kubewright node prepare --packages --kubernetes-version v1.37.0");
    }
}
