//! The extra steps of a joining control-plane node: the control-plane steps of `init` under the phase names of `join`, and
//! a new etcd member.

use std::path::{Path, PathBuf};

use cluster::api::internal::{Etcd, InitConfiguration, JoinConfiguration, JoinControlPlane};
use cluster::artifacts::kubeconfig::Kubeconfig;
use cluster::artifacts::patches::Patches;
use cluster::artifacts::static_pod::{EtcdUser, peer_url};
use cluster::artifacts::upload_certs;
use cluster::release::Practice;
use pki::CertificateKey;

use super::error::JoinError;
use super::plan::Directories;
use crate::Context;
use crate::actions::certificates::change::CertificateChange;
use crate::actions::cluster::change::ClusterChange;
use crate::actions::cluster::download_certs::DownloadCerts;
use crate::actions::components::change::ComponentChange;
use crate::actions::etcd::change::EtcdChange;
use crate::actions::etcd::join_etcd::{CheckEtcd, JoinEtcd};
use crate::actions::host::change::HostChange;
use crate::change::Change;
use crate::config::selection::Selection;
use crate::context::event::Notice;
use crate::control_plane::artifacts::{self, Artifacts};
use crate::control_plane::plan::{AuthorityKeys, InitInputs, Layout, Planner, Upload};
use crate::plan::Step;

/// The steps of `init` that write the kubeconfigs of an additional control-plane node.
const KUBECONFIGS: [&str; 4] =
    ["kubeconfig/directory", "kubeconfig/admin", "kubeconfig/controller-manager", "kubeconfig/scheduler"];

/// What a control-plane node needs in addition to what a worker needs.
pub struct ControlPlane<'a> {
    /// The cluster's configuration, with this node's settings filled in.
    config: &'a InitConfiguration,
    layout: Layout,
    artifacts: Artifacts,
    authority_keys: AuthorityKeys,
    /// The key that decrypts the uploaded certificates; `None` if the user copied them to this host.
    certificate_key: Option<CertificateKey>,
    patches: Patches,
    selection: Selection,
    /// This run adds an etcd member.
    joins_etcd: bool,
}

impl<'a> ControlPlane<'a> {
    /// Renders all files that the node will get.
    pub fn render(
        context: Context<'a>,
        join: &JoinConfiguration,
        node: &JoinControlPlane,
        config: &'a InitConfiguration,
        directories: &Directories,
        selection: &Selection,
        etcd_user: Option<EtcdUser>,
    ) -> Result<Self, JoinError> {
        let certificate_key = match node.certificate_key.as_str() {
            "" => None,
            digits => Some(CertificateKey::from_hex(digits)?),
        };
        let authority_keys = match certificate_key {
            Some(_) => AuthorityKeys::Here,
            None => AuthorityKeys::observe(context.host, Path::new(&config.cluster.certificates_dir))?,
        };
        let joins_etcd =
            ["etcd-join", "control-plane-join/etcd"].iter().any(|phase| selection.includes(phase));
        let selection = as_init(selection)?;
        let artifacts = artifacts::render(context, config, authority_keys, &selection, etcd_user)?;
        let (patches, _) = artifacts::load_patches(context, join.patches_directory.as_deref())?;
        let layout = layout(config, directories);
        Ok(Self {
            config,
            layout,
            artifacts,
            authority_keys,
            certificate_key,
            patches,
            selection,
            joins_etcd,
        })
    }

    /// The rendered files, among them the kubelet's.
    pub fn artifacts(&self) -> &Artifacts {
        &self.artifacts
    }

