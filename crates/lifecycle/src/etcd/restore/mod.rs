//! Restores a cluster from a snapshot, on an existing node or on a fresh machine.
//!
//! All checks run before anything is stopped, and the previous data is moved aside, never deleted. etcd's own `etcdutl`
//! does the work: see [`super::utility`].

pub(crate) mod belongs;
pub(crate) mod error;
mod fresh;
mod fresh_keys;
mod keys;
mod rebuild;

use std::collections::BTreeMap;
use std::collections::BTreeSet;
use std::io::BufRead;
use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

use cluster::artifacts::ca_rotation::FORMER_ROOTS_FILE;
use cluster::artifacts::static_pod::Component;
use cluster::etcd::{Client, snapshot};
use kubeadm::actions::etcd::member_host::EtcdMemberHost;
use kubeadm::actions::etcd::member_host::stored_members;
use kubeadm::change::Run;
use kubeadm::context::question::{Question, confirm};
use kubeadm::observed::etcd::status::{ClusterStatus, find_quorum, status, survey};
use kubeadm::observed::etcd::{access, events};
use kubeadm::observed::manifest::Manifest;
use kubeadm::observed::self_hosted;
use kubeadm::observed::stacked_etcd::EtcdAccessError;
use kubeadm::situation::{Operation, Permit, records};
use kubeadm::{Context, Event};

use super::returned::look_again;
use crate::etcd::snapshot::encrypted;

pub use error::RestoreError;
pub use fresh::{KeptKeys, Next};
pub(crate) use keys::open_saved;
pub(crate) use rebuild::{ControlPlane, Making, rebuild};

/// How long to look for a quorum before it counts as lost.
pub(super) const QUORUM_LIMIT: Duration = Duration::from_secs(15);

/// The options of `etcd restore`.
pub struct RestoreRequest<'a> {
    pub snapshot: PathBuf,
    /// The certificates and keys saved with the snapshot, for a machine without a control plane. Their key also
    /// decrypts the snapshot.
    pub keys: Option<KeptKeys>,
    /// The name and the address that a machine without a control plane is going to have, if they are not its defaults.
    pub node: (Option<String>, Option<IpAddr>),
    /// Restore even if the cluster has quorum or a different CA.
    pub force: bool,
    pub is_confirmed: bool,
    pub answers: &'a mut dyn BufRead,
}

/// The result of `etcd restore`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Restored {
    /// The newest revision of the snapshot.
    pub revision: u64,
    /// The directory to which the previous data was moved.
    pub former: Option<PathBuf>,
    /// The client URL of the restored member.
    pub client_url: String,
    /// How to create the control plane, if the machine has none yet.
    pub next: Option<Next>,
}

/// Restores a snapshot on this machine.
pub async fn restore(context: Context<'_>, request: RestoreRequest<'_>) -> Result<Restored, RestoreError> {
    self_hosted::refuse_without_static::<RestoreError>(context, "etcd restore")?;
    let key_file = request.keys.as_ref().map(|keys| keys.key.as_path());
    let source = encrypted::source::<RestoreError>(context.host, &request.snapshot, key_file)?;
    let snapshot = snapshot::open(&source).await?;
    let api_server = Manifest::read(context.host, Component::KubeApiServer)?;
    let Some(site) = EtcdMemberHost::observe_any(context.host)? else {
        return match api_server {
            Some(_) => Err(RestoreError::NoMember),
            None => fresh::restore(context, &request, &source, snapshot).await,
        };
    };
    let snapshot = snapshot.verify().await?;
    belongs::readable(snapshot.contents.storage_version.as_deref(), &site.image())?;
    let others = others(context, &site, &snapshot.contents.client_urls);
    let look = async || look(context, &site, others.as_ref()).await;
    if !request.force {
        if !snapshot.contents.has_cluster() {
            return Err(RestoreError::NoCluster);
        }
        // An external etcd host has no cluster CA to compare with.
        if let Some(api_server) = &api_server {
            let authority = &api_server.file("client-ca-file").unwrap_or_default();
            let mut content = context.host.read(authority)?.unwrap_or_default();
            // A snapshot from before a rotation has the CA that was replaced.
            content
                .extend(context.host.read(&authority.with_file_name(FORMER_ROOTS_FILE))?.unwrap_or_default());
            // A node that joined after the rotation has never seen that CA.
            let has_same_uid = || {
                let uid = snapshot.contents.cluster_uid();
                uid.is_some() && site.contents(context.host).is_some_and(|own| own.cluster_uid() == uid)
            };
            belongs::same_cluster(&snapshot.contents, authority, &content)
                .or_else(|e| if has_same_uid() { Ok(()) } else { Err(e) })?;
        }
        // An unreachable cluster loses nothing, because its previous data is kept.
        let working = find_quorum(&look, QUORUM_LIMIT).await;
        working.map_or(Ok(()), |status| refuse_quorum(&status, &site.name))?;
    }
    refuse_running_services(context, &site, &snapshot.contents.client_urls).await?;
    let loan = match &api_server {
        Some(api_server) => keys::check_node(context, api_server, &source, request.keys.as_ref()).await?,
        None => keys::check_etcd_host(context, &source, request.keys.as_ref()).await.map(|()| None)?,
    };
    let revision = snapshot.contents.revision;
    let consequence = format!(
        "All changes that the cluster made after revision {revision} will be lost. The current etcd data of \
         this node is moved aside, not deleted."
    );
    warn_of_events(context).await;
    let question = Question { word: Some("restore"), ..Question::new(&consequence) };
    confirm(context, &question, request.is_confirmed, request.answers)?;
    let run = Run::open(context, records::RESTORE, Permit::take(context, Operation::EtcdRestore).await?)?;
    // Check again, because unreachable members may have come back.
    let still_lost = async || match look_again(&look).await {
        Some(status) if !request.force => refuse_quorum(&status, &site.name),
        _ => Ok(()),
    };
    still_lost().await?;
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
        rebuild(context, &run.permit, &site, (&source, revision), ControlPlane::Here, made, last_word)
            .await?;

    Ok(Restored { revision, former, client_url: site.client_url, next: None })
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
        Some(others) if !known.as_ref().is_ok_and(|known| refuse_quorum(known, &site.name).is_err()) => {
            survey(others).await.or(known)
        }
        _ => known,
    }
}

/// Refuses if the cluster has quorum and voting members other than `own`, because those would continue with their own
/// data.
fn refuse_quorum(status: &ClusterStatus, own: &str) -> Result<(), RestoreError> {
    let has_others = status.members.iter().any(|it| !it.member.is_learner && it.member.name != own);
    if has_others && status.has_quorum() {
        return Err(RestoreError::HasQuorum { voters: status.voters() });
    }
    Ok(())
}

/// Warns that the API server will not start with the restored data, if the etcd for events is lost too.
pub(super) async fn warn_of_events(context: Context<'_>) {
    if let Err(lost) = events::require(context.host).await {
        let help = "The data will be restored all the same; afterwards, start its members or run \
             `kubewright doctor --fix`, and then: kubewright etcd reconcile";
        context.tell(Event::warning(format!("{lost}. {help}")));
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
    fn a_cluster_that_works_is_left_alone() {
        let refused = |members| refuse_quorum(&cluster(members), "cp1").is_err();
        assert!(!refused(vec![answering(1, &[1])]));
        assert!(!refused(vec![silent(1), silent(2), silent(3)]));
        assert!(refused(vec![silent(1), answering(2, &[1, 2, 3]), silent(3)]));
        // The cluster was recreated from another member.
        assert!(refused(vec![answering(2, &[2])]));
    }
}
