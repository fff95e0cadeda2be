//! The Secret `kubeadm-certs`, which carries certificates to other control-plane nodes.
//!
//! Defines the files, their keys in the Secret, and the API objects. `pki` does the encryption. Corresponds to upstream
//! `cmd/kubeadm/app/phases/copycerts`.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

use super::layout::join;
use super::object::{KUBE_SYSTEM, Object};
use super::rbac::{BOOTSTRAP_TOKEN_GROUP, Subject, may_get};
use crate::api::internal::{BootstrapToken, ClusterConfiguration, Etcd};
use crate::api::token::BootstrapTokenString;

pub const KUBEADM_CERTS: &str = "kubeadm-certs";
/// The `EncryptionConfiguration` of `kubewright encryption`, in the directory of the certificates.
pub const ENCRYPTION_FILE: &str = "kubewright-encryption.yaml";
/// The argument of the API server that names an `EncryptionConfiguration`.
pub const ENCRYPTION_ARGUMENT: &str = "encryption-provider-config";

/// The argument that lets the API server notice changes of that file.
pub const ENCRYPTION_RELOAD_ARGUMENT: &str = "encryption-provider-config-automatic-reload";
const ROLE: &str = "kubeadm:kubeadm-certs";
/// How long the uploaded certificates are kept.
const LIFETIME: Duration = Duration::from_secs(2 * 60 * 60);

const CERTIFICATES: [&str; 6] =
    ["ca.crt", "ca.key", "front-proxy-ca.crt", "front-proxy-ca.key", "sa.pub", "sa.key"];
const ETCD_CERTIFICATES: [&str; 2] = ["etcd/ca.crt", "etcd/ca.key"];
const EXTERNAL_ETCD_CA: &str = "external-etcd-ca.crt";

/// A file that is uploaded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transfer {
    /// The key in the Secret.
    pub key: String,
    /// The path on a node.
    pub path: String,
}

/// The files that a joining control-plane node needs.
pub fn transfers(cluster: &ClusterConfiguration) -> Vec<Transfer> {
    let certificate =
        |name: &&str| Transfer { key: name.replace('/', "-"), path: join(&cluster.certificates_dir, name) };
    let mut transfers: Vec<Transfer> = CERTIFICATES.iter().map(certificate).collect();
    match &cluster.etcd {
        Etcd::Local(_) => transfers.extend(ETCD_CERTIFICATES.iter().map(certificate)),
        Etcd::External(etcd) => {
            let files = [
                (EXTERNAL_ETCD_CA, &etcd.ca_file),
                ("external-etcd.crt", &etcd.cert_file),
                ("external-etcd.key", &etcd.key_file),
            ];
            transfers.extend(files.map(|(key, path)| Transfer { key: key.to_owned(), path: path.clone() }));
        }
    }
    let mut arguments = cluster.api_server.component.extra_args.iter();
    if arguments.any(|it| it.name == ENCRYPTION_ARGUMENT && Path::new(&it.value).ends_with(ENCRYPTION_FILE)) {
        transfers.push(certificate(&ENCRYPTION_FILE));
    }
    transfers
}

/// Returns the encryption configuration next to these files. An upload always looks for it, because
/// `init phase upload-certs` does not read the stored configuration, the only place that says whether the cluster has
/// one.
pub fn encryption_keys(files: &[Transfer]) -> Option<Transfer> {
    let authority = files.iter().find(|file| file.key == CERTIFICATES[0])?;
    let path = Path::new(&authority.path).with_file_name(ENCRYPTION_FILE);
    Some(Transfer { key: ENCRYPTION_FILE.into(), path: path.display().to_string() })
}

/// Returns the key of an external etcd's CA, without which a node cannot renew its client certificate. Only that of `etcd create`
/// is uploaded.
pub fn key_of_external_etcd(files: &[Transfer]) -> Option<Transfer> {
    let authority = files
        .iter()
        .find(|file| file.key == EXTERNAL_ETCD_CA && file.path.ends_with(ETCD_CERTIFICATES[0]))?;
    let path = Path::new(&authority.path).with_extension("key");
    Some(Transfer { key: "external-etcd-ca.key".into(), path: path.display().to_string() })
}

/// Returns the token that owns the Secret. When the token expires, the Secret is garbage-collected.
pub fn lifetime_token(token: BootstrapTokenString) -> BootstrapToken {
    BootstrapToken {
        token,
        description: "Proxy for managing TTL for the kubeadm-certs secret".to_owned(),
        ttl: Some(LIFETIME),
        expires: None,
        usages: Vec::new(),
        groups: Vec::new(),
    }
}

/// Returns the Secret with the encrypted files, owned by a token's Secret, and the RBAC objects for reading it. `None`
/// stands for a missing file.
pub fn objects(sealed: &BTreeMap<String, Option<Vec<u8>>>, owner_name: &str, owner_uid: &str) -> Vec<Object> {
    let encode = |content: &Option<Vec<u8>>| {
        content.as_ref().map_or(Value::Null, |bytes| STANDARD.encode(bytes).into())
    };
    let data: serde_json::Map<String, Value> =
        sealed.iter().map(|(key, content)| (key.clone(), encode(content))).collect();
    let secret = Object::new(json!({
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": {
            "name": KUBEADM_CERTS,
            "namespace": KUBE_SYSTEM,
            "ownerReferences": [{
                "apiVersion": "v1",
                "blockOwnerDeletion": true,
                "controller": true,
                "kind": "Secret",
                "name": owner_name,
                "uid": owner_uid,
            }],
        },
        "data": data,
    }));
    let readers = [Subject::Group(BOOTSTRAP_TOKEN_GROUP)];
    let mut objects = vec![secret];
    objects.extend(may_get(KUBE_SYSTEM, ROLE, "secrets", KUBEADM_CERTS, &readers));
    objects
}
