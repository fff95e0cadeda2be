//! What has survived of a node and its cluster. A file comes back only if it fits this evidence.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;

use cluster::artifacts::static_pod::Component;
use cluster::etcd::NeededKeys;
use host::{Observe, Secret};
use kubeadm::Context;
use kubeadm::config::cluster_records::{ClusterRecords, certified_name, surviving_authorities};
use kubeadm::observed::etcd::access;
use kubeadm::observed::etcd::member_data::{MemberData, MemberDataError};
use kubeadm::observed::manifest::Manifest;
use kubeadm::observed::node_files::FileRole;
use kubeadm::observed::{pod_volumes, this_node};
use kubeadm::situation::SERVER_TIMEOUT;
use pki::Certificate;
use serde_json::Value;
use tokio::time::timeout;

use super::needs::{LostFile, NodeShape, has_other_etcd};

/// What the node and its cluster still show.
pub(super) struct Evidence {
    pub node: String,
    /// The cluster's CAs; empty if nothing has them any more.
    pub authorities: Vec<Certificate>,
    pub records: ClusterRecords,
    /// `None` if the data was not looked for.
    pub data: Option<Result<MemberData, MemberDataError>>,
    /// Whether the user has said where the data is.
    pub is_data_named: bool,
    /// `None` if etcd cannot be read.
    pub needed_keys: Option<NeededKeys>,
    /// The certificate that the running API server has in its memory, with its intermediates.
    pub served: Vec<Certificate>,
}

impl Evidence {
    /// Observes what it takes to bring back these files. `data_directory` is what the user says about etcd's data.
    pub async fn observe(
        context: Context<'_>,
        shape: &NodeShape,
        lost: &[LostFile],
        data_directory: Option<&Path>,
    ) -> Self {
        let host: &dyn Observe = context.host;
        let is_lost = |role: FileRole| lost.iter().any(|file| file.role == role);
        let mut authorities = surviving_authorities(host, &shape.layout.certificates);
        let node = certified_name(host, &shape.layout.certificates)
            .unwrap_or_else(|| this_node::name_without_server(host));
        let mut records = ClusterRecords::observe(context).await;

        let has_lost_everything = shape.has_lost_everything(host);
        let has_lost_manifest = lost.iter().any(|file| matches!(file.role, FileRole::Manifest(_)));
        let needs_keys = has_lost_everything
            || is_lost(FileRole::Manifest(Component::KubeApiServer))
            || is_lost(FileRole::EncryptionKeys);
        let needs_data = needs_keys || !records.is_answered || has_lost_manifest;
        let manifest = |component| Manifest::read(host, component).unwrap_or_default();
        let in_manifest = manifest(Component::Etcd).and_then(|etcd| etcd.file("data-dir"));
        let may_have_member =
            shape.has_member || (has_lost_everything || has_lost_manifest) && !has_other_etcd(host);
        let data = match (data_directory, in_manifest) {
            (Some(named), _) => Some(MemberData::observe(host, named, &authorities)),
            _ if !needs_data || !may_have_member => None,
            (None, Some(directory)) => Some(MemberData::observe(host, &directory, &[])),
            (None, None) => {
                let last_used = records.pod(Component::Etcd, &node).and_then(|pod| pod.file("data-dir"));
                Some(MemberData::search(host, last_used.as_deref(), &authorities))
            }
        };
        let found = data.as_ref().and_then(|data| data.as_ref().ok());
        if let Some(data) = found {
            records.add_data(&data.contents);
            if authorities.is_empty() {
                authorities =
                    Certificate::parse_all_pem(data.contents.authority().unwrap_or_default().as_bytes())
                        .unwrap_or_default();
            }
        }
        let needed_keys = match (found, manifest(Component::KubeApiServer)) {
            _ if !needs_keys => None,
            (Some(data), _) => data.protections(host).ok().map(|all| all.needed_keys()),
            (None, Some(api_server)) => {
                let sample = async {
                    access::client(host)
                        .ok()?
                        .sample(&format!("{}/secrets", api_server.etcd_prefix()))
                        .await
                        .ok()
                };
                timeout(SERVER_TIMEOUT, sample).await.ok().flatten()
            }
            (None, None) => None,
        };

        let mut served = Vec::new();
        if let Some(endpoint) = records.own_endpoint(host, &node)
            && let Ok(port) = endpoint.bind_port.try_into()
            && let Ok(shown) =
                cluster::kube::handshake(&endpoint.advertise_address, port, SERVER_TIMEOUT).await
        {
            served = shown.chain.iter().filter_map(|der| Certificate::from_der(der).ok()).collect();
        }
        Self {
            node,
            authorities,
            records,
            data,
            is_data_named: data_directory.is_some(),
            needed_keys,
            served,
        }
    }

    /// The member's data, if it was found.
    pub fn member_data(&self) -> Option<&MemberData> {
        self.data.as_ref()?.as_ref().ok()
    }
}

/// The IDs of the keys that have signed the tokens of this node's Pods. An ID is the SHA-256 of the public key.
pub(super) fn token_key_ids(host: &dyn Observe) -> BTreeSet<Vec<u8>> {
    let key_id = |path: PathBuf| {
        let token = Secret::new(host.read_at_most(&path, host::SMALL_FILE_LIMIT).ok()??);
        let header = URL_SAFE_NO_PAD.decode(token.expose().split(|byte| *byte == b'.').next()?).ok()?;
        URL_SAFE_NO_PAD.decode(serde_json::from_slice::<Value>(&header).ok()?["kid"].as_str()?).ok()
    };
    pod_volumes::tokens(host).into_iter().filter_map(key_id).collect()
}
