//! The connection to a runtime, and its version, conditions and cgroup driver.

use std::collections::BTreeMap;

use tonic::transport::Channel;

use crate::connection::{Limits, MESSAGE_LIMIT, limited, open};
use crate::endpoint;
use crate::error::{Call, Error, Failure, Service};
use crate::v1;
use crate::v1::image_service_client::ImageServiceClient;
use crate::v1::runtime_service_client::RuntimeServiceClient;

/// The condition that says whether Pods can be started.
pub const RUNTIME_READY: &str = "RuntimeReady";

/// A connection to a container runtime.
#[derive(Clone, Debug)]
pub struct Runtime {
    pub(crate) runtime: RuntimeServiceClient<Channel>,
    pub(crate) image: ImageServiceClient<Channel>,
    pub(crate) limits: Limits,
}

/// Name and version of a runtime.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Version {
    /// `containerd`.
    pub name: String,
    /// `v2.4.2`.
    pub version: String,
    /// Version of the CRI, `v1`.
    pub api_version: String,
}

/// How much [`Runtime::status`] asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Detail {
    /// Conditions only.
    Conditions,
    /// The runtime's configuration as well.
    Configuration,
}

/// The state of a runtime.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Status {
    /// `RuntimeReady`, `NetworkReady` and any others that the runtime reports.
    pub conditions: Vec<Condition>,
    /// JSON documents, under keys that the runtime chooses.
    pub info: BTreeMap<String, String>,
}

/// One condition of a runtime.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Condition {
    /// `RuntimeReady`, `NetworkReady`.
    pub name: String,
    /// Whether the condition is true.
    pub holds: bool,
    /// Why the condition is false, as one word.
    pub reason: String,
    /// Why the condition is false, as a sentence.
    pub message: String,
}

/// The configuration that a runtime reports to the kubelet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RuntimeConfig {
    /// The cgroup driver; `None` where there are no cgroups.
    pub cgroup_driver: Option<CgroupDriver>,
}

/// The manager of the containers' cgroups. The kubelet and the runtime must use the same one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CgroupDriver {
    Systemd,
    Cgroupfs,
}

impl Runtime {
    /// Connects to `unix:///run/containerd/containerd.sock` or a bare path, and checks that both services respond.
    pub async fn connect(endpoint: &str, limits: Limits) -> Result<Self, Error> {
        let socket = endpoint::parse(endpoint)
            .map_err(|invalid| Error { call: Call::Address, failure: invalid.into() })?;
        let connect = |service| Call::Connect { service, endpoint: endpoint.to_owned() };
        let channel = open(&socket, limits.call)
            .await
            .map_err(|failure| Error { call: connect(Service::Runtime), failure })?;
        let this = Self {
            runtime: RuntimeServiceClient::new(channel.clone()).max_decoding_message_size(MESSAGE_LIMIT),
            image: ImageServiceClient::new(channel).max_decoding_message_size(MESSAGE_LIMIT),
            limits,
        };
        let version = v1::VersionRequest::default();
        limited(
            (connect(Service::Runtime), limits.call),
            &this.runtime,
            RuntimeServiceClient::version,
            version,
        )
        .await?;
        let storage = v1::ImageFsInfoRequest {};
        limited(
            (connect(Service::Image), limits.call),
            &this.image,
            ImageServiceClient::image_fs_info,
            storage,
        )
        .await?;
        Ok(this)
    }

    pub async fn version(&self) -> Result<Version, Error> {
        let request = v1::VersionRequest::default();
        let answer =
            self.within(Call::Version, &self.runtime, RuntimeServiceClient::version, request).await?;
        Ok(Version {
            name: answer.runtime_name,
            version: answer.runtime_version,
            api_version: answer.runtime_api_version,
        })
    }

