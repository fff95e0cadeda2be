//! The decisions of `cluster restore`.

mod endpoint;
mod preparation;
mod properties;
mod run;

use std::path::Path;

use host::Explain;
use lifecycle::agent::facts::HostFacts;
use lifecycle::backup::WaitingBackup;
use lifecycle::backup::{Folder, Inventory};
use lifecycle::etcd::restore_notes::{RestoreNotes, RestoreRecord};
use lifecycle::etcd::survivor::Survivor;
use storage::Object;

use super::*;
use crate::file::ClusterFile;

const CA: &str = "sha256:1111111111111111111111111111111111111111111111111111111111111111";
const OTHER_CA: &str = "sha256:2222222222222222222222222222222222222222222222222222222222222222";
const VERSION: &str = "v1.37.3";
const TARGET: &str = "exec:/bin/copies";
const SIZES: [usize; 4] = [1, 2, 3, 5];

/// A file, its hosts, a backup and a command line.
#[derive(Clone, Debug)]
struct Case {
    file: ClusterFile,
    remains: Remains,
    backup: Inventory,
    elsewhere: Vec<String>,
    wish: RestoreWish,
}

impl Case {
    /// A cluster of this many members and a worker, which works and has newer data than its backup.
    fn working(size: usize) -> Self {
        let names: Vec<String> = (1..=size).map(|number| format!("cp{number}")).collect();
        let hosts: String =
            names.iter().map(|name| format!("{{name: {name}, role: control-plane}}, ")).collect();
        let text = format!(
            "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\ncaCertHash: {CA}\nclusterUID: ours\nkubernetesVersion: {VERSION}\n\
             backup: {{to: '{TARGET}', key: key}}\nhosts: [{hosts}{{name: w1}}]"
        );
        let node = |(number, name): (usize, &String)| {
            let facts = HostFacts {
                node: Some(name.clone()),
                authority: Some(CA.into()),
                address: format!("10.0.0.{number}").parse().ok(),
                is_control_plane: name != "w1",
                api_server: (name != "w1").then(|| VERSION.into()),
                ..HostFacts::default()
            };
            (name.clone(), (facts, 0))
        };
        let member = |name: &String| {
            let member = Survivor {
                name: name.clone(),
                cluster: Some("ours".into()),
                scheduled_cluster: Some("ours".into()),
                revision: Some(200),
                working_voters: Some(size),
                responding: names.clone(),
                ..Survivor::default()
            };
            (name.clone(), member)
        };
        Self {
            file: ClusterFile::parse(Path::new("cluster.yaml"), &text).unwrap(),
            remains: Remains {
                hosts: names.iter().chain([&"w1".to_owned()]).enumerate().map(node).collect(),
                members: names.iter().map(member).collect(),
                ..Remains::default()
            },
            backup: Inventory {
                cluster: Some("ours".into()),
                revision: 100,
                version: VERSION.into(),
                authorities: vec![CA.into()],
                members: (0..size).map(|number| format!("10.0.0.{number}:2379").parse().unwrap()).collect(),
                ..Inventory::default()
            },
            elsewhere: Vec::new(),
            wish: RestoreWish::default(),
        }
    }

    fn members(mut self, change: impl Fn(&mut Survivor)) -> Self {
        self.remains.members.iter_mut().for_each(|(_, member)| change(member));
        self
    }

    fn facts(mut self, change: impl Fn(&mut HostFacts)) -> Self {
        self.remains.hosts.values_mut().for_each(|(facts, _)| change(facts));
        self
    }

    fn notes(&mut self, host: &str) -> &mut RestoreNotes {
        &mut self.remains.hosts.get_mut(host).unwrap().0.restore
    }

    /// No member runs.
    fn stopped(self) -> Self {
        self.members(|member| (member.working_voters, member.responding) = (None, Vec::new()))
    }

    /// All hosts are reinstalled.
    fn emptied(mut self) -> Self {
        self.remains = self.remains.without(&self.remains.hosts.keys().cloned().collect::<Vec<_>>());
        self
    }

    /// A run was killed after it had halted all members but the first, which then has the restored data or not.
    fn interrupted(mut self, is_replaced: bool) -> Self {
        for (host, member) in self.remains.members.clone() {
            self.notes(&host).is_halted = member.name != "cp1";
        }
        self.notes("cp1").record =
            Some(RestoreRecord { backup: Some("ours/newest".into()), ..RestoreRecord::default() });
        self.notes("cp1").is_replaced = is_replaced;
        let mut case = self.stopped();
        let first = &mut case.remains.members[0].1;
        (first.responding, first.working_voters) = (vec!["cp1".into()], is_replaced.then_some(1));
        case
    }

