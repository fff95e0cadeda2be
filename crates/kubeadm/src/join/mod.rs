//! `join`: adds this host to a cluster, as a worker or a control-plane node.
//!
//! [`run`] loads the configuration, runs preflight checks, discovers the cluster, makes a plan, and executes it.
//! Corresponds to upstream's `cmd/kubeadm/app/cmd/join.go` and its phases.
//!
//! A control-plane node runs the steps of `init` (`control_plane/plan`) under the names that `join` has for them. It also adds an etcd
//! member as a learner, and promotes it when it has caught up. Nodes that join at once take turns. If one is killed, another cleans up.

mod cluster_state;
mod config;
mod control_plane;
mod discovery;
mod discovery_file;
mod error;
mod plan;
mod position;
mod readiness;
mod request;
pub mod trust;
mod windows;

use std::borrow::Cow;
use std::iter;
use std::path::Path;

use cluster::api::System;
use cluster::api::internal::{Etcd, InitConfiguration, JoinConfiguration, JoinControlPlane};
use cluster::api::v1beta4::types::FileDiscovery;
use cluster::artifacts::kubeconfig::Kubeconfig;
use cluster::artifacts::kubelet::TaintedBy;
use cluster::artifacts::layout::{ADMIN_KUBECONFIG, KUBELET_DIR, KUBELET_KUBECONFIG};
use cluster::kube::{Client, Deadline};
use pki::{Certificate, KeyAlgorithm};

pub use error::JoinError;
pub use plan::PHASES;
pub use request::{ClusterSource, JoinRequest};

use crate::actions::act::{DryRun, Executor};
use crate::actions::certificates::key_forge::KeyForge;
use crate::actions::cluster::api::ApiAccess;
use crate::actions::components::former_control_plane;
use crate::actions::etcd::disk;
use crate::actions::kubelet::registration;
use crate::actions::rehearsal;
use crate::change::{Change, Run, forge_for};
use crate::config::selection::Selection;
use crate::control_plane::artifacts::kubelet::KubeletArtifacts;
use crate::control_plane::edits;
use crate::control_plane::{artifacts, certificate_timers, hardened, kept_patches, replaced_files};
use crate::observed::administrator_flags;
use crate::observed::manifest_notes::ManifestNotes;
use crate::plan::overlay::Overlay;
use crate::plan::{Plan, Step, dry_run, run as carry_out};
use crate::preflight::checks::SharedCertificates;
use crate::preflight::run_checks;
use crate::situation::{Operation, Permit, records};
use crate::{Context, Difference, joining_machine};

use control_plane::ControlPlane;
use plan::{Directories, JoinInputs, plan_control_plane, plan_worker};
use position::Position;

/// The result of `join`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JoinReport {
    /// The node has joined.
    Joined,
    /// The node has joined, and runs a control plane.
    ControlPlaneJoined {
        /// etcd runs on the control-plane nodes, so this node has added a member.
        stacked_etcd: bool,
    },
    /// The node had joined before; nothing was changed.
    AlreadyDone,
    /// One phase was run.
    Phase,
    /// A dry run has shown all changes.
    DryRun,
}

/// The phases in which a worker does anything; the others are for control-plane nodes.
const WORKER_PHASES: [&str; 3] = ["preflight", "kubelet-start", "kubelet-wait-bootstrap"];

