//! The etcd API messages that Kubewright needs, with the field numbers of `api/etcdserverpb/rpc.proto`.
//!
//! Unused fields are left out, because protobuf decoding skips them.

use prost::Message;

/// A member of an etcd cluster.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Member {
    #[prost(uint64, tag = "1")]
    pub id: u64,
    /// Empty until the member has started once.
    #[prost(string, tag = "2")]
    pub name: String,
    /// The URLs at which other members reach this one.
    #[prost(string, repeated, tag = "3")]
    pub peer_urls: Vec<String>,
    /// Empty until the member has started once.
    #[prost(string, repeated, tag = "4")]
    pub client_urls: Vec<String>,
    /// The member has no vote yet.
    #[prost(bool, tag = "5")]
    pub is_learner: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(super) struct MemberListRequest {
    /// Require an answer that is current for the whole cluster.
    #[prost(bool, tag = "1")]
    pub linearizable: bool,
}

#[derive(Clone, PartialEq, Eq, Message)]
pub(super) struct MemberAddRequest {
    #[prost(string, repeated, tag = "1")]
    pub peer_urls: Vec<String>,
    #[prost(bool, tag = "2")]
    pub is_learner: bool,
}

/// Unlike in other responses, field 2 is the new member, so the list is field 3.
#[derive(Clone, PartialEq, Eq, Message)]
pub(super) struct MemberAddResponse {
    #[prost(message, repeated, tag = "3")]
    pub members: Vec<Member>,
}

#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(super) struct MemberPromoteRequest {
    #[prost(uint64, tag = "1")]
    pub id: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(super) struct MemberRemoveRequest {
    #[prost(uint64, tag = "1")]
    pub id: u64,
}

#[derive(Clone, PartialEq, Eq, Message)]
pub(super) struct MemberUpdateRequest {
    #[prost(uint64, tag = "1")]
    pub id: u64,
    #[prost(string, repeated, tag = "2")]
    pub peer_urls: Vec<String>,
}

/// The response to removing, updating, promoting or listing members.
#[derive(Clone, PartialEq, Eq, Message)]
pub(super) struct Members {
    #[prost(message, repeated, tag = "2")]
    pub members: Vec<Member>,
}

#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(super) struct SnapshotRequest {}

#[derive(Clone, PartialEq, Eq, Message)]
pub(super) struct SnapshotResponse {
    /// What follows this message, without the trailing hash.
    #[prost(uint64, tag = "2")]
    pub remaining_bytes: u64,
    // `Bytes` avoids copying the data out of the message.
    #[prost(bytes = "bytes", tag = "3")]
    pub blob: prost::bytes::Bytes,
}

#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(super) struct StatusRequest {}

/// The header of every response.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct Header {
    #[prost(uint64, tag = "1")]
    pub cluster_id: u64,
    /// The responding member.
    #[prost(uint64, tag = "2")]
    pub member_id: u64,
    /// The member's newest revision.
    #[prost(int64, tag = "3")]
    pub revision: i64,
}

/// A member's status.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Status {
    /// Identifies the responding member and its revision.
    #[prost(message, optional, tag = "1")]
    pub header: Option<Header>,
    /// The etcd version.
    #[prost(string, tag = "2")]
    pub version: String,
    /// The size of the database in bytes.
    #[prost(int64, tag = "3")]
    pub db_size: i64,
    /// The leader's ID; 0 if there is no leader.
    #[prost(uint64, tag = "4")]
    pub leader: u64,
    /// The last index of the member's Raft log.
    #[prost(uint64, tag = "5")]
    pub raft_index: u64,
    #[prost(uint64, tag = "6")]
    pub raft_term: u64,
    /// The last log index that the member has applied.
    #[prost(uint64, tag = "7")]
    pub raft_applied_index: u64,
    /// The bytes of the database that are in use. Defragmentation frees the rest.
    #[prost(int64, tag = "9")]
    pub db_size_in_use: i64,
    /// The member has no vote yet.
    #[prost(bool, tag = "10")]
    pub is_learner: bool,
    /// The version of the storage format. Reported since etcd 3.6.
    #[prost(string, tag = "11")]
    pub storage_version: String,
    /// The database quota in bytes. Reported since etcd 3.6.
    #[prost(int64, tag = "12")]
    pub db_size_quota: i64,
}

impl Status {
    /// Whether this status comes from `member`. Another member may have taken over its address.
    pub fn is_of(&self, member: &Member) -> bool {
        self.header.is_none_or(|header| header.member_id == member.id)
    }

    /// Whether the member has a leader, so that its vote counts. A leader steps down as soon as it loses quorum.
    pub fn follows_a_leader(&self) -> bool {
        self.leader != 0
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(super) struct DefragmentRequest {}

#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(super) struct CompactionRequest {
    #[prost(int64, tag = "1")]
    pub revision: i64,
    /// Respond when the compaction has finished, not when it is committed.
    #[prost(bool, tag = "2")]
    pub physical: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(super) struct HashRequest {
    #[prost(int64, tag = "1")]
    pub revision: i64,
}

#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(super) struct MoveLeaderRequest {
    #[prost(uint64, tag = "1")]
    pub target: u64,
}

/// The hash of a member's key-value store.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct KeyHash {
    /// The hash of all revisions of keys.
    #[prost(uint32, tag = "2")]
    pub hash: u32,
    /// The revision up to which the store was compacted. Hashes are comparable only if this is equal.
    #[prost(int64, tag = "3")]
    pub compact_revision: i64,
}

/// A response whose content is ignored.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(super) struct Done {}

#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(super) struct AlarmRequest {
    #[prost(enumeration = "AlarmAction", tag = "1")]
    pub action: i32,
    #[prost(uint64, tag = "2")]
    pub member: u64,
    #[prost(enumeration = "AlarmKind", tag = "3")]
    pub kind: i32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, prost::Enumeration)]
pub(super) enum AlarmAction {
    Get = 0,
    Deactivate = 2,
}

/// Why a cluster refuses writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, prost::Enumeration)]
pub enum AlarmKind {
    /// No alarm. In a request, selects all alarms.
    None = 0,
    /// A member's database has reached its quota.
    NoSpace = 1,
    /// A member's data differs from the others'.
    Corrupt = 2,
}

/// An alarm that a member has raised.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct Alarm {
    #[prost(uint64, tag = "1")]
    pub member: u64,
    #[prost(enumeration = "AlarmKind", tag = "2")]
    pub kind: i32,
}

#[derive(Clone, PartialEq, Eq, Message)]
pub(super) struct Alarms {
    #[prost(message, repeated, tag = "2")]
    pub alarms: Vec<Alarm>,
}

#[derive(Clone, PartialEq, Eq, Message)]
pub(super) struct RangeRequest {
    #[prost(bytes = "vec", tag = "1")]
    pub key: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    pub range_end: Vec<u8>,
    #[prost(int64, tag = "3")]
    pub limit: i64,
}

#[derive(Clone, PartialEq, Eq, Message)]
pub(super) struct RangeResponse {
    #[prost(message, repeated, tag = "2")]
    pub entries: Vec<KeyValue>,
    /// The range has more keys than the limit.
    #[prost(bool, tag = "3")]
    pub more: bool,
}

/// A revision of a key.
#[derive(Clone, PartialEq, Eq, Message)]
pub(super) struct KeyValue {
    #[prost(bytes = "vec", tag = "1")]
    pub key: Vec<u8>,
    #[prost(bytes = "vec", tag = "5")]
    pub value: Vec<u8>,
}
