//! The steps of a node upgrade, in order.

use std::path::{Path, PathBuf};

use cluster::api::endpoint;
use cluster::api::feature_gates::CONTROL_PLANE_KUBELET_LOCAL_MODE;
use cluster::api::internal::InitConfiguration;
use cluster::artifacts::{cluster_info, layout};
use cluster::release::Practice;

use super::drain_and_replace::Around;
use super::kubelet_files::{KubeletFiles, PAUSE_IMAGE};
use super::removals::Removals;
use super::settings::Settings;
use crate::actions::cluster::change::ClusterChange;
use crate::actions::components::change::ComponentChange;
use crate::actions::components::static_pod_host::StaticPodHost;
use crate::actions::components::trial::Trial;
use crate::actions::host::change::HostChange;
use crate::actions::host::files::FileContent;
use crate::actions::kubelet::change::KubeletChange;
use crate::actions::kubelet::new_settings::NewSettings;
use crate::change::{Change, StaticPods, UpgradeChange};
use crate::config::selection::Selection;
use crate::context::event::Notice;
use crate::context::event::upgrade::{Scope, UpgradeNotice};
use crate::control_plane::artifacts::Artifacts;
use crate::control_plane::artifacts::kubelet::KubeletArtifacts;
use crate::control_plane::plan::Planner;
use crate::control_plane::plan::in_cluster::apply;
use crate::observed::lifelines::Loss;
use crate::observed::manifest::Manifest;
use crate::observed::manifest_notes::ManifestNotes;
use crate::plan::{Plan, Step};
use crate::preflight::IgnoredChecks;
use crate::preflight::upgrade_check::UpgradeCheck;
use crate::situation::records::NO_RETURN;
use crate::{CalledAs, Difference};

/// The phases of `upgrade apply`, parents before their children, in the order of their execution.
pub const APPLY_PHASES: &[&str] = &[
    "preflight",
    "control-plane",
    "upload-config",
    "upload-config/kubeadm",
    "upload-config/kubelet",
    "kubeconfig",
    "kubelet-config",
    "bootstrap-token",
    "addon",
    "addon/coredns",
    "addon/kube-proxy",
    "post-upgrade",
];
/// The phases of `upgrade node`.
pub const NODE_PHASES: &[&str] = &[
    "preflight",
    "control-plane",
    "kubeconfig",
    "kubelet-config",
    "addon",
    "addon/coredns",
    "addon/kube-proxy",
    "post-upgrade",
];

/// What a plan is made from.
pub(super) struct Inputs<'a> {
    pub scope: Scope,
    pub called_as: CalledAs,
    pub config: &'a InitConfiguration,
    pub settings: &'a Settings,
    pub kubelet: &'a KubeletArtifacts,
    /// The kubelet's per-node files, which are edited instead of rendered.
    pub own: &'a KubeletFiles,
    /// The control plane; `None` on a worker node.
    pub control_plane: Option<ControlPlane<'a>>,
    /// The start time of the run, formatted for the names of backup directories.
    pub time: String,
    /// The directory in which an interrupted run has backed up the manifests.
    pub kept: Option<PathBuf>,
    /// The file in which an interrupted run has backed up the kubelet's configuration.
    pub kept_settings: Option<PathBuf>,
    pub selection: &'a Selection,
    /// The optional steps that drain the node and replace its binaries.
    pub around: &'a Around,
}

/// The additional inputs of a control-plane node.
pub(super) struct ControlPlane<'a> {
    pub artifacts: &'a Artifacts,
    pub planner: &'a Planner<'a>,
    pub removals: Removals,
    /// What the node remembers of the new manifests.
    pub notes: ManifestNotes,
    /// The manifests that are in place.
    pub present: Vec<Manifest>,
}

