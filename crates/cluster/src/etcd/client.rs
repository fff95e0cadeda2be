//! Calls to the members of one cluster.

use std::sync::Arc;
use std::time::Duration;

use host::mutation::Mutation;
use rustls::RootCertStore;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio::time::timeout;
use tonic::client::Grpc;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::{Code, Request, Status as Answer};
use tonic_prost::ProstCodec;

use super::messages::{
    MemberAddRequest, MemberAddResponse, MemberListRequest, MemberPromoteRequest, MemberRemoveRequest,
    MemberUpdateRequest, Members, Status,
};
use super::{EtcdError, Member, connection};
use crate::tls;

const MEMBER_LIST: &str = "/etcdserverpb.Cluster/MemberList";
const MEMBER_ADD: &str = "/etcdserverpb.Cluster/MemberAdd";
const MEMBER_PROMOTE: &str = "/etcdserverpb.Cluster/MemberPromote";
const MEMBER_REMOVE: &str = "/etcdserverpb.Cluster/MemberRemove";
const MEMBER_UPDATE: &str = "/etcdserverpb.Cluster/MemberUpdate";

/// Error messages from etcd's `api/v3rpc/rpctypes/error.go`. etcd's own client also matches errors by their text.
const UNHEALTHY_CLUSTER: &str = "etcdserver: unhealthy cluster";
const NOT_FOR_LEARNERS: &str = "etcdserver: rpc not supported for learner";

/// The timeout for connecting and for each call, the same as kubeadm's.
pub(super) const CALL_TIMEOUT: Duration = Duration::from_secs(2);
/// A page of a scan can exceed the 4 MiB that gRPC allows by default. This is the limit of etcd's own client.
const LARGEST_ANSWER: usize = i32::MAX as usize;

/// The TLS credentials of a client, all in PEM.
#[derive(Clone, Copy)]
pub struct Identity<'a> {
    /// The CA that signed the members' certificates.
    pub authority: &'a [u8],
    /// The client's certificate.
    pub certificate: &'a [u8],
    /// The client's private key.
    pub key: &'a [u8],
}

/// A client of one etcd cluster.
#[derive(Clone)]
pub struct Client {
    pub(super) endpoints: Vec<String>,
    pub(super) tls: Arc<rustls::ClientConfig>,
}

impl Client {
    /// Creates a client without connecting.
    pub fn new(endpoints: Vec<String>, identity: Identity<'_>) -> Result<Self, EtcdError> {
        Ok(Self { endpoints, tls: Arc::new(configure(identity)?) })
    }

    /// Returns a client for other endpoints of the same cluster.
    pub fn at(&self, endpoints: &[String]) -> Self {
        Self { endpoints: endpoints.to_vec(), tls: Arc::clone(&self.tls) }
    }

    pub fn endpoints(&self) -> &[String] {
        &self.endpoints
    }

    /// Lists the members with a linearizable read, from the first endpoint that responds.
    pub async fn members(&self) -> Result<Vec<Member>, EtcdError> {
        let request = MemberListRequest { linearizable: true };
        Ok(self.call_any::<_, Members>(MEMBER_LIST, request).await?.members)
    }

    /// Lists the members as the first responding endpoint knows them. Works without quorum.
    pub async fn known_members(&self) -> Result<Vec<Member>, EtcdError> {
        let request = MemberListRequest { linearizable: false };
        Ok(self.call_any::<_, Members>(MEMBER_LIST, request).await?.members)
    }

    /// Adds a member as a learner, so that the quorum does not depend on it yet. Returns all members.
    pub async fn add_learner(&self, peer_url: &str) -> Result<Vec<Member>, EtcdError> {
        let _mutation = Mutation::begin("call", format_args!("etcd add {peer_url}"));
        let request = MemberAddRequest { peer_urls: vec![peer_url.to_owned()], is_learner: true };
        Ok(self.call_any::<_, MemberAddResponse>(MEMBER_ADD, request).await?.members)
    }

