//! The service that carries out a patch. So a lost connection never kills a package manager, and a node that has rebooted returns by
//! itself.

use std::path::{Path, PathBuf};
use std::time::Duration;

use cluster::api::endpoint::local_url;
use cluster::artifacts::static_pod::Component;
use cluster::kube::{Client, Deadline, ObjectPath, Poll};
use host::action::Action;
use host::service::{ServiceAction, is_active};
use host::{Diagnostic, Host, HostError, Observe};
use kubeadm::Context;
use kubeadm::actions::components::disruption::{Disruption, Outage};
use kubeadm::actions::components::static_pod_host::StaticPodHost;
use kubeadm::actions::node::drain;
use kubeadm::actions::packages::refresh::KeyRenewal;
use kubeadm::actions::unit::ResumingService;
use kubeadm::observed::node_object::is_ready;
use kubeadm::observed::this_node;
use kubeadm::situation::{Operation, Permit, administrator};

use super::reboot::RebootNeed;
use super::{
    OutdatedUnit, PatchError, PatchNote, RETURN_TIMEOUT, Reboot, Stage, Updates, client, restarts, updates,
};

pub(super) const SERVICE: ResumingService = ResumingService {
    unit: "kubewright-patch.service",
    description: "Patches this node, and uncordons it",
    words: &["node", "patch", "--continue"],
};
const KUBELET: &str = "kubelet";
const BOOT_ID: &str = "/proc/sys/kernel/random/boot_id";
const PARAMETERS: [&str; 3] =
    ["net/ipv4/ip_forward", "net/ipv6/conf/all/forwarding", "net/bridge/bridge-nf-call-iptables"];
/// After a boot, a timer's command may have the host lock first.
const LOCK_TIMEOUT: Duration = Duration::from_secs(600);
/// zypper has succeeded, and asks for a reboot, or has updated itself.
const ZYPPER_SUCCESSES: [&str; 2] = ["exit status 102", "exit status 103"];
const END_POLL_INTERVAL: Duration = Duration::from_millis(200);
const END_POLLS: usize = 150;
const API_TIMEOUT: Duration = Duration::from_secs(60);

pub(super) fn boot_id(host: &dyn Observe) -> Result<String, HostError> {
    Ok(host::text::lossy(&host.read(Path::new(BOOT_ID))?.unwrap_or_default()).trim().into())
}

/// The kernel parameters for Pods that are on.
pub(super) fn parameters(host: &dyn Observe) -> Vec<PathBuf> {
    let is_on = |path: &PathBuf| host.read(path).is_ok_and(|value| value.as_deref() == Some(b"1\n"));
    PARAMETERS.iter().map(|name| Path::new("/proc/sys").join(name)).filter(is_on).collect()
}

/// Waits while the service removes itself. Until then, a new patch could not start it, and its process would count as outdated.
pub(super) fn wait_for_end(host: &dyn Host) -> Result<(), HostError> {
    for _ in 0..END_POLLS {
        if !is_active(host, SERVICE.unit)? {
            break;
        }
        host.sleep(END_POLL_INTERVAL);
    }
    Ok(())
}

/// Goes on from where the note says, up to the reboot or the end. Returns the stage that it has reached.
pub async fn go_on(context: Context<'_>) -> Result<Option<Stage>, PatchError> {
    let note = PatchNote::load_if_intact(context)?;
    let Some(mut note) = note.filter(|note| note.progress.stage.activity().is_some()) else {
        return Ok(SERVICE.remove(context).map(|()| None)?);
    };
    if let Err(error) = carry_out(context, &mut note).await {
        note.reach(context, Stage::Failed(Diagnostic::of(&error).one_line()))?;
        SERVICE.remove(context)?;
        return Err(error);
    }
    if note.progress.stage != Stage::Rebooting {
        SERVICE.remove(context)?;
    }
    Ok(Some(note.progress.stage))
}

async fn carry_out(context: Context<'_>, note: &mut PatchNote) -> Result<(), PatchError> {
    let host = context.host;
    let take = async || Permit::take(context, Operation::PatchContinue).await;
    let permit = Poll::shared().retry(Deadline::after(LOCK_TIMEOUT), take).await?;
    let has_rebooted = boot_id(host)? != note.boot;
    let outage = Outage::of(&Component::ALL);
    if note.progress.stage == Stage::Updating {
        // After a power cut, the reboot is still to come.
        note.boot = boot_id(host)?;
        // Other nodes should not wait for their turn meanwhile.
        updates::wait_for_lock(context)?;
        Disruption::begin(context, &permit, &outage).await?.outlast().await;
        let reboots = update(context, note).and_then(|()| {
            Ok(note.order.reboot.is_due(note.has_kernel || RebootNeed::observe(host)?.is_owed))
        });
        if matches!(reboots, Ok(true)) {
            // The other members may have changed meanwhile.
            return reboot(context, note, Disruption::begin(context, &permit, &outage).await?).await;
        }
        let updated = reboots.and_then(|_| restart_outdated(context, note));
        if updated.is_err() {
            let _ = end_turn(context, &permit).await;
        }
        updated?;
    } else if note.progress.stage == Stage::Rebooting && !has_rebooted {
        host.service(ServiceAction::Start, KUBELET)?;
        return Err(PatchError::NotRebooted);
    }
    note.reach(context, Stage::Returning)?;
    // A kubelet that was stopped before the patch would never report the node as Ready.
    if !is_active(host, KUBELET)? {
        host.service(ServiceAction::Start, KUBELET)?;
    }
    let (node, minutes) = (this_node::name(context).await, RETURN_TIMEOUT.as_secs() / 60);
    let works = Poll::patient()
        .retry(Deadline::after(RETURN_TIMEOUT), async || require_return(context, note, &node).await);
    let client = works.await.map_err(|lack| PatchError::NotBack { minutes, lack })?;
    end_turn(context, &permit).await?;
    drain::reopen(&client, &node, Deadline::after(API_TIMEOUT), context.reporter).await?;
    Ok(note.reach(context, Stage::Done { has_rebooted: boot_id(host)? != note.boot })?)
}

