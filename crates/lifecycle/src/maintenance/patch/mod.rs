//! `node patch`: drains this node, installs the distribution's updates, reboots or restarts the services that run replaced code, and
//! uncordons it.
//!
//! [`begin`] checks and drains. A service does the rest, and says in a [`PatchNote`] how far it is.

mod dnf;
mod error;
mod exclusions;
mod note;
mod outdated;
mod processes;
mod reboot;
mod restarts;
mod service;
mod updates;

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use cluster::artifacts::layout::KUBELET_KUBECONFIG;
use cluster::artifacts::static_pod::Component;
use cluster::kube::lease::TURN;
use cluster::kube::{Client, Deadline};
use host::HostError;
use host::service::{ServiceAction, ServiceManager, is_active};
use jiff::SignedDuration;
use kubeadm::Context;
use kubeadm::actions::components::disruption::Outage;
use kubeadm::actions::node::drain::{self, Drain, Losses};
use kubeadm::actions::packages::refresh::KeyRenewal;
use kubeadm::notes::progress::PatchProgress;
use kubeadm::observed::this_node;
use kubeadm::situation::{Operation, Permit};
use serde::{Deserialize, Serialize};
use tokio::time::sleep;

use crate::node::NodeError;
use crate::node::administrator;
pub use error::PatchError;
pub use note::{PatchNote, Stage};
pub use outdated::{OutdatedProcess, OutdatedReason, OutdatedUnit};
use reboot::RebootNeed;
use service::SERVICE;
pub use service::go_on;
pub use updates::{Update, Updates};

/// How long a node may take to work again.
pub const RETURN_TIMEOUT: Duration = cluster::kube::lease::LONGEST_ABSENCE;
/// A later run is a new one, even if the former has never ended.
const SAME_RUN: SignedDuration = SignedDuration::from_hours(24);
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// What the user asks for.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Order {
    /// If it is empty, the distribution's updates.
    pub command: Vec<String>,
    pub reboot: Reboot,
    /// Whether packages of container runtimes are updated too, within their minor version.
    pub with_runtime: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Reboot {
    /// After a new kernel, or if the distribution asks for it.
    #[default]
    Auto,
    Always,
    Never,
}

/// What an order means for this node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Prospect {
    pub updates: Updates,
    pub has_command: bool,
    /// An update may still ask for one.
    pub reboots: bool,
    /// An earlier patch has failed, or is under way.
    pub is_unfinished: bool,
    /// An interrupted run with the same order has finished this node.
    pub is_done: bool,
    /// What the user should know before agreeing, and what could not be found out.
    #[serde(default)]
    pub remarks: Vec<String>,
    /// What runs replaced code already, for example after unattended upgrades. Empty if the node reboots.
    #[serde(default)]
    pub outdated: Vec<OutdatedUnit>,
}

/// What a patch has left.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PatchOutcome {
    /// The units that were restarted because they ran replaced code.
    pub restarted: BTreeSet<String>,
    /// What still runs replaced code.
    pub outdated: Vec<OutdatedUnit>,
}

impl Prospect {
    /// A node without work is not drained.
    pub fn has_work(&self) -> bool {
        self.is_unfinished
            || self.has_command
            || self.reboots
            || !self.updates.chosen.is_empty()
            || self.outdated.iter().any(OutdatedUnit::is_due)
    }

    /// The work in a few words.
    pub fn summary(&self) -> String {
        let packages = match self.updates.chosen.as_slice() {
            [] => None,
            [only] => Some(format!("update {}", only.name)),
            several => Some(format!("update {} packages", several.len())),
        };
        let due: Vec<&str> =
            self.outdated.iter().filter(|it| it.is_due()).map(|it| it.unit.as_str()).collect();
        let restarts = (!due.is_empty()).then(|| format!("restart {}", due.join(", ")));
        let may_replace = !self.reboots && (self.has_command || packages.is_some());
        let later = may_replace.then(|| "restart the services that use old libraries".into());
        let fixed = [(self.is_unfinished, "finish the earlier patch"), (self.has_command, "run the command")];
        let fixed = fixed.into_iter().filter(|(is_meant, _)| *is_meant).map(|(_, text)| text.into());
        let rest = [(self.updates.has_kernel(), "new kernel"), (self.reboots, "reboot")];
        let rest = rest.into_iter().filter(|(is_meant, _)| *is_meant).map(|(_, text)| text.into());
        fixed.chain(packages).chain(rest).chain(restarts).chain(later).collect::<Vec<String>>().join(", ")
    }
}

