//! How the kubelet, the container runtime and etcd are started on this host.

use std::path::PathBuf;

use host::Observe;
use serde::{Deserialize, Serialize};

use crate::observed::etcd::service::EtcdService;
use crate::observed::service::Service;

/// The services of the kubelet and of container runtimes.
const SERVICES: [&str; 4] = ["kubelet", "containerd", "crio", "docker"];

/// A service, without anything that may be secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Launch {
    /// The name of the unit.
    pub name: String,
    /// The unit file.
    pub unit: PathBuf,
    /// The program that the unit starts.
    pub program: String,
    /// The configuration that the command line names, and the files with variables.
    pub reads: Vec<PathBuf>,
}

pub(super) fn observe(host: &dyn Observe) -> Vec<Launch> {
    let found = SERVICES.into_iter().filter_map(|name| Some((name, Service::observe(host, name)?)));
    let launch = |(name, service): (&str, Service)| Launch {
        name: name.into(),
        program: service.planned.first().cloned().unwrap_or_default(),
        reads: service
            .flag(&["--config", "--config-file"])
            .map(PathBuf::from)
            .into_iter()
            .chain(service.environment_files)
            .collect(),
        unit: service.unit,
    };
    found.chain(EtcdService::observe(host).map(|etcd| (etcd.name, etcd.service))).map(launch).collect()
}
