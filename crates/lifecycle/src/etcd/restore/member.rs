//! `etcd restore` on a host that has a member: observes, asks [`super::guard`], and replaces the data. `etcd reconcile` cleans up.

use std::collections::{BTreeMap, BTreeSet};

use cluster::artifacts::ca_rotation::FORMER_ROOTS_FILE;
use cluster::etcd::Client;
use cluster::etcd::snapshot::{Contents, Source, Unverified};
use kubeadm::Context;
use kubeadm::actions::etcd::member_host::{EtcdMemberHost, stored_members};
use kubeadm::change::Run;
use kubeadm::context::question::{Question, confirm};
use kubeadm::observed::etcd::access;
use kubeadm::observed::etcd::status::{ClusterStatus, find_quorum, status, survey};
use kubeadm::observed::manifest::Manifest;
use kubeadm::observed::stacked_etcd::EtcdAccessError;
use kubeadm::plan::RunState;
use kubeadm::situation::{Operation, Permit, records};

use super::guard::{Kinship, PresentData, RestoreObjection, RestoreScope};
use super::{
    ControlPlane, KeptKeys, Making, QUORUM_LIMIT, RestoreError, RestoreRequest, Restored, belongs, keys,
    rebuild, warn_of_events,
};
use crate::encryption::restore::Loan;
use crate::etcd::restore_notes::{RestoreNotes, TWIN_WORKLOADS_START};
use crate::etcd::returned::look_again;

/// `api_server` is `None` on a host of an external etcd.
pub(super) async fn restore(
    context: Context<'_>,
    request: RestoreRequest<'_>,
    (source, snapshot): (&Source<'_>, Unverified<'_>),
    site: EtcdMemberHost,
    api_server: Option<Manifest>,
) -> Result<Restored, RestoreError> {
    let take_permit = async || Permit::take(context, Operation::EtcdRestore).await;
    // If no question holds this run up, it takes the lock at once. A `cluster restore` that resumes then waits for it.
    let early_permit = if request.is_confirmed { Some(take_permit().await?) } else { None };
    let contents = verify(context, snapshot, &site, api_server.as_ref(), request.force).await?;
    let others = others(context, &site, &contents.client_urls);
    let look = async || look(context, &site, others.as_ref()).await;
    if !request.force {
        // An unreachable cluster loses nothing, because its previous data is kept.
        decide(None, find_quorum(&look, QUORUM_LIMIT).await.as_ref(), &site.name)?;
    }
    refuse_running_services(context, &site, &contents.client_urls).await?;
    let loan = check_keys(context, api_server.as_ref(), source, request.keys.as_ref()).await?;
    let (revision, has_other_members) = (contents.revision, has_other_members(context, &site, &contents));
    let consequence = consequence(revision, &RestoreNotes::observe(context));
    warn_of_events(context).await;
    let question = Question { word: Some("restore"), ..Question::new(&consequence) };
    confirm(context, &question, request.is_confirmed, request.answers)?;

    let permit = match early_permit {
        Some(permit) => permit,
        None => take_permit().await?,
    };
    let run = Run::open(context, records::RESTORE, permit)?;
    // Check again, because unreachable members may have come back.
    let still_lost = async || {
        if request.force { Ok(()) } else { decide(None, look_again(&look).await.as_ref(), &site.name) }
    };
    still_lost().await?;
    if run.earlier.state != RunState::Unfinished {
        request.backup.await?;
    }
    let made = async |made: Making<'_>| {
        made.await?;
        still_lost().await
    };
    let last_word = async || {
        still_lost().await?;
        // `etcd reconcile` ends the record.
        if api_server.is_some() {
            run.begin(BTreeMap::new())?;
        }
        Ok(loan.iter().try_for_each(|loan| loan.begin(context))?)
    };
    let former =
        rebuild(context, &run.permit, &site, (source, revision), ControlPlane::Here, made, last_word).await?;
    Ok(Restored { revision, former, client_url: site.client_url, has_other_members, next: None })
}

