//! Writes the files of a plan, and makes the kubelet and the control plane use them.

use std::path::Path;
use std::time::Duration;

use cluster::artifacts::layout::{
    ADMIN_KUBECONFIG, CERTIFICATES_DIR_MODE, KUBERNETES_DIR, MANIFESTS_DIR, PRIVATE_DIR_MODE,
};
use cluster::artifacts::static_pod::Component;
use host::files::{FileSpec, Staging};
use host::{FileKind, HostError};
use kubeadm::Context;
use kubeadm::actions::cluster::api::ApiAccess;
use kubeadm::actions::components::disruption::{Disruption, Outage};
use kubeadm::actions::components::health;
use kubeadm::actions::components::static_pod_host::StaticPodHost;
use kubeadm::actions::error::ChangeError;
use kubeadm::actions::host::etcd_user;
use kubeadm::actions::host::replacement::{in_place_of, place};
use kubeadm::actions::kubelet::{kubelet_pair, service};
use kubeadm::observed::manifest::Manifest;
use kubeadm::observed::node_files::{FileRole, Reader};
use kubeadm::situation::Permit;
use pki::{Certificate, PrivateKey};
use serde::{Deserialize, Serialize};

use super::needs::Damage;
use super::plan::{RepairPlan, RestoredFile};

/// A component that needs longer than this has another fault, which the next diagnosis names.
const START_TIMEOUT: Duration = Duration::from_secs(120);

/// What has to start again once the files are back. The kubelet always does.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Restart {
    /// The names of the control-plane components.
    pub components: Vec<String>,
}

impl RepairPlan {
    /// The files in the order of writing. Manifests come last, because the kubelet starts their Pods at once.
    pub fn in_order_of_writing(&self) -> impl Iterator<Item = &RestoredFile> {
        let (manifests, others): (Vec<_>, Vec<_>) =
            self.files.iter().partition(|file| file.lost.path.starts_with(MANIFESTS_DIR));
        others.into_iter().chain(manifests)
    }

    /// What has to restart; `None` if nothing has. Whatever still lacks a file keeps running, because it may have the last copy.
    pub async fn restart(&self, context: Context<'_>) -> Option<Restart> {
        let files_of = |reader| self.files.iter().filter(move |file| file.lost.readers.contains(&reader));
        let mut components = Vec::new();
        for component in Component::ALL {
            let reader = Reader::Component(component);
            let would_stop_api_server =
                component == Component::Etcd && self.fails(Reader::Component(Component::KubeApiServer));
            let has_new_manifest =
                self.files.iter().any(|file| file.lost.role == FileRole::Manifest(component));
            let is_affected = has_new_manifest || files_of(reader).next().is_some();
            if !is_affected || self.fails(reader) || would_stop_api_server {
                continue;
            }
            let is_healthy =
                match health::target(context.host, Path::new(MANIFESTS_DIR), component, "127.0.0.1") {
                    Ok(target) => health::complaint(&target).await.is_none(),
                    Err(_) => false,
                };
            if !is_healthy
                || files_of(reader).any(|file| file.is_directory_lost || file.lost.damage == Damage::Named)
            {
                components.push(component.name().to_owned());
            }
        }
        // A kubelet that restarts beside an API server without etcd starts no Pod, so it is not restarted for a manifest alone.
        let is_due = files_of(Reader::Kubelet).next().is_some() || !components.is_empty();
        (is_due && !self.fails(Reader::Kubelet)).then_some(Restart { components })
    }

    /// Writes one of the files.
    pub fn write(&self, context: Context<'_>, file: &RestoredFile) -> Result<(), HostError> {
        let (host, path, content) = (context.host, &file.lost.path, file.recovered.content.expose());
        let directory = path.parent().unwrap_or(path);
        let is_public = directory.starts_with(&self.certificates)
            || directory == Path::new(KUBERNETES_DIR)
            || file.lost.role == FileRole::EtcdCopy;
        host.create_directories(Path::new(KUBERNETES_DIR), CERTIFICATES_DIR_MODE)?;
        let owner = self.owner(context, file);
        host.create_directories(
            directory,
            if is_public || owner.is_some() { CERTIFICATES_DIR_MODE } else { PRIVATE_DIR_MODE },
        )?;
        host.remove_if_empty(path)?;
        if file.lost.role == FileRole::Link {
            return host.replace_link(path, Path::new(&*String::from_utf8_lossy(content)));
        }
        if let (FileRole::KubeletCertificate, Ok(certificate), Ok(key)) =
            (file.lost.role, Certificate::parse_all_pem(content), PrivateKey::from_pem(content))
            && let Some(leaf) = certificate.first()
        {
            // The kubelet cannot rotate a certificate whose file is no link.
            if host.info(path)?.is_some_and(|info| info.kind != FileKind::Link) {
                host.remove_file(path)?;
            }
            return kubelet_pair::store(
                host,
                directory,
                Certificate::bundle_to_pem(&certificate).as_bytes(),
                leaf,
                &key,
            )
            .map(drop);
        }
        let real = place(host, path)?;
        let mut spec = FileSpec { owner, ..FileSpec::new(&real, file.recovered.mode, content) };
        if real.starts_with(MANIFESTS_DIR) {
            spec.staging = Staging::In(Path::new(KUBERNETES_DIR));
        }
        // The empty file that the kubelet leaves for a missing one may be read by everybody.
        let has_own_mode = host.info(&real)?.is_some_and(|info| info.kind == FileKind::File && info.size > 0);
        host.write_file(&if has_own_mode { in_place_of(host, spec)? } else { spec })?;
        if directory.starts_with(&self.certificates) { etcd_user::follow(host, directory) } else { Ok(()) }
    }

    /// The user of the only component that reads a file, unless that is root.
    fn owner(&self, context: Context<'_>, file: &RestoredFile) -> Option<(u32, u32)> {
        let [Reader::Component(component)] = file.lost.readers.as_slice() else { return None };
        let planned = self.files.iter().find(|it| it.lost.role == FileRole::Manifest(*component));
        let manifest = match planned {
            Some(planned) => {
                Manifest::parse(&host::text::lossy(planned.recovered.content.expose()), *component)
            }
            None => Manifest::read(context.host, *component).unwrap_or_default(),
        }?;
        let number = |field: &str| manifest.pod()["spec"]["securityContext"][field].as_u64()?.try_into().ok();
        number("runAsUser").zip(number("runAsGroup")).filter(|(user, _)| *user != 0)
    }
}

impl Restart {
    /// Restarts the components and the kubelet.
    pub async fn carry_out(&self, context: Context<'_>, permit: &Permit) -> Result<(), ChangeError> {
        let components: Vec<Component> = Component::ALL
            .into_iter()
            .filter(|it| self.components.iter().any(|name| name == it.name()))
            .collect();
        if components.is_empty() {
            return service::restart_kubelet(context, START_TIMEOUT).await;
        }
        let (api, pods) = (
            ApiAccess::new(ADMIN_KUBECONFIG.into(), None, START_TIMEOUT),
            StaticPodHost::observe(context.host, START_TIMEOUT),
        );
        let restart =
            async |disruption: &Disruption| pods.restart_pods(context, disruption, &api, &components).await;
        Disruption::during(context, permit, &Outage::of(&components), restart).await
    }
}