/// Plans the upgrade of a node.
pub(super) fn plan(inputs: &Inputs<'_>) -> Plan<Change> {
    let (before, kubelet_and_rest) = match &inputs.control_plane {
        Some(control_plane) => (inputs.control_plane(control_plane), inputs.rest(control_plane)),
        None => (skipped(), inputs.worker()),
    };
    let is_selected = |step: &Step<Change>| inputs.selection.includes(step.phase);
    let mut steps = Vec::from_iter(inputs.around.download.clone());
    steps.extend(before.into_iter().filter(is_selected));
    let mut rest = Vec::from_iter(kubelet_and_rest.into_iter().filter(is_selected));
    match (inputs.around.drain.clone(), inputs.scope) {
        // The drain follows all checks, and lets the new kubelet come with the control plane.
        (Some(Step { changes, .. }), Scope::Cluster) if inputs.around.kubelet.is_some() => {
            let drain = Step { id: "control-plane/drain".into(), phase: "control-plane", changes };
            steps.insert(steps.iter().take_while(|step| step.phase == "preflight").count(), drain);
        }
        // The changes of the cluster may need Pods of this node.
        (drain, Scope::Cluster) => rest.extend(drain),
        // Drain only after the control plane is upgraded, so that a rollback leaves the node's Pods untouched.
        (drain, Scope::Node) => steps.extend(drain),
    }
    steps.extend(rest);
    steps.extend(inputs.around.after.iter().cloned());
    Plan { operation: "upgrade", steps }
}

/// The static Pods of a control-plane node.
pub(super) fn static_pod_host(config: &InitConfiguration, settings: &Settings) -> StaticPodHost {
    StaticPodHost {
        manifests: layout::MANIFESTS_DIR.into(),
        api_server_address: config.local_api_endpoint.advertise_address.clone(),
        cri_socket: config.node_registration.cri_socket.clone(),
        limit: settings.timeouts.upgrade_manifests,
    }
}

/// The notices for the phases that a worker node skips.
fn skipped() -> Vec<Step<Change>> {
    let mut steps = vec![tell("preflight", UpgradeNotice::PrepullSkipped)];
    steps.extend(
        ["control-plane", "kubeconfig"].map(|phase| tell(phase, UpgradeNotice::NoControlPlane(phase))),
    );
    steps
}

fn say(notice: UpgradeNotice) -> Change {
    Change::say(notice.into())
}

fn environment() -> Change {
    Change::say(Notice::KubeletEnvironment(layout::KUBELET_FLAGS_ENV.into()))
}

/// The step that stands for a skipped phase.
pub(super) fn tell(phase: &'static str, notice: UpgradeNotice) -> Step<Change> {
    Step::one(format!("{phase}/skipped"), phase, say(notice))
}

/// Pulls the images of the new version, before anything is stopped.
fn images(control_plane: &ControlPlane<'_>) -> Vec<Step<Change>> {
    let mut steps = control_plane.planner.preflight();
    for change in steps.iter_mut().flat_map(|step| &mut step.changes) {
        if matches!(change, Change::Say(_)) {
            *change = say(UpgradeNotice::PullingImages);
        }
    }
    steps
}

fn bootstrap_token(control_plane: &ControlPlane<'_>) -> Step<Change> {
    const PHASE: &str = "bootstrap-token";
    let mut changes = vec![say(UpgradeNotice::ConfiguringTokens)];
    changes.extend(apply(&control_plane.artifacts.token_grants));
    changes.extend(
        cluster_info::readers().into_iter().filter(|_| !control_plane.removals.anonymous_discovery).map(
            |object| {
                Change::Cluster(ClusterChange::Object {
                    object: Box::new(object),
                    failure: "error creating RBAC rules for cluster-info",
                })
            },
        ),
    );
    Step { id: format!("{PHASE}/objects"), phase: PHASE, changes }
}

