//! What earlier releases have stored, on nodes and at targets.

use host::Host;
use host::files::FileSpec;
use host::local::LocalHost;
use kubeadm::Context;
use kubeadm::notes::Note;
use kubeadm::situation::{BackupPolicy, BackupSituation};
use kubeadm::testbed::damaged_notes::{Harm, damage_in_turn};
use kubeadm::testbed::fake_host::FakeHost;
use kubeadm::testbed::{Testbed, stored};
use storage::Object;

use super::folder::Finding;
use super::notes::{BackupNote, Seen};
use super::*;
use crate::etcd::restore::{BackupContents, EmptyHostPlan};
use crate::etcd::snapshot::read_key;
use crate::sandbox::Verdict;

const CLUSTER: &str = "d462cf2f-72be-4c30-acfb-2ff2f4cc892d";

const CLUSTER_OF_VERSION_2: &str = "d66a7bd0-7ad6-4ede-897f-686310996894";
const KEY_OF_VERSION_2: &str = "06cba5f36600";

fn of_version(version: u8, name: &str) -> Vec<u8> {
    stored(&format!("../v{version}/backup/{name}"))
}

/// Reads the stored backup of a version, and plans its restore on an empty host.
fn opened(version: u8) -> Inventory {
    let (directory, local) = (tempfile::tempdir().unwrap(), LocalHost::new(None));
    let [file, key] = ["copy.tar.age", "key"].map(|name| {
        let path = directory.path().join(name);
        local.write_file(&FileSpec::new(&path, 0o600, &of_version(version, name))).unwrap();
        path
    });
    let read = async |machine: Context<'_>| {
        let context = Context { host: &local, ..machine };
        let (backup, source) =
            BackupContents::verify(context, &file, &read_key(&local, &key).unwrap()).await.unwrap();
        let plan = EmptyHostPlan::for_former_address(machine, &backup, &source).await.unwrap();
        assert!(plan.configuration.contains("kind: KubeletConfiguration") && plan.mounts.0.is_empty());
        Inventory::read(context, &file, &key).await.unwrap()
    };
    Testbed::new(FakeHost::ready()).run(read).0
}

fn folder_of_version(version: u8) -> Folder {
    let listing = String::from_utf8(of_version(version, "objects.txt")).unwrap();
    let object = |line: &str| {
        let [size, folder, name] = line.split([' ', '/']).collect::<Vec<_>>().try_into().unwrap();
        Object { folder: folder.into(), name: name.into(), size: size.parse().unwrap(), version: None }
    };
    let [folder] = Folder::all(listing.lines().map(object).collect()).try_into().unwrap();
    folder
}

#[test]
fn a_copy_of_version_1_opens() {
    let copy = opened(1);
    assert_eq!((copy.cluster.as_deref(), copy.version.as_str()), (Some(CLUSTER), "v1.35.12"));
    assert_eq!((copy.nodes, copy.authorities.len(), copy.has_external_etcd), (vec!["cp1".into()], 1, false));
}

#[test]
fn a_backup_of_version_2_has_its_configuration_although_config_maps_are_encrypted() {
    let backup = opened(2);
    assert_eq!(backup.cluster.as_deref(), Some(CLUSTER_OF_VERSION_2));
    assert_eq!(backup.documents[0]["kind"], "ClusterConfiguration");
}

#[test]
fn settings_notes_and_names_of_version_2_open() {
    let mut machine = FakeHost::ready();
    for name in ["settings.json", "seen.json", "tried-keys.json"] {
        machine.file(&format!("/var/lib/kubewright/backup/{name}"), of_version(2, name));
    }
    let folder = folder_of_version(2);
    let load = async |context: Context<'_>| {
        let schedule = Schedule::load(context, Location::Remote).unwrap().unwrap();
        assert_eq!(BackupSituation::on_host(context).own.as_ref(), Some(&schedule.policy));
        assert!(schedule.key_file(context).ends_with(format!("backup/key-{KEY_OF_VERSION_2}")));
        assert!(Seen::load(context).unwrap().unwrap().etcd_of(CLUSTER_OF_VERSION_2).is_some());
        assert!(unnamed_keys::is_known_as_other(context, KEY_OF_VERSION_2)(&folder.copies[0]));
    };
    Testbed::new(machine).run(load);
    let newest = &folder.copies[1];
    assert_eq!(
        (newest.key.as_deref(), folder.has_passed(newest), folder.nodes()),
        (Some(KEY_OF_VERSION_2), Some(true), Some(1))
    );
}

