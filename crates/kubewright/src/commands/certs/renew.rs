//! `certs renew`: replaces certificates with new ones.

use host::Code;
use kubeadm::Difference;
use kubeadm::certs::{Aftermath, Components, Issuer, RenewRequest, RenewalOutcome, Selection, renew};
use serde_json::json;

use super::{request, requests};
use crate::cli::{Flags, names};
use crate::commands::{Command, Failure, wait};
use crate::render;

const DONE: &str = "\nDone renewing certificates. You must restart the kube-apiserver, kube-controller-manager, \
                    kube-scheduler and etcd, so that they can use the new certificates.\n";

pub fn all(command: &Command<'_>) -> Result<(), Failure> {
    run(command, Selection::All)?;
    if !command.context.does(Difference::PutsCertificatesToUse) {
        render::print(DONE);
    }
    Ok(())
}

pub fn one(command: &Command<'_>, name: &'static str) -> Result<(), Failure> {
    run(command, Selection::One(name))
}

fn run(command: &Command<'_>, selection: Selection) -> Result<(), Failure> {
    let flags = &command.invocation.flags;
    if let Some(directory) = requests::wanted(flags) {
        return requests::for_renewal(command, selection, directory);
    }
    let request = RenewRequest {
        certificates: request(command)?,
        selection,
        issuer: issuer(flags),
        components: components(flags),
    };
    let aftermath = wait(renew(command.context, &request))?.map_err(|e| Failure::of(&e))?;
    let with =
        |outcome: RenewalOutcome| aftermath.renewals.iter().filter(move |renewal| renewal.outcome == outcome);
    for renewal in &aftermath.renewals {
        let reason = match renewal.outcome {
            RenewalOutcome::External { .. } => "the key of its CA is not on this node",
            RenewalOutcome::NoSigner { reason } => reason,
            // Not every node has all certificates.
            RenewalOutcome::Missing if selection != Selection::All => "it does not exist",
            RenewalOutcome::Missing | RenewalOutcome::Renewed | RenewalOutcome::Unreadable => continue,
        };
        command.remaining.add(format!("{} is not renewed: {reason}", renewal.name));
    }
    let is_changed = with(RenewalOutcome::Renewed).next().is_some();
    let unreadable: Vec<_> = with(RenewalOutcome::Unreadable).map(|renewal| renewal.name).collect();
    let (text, mut report) =
        (left_to_do(&aftermath), json!({ "changed": is_changed, "restart": aftermath.stale }));
    if unreadable.is_empty() {
        report["result"] = "done".into();
        command.report(&text, report);
        return Ok(());
    }
    let message = format!("not renewed, because they could not be read: {}", unreadable.join(", "));
    Err(command.report_failed(&text, report, Failure::plain(Code("certs.certificate"), message, None)))
}

/// The issuer of the new certificates. `--signer` implies `--use-api`.
fn issuer(flags: &Flags) -> Issuer {
    if !flags.defines(names::USE_API) {
        return Issuer::Authorities;
    }
    let signer = Some(flags.string(names::SIGNER).to_owned()).filter(|signer| !signer.is_empty());
    if flags.bool(names::USE_API) || signer.is_some() {
        Issuer::Cluster { signer }
    } else {
        Issuer::Authorities
    }
}

/// Whether to restart the components that use the new certificates. Under the name `kubeadm`, the user restarts them.
pub fn components(flags: &Flags) -> Components {
    let restarts = flags.defines(names::RESTART_COMPONENTS) && flags.bool(names::RESTART_COMPONENTS);
    if restarts { Components::Restarted } else { Components::Left }
}

/// The message that lists the components that the user still has to restart.
pub fn left_to_do(aftermath: &Aftermath) -> String {
    match aftermath.stale.as_slice() {
        [] => String::new(),
        stale => format!("\nRestart {} to use the new certificates.\n", stale.join(", ")),
    }
}