/// Refreshes the index of packages, and changes nothing else.
pub async fn look(context: Context<'_>, order: &Order) -> Result<Prospect, PatchError> {
    let (host, note) = (context.host, PatchNote::load_if_intact(context)?);
    if host.service_manager() != Some(ServiceManager::Systemd) {
        return Err(HostError::NoServiceManager.into());
    }
    if note.as_ref().is_some_and(|note| note.progress.stage.activity().is_some()) {
        return Ok(Prospect { is_unfinished: true, ..Prospect::default() });
    }
    Operation::Patch.check(context).await?;
    let has_command = !order.command.is_empty();
    let (updates, remark_on_key) = if has_command {
        (Updates::default(), None)
    } else {
        Updates::find(context, order.with_runtime, KeyRenewal::Trial)?
    };
    let failed = note.as_ref().filter(|note| matches!(note.progress.stage, Stage::Failed(_)));
    let is_damaged = note.is_none() && PatchNote::exists(context);
    let RebootNeed { is_owed, mut remarks } = RebootNeed::observe(host)?;
    let is_needed = updates.has_kernel() || is_owed || owes_reboot(context, failed)?;
    remarks.extend(remark_on_key);
    remarks.extend(updates::remark_on_sources(host)?.filter(|_| !has_command));
    remarks.extend(updates.remark_on_runtime(host));
    remarks.extend(updates.remarks_on_minor_versions().filter(|_| order.with_runtime));
    let reboots = order.reboot.is_due(is_needed);
    let outdated = if reboots { Vec::new() } else { restarts::observe(host)? };
    // Any update or command can ask for a reboot.
    if order.reboot.is_due(is_needed || has_command || !updates.chosen.is_empty()) {
        remarks.extend(
            Outage::effect_on_cluster(context).await.map(|effect| format!("if it reboots: {effect}")),
        );
    }
    let is_of_this_run = |note: &PatchNote| {
        note.order == *order && context.clock.now().duration_since(note.progress.began) < SAME_RUN
    };
    // `node patch` leaves such a note after a reboot too, and updates may have come since.
    let is_done = failed.is_none()
        && updates.chosen.is_empty()
        && !outdated.iter().any(OutdatedUnit::is_due)
        && (!is_owed || order.reboot == Reboot::Never)
        && note.as_ref().is_some_and(is_of_this_run);
    Ok(Prospect {
        updates,
        has_command,
        reboots,
        is_unfinished: failed.is_some() || is_damaged,
        is_done,
        remarks,
        outdated,
    })
}

/// Whether an attempt has installed a kernel that has not been booted.
fn owes_reboot(context: Context<'_>, earlier: Option<&PatchNote>) -> Result<bool, HostError> {
    let boot = service::boot_id(context.host)?;
    Ok(earlier.is_some_and(|note| note.has_kernel && note.boot == boot))
}

/// Drains this node with these losses and this timeout, if any, and starts the service. A patch that is under way goes on with its
/// own order.
pub async fn begin(
    context: Context<'_>,
    order: &Order,
    drain: Option<(Losses, Duration)>,
) -> Result<(), PatchError> {
    let (host, earlier) = (context.host, PatchNote::load_if_intact(context)?);
    if earlier.as_ref().is_none_or(|note| note.progress.stage.activity().is_none()) {
        let _permit = Permit::take(context, Operation::Patch).await?;
        Outage::of(&Component::ALL).check(context).await?;
        if let Some((losses, limit)) = drain {
            let drain = Drain { node: this_node::name(context).await, reason: Some("patch"), losses, limit };
            drain::perform(context, &client(context).await?, &drain).await?;
        }
        let note = PatchNote {
            order: order.clone(),
            progress: PatchProgress { began: context.clock.now(), stage: Stage::Updating },
            boot: service::boot_id(host)?,
            has_kernel: owes_reboot(context, earlier.as_ref())?,
            parameters: service::parameters(host),
            // A service whose restart has failed has no process, so nothing else would show it.
            restarted: earlier
                .filter(|it| matches!(it.progress.stage, Stage::Failed(_)))
                .map(|it| it.restarted)
                .unwrap_or_default(),
        };
        note.save(context)?;
    }
    Ok(SERVICE.start(context)?)
}

