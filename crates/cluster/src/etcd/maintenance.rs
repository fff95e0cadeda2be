//! etcd's maintenance calls: status, metrics, alarms, compaction, defragmentation and snapshots.

use std::time::Duration;

use host::mutation::Mutation;
use http_body_util::{BodyExt, Limited};
use tokio::time::timeout;
use tonic::client::Grpc;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::codegen::http::{self};
use tonic::{Request, Status as Refusal};
use tonic_prost::ProstCodec;
use tower::ServiceExt;

use super::client::CALL_TIMEOUT;
use super::messages::{
    Alarm, AlarmAction, AlarmKind, AlarmRequest, Alarms, CompactionRequest, DefragmentRequest, Done,
    HashRequest, KeyHash, MoveLeaderRequest, SnapshotRequest, SnapshotResponse, Status, StatusRequest,
};
use super::snapshot::HASH_LENGTH;
use super::{Client, EtcdError, connection};

const ALARM: &str = "/etcdserverpb.Maintenance/Alarm";
const COMPACT: &str = "/etcdserverpb.KV/Compact";
const DEFRAGMENT: &str = "/etcdserverpb.Maintenance/Defragment";
const HASH: &str = "/etcdserverpb.Maintenance/HashKV";
const MOVE_LEADER: &str = "/etcdserverpb.Maintenance/MoveLeader";
const SNAPSHOT: &str = "/etcdserverpb.Maintenance/Snapshot";
const STATUS: &str = "/etcdserverpb.Maintenance/Status";

/// etcd's error for a revision that is already compacted, from `api/v3rpc/rpctypes/error.go`.
const COMPACTED: &str = "etcdserver: mvcc: required revision has been compacted";

/// The timeout for calls that process the whole database. With 8 GB on a slow disk, they take minutes.
const WHOLE_DATABASE_TIMEOUT: Duration = Duration::from_secs(600);
/// The timeout for the next chunk of a snapshot.
const SNAPSHOT_STALL_TIMEOUT: Duration = Duration::from_secs(30);
/// Snapshot data is passed on in chunks of at least this size.
const PART: usize = 1 << 20;
/// The size limit for metrics, which are usually about 200 KB.
const METRICS_LIMIT: usize = 16 << 20;

impl Client {
    /// Returns the status of the first member that responds.
    pub async fn status(&self) -> Result<Status, EtcdError> {
        self.call_any(STATUS, StatusRequest {}).await
    }

    /// The metrics of a member, as text.
    pub async fn metrics(&self) -> Result<String, EtcdError> {
        let endpoint = self.endpoints.first().ok_or(EtcdError::NoEndpoint)?;
        let failed = |reason: String| EtcdError::Unreachable { endpoint: endpoint.clone(), reason };
        let channel = connection::open(endpoint, &self.tls, CALL_TIMEOUT).await?;
        let request = http::Request::get("/metrics").body(tonic::body::Body::empty());
        let request = request.map_err(|e| failed(e.to_string()))?;
        let answer = async {
            let answer = channel.oneshot(request).await.map_err(|e| failed(e.to_string()))?;
            if !answer.status().is_success() {
                return Err(failed(answer.status().to_string()));
            }
            let body = Limited::new(answer.into_body(), METRICS_LIMIT).collect().await;
            Ok(body.map_err(|e| failed(e.to_string()))?.to_bytes())
        };
        let late = |_| EtcdError::Deadline { endpoint: endpoint.clone(), limit: CALL_TIMEOUT };
        Ok(String::from_utf8_lossy(&timeout(CALL_TIMEOUT, answer).await.map_err(late)??).into_owned())
    }

    /// The alarms of all members.
    pub async fn alarms(&self) -> Result<Vec<Alarm>, EtcdError> {
        let request =
            AlarmRequest { action: AlarmAction::Get.into(), member: 0, kind: AlarmKind::None.into() };
        Ok(self.call_any::<_, Alarms>(ALARM, request).await?.alarms)
    }

