//! The first control-plane node of a cluster.
//!
//! [`run`] reads like the flow: configuration, facts, position, preflight, plan, interpreter, report. Answers to
//! upstream `cmd/kubeadm/app/cmd/init.go` and its phases.

mod config;
mod error;
mod external_ca;
mod position;
mod request;
mod trial;

use std::path::{Path, PathBuf};

use cluster::api::endpoint::local_url;
use cluster::api::internal::{Etcd, InitConfiguration};
use cluster::api::token::BootstrapTokenString;
use cluster::artifacts::layout::{ADMIN_KUBECONFIG, KUBELET_DIR, MANIFESTS_DIR};
use host::Secret;
use pki::CertificateKey;

use crate::control_plane::plan::{AuthorityKeys, InitInputs, Layout, PHASES, Upload, plan_init};
pub use error::InitError;
pub use request::InitRequest;

use crate::actions::act::{Beginning, DryRun, Executor};
use crate::actions::certificates::key_forge::KeyForge;
use crate::actions::cluster::api::ApiAccess;
use crate::actions::components::former_control_plane;
use crate::actions::error::ChangeError;
use crate::actions::etcd::founding::keep_from_founding;
use crate::change::{Change, Run, forge_for};
use crate::config::selection::{MissingPhases, Selection};
use crate::context::event::Notice;
use crate::context::lock;
use crate::control_plane::artifacts::{self, Artifacts};
use crate::control_plane::{certificate_timers, hardened};
use crate::join_command::{ClusterAddress, cluster_address};
use crate::plan::overlay::Overlay;
use crate::plan::{Plan, RunError, RunState, dry_run, run as carry_out};
use crate::preflight::{Exemptions, run_checks};
use crate::{Context, Difference, Event, network};

use crate::config::intent::Intent;
use config::Loaded;
use position::Position;

/// What `init` came to.
#[derive(Debug)]
pub enum InitReport {
    /// One phase was run.
    Phase,
    /// The control plane was there already; nothing was changed.
    AlreadyDone,
    /// The control plane is there, and this is how others join.
    Joinable(Joinable),
    /// Nothing was changed, and everything that would be was shown; how others would join is a part of that.
    DryRun(Option<Joinable>),
}

/// How others join a new cluster.
#[derive(Debug)]
pub struct Joinable {
    /// Where it is and whom to trust.
    pub cluster: ClusterAddress,
    pub kubeconfig: PathBuf,
    /// One join command each; `None`: not to be shown.
    pub tokens: Vec<Option<Secret<String>>>,
    /// The endpoint is shared, so that further control-plane nodes can join.
    pub shared_endpoint: bool,
    /// The key of uploaded certificates, if they were uploaded.
    pub certificate_key: Option<ShownKey>,
    /// Others should join with `--hardened` as well.
    pub hardened: bool,
    /// The Pods of this node have a network.
    pub has_network: bool,
}

/// A certificate key, or that it is not to be shown.
#[derive(Debug)]
pub enum ShownKey {
    /// It may be shown.
    Shown(Secret<String>),
    /// It may not.
    Withheld,
}

/// Sets up a control plane, or runs one phase of `init`.
pub async fn run(context: Context<'_>, request: &InitRequest) -> Result<InitReport, InitError> {
    let mut loaded = resolve(context, request).await?;
    let selection = select(request, &mut loaded.config);
    let config = &loaded.config;
    let overlay = Overlay::over(context.host);
    // A dry run sees only the overlay, so no step can change the real host.
    let host = if config.dry_run { &overlay } else { context.host };
    let init = Init::new(Context { host, ..context }, request, config, selection)?;
    let artifacts = init.render().await?;
    let plan = init.plan(&artifacts, &loaded.generated_tokens)?;
    if request.print_manifest {
        init.print_addons()
    } else if config.dry_run {
        let report = init.rehearse(&overlay, &plan).await?;
        if let Some(directory) = &init.layout.dry_run_directory {
            overlay.write_out(context.host, directory)?;
        }
        Ok(report)
    } else if init.selection.is_whole() {
        init.whole(&plan, &artifacts, &loaded.intent).await
    } else {
        init.phase(&plan).await
    }
}

