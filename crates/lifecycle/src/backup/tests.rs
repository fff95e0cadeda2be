//! What earlier releases have stored, on nodes and at targets.

use host::Host;
use host::files::FileSpec;
use host::local::LocalHost;
use kubeadm::situation::BackupPolicy;
use kubeadm::testbed::fake_host::FakeHost;
use kubeadm::testbed::{Testbed, stored};
use storage::Object;

use super::folder::Finding;
use super::notes::{Note, Seen};
use super::*;
use crate::sandbox::Verdict;

const CLUSTER: &str = "d462cf2f-72be-4c30-acfb-2ff2f4cc892d";

#[test]
fn a_copy_of_version_1_opens() {
    let (directory, local) = (tempfile::tempdir().unwrap(), LocalHost::new(None));
    let [file, key] = ["copy.tar.age", "key"].map(|name| {
        let path = directory.path().join(name);
        local.write_file(&FileSpec::new(&path, 0o600, &stored(&format!("backup/{name}")))).unwrap();
        path
    });
    let read =
        async |context: Context<'_>| Inventory::read(Context { host: &local, ..context }, &file, &key).await;
    let copy = Testbed::new(FakeHost::ready()).run(read).0.unwrap();
    assert_eq!((copy.cluster.as_deref(), copy.version.as_str()), (Some(CLUSTER), "v1.35.12"));
    assert_eq!((copy.nodes, copy.authorities.len(), copy.has_external_etcd), (vec!["cp1".into()], 1, false));
}

#[test]
fn settings_and_notes_of_version_1_open() {
    let mut machine = FakeHost::ready();
    for name in ["settings.json", "seen.json", "drill.json"] {
        machine.file(&format!("/var/lib/kubewright/backup/{name}"), stored(&format!("backup/{name}")));
    }
    let load =
        async |context: Context<'_>| (Schedule::load(context), Seen::load(context), Drill::load(context));
    let (settings, seen, drill) = Testbed::new(machine).run(load).0;
    let schedule = settings.unwrap().unwrap();
    let (place, BackupPolicy { every_seconds, keep, cluster, .. }) = (schedule.place(), schedule.policy);
    assert_eq!(cluster.as_deref(), Some(CLUSTER));
    assert_eq!((place.to.as_str(), every_seconds, keep), ("s3://backups/prod", 3600, 2));
    assert_eq!(place.trust, Some("/root/s3-ca.crt".into()));
    assert_eq!(seen.unwrap().cluster, CLUSTER);
    assert!(matches!(drill.unwrap().verdict, Verdict::Failed(_)));
}

#[test]
fn the_names_of_version_1_say_what_a_folder_holds() {
    let listing = String::from_utf8(stored("backup/objects.txt")).unwrap();
    let object = |line: &str| {
        let [size, folder, name] = line.split([' ', '/']).collect::<Vec<_>>().try_into().unwrap();
        Object { folder: folder.into(), name: name.into(), size: size.parse().unwrap(), version: None }
    };
    let [folder] = Folder::all(listing.lines().map(object).collect()).try_into().unwrap();
    let now = "2027-01-01T00:00:00Z".parse().unwrap();
    assert_eq!(folder.newest(now).unwrap().time.to_string(), "2026-12-29T03:37:38Z");
    assert_eq!((folder.copies.len(), folder.owner()), (2, Some("69c50034321078af")));
    assert_eq!(folder.standing_drill(now).unwrap().finding, Finding::Failed);
    assert!(folder.copies.iter().all(|copy| copy.key.is_none()));
}