    /// Promotes a learner to a voting member. etcd refuses until the learner has caught up.
    pub async fn promote(&self, id: u64) -> Result<(), EtcdError> {
        let _mutation = Mutation::begin("call", "etcd promote");
        self.call_any::<_, Members>(MEMBER_PROMOTE, MemberPromoteRequest { id }).await.map(drop)
    }

    /// Changes the URL at which the others reach a member.
    pub async fn update_peer_url(&self, id: u64, peer_url: &str) -> Result<(), EtcdError> {
        let _mutation = Mutation::begin("call", format_args!("etcd update {peer_url}"));
        let request = MemberUpdateRequest { id, peer_urls: vec![peer_url.to_owned()] };
        self.call_any::<_, Members>(MEMBER_UPDATE, request).await.map(drop)
    }

    /// Removes a member and returns those that remain.
    pub async fn remove(&self, id: u64) -> Result<Vec<Member>, EtcdError> {
        let _mutation = Mutation::begin("call", "etcd remove");
        Ok(self.call_any::<_, Members>(MEMBER_REMOVE, MemberRemoveRequest { id }).await?.members)
    }

    /// Returns the IDs of the healthy members.
    pub async fn healthy(&self, members: &[Member]) -> Vec<u64> {
        let mut healthy = Vec::new();
        for member in members {
            if self.is_healthy(member).await {
                healthy.push(member.id);
            }
        }
        healthy
    }

    /// Whether a member responds and has a leader, so that its vote counts. Alarms are ignored, because every member
    /// reports those of the whole cluster, even of removed members.
    pub async fn is_healthy(&self, member: &Member) -> bool {
        self.status_of(member).await.is_some_and(|status| status.follows_a_leader())
    }

    /// Whether a member responds at all, healthy or not, which shows that its machine still exists.
    pub async fn is_alive(&self, member: &Member) -> bool {
        self.status_of(member).await.is_some()
    }

    /// Whether a member's peer URL accepts connections. A member that is still catching up has no client URL yet.
    pub async fn is_listening(&self, member: &Member) -> bool {
        for url in &member.peer_urls {
            if connection::is_open(url, CALL_TIMEOUT).await {
                return true;
            }
        }
        false
    }

    async fn status_of(&self, member: &Member) -> Option<Status> {
        self.at(&member.client_urls).status().await.ok().filter(|status| status.is_of(member))
    }

