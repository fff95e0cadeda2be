//! The container runtimes that Kubewright can configure: their configuration files and their services.

use cri::{CgroupDriver, Limits, Runtime};
use host::action::Importer;
use host::{HostError, Observe};

use super::containerd::{self, Unfit};
use super::driver_elsewhere::{self, Elsewhere, IntendedDriver};
use super::{crio, docker};

/// A container runtime.
#[derive(Debug)]
pub struct KnownRuntime {
    /// The name that the runtime reports over CRI.
    pub name: &'static str,
    /// Its services, in the order in which they start.
    pub services: &'static [&'static str],
    /// The file that says which cgroup driver it uses.
    pub config: &'static str,
    /// Sets the cgroup driver in the text of that file, and keeps everything else.
    pub with_driver: fn(&str, CgroupDriver) -> Result<String, Unfit>,
    /// Sets the sandbox image in the text of that file, if the runtime supports that.
    pub with_sandbox: fn(&dyn Observe, &str, &str) -> Result<String, Unfit>,
    /// Finds a setting that would override the driver in that file.
    pub overridden: fn(&dyn Observe, &IntendedDriver<'_>) -> Result<Option<Elsewhere>, HostError>,
    /// The other places that can set the driver, for messages.
    pub elsewhere: &'static str,
    /// The tools that import image archives. If one fails, the next is tried.
    pub importers: &'static [Importer],
}

pub static CONTAINERD: KnownRuntime = KnownRuntime {
    name: "containerd",
    services: &["containerd"],
    config: containerd::CONFIG,
    with_driver: containerd::with_driver,
    with_sandbox: unchanged,
    overridden: driver_elsewhere::in_containerd,
    elsewhere: "the imports in /etc/containerd/config.toml",
    importers: &[Importer::Client, Importer::Usual],
};

static OTHERS: [&KnownRuntime; 2] = [
    &KnownRuntime {
        name: "cri-o",
        services: &["crio"],
        config: crio::CONFIG,
        with_driver: crio::with_driver,
        with_sandbox: crio::with_sandbox,
        overridden: driver_elsewhere::in_crio,
        elsewhere: "later files in /etc/crio/crio.conf.d, and the flags of crio.service",
        importers: &[Importer::Podman],
    },
    // cri-docker reads the driver from Docker when it starts, so it is restarted second.
    &KnownRuntime {
        name: "docker",
        services: &["docker", "cri-docker"],
        config: docker::CONFIG,
        with_driver: docker::with_driver,
        with_sandbox: unchanged,
        overridden: driver_elsewhere::in_docker,
        elsewhere: "the flags of docker.service",
        importers: &[Importer::Docker],
    },
];

fn unchanged(_: &dyn Observe, config: &str, _: &str) -> Result<String, Unfit> {
    Ok(config.to_owned())
}

impl KnownRuntime {
    /// The runtime with this CRI name.
    pub fn find(name: &str) -> Option<&'static Self> {
        OTHERS.into_iter().chain([&CONTAINERD]).find(|runtime| runtime.name == name)
    }

    /// The runtime whose service gives its name to this socket. It need not respond.
    pub(super) fn of_socket(cri_socket: &str) -> Option<&'static Self> {
        let is_named = |runtime: &&Self| runtime.services.iter().any(|service| cri_socket.contains(service));
        OTHERS.into_iter().chain([&CONTAINERD]).find(is_named)
    }

    /// The runtime at an endpoint; `None` if Kubewright does not know it.
    pub async fn on(endpoint: &str) -> Result<Option<&'static Self>, cri::Error> {
        let runtime = Runtime::connect(endpoint, Limits::default()).await?;
        Ok(Self::find(&runtime.version().await?.name))
    }

    /// Whether a tool that imports its images is installed.
    pub fn takes_archives(&self, host: &dyn Observe) -> bool {
        self.importers.iter().any(|importer| host.find_program(importer.program()).is_some())
    }

    /// The names of its services, for messages.
    pub fn services_in_words(&self) -> String {
        self.services.join(" and ")
    }
}