    /// The steps before the kubelet starts.
    pub fn before_kubelet(&self, join: &JoinConfiguration, bootstrap: &Kubeconfig) -> Vec<Step<Change>> {
        self.with_planner(|planner| {
            let mut steps = planner.preflight();
            if let Some(key) = &self.certificate_key {
                // A dry run keeps certificates in its own directory.
                let mut cluster = self.config.cluster.clone();
                cluster.certificates_dir = self.layout.certificates.display().to_string();
                let download = DownloadCerts {
                    files: upload_certs::transfers(&cluster),
                    key: key.clone(),
                    bootstrap: bootstrap.clone(),
                    directory: self.layout.certificates.clone(),
                    limit: join.timeouts.kubernetes_api_call,
                };
                let phase = "control-plane-prepare/download-certs";
                steps.push(Step::one(
                    format!("{phase}/files"),
                    phase,
                    Change::Cluster(ClusterChange::DownloadCerts(Box::new(download))),
                ));
            }
            steps.extend(under("control-plane-prepare/certs", self.certificates(planner)));
            let kubeconfigs =
                planner.kubeconfigs().into_iter().filter(|step| KUBECONFIGS.contains(&step.id.as_str()));
            let phase = "control-plane-prepare/kubeconfig";
            let say = Change::say(Notice::GeneratingKubeconfigs);
            steps.push(Step::one(format!("{phase}/begin"), phase, say));
            steps.extend(under(phase, kubeconfigs.collect()));
            // DIFFERS: kubeadm relies on an upgrade to have made the binding that this node's API server needs.
            if self.config.cluster.release.does(Practice::MayLackKubeletBinding) {
                steps.push(Step::one(
                    format!("{phase}/kubelet-access"),
                    phase,
                    Change::Cluster(ClusterChange::KubeletAccess),
                ));
            }
            steps.extend(under("control-plane-prepare/control-plane", planner.control_plane()));
            steps.push(self.check_etcd(join));
            steps
        })
    }

    /// The certificate steps. The cluster's CAs must be on the host by now, and a missing CA is never generated here. A dry
    /// run copies the existing CAs.
    ///
    /// DIFFERS: if kubeadm runs this phase alone without the CAs, it generates new ones that the cluster does not trust.
    fn certificates(&self, planner: &Planner<'_>) -> Vec<Step<Change>> {
        let copies_authorities = self.config.dry_run && self.certificate_key.is_none();
        let is_made = |change: &Change| match change {
            Change::Certificate(CertificateChange::Authority(_)) => copies_authorities,
            Change::Say(event) => !matches!(
                event,
                crate::context::event::Event::Notice(
                    Notice::ExternalEtcdAuthority(_) | Notice::ExternalEtcdCertificate(_)
                )
            ),
            _ => true,
        };
        let mut steps = planner.certificates();
        steps.iter_mut().for_each(|step| step.changes.retain(is_made));
        for change in steps.iter_mut().flat_map(|step| &mut step.changes) {
            if let Change::Certificate(CertificateChange::Leaf(leaf)) = change {
                leaf.found_notice = Notice::ExistingAmongAll;
                leaf.has_to_fit = true;
            }
        }
        if let Some(last) = steps.last_mut() {
            last.changes
                .insert(0, Change::say(Notice::CertificatesComplete(self.layout.certificates.clone())));
        }
        steps
    }

    /// Checks that the etcd cluster can tolerate a membership change.
    fn check_etcd(&self, join: &JoinConfiguration) -> Step<Change> {
        const PHASE: &str = "check-etcd";
        let change = match &self.config.cluster.etcd {
            Etcd::External(_) => Change::say(Notice::ExternalEtcdUnchecked),
            Etcd::Local(_) => Change::Etcd(EtcdChange::Check(self.etcd(join))),
        };
        Step::one(format!("{PHASE}/healthy"), PHASE, change)
    }

    fn etcd(&self, join: &JoinConfiguration) -> CheckEtcd {
        CheckEtcd {
            next: self.joins_etcd.then(|| peer_url(&self.config.local_api_endpoint)),
            certificates: self.layout.certificates.clone(),
            api_limit: join.timeouts.kubernetes_api_call,
            etcd_limit: join.timeouts.etcd_api_call,
        }
    }