/// Uncordons this node after [`begin`] has refused, if a `cluster` command has drained it and no patch is unfinished. Returns whether
/// the node is uncordoned.
pub(crate) async fn undo_drain(context: Context<'_>) -> Result<bool, PatchError> {
    let is_done = |note: PatchNote| matches!(note.progress.stage, Stage::Done { .. });
    if PatchNote::exists(context) && !PatchNote::load_if_intact(context)?.is_some_and(is_done) {
        return Ok(false);
    }
    let node = this_node::name(context).await;
    Ok(!drain::reopen_after(&client(context).await?, &node, drain::DRAINED).await?)
}

/// How far the service is. Fails if it has failed, or is gone.
pub fn stage(context: Context<'_>) -> Result<Stage, PatchError> {
    // The service writes its result before it ends, so it is asked first.
    let is_working = is_active(context.host, SERVICE.unit)?;
    let stage = PatchNote::load_if_intact(context)?.map(|note| note.progress.stage);
    if is_working && stage.as_ref().is_some_and(|stage| stage.activity().is_none()) {
        service::wait_for_end(context.host)?;
    }
    match stage {
        Some(Stage::Failed(reason)) => Err(PatchError::Failed { reason }),
        Some(stage @ (Stage::Done { .. } | Stage::Rebooting)) => Ok(stage),
        Some(stage) if is_working => Ok(stage),
        _ => Err(PatchError::Vanished),
    }
}

/// Waits until the service has ended, or reboots the host.
pub async fn follow(context: Context<'_>) -> Result<Stage, PatchError> {
    let mut told = None;
    loop {
        let stage = stage(context)?;
        let Some(activity) = stage.activity().filter(|_| stage != Stage::Rebooting) else { return Ok(stage) };
        if told.replace(activity) != Some(activity) {
            context.say(format!("Patching this node: {activity}."));
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Says what a patch that is done has left, and forgets the patch, so that the same order is a new one.
pub fn conclude(context: Context<'_>) -> Result<Option<PatchOutcome>, HostError> {
    let is_done = |note: &PatchNote| matches!(note.progress.stage, Stage::Done { .. });
    let Some(note) = PatchNote::load_if_intact(context)?.filter(is_done) else { return Ok(None) };
    let outcome = PatchOutcome { restarted: note.restarted, outdated: restarts::observe(context.host)? };
    PatchNote::remove(context)?;
    Ok(Some(outcome))
}

/// Gives up this node's patch, and uncordons it. A control-plane node also ends the turn of a node that has not come back. Returns
/// whether there was either.
pub async fn abort(context: Context<'_>) -> Result<bool, PatchError> {
    let host = context.host;
    let note = PatchNote::load_if_intact(context)?;
    // While it updates, it keeps the lock, and this command is refused.
    if note.as_ref().is_some_and(|note| note.progress.stage == Stage::Returning) {
        host.service(ServiceAction::Stop, SERVICE.unit)?;
    }
    let _permit = Permit::take(context, Operation::PatchAbort).await?;
    let client = client(context).await?;
    let failed =
        |source| NodeError::Api { context: "cannot release the lock of a node that reboots".into(), source };
    let had_turn = this_node::has_control_plane(host) && TURN.end_absence(&client).await.map_err(failed)?;
    if PatchNote::exists(context) {
        drain::reopen(
            &client,
            &this_node::name(context).await,
            Deadline::after(Duration::from_secs(60)),
            context.reporter,
        )
        .await?;
    }
    SERVICE.remove(context)?;
    Ok(PatchNote::remove(context)? || had_turn)
}

/// A worker may drain and uncordon itself with its kubelet's credentials.
async fn client(context: Context<'_>) -> Result<Client, NodeError> {
    administrator(
        context,
        (!this_node::has_control_plane(context.host)).then_some(Path::new(KUBELET_KUBECONFIG)),
    )
    .await
}