#[test]
fn the_local_schedule_of_version_1_opens() {
    let mut machine = FakeHost::ready();
    machine.file("/var/lib/kubewright/backup/local.json", of_version(6, "local.json"));
    Testbed::new(machine).run(async |context| {
        let schedule = Schedule::load(context, Location::Local).unwrap().unwrap();
        assert_eq!(BackupSituation::on_host(context).local.as_ref(), Some(&schedule.policy));
        assert!(schedule.has_cluster_key() && schedule.policy.keep == 5);
    });
}

#[test]
fn settings_of_version_1_keep_the_key_that_their_file_has_at_the_first_run() {
    let mut machine = FakeHost::ready();
    machine.file("/var/lib/kubewright/backup/settings.json", of_version(1, "settings.json"));
    machine.file("/root/backup.key", of_version(2, "key"));
    let migrate = async |context: Context<'_>| {
        Schedule::load(context, Location::Remote).unwrap().unwrap().migrate(context, CLUSTER).unwrap();
        context
            .host
            .write_file(&FileSpec::new("/root/backup.key".as_ref(), 0o600, &of_version(1, "key")))
            .unwrap();
        let mut schedule = Schedule::load(context, Location::Remote).unwrap().unwrap();
        schedule.migrate(context, "another").unwrap();
        assert_eq!(schedule.policy.cluster.as_deref(), Some(CLUSTER));
        read_key(context.host, &schedule.key_file(context)).unwrap().fingerprint()
    };
    assert_eq!(Testbed::new(machine).run(migrate).0, KEY_OF_VERSION_2);
}

#[test]
fn settings_and_notes_of_version_1_open() {
    let mut machine = FakeHost::ready();
    for name in ["settings.json", "seen.json", "drill.json"] {
        machine.file(&format!("/var/lib/kubewright/backup/{name}"), stored(&format!("backup/{name}")));
    }
    let load = async |context: Context<'_>| {
        (Schedule::load(context, Location::Remote), Seen::load(context), Drill::load(context))
    };
    let (settings, seen, drill) = Testbed::new(machine).run(load).0;
    let schedule = settings.unwrap().unwrap();
    let (place, BackupPolicy { every_seconds, keep, cluster, .. }) = (schedule.place(), schedule.policy);
    assert_eq!(cluster.as_deref(), Some(CLUSTER));
    assert_eq!((place.to.as_str(), every_seconds, keep), ("s3://backups/prod", 3600, 2));
    assert_eq!(place.trust, Some("/root/s3-ca.crt".into()));
    assert_eq!(seen.unwrap().unwrap().cluster, CLUSTER);
    assert!(matches!(drill.unwrap().unwrap().verdict, Verdict::Failed(_)));
}

#[test]
fn the_names_of_version_1_say_what_a_folder_holds() {
    let folder = folder_of_version(1);
    let now = "2027-01-01T00:00:00Z".parse().unwrap();
    assert_eq!(folder.newest(now).unwrap().time.to_string(), "2026-12-29T03:37:38Z");
    assert_eq!((folder.copies.len(), folder.owner()), (2, Some("69c50034321078af")));
    assert_eq!(folder.standing_drill(now).unwrap().finding, Finding::Failed);
    assert!(folder.copies.iter().all(|copy| copy.key.is_none()));
}

#[test]
fn damaged_settings_and_notes_mean_what_the_table_says() {
    damage_in_turn(Note::BackupSchedule, &stored("backup/settings.json"), async |context| {
        Schedule::load(context, Location::Remote).map(|it| it.is_some())
    });
    damage_in_turn(Note::LocalBackupSchedule, &of_version(2, "settings.json"), async |context| {
        Schedule::load(context, Location::Local).map(|it| it.is_some())
    });
    damage_in_turn(Note::BackupsSeen, &stored("backup/seen.json"), async |context| {
        Seen::load(context).map(|it| it.is_some())
    });
    damage_in_turn(Note::LastDrill, &stored("backup/drill.json"), async |context| {
        Drill::load(context).map(|it| it.is_some())
    });
}

/// Without its cluster, the schedule would adopt one that has started empty.
#[test]
fn settings_of_version_1_do_not_lose_their_cluster_to_a_failed_read() {
    let mut machine = Harm::Unreadable.machine(Note::BackupsSeen, b"");
    machine.file("/var/lib/kubewright/backup/settings.json", stored("backup/settings.json"));
    let loaded = Testbed::new(machine).run(async |context| Schedule::load(context, Location::Remote)).0;
    assert!(matches!(loaded, Err(BackupError::Host(host::HostError::Unreadable { .. }))), "{loaded:?}");
}