async fn end_turn(context: Context<'_>, permit: &Permit) -> Result<(), PatchError> {
    Disruption::begin(context, permit, &Outage::of_members()).await?.end().await;
    Ok(())
}

fn update(context: Context<'_>, note: &mut PatchNote) -> Result<(), PatchError> {
    if let [program, arguments @ ..] = note.order.command.as_slice() {
        return match context.host.act(Action::Maintain { program, arguments }) {
            Err(HostError::Failed { status, .. })
                if Path::new(program).ends_with("zypper") && ZYPPER_SUCCESSES.contains(&status.as_str()) =>
            {
                note.has_kernel |= status == ZYPPER_SUCCESSES[0];
                Ok(note.save(context)?)
            }
            ended => Ok(ended?),
        };
    }
    let (updates, _) = Updates::find(context, note.order.with_runtime, KeyRenewal::Lasting)?;
    note.has_kernel |= updates.has_kernel();
    note.save(context)?;
    updates.install(context)
}

/// Restarts the services that run replaced code. The processes show what a resumed run still has to restart.
fn restart_outdated(context: Context<'_>, note: &mut PatchNote) -> Result<(), PatchError> {
    for outdated in restarts::observe(context.host)?.into_iter().filter(OutdatedUnit::is_due) {
        note.restarted.insert(outdated.unit.clone());
        note.save(context)?;
        restarts::restart(context.host, &outdated.unit)?;
    }
    restarts::require_running(context.host, &note.restarted)
}

async fn reboot(
    context: Context<'_>,
    note: &mut PatchNote,
    mut disruption: Disruption,
) -> Result<(), PatchError> {
    note.reach(context, Stage::Rebooting)?;
    disruption.outlast().await;
    let rebooted = async {
        if this_node::has_control_plane(context.host) {
            StaticPodHost::observe(context.host, API_TIMEOUT).stop_for_boot(context, &disruption).await?;
        }
        Ok(context.host.act(Action::Reboot)?)
    };
    // The kubelet has stopped, so that it starts nothing again.
    rebooted.await.inspect_err(|_| drop(context.host.service(ServiceAction::Start, KUBELET)))
}

/// Says what the node still lacks.
async fn require_return(context: Context<'_>, note: &PatchNote, node: &str) -> Result<Client, String> {
    let (host, said) = (context.host, |error: &dyn host::Explain| Diagnostic::of(error).one_line());
    let present = parameters(host);
    if let Some(path) = note.parameters.iter().find(|path| !present.contains(path)) {
        return Err(format!("{} is no longer 1", path.display()));
    }
    if let Some(own) = this_node::api_server_endpoint(host) {
        let server = administrator(host, Some(&local_url(&own))).await.ok_or("admin.conf cannot be used")?;
        // That includes its etcd member.
        if !server.health("/readyz").await.is_ok_and(|(status, _)| status.is_success()) {
            return Err("its API server is not ready".into());
        }
    }
    let client = client(context).await.map_err(|e| said(&e))?;
    let path = ObjectPath::collection("v1", "Node", "").map_err(|e| e.to_string())?.named(node);
    let object = client.get(&path).await.map_err(|e| said(&e))?;
    // The status from before the reboot stays visible for a while.
    let is_current = object["status"]["nodeInfo"]["bootID"] == boot_id(host).map_err(|e| said(&e))?;
    if is_current && is_ready(&object) {
        Ok(client)
    } else {
        Err("its kubelet has not reported it Ready".into())
    }
}

impl Reboot {
    pub(crate) fn is_due(self, is_needed: bool) -> bool {
        self == Self::Always || (self == Self::Auto && is_needed)
    }
}

#[cfg(test)]
mod tests {
    use host::service::Query;
    use kubeadm::testbed::fake_host::{FakeHost, output};
    use kubeadm::testbed::{Testbed, stored};

    use super::super::processes::tests::{LIBRARY, add_process};
    use super::super::{OutdatedReason, conclude};
    use super::*;

    #[test]
    fn a_patch_ends_with_what_it_has_restarted_and_what_is_still_outdated() {
        let mut machine = FakeHost::ready();
        machine.file("/var/lib/kubewright/patch.json", stored("patch/patch.json"));
        for (id, unit) in [(7, "cron.service"), (8, "dbus.service")] {
            add_process(&mut machine, id, "any", &format!("/system.slice/{unit}"), &[LIBRARY]);
            machine.says(&format!("{:?}", Query::ServiceRestart(unit)), output(true, "LoadState=loaded\n"));
        }
        let testbed = Testbed::new(machine);
        let ((outcome, again), _) = testbed.run(async |context| {
            let load = || PatchNote::load(context).unwrap().unwrap();
            restart_outdated(context, &mut load()).unwrap();
            assert_eq!(conclude(context).unwrap(), None);
            load().reach(context, Stage::Done { has_rebooted: false }).unwrap();
            (conclude(context).unwrap().unwrap(), conclude(context).unwrap())
        });
        assert_eq!((Vec::from_iter(outcome.restarted), again), (vec!["cron.service".into()], None));
        // No process of this machine ever ends, and the outcome does not trust the restart.
        let reasons: Vec<_> = outcome.outdated.iter().map(|it| it.reason).collect();
        assert_eq!(reasons, [OutdatedReason::Due, OutdatedReason::Disruptive]);
    }
}
