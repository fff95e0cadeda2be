//! `certs renew due`: renews a cluster's certificates automatically, one control-plane node at a time.
//!
//! Files are renewed first, even if no API server responds, because expired certificates may be the reason. Components whose
//! kubeconfig changed are restarted once their API server is up; until then they could do nothing anyway.

mod error;

use std::path::{Path, PathBuf};
use std::time::Duration;

use cluster::kube::lease;
use cluster::kube::{Deadline, Poll};
use host::HostError;
use kubeadm::actions::components::neighbours::{self, Outdated};
use kubeadm::certs::{CertsError, CertsRequest, Renewed, Upkeep};
use kubeadm::control_plane::certificate_timers;
use kubeadm::observed::this_node::has_control_plane;
use kubeadm::{Context, Event};

use crate::agent::host_lock::{Turn, reserve_cluster};
use crate::etcd::{CreateError, hosts};

pub use error::RenewalError;

/// The timeout for another node's turn, and for a starting API server. The next run finishes what is left.
const WAIT_LIMIT: Duration = Duration::from_secs(180);

/// The result of a run.
#[derive(Debug, Default)]
pub struct Upkept {
    /// The names of renewed certificates.
    pub renewed: Vec<&'static str>,
    /// Copies of renewed kubeconfigs, which were replaced as well.
    pub copies: Vec<PathBuf>,
    /// Components that were restarted because they read their kubeconfig only once.
    pub restarted: Vec<&'static str>,
    /// Components that the next run restarts, because no API server responds or another operation has reserved the cluster.
    pub waiting: Vec<&'static str>,
    /// Which certificates were not renewed, or components not restarted, and why.
    pub failures: Vec<(&'static str, CertsError)>,
    /// The separate etcd hosts whose certificates were renewed.
    pub etcd_hosts: Vec<String>,
    /// Why the certificates of separate etcd hosts were not renewed.
    pub etcd_failures: Vec<CreateError>,
}

/// Renews the certificates that have less than a third of their lifetime left: this node's, and those of the etcd hosts that were
/// set up from here.
pub async fn renew_due(context: Context<'_>, request: &CertsRequest) -> Result<Upkept, RenewalError> {
    let upkeep = Upkeep::open(context, request).await?;
    upkeep.warn(Event::unfinished);
    let mut upkept = renew_own(context, &upkeep).await?;
    for result in hosts::renew_due(context, Path::new(upkeep.certificates_dir())) {
        match result {
            Ok(name) => upkept.etcd_hosts.push(name),
            Err(e) => upkept.etcd_failures.push(e),
        }
    }
    Ok(upkept)
}

/// Checks what a renewal needs besides this node's files: that the hosts of `etcd create` can be reached. Changes nothing.
pub async fn check(context: Context<'_>, request: &CertsRequest) -> Result<(), RenewalError> {
    let upkeep = Upkeep::open(context, request).await?;
    upkeep.warn(Event::warning);
    hosts::check_renewal(context, Path::new(upkeep.certificates_dir()))
        .map_err(|e| RenewalError::EtcdHosts(e.into()))
}

async fn renew_own(context: Context<'_>, upkeep: &Upkeep<'_>) -> Result<Upkept, RenewalError> {
    if !upkeep.is_due() && upkeep.outdated().await.is_empty() {
        // Another program may have renewed the files.
        neighbours::refresh(context, Outdated::Restart).await;
        return Ok(Upkept::default());
    }

    let mut turn = take_turn(context).await?;
    // Renew even without the turn: it disturbs nothing, and certificates must not expire because other nodes are slow.
    let Renewed { certificates: renewed, copies, failures } = upkeep.renew().await?;
    neighbours::refresh(context, Outdated::Restart).await;
    let mut upkept = Upkept { renewed, copies, failures, ..Upkept::default() };
    upkept.waiting = upkeep.outdated().await;
    if !upkept.waiting.is_empty() && turn.is_none() && upkeep.wait_for_api_server(WAIT_LIMIT).await {
        turn = take_turn(context).await?;
    }
    if let Some(turn) = turn {
        restart(upkeep, &mut upkept).await;
        turn.release().await;
    }
    Ok(upkept)
}

/// Sets up the timers that renew this node's certificates and approve kubelet CSRs. Returns whether anything changed.
pub async fn schedule(
    context: Context<'_>,
    request: &CertsRequest,
    every: Duration,
) -> Result<bool, RenewalError> {
    let upkeep = Upkeep::open(context, request).await?;
    if !has_control_plane(context.host)
        && !hosts::has_notes(context.host, Path::new(upkeep.certificates_dir()))
    {
        return Err(RenewalError::NoControlPlane);
    }
    Ok(certificate_timers::begin(context, every, upkeep.certificates_dir())?)
}

/// Stops automatic renewal. Returns whether it was on.
pub fn unschedule(context: Context<'_>) -> Result<bool, HostError> {
    certificate_timers::end(context.host)
}

/// Restarts the waiting components. If one does not become healthy, the rest are not restarted.
async fn restart(upkeep: &Upkeep<'_>, upkept: &mut Upkept) {
    let mut has_failed = false;
    for name in std::mem::take(&mut upkept.waiting) {
        if has_failed {
            upkept.waiting.push(name);
            continue;
        }
        match upkeep.restart(name).await {
            Ok(true) => upkept.restarted.push(name),
            Ok(false) => upkept.waiting.push(name),
            Err(e) => {
                has_failed = true;
                upkept.failures.push((name, e));
            }
        }
    }
}

/// Waits until no other node is renewing and no other operation has reserved the cluster. Returns `None` on timeout, or if no
/// API server responds.
async fn take_turn(context: Context<'_>) -> Result<Option<lease::Held>, HostError> {
    let holder = format!("certs renew due on {}", context.host.facts()?.host_name);
    let (deadline, mut poll) = (Deadline::after(WAIT_LIMIT), Poll::patient());
    loop {
        match reserve_cluster(context, &holder).await {
            Ok(Turn::Own(turn)) => return Ok(Some(turn)),
            Ok(Turn::Other(_)) if poll.pause(deadline).await => {}
            Ok(Turn::Other(_)) | Err(_) => return Ok(None),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use host::Observe;
    use jiff::SignedDuration;
    use kubeadm::CalledAs;
    use kubeadm::testbed::fake_host::FakeHost;
    use kubeadm::testbed::{Testbed, now, stored};
    use pki::{CaSpec, ExtendedUsage, Identity, KeyAlgorithm, LeafSpec, PrivateKey, Validity};

    use super::*;

    const CERTIFICATE: &str = "/etc/kubernetes/pki/apiserver.crt";

    /// A control-plane node whose only leaf certificate expires in an hour. No API server responds.
    fn machine() -> FakeHost {
        let hours = SignedDuration::from_hours;
        let (ca_key, key) = (generate(), generate());
        let validity = Validity { not_before: now() - hours(99), not_after: now() + hours(10_000) };
        let ca = pki::issue_ca(&ca_key, &CaSpec { common_name: "kubernetes".into(), validity }).unwrap();
        let spec = LeafSpec {
            identity: Identity { common_name: "kube-apiserver".into(), ..Identity::default() },
            usages: vec![ExtendedUsage::ServerAuth],
            validity: Validity { not_after: now() + hours(1), ..validity },
        };
        let certificate = pki::issue_leaf(&ca, &ca_key, key.public_key(), &spec).unwrap();
        let mut machine = FakeHost::ready();
        machine
            .file("/etc/kubernetes/pki/ca.crt", ca.to_pem())
            .file("/etc/kubernetes/pki/ca.key", ca_key.to_pem().as_bytes())
            .file(CERTIFICATE, certificate.to_pem())
            .file("/etc/kubernetes/pki/apiserver.key", key.to_pem().as_bytes());
        machine
    }

    fn generate() -> PrivateKey {
        PrivateKey::generate(KeyAlgorithm::EcdsaP256).unwrap()
    }

    /// Returns the result of a run, and whether the certificate changed.
    fn run(machine: FakeHost) -> (Result<Upkept, RenewalError>, bool) {
        let mut testbed = Testbed::new(machine);
        testbed.called_as = CalledAs::Kubewright;
        let request = CertsRequest { config: None, certificates: String::new(), kubeconfig: "/none".into() };
        let (upkept, host) = testbed.run(async |context| renew_due(context, &request).await);
        let read = |host: &dyn Observe| host.read(Path::new(CERTIFICATE)).unwrap();
        let is_new = read(&host) != read(&testbed.machine);
        (upkept, is_new)
    }

    #[test]
    fn certificates_are_renewed_while_nobody_answers() {
        let (upkept, is_new) = run(machine());
        let upkept = upkept.unwrap();
        assert_eq!((upkept.renewed, is_new), (vec!["apiserver"], true));
        assert!(upkept.failures.is_empty() && upkept.waiting.is_empty());
    }

    #[test]
    fn an_interrupted_upgrade_does_not_let_certificates_expire() {
        let record = stored("records/upgrade.jsonl");
        let begun: Vec<u8> =
            record.split_inclusive(|byte| *byte == b'\n').take(2).flatten().copied().collect();
        let mut interrupted = machine();
        interrupted.file("/var/lib/kubewright/records/upgrade.jsonl", begun);
        let (upkept, is_new) = run(interrupted);
        assert_eq!((upkept.unwrap().renewed, is_new), (vec!["apiserver"], true));
    }
}
