//! Keys and certificate signing requests (CSRs) for an external CA: `certs generate-csr`, and under the name `kubewright`
//! also `certs renew --csr-only` and `init phase certs --csr-only`.

use std::path::PathBuf;

use cluster::artifacts::layout::KUBERNETES_DIR;
use kubeadm::certs::{
    CsrRequest, RenewalCsrRequest, Requested, Selection, generate_requests, request_renewal,
};
use kubeadm::config::settings as configuration;
use serde_json::json;

use super::{path, request};
use crate::cli::{Flags, names};
use crate::commands::{Command, Failure, wait};

/// Generates keys and CSRs for all certificates and kubeconfig files.
pub fn run(command: &Command<'_>) -> Result<(), Failure> {
    let flags = &command.invocation.flags;
    let request = CsrRequest {
        config: path(flags, names::CONFIG),
        flags: configuration::Flags::default(),
        requested: Requested::Everything,
        certificates: Some(flags.string(names::CERT_DIR).to_owned())
            .filter(|directory| !directory.is_empty()),
        kubeconfigs: flags.string(names::KUBECONFIG_DIR).into(),
    };
    generate(command, request)
}

/// Returns `Some` if the flags ask for CSRs instead of certificates. The inner value is `--csr-dir`, if it was given.
pub fn wanted(flags: &Flags) -> Option<Option<PathBuf>> {
    let directory = || path(flags, names::CSR_DIR);
    (flags.defines(names::CSR_ONLY) && (flags.bool(names::CSR_ONLY) || directory().is_some())).then(directory)
}

/// Generates CSRs for renewing existing certificates.
pub fn for_renewal(
    command: &Command<'_>,
    selection: Selection,
    directory: Option<PathBuf>,
) -> Result<(), Failure> {
    let certificates = request(command)?;
    let request = RenewalCsrRequest { certificates, selection, directory };
    wait(request_renewal(command.context, &request))?.map_err(|e| Failure::of(&e))?;
    command.report("", json!({ "result": "done" }));
    Ok(())
}

/// Generates keys and CSRs for `init phase certs`.
pub fn for_phase(
    command: &Command<'_>,
    flags: configuration::Flags,
    name: &'static str,
    directory: Option<PathBuf>,
) -> Result<(), Failure> {
    let request = CsrRequest {
        config: path(&command.invocation.flags, names::CONFIG),
        flags,
        requested: if name == "all" { Requested::Certificates } else { Requested::Certificate(name) },
        certificates: directory.map(|directory| directory.display().to_string()),
        kubeconfigs: KUBERNETES_DIR.into(),
    };
    generate(command, request)
}

fn generate(command: &Command<'_>, request: CsrRequest) -> Result<(), Failure> {
    wait(generate_requests(command.context, request))?.map_err(|e| Failure::of(&e))?;
    command.report("", json!({ "result": "done" }));
    Ok(())
}
