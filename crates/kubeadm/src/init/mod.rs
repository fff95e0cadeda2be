//! `init`: sets up the first control-plane node of a cluster.
//!
//! [`run`] resolves the configuration, renders all files, makes a plan, and executes it. Corresponds to upstream's
//! `cmd/kubeadm/app/cmd/init.go` and its phases.
//!
//! The manifests of the controller manager and the scheduler are written only once the API server responds, and both may take their
//! Leases before it has created the roles for that (`actions/cluster/first_leases.rs`). A phase that runs alone writes them at once.

mod config;
mod error;
mod external_ca;
mod inheritance;
mod own_cluster;
mod position;
mod request;
mod restored;
mod trial;
mod whole;

use std::path::{Path, PathBuf};

use cluster::api::endpoint::local_url;
use cluster::api::internal::InitConfiguration;
use cluster::api::token::BootstrapTokenString;
use cluster::artifacts::layout::{ADMIN_KUBECONFIG, KUBELET_DIR, MANIFESTS_DIR};
use host::Secret;
use pki::CertificateKey;

use crate::control_plane::plan::{AuthorityKeys, InitInputs, Layout, PHASES, Upload, plan_init};
pub use error::InitError;
pub use request::InitRequest;
pub use restored::{SavedHost, write_restored_files};

use crate::actions::act::{DryRun, Executor};
use crate::actions::certificates::key_forge::KeyForge;
use crate::actions::cluster::api::ApiAccess;
use crate::actions::etcd::founding::prevent_empty_etcd_cluster;
use crate::change::{Change, forge_for};
use crate::config::selection::{MissingPhases, Selection};
use crate::context::event::Notice;
use crate::control_plane::artifacts::{self, Artifacts};
use crate::control_plane::{certificate_timers, hardened, replaced_files};
use crate::join_command::{ClusterAddress, cluster_address};
use crate::plan::overlay::Overlay;
use crate::plan::{Plan, dry_run, run as carry_out};
use crate::preflight::run_checks;
use crate::{Context, network};

use crate::observed::manifest::Manifest;
use crate::observed::manifest_notes::ManifestNotes;
use crate::situation::{Operation, Permit};
use config::Loaded;
use restored::SavedNode;

/// The result of `init`.
#[derive(Debug)]
pub enum InitReport {
    /// One phase was run.
    Phase,
    /// The control plane existed already; nothing was changed.
    AlreadyDone,
    /// The control plane is running, and other nodes can join.
    Joinable(Joinable),
    /// A dry run has shown all changes, including how other nodes would join.
    DryRun(Option<Joinable>),
}

/// What other nodes need to join the new cluster.
#[derive(Debug)]
pub struct Joinable {
    /// The endpoint and the CA hashes.
    pub cluster: ClusterAddress,
    pub kubeconfig: PathBuf,
    /// The bootstrap tokens, one for each join command. `None` stands for a token that must not be printed.
    pub tokens: Vec<Option<Secret<String>>>,
    /// The cluster has a control-plane endpoint, so more control-plane nodes can join.
    pub shared_endpoint: bool,
    /// The key of uploaded certificates, if they were uploaded.
    pub certificate_key: Option<ShownKey>,
    /// Other nodes should join with `--hardened` too.
    pub hardened: bool,
    /// A Pod network is set up on this node.
    pub has_network: bool,
}

/// The certificate key, unless the user asked not to print it.
#[derive(Debug)]
pub enum ShownKey {
    Shown(Secret<String>),
    Withheld,
}

