//! The phases that make this host a control plane: files, the kubelet, and waiting for what it starts.

use std::path::{Path, PathBuf};
use std::time::Duration;

use cluster::api::feature_gates::ROOTLESS_CONTROL_PLANE;
use cluster::api::internal::{ClusterConfiguration, Etcd};
use cluster::artifacts::certificates::{CERTIFICATES, CertificateSpec};
use cluster::artifacts::kubeconfig_files::KUBECONFIG_FILES;
use cluster::artifacts::layout::{KUBELET_DIR, KUBERNETES_DIR, MANIFESTS_DIR};
use cluster::artifacts::static_pod::{self, CaKey, Component};
use cluster::artifacts::{controllers, images};
use host::service::ServiceAction;
use pki::Identity;

use crate::actions::certificates::change::CertificateChange;
use crate::actions::certificates::issuer::{Authority, Leaf};
use crate::actions::certificates::kubeconfig::ClientKubeconfig;
use crate::actions::cluster::change::ClusterChange;
use crate::actions::components::change::ComponentChange;
use crate::actions::components::images::PullImages;
use crate::actions::host::change::HostChange;
use crate::actions::host::etcd_user::{EtcdOwnership, RunAs};
use crate::actions::host::files::FileContent;
use crate::actions::host::system_users::Owner;
use crate::actions::kubelet::change::KubeletChange;
use crate::change::Change;
use crate::context::event::Notice;
use crate::control_plane::hardened::KUBELET_FILE_MODE;
use crate::plan::Step;
use crate::preflight::IgnoredChecks;
use crate::preflight::image_pull::PullOrder;

use super::{AuthorityKeys, Planner, step};

const CONTROL_PLANE_PHASES: [&str; 3] =
    ["control-plane/apiserver", "control-plane/controller-manager", "control-plane/scheduler"];

/// After this time the kubelet gets all manifests, even if the API server does not respond yet.
const API_SERVER_START_TIMEOUT: Duration = Duration::from_secs(15);

/// The change that creates a certificate, or uses the existing one.
pub fn issue(
    spec: &'static CertificateSpec,
    identity: Identity,
    directory: &Path,
    cluster: &ClusterConfiguration,
) -> Change {
    let (directory, found_in) = (directory.to_owned(), PathBuf::from(&cluster.certificates_dir));
    match CERTIFICATES.iter().find(|other| Some(other.name) == spec.authority) {
        Some(authority) => Change::Certificate(CertificateChange::Leaf(Leaf {
            directory,
            found_in,
            base_name: spec.base_name,
            authority: authority.base_name,
            identity,
            usages: spec.usages.to_vec(),
            lifetime: cluster.certificate_validity_period,
            found_notice: Notice::ExistingCertificate,
            has_to_fit: false,
        })),
        None => Change::Certificate(CertificateChange::Authority(Authority {
            directory,
            found_in,
            base_name: spec.base_name,
            common_name: identity.common_name,
            lifetime: cluster.ca_certificate_validity_period,
        })),
    }
}

