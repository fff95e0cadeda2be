//! The `node prepare` command that advice names.

use cluster::release::Release;
use host::Observe;

use crate::config::release_choice::kubelet_version;

/// Returns the command that prepares this host and keeps its Kubernetes version.
///
/// Without a version, `node prepare` installs the newest one, which may be too new for the host's cluster. It downloads only
/// upstream's releases of the supported minor versions, so the command names no other.
pub fn prepare_command(host: &dyn Observe) -> String {
    match kubelet_version(host).filter(|installed| Release::of_minor(installed.minor).is_some()) {
        Some(installed) => format!(
            "kubewright node prepare --kubernetes-version v{}.{}.{}",
            installed.major, installed.minor, installed.patch
        ),
        None => "kubewright node prepare".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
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
}
