//! `token`: bootstrap tokens.
//!
//! Corresponds to upstream's `cmd/kubeadm/app/cmd/token.go`.

mod create;
mod list;

use cluster::artifacts::layout::ADMIN_KUBECONFIG;
use host::{Code, Diagnostic};
use kubeadm::Difference;
use kubeadm::token::{Access, Mode, TokenError, TokenId, delete, find_kubeconfig};
use pki::BootstrapToken;
use serde_json::json;

use super::{Command, Failure, wait};
use crate::cli::names;
use crate::cli::task::Token;

/// Dispatches the subcommands of `token`.
pub fn run(command: &Command<'_>, task: Token) -> Result<(), Failure> {
    match task {
        Token::Create => create::run(command),
        Token::List => list::run(command),
        Token::Delete => run_delete(command),
        Token::Generate => run_generate(command),
    }
}

/// The kubeconfig and the dry-run mode, from the flags and the environment.
fn access(command: &Command<'_>) -> Access {
    let flags = &command.invocation.flags;
    let kubeconfig = match flags.string(names::KUBECONFIG) {
        "" => find_kubeconfig(command.context.host, command.context.environment),
        path => path.into(),
    };
    Access { kubeconfig, mode: if flags.bool(names::DRY_RUN) { Mode::DryRun } else { Mode::Real } }
}

/// Converts an error. If `kubewright` searched for a kubeconfig and found none, the message names both locations, not only
/// the first.
fn failure(command: &Command<'_>, error: &TokenError) -> Failure {
    let failure = Failure::of(error);
    let is_searched = command.invocation.flags.string(names::KUBECONFIG).is_empty();
    let TokenError::NoKubeconfig { path, .. } = error else { return failure };
    if !command.context.does(Difference::UsesOwnWords) || !is_searched {
        return failure;
    }
    let message = format!("there is no kubeconfig: neither {} nor {ADMIN_KUBECONFIG} exists", path.display());
    Failure { diagnostic: Diagnostic { message, place: None, ..failure.diagnostic }, ..failure }
}

fn run_generate(command: &Command<'_>) -> Result<(), Failure> {
    let token = BootstrapToken::generate()
        .map_err(|e| Failure::plain(Code("host.randomness"), e.to_string(), None))?;
    command.print_secret(&format!("{}\n", *token.expose()));
    Ok(())
}

// DIFFERS: all arguments are parsed before the first token is deleted. kubeadm stops halfway at a malformed one.
fn run_delete(command: &Command<'_>) -> Result<(), Failure> {
    let arguments = &command.invocation.positionals;
    if arguments.is_empty() {
        return Err(Failure::invalid(
            Code("usage.argument-count"),
            r#"missing argument; 'token delete' is missing token of form "\\A([a-z0-9]{6})\\.([a-z0-9]{16})\\z" or "\\A([a-z0-9]{6})\\z""#,
            Some("list the existing tokens: kubeadm token list".into()),
        ));
    }
    let ids: Result<Vec<TokenId>, _> = arguments.iter().map(|argument| argument.parse()).collect();
    let ids = ids.map_err(|e| Failure::of(&e))?;
    wait(delete(command.context, &access(command), &ids))?.map_err(|e| failure(command, &e))?;
    command.report("", json!({ "result": "done" }));
    Ok(())
}
