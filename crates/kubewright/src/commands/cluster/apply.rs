//! `cluster apply`: brings the hosts in line with the cluster file.

use std::collections::BTreeSet;
use std::path::Path;

use fleet::FleetError;
use fleet::batches::Batches;
use fleet::file::{CA, ClusterFile};
use fleet::hosts::{Arrival, Fleet};
use fleet::plan::{Action, FleetState, Plan, Step, plan};
use fleet::run::{HostEvent, Order, RunSummary};
use host::{Code, ShellWord};
use kubeadm::situation::{Condition, Remark};
use lifecycle::sandbox::Verdict;
use serde_json::Value;

use super::plan::{KIND, all_is_well};
use super::record::{forget_identity, keep_identity, keep_uid};
use super::stages::{Stages, stages};
use super::story::Story;
use super::{Command, Failure, batches, compare, confirm, connect, file, holder, supplies, usage, waits};
use crate::cli::names;
use crate::commands::verdict;

pub(super) fn run(command: &Command<'_>) -> Result<(), Failure> {
    let batches = batches(command)?;
    let (path, file) = file(command)?;
    let mut agreed = agreed(command)?;
    let takes_over = command.invocation.flags.bool(names::TAKE_OVER);
    if takes_over && file.backup.is_none() {
        return Err(usage(format!("{} has no field backup", path.display()), "leave out --take-over"));
    }
    let Stages { before, mut arrival } = stages(command, &file)?;
    let stages: Vec<&ClusterFile> = before.iter().chain([&file]).collect();
    for (number, stage) in stages.iter().enumerate() {
        let then = stages.iter().skip(number + 1).map(|stage| stage.kubernetes_version.clone()).collect();
        // The first plan lists the later versions, so its confirmation covers them.
        let is_confirmed = number > 0;
        let agreement = Agreement {
            plan: agreed.take(),
            is_confirmed,
            then,
            scope: if takes_over { Scope::TakeOver } else { Scope::File },
        };
        let mut arrival = arrival.take().map_or_else(|| connect(command, stage), Ok)?;
        // An earlier move may have to end before those of the file begin.
        for _ in 0..2 {
            let Some(found) = arrival.moves().map_err(|e| Failure::of(&e))? else { break };
            let report =
                super::moves::carry_out(command, &path, &arrival.fleet, &found, agreement.plan.as_ref())?;
            command.report("", report);
            // A saved plan covers nothing else.
            if agreement.plan.is_some() {
                return Ok(());
            }
            // The agents give up their locks when their sessions end.
            drop(arrival);
            arrival = connect(command, stage)?;
        }
        command.report("", carry_out(command, &path, arrival, agreement, batches)?);
    }
    Ok(())
}

/// What the user has agreed to.
pub(super) struct Agreement {
    /// A saved plan, which is followed without a prompt.
    pub(super) plan: Option<Plan>,
    /// Whether the user has already confirmed, so that no prompt is needed.
    pub(super) is_confirmed: bool,
    /// The Kubernetes versions that follow this one.
    pub(super) then: Vec<String>,
    /// Which changes the agreement covers.
    pub(super) scope: Scope,
}

/// The changes that a user covers by confirming before the plan exists.
#[derive(PartialEq, Eq)]
pub(super) enum Scope {
    /// All changes that the file requires.
    File,
    /// The same, and the cluster takes the target of its backups from another instance.
    TakeOver,
    /// All changes that the file requires, as a part of `cluster restore`, which updates the file and ends its record itself.
    Restore,
    /// Only the steps that turn hosts into nodes.
    Arriving,
    /// The removal of these hosts, and the steps that turn hosts into nodes.
    Leaving(Vec<String>),
}

impl Agreement {
    /// Returns a confirmed agreement that is limited to `scope`.
    pub(super) fn given(scope: Scope) -> Self {
        Self { plan: None, is_confirmed: true, then: Vec::new(), scope }
    }
}

