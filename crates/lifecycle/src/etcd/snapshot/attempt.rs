//! Chooses the member to take a snapshot from, and retries, because etcd is down for a minute or two after a boot.

use std::path::Path;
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
use pki::CertificateKey;
use tokio::time::{Instant, sleep};

use super::{Place, SaveError, SaveRequest, own_cluster};

const SNAPSHOT_RETRY_INTERVAL: Duration = Duration::from_secs(5);

/// A snapshot that has arrived.
pub(super) struct Attempted {
    pub taken: Taken,
    /// The cluster that etcd held before and after the snapshot. Only a directory needs to know it.
    pub cluster: Option<String>,
}

/// Takes a snapshot, retrying etcd errors for as long as the request allows.
pub(super) async fn take_within(
    context: Context<'_>,
    request: &SaveRequest,
    file: &Path,
    key: Option<&CertificateKey>,
) -> Result<Attempted, SaveError> {
    let limit = request.patience;
    let deadline = Instant::now() + limit;
    let mut is_told = false;
    loop {
        let failure = match attempt(context, request, file, key).await {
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

async fn attempt(
    context: Context<'_>,
    request: &SaveRequest,
    file: &Path,
    key: Option<&CertificateKey>,
) -> Result<Attempted, SaveError> {
    let client = source(context, &access::connect_to(context, request.etcd).await?).await?;
    let site = EtcdMemberHost::observe_any(context.host)?;
    let is_in_directory = matches!(request.place, Place::Directory { .. });
    let before = if is_in_directory { own_cluster(context, request.etcd).await } else { None };
    let (form, data) =
        (key.map_or(Form::Plain, Form::Encrypted), site.as_ref().map(|site| site.directory.as_path()));
    let taken = take(context.host, &client, file, form, data).await?;
    // If a restore ends in between, the snapshot of an empty etcd must not pass for one of the restored cluster.
    let is_same = before.is_some() && own_cluster(context, request.etcd).await == before;
    Ok(Attempted { taken, cluster: before.filter(|_| is_same) })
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
