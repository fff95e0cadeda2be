//! `upgrade rehearse`: the next version on a copy of this cluster's data.

use std::time::Instant;

use host::Code;
use kubeadm::upgrade::PreviewRequest;
use lifecycle::rehearsal::rehearse;
use serde_json::json;

use super::failure;
use crate::cli::names;
use crate::commands::{Command, Failure, verdict, wait};

pub fn run(command: &Command<'_>) -> Result<(), Failure> {
    let begin = Instant::now();
    let missing = || {
        Failure::invalid(
            Code("upgrade.no-version"),
            "no version was given",
            Some("see: kubewright upgrade plan".into()),
        )
    };
    let version = command.invocation.positionals.first().ok_or_else(missing)?;
    let patches = Some(command.invocation.flags.string(names::PATCHES).to_owned())
        .filter(|directory| !directory.is_empty());
    let request = PreviewRequest { version: Some(version.clone()), cluster: None, patches };
    let found = wait(rehearse(command.context, &request))?.map_err(|e| failure(&e))?;
    let help = "the cluster is as it was. Change the argument or the file so that both versions accept it, and rehearse again";
    verdict::report(
        command,
        (&format!("the rehearsal of {version}"), help),
        &found,
        json!({ "version": version, "seconds": begin.elapsed().as_secs() }),
    )
}