/// Brings the hosts in line with the file, and returns the report.
pub(super) fn carry_out(
    command: &Command<'_>,
    path: &Path,
    arrival: Arrival<'_>,
    agreement: Agreement,
    batches: Option<Batches>,
) -> Result<Value, Failure> {
    let file = arrival.fleet.file;
    let (fleet, seen, mut shown) = compare(command, path, arrival)?;
    let Agreement { plan: agreed, is_confirmed, then, scope } = agreement;
    refuse_others(path, &shown, &scope)?;
    shown.precede(then);
    match scope {
        Scope::TakeOver => shown.take_over(file),
        Scope::Restore => {
            let is_other = |remark: &Remark| remark.help != Condition::ClusterRestore.advice();
            shown.situations.values_mut().for_each(|summary| summary.unfinished.retain(is_other));
        }
        Scope::File | Scope::Arriving | Scope::Leaving(_) => {}
    }
    let is_restore = scope == Scope::Restore;
    let story = Story::begin(command, file);
    if is_restore {
        story.planned_part(file, &shown);
    } else {
        story.planned(file, &shown);
    }
    let holder = holder(command, path);
    let failed = |e: FleetError| Failure::of(&e);
    // Outdated units are no reason to stop.
    let renew_units = |seen: &FleetState| {
        if let Err(e) = fleet.renew_units(seen) {
            let reason = host::Diagnostic::of(&e).one_line();
            command.context.tell(kubeadm::Event::warning(format!(
                "timers still run an older release of Kubewright: {reason}"
            )));
        }
    };
    if shown.steps.is_empty() {
        // An earlier run was interrupted after its last step, before it recorded the baselines.
        let is_unsettled = seen.hosts.values().any(|(facts, _)| facts.is_unsettled);
        let has_news = shown.has_news(&seen);
        let _hold =
            (is_unsettled || has_news).then(|| fleet.hold(&seen, &holder)).transpose().map_err(failed)?;
        if is_unsettled {
            fleet.record_baselines(&shown.edits).map_err(failed)?;
        }
        if has_news {
            fleet.remember(&seen, &shown).map_err(failed)?;
        }
        renew_units(&seen);
        if !is_restore {
            identify(command, path, file, &fleet, shown.member.as_ref());
            fleet.end_restore(&seen.hosts, false).map_err(failed)?;
        }
        return story.end(file, &shown, RunSummary::default(), "");
    }
    // Verify the bundles now, so that a missing one does not stop the run halfway.
    let named = supplies::named(command, file, &seen, &shown)?;
    try_files(command, &fleet, &shown, agreed.is_some() || is_confirmed)?;
    if agreed.is_none() && !is_confirmed {
        confirm(command)?;
    }
    let supplies = supplies::complete(command, file, &seen, &shown, named)?;
    let _hold = fleet.hold(&seen, &holder).map_err(failed)?;
    // Plan again under the lock, because others may have changed the hosts since the user agreed.
    let seen = fleet.look(&seen, waits).map_err(failed)?;
    let mut current = plan(file, &seen).map_err(failed)?;
    current.precede(shown.then.clone());
    if scope == Scope::TakeOver {
        current.take_over(file);
    }
    let hosts = current.changed_since(&agreed.unwrap_or(shown));
    if !hosts.is_empty() {
        return Err(failed(FleetError::Stale { hosts }));
    }
    renew_units(&seen);
    let is_init = |step: &&Step| step.action == Action::Init;
    if current.steps.iter().any(|step| is_init(&step)) && file.ca_cert_hash.is_some() {
        forget_identity(command, path)?;
    }
    let on_event = |host: &str, event: HostEvent<'_>| story.report_event(host, event);
    let order = Order { plan: &current, supplies: &supplies, batches, holder: &holder, on_event: &on_event };
    let outcome = story.follow(|| fleet.apply(order));
    let founder = outcome.done.iter().find(is_init).map(|step| &step.host);
    identify(command, path, file, &fleet, founder.or(current.member.as_ref()).filter(|_| !is_restore));
    if outcome.failed.is_empty() {
        fleet.remember(&seen, &current).map_err(failed)?;
        if !is_restore {
            fleet.end_restore(&seen.hosts, current.takes_over).map_err(failed)?;
        }
    }
    let sentence = if is_restore { "These steps are done" } else { all_is_well(&current) };
    story.end(file, &current, outcome, sentence)
}

