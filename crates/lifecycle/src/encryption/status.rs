//! `encryption status`: what the API servers have loaded, and what etcd really holds.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use cluster::etcd::{KeyName, Protection};
use host::Diagnostic;
use kubeadm::Context;
use kubeadm::observed::encryption::hash;

use super::EncryptionError;
use super::keyring::{Keyring, SECRETS};
use super::plan::{EncryptionGoal, Plan, Step};
use super::resources::Storage;
use super::servers::survey;
use super::site::{Site, UsedFile};

/// How a cluster is encrypted, as one control-plane node sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Status {
    /// The file that the API server of this node uses.
    pub file: Option<PathBuf>,
    /// Whether Kubewright manages the file.
    pub is_managed: bool,
    /// The keys in the file, with the write key first.
    pub keys: Vec<KeyName>,
    /// The change that is not finished.
    pub change: Option<(EncryptionGoal, Step)>,
    pub servers: Vec<ServerStatus>,
    /// Secrets, and all other encrypted resources.
    pub resources: Vec<ResourceStatus>,
    /// Problems that an administrator has to fix, one sentence each.
    pub problems: Vec<String>,
}

/// An API server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServerStatus {
    pub node: String,
    pub state: ServerState,
}

/// Whether an API server has the file of the current step or, without a change, the file of this node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ServerState {
    Current,
    Differs,
    /// The server is unreachable, for this reason.
    Unreachable(String),
}

/// The objects of a resource in etcd.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ResourceStatus {
    pub name: String,
    /// How many objects each key protects.
    pub objects: BTreeMap<Protection, usize>,
}

/// Reports the cluster's encryption without changing anything.
pub async fn status(context: Context<'_>) -> Result<Status, EncryptionError> {
    let site = Site::observe(context, Duration::ZERO).await?;
    let (used, plan) = (site.used_file()?, Plan::load(&site).await?);
    let keyring = used.as_ref().map(UsedFile::keyring).transpose()?.unwrap_or_default();
    let own = used.as_ref().map(|used| used.content.expose().as_slice());
    let wanted = plan.as_ref().map(Plan::file).or(own).map(hash);
    let is_managed = used.as_ref().is_some_and(UsedFile::is_managed);
    let (mut servers, mut problems) = (Vec::new(), Vec::new());
    for server in survey(&site).await? {
        let node = server.name;
        let state = match server.report {
            Ok(report) if report.file == wanted => ServerState::Current,
            Ok(_) => ServerState::Differs,
            Err(reason) => ServerState::Unreachable(reason),
        };
        match &state {
            ServerState::Unreachable(_) => {
                problems.push(format!("the API server of {node} does not respond"))
            }
            // Only managed files are compared, because hand-written ones can differ in just a comment.
            ServerState::Differs if plan.is_none() && is_managed => {
                problems.push(format!("the API server of {node} has loaded other keys than this node has"));
            }
            _ => {}
        }
        servers.push(ServerStatus { node, state });
    }
    problems.extend(site.check_plugins(&keyring).await.err().map(|e| Diagnostic::of(&e).one_line()));
    let resources = count(&site, &keyring).await?;
    for ResourceStatus { name, objects } in &resources {
        let is_lost = |key: &KeyName| if keyring.covers(name) { !keyring.has(key) } else { key.encrypts() };
        let lost = objects.iter().filter(|(protection, _)| is_lost(&protection.key));
        problems.extend(lost.map(|(it, count)| format!("{count} {name} need {it}, which this node lacks")));
    }
    Ok(Status {
        file: used.map(|used| used.path),
        is_managed,
        keys: keyring.providers().map(|provider| provider.key()).collect(),
        change: plan.map(|plan| (plan.wanted, plan.step)),
        servers,
        resources,
        problems,
    })
}

async fn count(site: &Site<'_>, keyring: &Keyring) -> Result<Vec<ResourceStatus>, EncryptionError> {
    let names = [keyring.resources.as_slice(), &[SECRETS.to_owned()]].concat();
    let storage = Storage::observe(site, &names).await?;
    let mut resources = Vec::new();
    for resource in storage.resources.iter().filter(|it| it.name == SECRETS || keyring.covers(&it.name)) {
        let mut objects = BTreeMap::new();
        storage.etcd.scan(&resource.directory, |_, found| *objects.entry(found).or_default() += 1).await?;
        resources.push(ResourceStatus { name: resource.name.clone(), objects });
    }
    Ok(resources)
}
