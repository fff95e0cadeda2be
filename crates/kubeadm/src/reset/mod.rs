//! Undoing on a host what `init` and `join` did.
//!
//! Best effort, as with the reference: what fails is said, and the rest is done. Only mounts that stay stop it,
//! because what is deleted through them would be lost, and as `kubewright` the loss of etcd's majority. Answers to
//! upstream `cmd/kubeadm/app/cmd/reset.go`.

pub mod cgroups;
mod change;
mod cleaner;
mod cluster_state;
mod error;
mod etcd_member;
mod facts;
mod ipvs;
mod plan;
mod put_aside;
mod rehearsal;
mod request;
mod restore;
pub mod rules;
pub mod unmount;

use std::io::BufRead;

use cluster::api::internal::ResetConfiguration;
use cluster::api::{CriSockets, Experimental, Policy, ResetDraft, ignored_checks};

pub use change::ResetError as ResetChangeError;
pub use error::ResetError;
pub use etcd_member::MemberError;
pub use request::{ResetReport, ResetRequest};

use crate::actions::components::former_control_plane;
use crate::actions::node::settled_notes;
use crate::config::load;
use crate::config::selection::Selection;
use crate::config::settings::Runtimes;
use crate::context::event::{Warning, WarningPrefix};
use crate::context::lock;
use crate::context::question::{Question, Unconfirmed, confirm};
use crate::observed::kubelet_settings::KubeletSettings;
use crate::observed::this_node;
use crate::plan::{Fold, Record, RunError, RunState, run as carry_out};
use crate::preflight::run_checks;
use crate::{Context, Difference, upgrade};

use change::ResetChange;
use cleaner::Cleaner;
use plan::plan_reset;
use put_aside::Authority;

/// What is undone, by the names of its records.
const RECORDED: [&str; 2] = ["init", JOIN];
const JOIN: &str = "join";

const PHASES: &[&str] = &["preflight", "remove-etcd-member", "cleanup-node"];

/// Undoes what `init` and `join` did, or runs one phase of that.
pub async fn run(context: Context<'_>, request: &mut ResetRequest<'_>) -> Result<ResetReport, ResetError> {
    let config = load(context, request)?;
    let selection = match &request.phase {
        Some(phase) => Selection::only(phase),
        None if request.skip_phases.is_empty() => Selection::all_but(&config.skip_phases, PHASES)?,
        None => Selection::all_but(&request.skip_phases, PHASES)?,
    };
    let recorded = recorded(context);
    if request.only_recorded && recorded.is_none() {
        return Err(ResetError::NothingToUndo);
    }
    let node = match &recorded {
        // Whoever has made a cluster takes it along.
        Some((JOIN, _)) => Some(this_node::name(context).await),
        _ => None,
    };
    let recorded = recorded.map(|(_, fold)| fold);
    let cluster = cluster_state::observe(context, &request.kubeconfig, &config.timeouts).await;
    if selection.includes("preflight") {
        ask(context, &config, request.answers)?;
        run_checks::reset(context, &config)?;
    }
    let facts = facts::observe(context, request, &config, cluster.as_ref(), recorded.as_ref())?;
    let mut plan = plan_reset(&config, &facts, &|phase| selection.includes(phase));
    let before = recorded.and_then(|fold| fold.before);
    if request.only_recorded
        && let Some(before) = &before
    {
        // An administrator may have put a kubeconfig there, or all of them where an external CA has signed them. `reset` removes them,
        // as the reference does: the next `init` or `join` would be refused because of them.
        let existed = |change: &ResetChange| matches!(change, ResetChange::Remove(path) if restore::existed(path, before));
        plan.steps.iter_mut().for_each(|step| step.changes.retain(|change| !existed(change)));
    }
    if config.dry_run {
        rehearsal::rehearse(context, &plan);
        return Ok(ResetReport {
            whole: selection.is_whole(),
            left: Vec::new(),
            incomplete: false,
            node: None,
        });
    }
    let _lock = lock::host_wide(context, "reset")?;
    let authority = Authority::read(context, &facts.certificates_directory)?;
    let mut cleaner = Cleaner {
        context,
        cluster: cluster.as_ref(),
        allows_quorum_loss: request.allow_quorum_loss,
        has_left: false,
        before,
        left: Vec::new(),
        incomplete: false,
        mounted: None,
    };
    carry_out(&mut cleaner, &plan, None).await.map_err(|e| match e {
        RunError::Step { phase, source, .. } => ResetError::Change { phase, source },
        RunError::Record(e) => ResetError::Record(e),
    })?;
    // Now that the CA is gone, no later reset could tell whose they are.
    if selection.includes("cleanup-node") {
        put_aside::forget(context, authority.as_ref())?;
    }
    if let Some(still) = cleaner.mounted {
        // The records stay, so that the command can be given again.
        return Err(ResetError::Change { phase: "cleanup-node", source: still.into() });
    }
    // As long as something is left, the command can be given again.
    if selection.is_whole() && !(cleaner.incomplete && context.does(Difference::FailsIfIncomplete)) {
        // No control plane of this cluster may start again at the next boot.
        former_control_plane::forget(context)?;
        settled_notes::forget(context)?;
        // What the records tell about is gone.
        for operation in RECORDED.into_iter().chain([upgrade::OPERATION]) {
            Record::of(context.state_directory, operation).clear(context.host)?;
        }
    }
    let Cleaner { left, incomplete, .. } = cleaner;
    Ok(ResetReport { whole: selection.is_whole(), left, incomplete, node })
}