/// Joins a cluster, or runs one phase of `join`.
pub async fn run(context: Context<'_>, request: &JoinRequest) -> Result<JoinReport, JoinError> {
    let request = with_cluster_source(context, request)?;
    let loaded = config::load(context, &request)?;
    let config = &loaded.config;
    windows::check_request(context, config.control_plane.is_some(), request.hardened)?;
    let selection = match &request.phase {
        Some(phase) => Selection::only(phase),
        None if request.skip_phases.is_empty() => Selection::all_but(&config.skip_phases, PHASES)?,
        None => Selection::all_but(&request.skip_phases, PHASES)?,
    };
    let whole = selection.is_whole();
    let phases = if config.control_plane.is_some() { PHASES } else { &WORKER_PHASES };
    let Some(phase) = phases.iter().copied().find(|phase| selection.includes(phase)) else {
        return Ok(if whole { JoinReport::Joined } else { JoinReport::Phase });
    };
    let overlay = Overlay::over(context.host);
    // A dry run sees only the overlay, so no step can change the real host.
    let host = if config.dry_run { &overlay } else { context.host };
    let run_context = Context { host, ..context };
    let directories = &directories(run_context, config);
    let join = Join {
        context: run_context,
        config,
        selection: &selection,
        phase,
        hardened: request.hardened,
        certificate_timers: request.certificate_timers && whole,
        directories,
    };
    if config.dry_run {
        let report = join.dry_run(&overlay).await?;
        if let Some(directory) = &directories.dry_run {
            overlay.write_out(context.host, directory)?;
        }
        return Ok(report);
    }
    let operation =
        if config.control_plane.is_some() { Operation::JoinControlPlane } else { Operation::Join };
    let run = Run::open(context, records::JOIN, Permit::on_host(context, operation)?)?;
    // The administrator decides the order of single phases, so nothing is resumed or refused.
    let position = if whole {
        position::observe(context, config, &run.earlier, &loaded.intent)?
    } else {
        Position::Fresh
    };
    if position == Position::Finished {
        registration::confirm(context).await.map_err(JoinError::NoNode)?;
        return Ok(JoinReport::AlreadyDone);
    }
    let Prepared { plan, keys, report, timers, notes } = join.prepare(&position).await?;
    if whole {
        run.note_before(&[directories.authority.parent().unwrap_or(Path::new("/"))])?;
        run.begin(loaded.intent.recorded())?;
        // No control plane of an earlier cluster may start again at the next boot.
        former_control_plane::forget(context)?;
        run.forget_former_node()?;
    }
    let api = ApiAccess::new(ADMIN_KUBECONFIG.into(), None, config.timeouts.kubernetes_api_call);
    let mut executor =
        Executor::new(context, keys, api, config.node_registration.cri_socket.clone()).permitted(&run.permit);
    if !whole {
        replaced_files::keep(context, &plan)?;
        carry_out(&mut executor, &plan, None).await?;
        return Ok(JoinReport::Phase);
    }
    run.carry_out(&mut executor, &plan).await?;
    notes.map(|notes| notes.save(context)).transpose()?;
    disk::require_at_boot(context)?;
    kept_patches::save(context, config.patches_directory.as_deref(), &Selection::everything())?;
    if let Some(timers) = timers {
        certificate_timers::set_up(context, &run, &mut executor, &timers).await?;
    }
    run.end()?;
    Ok(report)
}

/// Makes phases that have no discovery flags use `admin.conf` as their discovery file.
fn with_cluster_source<'a>(
    context: Context<'_>,
    request: &'a JoinRequest,
) -> Result<Cow<'a, JoinRequest>, JoinError> {
    if request.cluster_source == ClusterSource::Flags {
        return Ok(Cow::Borrowed(request));
    }
    if context.host.info(Path::new(ADMIN_KUBECONFIG))?.is_none() {
        return Err(JoinError::NoAdminKubeconfig { path: ADMIN_KUBECONFIG.into() });
    }
    let mut request = request.clone();
    request.join.discovery.file = Some(FileDiscovery { kube_config_path: ADMIN_KUBECONFIG.into() });
    request.join.discovery.bootstrap_token = None;
    Ok(Cow::Owned(request))
}

/// The plan, and the report to return once it has been executed.
struct Prepared {
    plan: Plan<Change>,
    keys: KeyForge,
    report: JoinReport,
    /// The plan for the certificate timers, which a control-plane node gets after it has joined.
    timers: Option<Plan<Change>>,
    /// What the node notes of its manifests and of its kubelet's configuration.
    notes: Option<ManifestNotes>,
}

/// One run of `join`, with its resolved settings.
struct Join<'a> {
    context: Context<'a>,
    config: &'a JoinConfiguration,
    selection: &'a Selection,
    /// The first selected phase. Discovery errors are attributed to it.
    phase: &'static str,
    hardened: bool,
    certificate_timers: bool,
    directories: &'a Directories,
}

/// The cluster that discovery has found, and this node's identity in it.
struct Discovered<'a> {
    /// The context of the run, acting as the kubeadm release of the cluster unless the user chose another one.
    context: Context<'a>,
    bootstrap: Kubeconfig,
    /// A client with the credentials of `bootstrap`.
    client: Client,
    cluster: InitConfiguration,
    host_name: String,
    node_name: String,
}

