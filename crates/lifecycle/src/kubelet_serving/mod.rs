//! Lists and approves the CSRs for the kubelets' serving certificates.
//!
//! No Kubernetes controller approves them, because none knows which names a node may have. A kubelet with `serverTLSBootstrap:
//! true` requests one at first, and again before each certificate expires.
//!
//! The signing CA is the one that clients trust for the API servers. The credentials of one node must therefore never yield a
//! certificate for any name but that node's. A node's allowed names are decided from data that its kubelet cannot write.

mod decided;
mod error;
mod nodes;
mod notes;
mod reserved;
mod switch;
mod verdict;
mod verifiers;

use std::collections::BTreeSet;
use std::path::Path;

use cluster::api::internal::Timeouts;
use cluster::kube::{ApiError, Client, Connection, ObjectPath};
use kubeadm::Context;
use kubeadm::config::load;
use kubeadm::config::stored_config::StoredMaps;
use kubeadm::observed::api_servers::service;
use serde_json::{Value, json};

pub use decided::name_of_others;
pub use error::ServingError;
use nodes::{Nodes, Objection};
pub(crate) use notes::forget_addresses;
use reserved::Reserved;
pub use switch::{NodeServing, Serving, SwitchRequest, switch};
use verdict::SIGNER;

/// A kubelet's request for a serving certificate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServingRequest {
    /// The name of the CertificateSigningRequest.
    pub name: String,
    /// The requesting node.
    pub node: String,
    /// The requested DNS names and IP addresses.
    pub names: Vec<String>,
    pub state: RequestState,
    pub verdict: CsrDecision,
    /// The reasons why the CSR is not approved automatically.
    pub faults: Vec<String>,
}

/// Whether a CSR may be approved.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CsrDecision {
    /// The CSR is approved automatically: all its names are known to be the node's.
    Fit,
    /// An administrator must approve the CSR by name, and so confirm names that only the node itself claims.
    Unconfirmed,
    /// The CSR is never approved: it is malformed, or would let the node impersonate others.
    Unfit,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RequestState {
    Pending,
    /// Approved, but not signed yet.
    Approved,
    Issued,
    /// Denied or failed.
    Refused,
}

/// Which requests are approved.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CsrSelection {
    /// Every pending CSR without a fault.
    Pending,
    /// The CSRs with these names. Their nodes' new names and addresses count as confirmed.
    Named(Vec<String>),
}

/// How often an approval is tried if it conflicts with another writer.
const ATTEMPTS: usize = 5;

/// All requests, the oldest first.
pub async fn list(context: Context<'_>, kubeconfig: &Path) -> Result<Vec<ServingRequest>, ServingError> {
    let client = open(context, kubeconfig).await?;
    Ok(read(context, &client).await?.0.into_iter().map(|(request, _)| request).collect())
}

/// Approves CSRs, and returns those that were pending, whether approved or not. If the API server rejects one, the others are
/// still processed.
pub async fn approve(
    context: Context<'_>,
    kubeconfig: &Path,
    wanted: &CsrSelection,
) -> Result<Vec<ServingRequest>, ServingError> {
    let client = open(context, kubeconfig).await?;
    let (mut all, mut nodes) = read(context, &client).await?;
    if let CsrSelection::Named(names) = wanted {
        if let Some(name) = names.iter().find(|name| !all.iter().any(|(request, _)| request.name == **name)) {
            return Err(ServingError::Absent { name: name.clone() });
        }
        all.retain(|(request, _)| names.contains(&request.name));
        // Refuse all if one is unfit: a user who names CSRs expects all of them to be approved.
        if let Some((request, _)) = all.iter().find(|(request, _)| request.verdict == CsrDecision::Unfit) {
            let mut objections = request.names.iter().filter_map(|it| nodes.objection(&request.node, it));
            let holder = objections.find_map(|objection| match objection {
                Objection::Forbidden { holder, .. } => holder,
                Objection::Unconfirmed(_) => None,
            });
            let (name, faults) = (request.name.clone(), request.faults.clone());
            return Err(ServingError::Unfit { name, faults, holder });
        }
    }
    all.retain(|(request, _)| request.state == RequestState::Pending);
    if matches!(wanted, CsrSelection::Named(_)) {
        confirm(&mut nodes, all.iter().map(|(request, _)| request));
    }
    notes::write(&client, &nodes.changes).await?;
    let (mut all_decided, mut refused) = (Vec::new(), Vec::<(String, ApiError)>::new());
    for (request, object) in all {
        match decide(context, &client, &nodes, object).await {
            Ok(decided) => {
                decided.iter().for_each(|request| context.tell(decided::item(request).into()));
                all_decided.extend(decided);
            }
            // Stop here, because the other approvals would fail in the same way.
            Err(e @ (ApiError::Unreachable { .. } | ApiError::Untrusted { .. })) => return Err(e.into()),
            Err(e) => refused.push((request.name, e)),
        }
    }
    let names = refused.iter().map(|(name, _)| name.clone()).collect();
    match refused.into_iter().next() {
        Some((_, source)) => Err(ServingError::Refused { names, source }),
        None => Ok(all_decided),
    }
}