    pub(super) async fn call_any<Q, A>(&self, path: &'static str, request: Q) -> Result<A, EtcdError>
    where
        Q: prost::Message + Clone + 'static,
        A: prost::Message + Default + 'static,
    {
        self.call_within(CALL_TIMEOUT, path, request).await
    }

    /// Tries each endpoint in turn, with `limit` as the timeout for each.
    pub(super) async fn call_within<Q, A>(
        &self,
        limit: Duration,
        path: &'static str,
        request: Q,
    ) -> Result<A, EtcdError>
    where
        Q: prost::Message + Clone + 'static,
        A: prost::Message + Default + 'static,
    {
        let mut failure = EtcdError::NoEndpoint;
        for endpoint in &self.endpoints {
            match self.call(endpoint, limit, path, request.clone()).await {
                Ok(answer) => return Ok(answer),
                // Every member would refuse in the same way.
                Err(refused @ EtcdError::Refused { .. }) => return Err(refused),
                // Each member judges cluster health by its own connections, so try the next. Keep this error, which
                // says more than an unreachable endpoint.
                Err(_) if matches!(failure, EtcdError::MembersDown) => {}
                Err(e) => failure = e,
            }
        }
        Err(failure)
    }

    async fn call<Q, A>(
        &self,
        endpoint: &str,
        limit: Duration,
        path: &'static str,
        request: Q,
    ) -> Result<A, EtcdError>
    where
        Q: prost::Message + 'static,
        A: prost::Message + Default + 'static,
    {
        let late = || EtcdError::Deadline { endpoint: endpoint.to_owned(), limit };
        let channel = connection::open(endpoint, &self.tls, CALL_TIMEOUT).await?;
        let answer = async {
            let mut grpc = Grpc::new(channel).max_decoding_message_size(LARGEST_ANSWER);
            grpc.ready().await.map_err(|e| Answer::unavailable(e.to_string()))?;
            let codec = ProstCodec::<Q, A>::default();
            grpc.unary(Request::new(request), PathAndQuery::from_static(path), codec).await
        };
        match timeout(limit, answer).await {
            Ok(Ok(response)) => Ok(response.into_inner()),
            Err(_) => Err(late()),
            Ok(Err(status)) => Err(match status.code() {
                Code::DeadlineExceeded => late(),
                _ if status.message() == UNHEALTHY_CLUSTER => EtcdError::MembersDown,
                // A learner cannot serve this call, but another member can.
                _ if status.message() == NOT_FOR_LEARNERS => {
                    EtcdError::Unreachable { endpoint: endpoint.into(), reason: status.message().into() }
                }
                Code::Unavailable if !status.message().starts_with("etcdserver:") => {
                    EtcdError::Unreachable { endpoint: endpoint.into(), reason: status.message().into() }
                }
                _ => EtcdError::Refused { message: status.message().to_owned() },
            }),
        }
    }
}

fn configure(identity: Identity<'_>) -> Result<rustls::ClientConfig, EtcdError> {
    let unusable = |what, reason: String| EtcdError::Identity { what, reason };
    let authorities = certificates(identity.authority, "authority")?;
    let chain = certificates(identity.certificate, "certificate")?;
    let key = PrivateKeyDer::from_pem_slice(identity.key).map_err(|e| unusable("key", e.to_string()))?;
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let mut config = rustls::ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .map_err(|e| unusable("protocol", e.to_string()))?
        .with_root_certificates(RootCertStore::empty())
        .with_client_auth_cert(chain, key)
        // rustls does not say what is wrong with a key, so parse it again for the reason.
        .map_err(|e| match pki::PrivateKey::from_pem(identity.key) {
            Ok(_) => unusable("certificate", e.to_string()),
            Err(fault) => unusable("key", fault.to_string()),
        })?;
    tls::trust(&mut config, &authorities.iter().map(|authority| authority.to_vec()).collect::<Vec<_>>());
    config.alpn_protocols = vec![b"h2".to_vec()];
    Ok(config)
}

fn certificates(pem: &[u8], what: &'static str) -> Result<Vec<CertificateDer<'static>>, EtcdError> {
    let found: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem).collect();
    match found {
        Ok(found) if !found.is_empty() => Ok(found),
        Ok(_) => Err(EtcdError::Identity { what, reason: "it contains no certificate".into() }),
        Err(e) => Err(EtcdError::Identity { what, reason: e.to_string() }),
    }
}

#[cfg(test)]
mod tests {
    use prost::Message;

    use super::super::Header;
    use super::*;

    #[test]
    fn who_tells_a_status_must_be_the_member() {
        let member = Member { id: 3, ..Member::default() };
        let of = |member_id| Header { member_id, ..Header::default() };
        assert!(Status { header: Some(of(3)), ..Status::default() }.is_of(&member));
        assert!(!Status { header: Some(of(4)), ..Status::default() }.is_of(&member));
    }

    /// In a status response, field 8 lists the alarms of all members, and says nothing about the responding one.
    #[test]
    fn the_alarm_of_another_member_makes_nobody_ill() {
        let alarm = b"memberID:10276657743932975437 alarm:NOSPACE ";
        let mut answer = Status { leader: 1, ..Status::default() }.encode_to_vec();
        answer.extend([8 << 3 | 2, alarm.len() as u8]);
        answer.extend(alarm);
        assert!(Status::decode(answer.as_slice()).unwrap().follows_a_leader());
        assert!(!Status::default().follows_a_leader());
    }
}
