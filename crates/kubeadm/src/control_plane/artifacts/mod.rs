//! Everything `init` writes and creates, rendered before anything is changed.

pub(crate) mod error;
pub(crate) mod kubelet;
mod patches;
mod printed;
mod told;

use std::collections::BTreeMap;
use std::path::Path;

use cluster::api::feature_gates::ROOTLESS_CONTROL_PLANE;
use cluster::api::internal::{Etcd, InitConfiguration};
use cluster::artifacts::addons::coredns::{self, CoreDnsAddon};
use cluster::artifacts::addons::kube_proxy;
use cluster::artifacts::ca_rotation::SIGNER_FILE;
use cluster::artifacts::certificates::{CERTIFICATES, SubjectError};
use cluster::artifacts::kubeconfig_files::KUBECONFIG_FILES;
use cluster::artifacts::kubelet::TaintedBy;
use cluster::artifacts::object::Object;
use cluster::artifacts::patches::Patches;
use cluster::artifacts::static_pod::{
    self, AuthorizationWarning, CaKey, ControlPlaneInput, EtcdPodInput, EtcdUser, HostFacts,
    KubeApiServerWarning, StaticPod,
};
use cluster::artifacts::{images, rbac, upload};
use pki::Identity;

pub use error::{ArtifactError, Unrendered};
pub use kubelet::KubeletArtifacts;
pub(crate) use kubelet::{kubelet_artifacts, kubelet_artifacts_with};
pub(crate) use patches::load_patches;
pub use printed::print_addons;
pub use told::PhaseEvents;

use super::list_defaults;
use super::plan::AuthorityKeys;
use crate::actions::host::etcd_user::{self, RunAs};
use crate::actions::host::system_users;
use crate::config::selection::Selection;
use crate::context::event::{Notice, Warning};
use crate::observed::manifest::Manifest;
use crate::{Context, Difference};

/// An object that `init` creates.
#[derive(Clone, Debug)]
pub struct MadeObject {
    /// The notices to report before the object is created.
    pub told: Vec<Notice>,
    pub object: Object,
    /// The message that wraps an error.
    pub failure: &'static str,
}

/// Everything `init` writes and creates.
#[derive(Clone, Debug)]
pub struct Artifacts {
    /// Images of the control plane.
    pub images: Vec<String>,
    /// The subject and names of each certificate, by the certificate's name.
    pub identities: BTreeMap<&'static str, Identity>,
    /// The server URLs, in the order of the kubeconfigs.
    pub kubeconfig_servers: Vec<String>,
    /// The users that the control plane runs as.
    pub run_as: RunAs,
    /// The manifest of the local etcd.
    pub etcd: Option<String>,
    /// The manifests of the control plane.
    pub control_plane: Vec<(&'static str, String)>,
    pub kubelet: KubeletArtifacts,
    /// The ConfigMap `kubeadm-config`, and the RBAC rules for reading it.
    pub cluster_configuration: Vec<MadeObject>,
    /// The ConfigMap `kubelet-config`, and the RBAC rules for reading it.
    pub kubelet_configuration: Vec<MadeObject>,
    /// The RBAC rules for bootstrap tokens.
    pub token_grants: Vec<MadeObject>,
    pub coredns: CoreDnsAddon,
    pub kube_proxy: Vec<MadeObject>,
    /// The events that rendering produced.
    pub told: PhaseEvents,
}

/// The phases whose artifacts are patched, in their order.
const PATCHED: [&str; 7] = [
    "etcd/local",
    "control-plane/apiserver",
    "control-plane/controller-manager",
    "control-plane/scheduler",
    "kubelet-start",
    "addon/coredns",
    "addon/kube-proxy",
];

/// Renders everything. Reads only facts about the host, and the patch directory. With `etcd_user`, etcd does not run as root.
pub fn render(
    context: Context<'_>,
    config: &InitConfiguration,
    authority_keys: AuthorityKeys,
    selection: &Selection,
    etcd_user: Option<EtcdUser>,
) -> Result<Artifacts, Unrendered> {
    let mut renderer = Renderer {
        context,
        config,
        selection,
        host: host_facts(context, &config.cluster.certificates_dir, authority_keys)
            .map_err(in_phase("preflight"))?,
        run_as: etcd_user.map_or(RunAs::Root, RunAs::EtcdUser),
        patches: Patches::default(),
        told: PhaseEvents::default(),
    };
    renderer.plan_users()?;
    renderer.load_patches()?;
    let etcd = renderer.etcd()?;
    let control_plane = renderer.control_plane()?;
    let kubelet = renderer.kubelet()?;
    let (coredns, kube_proxy) = renderer.addons()?;
    let cluster = &config.cluster;
    Ok(Artifacts {
        images: images::control_plane_images(cluster),
        identities: identities(config).map_err(in_phase("certs"))?,
        kubeconfig_servers: renderer.kubeconfig_servers().map_err(in_phase("kubeconfig"))?,
        run_as: renderer.run_as,
        etcd,
        control_plane,
        kubelet,
        cluster_configuration: plain(
            upload::kubeadm_config(&cluster::api::render_cluster_configuration(cluster)),
            "error uploading the kubeadm ClusterConfiguration",
        ),
        kubelet_configuration: plain(
            upload::kubelet_config(&cluster.component_configs.kubelet),
            "error creating kubelet configuration ConfigMap",
        ),
        token_grants: token_grants(),
        coredns,
        kube_proxy,
        told: renderer.told,
    })
}

/// The user that etcd runs as with `--hardened`.
pub fn plan_etcd_user(context: Context<'_>) -> Result<EtcdUser, Unrendered> {
    let (phase, component, _) = POD_PHASES[0];
    etcd_user::plan(context.host)
        .map_err(|source| ArtifactError::Users { component, source })
        .map_err(in_phase(phase))
}

fn in_phase<E: Into<ArtifactError>>(phase: &'static str) -> impl FnOnce(E) -> Unrendered {
    move |source| Unrendered { phase, source: source.into() }
}

fn identities(config: &InitConfiguration) -> Result<BTreeMap<&'static str, Identity>, SubjectError> {
    let (cluster, name) = (&config.cluster, &config.node_registration.name);
    CERTIFICATES
        .iter()
        .filter(|spec| spec.belongs_to(cluster))
        .map(|spec| Ok((spec.name, spec.identity(cluster, name, &config.local_api_endpoint)?)))
        .collect()
}

