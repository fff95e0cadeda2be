//! The decisions of retention, one by one and in random lives.

use super::*;
use crate::backup::folder::tests::{KEY, at, copy, folder, mark, object};

const OTHER_KEY: &str = "bbbbbbbbbbbb";
const ETCD: &str = "e1";

fn policy(key: &str, keep: usize) -> BackupPolicy {
    BackupPolicy {
        keep,
        cluster: Some("ours".into()),
        key_fingerprint: Some(key.into()),
        ..BackupPolicy::default()
    }
}

fn owned(objects: &[Object]) -> Folder {
    folder([objects, &[object(Folder::default().claim(ETCD, at(0)))]].concat())
}

/// The hours of the backups that go after `sent` has arrived.
fn deleted(
    objects: &[Object],
    sent: &Object,
    own: &BackupPolicy,
    of_cluster: Option<&BackupPolicy>,
) -> Result<Vec<i64>, Doubt> {
    let (folder, proven) = (owned(objects), ProvenBackup::assumed(&Copy::of(sent).unwrap()));
    let permit =
        DeletionPermit::grant(&proven, Evidence { own, of_cluster, owner: Some(ETCD), folder: &folder })?;
    let outdated = permit.outdated(&["00000001".into()].into(), Purpose::Retention, at(10))?;
    Ok(outdated.iter().map(|copy| copy.time.duration_since(at(0)).as_hours()).collect())
}

fn after(objects: &[Object], sent: i64, keep: usize) -> Result<Vec<i64>, Doubt> {
    deleted(objects, &copy(sent), &policy(KEY, keep), Some(&policy(KEY, keep)))
}

#[test]
fn only_old_backups_of_this_cluster_go() {
    let strangers = ["notes.txt", "etcd-before-upgrade.tar.age", "etcd-20270115T080000Z-ab.tar.age.part"];
    let of_another = Object { folder: "theirs".into(), ..copy(0) };
    let objects =
        [&strangers.map(|it| object(it.into()))[..], &[of_another, copy(1), copy(2), copy(3)]].concat();
    assert_eq!(after(&objects, 3, 2), Ok(vec![1]));
    // A backup that has waited on its node displaces none that is newer.
    assert_eq!(after(&objects, 1, 1), Ok(vec![2]));
    assert_eq!(after(&[copy(1), copy(5), copy(9000)], 5, 2), Ok(vec![9000]));
}

#[test]
fn backups_of_another_or_an_unknown_key_stay_and_do_not_count() {
    let named = |hour, state, key| object(Copy::name(at(hour), state, key));
    let objects = [
        named(1, "00000001", ""),
        named(2, "00000002", ""),
        named(3, "00000003", OTHER_KEY),
        copy(4),
        copy(5),
    ];
    assert_eq!(after(&objects, 5, 2), Ok(vec![1]));
    assert_eq!(after(&objects, 5, 3), Ok(vec![]));
}

#[test]
fn a_drill_protects_its_backup_and_a_failed_one_all_others() {
    let copies = [copy(1), copy(2), copy(3), copy(4), copy(5)];
    let with = |marks: &[Object]| after(&[marks, &copies].concat(), 5, 1);
    assert_eq!(
        with(&[mark(1, true, 1), mark(2, true, 2), mark(3, true, 3), mark(4, false, 3)]),
        Ok(vec![1, 3, 4])
    );
    assert_eq!(with(&[mark(4, false, 4)]), Err(Doubt::FailedDrill));
    // A drill that cannot run leaves no mark.
    assert_eq!(with(&[]), Ok(vec![1, 2, 3, 4]));
}

#[test]
fn a_restore_does_not_push_out_the_backups_from_before_it() {
    let discarded = object(crate::backup::folder::Mark::name(at(3), Finding::Discarded, at(3)));
    let objects = [discarded, copy(1), copy(2), copy(3), copy(4), copy(5)];
    assert_eq!(after(&objects[..5], 4, 2), Ok(vec![]));
    assert_eq!(after(&objects, 5, 2), Ok(vec![1, 2, 3]));
}

#[test]
fn backups_make_way_only_if_that_gives_enough_room() {
    let folder = folder([1, 2, 3, 4].map(|hour| Object { size: 10, ..copy(hour) }).into());
    let keep = |good: usize, least, shortfall| keep_for_room(&folder, &folder.copies[good], least, shortfall);
    assert_eq!(
        [1, 10, 11, 30, 31].map(|bytes| keep(3, 1, bytes)),
        [Some(3), Some(3), Some(2), Some(1), None]
    );
    assert_eq!((keep(3, 3, 11), keep(1, 1, 11)), (None, None));

    // The backup that has passed a drill stays.
    let drilled = owned(&[mark(1, true, 1), copy(1), copy(2), copy(3)]);
    assert_eq!(keep_for_room(&drilled, &drilled.copies[2], 1, 1), Some(1));
}