    /// The hash of what a member stores up to a revision.
    pub async fn hash(&self, revision: i64) -> Result<KeyHash, EtcdError> {
        self.call_within(WHOLE_DATABASE_TIMEOUT, HASH, HashRequest { revision }).await
    }

    /// Lets the leader, which this client must reach, hand over to the member with this ID.
    pub async fn move_leader(&self, target: u64) -> Result<(), EtcdError> {
        self.call_any::<_, Done>(MOVE_LEADER, MoveLeaderRequest { target }).await.map(drop)
    }

    /// Clears an alarm.
    pub async fn disarm(&self, alarm: &Alarm) -> Result<(), EtcdError> {
        let _mutation = Mutation::begin("call", "etcd disarm");
        let request =
            AlarmRequest { action: AlarmAction::Deactivate.into(), member: alarm.member, kind: alarm.kind };
        self.call_any::<_, Alarms>(ALARM, request).await.map(drop)
    }

    /// Discards the cluster's history of overwritten and deleted values up to a revision.
    pub async fn compact(&self, revision: i64) -> Result<(), EtcdError> {
        let _mutation = Mutation::begin("call", "etcd compact");
        let request = CompactionRequest { revision, physical: true };
        match self.call_within::<_, Done>(WHOLE_DATABASE_TIMEOUT, COMPACT, request).await {
            // The revision is already compacted, and nothing has been written since.
            Err(EtcdError::Refused { message }) if message == COMPACTED => Ok(()),
            done => done.map(drop),
        }
    }

    /// Makes a member rewrite its database without the free space. The member does not respond meanwhile.
    pub async fn defragment(&self) -> Result<(), EtcdError> {
        let _mutation = Mutation::begin("call", "etcd defragment");
        self.call_within::<_, Done>(WHOLE_DATABASE_TIMEOUT, DEFRAGMENT, DefragmentRequest {}).await.map(drop)
    }

    /// Streams a member's snapshot to `keep` in chunks. `etcdutl snapshot restore` can restore the result. Needs no
    /// quorum.
    ///
    /// With each part, `keep` gets the size of the whole snapshot.
    pub async fn snapshot<E: From<EtcdError>>(
        &self,
        mut keep: impl FnMut(&[u8], u64) -> Result<(), E>,
    ) -> Result<(), E> {
        let endpoint = self.endpoints.first().ok_or(EtcdError::NoEndpoint)?;
        let failed = |refusal: Refusal| EtcdError::Unreachable {
            endpoint: endpoint.clone(),
            reason: refusal.message().to_owned(),
        };
        let late = |_| EtcdError::Deadline { endpoint: endpoint.clone(), limit: SNAPSHOT_STALL_TIMEOUT };
        let mut grpc = Grpc::new(connection::open(endpoint, &self.tls, CALL_TIMEOUT).await?);
        grpc.ready().await.map_err(|e| failed(Refusal::unavailable(e.to_string())))?;
        let codec = ProstCodec::<SnapshotRequest, SnapshotResponse>::default();
        let path = PathAndQuery::from_static(SNAPSHOT);
        let answer = grpc.server_streaming(Request::new(SnapshotRequest {}), path, codec);
        let answer = timeout(SNAPSHOT_STALL_TIMEOUT, answer).await.map_err(late)?;
        let mut parts = answer.map_err(failed)?.into_inner();
        let (mut waiting, mut size) = (Vec::with_capacity(2 * PART), None);
        while let Some(part) =
            timeout(SNAPSHOT_STALL_TIMEOUT, parts.message()).await.map_err(late)?.map_err(failed)?
        {
            let size = *size
                .get_or_insert(part.remaining_bytes.saturating_add(part.blob.len() as u64 + HASH_LENGTH));
            waiting.extend_from_slice(&part.blob);
            if waiting.len() >= PART {
                keep(&waiting, size)?;
                waiting.clear();
            }
        }
        keep(&waiting, size.unwrap_or_default())
    }
}