impl<'a> Join<'a> {
    /// Checks the host, discovers the cluster, and plans the join.
    async fn prepare(&self, position: &Position) -> Result<Prepared, JoinError> {
        let Join { context, config, selection, .. } = *self;
        if selection.includes("preflight") {
            run_checks::join(context, config, position.exempt()).await?;
        }
        let discovered = self.discover().await?;
        // A resumed run may have registered the Node already, but only if the kubelet has its kubeconfig.
        if *position == Position::Fresh || !context.host.exists(Path::new(KUBELET_KUBECONFIG)) {
            self.check_new_node(&discovered).await?;
        }
        let is_control_plane = config.control_plane.is_some();
        // DIFFERS: kubeadm does not write the audit policy, without which the API server of a hardened cluster cannot start.
        let follows_cluster =
            is_control_plane || (context.does(Difference::JoinsHardened) && context.host.windows().is_none());
        let is_hardened =
            self.hardened || (follows_cluster && hardened::is_complete_in(&discovered.cluster.cluster));
        let hardening = is_hardened.then(|| hardened::plan(context.host, is_control_plane)).transpose()?;
        match &config.control_plane {
            Some(node) => {
                if selection.includes("preflight") {
                    let published =
                        readiness::published_rotation(&discovered.bootstrap).into_iter().collect();
                    Operation::JoinControlPlane.check_in(context, &discovered.client, published).await?;
                    self.check_control_plane(node, &discovered.cluster, position).await?;
                }
                self.prepare_control_plane(node, &discovered, hardening.as_ref())
            }
            None => self.prepare_worker(&discovered, hardening.as_ref()),
        }
    }

    /// Finds the cluster, and fetches its configuration.
    async fn discover(&self) -> Result<Discovered<'a>, JoinError> {
        let Join { context, config, phase, .. } = *self;
        let (bootstrap, connected) = discovery::discover(context, config)
            .await
            .map_err(|source| JoinError::Discovery { phase, source })?;
        windows::check_server(context, &bootstrap).await?;
        let (mut cluster, client) = cluster_state::fetch(context, &bootstrap, connected, config)
            .await
            .map_err(|source| JoinError::ClusterState { phase, source })?;
        let host_name = context.host.facts()?.host_name;
        let node_name = administrator_flags::node_name(context.host, &config.node_registration, &host_name)?;
        if config.control_plane.is_some() {
            // The Node that gets the control-plane label, and the etcd member, have the name that the kubelet registers.
            cluster.node_registration.name.clone_from(&node_name);
        }
        let release = cluster.cluster.release;
        Ok(Discovered {
            context: Context { release, ..context },
            bootstrap,
            client,
            cluster,
            host_name,
            node_name,
        })
    }

    /// Checks that the node's name is free, and compares the machine with the other nodes.
    async fn check_new_node(&self, discovered: &Discovered<'_>) -> Result<(), JoinError> {
        let Discovered { context, client, node_name, .. } = discovered;
        if self.selection.includes("kubelet-start") {
            if self.config.dry_run {
                for notice in rehearsal::found_no_node(node_name, context.release) {
                    context.tell(notice.into());
                }
            }
            let deadline =
                Deadline::after(self.config.timeouts.kubernetes_api_call).told_to(&context.reporter);
            cluster_state::check_name(client, node_name, deadline)
                .await
                .map_err(|source| JoinError::ClusterState { phase: "kubelet-start", source })?;
        }
        if self.selection.includes("preflight") {
            let ignored = &self.config.node_registration.ignore_preflight_errors;
            run_checks::kubelet_for_cluster(*context, &discovered.cluster, ignored)?;
            if context.does(Difference::ComparesWithOtherNodes) {
                joining_machine::warn(*context, client, node_name, ignored).await?;
            }
        }
        Ok(())
    }

    fn prepare_worker(
        &self,
        discovered: &Discovered<'_>,
        hardening: Option<&Step<Change>>,
    ) -> Result<Prepared, JoinError> {
        let Discovered { context, bootstrap, cluster, host_name, .. } = discovered;
        let keys = KeyForge::on_demand(KeyAlgorithm::EcdsaP256);
        if self.phase == "preflight" && !self.selection.is_whole() {
            let plan = Plan { operation: "join", steps: Vec::new() };
            return Ok(Prepared { plan, keys, report: JoinReport::Phase, timers: None, notes: None });
        }
        let (patches, told) = artifacts::load_patches(*context, self.config.patches_directory.as_deref())?;
        let mut kubelet =
            artifacts::kubelet_artifacts(*context, cluster, host_name, TaintedBy::Kubelet, &patches)?;
        kubelet.told.splice(..0, told);
        windows::check_settings(*context, &kubelet.config())?;
        let write_ca = authority_is_missing(*context, &self.directories.authority, bootstrap)?;
        let inputs = JoinInputs { write_ca, ..self.inputs(discovered, &kubelet, hardening) };
        Ok(Prepared {
            plan: plan_worker(self.config, &inputs),
            keys,
            report: JoinReport::Joined,
            timers: None,
            notes: Some(ManifestNotes::default().with_kubelet(kubelet.note())),
        })
    }

    fn prepare_control_plane(
        &self,
        node: &JoinControlPlane,
        discovered: &Discovered<'_>,
        hardening: Option<&Step<Change>>,
    ) -> Result<Prepared, JoinError> {
        let Join { config, selection, directories, .. } = *self;
        let (context, cluster) = (discovered.context, &discovered.cluster);
        let etcd_user = hardening.map(|_| artifacts::plan_etcd_user(context)).transpose()?;
        let control_plane =
            ControlPlane::render(context, config, node, cluster, directories, selection, etcd_user)?;
        let inputs = self.inputs(discovered, &control_plane.artifacts().kubelet, hardening);
        let plan = plan_control_plane(config, &control_plane, &inputs);
        let changes = plan.steps.iter().flat_map(|step| &step.changes);
        let keys = forge_for(context.host, cluster.cluster.key_algorithm(), changes);
        let stacked_etcd = matches!(cluster.cluster.etcd, Etcd::Local(_));
        let report = JoinReport::ControlPlaneJoined { stacked_etcd };
        let timers = || certificate_timers::plan("join", &cluster.cluster.certificates_dir);
        Ok(Prepared {
            plan,
            keys,
            report,
            timers: self.certificate_timers.then(timers),
            notes: Some(
                edits::first_notes(control_plane.artifacts(), cluster).with_kubelet(inputs.kubelet.note()),
            ),
        })
    }

    /// The inputs that the plans of both kinds of node share.
    fn inputs<'b>(
        &'b self,
        discovered: &'b Discovered<'_>,
        kubelet: &'b KubeletArtifacts,
        hardening: Option<&'b Step<Change>>,
    ) -> JoinInputs<'b> {
        JoinInputs {
            cluster: &discovered.cluster.cluster,
            bootstrap: &discovered.bootstrap,
            client: &discovered.client,
            kubelet,
            node: &discovered.node_name,
            write_ca: false,
            directories: self.directories,
            selection: self.selection,
            hardened: hardening,
        }
    }

    /// Checks what only a control-plane node needs.
    async fn check_control_plane(
        &self,
        node: &JoinControlPlane,
        cluster: &InitConfiguration,
        position: &Position,
    ) -> Result<(), JoinError> {
        let certificates = match node.certificate_key.as_str() {
            "" => SharedCertificates::Copied,
            _ => SharedCertificates::Downloaded,
        };
        readiness::check(self.context, cluster, certificates)?;
        if certificates == SharedCertificates::Copied {
            readiness::check_keys(self.context, cluster).await?;
        }
        let exempt = position.exempt_of_control_plane(&cluster.cluster.etcd);
        Ok(run_checks::join_control_plane(self.context, cluster, certificates, &exempt).await?)
    }

    /// Performs a dry run on an in-memory overlay of the host.
    async fn dry_run(&self, overlay: &Overlay<'_>) -> Result<JoinReport, JoinError> {
        let Prepared { plan, keys, timers, .. } = self.prepare(&Position::Fresh).await?;
        let mut dry_run = DryRun::new(self.context, overlay, keys);
        for plan in iter::once(&plan).chain(&timers) {
            carry_out(&mut dry_run, plan, None).await?;
        }
        Ok(if self.selection.is_whole() { JoinReport::DryRun } else { JoinReport::Phase })
    }
}