/// Refuses files that the API server rejects in the sandbox. If it cannot run, the user decides.
fn try_files(command: &Command<'_>, fleet: &Fleet<'_>, plan: &Plan, is_agreed: bool) -> Result<(), Failure> {
    let tried = fleet.try_files(plan, |host| {
        command.context.say(format!("\nTrying the new API server in a sandbox on {host}."))
    });
    let Some((host, found)) = tried.map_err(|e| Failure::of(&e))? else { return Ok(()) };
    let help = "nothing was changed; correct the file, and run the command again";
    match (&found, verdict::passed(&format!("the trial of the API server's files on {host}"), help, &found)) {
        (_, Ok(census)) => command
            .context
            .say(format!("It starts.\n{}", verdict::text_of_unjudged(&census.unjudged)).trim_end()),
        (Verdict::NotRun(_), Err(failure)) => {
            command.context.tell(kubeadm::Event::warning(failure.diagnostic.message));
            let question = "One node gets the untried files first, and goes back to its former ones if its API server does not start. Continue?";
            if !is_agreed {
                command.confirm(Code("cluster.not-confirmed"), question)?;
            }
        }
        (_, Err(failure)) => {
            return Err(Failure::invalid(
                failure.diagnostic.code,
                failure.diagnostic.message,
                failure.diagnostic.help,
            ));
        }
    }
    Ok(())
}

/// Writes the hash of the cluster's CA into the file, and the UID if it has backups.
pub(super) fn identify(
    command: &Command<'_>,
    path: &Path,
    file: &ClusterFile,
    fleet: &Fleet<'_>,
    member: Option<&String>,
) {
    if let Some(hash) = member.and_then(|member| fleet.authority(member))
        && file.ca_cert_hash.as_ref() != Some(&hash)
    {
        keep_identity(command, path, CA, &hash);
    }
    if let Some(uid) = member.filter(|_| file.backup.is_some()).and_then(|member| fleet.cluster_uid(member)) {
        keep_uid(command, path, file, &uid);
    }
}

/// Fails if the plan would change or remove nodes outside the scope that the user agreed to.
fn refuse_others(path: &Path, plan: &Plan, scope: &Scope) -> Result<(), Failure> {
    use Action::{
        AddImages, ApplyManifests, Init, InstallPackages, InstallRuntime, Join, JoinControlPlane, Prepare,
        SizeAddons, StartProxy, Uncordon,
    };
    let is_agreed = |step: &&Step| match scope {
        Scope::File | Scope::TakeOver | Scope::Restore => true,
        _ if [
            Prepare,
            InstallPackages,
            InstallRuntime,
            StartProxy,
            Init,
            JoinControlPlane,
            Join,
            Uncordon,
        ]
        .contains(&step.action) =>
        {
            true
        }
        _ if ([AddImages, ApplyManifests, SizeAddons].contains(&step.action)
            || step.action.is_of_feature())
            && plan.creates_node(&step.host) =>
        {
            true
        }
        Scope::Arriving => false,
        Scope::Leaving(hosts) => hosts.contains(&step.host),
    };
    let others = plan.steps.iter().filter(|step| !is_agreed(step));
    let others: BTreeSet<&str> = others.map(|step| step.host.as_str()).collect();
    if others.is_empty() {
        return Ok(());
    }
    let others = others.into_iter().collect::<Vec<_>>().join(", ");
    let message = format!("{} has other changes that were not applied yet, for {others}", path.display());
    let help = format!(
        "if this file is old, get the current version; otherwise run first: kubewright cluster apply {}",
        ShellWord::of(path)
    );
    Err(Failure::refused(Code("cluster.other-changes"), message, &help))
}

/// Reads the saved plan that `--plan` names.
fn agreed(command: &Command<'_>) -> Result<Option<Plan>, Failure> {
    let path = command.invocation.flags.string(names::PLAN);
    if path.is_empty() {
        return Ok(None);
    }
    let invalid = |reason: String| {
        let help = "make one: kubewright cluster plan FILE -o json";
        Failure::invalid(Code("cluster.usage"), format!("{path} is no plan: {reason}"), Some(help.into()))
    };
    let text = command.context.host.read(Path::new(path)).map_err(|e| Failure::of(&e))?;
    let text = text.ok_or_else(|| invalid("it does not exist".into()))?;
    let found: Value = serde_json::from_slice(&text).map_err(|e| invalid(e.to_string()))?;
    if found["kind"] != KIND {
        return Err(invalid(format!("it is not of the kind {KIND}")));
    }
    serde_json::from_value(found).map(Some).map_err(|e| invalid(e.to_string()))
}
