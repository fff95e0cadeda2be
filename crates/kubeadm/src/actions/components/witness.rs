//! Checks that nothing is worse with new manifests than with the old ones. A component can be healthy on the wrong data.

use std::time::Duration;

use cluster::api::endpoint::local_url;
use cluster::artifacts::etcd_overrides::READYZ;
use cluster::etcd::Header;
use cluster::kube::{ApiError, Client, Deadline, Poll};
use host::Observe;

use crate::actions::cluster::api::ApiAccess;
use crate::actions::error::ChangeError;
use crate::observed::etcd::access;
use crate::observed::lifelines::Loss;
use crate::observed::this_node;

const SECRETS: &str = "/api/v1/secrets?limit=20";
/// How long a member may lag behind the one that was asked before.
const LAG_TIMEOUT: Duration = Duration::from_secs(3);
/// How long an API server may fail to decrypt, as it does until it has reached its KMS.
const DECRYPTION_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// What worked on this node before. Only that is required afterwards.
#[derive(Debug, Default)]
pub struct Witness {
    etcd: Option<Header>,
    reads_secrets: bool,
    is_ready: bool,
}

impl Witness {
    /// Looks at everything but the losses that the user has accepted.
    pub async fn observe(host: &dyn Observe, api: &ApiAccess, accepted: &[Loss]) -> Self {
        let Some(client) = own_server(host, api).await.filter(|_| !accepted.contains(&Loss::Data)) else {
            return Self::default();
        };
        let (etcd, secrets, is_ready) =
            tokio::join!(header(host), client.get_raw(SECRETS), is_ready(&client));
        Self {
            etcd,
            reads_secrets: secrets.is_ok() && accepted.is_empty(),
            is_ready: is_ready && accepted.is_empty(),
        }
    }

    /// Fails unless the node has the same etcd cluster at no older revision, reads Secrets, and becomes ready in time.
    pub async fn confirm(
        &self,
        host: &dyn Observe,
        api: &ApiAccess,
        limit: Duration,
    ) -> Result<(), ChangeError> {
        let [deadline, lag, decryption] = [limit, LAG_TIMEOUT, DECRYPTION_TIMEOUT].map(Deadline::after);
        let Some(client) = own_server(host, api).await else { return Ok(()) };
        // An error has what is worse, and until when it may get better.
        let look = async || {
            if let Some(before) = &self.etcd {
                let now = header(host).await.ok_or(("etcd does not respond", deadline))?;
                worse(before, &now).map_or(Ok(()), |reason| Err((reason, lag)))?;
            }
            if self.reads_secrets
                && let Err(e) = client.get_raw(SECRETS).await
            {
                let is_internal = matches!(e, ApiError::Status { code: 500, .. });
                return Err((
                    "the API server cannot read Secrets",
                    if is_internal { decryption } else { deadline },
                ));
            }
            if self.is_ready && !is_ready(&client).await {
                Err(("the API server is not ready", deadline))
            } else {
                Ok(())
            }
        };
        let mut poll = Poll::every(POLL_INTERVAL);
        while let Err((reason, until)) = look().await {
            if !poll.pause(until).await {
                let help = "compare the manifests: kubewright upgrade diff".into();
                return Err(ChangeError::Refused {
                    reason: format!("with the new manifests, {reason}"),
                    help,
                });
            }
        }
        Ok(())
    }
}

fn worse(before: &Header, now: &Header) -> Option<&'static str> {
    if now.cluster_id != before.cluster_id {
        return Some("the API server uses another etcd cluster");
    }
    (now.revision < before.revision).then_some("etcd has older data")
}

async fn own_server(host: &dyn Observe, api: &ApiAccess) -> Option<Client> {
    api.client_of(host, &local_url(&this_node::api_server_endpoint(host)?)).await.ok()
}

async fn header(host: &dyn Observe) -> Option<Header> {
    access::client(host).ok()?.status().await.ok()?.header
}

async fn is_ready(client: &Client) -> bool {
    client.health(READYZ).await.is_ok_and(|(status, _)| status.is_success())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn other_or_older_data_is_worse() {
        let header = |cluster_id, revision| Header { cluster_id, member_id: 1, revision };
        let is_worse = |now| worse(&header(1, 10), &now).is_some();
        assert_eq!(
            [header(1, 10), header(1, 11), header(1, 9), header(2, 11)].map(is_worse),
            [false, false, true, true]
        );
    }
}
