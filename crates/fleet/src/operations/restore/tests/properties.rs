//! What holds for every decision, tried on seeded random hosts.

use super::*;

const SEEDS: u64 = 4000;

/// SplitMix64.
struct Random(u64);

impl Random {
    fn pick<T: Clone>(&mut self, values: &[T]) -> T {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ self.0 >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ mixed >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
        values[usize::try_from((mixed ^ mixed >> 31) % values.len() as u64).unwrap()].clone()
    }

    fn rarely(&mut self) -> bool {
        self.pick(&[true, false, false, false, false])
    }

    fn uid(&mut self) -> Option<String> {
        self.pick(&[Some("ours"), Some("ours"), Some("ours"), Some("ours"), Some("other"), None])
            .map(String::from)
    }
}

fn case(random: &mut Random) -> Case {
    let mut case = Case::working(random.pick(&SIZES));
    case = match random.pick(&[0, 1, 1, 2, 3]) {
        0 => case,
        1 => case.stopped(),
        stage => case.interrupted(stage == 3),
    };
    let (uid, scheduled) = (random.uid(), random.uid());
    for (_, member) in &mut case.remains.members {
        member.revision = random.pick(&[None, Some(50), Some(100), Some(200)]);
        member.cluster = if random.rarely() { random.uid() } else { uid.clone() };
        member.scheduled_cluster.clone_from(&scheduled);
    }
    if random.rarely() {
        case = case.facts(|facts| facts.authority = Some(OTHER_CA.into()));
        case.file.ca_cert_hash =
            random.pick(&[None, Some(CA), Some(OTHER_CA), Some(OTHER_CA)]).map(String::from);
    }
    if random.rarely() {
        case = case.facts(|facts| facts.address = "10.9.9.9".parse().ok());
    }
    let lost: Vec<String> = case.remains.hosts.keys().filter(|_| random.rarely()).cloned().collect();
    case.remains = case.remains.without(&lost);
    case = if random.rarely() {
        case.emptied()
    } else {
        case.members(|member| member.responding.retain(|name| !lost.contains(name)))
    };
    (case.file.cluster_uid, case.backup.cluster) = (random.uid(), random.uid());
    case.file.new_cluster_uids.extend(random.rarely().then(|| "other".into()));
    case.wish.copy = random.rarely().then(|| "older".into());
    case.wish.backups =
        random.pick(&[BackupWish::Open, BackupWish::Open, BackupWish::TakeOver, BackupWish::Practice]);
    case
}

/// Checks a course that is carried out without a further question.
fn check(case: &Case, choice: Choice, course: &Course) {
    let Case { file, remains, backup, wish, .. } = case;
    let left = remains.without(&course.displaced);
    let (steps, is_restored) = (course.steps(&left), matches!(course.data, Data::Copy(_)));
    let has = |host: &str, action| steps.contains(&Step::new(host, action));
    assert!(!is_restored || choice != Choice::Recover, "--recover keeps the data");
    assert!(course.displaced.is_empty() || choice == Choice::Force, "only --force resets a node");
    for (host, member) in &remains.members {
        let is_empty = backup.cluster.as_deref().is_some_and(|uid| member.has_lost(uid));
        if is_restored && choice != Choice::Force {
            assert!(
                member.working_voters.is_none_or(|voters| voters == 1
                    && remains.members.iter().any(|(_, it)| it.cluster != backup.cluster))
            );
            assert!(
                is_empty
                    || member.cluster.is_none()
                    || member.working_voters.is_none() && member.revision <= Some(backup.revision),
                "newer data is lost"
            );
            assert!(
                is_empty
                    || member.cluster.is_none()
                    || backup.cluster.is_none()
                    || member.cluster == backup.cluster
            );
        }
        if is_restored && left.member(host).is_some() && !has(host, Action::Restore) {
            assert!(has(host, Action::Halt) && has(host, Action::Rejoin), "a former member goes on");
        }
    }
    if let (true, Some(uid), Some(_)) = (is_restored, &backup.cluster, &file.cluster_uid) {
        let is_named = file.cluster_uids().any(|named| named == uid) || remains.has_cluster(uid);
        assert!(
            is_named || wish.copy.is_some() && choice == Choice::Force,
            "a backup of another cluster is restored"
        );
    }
    if remains.notes().any(|(_, notes)| notes.is_replaced) && wish.copy.is_none() {
        assert!(!is_restored && decide_abort(remains, wish).is_err(), "restored data is rewound");
    }
    let is_moved = remains.hosts.values().all(|(facts, _)| facts.address == "10.9.9.9".parse().ok());
    match wish.backups {
        BackupWish::Practice => assert!(course.twin_of.is_some() && !remains.has_survivors()),
        BackupWish::Open if is_moved && !left.has_survivors() => assert!(course.twin_of.is_some()),
        BackupWish::Open | BackupWish::TakeOver => {}
    }
}

#[test]
fn no_decision_loses_data_or_backups_unasked() {
    let mut carried_out = [0; 3];
    for seed in 0..SEEDS {
        let case = case(&mut Random(seed));
        for (count, choice) in carried_out.iter_mut().zip([Choice::Open, Choice::Recover, Choice::Force]) {
            let Some(course) = case.decide(choice).ok().filter(|course| course.offer.is_none()) else {
                continue;
            };
            let checked =
                std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| check(&case, choice, &course)));
            assert!(checked.is_ok(), "seed {seed}, {choice:?}: {course:?}\n{:?}", case.remains.members);
            *count += 1;
        }
    }
    assert!(carried_out.iter().all(|count| *count > SEEDS / 10), "{carried_out:?}");
}
