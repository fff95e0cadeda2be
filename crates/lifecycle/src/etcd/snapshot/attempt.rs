//! Chooses the member to take a snapshot from, and retries, because etcd is down for a minute or two after a boot.

use std::time::Duration;

use cluster::etcd::{Client, EtcdError};
use host::Diagnostic;
use kubeadm::Context;
use kubeadm::actions::etcd::member_host::EtcdMemberHost;
use kubeadm::actions::etcd::take::{Form, TakeError, Taken, take};
use kubeadm::context::event::Notice;
use kubeadm::context::event::etcd::EtcdNotice;
use kubeadm::observed::etcd::access::{self};
use kubeadm::observed::stacked_etcd::EtcdAccessError;
use tokio::time::{Instant, sleep};

use super::{SaveError, SaveRequest};

const SNAPSHOT_RETRY_INTERVAL: Duration = Duration::from_secs(5);

/// Takes a snapshot, retrying etcd errors for as long as the request allows.
pub(super) async fn take_within(
    context: Context<'_>,
    request: &SaveRequest,
    form: Form<'_>,
) -> Result<Taken, SaveError> {
    let limit = request.patience;
    let deadline = Instant::now() + limit;
    let mut is_told = false;
    loop {
        let failure = match attempt(context, request, form).await {
            Err(failure) if is_of_etcd(&failure) && Instant::now() < deadline => failure,
            outcome => return outcome,
        };
        if !is_told {
            let reason = Diagnostic::of(&failure).one_line();
            context.tell(Notice::from(EtcdNotice::WaitingForSnapshot { reason, limit }).into());
            is_told = true;
        }
        sleep(SNAPSHOT_RETRY_INTERVAL.min(deadline.saturating_duration_since(Instant::now()))).await;
    }
}

async fn attempt(context: Context<'_>, request: &SaveRequest, form: Form<'_>) -> Result<Taken, SaveError> {
    let client = source(context, &access::connect_to(context, request.etcd).await?).await?;
    let site = EtcdMemberHost::observe_any(context.host)?;
    let data = site.as_ref().map(|site| site.directory.as_path());
    Ok(take(context.host, &client, &request.file, form, data).await?)
}

/// Whether the error comes from etcd and may be temporary. A full disk is not retried.
fn is_of_etcd(failure: &SaveError) -> bool {
    matches!(
        failure,
        SaveError::Access(EtcdAccessError::Etcd(_))
            | SaveError::Etcd(_)
            | SaveError::Take(TakeError::Etcd(_))
    )
}

/// Returns the first member that has a leader, or else the first that responds, whose data may be behind the others'.
async fn source(context: Context<'_>, client: &Client) -> Result<Client, EtcdError> {
    let mut silent = EtcdError::NoEndpoint;
    let mut alone = None;
    for endpoint in client.endpoints() {
        let member = client.at(std::slice::from_ref(endpoint));
        match member.status().await {
            Ok(status) if status.leader != 0 => return Ok(member),
            Ok(_) => alone = alone.or(Some(member)),
            Err(e) => silent = e,
        }
    }
    let alone = alone.ok_or(silent)?;
    context.tell(Notice::from(EtcdNotice::SnapshotWithoutMajority).into());
    Ok(alone)
}