    fn decide(&self, choice: Choice) -> Result<Course, &'static str> {
        let wish = RestoreWish { choice, ..self.wish.clone() };
        let backup = needs_backup(&self.file, &self.remains, &wish).then_some(&self.backup);
        decide(&self.file, Observation { remains: &self.remains, backup, elsewhere: &self.elsewhere }, &wish)
            .map_err(|e| e.code().0)
    }

    fn steps(&self, choice: Choice) -> Result<String, &'static str> {
        let course = self.decide(choice)?;
        Ok(words(
            &[course.clearing(&self.remains), course.steps(&self.remains.without(&course.displaced))]
                .concat(),
        ))
    }

    /// The cluster whose newest backup is taken, of these, each with the days of its backups.
    fn chosen(&self, clusters: &[(&str, &[u8])]) -> Result<String, String> {
        let object = |folder: &str, day| Object {
            folder: folder.into(),
            name: format!("etcd-202601{day:02}T000000Z-ab.tar.age"),
            size: 1,
            version: None,
        };
        let all = Folder::all(
            clusters.iter().flat_map(|(uid, days)| days.iter().map(|day| object(uid, day))).collect(),
        );
        let chosen = own_folder(&self.file, &self.remains, &self.wish, &all);
        chosen.map(|folders| folders[0].cluster.clone()).map_err(|e| e.help().unwrap())
    }
}

fn words(steps: &[Step]) -> String {
    steps.iter().map(|step| format!("{} {}", step.host, step.action.name())).collect::<Vec<_>>().join(", ")
}

#[test]
fn a_working_cluster_of_any_size_is_replaced_only_by_force() {
    for size in SIZES {
        let case = Case::working(size);
        assert_eq!(case.steps(Choice::Open), Err("etcd.has-quorum"), "{size}");
        assert_eq!(case.steps(Choice::Recover).unwrap(), "");
        assert_eq!(case.steps(Choice::Force).unwrap().matches("halt").count(), size - 1);
    }
    assert_eq!(Case::working(2).steps(Choice::Force).unwrap(), "cp2 halt, cp1 restore, cp2 rejoin");
}

#[test]
fn the_refusal_speaks_of_a_majority_only_if_there_are_several_members() {
    for (size, healthy) in [(1, "its only voting member"), (3, "a majority of its 3 voting members")] {
        let case = Case::working(size);
        let seen = Observation { remains: &case.remains, backup: Some(&case.backup), elsewhere: &[] };
        let refusal = decide(&case.file, seen, &case.wish).unwrap_err();
        assert_eq!(refusal.to_string(), format!("etcd is working: {healthy} is healthy"));
    }
}

#[test]
fn newer_data_is_offered_at_any_size() {
    for size in SIZES {
        let mut case = Case::working(size).stopped().members(|member| member.revision = None);
        assert_eq!(case.decide(Choice::Open).unwrap().offer, None);
        assert_eq!(case.steps(Choice::Recover), Err("etcd.no-data"));
        case.remains.members[size - 1].1.revision = Some(150);
        assert_eq!(case.decide(Choice::Open).unwrap().offer, Some((format!("cp{size}"), 150)));
        assert!(case.steps(Choice::Recover).unwrap().starts_with(&format!("cp{size} recover")));
    }
}

#[test]
fn a_host_that_is_declared_gone_but_lives_stops_even_a_forced_restore() {
    let case = Case::working(2).members(|member| member.responding.push("cp3".into()));
    assert_eq!(case.steps(Choice::Force), Err("etcd.has-quorum"));
    let case = Case { elsewhere: vec!["10.0.0.1:2379".into()], ..Case::working(1).emptied() };
    assert_eq!(case.steps(Choice::Open), Err("etcd.has-quorum"));
}

#[test]
fn the_backup_must_fit_the_file_and_the_workers() {
    let mut case = Case::working(1);
    case.remains = case.remains.without(&["cp1".into()]);
    let fitting = case.backup.clone();
    let data = |backup| Case { backup, ..case.clone() }.decide(Choice::Force).map(|course| course.data);
    assert_eq!(data(fitting.clone()), Ok(Data::Copy(None)));
    assert_eq!(
        data(Inventory { cluster: Some("theirs".into()), ..fitting.clone() }),
        Err("etcd.snapshot-foreign")
    );
    assert_eq!(
        data(Inventory { authorities: vec![OTHER_CA.into()], ..fitting.clone() }),
        Err("etcd.snapshot-foreign")
    );
    assert_eq!(
        data(Inventory { version: "v1.36.8".into(), ..fitting.clone() }),
        Err("cluster.other-changes")
    );
    assert_eq!(data(Inventory { has_external_etcd: true, ..fitting }), Err("cluster.external-etcd"));
}

