//! `reset` and `undo`: revert what `init` and `join` did to a host.
//!
//! As with kubeadm, a reset is best effort: it warns about a failure and continues. It stops only for mounts that remain,
//! because deleting through them would lose data, and, as `kubewright`, if etcd would lose its quorum or other nodes
//! their control plane. Corresponds to upstream's `cmd/kubeadm/app/cmd/reset.go`.

mod backups;
pub mod cgroups;
mod change;
mod cleaner;
mod cluster_state;
mod container_starts;
mod copies;
mod error;
mod etcd_member;
mod facts;
mod features;
mod flannel;
mod ipvs;
mod other_nodes;
mod plan;
mod plugins;
mod rehearsal;
mod request;
mod restore;
pub mod rules;
pub mod unmount;
mod windows;

use std::io::BufRead;
use std::path::Path;

use cluster::api::internal::ResetConfiguration;
use cluster::api::{CriSockets, Experimental, Policy, ResetDraft, ignored_checks};

pub use change::ResetError as ResetChangeError;
pub use error::ResetError;
pub use etcd_member::MemberError;
pub use request::{ResetReport, ResetRequest};

pub use self::features::end_timers;
use crate::actions::components::former_control_plane;
use crate::actions::etcd::disk;
use crate::actions::etcd::member_host::DATA;
use crate::config::load;
use crate::config::selection::Selection;
use crate::config::settings::Runtimes;
use crate::context::event::{Warning, WarningPrefix};
use crate::context::question::{Question, Unconfirmed, confirm};
use crate::observed::kubelet_settings::KubeletSettings;
use crate::observed::this_node;
use crate::plan::{Fold, Record, RunError, RunState, run as carry_out};
use crate::preflight::run_checks;
use crate::situation::records::{INIT, JOIN};
use crate::situation::{Operation, Permit};
use crate::{Context, Difference, Event};

use backups::LeavingSender;
use change::ResetChange;
use cleaner::Cleaner;
use copies::{Copies, Leaving};
use other_nodes::Standing;
use plan::plan_reset;

/// The operations whose records a reset reads.
const RECORDED: [&str; 2] = [INIT, JOIN];

const PHASES: &[&str] = &["preflight", "remove-etcd-member", "cleanup-node"];