/// Loads the configuration, and applies `--hardened` and `--network` to it.
async fn resolve(context: Context<'_>, request: &InitRequest) -> Result<Loaded, InitError> {
    // A single phase can be checked now. A full run is checked later, because the configuration may skip phases too.
    if let Some(phase) = &request.phase {
        require_dependencies(&Selection::only(phase))?;
    }
    let mut loaded = config::load(context, request).await?;
    if request.hardened {
        hardened::add_settings(&mut loaded.config);
    }
    if let Some(network) = &request.network {
        network::require(context, network, &loaded.config.cluster.networking.pod_subnet).await?;
    }
    Ok(loaded)
}

/// Where the intent has the version of the control plane.
const VERSION: &str = "ClusterConfiguration.kubernetesVersion";

/// The closing words tell a token and, if they were uploaded, the key of the certificates.
fn require_dependencies(selection: &Selection) -> Result<(), MissingPhases> {
    selection.require("show-join-command", &["bootstrap-token", "upload-certs"])
}

fn shown(upload: &Upload) -> Option<ShownKey> {
    match upload {
        Upload::No => None,
        Upload::Yes { show: false, .. } => Some(ShownKey::Withheld),
        Upload::Yes { key, .. } => Some(ShownKey::Shown(Secret::new(key.expose_hex().to_string()))),
    }
}

/// Disabling an addon and skipping its phase are the same thing, in both directions.
fn select(request: &InitRequest, config: &mut InitConfiguration) -> Result<Selection, InitError> {
    let mut skipped =
        if request.skip_phases.is_empty() { config.skip_phases.clone() } else { request.skip_phases.clone() };
    let skips = |phase: &str| skipped.iter().any(|skipped| skipped == phase);
    let (all, dns, proxy) = (skips("addon"), skips("addon/coredns"), skips("addon/kube-proxy"));
    config.cluster.dns.disabled |= all || dns;
    config.cluster.proxy_disabled |= all || proxy;
    // A phase that is run alone is run, whatever the configuration skips.
    if let Some(phase) = &request.phase {
        return Ok(Selection::only(phase));
    }
    if config.cluster.dns.disabled && !all && !dns {
        skipped.push("addon/coredns".into());
    }
    if config.cluster.proxy_disabled && !all && !proxy {
        skipped.push("addon/kube-proxy".into());
    }
    Ok(Selection::all_but(&skipped, &PHASES)?)
}

/// A dry-run that leaves files has one directory for all of them, as with the reference.
fn layout(context: Context<'_>, request: &InitRequest, config: &InitConfiguration) -> Layout {
    if config.dry_run
        && let Some(directory) = dry_run::directory(context, dry_run::Operation::Init)
    {
        return Layout::of_dry_run(directory);
    }
    Layout {
        certificates: config.cluster.certificates_dir.clone().into(),
        kubeconfigs: request.kubeconfig_directory.clone(),
        manifests: MANIFESTS_DIR.into(),
        kubelet: KUBELET_DIR.into(),
        admin_kubeconfig: request.kubeconfig.clone(),
        dry_run_directory: None,
    }
}

fn upload(request: &InitRequest, config: &InitConfiguration) -> Result<Upload, InitError> {
    if !request.upload_certs {
        return Ok(Upload::No);
    }
    let key = match config.certificate_key.as_str() {
        "" => CertificateKey::generate()?,
        digits => CertificateKey::from_hex(digits)?,
    };
    Ok(Upload::Yes { key, show: request.show_certificate_key })
}

/// One run, with everything that was decided before.
struct Init<'a> {
    context: Context<'a>,
    request: &'a InitRequest,
    config: &'a InitConfiguration,
    layout: Layout,
    selection: Selection,
    authority_keys: AuthorityKeys,
    upload: Upload,
}

impl<'a> Init<'a> {
    /// Decides where files go, who holds the CA keys, and whether certificates are uploaded.
    ///
    /// `selection` is still a `Result` because kubeadm rejects an unknown phase only after it has printed the Kubernetes version.
    fn new(
        context: Context<'a>,
        request: &'a InitRequest,
        config: &'a InitConfiguration,
        selection: Result<Selection, InitError>,
    ) -> Result<Self, InitError> {
        let layout = layout(context, request, config);
        let owners = external_ca::detect(context, config, &request.kubeconfig_directory)?;
        if request.upload_certs && [owners.cluster, owners.front_proxy].contains(&AuthorityKeys::External) {
            return Err(InitError::UploadOfExternal);
        }
        let upload = upload(request, config)?;
        if request.phase.is_none() {
            context.tell(Notice::KubernetesVersion(config.cluster.kubernetes_version.clone()).into());
        }
        let selection = selection?;
        if selection.is_whole() {
            require_dependencies(&selection)?;
        }
        Ok(Self { context, request, config, layout, selection, authority_keys: owners.cluster, upload })
    }

