//! `upgrade` and its commands.

mod diff;
mod plan;
mod rehearse;

use std::ffi::OsString;
use std::io;

use cluster::api::validate_mixed_arguments;
use host::{Code, Diagnostic, ShellWord};
use kubeadm::actions::error::ChangeError;
use kubeadm::context::backup_first::without_backup;
use kubeadm::context::event::{Warning, WarningPrefix};
use kubeadm::upgrade::{
    Care, CommonRequest, Edits, Scope, Settled, Switches, UpgradeError, UpgradeReport, UpgradeRequest,
};
use kubeadm::{CalledAs, Difference};
use lifecycle::endpoint::proxy;
use serde_json::json;

use super::node::losses;
use super::{Command, Failure, bundle, wait};
use crate::cli::names::{self, Name};
use crate::cli::task::{Task, Upgrade};
use crate::cli::{self, Edition, Flags, Parsed};

const DRY_RUN: &str = "[upgrade/successful] Finished dryrunning successfully!\n";
const NODE_DONE: &str = "\n[upgrade] SUCCESS! `upgrade node` has finished on this node.\n";
/// What follows `upgrade apply`. Both commands are named, because the nodes of one cluster can differ.
const NODE_STEPS: &str = "
After `upgrade apply`, upgrade each node that has an older kubelet, one at a time: first the control-plane nodes,
beginning with this one unless it got its kubelet already, then the worker nodes.
If a node has patches, add --patches DIRECTORY.

  with a kubelet from apt or dnf:  kubewright upgrade node --drain --packages
  with any other kubelet:          kubewright upgrade node --drain --bundle FILE
";

/// Dispatches the subcommands of `upgrade`.
pub fn run(command: &Command<'_>, task: Upgrade) -> Result<(), Failure> {
    let typed: Vec<&str> = command.invocation.flags.typed().collect();
    match task {
        Upgrade::Plan => plan::run(command, &typed),
        Upgrade::Diff => diff::run(command, &typed),
        Upgrade::Download => download(command),
        Upgrade::Apply => upgrade(command, Scope::Cluster, &typed),
        Upgrade::Rehearse => rehearse::run(command),
        Upgrade::Settle => settle(command),
        Upgrade::Continue => resume(command),
        Upgrade::Abort => abort(command),
        Upgrade::Node => upgrade(command, Scope::Node, &typed),
    }
}

fn upgrade(command: &Command<'_>, scope: Scope, typed: &[&str]) -> Result<(), Failure> {
    validate_mixed_arguments(typed).map_err(|e| Failure::of(&e))?;
    let flags = &command.invocation.flags;
    let mut answers = io::stdin().lock();
    let mut request = UpgradeRequest {
        scope,
        common: common(command),
        patches: Some(flags.string(names::PATCHES).to_owned()).filter(|directory| !directory.is_empty()),
        skip_phases: flags.list(names::SKIP_PHASES),
        phase: match command.invocation.command.as_slice() {
            ["upgrade", _, "phase", phase @ ..] => Some(phase.join("/").trim_end_matches("/all").to_owned()),
            _ => None,
        },
        yes: flags.defines(names::YES) && flags.bool(names::YES),
        edits: match flags.defines(names::MANIFEST_EDITS).then(|| flags.string(names::MANIFEST_EDITS)) {
            Some("keep") => Edits::Keep,
            Some("drop") => Edits::Drop,
            _ => Edits::Stop,
        },
        care: care(flags)?,
        words: command.invocation.words.clone(),
        answers: &mut answers,
    };
    // `upgrade node` follows `upgrade apply`, so it would only save a cluster that is upgraded in part.
    let backup = if scope == Scope::Cluster && command.context.does(Difference::KeepsBackups) {
        lifecycle::backup::before(command.context, lifecycle::backup::Irreversible::Upgrade)
    } else {
        without_backup()
    };
    let report =
        wait(kubeadm::upgrade::upgrade(command.context, &mut request, backup))?.map_err(|e| failure(&e))?;
    if command.context.does(Difference::RenewsProxy)
        && request.phase.is_none()
        && report != UpgradeReport::DryRun
    {
        renew_proxy(command)?;
        lifecycle::backup::hasten(command.context);
    }
    match report {
        UpgradeReport::Upgraded(version) => {
            let next = if command.context.does(Difference::NamesNextSteps) { NODE_STEPS } else { "" };
            let text = format!(
                "\n[upgrade] SUCCESS! A control plane node of your cluster was upgraded to {version:?}.\n\n[upgrade] Now \
                 please proceed with upgrading the rest of the nodes by following the right order.\n{next}"
            );
            command.report(&text, json!({ "result": "done", "version": version }));
        }
        UpgradeReport::Done => {
            let text = last_line(command.context.called_as, scope, request.phase.as_deref());
            command.report(text, json!({ "result": "done" }));
        }
        UpgradeReport::DryRun => command.report(DRY_RUN, json!({ "result": "dry-run" })),
    }
    Ok(())
}

