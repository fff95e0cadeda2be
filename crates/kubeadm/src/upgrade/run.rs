//! `upgrade apply` and `upgrade node`: resolve, check, plan, execute, report.

use std::path::Path;

use cluster::artifacts::kubelet::TaintedBy;
use cluster::artifacts::patches::Patches;
use host::Diagnostic;

use super::drain_and_replace::{self, ControlPlaneHost, Programs};
use super::gates::webhooks;

use super::error::UpgradeError;
use super::interrupted::{self, BACKUPS, CERTIFICATES, VERSION, WORDS};
use super::kubelet_files::KubeletFiles;
use super::removals::{self, Removals};
use super::request::UpgradeRequest;
use super::resolve::{Upgrade, resolve, stage};
use super::settings::{self, Settings};
use super::steps::{ControlPlane, Inputs, plan, static_pod_host};
use super::versions::Versions;
use super::{given, guard, kept_copies, kept_sizes, roll_out, waiting_addons, windows_proxy};
use crate::actions::act::{DryRun, Executor};
use crate::actions::certificates::key_forge::KeyForge;
use crate::actions::cluster::api::ApiAccess;
use crate::actions::components::neighbours::{self, Outdated};
use crate::actions::error::ChangeError;
use crate::actions::etcd::disk;
use crate::actions::etcd::founding::prevent_empty_etcd_cluster;
use crate::actions::host::etcd_user;
use crate::actions::kubelet::former_kubelet;
use crate::actions::node::drain;
use crate::actions::unit;
use crate::change::{Change, Run, foresee};
use crate::config::remembered::Remembered;
use crate::config::selection::Selection;
use crate::context::backup_first::BackupFirst;
use crate::context::event::upgrade::Scope;
use crate::context::event::{Warning, WarningPrefix};
use crate::control_plane::addon_patches::{NodePatches, SharedPatches};
use crate::control_plane::artifacts::{self, Artifacts};
use crate::control_plane::edits::{self, Inherited};
use crate::control_plane::kept_patches;
use crate::control_plane::plan::{AuthorityKeys, InitInputs, Layout, PHASES, Planner, Upload};
use crate::observed::{self_hosted, this_node};
use crate::plan::overlay::Overlay;
use crate::plan::{Interpreter, Plan, RunError, RunState, record_failure, run as carry_out};
use crate::situation::{Operation, records};
use crate::{Context, Difference};

/// The result of an upgrade.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum UpgradeReport {
    /// The control plane of this node has this version.
    Upgraded(String),
    /// A single phase has run, or `upgrade node` has finished.
    Done,
    /// A dry run has shown all changes.
    DryRun,
}

/// Runs `upgrade apply` or `upgrade node`. A resumed run takes no second `backup`.
pub async fn upgrade(
    context: Context<'_>,
    request: &mut UpgradeRequest<'_>,
    backup: BackupFirst<'_>,
) -> Result<UpgradeReport, UpgradeError> {
    if guard::is_self(context.host) {
        given::use_kept(context, request)?;
    }
    self_hosted::refuse::<UpgradeError>(context, "upgrade")?;
    let configured = settings::load(context, request.common.config.as_deref())?;
    let settings = Settings::merge(request, configured)?;
    let overlay = Overlay::over(context.host);
    let dry_context = Context { host: &overlay, ..context };
    // A dry run sees only the overlay, so no step can change the real host.
    let run_context = if settings.dry_run { dry_context } else { context };
    drain_and_replace::revive_runtime(run_context)?;
    let upgrade = resolve(run_context, request, settings).await?;
    Operation::Upgrade.check(run_context).await?;
    upgrade.check_direction(request.scope).await?;
    if upgrade.selection.includes("preflight") {
        upgrade.check(request).await?;
    }
    let shared = upgrade.shared_patches().await?;
    let (run, plan) = upgrade.plan(request, &shared).await?;
    upgrade.execute(run, plan, &shared, request, backup).await?;
    upgrade.forget_former(request.scope).await?;
    if !upgrade.settings.dry_run && context.does(Difference::PutsCertificatesToUse) {
        neighbours::refresh(context, Outdated::Restart).await;
    }
    Ok(upgrade.report(request.scope))
}

