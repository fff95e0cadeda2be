//! Connects to a stacked etcd. The endpoints come from its Pods, and the client certificate from this host.
//!
//! Corresponds to `NewFromCluster` in upstream's `cmd/kubeadm/app/util/etcd`.

use std::path::{Path, PathBuf};
use std::time::Duration;

use cluster::artifacts::static_pod::ETCD_CLIENT_URLS;
use cluster::etcd::{Client, EtcdError, Identity};
use cluster::kube::{self, ApiError, Deadline, ObjectPath, Poll};
use host::{Code, Explain, HostError, Observe, Secret};
use serde_json::Value;
use thiserror::Error;

const PODS: &str = "labelSelector=component=etcd,tier=control-plane";

/// Why no etcd client could be created.
#[derive(Debug, Error)]
pub enum EtcdAccessError {
    #[error(transparent)]
    Host(#[from] HostError),
    #[error("cannot find etcd: this host runs neither an API server nor etcd as a static Pod")]
    NotHere,
    #[error(
        "cannot find an etcd for events: no API server on this host has --etcd-servers-overrides for /events"
    )]
    NoEventsEtcd,
    /// The client certificate, its key or the CA certificate is missing.
    #[error("open {path}: no such file or directory")]
    Missing { path: PathBuf },
    /// The component uses no client certificate, and this program cannot connect without one.
    #[error("{component} uses etcd at {endpoints} without a client certificate, which this command needs")]
    Anonymous { component: &'static str, endpoints: String },
    /// The etcd Pods cannot be listed.
    #[error("could not retrieve the list of etcd endpoints")]
    Endpoints(#[source] ApiError),
    /// There is no etcd Pod, or one lacks the annotation with its client URLs.
    #[error("could not retrieve the list of etcd endpoints: context deadline exceeded")]
    NoEndpoints,
    /// The certificate, key or CA is unusable, or a request to etcd failed.
    #[error(transparent)]
    Etcd(#[from] EtcdError),
}

impl EtcdAccessError {
    /// Whether etcd was not contacted at all, for lack of permissions, credentials or a usable endpoint. It may be healthy.
    pub fn is_unasked(&self) -> bool {
        match self {
            Self::Host(e) => e.is_denied(),
            Self::Anonymous { .. } | Self::Etcd(EtcdError::Endpoint { .. }) => true,
            _ => false,
        }
    }
}

impl Explain for EtcdAccessError {
    fn inner(&self) -> Option<&dyn Explain> {
        Some(match self {
            Self::Host(e) => e,
            Self::Endpoints(e) => e,
            Self::Etcd(e) => e,
            _ => return None,
        })
    }

    fn code(&self) -> Code {
        match self {
            Self::Missing { .. } => Code("etcd.identity"),
            Self::NotHere | Self::NoEventsEtcd | Self::Anonymous { .. } | Self::NoEndpoints => {
                Code("etcd.endpoint")
            }
            Self::Host(_) | Self::Endpoints(_) | Self::Etcd(_) => self.inner_code(),
        }
    }

    fn help(&self) -> Option<String> {
        match self {
            Self::Missing { .. } => {
                Some("recreate it: kubeadm init phase certs etcd-healthcheck-client".into())
            }
            Self::NotHere => Some("run the command on a control-plane node".into()),
            Self::NoEventsEtcd => Some(
                "run the command on a control-plane node, or without --events; to create such an etcd: kubewright etcd create --help"
                    .into(),
            ),
            _ => self.inner()?.help(),
        }
    }
}

/// Creates a client for the members that the cluster lists. `limit` is the timeout for the API server.
pub(crate) async fn connect(
    host: &dyn Observe,
    certificates: &Path,
    cluster: &kube::Client,
    limit: Duration,
) -> Result<Client, EtcdAccessError> {
    let endpoints = endpoints(cluster, limit).await?;
    let read = |name: &str| {
        let path = certificates.join("etcd").join(name);
        host.read(&path)?.ok_or(EtcdAccessError::Missing { path })
    };
    let (authority, certificate) = (read("ca.crt")?, read("healthcheck-client.crt")?);
    let key = Secret::new(read("healthcheck-client.key")?);
    let identity = Identity { authority: &authority, certificate: &certificate, key: key.expose() };
    Ok(Client::new(endpoints, identity)?)
}

/// The members' client URLs, from the annotations of their Pods.
pub(crate) async fn endpoints(
    cluster: &kube::Client,
    limit: Duration,
) -> Result<Vec<String>, EtcdAccessError> {
    let path = ObjectPath::collection("v1", "Pod", "kube-system");
    let path = path.map_err(|e| EtcdAccessError::Endpoints(e.into()))?;
    let deadline = Deadline::after(limit);
    let mut poll = Poll::shared();
    loop {
        let failure = match cluster.list(&path, Some(PODS)).await {
            Ok(pods) => match annotated_urls(&pods) {
                Some(urls) => return Ok(urls),
                // The mirror of a static Pod takes a moment to appear.
                None => EtcdAccessError::NoEndpoints,
            },
            Err(e) => EtcdAccessError::Endpoints(e),
        };
        if !poll.pause(deadline).await {
            return Err(failure);
        }
    }
}

/// The client URLs, if there is at least one Pod and every Pod has the annotation.
fn annotated_urls(pods: &[Value]) -> Option<Vec<String>> {
    let url = |pod: &Value| {
        let annotation = pod.pointer("/metadata/annotations")?.get(ETCD_CLIENT_URLS)?;
        Some(annotation.as_str()?.to_owned())
    };
    pods.iter().map(url).collect::<Option<Vec<_>>>().filter(|urls| !urls.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn every_pod_must_tell_its_address() {
        let pod = |url: &str| json!({"metadata": {"annotations": {ETCD_CLIENT_URLS: url}}});
        assert_eq!(annotated_urls(&[]), None);
        assert_eq!(annotated_urls(&[pod("a"), json!({"metadata": {}})]), None);
        assert_eq!(annotated_urls(&[pod("a"), pod("b")]), Some(vec!["a".into(), "b".into()]));
    }
}