/// Records the names that an administrator confirms by naming CSRs. If a node has several CSRs, all their names count.
fn confirm<'a>(nodes: &mut Nodes, requests: impl Iterator<Item = &'a ServingRequest> + Clone) {
    let unconfirmed = requests.clone().filter(|request| request.verdict == CsrDecision::Unconfirmed);
    for node in unconfirmed.map(|request| &request.node).collect::<BTreeSet<_>>() {
        let of_node = requests.clone().filter(|request| request.node == *node);
        let names: Vec<String> = of_node.flat_map(|request| request.names.clone()).collect();
        // Check again: another node that claims the same name may have been confirmed just now.
        if !names.iter().any(|name| matches!(nodes.objection(node, name), Some(Objection::Forbidden { .. })))
        {
            nodes.confirm(node, &names);
        }
    }
}

/// Approves a CSR if it is fit. Returns `None` if it no longer exists.
async fn decide(
    context: Context<'_>,
    client: &Client,
    nodes: &Nodes,
    mut object: Value,
) -> Result<Option<ServingRequest>, ApiError> {
    let mut attempt = 1;
    loop {
        let mut request = verdict::request(&object, nodes);
        if request.state != RequestState::Pending || request.verdict != CsrDecision::Fit {
            return Ok(Some(request));
        }
        let path = ObjectPath::of(&object)?;
        object["status"]["conditions"] = json!([{
            "type": "Approved",
            "status": "True",
            "reason": "KubewrightApprove",
            "message": "The certificate contains only names and addresses of the node.",
            "lastUpdateTime": context.clock.now().strftime("%Y-%m-%dT%H:%M:%SZ").to_string(),
        }]);
        match client.replace_part(&object, "approval").await {
            Ok(_) => {
                request.state = RequestState::Approved;
                return Ok(Some(request));
            }
            // Every control-plane node approves, and another one was faster. Read the object and judge it again.
            Err(e) if (e.is_conflict() || e.is_not_found()) && attempt < ATTEMPTS => {
                let Some(found) = client.find(&path).await? else { return Ok(None) };
                object = found;
                attempt += 1;
            }
            Err(e) => return Err(e),
        }
    }
}

async fn open(context: Context<'_>, path: &Path) -> Result<Client, ServingError> {
    Ok(Client::open(context.host, path, &Connection::default()).await?)
}

/// Reads the kubelets' CSRs, each with its API object, and the allowed names of all nodes.
async fn read(
    context: Context<'_>,
    client: &Client,
) -> Result<(Vec<(ServingRequest, Value)>, Nodes), ServingError> {
    let path = |version, kind| ObjectPath::collection(version, kind, "").map_err(ApiError::from);
    let of_kubelets = |request: Value| (request["spec"]["signerName"] == SIGNER).then_some(request);
    let requests = client
        .summarize(&path("certificates.k8s.io/v1", "CertificateSigningRequest")?, None, of_kubelets)
        .await?;
    let (mut warnings, limit) = (Vec::new(), Timeouts::default().kubernetes_api_call);
    let stored = StoredMaps::read(client, limit, &context.reporter, &mut warnings).await?.configuration()?;
    let config = load::stored(context, &stored, &mut warnings)?;
    let reserved = Reserved::of(&config.cluster, &service::addresses(client).await?)?;
    // Read the Nodes before the notes, so that an address that changed after it was recorded is never taken for the first one.
    let nodes = client.summarize(&path("v1", "Node")?, None, |node| [nodes::claims(&node)]).await?;
    let nodes = Nodes::observe(&nodes, notes::read(client).await?, reserved);
    let mut found: Vec<(ServingRequest, Value)> =
        requests.into_iter().map(|object| (verdict::request(&object, &nodes), with_kind(object))).collect();
    found.sort_by(|(_, a), (_, b)| created(a).cmp(created(b)));
    Ok((found, nodes))
}

/// Adds `apiVersion` and `kind`, which list items lack.
fn with_kind(mut object: Value) -> Value {
    object["apiVersion"] = "certificates.k8s.io/v1".into();
    object["kind"] = "CertificateSigningRequest".into();
    object
}

fn created(object: &Value) -> &str {
    object.pointer("/metadata/creationTimestamp").and_then(Value::as_str).unwrap_or_default()
}

#[cfg(test)]
mod tests;