#[test]
fn a_member_that_has_started_empty_gets_its_backup() {
    let case = Case::working(1).members(|member| member.cluster = Some("empty".into()));
    assert_eq!(case.chosen(&[("empty", &[3]), ("ours", &[1, 2])]).as_deref(), Ok("ours"));
    assert_eq!(case.steps(Choice::Open).unwrap(), "cp1 restore");
    assert_eq!(case.steps(Choice::Recover), Err("etcd.snapshot-foreign"));
    let accepted = case.members(|member| member.scheduled_cluster = Some("empty".into()));
    assert!(accepted.chosen(&[("empty", &[3]), ("ours", &[1, 2])]).is_err());
    assert_eq!(accepted.steps(Choice::Open), Err("etcd.snapshot-foreign"));
    assert_eq!(accepted.steps(Choice::Force).unwrap(), "cp1 restore");
}

#[test]
fn a_cluster_that_was_created_by_mistake_makes_way_only_by_force() {
    let mut case = Case::working(1).members(|member| member.cluster = Some("new".into()));
    case = case.facts(|facts| facts.authority = Some(OTHER_CA.into()));
    // The file does not name that cluster, so its hosts may be somebody else's.
    assert_eq!(case.steps(Choice::Force), Err("etcd.snapshot-foreign"));
    (case.file.ca_cert_hash, case.file.new_cluster_uids) = (Some(OTHER_CA.into()), vec!["new".into()]);
    assert_eq!(case.steps(Choice::Open), Err("etcd.snapshot-foreign"));
    assert_eq!(case.steps(Choice::Force).unwrap(), "w1 reset, cp1 set-aside, cp1 reset");
    assert_eq!(
        case.members(|member| member.keeps_data_inside = true).steps(Choice::Force),
        Err("etcd.snapshot-foreign")
    );
}

#[test]
fn a_cluster_that_has_just_taken_the_place_of_another_is_not_chosen() {
    let mut case = Case::working(1);
    let clusters: [(&str, &[u8]); 2] = [("former", &[1, 2]), ("ours", &[3])];
    case.wish.now = "2026-01-04T00:00:00Z".parse().unwrap();
    assert!(case.chosen(&clusters).unwrap_err().contains("--copy former/etcd-20260102T"));
    assert_eq!(case.chosen(&[("ours", &[3])]).as_deref(), Ok("ours"));
    case.wish.now = "2026-01-31T00:00:00Z".parse().unwrap();
    assert!(case.chosen(&clusters).unwrap_err().contains("it is on the hosts now"));
    case.wish.now = "2026-02-01T00:00:00Z".parse().unwrap();
    assert_eq!(case.chosen(&clusters).as_deref(), Ok("ours"));
}

#[test]
fn one_empty_member_is_no_reason_to_rewind_the_others() {
    let mut case = Case::working(3);
    case.remains.members[0].1.cluster = Some("empty".into());
    let seen = Observation { remains: &case.remains, backup: Some(&case.backup), elsewhere: &[] };
    let help = decide(&case.file, seen, &case.wish).unwrap_err().help().unwrap();
    assert!(help.contains("on cp2, cp3") && help.contains("--recover"), "{help}");
}

#[test]
fn halted_members_stay_halted_while_a_gone_host_may_have_the_restored_data() {
    let mut case = Case::working(3).interrupted(true);
    (case.remains, case.wish.has_gone_hosts) = (case.remains.without(&["cp1".into()]), true);
    assert!(decide_abort(&case.remains, &case.wish).is_err());
    case.wish.choice = Choice::Force;
    assert_eq!(words(&decide_abort(&case.remains, &case.wish).unwrap()), "cp2 release, cp3 release");
}

#[test]
fn force_does_not_resume_a_restore_of_long_ago() {
    let mut case = Case::working(1).interrupted(true);
    case.wish.now += jiff::SignedDuration::from_hours(48);
    assert_eq!(case.steps(Choice::Force), Err("host.unfinished-operation"));
}