/// What the user agrees to.
fn consequence(revision: u64, notes: &RestoreNotes) -> String {
    let loss = format!(
        "All changes that the cluster made after revision {revision} will be lost. The current etcd data of \
         this node is moved aside, not deleted."
    );
    if notes.twin_of.is_some() { format!("{loss}\n{TWIN_WORKLOADS_START}") } else { loss }
}

/// The checks of [`restore`], without those of the quorum and of the other members.
pub(super) async fn dry_run(
    context: Context<'_>,
    (keys, force): (&KeptKeys, bool),
    (source, snapshot): (&Source<'_>, Unverified<'_>),
    site: &EtcdMemberHost,
    api_server: Option<&Manifest>,
) -> Result<(), RestoreError> {
    let permit = Permit::take(context, Operation::EtcdRestore).await?;
    verify(context, snapshot, site, api_server, force).await?;
    check_keys(context, api_server, source, Some(keys)).await?;
    let _run = Run::open(context, records::RESTORE, permit)?;
    rebuild::dry_run(context, site, source).await
}

/// Verifies all of the snapshot, and checks that it fits this member and, without `force`, its cluster.
async fn verify(
    context: Context<'_>,
    snapshot: Unverified<'_>,
    site: &EtcdMemberHost,
    api_server: Option<&Manifest>,
    force: bool,
) -> Result<Contents, RestoreError> {
    let contents = snapshot.verify().await?.contents;
    belongs::readable(contents.storage_version.as_deref(), &site.image())?;
    if !force {
        decide(foreignness(context, site, api_server, &contents)?, None, &site.name)?;
    }
    Ok(contents)
}

/// Checks that the snapshot's values can be decrypted. Returns the keys that the API server must borrow.
async fn check_keys(
    context: Context<'_>,
    api_server: Option<&Manifest>,
    source: &Source<'_>,
    saved: Option<&KeptKeys>,
) -> Result<Option<Loan>, RestoreError> {
    match api_server {
        Some(api_server) => keys::check_node(context, api_server, source, saved).await,
        None => keys::check_etcd_host(context, source, saved).await.map(|()| None),
    }
}

/// Applies the rule to the member `own`. `foreignness` says why the snapshot is not of its cluster.
fn decide(
    foreignness: Option<RestoreError>,
    status: Option<&ClusterStatus>,
    own: &str,
) -> Result<(), RestoreError> {
    let working = status.filter(|status| status.has_quorum());
    let mut members = working.iter().flat_map(|status| &status.members);
    let present = PresentData {
        kinship: if foreignness.is_some() { Kinship::Foreign } else { Kinship::Same },
        working_voters: working.map(ClusterStatus::voters),
        has_other_voters: members.any(|it| !it.member.is_learner && it.member.name != own),
        is_newer: true,
    };
    match present.objection(RestoreScope::Member) {
        Some(RestoreObjection::Working { voters }) => Err(RestoreError::HasQuorum { voters }),
        Some(RestoreObjection::Foreign | RestoreObjection::Newer) | None => foreignness.map_or(Ok(()), Err),
    }
}

/// Why the snapshot is not of this host's cluster, if it is not. The CA decides, because a member that has started empty has
/// another UID.
fn foreignness(
    context: Context<'_>,
    site: &EtcdMemberHost,
    api_server: Option<&Manifest>,
    contents: &Contents,
) -> Result<Option<RestoreError>, RestoreError> {
    if !contents.has_cluster() {
        return Ok(Some(RestoreError::NoCluster));
    }
    // An external etcd host has no cluster CA to compare with.
    let Some(api_server) = api_server else { return Ok(None) };
    let authority = &api_server.file("client-ca-file").unwrap_or_default();
    let mut content = context.host.read(authority)?.unwrap_or_default();
    // A snapshot from before a rotation has the CA that was replaced.
    content.extend(context.host.read(&authority.with_file_name(FORMER_ROOTS_FILE))?.unwrap_or_default());
    // A node that joined after the rotation has never seen that CA.
    let has_same_uid = || {
        let uid = contents.cluster_uid();
        uid.is_some() && site.contents(context.host).is_some_and(|own| own.cluster_uid() == uid)
    };
    Ok(belongs::same_cluster(contents, authority, &content).err().filter(|_| !has_same_uid()))
}

