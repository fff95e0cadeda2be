//! `token create`: creates a bootstrap token and prints it, or the command that joins a node with it.

use std::path::PathBuf;

use cluster::api::token::BootstrapTokenString;
use cluster::api::v1beta4::InitConfiguration;
use cluster::api::v1beta4::types::BootstrapToken;
use cluster::api::validate_mixed_arguments;
use host::Code;
use kubeadm::Difference;
use kubeadm::config::settings as configuration;
use kubeadm::token::{CreateRequest, TokenOutput, create};

use super::{access, failure};
use crate::cli::Flags;
use crate::cli::names;
use crate::commands::join_command::{JoinCommand, on_one_line};
use crate::commands::{Command, Failure, wait};

pub fn run(command: &Command<'_>) -> Result<(), Failure> {
    let flags = &command.invocation.flags;
    let typed: Vec<&str> = flags.typed().collect();
    validate_mixed_arguments(&typed).map_err(|e| Failure::of(&e))?;
    let token = described(flags, command.invocation.positionals.first())?;
    let wanted =
        if flags.bool(names::PRINT_JOIN_COMMAND) { TokenOutput::JoinCommand } else { TokenOutput::Token };
    let key = Some(flags.string(names::CERTIFICATE_KEY)).filter(|key| !key.is_empty());
    // DIFFERS: kubeadm reports this error only after it has created the token.
    if key.is_some() && wanted == TokenOutput::Token {
        let message = "cannot use --certificate-key without --print-join-command";
        let help = "add --print-join-command, or omit --certificate-key";
        return Err(Failure::invalid(Code("usage.conflict"), message, Some(help.into())));
    }
    let init = InitConfiguration { bootstrap_tokens: vec![token], ..InitConfiguration::default() };
    let request = CreateRequest {
        access: access(command),
        config: Some(flags.string(names::CONFIG)).filter(|path| !path.is_empty()).map(PathBuf::from),
        flags: configuration::Flags { init, ..configuration::Flags::default() },
        wanted,
        warns_near_node_limit: command.context.does(Difference::WarnsNearNodeLimit),
        checks_discovery: command.context.does(Difference::ChecksDiscovery),
    };
    let created = wait(create(command.context, request))?.map_err(|e| failure(command, &e))?;
    let token = created.token.expose();
    let line = match &created.cluster {
        None => token.clone(),
        Some(cluster) => {
            let (called_as, hardened) = (command.context.called_as, created.hardened);
            let join = JoinCommand { called_as, hardened, cluster, token: Some(token) };
            on_one_line(&key.map_or_else(|| join.worker(), |key| join.control_plane(Some(Some(key)))))
        }
    };
    command.print_secret(&format!("{line}\n"));
    Ok(())
}

/// The token that flags and the argument describe.
fn described(flags: &Flags, argument: Option<&String>) -> Result<BootstrapToken, Failure> {
    let token =
        argument.filter(|text| !text.is_empty()).map(|text| text.parse::<BootstrapTokenString>()).transpose();
    Ok(BootstrapToken {
        token: token.map_err(|e| {
            let help = "omit the token to have one generated, or generate one: kubeadm token generate";
            Failure::invalid(Code("token.malformed"), e.to_string(), Some(help.into()))
        })?,
        description: flags.string(names::DESCRIPTION).to_owned(),
        ttl: Some(flags.duration(names::TTL)),
        usages: flags.list(names::USAGES),
        groups: flags.list(names::GROUPS),
        ..BootstrapToken::default()
    })
}