    /// Renders all files and objects before anything is changed.
    async fn render(&self) -> Result<Artifacts, InitError> {
        let context = self.context;
        let etcd_user = self.request.hardened.then(|| artifacts::plan_etcd_user(context)).transpose()?;
        let mut artifacts =
            artifacts::render(context, self.config, self.authority_keys, &self.selection, etcd_user)?;
        if let Some(manifest) = artifacts.etcd.take() {
            artifacts.etcd = Some(keep_from_founding(context.host, manifest).await?);
        }
        Ok(artifacts)
    }

    fn plan(
        &self,
        artifacts: &Artifacts,
        generated_tokens: &[BootstrapTokenString],
    ) -> Result<Plan<Change>, InitError> {
        let inputs = InitInputs {
            layout: &self.layout,
            artifacts,
            authority_keys: self.authority_keys,
            upload: &self.upload,
            generated_tokens,
            show_tokens: self.request.show_tokens,
            selection: &self.selection,
            trial: trial::plan(self.context, self.config, artifacts),
            hardened: self.request.hardened.then(|| hardened::plan(self.context.host, true)).transpose()?,
        };
        Ok(plan_init(self.config, &inputs))
    }

    /// The whole operation, recorded.
    async fn whole(
        &self,
        plan: &Plan<Change>,
        artifacts: &Artifacts,
        intent: &Intent,
    ) -> Result<InitReport, InitError> {
        let context = self.context;
        let run = Run::open(context, "init", lock::host_wide(context, "init")?)?;
        let earlier = &run.earlier;
        let mut api = self.api();
        let position =
            position::observe(context.host, &mut api, self.config, &self.layout, artifacts, earlier).await?;
        let mut recorded = earlier.intent.clone();
        if position == Position::Finished {
            // The control plane has been upgraded since, if the record has another version than its manifests.
            recorded.insert(VERSION.to_owned(), self.config.cluster.kubernetes_version.clone());
        }
        let differences = match earlier.state {
            // Without a record it was the manifests that told whose intent the earlier run had.
            RunState::None => Vec::new(),
            RunState::Unfinished | RunState::Finished => intent.differences(&recorded),
        };
        let of_other_intent = earlier.state == RunState::Unfinished && !differences.is_empty();
        if context.does(Difference::ComparesWithEarlierRun) {
            if position == Position::Finished && differences.is_empty() {
                return Ok(InitReport::AlreadyDone);
            }
            if of_other_intent {
                let began = earlier.began.clone().unwrap_or_default();
                return Err(InitError::OtherIntent { began, differences });
            }
        }
        let (beginning, exempt) = match position {
            Position::Unfinished(exempt) if !of_other_intent => {
                context.tell(Event::detail(1, "[init] resuming an earlier run with the same settings"));
                (Beginning::GoingOn, exempt)
            }
            // As `kubeadm` a run of other intent is judged by the reference's checks.
            _ => (Beginning::Anew, Exemptions::none()),
        };
        // Keys take long to make, and the checks mostly wait.
        let keys = self.forge(plan);
        if self.selection.includes("preflight") {
            run_checks::init(context, self.config, &exempt).await?;
        }
        let data = match &self.config.cluster.etcd {
            Etcd::Local(etcd) => Path::new(&etcd.data_dir),
            Etcd::External(_) => &self.layout.certificates,
        };
        run.note_before(&[&self.layout.certificates, data])?;
        run.begin(intent.recorded())?;
        // No control plane of an earlier cluster may start again at the next boot.
        former_control_plane::forget(context)?;
        let mut executor = self.executor(keys).beginning(beginning);
        let outcome = run.carry_out(&mut executor, plan).await;
        // Images and arguments are checked before anything is made, so that other settings can follow at once.
        if earlier.state == RunState::None
            && matches!(&outcome, Err(RunError::Step { source: ChangeError::Preflight(_), .. }))
        {
            run.forget_earlier()?;
        }
        outcome?;
        if self.request.certificate_timers {
            certificate_timers::set_up(context, &run, &mut executor, &self.timers()).await?;
        }
        run.end()?;
        Ok(self.joinable(executor.tokens())?.map_or(InitReport::Phase, InitReport::Joinable))
    }