    /// Adds the etcd member. The kubelet is running by then, so the member starts right after it was added.
    pub fn join_etcd(&self, join: &JoinConfiguration, phase: &'static str) -> Step<Change> {
        let id = format!("{phase}/member");
        let Etcd::Local(etcd) = &self.config.cluster.etcd else {
            return Step::one(id, phase, Change::say(Notice::ExternalEtcdJoined));
        };
        let mut changes = vec![if join.dry_run {
            Change::say(Notice::WouldEnsureDirectoryOfJoiningEtcd(etcd.data_dir.clone()))
        } else {
            Change::Host(HostChange::Directory { path: PathBuf::from(&etcd.data_dir), mode: 0o700 })
        }];
        changes.extend(self.with_planner(|planner| planner.rootless("etcd")));
        changes.push(Change::Etcd(EtcdChange::Join(Box::new(JoinEtcd {
            cluster: self.config.cluster.clone(),
            etcd: etcd.clone(),
            local: self.config.local_api_endpoint.clone(),
            node: self.config.node_registration.name.clone(),
            patches: self.patches.clone(),
            run_as: self.artifacts.run_as.clone(),
            certificates: self.layout.certificates.clone(),
            manifests: self.layout.manifests.clone(),
            cri_socket: self.config.node_registration.cri_socket.clone(),
            health_limit: join.timeouts.control_plane_component_health_check,
            api_limit: join.timeouts.kubernetes_api_call,
            etcd_limit: join.timeouts.etcd_api_call,
        }))));
        Step { id, phase, changes }
    }

    /// The steps after the kubelet has its credentials.
    pub fn after_kubelet(&self, join: &JoinConfiguration) -> Vec<Step<Change>> {
        const MARK: &str = "control-plane-join/mark-control-plane";
        const WAIT: &str = "wait-control-plane";
        let mut steps = if join.dry_run {
            let node = self.config.node_registration.name.clone();
            vec![Step::one(format!("{MARK}/node"), MARK, Change::say(Notice::WouldMarkControlPlane(node)))]
        } else {
            self.with_planner(|planner| under(MARK, planner.mark_control_plane()))
        };
        let wait = Change::Component(ComponentChange::Healthy {
            manifests: self.layout.manifests.clone(),
            api_server_address: self.config.local_api_endpoint.advertise_address.clone(),
            limit: join.timeouts.control_plane_component_health_check,
        });
        steps.push(Step::one(format!("{WAIT}/healthy"), WAIT, wait));
        let is_stacked = matches!(self.config.cluster.etcd, Etcd::Local(_));
        if is_stacked && self.joins_etcd && !join.dry_run {
            steps.push(Step::one(
                format!("{WAIT}/others"),
                WAIT,
                Change::Etcd(EtcdChange::Tidy(self.etcd(join))),
            ));
        }
        steps
    }

    fn with_planner<T>(&self, plan: impl FnOnce(&Planner<'_>) -> T) -> T {
        let inputs = InitInputs {
            layout: &self.layout,
            artifacts: &self.artifacts,
            authority_keys: self.authority_keys,
            allows_new_keys: false,
            upload: &Upload::No,
            generated_tokens: &[],
            show_tokens: false,
            selection: &self.selection,
            trial: None,
            hardened: None,
        };
        plan(&Planner::new(self.config, &inputs))
    }
}

/// Moves steps of `init` into a phase of `join`.
fn under(phase: &'static str, steps: Vec<Step<Change>>) -> Vec<Step<Change>> {
    let parent = phase.split('/').next().unwrap_or(phase);
    steps.into_iter().map(|step| Step { id: format!("{parent}/{}", step.id), phase, ..step }).collect()
}

/// Maps the selected phases of `join` to those of `init`. The selection decides which patches are read.
fn as_init(join: &Selection) -> Result<Selection, JoinError> {
    const COUNTERPARTS: [(&str, &str); 2] =
        [("control-plane", "control-plane-prepare/control-plane"), ("kubelet-start", "kubelet-start")];
    let absent = COUNTERPARTS.iter().filter(|(_, phase)| !join.includes(phase)).map(|(phase, _)| *phase);
    let skipped: Vec<String> =
        absent.chain(["etcd", "addon", "wait-control-plane"]).map(str::to_owned).collect();
    Ok(Selection::all_but(&skipped, &crate::control_plane::plan::PHASES)?)
}

fn layout(config: &InitConfiguration, directories: &Directories) -> Layout {
    if let Some(directory) = &directories.dry_run {
        return Layout::of_dry_run(directory.clone());
    }
    Layout { certificates: PathBuf::from(&config.cluster.certificates_dir), ..Layout::of_nodes() }
}