/// The line that ends `upgrade node`. kubeadm prints none, and neither does a single phase.
fn last_line(called_as: CalledAs, scope: Scope, phase: Option<&str>) -> &'static str {
    let is_whole_node = scope == Scope::Node && phase.is_none();
    if is_whole_node && called_as.does(Difference::ReportsNodeUpgrade) { NODE_DONE } else { "" }
}

fn download(command: &Command<'_>) -> Result<(), Failure> {
    let missing = || usage("no version was given", "add it: kubewright upgrade download VERSION");
    let version = command.invocation.positionals.first().filter(|it| !it.is_empty()).ok_or_else(missing)?;
    let ignored = command.invocation.flags.list(names::IGNORE_PREFLIGHT_ERRORS);
    wait(kubeadm::upgrade::download(command.context, version, &ignored))?.map_err(|e| failure(&e))?;
    let text = format!("This node has downloaded what it needs for {version}.\n");
    command.report(&text, json!({ "result": "done", "version": version }));
    Ok(())
}

/// Upgrades the node's API server proxy to this release. If that fails, the earlier proxy keeps running.
fn renew_proxy(command: &Command<'_>) -> Result<(), Failure> {
    if let Err(error) = wait(proxy::renew(command.context))? {
        let reason = Diagnostic::of(&error).one_line();
        let warning = format!("The proxy to the API servers is still that of an earlier release: {reason}");
        command
            .context
            .tell(Warning::new(warning).unfinished().prefixed(WarningPrefix::Phase("upgrade")).into());
    }
    Ok(())
}

/// Waits for a running upgrade, and rolls back or finishes an interrupted one.
fn settle(command: &Command<'_>) -> Result<(), Failure> {
    match wait(kubeadm::upgrade::settle(command.context))?.map_err(|e| Failure::of(&e))? {
        Settled::GoOn(words) => {
            repeat(command, words)?;
            kubeadm::upgrade::relieve(command.context).map_err(|e| Failure::of(&e))
        }
        settled => {
            tell_settled(command, &settled);
            Ok(())
        }
    }
}

/// Finishes an interrupted upgrade, however far it has come.
fn resume(command: &Command<'_>) -> Result<(), Failure> {
    if let Some(words) = kubeadm::upgrade::unfinished_command(command.context).map_err(|e| Failure::of(&e))? {
        return repeat(command, words);
    }
    if let Some(words) = kubeadm::upgrade::failed_command(command.context).map_err(|e| Failure::of(&e))? {
        let line = ShellWord::line(words.iter().map(String::as_str));
        let warning = format!(
            "the last upgrade of this node failed; fix the cause, and run it again: kubewright {line}"
        );
        command.context.tell(Warning::new(warning).unfinished().into());
    }
    tell_settled(command, &Settled::Nothing);
    Ok(())
}

/// Rolls back an interrupted upgrade.
pub fn abort(command: &Command<'_>) -> Result<(), Failure> {
    let settled = wait(kubeadm::upgrade::roll_back(command.context))?.map_err(|e| Failure::of(&e))?;
    tell_settled(command, &settled);
    Ok(())
}

