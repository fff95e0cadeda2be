//! `encryption continue`: performs the current step on this node, and advances the plan once all nodes have done so.

use std::path::Path;
use std::time::Duration;

use cluster::artifacts::layout::API_SERVER_MANIFEST;
use cluster::artifacts::static_pod::Component;
use cluster::artifacts::upload_certs::KUBEADM_CERTS;
use cluster::etcd::KeyName;
use cluster::kube::{Deadline, Wait};
use host::files::FileSpec;
use host::{Diagnostic, Secret};
use kubeadm::actions::components::disruption::{Disruption, Outage};
use kubeadm::actions::components::static_pod_host::StaticPodHost;
use kubeadm::actions::host::former_copy;
use kubeadm::context::event::Item;
use kubeadm::notes::Note;
use kubeadm::observed::encryption::hash;
use kubeadm::situation::{Operation, Permit};
use kubeadm::{Context, Event};
use tokio::time::sleep;

use super::EncryptionError;
use super::earlier_values::{clear_databases, clear_databases_or_warn, delete_upgrade_copies, warn_of_logs};
use super::former_keys;
use super::keyring::Keyring;
use super::plan::{Plan, Step};
use super::rewrite::rewrite;
use super::servers::{Server, report, survey};
use super::site::{Site, system_object};
use super::wiring::Wiring;

/// The interval between two polls of the API servers. It is long because their metrics are megabytes in size.
const SERVER_POLL_INTERVAL: Duration = Duration::from_secs(4);

/// The timeouts of a run.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// The timeout for an API server to restart or to load a file. It checks the file once a minute.
    pub server: Duration,
    /// The timeout for the other nodes in each step. With `None`, the run ends instead of waiting.
    pub others: Option<Duration>,
}

/// How a run has ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EncryptionOutcome {
    /// The cluster already meets the goal, and no change is unfinished.
    NothingToDo,
    /// All API servers now have only this key.
    Finished {
        key: KeyName,
        /// How many objects this run has rewritten.
        rewritten: usize,
    },
    /// This node has done what it can, and the command must now be run on `nodes`.
    Awaited { step: Step, nodes: Vec<String> },
}

/// Resumes the unfinished change on this node, if there is one.
pub async fn resume(context: Context<'_>, limits: Limits) -> Result<EncryptionOutcome, EncryptionError> {
    let site = Site::observe(context, limits.server).await?;
    let permit = Permit::take(context, Operation::EncryptionContinue).await?;
    carry_out(&site, &permit, limits).await
}

