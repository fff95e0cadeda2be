//! `etcd recover`: rebuilds a cluster that has lost quorum, from the member with the newest data.
//!
//! The surviving member responds even without quorum. A snapshot of it becomes a new single-member cluster, which the other
//! nodes join without data: [`super::rejoin`]. If the member exits at each start, the snapshot is made from its database:
//! [`super::stopped_member`].

use std::io::BufRead;
use std::path::Path;
use std::slice;
use std::time::Duration;

use cluster::etcd::Client;
use cluster::kube::{Deadline, Poll};
use host::Observe;
use kubeadm::Context;
use kubeadm::actions::components::disruption::Disruption;
use kubeadm::actions::etcd::member_host::{EtcdMemberHost, SAVED, all_beside};
use kubeadm::actions::etcd::take::{Form, take};
use kubeadm::actions::etcd::{halt, space};
use kubeadm::context::question::{Question, confirm};
use kubeadm::observed::etcd::access;
use kubeadm::observed::etcd::status::{ClusterStatus, ask_each, await_quorum, survey};
use kubeadm::observed::self_hosted;
use kubeadm::situation::{Operation, Permit};

use super::failing_member::fails_by_itself;
use super::restore::{ControlPlane, Making, QUORUM_LIMIT, RestoreError, Restored, rebuild};
use super::returned::look_again;
use super::standstill::Standstill;
use super::stopped_member::{self, StoppedMember};
use crate::etcd::snapshot::encrypted;

/// The timeout for the local member to respond. Without quorum it needs some seconds, and the kubelet restarts it now and then.
const ANSWER_LIMIT: Duration = Duration::from_secs(120);

/// The options of `etcd recover`.
pub struct RecoverRequest<'a> {
    pub is_confirmed: bool,
    pub answers: &'a mut dyn BufRead,
}

/// The data from which a recovery continues.
struct Origin {
    /// The member's cluster, as far as it responds.
    status: ClusterStatus,
    revision: i64,
    /// Whether the member does not run, so that only its database can be read.
    is_stopped: bool,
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
    let standstill = Standstill::prepare(context, &site).await?;
    // An interrupted run may have left the kubelet stopped.
    standstill.end()?;
    let client = access::client(host)?;
    context.say(format!("Waiting up to {} s for the etcd member of this node ...", ANSWER_LIMIT.as_secs()));
    let origin = match look(&client, &site.peer_url).await {
        Ok((status, revision)) => Origin { status, revision, is_stopped: false },
        // `cluster restore` halts a member so that its data is not used again.
        Err(e) if !is_silence(&e) || halt::is_marked(context) => return Err(e),
        Err(e) if stopped_member::runs(slice::from_ref(&site.client_url)).await => return Err(e),
        Err(_) if !fails_by_itself(host, &site).await? => return Err(RestoreError::Silent),
        Err(_) => observe_stopped(host, &client, &site).await?,
    };
    let consequence = origin.consequence(&site);
    let question = Question { word: Some("recover"), ..Question::new(&consequence) };
    super::restore::warn_of_events(context).await;
    confirm(context, &question, request.is_confirmed, request.answers)?;
    let permit = Permit::on_host(context, Operation::EtcdRecover)?;
    let Origin { status, revision, is_stopped } = origin;
    // Ask all members: one that has returned may respond while the local member is too busy.
    let urls = status.members.iter().flat_map(|found| found.member.client_urls.clone());
    let everybody = client.at(&[site.client_url.clone()].into_iter().chain(urls).collect::<Vec<_>>());
    let stored_revision = is_stopped.then_some(revision);
    still_lost(&everybody, &site.peer_url, stored_revision).await?;
    let name = context.clock.now().strftime("%Y%m%dT%H%M%SZ.db").to_string();
    let snapshot = site.beside(host, &format!("{SAVED}{name}"))?;
    // The copy of a damaged member's database stays, whatever happens: its disk may be failing.
    let mut is_needed = is_stopped;
    let rebuilt = async {
        if is_stopped {
            save_stopped(context, &permit, &site, &standstill, &snapshot).await?;
        } else {
            let own = client.at(slice::from_ref(&site.client_url));
            take(host, &own, &snapshot, Form::Plain, Some(&site.directory)).await?;
        }
        let made = async |made: Making<'_>| {
            made.await?;
            still_lost(&everybody, &site.peer_url, stored_revision).await
        };
        let alone = async || {
            still_lost(&everybody, &site.peer_url, Some(revision)).await?;
            is_needed = true;
            Ok(())
        };
        let source = encrypted::source::<RestoreError>(host, &snapshot, None)?;
        let revision = revision.try_into().unwrap_or_default();
        rebuild(context, &permit, &site, (&source, revision), ControlPlane::Here, made, alone).await
    };
    let rebuilt = rebuilt.await;
    if !is_needed {
        // The snapshot is not needed, because this node's member still has all its data.
        let _ = host.remove_file(&snapshot);
    }
    if is_stopped && rebuilt.is_err() {
        // Report the original error. The node must not be left without its kubelet.
        let _ = standstill.end();
    }
    Ok(Restored {
        revision: revision.try_into().unwrap_or_default(),
        former: rebuilt?,
        client_url: site.client_url.clone(),
        has_other_members: Some(status.members.len() > 1),
        next: None,
    })
}

