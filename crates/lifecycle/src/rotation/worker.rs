//! `continue` on a worker node: the kubelet gets new keys with certificates of the new CA, and trusts this CA alone.

use std::path::{Path, PathBuf};
use std::time::Duration;

use cluster::api::defaults::CA_CERT_PATH;
use cluster::artifacts::ca_rotation::ANNOTATION;
use cluster::artifacts::layout::KUBELET_KUBECONFIG;
use cluster::kube::{ApiError, Client, Connection, Deadline, ObjectPath, Poll};
use host::{Host, Observe, Secret, mutation};
use jiff::Timestamp;
use kubeadm::Context;
use kubeadm::actions::certificates::signing_request::{self, SigningRequest};
use kubeadm::actions::components::neighbours::{self, Outdated};
use kubeadm::actions::error::ChangeError;
use kubeadm::actions::kubelet::service::restart_kubelet;
use kubeadm::certs::stored::load_kubeconfig;
use kubeadm::context::WithoutProgress;
use kubeadm::observed::certificates::files::load_certificates;
use kubeadm::observed::certificates::rotation;
use kubeadm::observed::kubelet_service::KubeletService;
use kubeadm::observed::this_node;
use pki::{Certificate, CertificateRequest, PrivateKey};
use serde_json::json;

use super::credential::{Credential, Trusted, foreign_warning, trust};
use super::files::former_root;
use super::keys::Succession;
use super::kubelet_keys::{OwnServing, PendingKeys, is_serving};
use super::new_file::{self, NewFile};
use super::node::RESTART_TIMEOUT;
use super::record::{API_TIMEOUT, Record, patiently};
use super::{Root, RotationError, RotationOutcome, old_copies};
use crate::drift::own_changes;

/// Timeout for a certificate to be approved and signed. The approver of serving certificates runs every 20 s.
const SIGNING_TIMEOUT: Duration = Duration::from_secs(120);
/// A controller manager notices its new signer within a minute. Until then it may sign with the replaced CA.
const SIGNING_ATTEMPTS: usize = 5;
const SIGNING_INTERVAL: Duration = Duration::from_secs(15);

/// Switches this worker node to the target CA, if all control-plane nodes sign with it.
pub(super) async fn follow(context: Context<'_>) -> Result<RotationOutcome, RotationError> {
    let host = context.host;
    let name = this_node::name_on_disk(host).ok_or(RotationError::NoNode)?;
    complete_pairs(host)?;
    let client = kubelet_client(host, None).await?;
    let record = match Record::read(&client).await {
        // Nodes may read the record only during a rotation.
        Err(RotationError::Api(e)) if e.is_forbidden() => None,
        other => other?,
    };
    let Some(record) = record else { return catch_up(context, &client).await };
    let Some(ca) = record.cas.get(&Root::Cluster).filter(|_| !record.is_aborted_early()) else {
        return Ok(RotationOutcome::WorkerFollows);
    };
    let Some(signed_at) = record.signed_at else { return Ok(RotationOutcome::WorkerWaits) };
    mutation::enter("rotate/worker");
    let node = ObjectPath::collection("v1", "Node", "").map_err(ApiError::from)?.named(&name);
    let has_followed =
        record.has_followed(&patiently(async || client.find(&node).await).await?.unwrap_or_default());
    let replaces_all = record.has_certified_old_keys() && !has_followed;
    let mut files = changes(context, &client, ca, signed_at, replaces_all).await?;
    files.extend(own_serving(context, record.began)?);
    if !files.is_empty() || !has_followed {
        install(context, &files).await?;
        // Written with the new credentials, the annotation also shows that they work.
        let client = kubelet_client(host, None).await?;
        let patch = json!({ "metadata": { "annotations": { ANNOTATION: record.worker_mark() } } });
        // The kubelet of a machine that has just joined may not have registered its Node yet.
        let mark = async || client.patch_strategic(&node, &patch).await;
        Poll::shared().retry(Deadline::after(API_TIMEOUT), mark).await?;
    }
    old_copies::warn_of_files(context, &record);
    Ok(RotationOutcome::WorkerFollows)
}