#[test]
fn no_cluster_is_guessed() {
    let mut case = Case::working(1).emptied();
    assert_eq!(case.chosen(&[("ours", &[2, 4]), ("staging", &[1, 5])]).as_deref(), Ok("ours"));
    let help = case.chosen(&[("new", &[5]), ("ours", &[2, 4])]).unwrap_err();
    assert!(
        help.contains("--copy ours/etcd-20260104T") && help.contains("--copy new/etcd-20260105T"),
        "{help}"
    );
    assert!(help.contains("backups: 1); first give the file this clusterUID\n"), "{help}");
    assert!(help.contains("backups: 2)\n"), "{help}");
    case.file.new_cluster_uids.push("new".into());
    assert!(case.chosen(&[("ours", &[2, 4])]).is_err());
    (case.file.cluster_uid, case.file.new_cluster_uids) = (None, Vec::new());
    assert!(case.chosen(&[("ours", &[2, 4]), ("staging", &[1, 5])]).is_err());
    assert_eq!(case.chosen(&[("ours", &[2])]).as_deref(), Ok("ours"));
}

#[test]
fn a_run_that_has_replaced_the_data_only_goes_forward() {
    for size in SIZES {
        let case = Case::working(size).interrupted(true);
        for choice in [Choice::Open, Choice::Recover, Choice::Force] {
            assert_eq!(case.decide(choice).unwrap().data, Data::Restored("cp1".into()));
            assert_eq!(case.steps(choice).unwrap().matches("rejoin").count(), size - 1);
        }
        assert!(!needs_backup(&case.file, &case.remains, &case.wish));
        assert!(decide_abort(&case.remains, &case.wish).is_err());
    }
    let mut other = Case::working(1).interrupted(true);
    other.wish.copy = Some("older".into());
    assert_eq!(other.steps(Choice::Open), Err("etcd.has-quorum"));
}

#[test]
fn the_data_goes_to_the_host_that_an_interrupted_run_has_chosen() {
    let mut case = Case::working(3);
    case.notes("cp2").record = Some(RestoreRecord::default());
    assert_eq!(case.decide(Choice::Force).unwrap().data, Data::Copy(Some("cp2".into())));
}

#[test]
fn only_a_run_that_began_on_empty_hosts_resumes_with_another_ca_than_the_files() {
    let mut case = Case::working(1).interrupted(true);
    case.file.ca_cert_hash = Some(OTHER_CA.into());
    assert_eq!(case.steps(Choice::Open), Err("cluster.unfit"));
    case.notes("cp1").record.as_mut().unwrap().is_founding = true;
    assert_eq!(case.decide(Choice::Open).unwrap().data, Data::Restored("cp1".into()));
}

#[test]
fn a_run_that_has_restored_an_external_etcd_needs_its_backup_until_it_has_cleaned_up() {
    for (backup, is_cleaned, is_needed) in
        [(Some("ours/newest"), false, true), (Some("ours/newest"), true, false), (None, false, false)]
    {
        let mut case = Case::working(1);
        let record = RestoreRecord { backup: backup.map(String::from), is_cleaned, ..Default::default() };
        let restore = RestoreNotes { record: Some(record), is_replaced: true, ..Default::default() };
        case.remains.etcd_hosts.insert("etcd1".into(), (HostFacts { restore, ..Default::default() }, 0));
        case.remains.members[0].0 = "etcd1".into();
        assert_eq!(needs_backup(&case.file, &case.remains, &case.wish), is_needed, "{backup:?} {is_cleaned}");
    }
}

#[test]
fn a_file_resumes_by_its_content_and_not_by_its_name() {
    let mut case = Case::working(1).interrupted(true);
    case.notes("cp1").record.as_mut().unwrap().digest = Some("first".into());
    for (name, digest, resumes) in [("ours/newest", "second", false), ("renamed", "first", true)] {
        (case.wish.copy, case.wish.copy_digest) = (Some(name.into()), Some(digest.into()));
        assert_eq!(case.remains.interrupted(&case.wish).is_some(), resumes, "{name}");
    }
}

#[test]
fn an_interrupted_init_goes_on_whatever_the_choice() {
    let mut case = Case::working(1).emptied();
    let record = RestoreRecord {
        backup: Some("ours/newest".into()),
        init: Some(Default::default()),
        ..Default::default()
    };
    case.notes("cp1").record = Some(record);
    case.remains.hosts.get_mut("cp1").unwrap().0.unfinished = Some("init".into());
    for choice in [Choice::Open, Choice::Recover, Choice::Force] {
        assert_eq!(case.decide(choice).unwrap().data, Data::Copy(None));
    }
}