    /// Conditions, and on request the runtime's configuration.
    pub async fn status(&self, detail: Detail) -> Result<Status, Error> {
        let request = v1::StatusRequest { verbose: detail == Detail::Configuration };
        let answer = self.within(Call::Status, &self.runtime, RuntimeServiceClient::status, request).await?;
        let conditions = answer.status.map(|status| status.conditions).unwrap_or_default();
        if conditions.len() < 2 {
            return Err(Error {
                call: Call::Status,
                failure: Failure::Incomplete("RuntimeReady or NetworkReady condition are not set".into()),
            });
        }
        Ok(Status { conditions: conditions.into_iter().map(Condition::from).collect(), info: answer.info })
    }

    /// The configuration that the runtime reports to the kubelet; `None` if it is too old for this call
    /// (before containerd 2.0 and CRI-O 1.28).
    pub async fn runtime_config(&self) -> Result<Option<RuntimeConfig>, Error> {
        let request = v1::RuntimeConfigRequest {};
        let answer = self
            .within(Call::RuntimeConfig, &self.runtime, RuntimeServiceClient::runtime_config, request)
            .await;
        match answer {
            Ok(answer) => Ok(Some(RuntimeConfig {
                cgroup_driver: answer.linux.map(|linux| match linux.cgroup_driver() {
                    v1::CgroupDriver::Systemd => CgroupDriver::Systemd,
                    v1::CgroupDriver::Cgroupfs => CgroupDriver::Cgroupfs,
                }),
            })),
            Err(error) if error.failure.is_unimplemented() => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Makes a call with the default timeout.
    pub(crate) async fn within<C: Clone, M, T>(
        &self,
        call: Call,
        client: &C,
        method: impl AsyncFnOnce(&mut C, tonic::Request<M>) -> Result<tonic::Response<T>, tonic::Status>,
        message: M,
    ) -> Result<T, Error> {
        limited((call, self.limits.call), client, method, message).await
    }
}

impl Status {
    /// The condition that keeps Pods from being started, if any. Networking is left out on purpose: it usually comes
    /// with an addon that is installed later.
    pub fn not_ready(&self) -> Option<&Condition> {
        self.conditions.iter().find(|condition| condition.name == RUNTIME_READY && !condition.holds)
    }

    /// The cgroup driver of the default runtime, if the configuration shows it (containerd 1).
    pub fn cgroup_driver(&self) -> Option<CgroupDriver> {
        let config: serde_json::Value = serde_json::from_str(self.info.get("config")?).ok()?;
        let runtime =
            &config["containerd"]["runtimes"][config["containerd"]["defaultRuntimeName"].as_str()?];
        let is_systemd = runtime["options"]["SystemdCgroup"] == true;
        (runtime["runtimeType"] == "io.containerd.runc.v2").then_some(if is_systemd {
            CgroupDriver::Systemd
        } else {
            CgroupDriver::Cgroupfs
        })
    }

    /// The sandbox image, if the runtime reports it (containerd 1, cri-dockerd).
    pub fn sandbox_image(&self) -> Option<String> {
        let config: serde_json::Value = serde_json::from_str(self.info.get("config")?).ok()?;
        let image = config.get("sandboxImage")?.as_str()?;
        (!image.is_empty()).then(|| image.to_owned())
    }
}

impl CgroupDriver {
    /// Parses `systemd` or `cgroupfs`.
    pub fn of(name: &str) -> Option<Self> {
        [Self::Systemd, Self::Cgroupfs].into_iter().find(|driver| driver.name() == name)
    }

    /// The name in the configuration of the kubelet and of runtimes.
    pub fn name(self) -> &'static str {
        match self {
            Self::Systemd => "systemd",
            Self::Cgroupfs => "cgroupfs",
        }
    }
}

impl From<v1::RuntimeCondition> for Condition {
    fn from(condition: v1::RuntimeCondition) -> Self {
        Self {
            name: condition.r#type,
            holds: condition.status,
            reason: condition.reason,
            message: condition.message,
        }
    }
}

/// Makes up to `count` attempts without pausing, as kubeadm does, and returns the last error.
pub(crate) async fn attempts<T>(
    count: usize,
    mut attempt: impl AsyncFnMut() -> Result<T, Error>,
) -> Result<T, Error> {
    for _ in 1..count {
        if let Ok(done) = attempt().await {
            return Ok(done);
        }
    }
    attempt().await
}