impl Planner<'_> {
    pub(crate) fn preflight(&self) -> Vec<Step<Change>> {
        if self.config.dry_run {
            return vec![step("preflight", "images", vec![Change::say(Notice::WouldPullImages)])];
        }
        let node = &self.config.node_registration;
        let pull = PullImages {
            cri_socket: node.cri_socket.clone(),
            images: self.inputs.artifacts.images.clone(),
            sandbox_image: images::pause_image(&self.config.cluster),
            policy: node.image_pull_policy.clone(),
            order: if node.image_pull_serial { PullOrder::Serial } else { PullOrder::Parallel },
            ignored: IgnoredChecks::new(&node.ignore_preflight_errors),
        };
        vec![step(
            "preflight",
            "images",
            vec![Change::say(Notice::PullingImages), Change::Component(ComponentChange::PullImages(pull))],
        )]
    }

    pub(crate) fn certificates(&self) -> Vec<Step<Change>> {
        let directory = &self.inputs.layout.certificates;
        let cluster = &self.config.cluster;
        let say = Change::say(Notice::CertificatesDirectory(directory.clone()));
        let mut steps = vec![step("certs", "directory", vec![say])];
        for spec in &CERTIFICATES {
            let authority = CERTIFICATES.iter().find(|other| Some(other.name) == spec.authority);
            let change = if !spec.belongs_to(cluster) {
                let name = spec.base_name.to_owned();
                Change::say(match authority {
                    None => Notice::ExternalEtcdAuthority(name),
                    Some(_) => Notice::ExternalEtcdCertificate(name),
                })
            } else {
                issue(spec, self.identity(spec.name), directory, cluster)
            };
            steps.push(Step::one(spec.phase, spec.phase, change));
        }
        let keys = if self.inputs.authority_keys == AuthorityKeys::Here || self.inputs.allows_new_keys {
            Change::Certificate(CertificateChange::ServiceAccountKeys { directory: directory.clone() })
        } else {
            Change::say(Notice::ExternalServiceAccountKeys)
        };
        steps.push(Step::one("certs/sa", "certs/sa", keys));
        steps
    }

    fn identity(&self, name: &str) -> Identity {
        self.inputs.artifacts.identities.get(name).cloned().unwrap_or_default()
    }

    pub(crate) fn kubeconfigs(&self) -> Vec<Step<Change>> {
        const PHASE: [&str; 5] = [
            "kubeconfig/admin",
            "kubeconfig/super-admin",
            "kubeconfig/kubelet",
            "kubeconfig/controller-manager",
            "kubeconfig/scheduler",
        ];
        let directory = &self.inputs.layout.kubeconfigs;
        let say = Change::say(Notice::KubeconfigDirectory(directory.clone()));
        let mut steps = vec![step("kubeconfig", "directory", vec![say])];
        for ((spec, phase), server) in
            KUBECONFIG_FILES.iter().zip(PHASE).zip(&self.inputs.artifacts.kubeconfig_servers)
        {
            let mut changes = self.with_told(phase, Vec::new());
            let path = directory.join(spec.file);
            match self.inputs.authority_keys {
                AuthorityKeys::External => {
                    changes.push(Change::say(Notice::ExternalKubeconfig(spec.file.to_owned())));
                    if self.config.dry_run {
                        let from = Path::new(KUBERNETES_DIR).join(spec.file);
                        changes.push(Change::Host(HostChange::CopyFile { from, to: path }));
                    }
                }
                AuthorityKeys::Here => {
                    changes.push(Change::Certificate(CertificateChange::Kubeconfig(ClientKubeconfig {
                        path,
                        file: spec.file,
                        certificates: self.inputs.layout.certificates.clone(),
                        server: server.clone(),
                        cluster: self.config.cluster.cluster_name.clone(),
                        identity: spec.identity(&self.config.node_registration.name),
                        lifetime: self.config.cluster.certificate_validity_period,
                    })))
                }
            }
            steps.push(Step { id: phase.to_owned(), phase, changes });
        }
        steps
    }

    pub(super) fn etcd(&self) -> Vec<Step<Change>> {
        let (Etcd::Local(etcd), Some(manifest)) = (&self.config.cluster.etcd, &self.inputs.artifacts.etcd)
        else {
            return Vec::new();
        };
        let data_directory = if self.config.dry_run {
            Change::say(Notice::WouldEnsureEtcdDirectory(etcd.data_dir.clone()))
        } else {
            Change::Host(HostChange::Directory { path: PathBuf::from(&etcd.data_dir), mode: 0o700 })
        };
        let mut changes =
            vec![data_directory, Change::say(Notice::EtcdManifest(self.inputs.layout.manifests.clone()))];
        changes.extend(self.rootless("etcd"));
        let mut changes = self.with_told("etcd/local", changes);
        changes.extend([self.manifest_directory(), self.manifest("etcd", manifest)]);
        if self.config.dry_run {
            changes.push(would_write(&format!("{MANIFESTS_DIR}/etcd.yaml"), manifest));
        }
        vec![step("etcd/local", "manifest", changes)]
    }

    pub(crate) fn control_plane(&self) -> Vec<Step<Change>> {
        let say = Change::say(Notice::ManifestDirectory(self.inputs.layout.manifests.clone()));
        let mut steps = vec![step("control-plane", "directory", vec![say])];
        let manifests = &self.inputs.artifacts.control_plane;
        for (phase, (component, manifest)) in CONTROL_PLANE_PHASES.into_iter().zip(manifests) {
            let mut changes = vec![Change::say(Notice::ComponentManifest((*component).to_owned()))];
            changes.extend(self.rootless(component));
            let mut changes = self.with_told(phase, changes);
            changes.push(self.manifest_directory());
            if !self.starts_later(component) {
                changes.push(self.manifest(component, manifest));
            }
            steps.push(step(phase, "manifest", changes));
        }
        steps
    }

    /// The changes that create the control plane's system users, and give a component the files that it needs as such a user.
    pub(crate) fn rootless(&self, component: &'static str) -> Vec<Change> {
        let cluster = &self.config.cluster;
        let users = match (&self.inputs.artifacts.run_as, &cluster.etcd) {
            (RunAs::Users(users), _) => users,
            _ if cluster.has_feature(ROOTLESS_CONTROL_PLANE) => {
                return vec![Change::say(Notice::WouldRunRootless(component))];
            }
            (RunAs::EtcdUser(user), Etcd::Local(etcd)) if component == "etcd" => {
                let certificates = self.inputs.layout.certificates.join("etcd");
                let wanted = EtcdOwnership { user: *user, certificates, data: PathBuf::from(&etcd.data_dir) };
                return vec![Change::Host(HostChange::EtcdUser(wanted))];
            }
            _ => return Vec::new(),
        };
        let ca_key = match self.inputs.authority_keys {
            AuthorityKeys::Here => CaKey::Local,
            AuthorityKeys::External => CaKey::External,
        };
        let mut changes = vec![Change::Host(HostChange::SystemUsers(Box::new(users.clone())))];
        let all = Component::ALL.into_iter().filter(|known| known.name() == component);
        let owned = all.flat_map(|known| static_pod::ownership(known, cluster, ca_key));
        changes.extend(owned.map(|owned| {
            Change::Host(HostChange::Own(Owner {
                component,
                user: users.user(owned.user),
                group: users.group(owned.group),
                mode: owned.mode,
                path: PathBuf::from(owned.path),
            }))
        }));
        changes
    }

    fn manifest_directory(&self) -> Change {
        Change::Host(HostChange::Directory { path: self.inputs.layout.manifests.clone(), mode: 0o700 })
    }

    /// The kubelet reads every file in the manifest directory, so the temporary file is written outside it.
    fn manifest(&self, component: &str, content: &str) -> Change {
        let directory = &self.inputs.layout.manifests;
        Change::Host(HostChange::File(FileContent {
            path: directory.join(format!("{component}.yaml")),
            mode: 0o600,
            content: content.as_bytes().to_vec(),
            staging: directory.parent().map(Path::to_path_buf),
            notice: None,
        }))
    }

    pub(super) fn kubelet_start(&self) -> Vec<Step<Change>> {
        const PHASE: &str = "kubelet-start";
        let directory = &self.inputs.layout.kubelet;
        let kubelet = &self.inputs.artifacts.kubelet;
        let mode = if self.inputs.hardened.is_some() { KUBELET_FILE_MODE } else { 0o644 };
        let file = |name: &str, content: &str| FileContent {
            path: directory.join(name),
            mode,
            content: content.as_bytes().to_vec(),
            staging: None,
            notice: None,
        };
        let environment = file("kubeadm-flags.env", &kubelet.environment);
        let config = file("config.yaml", &kubelet.config());
        let mut files = vec![
            Change::Host(HostChange::Directory { path: directory.clone(), mode: 0o700 }),
            Change::say(Notice::KubeletEnvironment(environment.path.clone())),
            Change::Host(HostChange::File(environment)),
        ];
        if let Some(instance) = &kubelet.instance {
            let instance = file("instance-config.yaml", instance);
            files.push(Change::say(Notice::KubeletConfiguration(instance.path.clone())));
            files.push(Change::Host(HostChange::File(instance)));
        }
        let mut files = self.with_told(PHASE, files);
        files.extend([
            Change::say(Notice::KubeletConfiguration(config.path.clone())),
            Change::Host(HostChange::File(config)),
        ]);
        if self.config.dry_run {
            return vec![step(PHASE, "files", files)];
        }
        vec![
            step(PHASE, "stop", vec![Change::Kubelet(KubeletChange::Service(ServiceAction::Stop))]),
            step(PHASE, "files", files),
            step(
                PHASE,
                "start",
                vec![
                    Change::say(Notice::StartingKubelet),
                    Change::Kubelet(KubeletChange::Service(ServiceAction::Start)),
                ],
            ),
        ]
    }

    pub(super) fn wait_control_plane(&self) -> Vec<Step<Change>> {
        let manifests = self.inputs.layout.manifests.clone();
        let timeouts = &self.config.timeouts;
        let mut changes = if self.config.dry_run { self.dry_run_files() } else { Vec::new() };
        changes.push(Change::say(Notice::WaitingForStaticPods(manifests.clone())));
        let late = self.late_manifests();
        let leases_given = !late.is_empty();
        changes.extend(late);
        changes.extend([
            Change::Kubelet(KubeletChange::Healthy {
                address: self.inputs.artifacts.kubelet.health_address(),
                port: self.inputs.artifacts.kubelet.health_port(),
                limit: timeouts.kubelet_health_check,
            }),
            Change::Component(ComponentChange::Healthy {
                manifests,
                api_server_address: self.config.local_api_endpoint.advertise_address.clone(),
                limit: timeouts.control_plane_component_health_check,
            }),
            Change::Cluster(ClusterChange::AdminBinding),
        ]);
        changes.extend(leases_given.then_some(Change::Cluster(ClusterChange::FirstLeasesTaken)));
        vec![step("wait-control-plane", "healthy", changes)]
    }

    /// Whether the kubelet gets a component's manifest only once the API server responds. Started earlier, the component can do
    /// nothing, takes CPU time from the starting API server, and is denied its Lease, which it retries only after seconds. It
    /// can start during the second between the API server's first response and the creation of the default roles.
    fn starts_later(&self, component: &str) -> bool {
        let takes_part = |phase| self.inputs.selection.includes(phase);
        !self.config.dry_run
            && component != "kube-apiserver"
            && takes_part("kubelet-start")
            && takes_part("wait-control-plane")
    }

    fn late_manifests(&self) -> Vec<Change> {
        let components = CONTROL_PLANE_PHASES.into_iter().zip(&self.inputs.artifacts.control_plane);
        let late: Vec<Change> = components
            .filter(|(phase, (component, _))| {
                self.inputs.selection.includes(phase) && self.starts_later(component)
            })
            .map(|(_, (component, manifest))| self.manifest(component, manifest))
            .collect();
        if late.is_empty() {
            return late;
        }
        // An unhealthy kubelet must still be reported within its own timeout.
        let limit = API_SERVER_START_TIMEOUT.min(self.config.timeouts.kubelet_health_check);
        let accounts = controllers::accounts(&self.config.cluster);
        let accounts =
            accounts.map(|names| Change::Cluster(ClusterChange::ControllerAccounts { names, limit }));
        [Change::Cluster(ClusterChange::FirstLeases(limit))].into_iter().chain(late).chain(accounts).collect()
    }

    /// The notices of a dry run: where its files are, and the content of those that may be shown.
    fn dry_run_files(&self) -> Vec<Change> {
        let artifacts = self.inputs.artifacts;
        let directory = self.inputs.layout.dry_run_directory.clone();
        let files =
            directory.map(|directory| Change::say(Notice::DryRunFiles { directory, manifests: true }));
        let mut changes: Vec<Change> = files.into_iter().collect();
        for (phase, (component, manifest)) in CONTROL_PLANE_PHASES.into_iter().zip(&artifacts.control_plane) {
            if self.inputs.selection.includes(phase) {
                changes.push(would_write(&format!("{MANIFESTS_DIR}/{component}.yaml"), manifest));
            }
        }
        if self.inputs.selection.includes("kubelet-start") {
            let kubelet = &artifacts.kubelet;
            changes.push(would_write(&format!("{KUBELET_DIR}/config.yaml"), &kubelet.config()));
            changes.push(would_write(&format!("{KUBELET_DIR}/kubeadm-flags.env"), &kubelet.environment));
        }
        changes
    }
}

fn would_write(path: &str, content: &str) -> Change {
    Change::say(Notice::WouldWriteFile { path: path.into(), content: content.to_owned() })
}