/// Carries out the stored plan. Each round reads the plan again, because other nodes change it too.
pub(super) async fn carry_out(
    site: &Site<'_>,
    permit: &Permit,
    limits: Limits,
) -> Result<EncryptionOutcome, EncryptionError> {
    let (mut target, mut rewritten, mut announced) = (None, 0, None);
    let mut last_file = None;
    let mut waiting: Option<(Step, Vec<String>, Deadline<'_>)> = None;
    while let Some(mut plan) = Plan::load(site).await? {
        let step = plan.step;
        let keyring = |step| plan.keyring(step).map_err(|fault| site.unusable(fault));
        let (now, last) = (keyring(step)?, keyring(Step::Drop)?);
        target = Some(last.writer.key());
        last_file = Some(hash(plan.file_of(Step::Drop)));
        if announced.replace(step) != Some(step) {
            site.context.say(format!("encryption {}, {}.", plan.wanted.verb(), step.title()));
        }
        let nodes = match take_step(site, permit, &plan, &now).await? {
            StepResult::PlanChanged => continue,
            StepResult::After(node) => vec![node],
            StepResult::Here if !plan.written.contains(&site.node) => {
                // An API server could not start again with a KMS that it rejects, so one tries it before the others get it.
                if step == Step::Read && last.writer.is_kms() && plan.written.is_empty() {
                    wait_until_loaded(site, &plan).await?;
                }
                plan.written.insert(site.node.clone());
                plan.store(site).await?;
                continue;
            }
            StepResult::Here => match nodes_behind(site, &plan, limits).await? {
                Some(nodes) => nodes,
                None => continue,
            },
        };
        if nodes.is_empty() {
            rewritten += end_step(site, permit, plan, (&now, &last)).await?;
            continue;
        }
        let Some(limit) = limits.others else { return Ok(EncryptionOutcome::Awaited { step, nodes }) };
        let earlier = waiting.take().filter(|(earlier, ..)| *earlier == step);
        if earlier.as_ref().is_none_or(|(_, earlier, _)| *earlier != nodes) {
            site.context
                .say(format!("Waiting for `kubewright encryption continue` on {}.", nodes.join(", ")));
        }
        let deadline = earlier.map_or_else(|| Deadline::after(limit), |(.., deadline)| deadline);
        if deadline.passed() {
            return Err(EncryptionError::OthersBehind { nodes, limit });
        }
        waiting = Some((step, nodes, deadline));
        sleep(SERVER_POLL_INTERVAL).await;
    }
    // The plan also disappears if another node gives the change up.
    if last_file.is_some() && last_file != site.context.host.read(&site.path)?.map(|it| hash(&it)) {
        return Err(EncryptionError::Aborted);
    }
    Ok(target.map_or(EncryptionOutcome::NothingToDo, |key| EncryptionOutcome::Finished { key, rewritten }))
}

/// The result of attempting a step on this node.
enum StepResult {
    /// The node has the file.
    Here,
    /// The API server has to restart, but must wait for the named node.
    After(String),
    /// The plan has to be read again.
    PlanChanged,
}

async fn take_step(
    site: &Site<'_>,
    permit: &Permit,
    plan: &Plan,
    now: &Keyring,
) -> Result<StepResult, EncryptionError> {
    let (context, used) = (site.context, site.used_file()?);
    for used in used.iter().chain(&site.stranded_file().await?) {
        let Some(wider) = plan.including(used.content.expose()).map_err(|fault| used.unusable(fault))? else {
            continue;
        };
        context.say(format!(
            "{} has further keys. They are added, and the change starts again.",
            used.path.display()
        ));
        wider.store(site).await?;
        return Ok(StepResult::PlanChanged);
    }
    let wiring = Wiring::new(&site.path, now);
    let manifest = wiring.manifest(&site.manifest()?)?;
    let former = context.host.read(&site.path)?.map(Secret::new);
    let is_written = former.as_ref().is_some_and(|former| former.expose() == plan.file());
    if manifest.is_some() || !is_written {
        site.check_plugins(now).await?;
    }
    let outage = Outage::of(&[Component::KubeApiServer]);
    if manifest.is_some() {
        outage.check(context).await?;
    }
    if manifest.is_some() && plan.restarting.as_ref() != Some(&site.node) {
        return enter_in_plan(site, plan).await;
    }
    // In the first step other nodes may lack the file, and could not start with a manifest that names it.
    if plan.step != Step::Read {
        wiring.store(site).await?;
    }
    if !is_written {
        // This precedes the file, after which no run returns to this node.
        if plan.step == Step::Drop && now.writer.key().encrypts() {
            delete_upgrade_copies(context)?;
        }
        if used.is_none_or(|used| used.path != site.path) {
            former_copy::keep(context.host, context.reporter, &site.path, plan.file())?;
        } else {
            forget_uploaded(site).await?;
        }
        former.iter().try_for_each(|former| former_keys::keep(context, former.expose(), now))?;
        // Keys that a restore has borrowed are the plan's from now on.
        Note::KeysBeforeRestore.of(context).remove(context.host)?;
        context.host.write_file(&FileSpec::new(&site.path, 0o600, plan.file()))?;
    }
    if let Some(manifest) = manifest {
        Disruption::during(context, permit, &outage, async |it| restart(site, it, &manifest, former).await)
            .await?;
        // Before the restart, the API server may have been unable to read the Secret.
        forget_uploaded(site).await?;
    }
    Ok(StepResult::Here)
}

/// The other nodes on which the command has to run in this step. Once all have the file, this one waits for their API servers,
/// which so share the minute until they read it. `None` if another node has changed the plan meanwhile.
async fn nodes_behind(
    site: &Site<'_>,
    plan: &Plan,
    limits: Limits,
) -> Result<Option<Vec<String>>, EncryptionError> {
    let wanted = hash(plan.file());
    let (deadline, mut announced) =
        (Deadline::after(limits.others.unwrap_or(site.limit).min(site.limit)), None);
    loop {
        let mut behind = survey(site).await?;
        behind.retain(|server| !server.has(&wanted));
        let is_own_behind = behind.extract_if(.., |server| server.name == site.node).count() > 0;
        let is_loading = |server: &Server| plan.written.contains(&server.name) && server.report.is_ok();
        let names = |servers: &[Server]| Vec::from_iter(servers.iter().map(|server| server.name.clone()));
        let others = Vec::from_iter(behind.extract_if(.., |server| !is_loading(server)));
        if !plan.is_current(site).await? {
            return Ok(None);
        }
        // A run that waits for the other nodes does not keep them from getting the file.
        if is_own_behind && (others.is_empty() || limits.others.is_some()) {
            wait_until_loaded(site, plan).await?;
            continue;
        }
        if !others.is_empty() || behind.is_empty() || deadline.passed() {
            return Ok(Some(names(if others.is_empty() { &behind } else { &others })));
        }
        let loading = names(&behind).join(", ");
        if announced.as_ref() != Some(&loading) {
            site.context
                .say(format!("Waiting for the API servers of {loading}, which read the keys once a minute."));
            announced = Some(loading);
        }
        sleep(SERVER_POLL_INTERVAL).await;
    }
}

/// Deletes the `upload-certs` Secret. A node that joined with the keys of an earlier step would write values that the
/// others cannot read.
async fn forget_uploaded(site: &Site<'_>) -> Result<(), EncryptionError> {
    let uploaded = system_object("Secret", KUBEADM_CERTS)?;
    if site.ask(async || site.client.delete(&uploaded).await).await? {
        site.context.say("The uploaded certificates lack the new keys, and were deleted. Upload them again before a control-plane node joins.");
    }
    Ok(())
}

/// Names this node in the plan as the one that restarts. Unlike the Lease, the entry outlasts a run that is killed.
/// The entry of a node counts no longer when its API server is ready with the file, or when the node is removed.
async fn enter_in_plan(site: &Site<'_>, plan: &Plan) -> Result<StepResult, EncryptionError> {
    let wanted = hash(plan.file());
    let restarts =
        |it: &Server| plan.restarting.as_ref() == Some(&it.name) && !(it.has(&wanted) && it.is_ready());
    if let Some(server) = survey(site).await?.into_iter().find(restarts) {
        return Ok(StepResult::After(server.name));
    }
    let mut plan = plan.clone();
    plan.restarting = Some(site.node.clone());
    plan.store(site).await?;
    Ok(StepResult::PlanChanged)
}

/// Restarts the API server with a new manifest. If it does not become healthy, restores the previous manifest and file.
async fn restart(
    site: &Site<'_>,
    disruption: &Disruption,
    manifest: &str,
    former: Option<Secret<Vec<u8>>>,
) -> Result<(), EncryptionError> {
    let (context, name) = (site.context, Component::KubeApiServer);
    let pods = StaticPodHost::observe(context.host, site.limit);
    pods.runtime().await?;
    let old = context.host.read(Path::new(API_SERVER_MANIFEST))?.ok_or(EncryptionError::NoControlPlane)?;
    context.say(format!("Restarting the API server of {}.", site.node));
    let Err(failure) = pods.put(context, disruption, &site.api, &[(name, manifest.as_bytes())]).await else {
        let message = format!("The API server of {} has restarted.", site.node);
        context.tell(Item::new("api-server", &site.node, "restarted", message).into());
        return Ok(());
    };
    context.say("The API server is not healthy. Rolling back its manifest.");
    if let Some(former) = former {
        context.host.write_file(&FileSpec::new(&site.path, 0o600, former.expose()))?;
    }
    if let Err(e) = pods.put(context, disruption, &site.api, &[(name, &old)]).await {
        let reason = Diagnostic::of(&e).one_line();
        context.tell(Event::warning(format!(
            "the API server is not healthy with its former manifest either: {reason}"
        )));
    }
    Err(failure.into())
}

async fn wait_until_loaded(site: &Site<'_>, plan: &Plan) -> Result<(), EncryptionError> {
    let (wanted, deadline) = (hash(plan.file()), Deadline::after(site.limit));
    let mut has_waited = false;
    loop {
        let seen = match report(&site.client).await {
            Ok(report) if report.file.as_ref() == Some(&wanted) => break,
            Ok(report) if report.file.is_some() => "it still uses another version of the file".to_owned(),
            Ok(_) => "its metrics name no such file".to_owned(),
            Err(e) => e.cause(),
        };
        if deadline.passed() {
            let (node, path) = (site.node.clone(), site.path.clone());
            return Err(EncryptionError::NotLoaded { node, path, limit: site.limit, seen });
        }
        if !std::mem::replace(&mut has_waited, true) {
            let awaited = format!("the API server of {}, which reads the keys once a minute", site.node);
            site.context.tell(Event::Waiting(Wait { awaited, cause: seen, left: site.limit }));
        }
        sleep(SERVER_POLL_INTERVAL).await;
    }
    if has_waited {
        let message = format!("The API server of {} has loaded the keys.", site.node);
        site.context.tell(Item::new("api-server", &site.node, "loaded", message).into());
    }
    Ok(())
}

/// Ends a step that all API servers have taken. Returns how many objects were rewritten.
async fn end_step(
    site: &Site<'_>,
    permit: &Permit,
    mut plan: Plan,
    (now, last): (&Keyring, &Keyring),
) -> Result<usize, EncryptionError> {
    let mut rewritten = 0;
    match plan.step {
        Step::Read => plan.step = Step::Write,
        Step::Write => {
            let kms_key_id = common_kms_key(site, now).await?;
            // Give requests that an API server began with the old key time to reach etcd.
            sleep(SERVER_POLL_INTERVAL).await;
            rewritten = rewrite(site, (now, last), kms_key_id).await?;
            // An API server that joined meanwhile may have written with the old key. The next round waits for it.
            if !survey(site).await?.iter().all(|server| server.has(&hash(plan.file()))) {
                return Ok(rewritten);
            }
            plan.step = Step::Drop;
        }
        Step::Drop => return finish(site, permit, &plan, last).await.map(|()| 0),
    }
    plan.written.clear();
    plan.store(site).await?;
    Ok(rewritten)
}

/// Removes the earlier values from etcd, and only then the plan, so that an interrupted run resumes here.
async fn finish(
    site: &Site<'_>,
    permit: &Permit,
    plan: &Plan,
    last: &Keyring,
) -> Result<(), EncryptionError> {
    if !last.writer.key().encrypts() {
        return plan.remove(site).await.map(drop);
    }
    Disruption::during(site.context, permit, &Outage::of_members(), async |disruption| {
        // Another node may have finished while this one waited for the lock.
        if Plan::load(site).await?.is_some() {
            clear_databases(site.context, disruption).await?;
            warn_of_logs(site.context, last)?;
            // The plan has the new key, sealed with a key that every earlier backup has. So its last revision must go too.
            if plan.remove(site).await? && !last.writer.is_kms() {
                clear_databases_or_warn(site.context, disruption).await;
            }
        }
        Ok(())
    })
    .await
}

/// If a KMS writes, waits until all API servers use its current key, and returns the id of that key.
async fn common_kms_key(site: &Site<'_>, keyring: &Keyring) -> Result<Option<String>, EncryptionError> {
    let Some(plugin) = keyring.writer.plugin() else { return Ok(None) };
    let (deadline, mut has_waited) = (Deadline::after(site.limit), false);
    loop {
        let key_id = site.kms_key_id(&plugin).await?;
        let wanted = hash(key_id.as_bytes());
        // An API server is ready only once it has a new seed for the key that its plugin reports.
        let uses = |server: &Server| {
            server
                .report
                .as_ref()
                .is_ok_and(|it| it.is_ready && it.kms_keys.get(plugin.name) == Some(&wanted))
        };
        let nodes: Vec<String> =
            survey(site).await?.into_iter().filter(|it| !uses(it)).map(|it| it.name).collect();
        if nodes.is_empty() {
            return Ok(Some(key_id));
        }
        if deadline.passed() {
            return Err(EncryptionError::OtherKmsKey { nodes, key_id });
        }
        if !std::mem::replace(&mut has_waited, true) {
            site.context
                .say(format!("Waiting for {} to use the key {key_id:?} of the KMS.", nodes.join(", ")));
        }
        sleep(SERVER_POLL_INTERVAL).await;
    }
}
