//! Changes of objects in the cluster.

use std::path::PathBuf;
use std::time::Duration;

use cluster::api::internal::BootstrapToken;
use cluster::artifacts::addons::coredns::CoreDnsAddon;
use cluster::artifacts::object::Object;
use cluster::artifacts::{bootstrap_token, upload_certs as artifacts};
use host::{Diagnostic, Secret};

use super::api;
use super::bootstrap_tokens::{self, BootstrapTokens};
use super::download_certs::{self, DownloadCerts};
use super::upload_certs::{self, UploadCerts};
use super::{cluster_info, coredns, first_leases, kube_proxy};
use crate::actions::act::{Act, Beginning, DryRun, Executor, Progress};
use crate::actions::error::ChangeError;
use crate::actions::node::mark::{self, Mark, MarkNode};
use crate::actions::rehearsal;
use crate::context::event::Notice;
use crate::plan::Touch;
use crate::{Context, Difference, Event};

/// A change in the cluster.
#[derive(Clone, Debug)]
pub enum ClusterChange {
    /// Gives `admin.conf` its permissions, using `super-admin.conf`.
    AdminBinding,
    /// Lets API servers call kubelets, in a cluster that may be from before that binding.
    KubeletAccess,
    /// Waits at most this long for the API server, then lets controller manager and scheduler acquire their Leases.
    FirstLeases(Duration),
    /// Creates the service accounts of controllers.
    ControllerAccounts {
        names: &'static [&'static str],
        /// The timeout for the `kube-system` namespace to appear.
        limit: Duration,
    },
    /// Removes the role that [`ClusterChange::FirstLeases`] created. The API server's default roles exist by now.
    FirstLeasesTaken,
    /// Applies an object.
    Object {
        object: Box<Object>,
        /// The message that wraps an error, in kubeadm's wording.
        failure: &'static str,
    },
    /// Applies CoreDNS, and keeps the user's changes to an existing installation.
    CoreDns(Box<CoreDnsAddon>),
    /// Creates bootstrap tokens.
    BootstrapTokens(BootstrapTokens),
    /// Publishes `cluster-info`, signed for each bootstrap token at once.
    ClusterInfo {
        /// The kubeconfig whose cluster is published.
        kubeconfig: PathBuf,
    },
    /// Uploads the shared certificates, encrypted.
    UploadCerts(UploadCerts),
    /// Fetches the certificates that other control-plane nodes have uploaded.
    DownloadCerts(Box<DownloadCerts>),
    /// Labels, taints or annotates a node.
    MarkNode(MarkNode),
}

impl Act for ClusterChange {
    fn touch(&self) -> Option<Touch> {
        Some(match self {
            Self::AdminBinding => Touch::new("apply", "ClusterRoleBinding kubeadm:cluster-admins"),
            Self::KubeletAccess => Touch::new("apply", "ClusterRoleBinding kubeadm:apiserver-kubelet-client"),
            Self::FirstLeases(_) => Touch::new("apply", "ClusterRole kubewright:first-leases"),
            Self::FirstLeasesTaken => Touch::new("remove", "ClusterRole kubewright:first-leases"),
            Self::ControllerAccounts { .. } => Touch::new("apply", "ServiceAccounts of controllers"),
            Self::Object { object, .. } => {
                Touch::new("apply", format!("{} {}", object.kind(), object.name()))
            }
            Self::CoreDns(_) => Touch::new("apply", "CoreDNS"),
            // The token IDs are not known yet: a resumed run reads them from the cluster.
            Self::BootstrapTokens(_) => Touch::new("apply", "Secret bootstrap-token-*"),
            Self::ClusterInfo { .. } => Touch::new("apply", "ConfigMap cluster-info"),
            Self::UploadCerts(_) => Touch::new("apply", "Secret kubeadm-certs"),
            Self::DownloadCerts(wanted) => Touch::new("write", wanted.directory.display().to_string()),
            Self::MarkNode(mark) => Touch::new("patch", format!("Node {}", mark.node)),
        })
    }

    async fn dry_run(&self, run: &mut DryRun<'_>) -> Result<(), ChangeError> {
        let context = run.progress.context;
        let notices: Vec<Notice> = match self {
            Self::Object { object, .. } => rehearsal::object(object),
            Self::CoreDns(addon) => addon.objects.iter().flat_map(rehearsal::object).collect(),
            Self::ClusterInfo { kubeconfig } => {
                let objects = cluster_info::objects(context.host, kubeconfig, &run.progress.tokens)?;
                objects.iter().flat_map(rehearsal::object).collect()
            }
            Self::MarkNode(mark) => rehearsal::mark(mark, context.release),
            Self::BootstrapTokens(wanted) => {
                show(&mut run.progress, wanted, &wanted.tokens);
                let secrets =
                    wanted.tokens.iter().map(|token| bootstrap_token::secret(token, run.progress.began));
                secrets.flat_map(|secret| rehearsal::object(&secret)).collect()
            }
            Self::UploadCerts(upload) => {
                let token = bootstrap_token::secret(&new_lifetime_token()?, context.clock.now());
                upload_certs::dry_run(context.host, upload, &token)?
            }
            Self::DownloadCerts(wanted) => {
                download_certs::perform(context.host, wanted, context.reporter).await?;
                Vec::new()
            }
            // kubeadm has no such step, or the plan already prints its notice.
            Self::AdminBinding
            | Self::KubeletAccess
            | Self::FirstLeases(_)
            | Self::ControllerAccounts { .. }
            | Self::FirstLeasesTaken => Vec::new(),
        };
        run.progress.tell_all(notices);
        Ok(())
    }

