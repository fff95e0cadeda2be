//! Builds the artifacts that `init` derives from a configuration, because its values end up in documents,
//! names and addresses.

use std::error::Error;
use std::time::Duration;

use cluster::api::component::{kube_proxy as proxy_config, kubelet as kubelet_config};
use cluster::api::internal::{Etcd, InitConfiguration};
use cluster::api::render_cluster_configuration;
use cluster::artifacts::addons::{coredns, kube_proxy};
use cluster::artifacts::certificates::CERTIFICATES;
use cluster::artifacts::kubeconfig_files::KUBECONFIG_FILES;
use cluster::artifacts::kubelet::{self, TaintedBy};
use cluster::artifacts::patches::Patches;
use cluster::artifacts::static_pod::{
    self, CaKey, ControlPlaneInput, EXTRA_CA_DIRECTORIES, EtcdPodInput, HostFacts,
};
use cluster::artifacts::{bootstrap_token, images, upload};

use crate::documents::assert_reads_back;
use crate::shown;

/// Builds all artifacts, and returns the messages of any errors.
pub fn make_all(config: &InitConfiguration) -> Option<String> {
    let makers = [in_cluster, on_host, identities];
    let said: String =
        makers.iter().filter_map(|make| make(config).err()).map(|e| shown(e.as_ref())).collect();
    Some(said).filter(|said| !said.is_empty())
}

fn on_host(config: &InitConfiguration) -> Result<(), Box<dyn Error>> {
    let (cluster, local) = (&config.cluster, &config.local_api_endpoint);
    let health_check_timeout = Duration::from_secs(240);
    let host = HostFacts {
        lacks_flex_volumes: false,
        ca_directories: EXTRA_CA_DIRECTORIES.to_vec(),
        proxy_environment: Vec::new(),
        ca_key: CaKey::Local,
    };
    let input = ControlPlaneInput { cluster, local, host: &host, health_check_timeout };
    let mut pods = vec![
        static_pod::kube_apiserver(&input)?.0,
        static_pod::kube_controller_manager(&input)?,
        static_pod::kube_scheduler(&input)?,
    ];
    if let Etcd::Local(etcd) = &cluster.etcd {
        let node_name = &config.node_registration.name;
        let members = &[];
        pods.push(static_pod::etcd(&EtcdPodInput {
            cluster,
            etcd,
            local,
            node_name,
            members,
            health_check_timeout,
        })?);
    }
    pods.iter().for_each(|pod| assert_reads_back(&pod.document));
    kubelet::render_flags_env(cluster, &config.node_registration, "node-1", TaintedBy::Kubelet);
    let instance = kubelet::render_instance_config(cluster, &config.node_registration.cri_socket);
    let document = &cluster.component_configs.kubelet.document;
    kubelet::patch_config(document, &Patches::default(), &instance.unwrap_or_default())?;
    Ok(())
}

fn in_cluster(config: &InitConfiguration) -> Result<(), Box<dyn Error>> {
    let (cluster, local) = (&config.cluster, &config.local_api_endpoint);
    upload::kubeadm_config(&render_cluster_configuration(cluster));
    upload::kubelet_config(&cluster.component_configs.kubelet);
    kubelet_config::COMPONENT.render(&cluster.component_configs.kubelet.document);
    proxy_config::COMPONENT.render(&cluster.component_configs.kube_proxy.document);
    images::control_plane_images(cluster);
    let now = "2026-11-20T16:00:00Z".parse()?;
    for token in &config.bootstrap_tokens {
        bootstrap_token::parse_secret(&bootstrap_token::secret(token, now).document)?;
    }
    kube_proxy::addon(cluster, local, &[], None)?;
    coredns::addon(cluster, None)?;
    Ok(())
}

fn identities(config: &InitConfiguration) -> Result<(), Box<dyn Error>> {
    let (cluster, local) = (&config.cluster, &config.local_api_endpoint);
    for spec in CERTIFICATES.iter().filter(|spec| spec.belongs_to(cluster)) {
        spec.identity(cluster, &config.node_registration.name, local)?;
    }
    for spec in &KUBECONFIG_FILES {
        spec.server(cluster, local)?;
    }
    Ok(())
}