impl<'a> Upgrade<'a> {
    /// The patches that CoreDNS and kube-proxy have after this run.
    async fn shared_patches(&self) -> Result<SharedPatches, UpgradeError> {
        let Self { context, config, selection, .. } = self;
        if !context.does(Difference::KeepsPatches)
            || !this_node::has_control_plane(context.host)
            || !self.includes_addons()
        {
            return Ok(SharedPatches::default());
        }
        let own = NodePatches::observe(context.host, self.settings.patches.as_deref(), selection, config)?;
        let merged = own.merge(&self.client).await;
        let stage = "cannot read the patches of CoreDNS and kube-proxy";
        merged.map_err(|e| UpgradeError::Cluster { stage, source: e.into() })
    }

    fn includes_addons(&self) -> bool {
        self.selection.includes("addon/coredns") || self.selection.includes("addon/kube-proxy")
    }

    /// Whether the node's drain can precede the upgrade of its control plane.
    async fn is_drained_first(&self, scope: Scope) -> bool {
        match scope {
            Scope::Node => drain::is_drained(&self.client, &self.config.node_registration.name).await,
            // The drain might evict a webhook that has no other node, and without which the upgrade cannot end.
            Scope::Cluster => webhooks::needed(&self.client).await.is_ok_and(|needed| needed.is_empty()),
        }
    }

    /// Renders the node's files, takes the host lock, and plans the steps.
    async fn plan(
        &self,
        request: &UpgradeRequest<'_>,
        shared: &SharedPatches,
    ) -> Result<(Run<'a>, Plan<Change>), UpgradeError> {
        let (context, called_as) = (self.context, self.context.called_as);
        let (settings, selection, config) = (&self.settings, &self.selection, &self.config);
        let (patches, told) = artifacts::load_patches(context, config.patches_directory.as_deref())
            .map_err(|source| UpgradeError::Unrendered { phase: "kubelet-config", source })?;
        told.into_iter().for_each(|event| context.tell(event));
        let host_name = context.host.facts()?.host_name;
        let own = KubeletFiles::observe(context, config)?;
        let (instance, tainted_by) = (own.instance.clone(), TaintedBy::MarkControlPlane);
        let mut kubelet =
            artifacts::kubelet_artifacts_with(context, config, instance, &host_name, tainted_by, &patches)
                .map_err(|source| UpgradeError::Unrendered { phase: "kubelet-config", source })?;
        if selection.includes("kubelet-config") && context.does(Difference::KeepsPatches) {
            self.inherit_kubelet_settings(&mut kubelet, request.edits).await?;
        }
        let run = Run::open(context, records::UPGRADE, guard::take_over(context, Operation::Upgrade).await?)?;
        let goes_on = interrupted::goes_on(&run.earlier, &config.cluster.kubernetes_version);

        let kept = interrupted::kept(&run.earlier).filter(|_| goes_on);
        let kept_settings = interrupted::kept_settings(&run.earlier).filter(|_| goes_on);
        let time = context.clock.now().strftime("%Y-%m-%d-%H-%M-%S").to_string();
        let limit = settings.timeouts.kubelet_health_check;
        let has_control_plane = this_node::has_control_plane(context.host);
        let is_drained =
            has_control_plane && request.care.drain.is_some() && self.is_drained_first(request.scope).await;
        let version = &config.cluster.kubernetes_version;
        let pods = has_control_plane.then(|| ControlPlaneHost {
            pods: static_pod_host(config, settings),
            version,
            is_drained,
        });
        let resumed = goes_on.then_some(&run.earlier);
        let programs = match (&self.package, request.care.packages) {
            (Some(package), _) => Some(Programs::Bundle(package)),
            (None, true) => Some(Programs::Packages(config.cluster.kubernetes_version.parse()?)),
            (None, false) => None,
        };
        let around =
            drain_and_replace::plan(context, request.care.drain, programs, limit, pods, resumed).await?;
        let inputs = |control_plane| Inputs {
            scope: request.scope,
            called_as,
            config,
            settings,
            kubelet: &kubelet,
            own: &own,
            control_plane,
            time,
            kept,
            kept_settings,
            selection,
            around: &around,
        };
        if !has_control_plane {
            return Ok((run, plan(&inputs(None))));
        }
        let keys = AuthorityKeys::observe(context.host, Path::new(&config.cluster.certificates_dir))?;
        let inherited = self.inherit(request.edits).await?;
        if !selection.includes("preflight") || !context.does(Difference::ChecksBeforeUpgrade) {
            inherited.warn(context);
        }
        let mut rendered = self.render(keys, &inherited).await?;
        shared
            .apply(context, selection, &config.cluster.kubernetes_version, &mut rendered)
            .map_err(|source| UpgradeError::Unrendered { phase: "addon", source })?;
        self.prepare_addons(&mut rendered, &patches).await?;
        let removals = self.find_removals(&mut rendered).await?;
        let layout = Layout {
            certificates: (&config.cluster.certificates_dir).into(),
            admin_kubeconfig: self.kubeconfig.clone(),
            ..Layout::of_nodes()
        };
        let planning = InitInputs {
            layout: &layout,
            artifacts: &rendered,
            authority_keys: keys,
            allows_new_keys: false,
            upload: &Upload::No,
            generated_tokens: &[],
            show_tokens: false,
            selection,
            trial: None,
            hardened: None,
        };
        let planner = Planner::new(config, &planning);
        let (notes, present) = (inherited.notes, edits::present(context, |_| true)?);
        let control_plane =
            ControlPlane { artifacts: &rendered, planner: &planner, removals, notes, present };
        let steps = plan(&inputs(Some(control_plane)));
        Ok((run, steps))
    }