    async fn perform(&self, run: &mut Executor<'_>) -> Result<(), ChangeError> {
        let context = run.progress.context;
        let host = context.host;
        match self {
            Self::FirstLeases(limit) => {
                leave_to_others(context, first_leases::give(&run.api, host, *limit).await);
                return Ok(());
            }
            Self::ControllerAccounts { names, limit } => {
                leave_to_others(context, first_leases::make_accounts(&run.api, host, names, *limit).await);
                return Ok(());
            }
            Self::FirstLeasesTaken => {
                leave_to_others(context, first_leases::roll_back(&run.api, host).await);
                return Ok(());
            }
            Self::KubeletAccess => {
                super::kubelet_access::grant_for_join(context).await;
                return Ok(());
            }
            Self::DownloadCerts(wanted) => {
                return download_certs::perform(host, wanted, context.reporter).await;
            }
            Self::MarkNode(wanted) => {
                let client = match &wanted.mark {
                    Mark::Runtime { kubeconfig: Some(path), .. } => run.api.open(host, path, None).await?,
                    _ => run.api.administrator(host).await?,
                };
                return mark::perform(host, &client, wanted, run.deadline()).await;
            }
            Self::BootstrapTokens(wanted) => return make_tokens(run, wanted).await,
            _ => {}
        }
        let client = run.api.administrator(host).await?;
        match self {
            Self::Object { object, failure } if context.does(Difference::KeepsProxiesOfComponents) => {
                let object = kube_proxy::with_running_proxy(&client, object, run.deadline()).await;
                api::perform(&client, &object.map_err(ChangeError::api(*failure))?, failure, run.deadline())
                    .await
            }
            Self::Object { object, failure } => api::perform(&client, object, failure, run.deadline()).await,
            Self::CoreDns(addon) => coredns::perform(context, &client, addon, run.deadline()).await,
            Self::ClusterInfo { kubeconfig } => {
                cluster_info::perform(&client, host, kubeconfig, &run.progress.tokens, run.deadline()).await
            }
            Self::UploadCerts(upload) => {
                let token = bootstrap_token::secret(&lifetime_token(run).await?, context.clock.now());
                upload_certs::perform(&client, host, upload, &token, run.deadline()).await
            }
            // Only `AdminBinding` gets here, and `administrator` above has created the binding.
            _ => Ok(()),
        }
    }
}

/// Logs the failure of a step that only speeds things up, without failing the run.
fn leave_to_others(context: Context<'_>, outcome: Result<(), ChangeError>) {
    if let Err(e) = outcome {
        let reason = Diagnostic::of(&e).one_line();
        context.tell(Event::detail(1, format!("controllers may start more slowly: {reason}")));
    }
}

async fn make_tokens(run: &mut Executor<'_>, wanted: &BootstrapTokens) -> Result<(), ChangeError> {
    let host = run.progress.context.host;
    let tokens = match run.beginning {
        Beginning::Anew => wanted.tokens.clone(),
        Beginning::GoingOn => wanted.with_earlier(&run.api.administrator(host).await?).await?,
    };
    show(&mut run.progress, wanted, &tokens);
    for token in &tokens {
        let secret = bootstrap_token::secret(token, run.progress.began);
        let client = run.api.administrator(host).await?;
        api::perform(&client, &secret, "error updating or creating token", run.deadline()).await?;
    }
    Ok(())
}

fn show(progress: &mut Progress<'_>, wanted: &BootstrapTokens, tokens: &[BootstrapToken]) {
    progress.tokens = tokens.iter().map(|token| token.token.clone()).collect();
    if wanted.show {
        let shown = progress.tokens.iter().map(|token| Secret::new(token.expose().to_string()));
        progress.context.tell(Notice::UsingTokens(shown.collect()).into());
    }
    progress.context.tell(Notice::ConfiguringTokens.into());
}

/// The token whose expiry deletes the uploaded certificates: that of an earlier run, or a new one.
async fn lifetime_token(run: &mut Executor<'_>) -> Result<BootstrapToken, ChangeError> {
    let wanted = new_lifetime_token()?;
    if run.beginning == Beginning::Anew {
        return Ok(wanted);
    }
    let client = run.api.administrator(run.progress.context.host).await?;
    let earlier = bootstrap_tokens::find(&client, &wanted).await?;
    Ok(BootstrapToken { token: earlier.unwrap_or_else(|| wanted.token.clone()), ..wanted })
}

fn new_lifetime_token() -> Result<BootstrapToken, ChangeError> {
    let token = pki::BootstrapToken::generate();
    let token = token.map_err(ChangeError::pki("error generating token to upload certs"))?;
    Ok(artifacts::lifetime_token(token.into()))
}