/// Where files go. As with kubeadm, a dry run that leaves files puts all of them into one directory.
fn directories(context: Context<'_>, config: &JoinConfiguration) -> Directories {
    let left = || dry_run::directory(context, dry_run::Operation::Join);
    match config.dry_run.then(left).flatten() {
        None => Directories {
            kubelet: KUBELET_DIR.into(),
            authority: System::of(context.host).path(&config.ca_cert_path),
            dry_run: None,
        },
        Some(directory) => Directories {
            authority: directory.join("ca.crt"),
            kubelet: directory.clone(),
            dry_run: Some(directory),
        },
    }
}

/// Whether the CA certificate has to be written.
///
/// DIFFERS: `kubewright` requires an existing CA certificate to be the cluster's. kubeadm keeps whichever it finds.
fn authority_is_missing(
    context: Context<'_>,
    path: &Path,
    bootstrap: &Kubeconfig,
) -> Result<bool, JoinError> {
    let Some(existing) = context.host.read(path)? else { return Ok(true) };
    let ca = bootstrap.current_cluster().map(|(_, cluster)| cluster.ca_data()).unwrap_or_default();
    let same = match (Certificate::parse_all_pem(&existing), Certificate::parse_all_pem(&ca)) {
        (Ok(ours), Ok(theirs)) => ours == theirs,
        _ => false,
    };
    if same || !context.does(Difference::RefusesForeignCa) {
        Ok(false)
    } else {
        Err(JoinError::ForeignAuthority { path: path.to_path_buf() })
    }
}
