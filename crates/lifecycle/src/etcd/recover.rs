//! `etcd recover`: rebuilds a cluster that has lost quorum, from the member with the newest data.
//!
//! The surviving member responds even without quorum. A snapshot of it becomes a new single-member cluster, which the other
//! nodes join without data: [`super::rejoin`].

use std::io::BufRead;
use std::time::Duration;

use cluster::etcd::Client;
use cluster::kube::{Deadline, Poll};
use kubeadm::Context;
use kubeadm::actions::etcd::member_host::{EtcdMemberHost, SAVED, all_beside};
use kubeadm::actions::etcd::take::{Form, take};
use kubeadm::context::question::{Question, confirm};
use kubeadm::observed::etcd::access;
use kubeadm::observed::etcd::status::{ClusterStatus, await_quorum, survey};
use kubeadm::observed::self_hosted;
use kubeadm::situation::{Operation, Permit};

use super::restore::{ControlPlane, Making, QUORUM_LIMIT, RestoreError, Restored, rebuild};
use super::returned::look_again;
use super::standstill::Standstill;
use crate::etcd::snapshot::encrypted;

/// The timeout for the local member to respond. Without quorum it needs some seconds, and the kubelet restarts it now and then.
const ANSWER_LIMIT: Duration = Duration::from_secs(120);

/// The options of `etcd recover`.
pub struct RecoverRequest<'a> {
    pub is_confirmed: bool,
    pub answers: &'a mut dyn BufRead,
}

/// Turns this node's member into a single-member cluster.
pub async fn recover(context: Context<'_>, request: RecoverRequest<'_>) -> Result<Restored, RestoreError> {
    self_hosted::refuse_without_static::<RestoreError>(context, "etcd recover")?;
    let host = context.host;
    let site = EtcdMemberHost::observe_any(host)?.ok_or(RestoreError::NoMember)?;
    if host.info(&site.data())?.is_none() {
        return Err(RestoreError::NoData { saved: all_beside(host, &site.directory, SAVED)?.pop() });
    }
    Operation::EtcdRecover.check(context).await?;
    // An interrupted run may have left the kubelet stopped.
    Standstill::prepare(context, &site).await?.end()?;
    let client = access::client(host)?;
    let (status, revision) = look(&client, &site.peer_url).await?;
    let silent = status.unanswering();
    let consequence = format!(
        "These etcd members are unreachable: {}. Writes that only they hold will be lost.\nThe member on this node, \
         at revision {revision}, becomes a new single-member cluster. Do not start the other members with their old \
         data.",
        silent.join(", ")
    );
    let question = Question { word: Some("recover"), ..Question::new(&consequence) };
    super::restore::warn_of_events(context).await;
    confirm(context, &question, request.is_confirmed, request.answers)?;
    let permit = Permit::on_host(context, Operation::EtcdRecover)?;
    // Ask all members: one that has returned may respond while the local member is too busy.
    let urls = status.members.iter().flat_map(|found| found.member.client_urls.clone());
    let everybody = client.at(&[site.client_url.clone()].into_iter().chain(urls).collect::<Vec<_>>());
    still_lost(&everybody, &site.peer_url, None).await?;
    let name = context.clock.now().strftime("%Y%m%dT%H%M%SZ.db").to_string();
    let snapshot = site.beside(host, &format!("{SAVED}{name}"))?;
    let own = client.at(std::slice::from_ref(&site.client_url));
    take(host, &own, &snapshot, Form::Plain, Some(&site.directory)).await?;
    let mut is_needed = false;
    let made = async |made: Making<'_>| {
        made.await?;
        still_lost(&everybody, &site.peer_url, None).await
    };
    let alone = async || {
        still_lost(&everybody, &site.peer_url, Some(revision)).await?;
        is_needed = true;
        Ok(())
    };
    let revision = revision.try_into().unwrap_or_default();
    let rebuilt = match encrypted::source::<RestoreError>(host, &snapshot, None) {
        Ok(source) => {
            rebuild(context, &permit, &site, (&source, revision), ControlPlane::Here, made, alone).await
        }
        Err(e) => Err(e),
    };
    if !is_needed {
        // The snapshot is not needed, because this node's member still has all its data.
        let _ = host.remove_file(&snapshot);
    }
    Ok(Restored {
        revision,
        former: rebuilt?,
        client_url: site.client_url,
        has_other_members: Some(true),
        next: None,
    })
}