/// Whether the snapshot or the present data lists other members; `None` if the data is lost, and may have listed some.
fn has_other_members(context: Context<'_>, site: &EtcdMemberHost, contents: &Contents) -> Option<bool> {
    let stored = stored_members(context.host, &site.directory);
    let mut names = stored.iter().map(|member| &member.name).chain(&contents.members);
    let has_others = names.any(|name| *name != site.name);
    (has_others || !stored.is_empty()).then_some(has_others)
}

/// Returns a client for the other members in the snapshot. They may still work while this node's member and API server
/// are down.
fn others(context: Context<'_>, site: &EtcdMemberHost, listed: &[String]) -> Option<Client> {
    let others: Vec<String> = listed.iter().filter(|url| **url != site.client_url).cloned().collect();
    let client = access::client(context.host).ok()?;
    (!others.is_empty()).then(|| client.at(&others))
}

/// Returns the cluster's status as this node sees it. If that shows no quorum, asks the other members, which may be
/// working without this node.
async fn look(
    context: Context<'_>,
    site: &EtcdMemberHost,
    others: Option<&Client>,
) -> Result<ClusterStatus, EtcdAccessError> {
    let known = status(context).await;
    match others {
        Some(others) if !known.as_ref().is_ok_and(|known| decide(None, Some(known), &site.name).is_err()) => {
            survey(others).await.or(known)
        }
        _ => known,
    }
}

/// Refuses while other members of a service respond. Unlike a stacked member, each of them is used by all API servers.
async fn refuse_running_services(
    context: Context<'_>,
    site: &EtcdMemberHost,
    listed: &[String],
) -> Result<(), RestoreError> {
    let Some(service) = site.service() else { return Ok(()) };
    let client = access::client(context.host)?;
    let stored =
        stored_members(context.host, &site.directory).into_iter().flat_map(|member| member.client_urls);
    let mut members = Vec::new();
    for url in listed.iter().cloned().chain(stored).collect::<BTreeSet<_>>() {
        let member = client.at(std::slice::from_ref(&url));
        let (Ok(status), Ok(known)) = tokio::join!(member.status(), member.known_members()) else { continue };
        let id = status.header.unwrap_or_default().member_id;
        if known.iter().all(|it| it.id != id || it.name != site.name) {
            members.push(url);
        }
    }
    if members.is_empty() { Ok(()) } else { Err(RestoreError::OthersRun { members, service: service.name }) }
}

#[cfg(test)]
mod tests {
    use kubeadm::testbed::etcd_members::{answering, cluster, silent};

    use super::*;

    #[test]
    fn only_the_question_on_a_twin_says_that_the_workloads_start() {
        let twin = RestoreNotes { twin_of: Some("s3://backups/prod".into()), ..RestoreNotes::default() };
        assert!(consequence(7, &twin).ends_with(TWIN_WORKLOADS_START));
        assert!(!consequence(7, &RestoreNotes::default()).contains("workloads"));
    }

    #[test]
    fn a_cluster_that_works_is_left_alone() {
        let refused = |members| decide(None, Some(&cluster(members)), "cp1").is_err();
        assert!(!refused(vec![answering(1, &[1])]));
        for size in [2, 3, 5] {
            let all: Vec<u64> = (1..=size).collect();
            assert!(refused(all.iter().map(|id| answering(*id, &all)).collect()));
            assert!(!refused(all.iter().map(|id| silent(*id)).collect()));
        }
        assert!(refused(vec![silent(1), answering(2, &[1, 2, 3]), silent(3)]));
        // The cluster was recreated from another member.
        assert!(refused(vec![answering(2, &[2])]));
    }
}
