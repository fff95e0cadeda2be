//! Tests that snapshots, key files and schedules in format version 1 can still be read.

use std::io::Read;

use cluster::api::StoredConfiguration;
use flate2::read::GzDecoder;
use host::Observe;
use host::local::LocalHost;
use kubeadm::actions::unit;
use kubeadm::config::load;
use kubeadm::testbed::fake_host::FakeHost;
use kubeadm::testbed::{Testbed, stored};
use pki::{Certificate, PrivateKey};

use super::*;

const SERVICE: &str = "/etc/systemd/system/kubewright-etcd-snapshot.service";
const TIMER: &str = "/etc/systemd/system/kubewright-etcd-snapshot.timer";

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

#[test]
fn a_schedule_of_version_1_is_renewed_replaced_and_removed() {
    let service = stored("schedule/kubewright-etcd-snapshot.service");
    let mut machine = FakeHost::ready();
    machine
        .file("/usr/bin/kubewright", "this release")
        .link("/proc/self/exe", "/usr/bin/kubewright")
        .file(SERVICE, &service)
        .file(TIMER, stored("schedule/kubewright-etcd-snapshot.timer"));
    let testbed = Testbed::new(machine);
    let text =
        |host: &dyn Observe| String::from_utf8(host.read(Path::new(SERVICE)).unwrap().unwrap()).unwrap();

    let (renewed, host) = testbed.run(async |context| unit::renew(context.host));
    renewed.unwrap();
    let expected = String::from_utf8(service).unwrap().replace("@/tmp/kubewright ", "@/usr/bin/kubewright ");
    assert_eq!(text(&host), expected);

    let schedule = schedule::Schedule {
        every: Duration::from_secs(3600),
        keep: 7,
        directory: "/srv/other".into(),
        encryption: None,
    };
    let (begun, host) = testbed.run(async |context| {
        schedule::check(context, &schedule, schedule::AfterLoss::Refuse).await.unwrap().prove()?.begin()
    });
    begun.unwrap();
    assert!(text(&host).contains("--directory /srv/other --keep 7"), "{}", text(&host));

    let (ended, host) = testbed.run(async |context| schedule::end(context));
    assert!(ended.unwrap());
    assert!([SERVICE, TIMER].iter().all(|path| host.info(Path::new(path)).unwrap().is_none()));
}

/// Schedules encrypted snapshots with the key in `/root/backup.key`, and returns the question that this asks.
async fn schedule_with_key(context: Context<'_>) -> Option<String> {
    let schedule = schedule::Schedule {
        every: Duration::from_secs(3600),
        keep: 7,
        directory: "/srv".into(),
        encryption: Some((Encrypted::Pki, "/root/backup.key".into())),
    };
    let checked = schedule::check(context, &schedule, schedule::AfterLoss::Refuse).await.unwrap();
    let question = checked.question();
    checked.prove().unwrap().begin().unwrap();
    question
}

#[test]
fn a_snapshot_that_cannot_be_read_may_need_any_key() {
    let mut machine = FakeHost::ready();
    machine
        .file("/root/backup.key", stored("snapshot/key"))
        .file("/srv/etcd-20260101T000000Z.db", [1; 40])
        .unreadable("/srv/etcd-20260101T000000Z.db.pki", std::io::ErrorKind::Other);
    Testbed::new(machine).run(async |context| {
        let key = super::schedule_key::ScheduleKey::read(context, Path::new("/root/backup.key")).unwrap();
        assert!(key.is_needed_in(context, Path::new("/srv")));
    });
}

#[test]
fn a_schedule_keeps_its_key_and_never_deletes_the_last_copy_of_one() {
    let mut machine = FakeHost::ready();
    machine
        .file("/usr/bin/kubewright", "this release")
        .link("/proc/self/exe", "/usr/bin/kubewright")
        .file("/root/backup.key", stored("snapshot/key"))
        .file("/srv/etcd-20260101T000000Z.db", [1; 40])
        .file("/srv/etcd-20260101T000000Z.db.pki", stored("snapshot/etcd.db.pki"));
    let testbed = Testbed::new(machine);
    testbed.run(async |context| {
        let (host, given) = (context.host, Path::new("/root/backup.key"));
        let copies =
            || host.list(&context.state_directory.join("snapshot-keys")).unwrap().unwrap_or_default();
        let observe =
            || scheduled::Installed::load(context).unwrap().unwrap().observe(context, None).unwrap();
        let former = read_key(host, given).unwrap().fingerprint();
        assert_eq!((schedule_with_key(context).await, schedule_with_key(context).await), (None, None));
        assert_eq!(observe().replaced_key, None);

        host.write_file(&FileSpec::new(given, 0o600, "2".repeat(64).as_bytes())).unwrap();
        assert_eq!(observe().replaced_key.unwrap().fingerprint, former);
        assert!(schedule_with_key(context).await.unwrap().contains(&former));
        assert_eq!((observe().replaced_key, copies().len()), (None, 2));

        schedule::end(context).unwrap();
        assert_eq!(copies(), [std::ffi::OsString::from(format!("{former}.key"))]);
    });
}