/// Completes the rotation on a node that joined during it and missed its end. Such a node still trusts both CAs, and
/// keeps the one that the API server uses.
async fn catch_up(context: Context<'_>, client: &Client) -> Result<RotationOutcome, RotationError> {
    let bundle = load_certificates(context.host, &client_ca_file(context.host))?;
    let succession = || {
        let bridge = rotation::bridge(&bundle)?;
        let from = bundle.iter().find(|ca| bridge.is_signed_by(ca))?;
        Some(Succession { from: from.clone(), to: bundle.first()?.clone(), bridge: bridge.clone() })
    };
    let Some(finished) = succession() else { return Ok(RotationOutcome::NotUnderWay) };
    let now = context.clock.now();
    let files = match changes(context, client, &finished, now, false).await {
        Err(RotationError::Unverified { .. }) => {
            let aborted = Succession { from: finished.to, to: finished.from, ..finished };
            changes(context, client, &aborted, now, false).await?
        }
        files => files?,
    };
    install(context, &files).await?;
    Ok(RotationOutcome::WorkerFollows)
}

/// Writes the key of a certificate that a killed run has written. Without it, this node could not reach the API server.
fn complete_pairs(host: &dyn Host) -> Result<(), RotationError> {
    for credential in Credential::of_kubelet(host)?.iter().filter(|it| !it.has_its_key(host)) {
        let Some(leaf) = credential.chain.first() else { continue };
        let key = PendingKeys::of(host).of_certificate(leaf)?;
        new_file::write(host, key.and_then(|key| credential.key_file(&key)).as_slice())?;
    }
    Ok(())
}

/// Returns the files that replace the kubelet's self-signed certificate.
fn own_serving(context: Context<'_>, began: Timestamp) -> Result<Vec<NewFile>, RotationError> {
    let OwnServing { files, foreign } = OwnServing::plan(context.host, began)?;
    foreign.iter().for_each(|path| context.tell(foreign_warning(path)));
    Ok(files)
}

async fn install(context: Context<'_>, files: &[NewFile]) -> Result<(), RotationError> {
    let edits_of_others = own_changes::begin(context).await;
    new_file::write(context.host, files)?;
    PendingKeys::of(context.host).remove()?;
    context.say("Restarting the kubelet");
    restart_kubelet(Context { reporter: &WithoutProgress(context.reporter), ..context }, RESTART_TIMEOUT)
        .await?;
    neighbours::refresh(context, Outdated::Restart).await;
    own_changes::end(context, edits_of_others).await;
    Ok(())
}

/// Verifies the target CA, obtains certificates from it, and returns the files to write. `signed_at` is when that CA
/// began to sign. With `replaces_all`, certificates of the target CA get new keys too.
async fn changes(
    context: Context<'_>,
    client: &Client,
    ca: &Succession,
    signed_at: Timestamp,
    replaces_all: bool,
) -> Result<Vec<NewFile>, RotationError> {
    let host: &dyn Observe = context.host;
    let ca_file = client_ca_file(host);
    let existing = load_certificates(host, &ca_file)?;
    if !is_vouched_for(ca, &existing) {
        return Err(RotationError::Unverified {
            reason: format!("no CA in {} has signed it", ca_file.display()),
        });
    }
    let trusted = Trusted { succession: ca, cas: vec![&ca.to] };
    // Test the connection with only the target CA, because a load balancer may present its own certificate.
    let trial = kubelet_client(host, Some(&trusted)).await?;
    if let Err(e) = patiently(async || trial.health("/livez").await).await {
        return Err(RotationError::Unverified {
            reason: format!("with it alone, the kubelet would not reach the API server: {e}"),
        });
    }
    let mut files: Vec<NewFile> = former_root(host, &ca_file, ca)?.into_iter().collect();
    for credential in Credential::of_kubelet(host)? {
        let (mut chain, new_key) = match credential.chain.first() {
            Some(leaf) if leaf.is_signed_by(&ca.from) || (replaces_all && leaf.is_signed_by(&ca.to)) => {
                let key = PendingKeys::of(context.host).for_successor(leaf, &ca.to)?;
                (vec![request(context, client, ca, signed_at, leaf, &key).await?], Some(key))
            }
            _ => (credential.chain.clone(), None),
        };
        // Clients such as metrics-server have read the old CA, and do not read another before they restart.
        if let [leaf] = chain.as_slice()
            && is_serving(leaf)
            && leaf.is_signed_by(&ca.to)
            && ca.bridge.is_bridge_to(&ca.to)
        {
            chain.push(ca.bridge.clone());
        }
        files.extend(credential.with(host, &chain, new_key.as_ref(), &trusted)?);
    }
    let bundle = trusted.replacing(&existing);
    if bundle != existing {
        files.push(NewFile::new(&ca_file, Secret::new(Certificate::bundle_to_pem(&bundle).into_bytes())));
    }
    Ok(files)
}

