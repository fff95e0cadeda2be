//! The changes that pull images for control-plane components, test their arguments, restart them, and wait for them.

use std::path::PathBuf;
use std::time::Duration;

use super::disruption::{Disruption, Outage};
use super::images::{self, PullImages};
use super::static_pod_host::StaticPodHost;
use super::trial::{self, Trial};
use super::{api_connection, health, health::help};
use crate::actions::act::{Act, DryRun, Executor};
use crate::actions::error::ChangeError;
use crate::actions::etcd::alarm;
use crate::context::event::Notice;
use crate::context::event::node::NodeNotice;
use crate::observed::restored::is_restored;
use crate::plan::Touch;

/// A change that concerns control-plane components.
#[derive(Clone, Debug)]
pub enum ComponentChange {
    /// Pulls images into the container runtime.
    PullImages(PullImages),
    /// Checks that components accept their arguments.
    Trial(Trial),
    /// Waits until the following changes may stop components.
    BeginDisruption(Outage),
    /// Lets the next node have its turn.
    EndDisruption,
    /// Stops the API server if others take its clients. A kubelet of another release would kill it.
    RelieveApiServer(StaticPodHost),
    /// Hands the components over to a kubelet of another release that has just started.
    ///
    /// A static Pod's ID is a hash of the kubelet's own data types, so such a kubelet usually replaces all static Pods, some
    /// seconds after it has become healthy. Until then the old ones pass every health check.
    HandOver(StaticPodHost),
    /// Waits until the components are healthy.
    Healthy {
        /// The manifest directory.
        manifests: PathBuf,
        /// The API server's address unless its manifest names another.
        api_server_address: String,
        limit: Duration,
    },
}

impl Act for ComponentChange {
    fn touch(&self) -> Option<Touch> {
        match self {
            Self::PullImages(pull) => Some(Touch::new("pull", pull.images.join(" "))),
            Self::RelieveApiServer(_) => Some(Touch::new("restart", "API server")),
            Self::HandOver(_) => Some(Touch::new("restart", "control plane")),
            Self::BeginDisruption(_) | Self::EndDisruption | Self::Trial(_) | Self::Healthy { .. } => None,
        }
    }

    async fn dry_run(&self, run: &mut DryRun<'_>) -> Result<(), ChangeError> {
        match self {
            Self::HandOver(_) => run.would("Would restart the control plane for the new kubelet"),
            Self::RelieveApiServer(_) => {
                run.would("Would stop the API server first, if the cluster has others")
            }
            // The plan of a dry run has its own notices for these changes, in kubeadm's words.
            Self::PullImages(_)
            | Self::BeginDisruption(_)
            | Self::EndDisruption
            | Self::Trial(_)
            | Self::Healthy { .. } => {}
        }
        Ok(())
    }

    async fn perform(&self, run: &mut Executor<'_>) -> Result<(), ChangeError> {
        let context = run.progress.context;
        let host = context.host;
        match self {
            Self::PullImages(pull) => images::perform(pull, context.reporter).await,
            Self::Trial(wanted) => trial::perform(host, wanted, context.reporter).await,
            Self::BeginDisruption(_) | Self::RelieveApiServer(_) | Self::HandOver(_)
                if run.is_handed_over =>
            {
                Ok(())
            }
            Self::BeginDisruption(outage) => {
                run.disruption = Some(Disruption::begin(context, run.permit()?, outage).await?);
                Ok(())
            }
            Self::EndDisruption => {
                if let Some(disruption) = run.disruption.take() {
                    disruption.end().await;
                }
                Ok(())
            }
            Self::RelieveApiServer(pods) => {
                pods.relieve_api_server(context, run.disruption()?, &run.api).await
            }
            Self::HandOver(pods) => {
                context.tell(Notice::from(NodeNotice::RestartingControlPlane).into());
                pods.replace_pods_from_before(
                    context,
                    run.disruption()?,
                    &run.api,
                    run.kubelet_started.try_into().unwrap_or(std::time::UNIX_EPOCH),
                )
                .await
            }
            Self::Healthy { manifests, api_server_address, limit } => {
                let targets = health::targets(host, manifests, api_server_address)?;
                let healthy = async {
                    health::wait_for_components(&targets, &run.api, host, *limit, context.reporter).await?;
                    api_connection::wait(context, &run.api, manifests, api_server_address).await
                };
                let waited = if is_restored(host)? {
                    tokio::join!(healthy, alarm::end_inherited(context)).0
                } else {
                    healthy.await
                };
                if matches!(waited, Err(ChangeError::ComponentsUnhealthy { .. })) {
                    context.tell(help(&run.cri_socket));
                }
                waited
            }
        }
    }
}
