//! Tests that snapshots and key files in format version 1 can still be read.

use std::io::Read;

use cluster::api::StoredConfiguration;
use flate2::read::GzDecoder;
use host::local::LocalHost;
use kubeadm::config::load;
use kubeadm::testbed::fake_host::FakeHost;
use kubeadm::testbed::{Testbed, stored};
use pki::{Certificate, PrivateKey};

use super::*;

/// Returns the files that were saved with the snapshot.
fn kept() -> Vec<Kept> {
    let (key, backup) = (Path::new("/root/key"), Path::new("/root/etcd.db.pki"));
    let mut machine = FakeHost::ready();
    machine.file("/root/key", stored("snapshot/key"));
    machine.file("/root/etcd.db.pki", stored("snapshot/etcd.db.pki"));
    sealed::open(&machine, backup, &sealed::read_key(&machine, key).unwrap()).unwrap()
}

fn content<'a>(kept: &'a [Kept], name: &str) -> Vec<u8> {
    let path = Path::new("/etc/kubernetes/pki").join(name);
    let file: &'a Kept = kept.iter().find(|file| file.path == path).unwrap();
    file.content().expose().clone()
}

#[test]
fn keys_come_out_of_a_backup_of_version_1() {
    let kept = kept();
    assert_eq!(kept.len(), 22);
    for name in ["ca", "etcd/ca", "front-proxy-ca", "apiserver", "apiserver-etcd-client"] {
        let certificate = Certificate::from_pem(&content(&kept, &format!("{name}.crt"))).unwrap();
        let key = PrivateKey::from_pem(&content(&kept, &format!("{name}.key"))).unwrap();
        assert!(certificate.matches_key(&key), "{name}");
    }
    let key = PrivateKey::from_pem(&content(&kept, "sa.key")).unwrap();
    assert_eq!(key.public_key().to_pem().as_bytes(), content(&kept, "sa.pub"));
}

#[test]
fn a_snapshot_of_version_1_has_its_cluster() {
    let mut database = Vec::new();
    GzDecoder::new(stored("snapshot/etcd.db.gz").as_slice()).read_to_end(&mut database).unwrap();
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("etcd.db");
    let local = LocalHost::new(None);
    host::Host::write_file(&local, &FileSpec::new(&file, 0o600, &database)).unwrap();
    let testbed = Testbed::new(FakeHost::ready());
    let (config, _) = testbed.run(async |context| {
        let verified = verify(Context { host: &local, ..context }, &file, None).await.unwrap();
        let Snapshot { hash, contents, .. } = verified.snapshot;
        assert_eq!(hash, "f91814fb69ae860688be5a738d76decdfd8d94b28e9983f63112ad543e085406");
        assert_eq!((contents.revision, contents.members.as_slice()), (461, &["cp1".to_owned()][..]));
        let authority = String::from_utf8(content(&kept(), "ca.crt")).unwrap();
        assert_eq!(contents.authority().map(str::trim), Some(authority.trim()));
        let cluster = contents.cluster_configuration().unwrap().to_owned();
        let stored = StoredConfiguration { cluster, ..StoredConfiguration::default() };
        load::stored(context, &stored, &mut Vec::new()).unwrap()
    });
    let cluster = config.cluster;
    assert_eq!(
        (cluster.kubernetes_version.as_str(), cluster.control_plane_endpoint.as_str()),
        ("v1.37.0", "10.213.0.11:6443")
    );
}

#[test]
fn an_encrypted_snapshot_of_version_1_opens() {
    let directory = tempfile::tempdir().unwrap();
    let [file, key] = ["encrypted.db", "key"].map(|name| {
        let path = directory.path().join(name);
        let content = stored(&format!("snapshot/{name}"));
        host::Host::write_file(&LocalHost::new(None), &FileSpec::new(&path, 0o600, &content)).unwrap();
        path
    });
    let local = LocalHost::new(None);
    let testbed = Testbed::new(FakeHost::ready());
    let verified =
        testbed.run(async |context| verify(Context { host: &local, ..context }, &file, Some(&key)).await).0;
    let Verified { snapshot, is_encrypted } = verified.unwrap();
    assert!(is_encrypted);
    assert_eq!((snapshot.size, snapshot.contents.members.as_slice()), (28_704, &["cp1".to_owned()][..]));
}