impl Inputs<'_> {
    fn file(&self, path: &str, content: &str) -> Change {
        Change::Host(HostChange::File(FileContent {
            path: path.into(),
            mode: self.own.mode(path),
            content: content.as_bytes().to_vec(),
            staging: None,
            notice: None,
        }))
    }

    /// The steps up to the point at which the new control plane is running.
    fn control_plane(&self, control_plane: &ControlPlane<'_>) -> Vec<Step<Change>> {
        let mut steps = images(control_plane);
        steps.extend(self.trial(control_plane));
        steps.extend(self.kubelet_flags());
        steps.extend(self.static_pods(control_plane));
        if self.scope == Scope::Cluster {
            steps.extend(control_plane.planner.upload_config());
        }
        steps.push(self.kubeconfig());
        steps
    }

    /// The steps after the control plane is upgraded.
    fn rest(&self, control_plane: &ControlPlane<'_>) -> Vec<Step<Change>> {
        let mut steps = vec![self.kubelet_config()];
        if self.scope == Scope::Cluster {
            steps.push(bootstrap_token(control_plane));
        }
        steps.extend(self.addons(control_plane));
        steps.extend(self.post_upgrade());
        steps
    }

    /// The steps of a worker node.
    fn worker(&self) -> Vec<Step<Change>> {
        let mut steps: Vec<_> = self.kubelet_flags().into_iter().collect();
        steps.push(self.kubelet_config());
        steps.extend(["addon/coredns", "addon/kube-proxy"].map(|phase| {
            tell(phase, UpgradeNotice::AddonSkipped { phase, reason: "Not a control plane node." })
        }));
        steps.extend(self.post_upgrade());
        steps
    }

    fn backup(&self, name: &str) -> PathBuf {
        Path::new(layout::TEMP_DIR).join(format!("kubeadm-{name}-{}", self.time))
    }

    /// The manifests to install.
    fn manifests(&self, control_plane: &ControlPlane<'_>) -> Vec<(&'static str, String)> {
        let Artifacts { etcd, control_plane, .. } = control_plane.artifacts;
        let etcd = etcd.iter().filter(|_| self.settings.etcd).map(|manifest| ("etcd", manifest.clone()));
        etcd.chain(control_plane.iter().cloned()).collect()
    }

    /// Starts each changed component once, only to print its version, while the old ones still run. This tests its arguments.
    fn trial(&self, control_plane: &ControlPlane<'_>) -> Option<Step<Change>> {
        const PHASE: &str = "preflight";
        let registration = &self.config.node_registration;
        let mut manifests = self.manifests(control_plane);
        let is_same = |old: &Manifest, (component, new): &(&str, String)| {
            old.component().name() == *component
                && Manifest::parse(new, old.component()).is_some_and(|it| it.pod() == old.pod())
        };
        manifests.retain(|new| !control_plane.present.iter().any(|old| is_same(old, new)));
        let trial = Trial {
            cri_socket: registration.cri_socket.clone(),
            cgroup_driver: None,
            manifests,
            remedy: "correct the patches, or the ClusterConfiguration: in the cluster file, or without one in the ConfigMap kubeadm-config; \
                     if only the old manifest has the argument, drop it with --manifest-edits=drop",
            ignored: IgnoredChecks::new(&registration.ignore_preflight_errors),
        };
        let step =
            Step::one(format!("{PHASE}/arguments"), PHASE, Change::Component(ComponentChange::Trial(trial)));
        self.called_as.does(Difference::TestsArguments).then_some(step)
    }

    fn static_pods(&self, control_plane: &ControlPlane<'_>) -> Vec<Step<Change>> {
        const PHASE: &str = "control-plane";
        let Self { config, settings, .. } = self;
        let version = config.cluster.kubernetes_version.clone();
        let pods = StaticPods {
            manifests: self.manifests(control_plane),
            site: static_pod_host(config, settings),
            backup: self.kept.clone().unwrap_or_else(|| self.backup("backup-manifests")),
            renew_certificates: settings.renew_certificates,
            cluster: config.cluster.clone(),
            accepted: Loss::ALL
                .into_iter()
                .filter(|it| UpgradeCheck::against(*it).is_named_in(&settings.ignored))
                .collect(),
            kubelet: self.around.kubelet.clone(),
        };
        let begin =
            UpgradeNotice::UpgradingControlPlane { version, limit: settings.timeouts.upgrade_manifests };
        let mut rest = vec![Change::Upgrade(UpgradeChange::Note(control_plane.notes.clone()))];
        if settings.renew_certificates {
            rest.push(Change::Upgrade(UpgradeChange::Renew(Box::new(config.cluster.clone()))));
        }
        if !settings.dry_run {
            rest.push(say(UpgradeNotice::ControlPlaneUpgraded));
        }
        // The first step is recorded as complete as soon as the new version is healthy. That is the point of no return.
        vec![
            Step {
                id: NO_RETURN.to_owned(),
                phase: PHASE,
                changes: vec![say(begin), Change::Upgrade(UpgradeChange::StaticPods(Box::new(pods)))],
            },
            Step { id: format!("{PHASE}/certificates"), phase: PHASE, changes: rest },
        ]
    }

    fn kubeconfig(&self) -> Step<Change> {
        const PHASE: &str = "kubeconfig";
        let local = self.config.local_api_endpoint.clone();
        let shared = endpoint::control_plane_url(&self.config.cluster.control_plane_endpoint, &local);
        let change = Change::Kubelet(KubeletChange::LocalServer {
            kubeconfig: layout::KUBELET_KUBECONFIG.into(),
            from: shared.map(|(url, _)| url).unwrap_or_default(),
            local,
        });
        let is_off = self.config.cluster.is_switched_off(CONTROL_PLANE_KUBELET_LOCAL_MODE);
        let changes = (!is_off).then_some(change).into_iter().chain([say(UpgradeNotice::KubeconfigUpgraded)]);
        Step { id: format!("{PHASE}/server"), phase: PHASE, changes: changes.collect() }
    }

    fn kubelet_config(&self) -> Step<Change> {
        const PHASE: &str = "kubelet-config";
        let current = PathBuf::from(layout::KUBELET_CONFIG);
        let backup = self.backup("kubelet-config").join("config.yaml");
        let mut changes = vec![
            say(UpgradeNotice::BackingUpKubeletConfig(backup.clone())),
            Change::Host(HostChange::CopyFile { from: current.clone(), to: backup.clone() }),
        ];
        let would_write = |path: &str, content: &str| {
            let notice = Notice::WouldWriteFile { path: path.into(), content: content.to_owned() };
            self.settings.dry_run.then(|| Change::say(notice))
        };
        // Write a setting to its new file before removing it from the old one.
        if let Some(instance) = &self.kubelet.instance {
            changes.push(self.file(layout::KUBELET_INSTANCE_CONFIG, instance));
            changes.extend(would_write(layout::KUBELET_INSTANCE_CONFIG, instance));
        }
        if let Some(moved) = &self.own.moved {
            if self.called_as.does(Difference::TestsKubeletSettings) {
                let to = NewSettings::flags_beside(&backup);
                changes
                    .push(Change::Host(HostChange::CopyFile { from: layout::KUBELET_FLAGS_ENV.into(), to }));
            }
            changes.extend([environment(), self.file(layout::KUBELET_FLAGS_ENV, moved)]);
        }
        changes.push(Change::Kubelet(KubeletChange::DefineService));
        changes.extend(self.kubelet.told.iter().cloned().map(Change::Say));
        changes.push(Change::say(Notice::KubeletConfiguration(current)));
        changes.push(self.file(layout::KUBELET_CONFIG, &self.kubelet.config()));
        changes.extend(would_write(layout::KUBELET_CONFIG, &self.kubelet.config()));
        if self.called_as.does(Difference::TestsKubeletSettings) {
            // kubeadm leaves it to the administrator to restart the kubelet with the new configuration.
            changes.push(Change::Kubelet(KubeletChange::Prove(NewSettings {
                address: self.kubelet.health_address(),
                port: self.kubelet.health_port(),
                limit: self.settings.timeouts.kubelet_health_check,
                former: self.kept_settings.clone().unwrap_or(backup),
            })));
        }
        changes.push(Change::Upgrade(UpgradeChange::KubeletNote(Box::new(self.kubelet.note()))));
        changes.push(say(UpgradeNotice::KubeletConfigUpgraded));
        Step { id: format!("{PHASE}/files"), phase: PHASE, changes }
    }

    /// The first phase that restarts the kubelet.
    fn restarts_kubelet(&self) -> &'static str {
        if self.control_plane.is_some() { "control-plane" } else { "kubelet-config" }
    }

    /// Removes the flag that the new kubelet rejects. This precedes any restart, because the new binary may be installed
    /// already.
    fn kubelet_flags(&self) -> Option<Step<Change>> {
        let phase = self.restarts_kubelet();
        let cleared = self.own.cleared.as_ref().filter(|_| !self.settings.dry_run)?;
        let changes = vec![self.keep_kubelet_flags(), self.file(layout::KUBELET_FLAGS_ENV, cleared)];
        Some(Step { id: format!("{phase}/kubelet-flags"), phase, changes })
    }

    fn kept_kubelet_flags(&self) -> PathBuf {
        self.backup("kubelet-env").join("kubeadm-flags.env")
    }

    fn keep_kubelet_flags(&self) -> Change {
        Change::Host(HostChange::CopyFile {
            from: layout::KUBELET_FLAGS_ENV.into(),
            to: self.kept_kubelet_flags(),
        })
    }

    /// Reports the removal of the pause image flag in the phase in which kubeadm removes it. Also removes the flag if no
    /// earlier phase has.
    fn post_upgrade(&self) -> Option<Step<Change>> {
        const PHASE: &str = "post-upgrade";
        if !self.config.cluster.release.does(Practice::RemovesPauseImageFlag) {
            return None;
        }
        let id = format!("{PHASE}/kubelet-flags");
        if self.settings.dry_run {
            return Some(Step::one(id, PHASE, say(UpgradeNotice::WouldRemoveKubeletFlag(PAUSE_IMAGE))));
        }
        let mut changes = vec![say(UpgradeNotice::BackingUpKubeletFlags(self.kept_kubelet_flags()))];
        match &self.own.cleared {
            None => changes.push(self.keep_kubelet_flags()),
            Some(_) if self.selection.includes(self.restarts_kubelet()) => changes.push(environment()),
            Some(cleared) => {
                let write = self.file(layout::KUBELET_FLAGS_ENV, cleared);
                changes.extend([self.keep_kubelet_flags(), environment(), write]);
                changes.push(Change::Kubelet(KubeletChange::DefineService));
            }
        }
        Some(Step { id, phase: PHASE, changes })
    }

    fn addons(&self, control_plane: &ControlPlane<'_>) -> Vec<Step<Change>> {
        let cluster = &self.config.cluster;

        let steps = control_plane.planner.addons().into_iter();
        steps
            .map(|step| {
                let phase = step.phase;
                let (is_disabled, is_removed) = match phase {
                    "addon/coredns" => (cluster.dns.disabled, control_plane.removals.dns),
                    _ => (cluster.proxy_disabled, control_plane.removals.kube_proxy),
                };
                if is_disabled {
                    tell(phase, UpgradeNotice::AddonSkipped { phase, reason: "The addon is disabled." })
                } else if is_removed {
                    tell(
                        phase,
                        UpgradeNotice::AddonSkipped {
                            phase,
                            reason: "The addon was removed; `init phase addon` installs it.",
                        },
                    )
                } else {
                    step
                }
            })
            .collect()
    }
}
