//! Status responses of etcd members, for tests.

use cluster::etcd::{Member, Status};

use crate::observed::etcd::status::{Answer, ClusterStatus, MemberStatus};

fn member(id: u64) -> Member {
    Member {
        id,
        name: format!("cp{id}"),
        peer_urls: vec![format!("https://10.0.0.{id}:2380")],
        client_urls: vec![format!("https://10.0.0.{id}:2379")],
        is_learner: false,
    }
}

/// A member that follows member 1, and reports `knows` as the member list.
pub fn answering(id: u64, knows: &[u64]) -> MemberStatus {
    let status = Status { leader: 1, ..Status::default() };
    let view = knows.iter().copied().map(member).collect();
    let answer = Answer { status, view: Some(view), quota: None, fsync: None, started: None };
    MemberStatus { member: member(id), answer: Ok(answer) }
}

/// A member that is down.
pub fn silent(id: u64) -> MemberStatus {
    MemberStatus { member: member(id), answer: Err("connection refused".into()) }
}

/// A cluster of these members, without alarms.
pub fn cluster(members: Vec<MemberStatus>) -> ClusterStatus {
    ClusterStatus { members, alarms: Vec::new() }
}