/// Sets up a control plane, or runs one phase of `init`.
pub async fn run(context: Context<'_>, request: &InitRequest) -> Result<InitReport, InitError> {
    let mut loaded = resolve(context, request).await?;
    let selection = select(request, &mut loaded.config);
    let saved = if request.phase.is_none() { SavedNode::load(context, &mut loaded.config)? } else { None };
    let config = &loaded.config;
    let overlay = Overlay::over(context.host);
    // A dry run sees only the overlay, so no step can change the real host.
    let host = if config.dry_run { &overlay } else { context.host };
    let init = Init::new(Context { host, ..context }, request, config, selection, saved)?;
    let (artifacts, notes) = init.render(&loaded.last_pods).await?;
    let plan = init.plan(&artifacts, &loaded.generated_tokens)?;
    if request.print_manifest {
        init.print_addons()
    } else if config.dry_run {
        let report = init.dry_run(&overlay, &plan).await?;
        if let Some(directory) = &init.layout.dry_run_directory {
            overlay.write_out(context.host, directory)?;
        }
        Ok(report)
    } else if init.selection.is_whole() {
        init.whole(&plan, &artifacts, &notes, &loaded.intent).await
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
    let own_cluster = own_cluster::observe(context, request).await?;
    let is_stored = own_cluster.is_some();
    let mut loaded = config::load(context, request, own_cluster).await?;
    own_cluster::check_new_keys(context, request, &loaded.config, is_stored)?;
    if request.hardened {
        hardened::add_settings(&mut loaded.config);
    }
    if request.phase.as_deref().is_some_and(|phase| phase.starts_with("upload-config")) {
        inheritance::of_features(context, &mut loaded.config)?;
    }
    if let Some(network) = &request.network {
        network::require(context, network, &loaded.config.cluster.networking.pod_subnet).await?;
    }
    Ok(loaded)
}

/// The join command contains a token and, if certificates were uploaded, their key, so it depends on those phases.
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
    // A phase that is named explicitly runs even if the configuration skips it.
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

/// Where files go. As with kubeadm, a dry run that leaves files puts all of them into one directory.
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

/// One run of `init`, with its resolved settings.
struct Init<'a> {
    context: Context<'a>,
    request: &'a InitRequest,
    config: &'a InitConfiguration,
    layout: Layout,
    selection: Selection,
    authority_keys: AuthorityKeys,
    upload: Upload,
    /// The node that a whole run puts back, after a restore.
    saved: Option<SavedNode>,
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
        saved: Option<SavedNode>,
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
        Ok(Self {
            context,
            request,
            config,
            layout,
            selection,
            authority_keys: owners.cluster,
            upload,
            saved,
        })
    }

    fn is_hardened(&self) -> bool {
        self.request.hardened || self.saved.as_ref().is_some_and(SavedNode::is_hardened)
    }

    /// Renders all files and objects before anything is changed, and returns what the node has to note of its manifests.
    async fn render(&self, last_pods: &[Manifest]) -> Result<(Artifacts, ManifestNotes), InitError> {
        let context = self.context;
        let has_etcd_user = self.saved.as_ref().map_or(self.request.hardened, SavedNode::has_etcd_user);
        let etcd_user = has_etcd_user.then(|| artifacts::plan_etcd_user(context)).transpose()?;
        let mut artifacts =
            artifacts::render(context, self.config, self.authority_keys, &self.selection, etcd_user)?;
        let notes = match &self.saved {
            Some(saved) => {
                saved.replace_rendered(context, self.config, self.authority_keys, &mut artifacts)?
            }
            None => {
                inheritance::of_manifests(context, self.config, &self.selection, last_pods, &mut artifacts)
                    .await?
            }
        };
        if let Some(manifest) = artifacts.etcd.take() {
            let manifest = prevent_empty_etcd_cluster(context.host, manifest).await?;
            inheritance::check_quorum(context, &self.selection, &manifest).await?;
            artifacts.etcd = Some(manifest);
        }
        let notes = notes.with_kubelet(artifacts.kubelet.note());
        Ok((artifacts, notes))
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
            allows_new_keys: self.request.allows_new_keys,
            upload: &self.upload,
            generated_tokens,
            show_tokens: self.request.show_tokens,
            selection: &self.selection,
            trial: trial::plan(self.context, self.config, artifacts),
            hardened: self.is_hardened().then(|| hardened::plan(self.context.host, true)).transpose()?,
        };
        let mut plan = plan_init(self.config, &inputs);
        if let Some(saved) = &self.saved {
            self.adapt_plan(saved, artifacts, &mut plan)?;
        } else {
            trial::add_first_start(self.context, self.config, &mut plan);
        }
        Ok(plan)
    }

    /// Runs one phase. The administrator decides the order of single phases, so nothing is resumed or refused.
    async fn phase(&self, plan: &Plan<Change>) -> Result<InitReport, InitError> {
        let _permit = Permit::for_part(self.context, Operation::InitPhase)?;
        if self.selection.includes("preflight") {
            run_checks::init(self.context, self.config, &Default::default()).await?;
        }
        replaced_files::keep(self.context, plan)?;
        let mut executor = self.executor(self.forge(plan));
        carry_out(&mut executor, plan, None).await?;
        Ok(self.joinable(executor.tokens())?.map_or(InitReport::Phase, InitReport::Joinable))
    }

    /// Performs a dry run on an in-memory overlay of the host.
    async fn dry_run(&self, overlay: &Overlay<'_>, plan: &Plan<Change>) -> Result<InitReport, InitError> {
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

    /// Starts generating all keys that the plan needs, on all processors.
    fn forge(&self, plan: &Plan<Change>) -> KeyForge {
        let changes = plan.steps.iter().flat_map(|step| &step.changes);
        forge_for(self.context.host, self.config.cluster.key_algorithm(), changes)
    }

    fn joinable(&self, made: &[BootstrapTokenString]) -> Result<Option<Joinable>, InitError> {
        if !self.selection.includes("show-join-command") {
            return Ok(None);
        }
        // If the `bootstrap-token` phase did not run, show the tokens from the configuration.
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
            hardened: self.is_hardened(),
            has_network: network::is_set_up(self.context.host)?,
        }))
    }
}