/// Reverts what `init` and `join` did, or runs one phase of `reset`.
pub async fn run(context: Context<'_>, request: &mut ResetRequest<'_>) -> Result<ResetReport, ResetError> {
    let config = load(context, request)?;
    let selection = match &request.phase {
        Some(phase) => Selection::only(phase),
        None if request.skip_phases.is_empty() => Selection::all_but(&config.skip_phases, PHASES)?,
        None => Selection::all_but(&request.skip_phases, PHASES)?,
    };
    // Without the record, the reset would also delete the keys and data that the host had before `init` or `join`. Other
    // users than root are refused by the preflight check.
    let (recorded, failed_reads) = context.host.failed_reads().during(|| recorded(context));
    if let Some(failed) = failed_reads.iter().find(|read| !read.needs_root) {
        return Err(failed.refusal().into());
    }
    if request.only_recorded && recorded.is_none() {
        return Err(ResetError::NothingToUndo);
    }
    let node = match &recorded {
        // Only a joined node leaves a Node object behind. Undoing `init` removes the cluster itself.
        Some((JOIN, _)) => Some(this_node::name(context).await),
        _ => None,
    };
    let recorded = recorded.map(|(_, fold)| fold);
    // systemd may mount the disk later in the run, when etcd's directory has been found empty.
    let unmounted_disk = disk::unmounted(context.host)?;
    let cluster = cluster_state::observe(context, &request.kubeconfig, &config.timeouts).await;
    let facts = facts::observe(context, request, &config, cluster.as_ref(), recorded.as_ref())?;
    let has_run =
        !request.only_recorded && recorded.as_ref().is_some_and(|fold| fold.state == RunState::Finished);
    let mut before = recorded.as_ref().and_then(|fold| fold.before.clone());
    if let Some(before) = before.as_mut().filter(|_| has_run) {
        restore::forget_restored(before, &facts.certificates_directory);
    }
    let cleans = selection.includes("cleanup-node");
    let mut standing = None;
    if context.does(Difference::KeepsLastControlPlane) && (cleans || selection.includes("remove-etcd-member"))
    {
        let standing = standing.insert(Standing::observe(context, cluster.as_ref(), &facts.etcd_data).await);
        if !request.allow_quorum_loss {
            standing.require_no_dependents(context, &facts.etcd_data).await?;
        }
    }
    let (mut copies, mut kept_keys, mut sender, mut farewell) = (Copies::default(), Vec::new(), None, None);
    if let Some(standing) = standing.filter(|_| cleans && context.does(Difference::DeletesCopies)) {
        let has_member_data =
            facts.etcd_data.directory().is_some_and(|it| context.host.exists(&it.join("member")));
        let keeps_member = has_member_data && !selection.includes("remove-etcd-member");
        let leaving = Leaving {
            facts: &facts,
            undone: recorded.as_ref().filter(|_| request.only_recorded),
            keeps_data: request.cleanup_tmp_dir == Some(false) || keeps_member,
            keeps_member,
            has_earlier_data: before
                .as_ref()
                .is_some_and(|it| it.existing.keys().any(|path| Path::new(path).ends_with(DATA))),
            is_last_control_plane: standing.is_last_control_plane,
        };
        copies = match Copies::observe(context, &leaving) {
            // The preflight check refuses other users than root.
            Err(e) if e.is_denied() && context.host.facts()?.uid != 0 => Copies::default(),
            found => found?,
        };
        kept_keys = features::kept_keys(context, &facts.certificates_directory, copies.needs_encryption_keys);
        farewell = standing.farewell(context).await;
    }
    if cleans {
        copies.announce(context);
        features::announce(context, &facts.certificates_directory, &kept_keys);
        sender = LeavingSender::announce(context).await;
    }
    if selection.includes("preflight") {
        ask(context, &config, request.answers)?;
        run_checks::reset(context, &config)?;
    }
    let mut plan = plan_reset(&config, &facts, copies.into_paths(), &|phase| selection.includes(phase));
    if request.only_recorded
        && let Some(before) = &before
    {
        // `undo` keeps kubeconfigs that existed before: an administrator may have provided one, or all of them with an
        // external CA. `reset` removes them, as kubeadm does, because they would make the next `init` or `join` fail.
        let existed = |change: &ResetChange| matches!(change, ResetChange::Remove(path) if restore::existed(path, before));
        plan.steps.iter_mut().for_each(|step| step.changes.retain(|change| !existed(change)));
    }
    if config.dry_run {
        rehearsal::dry_run(context, &plan);
        return Ok(ResetReport { whole: selection.is_whole(), ..ResetReport::default() });
    }
    let permit = Permit::on_host(context, Operation::Reset)?;
    let mut cleaner = Cleaner {
        context,
        cluster: cluster.as_ref(),
        allows_quorum_loss: request.allow_quorum_loss,
        has_left: false,
        emptied_etcd_directories: Vec::new(),
        permit,
        spared: kept_keys.into_iter().flat_map(|(keys, _)| keys).collect(),
        before,
        left: Vec::new(),
        kept: Vec::new(),
        incomplete: false,
        mounted: None,
    };
    carry_out(&mut cleaner, &plan, None).await.map_err(|e| match e {
        RunError::Step { phase, source, .. } => ResetError::Change { phase, source },
        RunError::Record(e) => ResetError::Record(e),
    })?;
    if let Some(path) = unmounted_disk {
        context.tell(Event::unfinished(format!("the disk of etcd was not mounted at {}, so it still has all Secrets: mount it, and empty etcd's data directory", path.display())));
    }
    if let Some(sender) = sender {
        sender.withdraw(context).await;
    }
    if let Some(farewell) = farewell {
        farewell.send(context).await;
    }
    if let Some(still) = cleaner.mounted {
        // Keep the records, so that the command can be repeated.
        return Err(ResetError::Change { phase: "cleanup-node", source: still.into() });
    }
    // While anything is left, keep the records, so that the command can be repeated.
    if selection.is_whole() && !(cleaner.incomplete && context.does(Difference::FailsIfIncomplete)) {
        // No control plane of this cluster may start again at the next boot.
        former_control_plane::forget(context)?;
        features::forget(context)?;
    }
    let Cleaner { left, kept, incomplete, .. } = cleaner;
    Ok(ResetReport { whole: selection.is_whole(), left, kept, incomplete, node })
}

/// The record of the `init` or `join` to undo. A reset also works without one, and never reads it under the name `kubeadm`.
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

/// The socket of the node's container runtime. If there are several, kubeadm requires `--cri-socket`; `kubewright` uses the
/// kubelet's.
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

/// A warning with the `[reset]` prefix. `source` is the file and line in kubeadm's log line.
fn warning(source: &'static str, message: impl Into<String>) -> Warning {
    Warning::new(message).at(source).prefixed(WarningPrefix::Phase("reset"))
}

#[cfg(test)]
mod tests;
