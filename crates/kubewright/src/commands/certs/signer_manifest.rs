//! `certs signer-manifest`: a signer for clusters whose CA key is not on the control plane.

use kubeadm::certs::{SignerRequest, signer_manifest};

use super::request;
use crate::cli::names;
use crate::commands::{Command, Failure, wait};
use crate::render;

pub fn run(command: &Command<'_>) -> Result<(), Failure> {
    let flags = &command.invocation.flags;
    let request = SignerRequest {
        certificates: request(command)?,
        certificate: Some(flags.string(names::CA_CERT).to_owned()).filter(|path| !path.is_empty()),
        key: flags.string(names::CA_KEY).to_owned(),
    };
    let manifest = wait(signer_manifest(command.context, &request))?.map_err(|e| Failure::of(&e))?;
    render::print(&manifest);
    Ok(())
}
