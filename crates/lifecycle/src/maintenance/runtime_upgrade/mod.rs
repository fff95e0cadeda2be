//! `node runtime upgrade` and `node runtime rollback`: replace containerd, its shim and runc on a running node.
//!
//! The configuration stays as it is: containerd converts it at each start, and an older release could not read a converted file.

mod checks;
mod error;
mod placement;
mod replacement;
mod switch;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use cluster::kube::{Deadline, Poll};
use host::HostError;
use host::service::ServiceAction;
use kubeadm::actions::bundled::Pin;
use kubeadm::actions::components::disruption::Outage;
use kubeadm::actions::node::drain::Losses;
use kubeadm::actions::unit::ResumingService;
use kubeadm::change::Run;
use kubeadm::context::event::Notice;
use kubeadm::observed::{self_hosted, service};
use kubeadm::plan::RunState;
use kubeadm::situation::records::RUNTIME;
use kubeadm::situation::{Operation, Permit};
use kubeadm::{Context, Event};
use upstream::containerd::ContainerdVersion;

use crate::drift::own_changes;
use crate::node::NodeError;
use checks::{Checked, Present};
pub use checks::{installed_version, way_around};
pub use error::RuntimeError;
use replacement::Replacement;
use switch::{Side, Slot, Switch};

/// What an upgrade from containerd 1 changes for workloads.
pub const CHANGES_OF_CONTAINERD_2: &str =
    "containerd 2 pulls no images in Docker's schema 1, and its default seccomp profile blocks io_uring";

/// Whether a change between two versions brings [`CHANGES_OF_CONTAINERD_2`].
pub fn leaves_containerd_1(from: &str, to: &str) -> bool {
    from.starts_with("1.") && !to.starts_with("1.")
}

/// Waits for the lock of the command, and finishes the change if that command has not.
const SERVICE: ResumingService = ResumingService {
    unit: "kubewright-runtime.service",
    description: "Finishes or rolls back an interrupted change of containerd",
    words: &["node", "runtime", "upgrade", "--continue"],
};
/// Longer than a change and its way back can take.
const LOCK_TIMEOUT: Duration = Duration::from_secs(2 * 3600);

/// The bundle with the new containerd.
#[derive(Clone, Debug)]
pub struct RuntimeSource {
    pub path: PathBuf,
    pub pin: Pin,
}

/// The options that an upgrade and a rollback share.
#[derive(Clone, Debug, Default)]
pub struct RuntimeRequest {
    /// Defaults to `admin.conf` on a control-plane node, and to `kubelet.conf` on a worker node.
    pub kubeconfig: Option<PathBuf>,
    /// The losses that the user accepts when Pods are evicted.
    pub losses: Losses,
    /// The timeout for the drain.
    pub drain_limit: Duration,
    /// Only check, download, and report what would change.
    pub dry_run: bool,
}

/// What a command has done. Each variant has the version of containerd that it is about.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RuntimeOutcome {
    Done(String),
    NothingToDo(String),
    DryRun(String),
}

/// The version of this host's containerd. Fails if it cannot be upgraded to any release, so that nothing is downloaded in vain.
pub async fn replaceable_version(context: Context<'_>) -> Result<ContainerdVersion, RuntimeError> {
    // In the middle of a change, containerd may be stopped.
    let interrupted = Slot::Pending.load(context)?.and_then(|switch| ContainerdVersion::parse(&switch.from));
    match interrupted {
        Some(version) => Ok(version),
        None => Ok(Present::observe(context.host).await?.version),
    }
}

/// Upgrades this host to the containerd of a bundle. An interrupted change is finished first.
pub async fn upgrade(
    context: Context<'_>,
    source: &RuntimeSource,
    request: &RuntimeRequest,
) -> Result<RuntimeOutcome, RuntimeError> {
    let run = Run::open(context, RUNTIME, Permit::on_host(context, Operation::RuntimeUpgrade)?)?;
    let resumed = finish_interrupted(context, &run, request, None).await?;
    let present = Present::observe(context.host).await?;
    match discard_if_unused(context, present.upgrade(context, source), Option::is_some)? {
        Some(checked) => replace(context, &run, checked, request).await,
        None => Ok(resumed.unwrap_or(RuntimeOutcome::NothingToDo(present.version.to_string()))),
    }
}

/// Returns this host to the containerd from before the last upgrade, or from before an interrupted change.
pub async fn roll_back(
    context: Context<'_>,
    request: &RuntimeRequest,
) -> Result<RuntimeOutcome, RuntimeError> {
    let run = Run::open(context, RUNTIME, Permit::on_host(context, Operation::RuntimeRollback)?)?;
    if let Some(outcome) = finish_interrupted(context, &run, request, Some(Side::Former)).await? {
        return Ok(outcome);
    }
    let checked = Present::on_disk(context.host)?.rollback(context);
    replace(context, &run, discard_if_unused(context, checked, |_| true)?, request).await
}

/// Returns this host to the containerd from before an interrupted change. Returns `None` if there is none.
pub async fn abort(
    context: Context<'_>,
    request: &RuntimeRequest,
) -> Result<Option<RuntimeOutcome>, RuntimeError> {
    let run = Run::open(context, RUNTIME, Permit::on_host(context, Operation::RuntimeRollback)?)?;
    finish_interrupted(context, &run, request, Some(Side::Former)).await
}

