//! `certs`: certificates of a cluster.
//!
//! Corresponds to upstream's `cmd/kubeadm/app/cmd/certs.go`.

mod due;
pub(super) mod expiration;
mod import;
mod kubelet_serving;
mod renew;
pub mod requests;
mod rotate_ca;
mod signer_manifest;

use std::path::PathBuf;

use host::Code;
use kubeadm::certs::{CertsRequest, copy_to};
use kubeadm::{Difference, Event};
use pki::CertificateKey;
use serde_json::json;

use super::{Command, Failure, wait};
use crate::cli::Flags;
use crate::cli::names::{self, Name};
use crate::render;

/// Dispatches the subcommands of `certs`.
pub fn run(command: &Command<'_>) -> Result<(), Failure> {
    match command.invocation.command.as_slice() {
        ["certs", "check-expiration"] => expiration::run(command),
        ["certs", "renew", "all"] => renew::all(command),
        ["certs", "renew", "due"] => due::run(command),
        ["certs", "renew", "schedule"] => due::schedule(command),
        ["certs", "renew", "unschedule"] => due::unschedule(command),
        ["certs", "renew", name] => renew::one(command, name),
        ["certs", "certificate-key"] => run_certificate_key(),
        ["certs", "generate-csr"] => requests::run(command),
        ["certs", "import"] => import::run(command),
        ["certs", "copy"] => run_copy(command),
        ["certs", "signer-manifest"] => signer_manifest::run(command),
        ["certs", "kubelet-serving", "enable"] => kubelet_serving::run_enable(command),
        ["certs", "kubelet-serving", "list"] => kubelet_serving::run_list(command),
        ["certs", "kubelet-serving", "approve"] => kubelet_serving::run_approve(command),
        ["certs", "rotate-ca", "start"] => rotate_ca::start(command),
        ["certs", "rotate-ca", "continue"] => rotate_ca::resume(command),
        ["certs", "rotate-ca", "status"] => rotate_ca::status(command),
        ["certs", "rotate-ca", "finish"] => rotate_ca::finish(command),
        ["certs", "rotate-ca", "abort"] => rotate_ca::abort(command),
        other => Err(Failure::unfinished(&other.join(" "))),
    }
}

/// The certificates that the flags select. `generate-csr` does not use this, because its `--cert-dir` overrides the
/// configuration file.
fn request(command: &Command<'_>) -> CertsRequest {
    let flags = &command.invocation.flags;
    if command.context.does(Difference::WarnsAboutCertDir)
        && flags.changed(names::CONFIG)
        && flags.changed(names::CERT_DIR)
    {
        let remark = "--cert-dir has no effect with --config: the certificates are where certificatesDir of the file says";
        command.context.tell(Event::warning(remark));
    }
    CertsRequest {
        config: path(flags, names::CONFIG),
        certificates: flags.string(names::CERT_DIR).to_owned(),
        kubeconfig: flags.string(names::KUBECONFIG).into(),
    }
}

fn run_copy(command: &Command<'_>) -> Result<(), Failure> {
    let (request, hosts) = (request(command), &command.invocation.positionals);
    wait(copy_to(command.context, &request, hosts))?.map_err(|e| Failure::of(&e))?;
    command.report("", json!({ "result": "done" }));
    Ok(())
}

fn path(flags: &Flags, name: Name<str>) -> Option<PathBuf> {
    Some(flags.string(name)).filter(|path| !path.is_empty()).map(PathBuf::from)
}

fn run_certificate_key() -> Result<(), Failure> {
    let key = CertificateKey::generate()
        .map_err(|e| Failure::plain(Code("host.randomness"), e.to_string(), None))?;
    render::print(&format!("{}\n", *key.expose_hex()));
    Ok(())
}