/// Whether a node that trusts these CAs may trust the new one. Permission to edit a ConfigMap must not be enough to install a CA.
pub(super) fn is_vouched_for(ca: &Succession, trusted: &[Certificate]) -> bool {
    let is_bridged = |known: &Certificate| ca.bridge.is_bridge_to(&ca.to) && ca.bridge.is_signed_by(known);
    trusted.iter().any(|known| *known == ca.to || is_bridged(known))
}

/// Requests the successor of one of the kubelet's certificates, with the kubelet's own identity.
async fn request(
    context: Context<'_>,
    client: &Client,
    ca: &Succession,
    signed_at: Timestamp,
    leaf: &Certificate,
    key: &PrivateKey,
) -> Result<Certificate, RotationError> {
    const FAILURE: &str = "cannot obtain a certificate of the new CA for the kubelet";
    let (signer, usage) = if is_serving(leaf) {
        ("kubernetes.io/kubelet-serving", "server auth")
    } else {
        ("kubernetes.io/kube-apiserver-client-kubelet", "client auth")
    };
    let request = CertificateRequest::new(key, &leaf.identity()).map_err(ChangeError::pki(FAILURE))?;
    for attempt in 0..SIGNING_ATTEMPTS {
        // The stable name finds the CSR of an interrupted run, which may have been approved since.
        let pin = key.public_key().pin().to_string().replace(':', "-");
        let name = format!("rotation-{}-{pin}-{attempt}", signed_at.as_second());
        let usages = vec!["digital signature", usage];
        let asked = SigningRequest { name, signer, usages, request: &request, context: FAILURE };
        let deadline = Deadline::after(SIGNING_TIMEOUT).told_to(&context.reporter);
        let issued = signing_request::obtain(client, &asked, deadline).await;
        if let Err(ChangeError::Refused { .. }) = issued {
            // With the same key, the next run would find the same denied CSR.
            PendingKeys::of(context.host).remove()?;
        }
        let issued = Certificate::from_pem(&issued?).map_err(ChangeError::pki(FAILURE))?;
        if issued.is_signed_by(&ca.to) && issued.matches_key(key) && issued.identity() == leaf.identity() {
            return Ok(issued);
        }
        tokio::time::sleep(SIGNING_INTERVAL).await;
    }
    Err(RotationError::Unverified { reason: "the controller manager does not sign with it".into() })
}

/// A client with the kubelet's identity, and with other CAs if some are given.
async fn kubelet_client(host: &dyn Observe, trusted: Option<&Trusted<'_>>) -> Result<Client, RotationError> {
    let mut kubeconfig = load_kubeconfig(host, Path::new(KUBELET_KUBECONFIG))?;
    if let Some(trusted) = trusted {
        trust(&mut kubeconfig, trusted);
    }
    Ok(Client::from_kubeconfig(&kubeconfig.render(), &Connection::default()).await?)
}

/// The file with the CAs of the kubelet's clients.
fn client_ca_file(host: &dyn Observe) -> PathBuf {
    let config = host.read_lossy(&KubeletService::observe(host).config()).ok().flatten().unwrap_or_default();
    let config = yaml::parse(&config).map(|it| it.root.to_json()).unwrap_or_default();
    config["authentication"]["x509"]["clientCAFile"]
        .as_str()
        .filter(|path| !path.is_empty())
        .unwrap_or(CA_CERT_PATH)
        .into()
}