/// Fails if other members have returned with quorum, or with newer data than this node has. `ended_at` is the local member's
/// revision when it was stopped.
async fn still_lost(client: &Client, peer_url: &str, ended_at: Option<i64>) -> Result<(), RestoreError> {
    let status = look_again(async || survey(client).await).await;
    match status.map(|status| revision_to_recover(&status, peer_url, ended_at)) {
        Some(Err(refused @ (RestoreError::HasQuorum { .. } | RestoreError::NotFreshest { .. }))) => {
            Err(refused)
        }
        _ => Ok(()),
    }
}

/// Polls until this node's member responds, and at least long enough for a quorum to show.
async fn look(client: &Client, peer_url: &str) -> Result<(ClusterStatus, i64), RestoreError> {
    let may_answer = |e: &RestoreError| matches!(e, RestoreError::Etcd(_) | RestoreError::Silent);
    let look = async || {
        let status = await_quorum(client, QUORUM_LIMIT).await?;
        let revision = revision_to_recover(&status, peer_url, None)?;
        Ok((status, revision))
    };
    Poll::shared().retry_while(Deadline::after(ANSWER_LIMIT), may_answer, look).await
}

/// This node's revision, if quorum is lost and no responding member has a newer one.
fn revision_to_recover(
    status: &ClusterStatus,
    peer_url: &str,
    ended_at: Option<i64>,
) -> Result<i64, RestoreError> {
    if status.has_quorum() {
        return Err(RestoreError::HasQuorum { voters: status.voters() });
    }
    let mut found: Vec<(i64, bool, String)> = status
        .answers()
        .map(|(member, answer)| {
            let is_own = member.peer_urls.iter().any(|url| url == peer_url);
            (answer.status.header.unwrap_or_default().revision, is_own, member.title())
        })
        .chain(ended_at.map(|revision| (revision, true, String::new())))
        .collect();
    // With equal revisions this node sorts last, and so is chosen.
    found.sort();
    let own = found.iter().find(|(_, is_own, _)| *is_own).map(|(revision, ..)| *revision);
    let own = own.ok_or(RestoreError::Silent)?;
    match found.pop() {
        Some((revision, false, member)) => Err(RestoreError::NotFreshest { member, revision, own }),
        _ => Ok(own),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster::etcd::Header;
    use kubeadm::observed::etcd::status::MemberStatus;
    use kubeadm::testbed::etcd_members::{answering, cluster, silent};

    /// A member without a leader.
    fn alone(id: u64, revision: i64) -> MemberStatus {
        let mut member = answering(id, &[1, 2, 3, 4, 5]);
        let status = &mut member.answer.as_mut().unwrap().status;
        status.leader = 0;
        status.header = Some(Header { revision, ..Header::default() });
        member
    }

    fn judged(members: Vec<MemberStatus>) -> Result<i64, String> {
        revision_to_recover(&cluster(members), "https://10.0.0.1:2380", None).map_err(|e| e.to_string())
    }

    #[test]
    fn who_has_most_is_taken() {
        let dead = || [silent(3), silent(4), silent(5)];
        let with = |members: [MemberStatus; 2]| judged(members.into_iter().chain(dead()).collect());
        assert_eq!(with([alone(1, 7), alone(2, 6)]), Ok(7));
        assert_eq!(with([alone(1, 7), alone(2, 7)]), Ok(7));
        assert!(with([alone(1, 7), alone(2, 8)]).unwrap_err().contains("cp2 has newer data"));
        assert!(with([alone(2, 7), alone(3, 7)]).is_err());
    }

    #[test]
    fn who_comes_back_with_more_after_the_end_is_not_overruled() {
        let judged = |revision| {
            let status = cluster(vec![silent(1), alone(2, revision), silent(3)]);
            revision_to_recover(&status, "https://10.0.0.1:2380", Some(7)).is_ok()
        };
        assert!(judged(7));
        assert!(!judged(8));
    }

    #[test]
    fn a_majority_needs_no_recovery() {
        assert!(judged(vec![answering(1, &[1, 2, 3]), answering(2, &[1, 2, 3]), silent(3)]).is_err());
    }
}
