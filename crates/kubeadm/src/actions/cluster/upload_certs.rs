//! Uploads the certificates that control-plane nodes share, encrypted in a Secret that lives for two hours.
//!
//! Corresponds to upstream `cmd/kubeadm/app/phases/copycerts`.

use std::collections::BTreeMap;
use std::path::Path;

use cluster::artifacts::object::Object;
use cluster::artifacts::upload_certs;
use cluster::kube::{self, Client, Deadline, ObjectPath};
use host::Observe;
use pki::CertificateKey;
use serde_json::Value;

use crate::actions::error::ChangeError;
use crate::actions::rehearsal;
use crate::context::event::Notice;
use crate::notes::Note;

/// What is uploaded, and with which key.
#[derive(Clone, Debug)]
pub struct UploadCerts {
    /// The files and their entries in the Secret.
    pub files: Vec<upload_certs::Transfer>,
    /// Encrypts the files.
    pub key: CertificateKey,
}

/// Uploads the files in a Secret that is deleted together with the token's. As in kubeadm, missing files become empty
/// entries, and the joining node reports each of them.
pub(crate) async fn perform(
    client: &Client,
    host: &dyn Observe,
    upload: &UploadCerts,
    token: &Object,
    deadline: Deadline<'_>,
) -> Result<(), ChangeError> {
    kube::apply(client, token, deadline).await.map_err(ChangeError::api("error creating token"))?;
    let sealed = sealed(host, upload)?;
    let path = ObjectPath::of(&token.document).map_err(kube::ApiError::from);
    let path = path.map_err(ChangeError::api("cannot locate the token"))?;
    let owner = client.get(&path).await.map_err(ChangeError::api("error to get token reference"))?;
    let uid = owner.pointer("/metadata/uid").and_then(Value::as_str).unwrap_or_default();
    for object in upload_certs::objects(&sealed, token.name(), uid) {
        kube::apply(client, &object, deadline).await.map_err(ChangeError::api("error uploading certs"))?;
    }
    Ok(())
}

/// Returns the notices of a dry run.
pub(crate) fn dry_run(
    host: &dyn Observe,
    upload: &UploadCerts,
    token: &Object,
) -> Result<Vec<Notice>, ChangeError> {
    let mut notices = rehearsal::object(token);
    // A real run looks up the token's UID, to make the token the owner of the certificates.
    notices.extend(rehearsal::found_nothing("Secret", "v1", token.name()));
    for object in upload_certs::objects(&sealed(host, upload)?, token.name(), "") {
        notices.extend(rehearsal::object(&object));
    }
    Ok(notices)
}

/// The key of the CA of an external etcd, if `etcd create` has made that on this host.
pub(crate) fn own_etcd_key(
    host: &dyn Observe,
    files: &[upload_certs::Transfer],
) -> Option<upload_certs::Transfer> {
    let key = upload_certs::key_of_external_etcd(files)?;
    let certificates = Path::new(&key.path).parent()?.parent()?;
    Note::EtcdHosts.below(certificates).exists(host).then_some(key)
}

fn sealed(
    host: &dyn Observe,
    upload: &UploadCerts,
) -> Result<BTreeMap<String, Option<Vec<u8>>>, ChangeError> {
    let mut sealed = BTreeMap::new();
    let keys = upload_certs::encryption_keys(&upload.files).filter(|keys| host.exists(Path::new(&keys.path)));
    for file in upload.files.iter().chain(&keys).chain(&own_etcd_key(host, &upload.files)) {
        let content = match host.read(Path::new(&file.path))? {
            None => None,
            Some(content) => {
                Some(upload.key.seal(&content).map_err(ChangeError::pki("error encrypting certs"))?)
            }
        };
        sealed.insert(file.key.clone(), content);
    }
    Ok(sealed)
}

#[cfg(test)]
mod tests {
    use cluster::artifacts::upload_certs::{ENCRYPTION_FILE, transfers};

    use super::*;
    use crate::testbed::configuration::init;
    use crate::testbed::fake_host::FakeHost;

    const CLUSTER: &str =
        "apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\nkubernetesVersion: v1.37.0\n";
    const KEYS: &str = "/etc/kubernetes/pki/kubewright-encryption.yaml";

    #[test]
    fn encryption_keys_are_uploaded_if_the_host_has_them() {
        let key = CertificateKey::generate().unwrap();
        let upload = UploadCerts { files: transfers(&init(CLUSTER).cluster), key };
        let mut machine = FakeHost::ready();
        assert!(!sealed(&machine, &upload).unwrap().contains_key(ENCRYPTION_FILE));
        machine.file(KEYS, "keys");
        let entry = sealed(&machine, &upload).unwrap().remove(ENCRYPTION_FILE).flatten().unwrap();
        assert_eq!(*upload.key.open(&entry).unwrap(), b"keys");
    }

    #[test]
    fn a_joining_node_asks_for_no_file_that_an_administrator_manages() {
        let asks = |path: &str| {
            let arguments =
                format!("apiServer: {{extraArgs: [{{name: encryption-provider-config, value: {path}}}]}}");
            transfers(&init(&format!("{CLUSTER}{arguments}")).cluster).iter().any(|file| file.path == path)
        };
        assert!(asks(KEYS));
        assert!(!asks("/etc/kubernetes/pki/encryption.yaml"));
    }
}