#[test]
fn every_doubt_stops_deleting() {
    let (objects, own) = ([copy(1), copy(2)], policy(KEY, 1));
    let with = |own: &BackupPolicy, of_cluster| deleted(&objects, &copy(2), own, of_cluster);
    let (lost, rekeyed) =
        (BackupPolicy { cluster: Some("former".into()), ..own.clone() }, policy(OTHER_KEY, 1));
    assert_eq!(with(&own, Some(&own)), Ok(vec![1]));
    assert_eq!(with(&lost, Some(&lost)), Err(Doubt::OtherCluster));
    assert_eq!(with(&rekeyed, Some(&rekeyed)), Err(Doubt::OtherKey));
    assert_eq!(with(&own, None), Err(Doubt::PolicyUnknown));
    assert_eq!(with(&own, Some(&rekeyed)), Err(Doubt::Superseded));
    assert_eq!(deleted(&objects, &copy(2), &own, Some(&policy(KEY, 2))), Ok(vec![]));
    let twin = object(owned(&[]).claim("e2", at(1)));
    assert_eq!(deleted(&[copy(1), copy(2), twin], &copy(2), &own, Some(&own)), Err(Doubt::OtherOwner));
}

/// A target, three nodes and their cluster. It knows the truth about each backup, which retention does not.
struct Life {
    random: fastrand::Rng,
    objects: Vec<Object>,
    /// The names of the backups that would restore.
    good: BTreeSet<String>,
    nodes: Vec<BackupPolicy>,
    of_cluster: kubeadm::situation::ClusterBackups,
    cluster: String,
    hour: i64,
}

impl Life {
    fn step(&mut self) {
        self.hour += 1;
        let node = self.random.usize(..self.nodes.len());
        match self.random.u8(..24) {
            0 | 1 => self.reschedule(node, format!("{:012x}", self.hour)),
            2 | 3 => self.reschedule(node, self.nodes[0].key_fingerprint.clone().unwrap()),
            4 => (self.cluster, self.of_cluster.policy) = (format!("empty-{}", self.hour), None),
            // A restore brings the cluster back, with an earlier policy.
            5..=7 => (self.cluster, self.of_cluster.policy) = ("ours".into(), Some(policy(KEY, 1))),
            8..=10 => self.drill(),
            _ => self.send(node),
        }
    }

    fn reschedule(&mut self, node: usize, key: String) {
        self.nodes[node] =
            BackupPolicy { decided: Some(at(self.hour)), ..policy(&key, self.random.usize(1..4)) };
        self.of_cluster.consider(&self.nodes[node]);
    }

    fn drill(&mut self) {
        if let Some(newest) = folder(self.objects.clone()).newest(at(self.hour)) {
            let hour_of_backup = newest.time.duration_since(at(0)).as_hours();
            self.objects.push(mark(self.hour, self.good.contains(&newest.object.name), hour_of_backup));
        }
    }

    fn send(&mut self, node: usize) {
        let (own, is_good) = (self.nodes[node].clone(), self.random.u8(..4) > 0);
        let now = at(self.hour + [0, 0, 0, 0, 0, 100_000, -100_000][self.random.usize(..7)]);
        let name = Copy::name(now, "00000000", own.key_fingerprint.as_deref().unwrap());
        let sent = Object { folder: self.cluster.clone(), ..object(name) };
        self.objects.push(sent.clone());
        self.objects.sort();
        self.of_cluster.consider(&own);
        // The code of a restore refuses a bad backup, so there is no proof.
        if !is_good {
            return;
        }
        self.good.insert(sent.name.clone());
        let (folder, proven) =
            (Folder::of(&self.cluster, &self.objects), ProvenBackup::assumed(&Copy::of(&sent).unwrap()));
        let of_cluster = self.of_cluster.policy.as_ref().filter(|_| self.random.u8(..8) > 0);
        let permit = DeletionPermit::grant(
            &proven,
            Evidence { own: &own, of_cluster, owner: Some(ETCD), folder: &folder },
        );
        let outdated = permit
            .and_then(|permit| permit.outdated(&BTreeSet::new(), Purpose::Retention, now))
            .unwrap_or_default();
        for copy in &outdated {
            assert_eq!(
                (&copy.key, &copy.object.folder),
                (&of_cluster.unwrap().key_fingerprint, &"ours".to_owned())
            );
        }
        self.objects.retain(|object| outdated.iter().all(|copy| copy.object != *object));
    }

    /// The pairs of a cluster and a key for which a backup restores.
    fn restorable(&self) -> BTreeSet<(String, Option<String>)> {
        let good = self.objects.iter().filter(|object| self.good.contains(&object.name)).filter_map(Copy::of);
        good.map(|copy| (copy.object.folder, copy.key)).collect()
    }
}

#[test]
fn after_any_sequence_each_key_still_has_a_backup_that_restores() {
    let mut deletions = 0;
    for seed in 0..60 {
        let mut life = Life {
            random: fastrand::Rng::with_seed(seed),
            objects: vec![object(Folder::default().claim(ETCD, at(0)))],
            good: BTreeSet::new(),
            nodes: vec![policy(KEY, 2); 1 + seed as usize % 3],
            of_cluster: Default::default(),
            cluster: "ours".into(),
            hour: 0,
        };
        for _ in 0..80 {
            let (before, count) = (life.restorable(), life.objects.len());
            life.step();
            assert!(life.restorable().is_superset(&before), "seed {seed}, hour {}", life.hour);
            deletions += usize::from(life.objects.len() < count);
        }
    }
    assert!(deletions > 0, "no life has deleted several backups at once");
}
