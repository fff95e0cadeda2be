//! `pki`: certificates that users create themselves.

mod plan;
mod verify;

use kubeadm::certs::CertsRequest;

use super::{Command, Failure};
use crate::cli::Flags;
use crate::cli::names;
use crate::cli::task::Pki;

/// Dispatches the subcommands of `pki`.
pub fn run(command: &Command<'_>, task: Pki) -> Result<(), Failure> {
    match task {
        Pki::Plan => plan::run(command),
        Pki::Verify => verify::run(command),
    }
}

/// The configuration that the flags select.
fn request(flags: &Flags) -> CertsRequest {
    CertsRequest {
        config: Some(flags.string(names::CONFIG)).filter(|path| !path.is_empty()).map(Into::into),
        certificates: String::new(),
        kubeconfig: flags.string(names::KUBECONFIG).into(),
    }
}
