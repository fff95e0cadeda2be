//! What `kubewright` refuses on Windows before it changes anything. kubeadm tries all of it, and fails later or leaves a node that
//! does not work.

use cluster::api::endpoint::loopback_port;
use cluster::api::version::KubernetesVersion;
use cluster::artifacts::kubeconfig::Kubeconfig;
use cluster::kube::ApiError;
use cluster::kube::{Client, Connection};
use host::diagnostic::ExitStatus;
use host::{Code, Explain};
use thiserror::Error;

use crate::{Context, Difference};

/// The first release with stable HostProcess containers, in which the Pod network and kube-proxy of Windows run.
const OLDEST_SERVER: (u64, u64) = (1, 26);
/// The fields of a KubeletConfiguration with which the kubelet of Windows does not start.
const LINUX_SETTINGS: [&str; 3] = ["singleProcessOOMKill", "userNamespaces", "defaultPodSysctls"];

/// Why a Windows machine cannot join as requested.
#[derive(Debug, Error)]
pub enum WindowsRefusal {
    #[error("a Windows machine cannot be a control-plane node")]
    ControlPlane,
    #[error("--hardened sets kernel parameters and file modes of Linux, and this machine runs Windows")]
    Hardened,
    #[error("Windows nodes need Kubernetes v{}.{} or later, but the API server has {found}", OLDEST_SERVER.0, OLDEST_SERVER.1)]
    OldServer { found: String },
    #[error("the cluster's endpoint {server} is a proxy on each node, and none runs on Windows")]
    LocalEndpoint { server: String },
    #[error("the kubelet does not start on Windows with {field}, which its configuration has")]
    Setting { field: &'static str },
}

impl Explain for WindowsRefusal {
    fn code(&self) -> Code {
        match self {
            Self::ControlPlane | Self::Hardened | Self::LocalEndpoint { .. } | Self::Setting { .. } => {
                Code("join.not-on-windows")
            }
            Self::OldServer { .. } => Code("join.server-too-old"),
        }
    }

    fn help(&self) -> Option<String> {
        Some(match self {
            Self::ControlPlane => {
                "join as a worker node: leave out --control-plane, or controlPlane in the file".into()
            }
            Self::LocalEndpoint { .. } => {
                "give the cluster a virtual address or a load balancer first: kubewright endpoint set --help"
                    .into()
            }
            Self::Hardened => "leave out --hardened".into(),
            Self::OldServer { .. } => "upgrade the cluster first, then join again".into(),
            Self::Setting { field } => format!(
                "remove it for this node: write `{field}: null` to DIRECTORY\\kubeletconfiguration.yaml, and add --patches DIRECTORY"
            ),
        })
    }

    fn exit_status(&self) -> ExitStatus {
        match self {
            Self::ControlPlane | Self::Hardened => ExitStatus::Validation,
            Self::OldServer { .. } | Self::LocalEndpoint { .. } | Self::Setting { .. } => {
                ExitStatus::Preflight
            }
        }
    }
}

fn is_strict(context: Context<'_>) -> bool {
    context.host.windows().is_some() && context.does(Difference::RefusesWhatWindowsLacks)
}

/// Checks what the user asked for.
pub(super) fn check_request(
    context: Context<'_>,
    control_plane: bool,
    hardened: bool,
) -> Result<(), WindowsRefusal> {
    match (is_strict(context), control_plane, hardened) {
        (true, true, _) => Err(WindowsRefusal::ControlPlane),
        (true, _, true) => Err(WindowsRefusal::Hardened),
        _ => Ok(()),
    }
}

/// Checks the API server's version. This precedes reading the cluster's configuration, which an old cluster has in another format.
pub(super) async fn check_server(context: Context<'_>, bootstrap: &Kubeconfig) -> Result<(), WindowsRefusal> {
    if !is_strict(context) {
        return Ok(());
    }
    // If the server cannot be asked, the next request retries, and reports the cause.
    let Ok(client) = Client::from_kubeconfig(&bootstrap.render(), &Connection::default()).await else {
        return Ok(());
    };
    let answer = match client.get_raw("/version").await {
        Err(ApiError::Unreachable { .. }) if loopback_port(client.server()).is_some() => {
            return Err(WindowsRefusal::LocalEndpoint { server: client.server().into() });
        }
        answer => answer.unwrap_or_default(),
    };
    let found = answer["gitVersion"].as_str().unwrap_or_default();
    match found.parse::<KubernetesVersion>() {
        Ok(version) if (version.major, version.minor) < OLDEST_SERVER => {
            Err(WindowsRefusal::OldServer { found: found.to_owned() })
        }
        _ => Ok(()),
    }
}

/// Checks the kubelet's configuration, with all patches applied.
pub(super) fn check_settings(context: Context<'_>, config: &str) -> Result<(), WindowsRefusal> {
    if !is_strict(context) {
        return Ok(());
    }
    let settings = yaml::parse(config).map(|document| document.root.to_json()).unwrap_or_default();
    let refused = LINUX_SETTINGS.into_iter().find(|field| !settings[*field].is_null());
    refused.map_or(Ok(()), |field| Err(WindowsRefusal::Setting { field }))
}

#[cfg(test)]
mod tests;
