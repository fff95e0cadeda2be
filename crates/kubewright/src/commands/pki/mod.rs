//! `pki`: certificates that users create themselves.

mod plan;
mod verify;

use kubeadm::certs::CertsRequest;

use super::{Command, Failure};
use crate::cli::Flags;
use crate::cli::names;

/// Dispatches the subcommands of `pki`.
pub fn run(command: &Command<'_>) -> Result<(), Failure> {
    match command.invocation.command.as_slice() {
        ["pki", "plan"] => plan::run(command),
        ["pki", "verify"] => verify::run(command),
        other => Err(Failure::unfinished(&other.join(" "))),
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
