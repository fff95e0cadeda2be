//! The messages of etcd's interface that are needed, field numbers as in `api/etcdserverpb/rpc.proto`.
//!
//! Fields that nothing reads are left out: protocol buffers skip them.

use prost::Message;

/// A member of an etcd cluster.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Member {
    /// Its identity.
    #[prost(uint64, tag = "1")]
    pub id: u64,
    /// Its name; empty until it was started once.
    #[prost(string, tag = "2")]
    pub name: String,
    /// Where other members reach it.
    #[prost(string, repeated, tag = "3")]
    pub peer_urls: Vec<String>,
    /// Where clients reach it; empty until it was started once.
    #[prost(string, repeated, tag = "4")]
    pub client_urls: Vec<String>,
    /// It has no vote yet.
    #[prost(bool, tag = "5")]
    pub is_learner: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(super) struct MemberListRequest {
    /// The answer is as new as the cluster itself.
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

/// Unlike other answers this one tells the new member first.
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

/// What calls that remove, promote or list members answer.
#[derive(Clone, PartialEq, Eq, Message)]
pub(super) struct Members {
    #[prost(message, repeated, tag = "2")]
    pub members: Vec<Member>,
}

#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(super) struct SnapshotRequest {}

#[derive(Clone, PartialEq, Eq, Message)]
pub(super) struct SnapshotResponse {
    // Not copied out of the message.
    #[prost(bytes = "bytes", tag = "3")]
    pub blob: prost::bytes::Bytes,
}

#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(super) struct StatusRequest {}

/// What every answer begins with.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct Header {
    /// The cluster.
    #[prost(uint64, tag = "1")]
    pub cluster_id: u64,
    /// Who answers.
    #[prost(uint64, tag = "2")]
    pub member_id: u64,
    /// The newest revision that it has.
    #[prost(int64, tag = "3")]
    pub revision: i64,
}

/// What a member tells of itself.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Status {
    /// Who answers, and up to which revision.
    #[prost(message, optional, tag = "1")]
    pub header: Option<Header>,
    /// Its version.
    #[prost(string, tag = "2")]
    pub version: String,
    /// The bytes that its database takes.
    #[prost(int64, tag = "3")]
    pub db_size: i64,
    /// Whom it follows; 0 if there is no leader.
    #[prost(uint64, tag = "4")]
    pub leader: u64,
    /// How far its log goes.
    #[prost(uint64, tag = "5")]
    pub raft_index: u64,
    /// In which term.
    #[prost(uint64, tag = "6")]
    pub raft_term: u64,
    /// How far it has applied the log.
    #[prost(uint64, tag = "7")]
    pub raft_applied_index: u64,
    /// The bytes of its database that are in use; what is left over goes when it is defragmented.
    #[prost(int64, tag = "9")]
    pub db_size_in_use: i64,
    /// It has no vote yet.
    #[prost(bool, tag = "10")]
    pub is_learner: bool,
    /// The version whose format its files have; from etcd 3.6 on.
    #[prost(string, tag = "11")]
    pub storage_version: String,
    /// The bytes that its database may take; from etcd 3.6 on.
    #[prost(int64, tag = "12")]
    pub db_size_quota: i64,
}

impl Status {
    /// Whether a member tells this of itself. Where one was, another may be by now.
    pub fn is_of(&self, member: &Member) -> bool {
        self.header.is_none_or(|header| header.member_id == member.id)
    }

    /// Whether its vote counts. A leader goes as soon as it has lost the majority.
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
    /// The answer comes when it is done, not when it is decided.
    #[prost(bool, tag = "2")]
    pub physical: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(super) struct HashRequest {
    #[prost(int64, tag = "1")]
    pub revision: i64,
}

/// What a member stores, as a number.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct KeyHash {
    /// The hash of all revisions of keys.
    #[prost(uint32, tag = "2")]
    pub hash: u32,
    /// What was forgotten before it was made; only hashes with the same can be compared.
    #[prost(int64, tag = "3")]
    pub compact_revision: i64,
}

/// An answer of which only the success counts.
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
    /// No alarm, or, in a question, all.
    None = 0,
    /// The database of a member takes all the space that it may.
    NoSpace = 1,
    /// What a member stores differs from what the others do.
    Corrupt = 2,
}

/// An alarm that a member has raised.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct Alarm {
    /// The member.
    #[prost(uint64, tag = "1")]
    pub member: u64,
    /// What about.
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
