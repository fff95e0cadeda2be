//! Whether the kubelet's service reads the files that kubeadm writes. Some installers give it files of their own.

use std::path::{Path, PathBuf};

use cluster::artifacts::layout::{KUBELET_CONFIG, KUBELET_FLAGS_ENV};
use host::{HostError, Observe};

use super::service::{Service, value};

const KUBELET: &str = "kubelet";

/// The service of the kubelet. If systemd has none, it counts as the one of kubeadm's packages.
pub struct KubeletService(pub Option<Service>);

impl KubeletService {
    /// Asks systemd.
    pub fn observe(host: &dyn Observe) -> Self {
        Self(Service::observe(host, KUBELET))
    }

    /// The file with the KubeletConfiguration.
    pub fn config(&self) -> PathBuf {
        let named =
            self.0.as_ref().and_then(|it| value(&it.planned, &["--config"]).or(it.flag(&["--config"])));
        named.unwrap_or(KUBELET_CONFIG).into()
    }

    fn without_flags_file(&self) -> Option<&Service> {
        self.0.as_ref().filter(|it| !it.environment_files.contains(&KUBELET_FLAGS_ENV.into()))
    }

    /// Whether the next start is that of a kubelet without a cluster, as when `10-kubeadm.conf` is missing.
    pub fn is_bare(&self) -> bool {
        self.without_flags_file().is_some_and(|it| {
            it.planned.first().is_none_or(|program| Path::new(program).ends_with(KUBELET))
                && value(&it.planned, &["--config", "--kubeconfig"]).is_none()
        })
    }

    /// The service, if it has flags of its own in the place of `kubeadm-flags.env`.
    pub fn with_own_flags(&self) -> Option<&Service> {
        self.without_flags_file().filter(|_| !self.is_bare())
    }

    /// Fails if a change of kubeadm's `config.yaml` would have no effect.
    pub fn require_config(&self) -> Result<(), HostError> {
        let config = self.config();
        let Some(service) = self.0.as_ref().filter(|_| config != Path::new(KUBELET_CONFIG)) else {
            return Ok(());
        };
        Err(foreign(service, &format!("reads {}, not {KUBELET_CONFIG}", config.display())))
    }

    /// Fails if a change of `kubeadm-flags.env` would have no effect.
    pub fn require_flags(&self) -> Result<(), HostError> {
        self.with_own_flags()
            .map_or(Ok(()), |it| Err(foreign(it, &format!("does not read {KUBELET_FLAGS_ENV}"))))
    }
}

fn foreign(service: &Service, deed: &str) -> HostError {
    HostError::Foreign {
        reason: format!("the kubelet of this node {deed}"),
        help: format!(
            "change the kubelet's settings with the installer that has written {}",
            service.unit.display()
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testbed::fake_host::FakeHost;

    #[test]
    fn only_files_that_the_kubelet_reads_may_be_changed() {
        let check = |command: &str, properties: &str, expected: [bool; 3]| {
            let found = KubeletService::observe(FakeHost::ready().unit(KUBELET, command, properties));
            assert_eq!(
                [found.is_bare(), found.require_config().is_ok(), found.require_flags().is_ok()],
                expected,
                "{command}"
            );
        };
        let files = format!("EnvironmentFiles={KUBELET_FLAGS_ENV} (ignore_errors=yes)");
        check("/opt/kubelet --config /var/lib/kubelet/config.yaml", &files, [false, true, true]);
        check("/usr/bin/kubelet", "", [true, true, true]);
        check("/opt/kubelet --config=/etc/kubernetes/kubelet-config.yaml", "", [false, false, false]);
        check("/opt/wrapper", "", [false, true, false]);
    }
}