/// What is known of the `init` or `join` that is undone. As `kubeadm` that is of no concern, and a reset works without it.
fn recorded(context: Context<'_>) -> Option<(&'static str, Fold)> {
    let load = |operation| {
        let fold = Record::of(context.state_directory, operation).load(context.host).ok()?;
        (fold.state != RunState::None).then_some((operation, fold))
    };
    if context.does(Difference::ReadsRecords) { RECORDED.into_iter().filter_map(load).last() } else { None }
}

fn load(context: Context<'_>, request: &ResetRequest<'_>) -> Result<ResetConfiguration, ResetError> {
    let of_flags = ResetDraft::new(request.reset.clone());
    let draft = load::draft(context, request.config.as_deref(), of_flags, |documents, policy, warnings| {
        let policy = Policy { experimental: Experimental::Allowed, ..policy };
        ResetDraft::load(documents, policy, warnings)
    })?;
    let sockets = match (request.runtimes, &request.cri_socket) {
        (Runtimes::LookedFor, None) => sockets(context),
        _ => CriSockets::NotLookedFor,
    };
    let facts = load::resolve_facts(context.host, sockets)?;
    let mut warnings = Vec::new();
    let completed = draft.complete(&facts, &mut warnings);
    context.warn(warnings);
    let mut config = completed?.into_internal();
    config.force = request.force.unwrap_or(config.force);
    config.dry_run = request.dry_run.unwrap_or(config.dry_run);
    config.cleanup_tmp_dir = request.cleanup_tmp_dir.unwrap_or(config.cleanup_tmp_dir);
    if let Some(socket) = &request.cri_socket {
        config.cri_socket.clone_from(socket);
    }
    config.ignore_preflight_errors =
        ignored_checks(&request.ignore_preflight_errors, &config.ignore_preflight_errors)?
            .into_iter()
            .collect();
    Ok(config)
}

/// The runtime of the node. kubeadm wants to be told which one that is if several are there, though the kubelet knows it.
fn sockets(context: Context<'_>) -> CriSockets {
    let asks_kubelet = context.does(Difference::TakesRuntimeOfKubelet);
    let told = asks_kubelet.then(|| KubeletSettings::observe(context.host).runtime).flatten();
    told.map_or_else(|| load::sockets(context.host), |socket| CriSockets::Found(vec![socket]))
}

fn ask(
    context: Context<'_>,
    config: &ResetConfiguration,
    answers: &mut dyn BufRead,
) -> Result<(), Unconfirmed> {
    let is_agreed = config.force || config.dry_run;
    if !is_agreed {
        let message = "Changes made to this host by 'kubeadm init' or 'kubeadm join' will be reverted.";
        let warning = warning("preflight.go:55", message).prefixed(WarningPrefix::PhaseWarning("reset"));
        context.tell(warning.into());
    }
    let flag = if context.does(Difference::AnswersWithYes) { "--yes" } else { "--force" };
    let question = Question { flag, ..Question::new("[reset] Are you sure you want to proceed?") };
    confirm(context, &question, is_agreed, answers)
}

/// A warning of a reset, and the place that its log line names.
fn warning(source: &'static str, message: impl Into<String>) -> Warning {
    Warning::new(message).at(source).prefixed(WarningPrefix::Phase("reset"))
}

#[cfg(test)]
mod tests;