#[test]
fn a_practice_run_resumes_no_init_that_would_start_the_workloads() {
    for is_practice in [true, false] {
        let mut case = Case::working(1).emptied();
        case.wish.backups = BackupWish::Practice;
        let (backup, init) = (Some("ours/newest".into()), Some(Default::default()));
        case.notes("cp1").record = Some(RestoreRecord { backup, init, is_practice, ..Default::default() });
        case.remains.hosts.get_mut("cp1").unwrap().0.unfinished = Some("init".into());
        assert_eq!(case.decide(Choice::Open).is_ok(), is_practice);
    }
}

#[test]
fn a_later_backup_that_waits_on_a_host_is_named() {
    let name = "etcd-20260102T000000Z-ab.tar.age".into();
    let folders = Folder::all(vec![Object { folder: "ours".into(), name, size: 1, version: None }]);
    let help = |cluster: &str, time: &str| {
        let backup =
            WaitingBackup { cluster: cluster.into(), time: time.parse().unwrap(), file: "/waits".into() };
        let remains = Remains { waiting: vec![("cp1".into(), backup)], ..Remains::default() };
        check_waiting(&remains, &RestoreWish::default(), &folders[0].copies[0]).err().and_then(|e| e.help())
    };
    assert!(help("ours", "2026-01-03T00:00:00Z").unwrap().contains("/waits from cp1"));
    assert_eq!((help("ours", "2026-01-01T00:00:00Z"), help("empty", "2026-01-03T00:00:00Z")), (None, None));
}

#[test]
fn a_run_that_has_only_halted_members_goes_either_way() {
    let case = Case::working(3).interrupted(false);
    assert_eq!(case.steps(Choice::Force).unwrap(), "cp2 halt, cp3 halt, cp1 restore, cp2 rejoin, cp3 rejoin");
    assert_eq!(
        words(&decide_abort(&case.remains, &case.wish).unwrap()),
        "cp1 release, cp2 release, cp3 release"
    );
    assert_eq!(case.steps(Choice::Open), Err("host.unfinished-operation"));
    assert_eq!(case.steps(Choice::Recover), Err("host.unfinished-operation"));
}

#[test]
fn halted_members_that_return_after_the_end_only_rejoin() {
    let mut case = Case::working(3).interrupted(true);
    *case.notes("cp1") = RestoreNotes::default();
    assert!(decide_abort(&case.remains, &case.wish).is_err());
    assert_eq!(case.steps(Choice::Recover).unwrap(), "cp2 rejoin, cp3 rejoin");
}

#[test]
fn only_the_hosts_of_the_original_take_over_by_themselves() {
    let takes_over = |case: &Case, backups| {
        let case = Case { wish: RestoreWish { backups, ..RestoreWish::default() }, ..case.clone() };
        case.decide(Choice::Force).map(|course| course.twin_of.is_none())
    };
    let (living, in_place) = (Case::working(3), Case::working(3).emptied());
    let moved = in_place.clone().facts(|facts| facts.address = "10.9.9.9".parse().ok());
    let twin = living.clone().facts(|facts| facts.restore.twin_of = Some(TARGET.into()));
    assert_eq!(
        [&living, &in_place, &moved, &twin].map(|case| takes_over(case, BackupWish::Open)),
        [true, true, false, false].map(Ok)
    );
    assert_eq!(takes_over(&moved, BackupWish::TakeOver), Ok(true));
    let mut with_worker = moved;
    with_worker.remains.hosts.insert("w1".into(), living.remains.hosts["w1"].clone());
    assert_eq!(takes_over(&with_worker, BackupWish::Open), Ok(true));
    assert_eq!(takes_over(&in_place, BackupWish::Practice), Ok(false));
    assert_eq!(takes_over(&living, BackupWish::Practice), Err("cluster.unfit"));
}

#[test]
fn a_practice_run_does_not_use_the_endpoint_of_the_original() {
    let mut case = Case::working(1).emptied();
    case.wish.backups = BackupWish::Practice;
    for (endpoint, is_safe) in [
        ("api.example.com:6443", false),
        ("10.0.0.100:6443", false),
        ("10.0.0.0:6443", true),
        ("127.0.0.1:7443", true),
    ] {
        case.backup.documents = vec![serde_json::json!({ "controlPlaneEndpoint": endpoint })];
        assert_eq!(case.decide(Choice::Open).is_ok(), is_safe, "{endpoint}");
        assert!(case.decide(Choice::Force).is_ok(), "{endpoint}");
    }
}