/// Waits for a running change, and finishes an interrupted one. Returns `None` if there is none.
pub async fn resume(
    context: Context<'_>,
    request: &RuntimeRequest,
) -> Result<Option<RuntimeOutcome>, RuntimeError> {
    let take = async || Permit::on_host(context, Operation::RuntimeContinue);
    let is_locked = |error: &HostError| matches!(error, HostError::Locked { .. });
    let permit = Poll::patient().retry_while(Deadline::after(LOCK_TIMEOUT), is_locked, take).await?;
    let outcome = finish_interrupted(context, &Run::open(context, RUNTIME, permit)?, request, None).await;
    SERVICE.remove(context)?;
    outcome
}

/// Removes the saved files of a change that does not take place.
fn discard_if_unused<T>(
    context: Context<'_>,
    checked: Result<T, RuntimeError>,
    is_used: impl Fn(&T) -> bool,
) -> Result<T, RuntimeError> {
    if !checked.as_ref().is_ok_and(is_used) {
        Slot::Pending.clear(context)?;
    }
    checked
}

async fn replace(
    context: Context<'_>,
    run: &Run<'_>,
    Checked { mut switch, sandbox_image }: Checked,
    request: &RuntimeRequest,
) -> Result<RuntimeOutcome, RuntimeError> {
    if leaves_containerd_1(&switch.from, &switch.to) {
        context.tell(Event::warning(CHANGES_OF_CONTAINERD_2));
    }
    Outage::effect_on_cluster(context)
        .await
        .into_iter()
        .for_each(|effect| context.tell(Event::warning(effect)));
    let begun = async {
        self_hosted::refuse::<NodeError>(context, "node runtime upgrade")?;
        let mut replacement = Replacement::new(context, run, request.kubeconfig.as_deref()).await?;
        let clearing = replacement.check_node(request, sandbox_image.as_deref(), switch.is_rollback).await?;
        if request.dry_run {
            return Ok(None);
        }
        replacement.clear_node(&clearing).await?;
        switch.had_containers = replacement.has_containers().await.unwrap_or(!switch.is_rollback);
        switch.save(context)?;
        Ok(Some(replacement))
    };
    let Some(replacement) = discard_if_unused(context, begun.await, Option::is_some)? else {
        let would = |text: String| context.tell(Notice::Would(format!("Would {text}")).into());
        would(format!(
            "drain the node, stop its Pods, and replace containerd {} with {}",
            switch.from, switch.to
        ));
        switch.files.iter().for_each(|file| would(format!("change {}", file.path.display())));
        return Ok(RuntimeOutcome::DryRun(switch.to));
    };
    run.forget_earlier()?;
    SERVICE.start(context)?;
    run.begin(BTreeMap::from([("version".to_owned(), switch.to.clone())]))?;
    finish(context, replacement, switch).await
}

/// Finishes the change that the record shows as unfinished, on the side `goal` if one is given.
async fn finish_interrupted(
    context: Context<'_>,
    run: &Run<'_>,
    request: &RuntimeRequest,
    goal: Option<Side>,
) -> Result<Option<RuntimeOutcome>, RuntimeError> {
    if run.earlier.state != RunState::Unfinished {
        return Ok(None);
    }
    if request.dry_run {
        let help = "finish it first: kubewright node runtime continue";
        return Err(RuntimeError::refused("an earlier change of containerd is not finished", help));
    }
    // The run was killed after it had concluded the change.
    let Some(mut switch) = Slot::Pending.load(context)? else { return Ok(run.end().map(|()| None)?) };
    // An interrupted rollback is on its way back already.
    let goal = goal.filter(|_| !switch.is_rollback);
    switch.goal = goal.unwrap_or(switch.goal);
    switch.save(context)?;
    let mut replacement = Replacement::new(context, run, request.kubeconfig.as_deref()).await?;
    replacement.resume().await?;
    if !service::is_self(context.host, SERVICE.unit) {
        SERVICE.start(context)?;
    }
    match finish(context, replacement, switch).await {
        Err(RuntimeError::RolledBack { from, .. }) if goal.is_some() => Ok(Some(RuntimeOutcome::Done(from))),
        outcome => outcome.map(Some),
    }
}

/// Finishes a change. The command then reports the result, so the service is no longer needed.
async fn finish(
    context: Context<'_>,
    replacement: Replacement<'_>,
    switch: Switch,
) -> Result<RuntimeOutcome, RuntimeError> {
    let (version, edits_of_others) = (switch.to.clone(), own_changes::begin(context).await);
    let finished = replacement.finish(switch).await;
    own_changes::end(context, edits_of_others).await;
    if !service::is_self(context.host, SERVICE.unit) {
        // Errors are harmless: a leftover service finds nothing to do, and removes itself.
        let _ =
            context.host.service(ServiceAction::Stop, SERVICE.unit).and_then(|()| SERVICE.remove(context));
    }
    finished.map(|()| RuntimeOutcome::Done(version))
}