    /// One phase. Phases run alone are the administrator's own order of things, so nothing is resumed or refused.
    async fn phase(&self, plan: &Plan<Change>) -> Result<InitReport, InitError> {
        let _lock = lock::of_parts(self.context, "init phase")?;
        if self.selection.includes("preflight") {
            run_checks::init(self.context, self.config, &Default::default()).await?;
        }
        let mut executor = self.executor(self.forge(plan));
        carry_out(&mut executor, plan, None).await?;
        Ok(self.joinable(executor.tokens())?.map_or(InitReport::Phase, InitReport::Joinable))
    }

    /// Everything, on an overlay that exists only in memory.
    async fn rehearse(&self, overlay: &Overlay<'_>, plan: &Plan<Change>) -> Result<InitReport, InitError> {
        if self.selection.includes("preflight") {
            run_checks::init(self.context, self.config, &Default::default()).await?;
        }
        let mut dry_run = DryRun::new(self.context, overlay, self.forge(plan));
        carry_out(&mut dry_run, plan, None).await?;
        if self.request.certificate_timers && self.selection.is_whole() {
            carry_out(&mut dry_run, &self.timers(), None).await?;
        }
        if let Some(network) = &self.request.network {
            let sentence =
                format!("Would install the Pod network {}, and wait until it works", network.name());
            self.context.tell(Notice::Would(sentence).into());
        }
        Ok(InitReport::DryRun(self.joinable(dry_run.tokens())?))
    }

    fn timers(&self) -> Plan<Change> {
        certificate_timers::plan("init", &self.config.cluster.certificates_dir)
    }

    fn print_addons(&self) -> Result<InitReport, InitError> {
        let printed = artifacts::print_addons(self.context, self.config, &self.selection)?;
        for text in printed {
            self.context.tell(Notice::AddonManifests(text).into());
        }
        Ok(InitReport::Phase)
    }

    fn api(&self) -> ApiAccess {
        let kubeconfig = &self.layout.admin_kubeconfig;
        let local =
            (kubeconfig == Path::new(ADMIN_KUBECONFIG)).then(|| local_url(&self.config.local_api_endpoint));
        ApiAccess::new(kubeconfig.clone(), local, self.config.timeouts.kubernetes_api_call)
    }

    fn executor(&self, keys: KeyForge) -> Executor<'_> {
        Executor::new(self.context, keys, self.api(), self.config.node_registration.cri_socket.clone())
    }

    /// Keys for everything that needs one, on all processors.
    fn forge(&self, plan: &Plan<Change>) -> KeyForge {
        let changes = plan.steps.iter().flat_map(|step| &step.changes);
        forge_for(self.context.host, self.config.cluster.key_algorithm(), changes)
    }

    fn joinable(&self, made: &[BootstrapTokenString]) -> Result<Option<Joinable>, InitError> {
        if !self.selection.includes("show-join-command") {
            return Ok(None);
        }
        // Where the phase that makes them does not take part, those that were asked for count.
        let asked = self.config.bootstrap_tokens.iter().map(|token| &token.token);
        let tokens: Vec<_> = if made.is_empty() { asked.collect() } else { made.iter().collect() };
        let show = |token: &BootstrapTokenString| {
            self.request.show_tokens.then(|| Secret::new(token.expose().to_string()))
        };
        Ok(Some(Joinable {
            cluster: cluster_address(self.context.host, &self.layout.admin_kubeconfig)?,
            kubeconfig: self.layout.admin_kubeconfig.clone(),
            tokens: tokens.into_iter().map(show).collect(),
            shared_endpoint: !self.config.cluster.control_plane_endpoint.is_empty(),
            certificate_key: shown(&self.upload),
            hardened: self.request.hardened,
            has_network: network::is_set_up(self.context.host)?,
        }))
    }
}
