//! Checks the health of an external etcd.

use std::path::Path;
use std::time::Duration;

use cluster::api::internal::ExternalEtcd;
use cluster::etcd::{Client, Identity};
use host::Observe;

use crate::context::finding::Problem;
use crate::observed::etcd::members::agreement;
use crate::observed::etcd::status::{ClusterStatus, survey};

/// The highest fsync latency that etcd's documentation recommends: <https://etcd.io/docs/v3.6/faq/>.
const MAX_FSYNC_LATENCY: Duration = Duration::from_millis(10);

/// Queries the status of all members. Returns `None` without TLS, or if no member responds, which another check reports.
pub async fn observe(host: &dyn Observe, etcd: &ExternalEtcd) -> Option<ClusterStatus> {
    let read = |path: &str| host.read(Path::new(path)).ok().flatten();
    let (authority, certificate) = (read(&etcd.ca_file)?, read(&etcd.cert_file)?);
    let key = host::Secret::new(read(&etcd.key_file)?);
    let identity = Identity { authority: &authority, certificate: &certificate, key: key.expose() };
    survey(&Client::new(etcd.endpoints.clone(), identity).ok()?).await.ok()
}

/// Finds problems of etcd that would affect the cluster later.
pub(super) fn check(status: Option<&ClusterStatus>) -> Vec<Problem> {
    let Some(status) = status else { return Vec::new() };
    let mut problems = Vec::new();
    let silent = status.unserving();
    if !silent.is_empty() {
        let message = format!(
            "these members of the external etcd do not respond or have no leader: {}",
            silent.join(", ")
        );
        problems
            .push(Problem::error(message).fixed_by("start them first: etcdctl endpoint health --cluster"));
    }
    if let Err(views) = agreement(status) {
        let message =
            format!("the members of the external etcd disagree on the member list: {}", views.join("; "));
        problems.push(Problem::error(message).fixed_by("replace the members in the minority"));
    }
    for raised in &status.alarms {
        let problem = Problem::error(format!("the external etcd accepts no writes: {raised}"));
        problems.push(problem.fixed_by("repair it first: etcdctl alarm list"));
    }
    for (member, fsync) in status.answers().filter_map(|(member, answer)| Some((member, answer.fsync?))) {
        if fsync > MAX_FSYNC_LATENCY {
            let message = format!(
                "the disk of member {} of the external etcd is slow: the 99th percentile of its writes is {} ms, and should be below {} ms",
                member.title(),
                fsync.as_millis(),
                MAX_FSYNC_LATENCY.as_millis()
            );
            problems.push(Problem::warning(message).fixed_by("use a dedicated disk for etcd"));
        }
    }
    if status.voters().is_multiple_of(2) {
        let message = format!(
            "the external etcd has {} members, which tolerates no more failures than one member fewer",
            status.voters()
        );
        problems.push(Problem::warning(message).fixed_by("add one member, or remove one"));
    }
    problems
}

#[cfg(test)]
mod tests {
    use cluster::etcd::AlarmKind;

    use super::*;
    use crate::observed::etcd::status::Raised;
    use crate::testbed::etcd_members::{answering, cluster, silent};

    #[track_caller]
    fn finds(members: Vec<crate::observed::etcd::status::MemberStatus>, expected: &[&str]) {
        finds_in(&cluster(members), expected);
    }

    #[track_caller]
    fn finds_in(status: &ClusterStatus, expected: &[&str]) {
        let found = check(Some(status));
        assert_eq!(found.len(), expected.len(), "{found:?}");
        for (problem, words) in found.iter().zip(expected) {
            assert!(problem.message.contains(words), "{}", problem.message);
        }
    }

    #[test]
    fn what_will_hurt_later_is_named() {
        let all = [1, 2, 3];
        let three = || all.map(|id| answering(id, &all)).to_vec();
        finds(three(), &[]);
        finds([1, 2].map(|id| answering(id, &[1, 2])).to_vec(), &["2 members"]);
        finds(vec![answering(1, &all), silent(2), answering(3, &all)], &["have no leader: cp2"]);
        let mut ill = cluster(three());
        ill.alarms = vec![Raised { id: 9, name: None, kind: AlarmKind::NoSpace }];
        if let Ok(answer) = &mut ill.members[1].answer {
            answer.fsync = Some(Duration::from_millis(64));
        }
        finds_in(&ill, &["no writes: 9 (no longer a member)", "cp2 of the external etcd is slow"]);
        assert!(check(None).is_empty());
    }
}