/// Runs the recorded command line of an upgrade.
fn repeat(command: &Command<'_>, words: Vec<String>) -> Result<(), Failure> {
    // The question of `upgrade apply` was answered when it began.
    let asks = words.iter().any(|word| word == "apply");
    let words = words.into_iter().chain(asks.then(|| "--yes".to_owned()));
    let words: Vec<OsString> = words.map(Into::into).collect();
    let edition = Edition { called_as: command.context.called_as, release: command.context.release };
    if let Parsed::Run(invocation) = cli::parse(edition, &words)
        && let Task::Upgrade(task @ (Upgrade::Apply | Upgrade::Node)) = invocation.task
    {
        return run(&Command { invocation: &invocation, ..*command }, task);
    }
    Err(Failure::plain(Code("upgrade.failed"), "the record of the upgrade is not valid", None))
}

/// Prints the outcome of settling an interrupted upgrade.
fn tell_settled(command: &Command<'_>, settled: &Settled) {
    let (text, result) = match settled {
        Settled::TakenBack(version) => (
            format!("The upgrade to {version} was rolled back. The earlier version is running.\n"),
            "taken-back",
        ),
        Settled::Nothing | Settled::GoOn(_) => {
            ("There is no interrupted upgrade on this host.\n".to_owned(), "nothing")
        }
    };
    command.report(&text, json!({ "result": result }));
}

/// The additional steps of an upgrade: draining the node, and installing a bundle or packages.
fn care(flags: &Flags) -> Result<Care, Failure> {
    if !flags.defines(names::DRAIN) {
        return Ok(Care::default());
    }
    let path = Some(flags.string(names::BUNDLE)).filter(|path| !path.is_empty());
    let packages = flags.defines(names::PACKAGES) && flags.bool(names::PACKAGES);
    if packages && path.is_some() {
        return Err(usage("--bundle and --packages exclude each other", "remove one of them"));
    }
    Ok(Care {
        packages,
        drain: flags
            .bool(names::DRAIN)
            .then(|| (losses(flags), flags.duration(names::DRAIN_TIMEOUT).or_zero())),
        bundle: path.map(|path| bundle::pin(flags).map(|pin| (path.into(), pin))).transpose()?,
    })
}

/// The options that `upgrade apply`, `node` and `plan` share.
fn common(command: &Command<'_>) -> CommonRequest {
    let flags = &command.invocation.flags;
    let switch = |name: Name<bool>| flags.changed(name).then(|| flags.bool(name));
    let given = |name: Name<str>| Some(flags.string(name)).filter(|value| !value.is_empty()).map(Into::into);
    CommonRequest {
        config: given(names::CONFIG),
        versions: command.invocation.positionals.clone(),
        kubeconfig: given(names::KUBECONFIG),
        ignore_preflight_errors: flags.list(names::IGNORE_PREFLIGHT_ERRORS),
        switches: Switches {
            allow_experimental: switch(names::ALLOW_EXPERIMENTAL_UPGRADES),
            allow_candidates: switch(names::ALLOW_RELEASE_CANDIDATE_UPGRADES),
            certificate_renewal: switch(names::CERTIFICATE_RENEWAL),
            dry_run: switch(names::DRY_RUN),
            etcd_upgrade: switch(names::ETCD_UPGRADE),
            force: switch(names::FORCE),
            print_config: switch(names::PRINT_CONFIG),
        },
    }
}

fn usage(message: &str, help: &str) -> Failure {
    Failure::invalid(Code("upgrade.usage"), message, Some(help.into()))
}

fn failure(error: &UpgradeError) -> Failure {
    match error {
        UpgradeError::Preflight(e) => Failure::preflight("preflight", e),
        UpgradeError::Change { source: ChangeError::Preflight(e), .. } => Failure::preflight("preflight", e),
        other => Failure::of(other),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_kubewright_reports_the_success_of_upgrade_node() {
        assert_eq!(last_line(CalledAs::Kubewright, Scope::Node, None), NODE_DONE);
        assert_eq!(last_line(CalledAs::Kubewright, Scope::Node, Some("preflight")), "");
        assert_eq!(last_line(CalledAs::Kubeadm, Scope::Node, None), "");
    }
}