struct Renderer<'a> {
    context: Context<'a>,
    config: &'a InitConfiguration,
    selection: &'a Selection,
    host: HostFacts,
    run_as: RunAs,
    patches: Patches,
    told: PhaseEvents,
}

impl Renderer<'_> {
    /// Plans the users of a rootless control plane. A dry run adds no users, so it has no IDs to put in manifests.
    fn plan_users(&mut self) -> Result<(), Unrendered> {
        if self.config.dry_run || !self.config.cluster.has_feature(ROOTLESS_CONTROL_PLANE) {
            return Ok(());
        }
        let Some((phase, component, _)) =
            POD_PHASES.into_iter().find(|(phase, ..)| self.selection.includes(phase))
        else {
            return Ok(());
        };
        let users = system_users::plan(self.context.host)
            .map_err(|source| ArtifactError::Users { component, source })
            .map_err(in_phase(phase))?;
        self.run_as = RunAs::Users(users);
        Ok(())
    }

    /// Reads the patch directory on behalf of the first phase that needs it, and not at all if none does.
    fn load_patches(&mut self) -> Result<(), Unrendered> {
        let local_etcd = matches!(self.config.cluster.etcd, Etcd::Local(_));
        let takes_part =
            |phase: &&str| self.selection.includes(phase) && (local_etcd || *phase != "etcd/local");
        let Some(phase) = PATCHED.into_iter().find(takes_part) else { return Ok(()) };
        let directory = self.config.patches_directory.as_deref();
        let (patches, told) = load_patches(self.context, directory)
            .map_err(|source| match POD_PHASES.iter().find(|(of, ..)| *of == phase) {
                Some((_, component, stage)) => patch_error(component, *stage)(source),
                None => source,
            })
            .map_err(in_phase(phase))?;
        self.patches = patches;
        self.told.add(phase, told);
        Ok(())
    }

    /// The patches for a phase. A skipped phase gets none, so that its patches cannot fail the run.
    fn patches(&self, phase: &str) -> Patches {
        if self.selection.includes(phase) { self.patches.clone() } else { Patches::default() }
    }

    fn etcd(&mut self) -> Result<Option<String>, Unrendered> {
        let Etcd::Local(etcd) = &self.config.cluster.etcd else { return Ok(None) };
        let pod = static_pod::etcd(&EtcdPodInput {
            cluster: &self.config.cluster,
            etcd,
            local: &self.config.local_api_endpoint,
            node_name: &self.config.node_registration.name,
            members: &[],
            health_check_timeout: self.config.timeouts.control_plane_component_health_check,
        });
        self.manifest(POD_PHASES[0], pod.map_err(in_phase("etcd/local"))?).map(Some)
    }

    fn control_plane(&mut self) -> Result<Vec<(&'static str, String)>, Unrendered> {
        let host = self.host.clone();
        let input = ControlPlaneInput {
            cluster: &self.config.cluster,
            local: &self.config.local_api_endpoint,
            host: &host,
            health_check_timeout: self.config.timeouts.control_plane_component_health_check,
        };
        let [_, api_server, controller_manager, scheduler] = POD_PHASES;
        let (pod, warnings) = static_pod::kube_apiserver(&input).map_err(in_phase(api_server.0))?;
        for (phase, ..) in [api_server, controller_manager, scheduler] {
            // kubeadm prints these warnings in each of the three phases.
            self.told.add(phase, warnings.iter().map(api_server_warning));
        }
        let pods = [
            (api_server, Ok(pod)),
            (controller_manager, static_pod::kube_controller_manager(&input)),
            (scheduler, static_pod::kube_scheduler(&input)),
        ];
        pods.into_iter()
            .map(|(phase, pod)| Ok((phase.1, self.manifest(phase, pod.map_err(in_phase(phase.0))?)?)))
            .collect()
    }

    fn manifest(
        &mut self,
        (phase, component, stage): PodPhase,
        pod: StaticPod,
    ) -> Result<String, Unrendered> {
        let (mut pod, log) = self
            .run_as
            .apply_to(pod)
            .patched(&self.patches(phase))
            .map_err(|source| patch_error(component, stage)(source.into()))
            .map_err(in_phase(phase))?;
        // This follows the patches, because a patch may add the etcd for events.
        if self.context.does(Difference::SurvivesLossOfEvents) {
            pod = pod.surviving_loss_of_events();
        }
        if self.context.does(Difference::KeepsListDefaults) {
            let mut manifest = Manifest::of(pod.document.clone(), pod.component);
            if list_defaults::restore(&mut manifest) {
                pod.document = manifest.pod().clone();
            }
        }
        if self.context.does(Difference::ChecksPatches) {
            pod.check().map_err(in_phase(phase))?;
        }
        self.told.add(phase, log.into_iter().map(Notice::Patched));
        Ok(pod.render())
    }

    fn kubelet(&mut self) -> Result<KubeletArtifacts, Unrendered> {
        const PHASE: &str = "kubelet-start";
        let facts = self.context.host.facts().map_err(in_phase(PHASE))?;
        let patches = self.patches(PHASE);
        let tainted_by = TaintedBy::MarkControlPlane;
        let kubelet = kubelet_artifacts(self.context, self.config, &facts.host_name, tainted_by, &patches)
            .map_err(in_phase(PHASE))?;
        self.told.add(PHASE, kubelet.told.clone());
        Ok(kubelet)
    }

    fn addons(&mut self) -> Result<(CoreDnsAddon, Vec<MadeObject>), Unrendered> {
        const COREDNS: &str = "addon/coredns";
        const KUBE_PROXY: &str = "addon/kube-proxy";
        let (cluster, local) = (&self.config.cluster, &self.config.local_api_endpoint);
        let patches = self.patches(COREDNS);
        let coredns = coredns::addon(cluster, Some(&patches)).map_err(in_phase(COREDNS))?;
        self.told.add(COREDNS, coredns.log.iter().cloned().map(Notice::Patched));
        let patches = self.patches(KUBE_PROXY);
        let kube_proxy = kube_proxy::addon(cluster, local, &self.host.proxy_environment, Some(&patches));
        let kube_proxy = kube_proxy.map_err(in_phase(KUBE_PROXY))?;
        let context = self.context;
        self.told.add(KUBE_PROXY, kube_proxy.warnings.into_iter().filter(|warning| context.shows(warning)));
        let mut kube_proxy_objects = plain(kube_proxy.objects, "error applying the kube-proxy addon");
        // kubeadm patches the DaemonSet after it has created the ConfigMap, so report the patches then.
        if let Some(made) = kube_proxy_objects.iter_mut().find(|made| made.object.kind() == "DaemonSet") {
            made.told.extend(kube_proxy.log.into_iter().map(Notice::Patched));
        }
        Ok((coredns, kube_proxy_objects))
    }

    /// The servers of all kubeconfigs.
    fn kubeconfig_servers(&mut self) -> Result<Vec<String>, ArtifactError> {
        let mut servers = Vec::new();
        for spec in &KUBECONFIG_FILES {
            let (server, warning) = spec.server(&self.config.cluster, &self.config.local_api_endpoint)?;
            if let Some(warning) = warning.filter(|warning| self.context.shows(warning)) {
                let phases: &[&'static str] = match spec.name {
                    // As in kubeadm, each of these phases warns about the endpoint, even if its file does not use it.
                    "admin" => &ENDPOINT_PHASES,
                    "kubelet" => &["kubeconfig/kubelet"],
                    _ => &[],
                };
                phases.iter().for_each(|phase| self.told.add(phase, [warning.clone()]));
            }
            servers.push(server);
        }
        Ok(servers)
    }
}