    /// Renders this node's control plane for the target version.
    async fn render(&self, keys: AuthorityKeys, inherited: &Inherited) -> Result<Artifacts, UpgradeError> {
        let (context, config) = (self.context, &self.config);
        let etcd_user = etcd_user::observe(context.host)?;
        let mut rendered = artifacts::render(context, config, keys, &as_init(&self.selection)?, etcd_user)?;
        inherited.apply_to(&mut rendered);
        if let Some(manifest) = rendered.etcd.take() {
            rendered.etcd = Some(prevent_empty_etcd_cluster(context.host, manifest).await?);
        }
        Ok(rendered)
    }

    /// Adapts the addons to the cluster's size.
    async fn prepare_addons(&self, rendered: &mut Artifacts, patches: &Patches) -> Result<(), UpgradeError> {
        if !self.includes_addons() {
            return Ok(());
        }
        let (phase, stage) = (Some("addon"), waiting_addons::UNDETERMINED);
        let versions = Versions::observe(&self.client).await;
        let versions = versions.map_err(|source| UpgradeError::Versions { phase, stage, source })?;
        if self.context.does(Difference::KeepsAddonSizes) {
            let kept = kept_sizes::keep(&self.client, &self.config, patches, rendered).await;
            let stage = "cannot read the sizes of CoreDNS and kube-proxy";
            kept.map_err(|source| UpgradeError::Versions { phase, stage, source })?;
        }
        if self.context.does(Difference::ReplacesManyProxies) {
            roll_out::size(&mut rendered.kube_proxy, versions.kubelets.values().map(Vec::len).sum());
        }
        let version = &self.config.cluster.kubernetes_version;
        if self.selection.includes("addon/kube-proxy") {
            let for_windows = windows_proxy::upgraded(self.context, &self.client, version).await;
            let stage = "cannot read kube-proxy for Windows nodes";
            rendered.kube_proxy.extend(for_windows.map_err(|source| UpgradeError::Versions {
                phase,
                stage,
                source,
            })?);
        }
        Ok(())
    }

