//! Changes of the kubelet, and waiting for it.

use std::path::{Path, PathBuf};
use std::time::Duration;

use cluster::api::internal::ApiEndpoint;
use cluster::artifacts::layout::KUBELET_KUBECONFIG;
use host::Observe;
use host::service::ServiceAction;
use jiff::Timestamp;

use super::new_settings::{self, NewSettings};
use super::tls_bootstrap::{self, TlsBootstrap};
use super::{kubelet_credential, registration, service, windows};
use crate::actions::act::{Act, DryRun, Executor};
use crate::actions::components::health;
use crate::actions::error::ChangeError;
use crate::context::event::Notice;
use crate::plan::{Survey, Touch};

/// A change of the kubelet.
#[derive(Clone, Debug)]
pub enum KubeletChange {
    /// Starts, stops or restarts the kubelet.
    Service(ServiceAction),
    /// Gives the kubelet's service the flags of `kubeadm-flags.env`. Only Windows needs this.
    DefineService,
    /// Restarts the kubelet with new settings, and rolls back to the previous ones if it does not start.
    Prove(NewSettings),
    /// Waits until the kubelet is healthy.
    Healthy {
        /// The address of the health endpoint.
        address: String,
        /// The port of the health endpoint; 0 if it is disabled.
        port: u16,
        limit: Duration,
    },
    /// Waits until a joining node's kubelet is healthy and has its own credentials.
    Bootstrapped {
        /// The address of the health endpoint.
        address: String,
        /// The port of the health endpoint; 0 if it is disabled.
        port: u16,
        /// The timeout for the kubelet to become healthy.
        health_limit: Duration,
        kubeconfig: PathBuf,
        /// The timeout for `kubeconfig` to appear.
        limit: Duration,
    },
    /// Obtains a joining node's certificate.
    TlsBootstrap(Box<TlsBootstrap>),
    /// Restarts the kubelet if it has not registered its Node by the time the local API server responds.
    RegisterNode {
        node: String,
        /// The URL of the local API server.
        server: String,
        /// The timeout for the API server to respond.
        limit: Duration,
    },
    /// Waits until a joining node's kubelet has registered its Node.
    Registered {
        node: String,
        /// This run has started the kubelet. Otherwise, all its reports since it has its kubeconfig count.
        is_started_here: bool,
        limit: Duration,
    },
    /// Points the kubelet of a control-plane node to the local API server.
    LocalServer {
        kubeconfig: PathBuf,
        /// The server URL to replace. A kubeconfig with any other URL is not changed.
        from: String,
        /// The endpoint of the local API server.
        local: ApiEndpoint,
    },
    /// Points `kubelet.conf` to the rotating client certificate, if the kubelet rotates it.
    RotatingCredential {
        kubeconfig: PathBuf,
        /// `kubelet-client-current.pem`.
        certificate: PathBuf,
    },
}

fn act(run: &mut Executor<'_>, action: ServiceAction) -> Result<(), ChangeError> {
    let context = run.progress.context;
    run.kubelet_started = context.clock.now();
    run.progress.tell_all(service::perform(context.host, action, context.called_as)?);
    Ok(())
}

impl Act for KubeletChange {
    fn touch(&self) -> Option<Touch> {
        let write = |kubeconfig: &PathBuf| Touch::new("write", kubeconfig.display().to_string());
        match self {
            Self::Service(ServiceAction::Stop) => Some(Touch::new("stop", "kubelet")),
            Self::Service(_) | Self::Prove(_) => Some(Touch::new("start", "kubelet")),
            Self::DefineService => Some(Touch::new("define", "kubelet")),
            Self::Healthy { .. } | Self::Bootstrapped { .. } | Self::Registered { .. } => None,
            Self::TlsBootstrap(wanted) => {
                Some(Touch::new("bootstrap", wanted.kubeconfig.display().to_string()))
            }
            Self::RegisterNode { node, .. } => Some(Touch::new("register", format!("Node {node}"))),
            Self::LocalServer { kubeconfig, .. } | Self::RotatingCredential { kubeconfig, .. } => {
                Some(write(kubeconfig))
            }
        }
    }

    fn survey(&self, host: &dyn Observe) -> Result<Survey, ChangeError> {
        Ok(match self {
            Self::TlsBootstrap(wanted) if tls_bootstrap::is_complete(host, wanted)? => Survey::Done,
            Self::DefineService if windows::outdated(host)?.is_none() => Survey::Done,
            _ => Survey::Needed,
        })
    }

    async fn dry_run(&self, run: &mut DryRun<'_>) -> Result<(), ChangeError> {
        let context = run.progress.context;
        match self {
            Self::Service(ServiceAction::Stop) => context.tell(Notice::WouldStopKubelet.into()),
            Self::Service(_) | Self::Prove(_) => context.tell(Notice::WouldStartKubelet.into()),
            Self::DefineService => run.would("Would give the service kubelet the flags of kubeadm-flags.env"),
            Self::Healthy { address, port, .. } => {
                let endpoint = format!("http://{address}:{port}/healthz");
                context.tell(Notice::WouldWaitForKubelet(endpoint).into());
            }
            Self::Bootstrapped { .. } => context.tell(Notice::WouldWaitForTlsBootstrap.into()),
            Self::LocalServer { kubeconfig, from, local } => {
                kubelet_credential::use_local_server(context.host, kubeconfig, from, local)?;
            }
            Self::TlsBootstrap(_)
            | Self::RegisterNode { .. }
            | Self::Registered { .. }
            | Self::RotatingCredential { .. } => {}
        }
        Ok(())
    }

    async fn perform(&self, run: &mut Executor<'_>) -> Result<(), ChangeError> {
        let context = run.progress.context;
        let host = context.host;
        let must_restart = match self {
            Self::Service(action) => return act(run, *action),
            Self::DefineService => return Ok(windows::define(host)?),
            Self::Prove(settings) => {
                run.kubelet_started = context.clock.now();
                return new_settings::prove(context, settings).await;
            }
            Self::Healthy { address, port, limit } => {
                return health::wait_for_kubelet(address, *port, *limit, context.reporter).await;
            }
            Self::Bootstrapped { address, port, health_limit, kubeconfig, limit } => {
                health::wait_for_kubelet(address, *port, *health_limit, context.reporter).await?;
                context.tell(Notice::WaitingForTlsBootstrap.into());
                return tls_bootstrap::wait_for_identity(host, kubeconfig, *limit).await;
            }
            Self::TlsBootstrap(wanted) => {
                return tls_bootstrap::perform(host, wanted, context.reporter).await;
            }
            Self::RegisterNode { node, server, limit } => {
                let local = run.api.client_of(host, server).await?;
                registration::is_backing_off(&local, node, run.deadline_after(*limit)).await
            }
            Self::Registered { node, is_started_here, limit } => {
                let written = host.modified(Path::new(KUBELET_KUBECONFIG)).filter(|_| !is_started_here);
                let since = written.and_then(|time| Timestamp::try_from(time).ok());
                return registration::wait(context, node, since.unwrap_or(run.kubelet_started), *limit).await;
            }
            Self::LocalServer { kubeconfig, from, local } => {
                kubelet_credential::use_local_server(host, kubeconfig, from, local)?
            }
            Self::RotatingCredential { kubeconfig, certificate } => {
                let is_rotated = host.info(certificate)?.is_some();
                if is_rotated {
                    context.tell(Notice::RepointingKubelet(kubeconfig.clone()).into());
                }
                is_rotated && kubelet_credential::repoint(host, kubeconfig, certificate)?
            }
        };
        if must_restart { act(run, ServiceAction::Restart) } else { Ok(()) }
    }
}