/// The kubeconfig phases that check the control-plane endpoint.
const ENDPOINT_PHASES: [&str; 4] =
    ["kubeconfig/admin", "kubeconfig/super-admin", "kubeconfig/controller-manager", "kubeconfig/scheduler"];

fn api_server_warning(warning: &KubeApiServerWarning) -> Warning {
    Warning::new(warning.to_string()).at(match warning {
        KubeApiServerWarning::MergedEtcdServers { .. } => "manifests.go:248",
        KubeApiServerWarning::Authorization(AuthorizationWarning::UnknownMode { .. }) => "manifests.go:296",
        KubeApiServerWarning::Authorization(AuthorizationWarning::NotDefault { .. }) => "manifests.go:307",
    })
}

/// A phase, the component whose manifest it writes, and kubeadm's prefix for errors of its patches.
type PodPhase = (&'static str, &'static str, Option<&'static str>);

const POD_PHASES: [PodPhase; 4] = [
    ("etcd/local", "etcd", Some("error creating local etcd static pod manifest file: ")),
    ("control-plane/apiserver", "kube-apiserver", None),
    ("control-plane/controller-manager", "kube-controller-manager", None),
    ("control-plane/scheduler", "kube-scheduler", None),
];

fn patch_error(
    component: &'static str,
    stage: Option<&'static str>,
) -> impl FnOnce(ArtifactError) -> ArtifactError {
    move |source| ArtifactError::Patch { stage, component, source: Box::new(source) }
}

fn plain(objects: Vec<Object>, failure: &'static str) -> Vec<MadeObject> {
    objects.into_iter().map(|object| MadeObject { told: Vec::new(), object, failure }).collect()
}

fn token_grants() -> Vec<MadeObject> {
    let mut objects = Vec::new();
    for grant in rbac::BOOTSTRAP_TOKEN_GRANTS {
        let mut made = plain(grant.objects(), "error creating RBAC rules for bootstrap tokens");
        if let Some(first) = made.first_mut() {
            first.told.push(Notice::TokenGrant(grant.announcement));
        }
        objects.extend(made);
    }
    objects
}

fn host_facts(
    context: Context<'_>,
    certificates_dir: &str,
    authority_keys: AuthorityKeys,
) -> Result<HostFacts, ArtifactError> {
    let mut ca_directories = Vec::new();
    for directory in static_pod::EXTRA_CA_DIRECTORIES {
        if context.host.canonical(Path::new(directory))?.is_some() {
            ca_directories.push(directory);
        }
    }
    let flex_volumes = Path::new(static_pod::FLEX_VOLUMES);
    let existing = flex_volumes.ancestors().find(|path| !matches!(context.host.info(path), Ok(None)));
    let lacks_flex_volumes = match existing {
        Some(parent) if parent != flex_volumes => context.host.is_read_only(parent)?,
        _ => false,
    };
    Ok(HostFacts {
        ca_directories,
        lacks_flex_volumes,
        proxy_environment: context.proxies_for_components(),
        ca_key: match authority_keys {
            // DIFFERS: kubeadm names `ca.crt`, with which the controller manager does not start during a rotation.
            AuthorityKeys::Here if context.host.exists(&Path::new(certificates_dir).join(SIGNER_FILE)) => {
                CaKey::Rotating
            }
            AuthorityKeys::Here => CaKey::Local,
            AuthorityKeys::External => CaKey::External,
        },
    })
}