    /// Finds what somebody has removed, and keeps kube-proxy's way to the API servers.
    async fn find_removals(&self, rendered: &mut Artifacts) -> Result<Removals, UpgradeError> {
        if !self.context.does(Difference::KeepsRemovals) {
            return Ok(Removals::default());
        }
        let failed =
            |source| UpgradeError::Versions { phase: Some("addon"), stage: "cannot read the addons", source };
        removals::keep_local_balancer(&self.client, &self.config.cluster, rendered).await.map_err(failed)?;
        Removals::observe(&self.client).await.map_err(failed)
    }

    /// Executes the plan, or shows it in a dry run.
    async fn execute(
        &self,
        run: Run<'_>,
        mut plan: Plan<Change>,
        shared: &SharedPatches,
        request: &UpgradeRequest<'_>,
        backup: BackupFirst<'_>,
    ) -> Result<(), UpgradeError> {
        let context = self.context;
        let UpgradeRequest { care, words, .. } = request;
        let keys = KeyForge::on_demand(self.config.cluster.key_algorithm());
        let mut api =
            ApiAccess::new(self.kubeconfig.clone(), None, self.settings.timeouts.kubernetes_api_call);
        if self.settings.dry_run {
            self.put_off_addons(&mut plan, &api).await?;
            let overlay = Overlay::over(context.host);
            return Ok(carry_out(&mut DryRun::new(context, &overlay, keys), &plan, None).await?);
        }
        foresee(context, &mut api, &plan).await?;
        let is_whole = self.selection.is_whole();
        if is_whole && !interrupted::goes_on(&run.earlier, &self.config.cluster.kubernetes_version) {
            backup.await?;
            run.forget_earlier()?;
        }
        // Outdated timer units are no reason to stop the upgrade.
        if is_whole && let Err(e) = unit::renew(context.host) {
            let reason = Diagnostic::of(&e).one_line();
            let warning = Warning::new(format!("Timers still run the old release of Kubewright: {reason}"));
            context.tell(warning.unfinished().prefixed(WarningPrefix::Phase("upgrade")).into());
        }
        // The guard is dropped before the lock, so it is stopped while it is still waiting.
        let _guard = if is_whole {
            guard::post(context, request.common.config.as_deref(), self.settings.patches.as_deref())?
        } else {
            None
        };
        if is_whole {
            let cluster = &self.config.cluster;
            let intent = [
                (VERSION, cluster.kubernetes_version.clone()),
                (WORDS, serde_json::to_string(&care.words(words, self.package.as_ref())).unwrap_or_default()),
                (CERTIFICATES, cluster.certificates_dir.clone()),
                (BACKUPS, interrupted::kubelet_backups(context.host)?.to_string()),
            ];
            let intent = intent.map(|(name, value)| (name.to_owned(), value));
            run.begin(intent.into())?;
        }

        let socket = self.config.node_registration.cri_socket.clone();
        let mut executor = Executor::new(context, keys, api, socket).permitted(&run.permit);
        let outcome = self.carry_out_steps(&mut executor, plan, is_whole.then_some(&run)).await;
        if let Err(RunError::Step { step, .. }) = &outcome {
            drain_and_replace::start_kubelet_after(context, step);
        }
        // After a failure before the point of no return, the old version is running and its backup is no longer needed.
        let is_over = match &outcome {
            Err(RunError::Step { source: ChangeError::RolledBack { remaining, .. }, .. }) => {
                remaining.is_none()
            }
            // An earlier run may have been killed with new manifests in place.
            Err(_) => {
                let fold = run.recorded()?;
                !interrupted::has_passed(&fold) && !interrupted::is_half_done(context.host, &fold)
            }
            Ok(()) => true,
        };
        if outcome.is_err() && is_over && request.scope == Scope::Cluster && care.drain.is_some() {
            drain_and_replace::undo_drain(context).await;
        }
        if outcome.is_ok() {
            disk::require_at_boot(context)?;
            shared.save(&self.client).await.map_err(|source| UpgradeError::Change {
                phase: "addon",
                step: "addon/patches".into(),
                source,
            })?;
            kept_patches::save(context, self.config.patches_directory.as_deref(), &self.selection)?;
        }
        if is_whole && is_over {
            run.end()?;
        }
        // A rollback needs the copies of an unfinished upgrade, and counts the others.
        if outcome.is_ok()
            && context.does(Difference::PrunesUpgradeCopies)
            && run.recorded()?.state != RunState::Unfinished
        {
            kept_copies::prune(context.host)?;
            former_kubelet::remove_copies(context.host)?;
        }
        Ok(outcome?)
    }