impl Origin {
    /// What the user is asked to accept.
    fn consequence(&self, site: &EtcdMemberHost) -> String {
        let others = self.status.members.iter().filter(|found| !site.is(&found.member));
        let unreachable = others.filter(|found| found.answer.is_err()).map(|found| found.member.title());
        let unreachable = Vec::from_iter(unreachable).join(", ");
        let mut text = String::new();
        if !unreachable.is_empty() {
            text += &format!(
                "These etcd members are unreachable: {unreachable}. Writes that only they hold will be lost.\n"
            );
        }
        if self.is_stopped {
            text += "The member on this node does not run, so only its database is used. Writes that only its write-ahead \
                     log holds, usually those of its last moments, will be lost. Its data is moved aside, not deleted.\n";
        }
        text += &format!(
            "The member on this node, at revision {}, becomes a new single-member cluster.",
            self.revision
        );
        if self.status.members.len() > 1 {
            text += " Do not start the other members with their old data.";
        }
        text
    }
}

/// Reads the database of a member that does not run, and asks the members that it lists. Changes nothing.
async fn observe_stopped(
    host: &dyn Observe,
    client: &Client,
    site: &EtcdMemberHost,
) -> Result<Origin, RestoreError> {
    let StoppedMember { members, revision, size } = StoppedMember::observe(host, site)?;
    let status = ClusterStatus { members: ask_each(client, members).await, alarms: Vec::new() };
    revision_to_recover(&status, &site.peer_url, Some(revision))?;
    // Members that refuse this node's credentials may still have quorum.
    for found in status.members.iter().filter(|found| found.answer.is_err()) {
        if stopped_member::runs(&found.member.client_urls).await {
            return Err(RestoreError::Silent);
        }
    }
    // One copy is the snapshot, and the other the new data.
    space::require(host, &site.directory, size.saturating_mul(2), Some(&site.directory))?;
    Ok(Origin { status, revision, is_stopped: true })
}

/// Saves a member's database as a snapshot. Each start of the member writes to the database, so the kubelet is stopped first.
async fn save_stopped(
    context: Context<'_>,
    permit: &Permit,
    site: &EtcdMemberHost,
    standstill: &Standstill<'_>,
    snapshot: &Path,
) -> Result<(), RestoreError> {
    standstill.begin()?;
    standstill.stop(&Disruption::exempt(permit)?).await?;
    stopped_member::save(context.host, site, snapshot)?;
    context.say(format!("The member's database is saved as the snapshot {}.", snapshot.display()));
    Ok(())
}

/// Whether an error only says that this node's member has not responded.
fn is_silence(error: &RestoreError) -> bool {
    matches!(error, RestoreError::Etcd(_) | RestoreError::Silent)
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
    let look = async || {
        let status = await_quorum(client, QUORUM_LIMIT).await?;
        let revision = revision_to_recover(&status, peer_url, None)?;
        Ok((status, revision))
    };
    Poll::shared().retry_while(Deadline::after(ANSWER_LIMIT), is_silence, look).await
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
    use kubeadm::actions::etcd::member_host::Runner;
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
    fn the_question_names_each_loss_and_no_other() {
        let site = EtcdMemberHost {
            name: "cp1".into(),
            peer_url: "https://10.0.0.1:2380".into(),
            client_url: "https://10.0.0.1:2379".into(),
            directory: "/var/lib/etcd".into(),
            log: None,
            runner: Runner::Pod("etcd".into()),
            cri_socket: String::new(),
            cgroup_driver: None,
        };
        let asked = |members, is_stopped| {
            Origin { status: cluster(members), revision: 7, is_stopped }.consequence(&site)
        };
        let only = asked(vec![silent(1)], true);
        assert!(only.contains("write-ahead log") && !only.contains("members"), "{only}");
        let all = asked(vec![silent(1), silent(2), silent(3)], true);
        assert!(all.contains("unreachable: cp2, cp3.") && all.contains("write-ahead log"), "{all}");
        assert!(!asked(vec![alone(1, 7), silent(2), silent(3)], false).contains("write-ahead log"));
    }

    #[test]
    fn a_majority_needs_no_recovery() {
        assert!(judged(vec![answering(1, &[1, 2, 3]), answering(2, &[1, 2, 3]), silent(3)]).is_err());
    }
}
