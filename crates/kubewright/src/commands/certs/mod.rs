//! `certs`: certificates of a cluster.
//!
//! Corresponds to upstream's `cmd/kubeadm/app/cmd/certs.go`.

mod due;
pub(super) mod expiration;
mod import;
mod kubelet_serving;
mod renew;
pub mod requests;
pub(super) mod rotate_ca;
pub(super) mod rotation_summary;
mod signer_manifest;

use std::path::PathBuf;

use host::Code;
use kubeadm::Difference;
use kubeadm::certs::{CertsRequest, copy_to};
use pki::CertificateKey;
use serde_json::json;

use super::{Command, Failure, wait};
use crate::cli::Flags;
use crate::cli::names::{self, Name};
use crate::cli::task::Certs;

/// Dispatches the subcommands of `certs`.
pub fn run(command: &Command<'_>, task: Certs) -> Result<(), Failure> {
    match task {
        Certs::CheckExpiration => expiration::run(command),
        Certs::RenewAll => renew::all(command),
        Certs::RenewDue => due::run(command),
        Certs::RenewSchedule => due::schedule(command),
        Certs::RenewUnschedule => due::unschedule(command),
        Certs::Renew(name) => renew::one(command, name),
        Certs::CertificateKey => run_certificate_key(command),
        Certs::GenerateCsr => requests::run(command),
        Certs::Import => import::run(command),
        Certs::Copy => run_copy(command),
        Certs::SignerManifest => signer_manifest::run(command),
        Certs::ServingEnable => kubelet_serving::run_switch(command, true),
        Certs::ServingDisable => kubelet_serving::run_switch(command, false),
        Certs::ServingList => kubelet_serving::run_list(command),
        Certs::ServingApprove => kubelet_serving::run_approve(command),
        Certs::RotationStart => rotate_ca::start(command),
        Certs::RotationContinue => rotate_ca::resume(command),
        Certs::RotationStatus => rotate_ca::status(command),
        Certs::RotationFinish => rotate_ca::finish(command),
        Certs::RotationAbort => rotate_ca::abort(command),
    }
}

/// The certificates that the flags select. `generate-csr` does not use this, because its `--cert-dir` overrides the
/// configuration file.
fn request(command: &Command<'_>) -> Result<CertsRequest, Failure> {
    let flags = &command.invocation.flags;
    if command.context.does(Difference::RefusesIgnoredFlags)
        && flags.changed(names::CONFIG)
        && flags.changed(names::CERT_DIR)
    {
        let help = "leave out --cert-dir, and set certificatesDir in the file";
        return Err(Failure::invalid(
            Code("usage.conflict"),
            "--cert-dir has no effect with --config",
            Some(help.into()),
        ));
    }
    Ok(CertsRequest {
        config: path(flags, names::CONFIG),
        certificates: flags.string(names::CERT_DIR).to_owned(),
        kubeconfig: flags.string(names::KUBECONFIG).into(),
    })
}

fn run_copy(command: &Command<'_>) -> Result<(), Failure> {
    let (request, hosts) = (request(command)?, &command.invocation.positionals);
    wait(copy_to(command.context, &request, hosts))?.map_err(|e| Failure::of(&e))?;
    command.report("", json!({ "result": "done" }));
    Ok(())
}

fn path(flags: &Flags, name: Name<str>) -> Option<PathBuf> {
    Some(flags.string(name)).filter(|path| !path.is_empty()).map(PathBuf::from)
}

fn run_certificate_key(command: &Command<'_>) -> Result<(), Failure> {
    let key = CertificateKey::generate()
        .map_err(|e| Failure::plain(Code("host.randomness"), e.to_string(), None))?;
    command.print_secret(&format!("{}\n", *key.expose_hex()));
    Ok(())
}