    /// Carries out the steps of the plan, and records them in `run`. Decides about the addons when they are due.
    async fn carry_out_steps(
        &self,
        executor: &mut Executor<'_>,
        mut plan: Plan<Change>,
        run: Option<&Run<'_>>,
    ) -> Result<(), RunError<ChangeError>> {
        let record = run.map(Run::record);
        let mut rest = waiting_addons::split_off(&mut plan);
        carry_out(executor, &plan, record).await?;
        let decided = self.put_off_addons(&mut rest, &executor.api).await;
        if let Err(RunError::Step { step, source, .. }) = &decided {
            // The error names the step of the first addon, so the events must show that it has started.
            rest.steps.iter().filter(|it| it.id == *step).for_each(|it| executor.enter(it));
            record_failure(record, step, source)?;
        }
        decided?;
        carry_out(executor, &rest, record).await?;
        let upgrades_proxy = |step| waiting_addons::upgrades_addon(step) && step.phase == "addon/kube-proxy";
        if self.context.does(Difference::PassesLostNodes) && rest.steps.iter().any(upgrades_proxy) {
            roll_out::pass_lost_nodes(self.context, &self.client).await;
        }
        Ok(())
    }

    async fn put_off_addons(
        &self,
        plan: &mut Plan<Change>,
        api: &ApiAccess,
    ) -> Result<(), RunError<ChangeError>> {
        let is_foreseen = self.settings.dry_run && self.selection.includes("control-plane");
        let foreseen = is_foreseen.then_some(self.config.cluster.kubernetes_version.as_str());
        let node = &self.config.node_registration.name;
        waiting_addons::put_off_unless_last(plan, (api, self.context.host), node, foreseen).await
    }

    /// Forgets the former configuration: the manifests now come from the cluster's current one, which later edits are
    /// compared with.
    async fn forget_former(&self, scope: Scope) -> Result<(), UpgradeError> {
        if self.former.is_none() || !self.selection.includes("control-plane") || self.settings.dry_run {
            return Ok(());
        }
        let forgotten = Remembered::forget_former(&self.client, &self.config.node_registration.name).await;
        forgotten.map_err(|e| UpgradeError::Cluster { stage: stage(scope), source: e.into() })
    }

    fn report(&self, scope: Scope) -> UpgradeReport {
        match scope {
            _ if self.settings.dry_run => UpgradeReport::DryRun,
            Scope::Cluster if self.selection.is_whole() => {
                UpgradeReport::Upgraded(self.config.cluster.kubernetes_version.clone())
            }
            _ => UpgradeReport::Done,
        }
    }
}

/// Maps the selected phases of `upgrade` to those of `init`. The selection decides which patches are read.
fn as_init(upgrade: &Selection) -> Result<Selection, UpgradeError> {
    const COUNTERPARTS: [(&str, &str); 5] = [
        ("control-plane", "control-plane"),
        ("etcd", "control-plane"),
        ("kubelet-start", "kubelet-config"),
        ("addon/coredns", "addon/coredns"),
        ("addon/kube-proxy", "addon/kube-proxy"),
    ];
    let absent = COUNTERPARTS.iter().filter(|(_, phase)| !upgrade.includes(phase));
    let skipped: Vec<String> = absent.map(|(phase, _)| (*phase).to_owned()).collect();
    Ok(Selection::all_but(&skipped, &PHASES)?)
}
