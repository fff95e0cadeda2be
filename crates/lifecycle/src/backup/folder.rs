//! A cluster's folder at the target. The names alone say what it holds, so one list answers every question.
//!
//! | name | meaning |
//! |---|---|
//! | `etcd-TIME-STATEKEY.tar.age` | a backup. STATE changes with the version, the CAs, the keys, and a restore. KEY is the fingerprint of its key, which version 1 lacks |
//! | `drill-TIME-passed-COPY`, `drill-TIME-failed-COPY` | a drill of the copy from the time COPY |
//! | `drill-TIME-unusable-COPY` | the node that has sent this backup found that a restore would refuse it |
//! | `drill-TIME-unchecked-COPY` | that node could not read the backup back |
//! | `drill-TIME-discarded-COPY` | the backup has the data that a restore was about to discard |
//! | `nodes-TIME-NUMBER` | the number of Nodes in the backups since that time |
//! | `owner-TIME-ETCD` | the etcd cluster that sends copies here. A restore gives it another ID |
//!
//! The folder is named after the UID of the namespace `kube-system`, which survives restores and rotations.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::Duration;

use host::files::FileSpec;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};
use kubeadm::Context;
use storage::{Object, Target};

use super::BackupError;

const TIME: &str = "%Y%m%dT%H%M%SZ";
const ENDING: &str = ".tar.age";
/// The length of the state in a name. The fingerprint of the key follows it.
pub(super) const STATE_DIGITS: usize = 8;
/// A name from a clock that is further ahead says nothing about its age.
const TOLERANCE: SignedDuration = SignedDuration::from_mins(10);

/// A backup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Copy {
    pub object: Object,
    pub time: Timestamp,
    /// The fingerprint of its key; `None` for a name of version 1.
    pub key: Option<String>,
    pub(super) state: String,
}

/// What is known about a backup.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Finding {
    Passed,
    Failed,
    /// No drill was needed to find that a restore would refuse it.
    Unusable,
    /// Its sender could not read it back.
    Unchecked,
    /// It was taken right before a restore, so it has what the administrator wanted to be rid of.
    Discarded,
}

const FINDINGS: [(Finding, &str); 5] = [
    (Finding::Passed, "passed"),
    (Finding::Failed, "failed"),
    (Finding::Unusable, "unusable"),
    (Finding::Unchecked, "unchecked"),
    (Finding::Discarded, "discarded"),
];

/// The trace of a drill.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Mark {
    pub object: Object,
    pub time: Timestamp,
    pub finding: Finding,
    pub copy: Timestamp,
}

/// What a folder holds, each kind with the oldest first. Other files are not ours, and are left out.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Folder {
    /// The UID of the cluster.
    pub cluster: String,
    pub copies: Vec<Copy>,
    /// The backups that somebody has deleted, and that a bucket with versions still has.
    pub deleted: Vec<Copy>,
    marks: Vec<Mark>,
    /// With the number of each.
    node_counts: Vec<(Object, usize)>,
    /// With the time and the ID of each.
    owners: Vec<(Object, Timestamp, String)>,
}

impl Copy {
    pub(super) fn name(time: Timestamp, state: &str, key_fingerprint: &str) -> String {
        format!("etcd-{}-{state}{key_fingerprint}{ENDING}", time.strftime(TIME))
    }

    pub(super) fn of(object: &Object) -> Option<Self> {
        let (time, digits) = Self::parse(&object.name)?;
        let (state, key) = digits.split_at_checked(STATE_DIGITS).unwrap_or((digits, ""));
        Some(Self {
            object: object.clone(),
            time,
            state: state.into(),
            key: (!key.is_empty()).then(|| key.into()),
        })
    }

    pub(super) fn is_name(name: &str) -> bool {
        Self::parse(name).is_some()
    }

    fn parse(name: &str) -> Option<(Timestamp, &str)> {
        dated(name.strip_suffix(ENDING)?, "etcd-").filter(|(_, digits)| is_hexadecimal(digits))
    }
}

impl Mark {
    pub fn name(time: Timestamp, finding: Finding, copy: Timestamp) -> String {
        let word = FINDINGS.iter().find(|(known, _)| *known == finding).map_or("", |(_, word)| word);
        format!("drill-{}-{word}-{}", time.strftime(TIME), copy.strftime(TIME))
    }

    fn of(object: &Object) -> Option<Self> {
        let (time, rest) = dated(&object.name, "drill-")?;
        let (word, copy) = rest.split_once('-')?;
        let (finding, _) = FINDINGS.into_iter().find(|(_, known)| *known == word)?;
        Some(Self { object: object.clone(), time, finding, copy: parse_time(copy)? })
    }
}

impl Folder {
    /// Sorts objects into the folders that have backups.
    pub fn all(mut objects: Vec<Object>) -> Vec<Self> {
        objects.sort();
        let by_cluster = objects.chunk_by(|one, next| one.folder == next.folder);
        by_cluster
            .filter_map(|objects| Some(Self::of(&objects.first()?.folder, objects)))
            .filter(|it| !it.copies.is_empty() || !it.deleted.is_empty())
            .collect()
    }

    /// `objects` are sorted by name.
    pub(super) fn of(cluster: &str, objects: &[Object]) -> Self {
        let with = |is_deleted: bool| {
            objects
                .iter()
                .filter(move |object| object.folder == cluster && object.version.is_some() == is_deleted)
        };
        let copies =
            |is_deleted| with(is_deleted).filter_map(Copy::of).filter(|copy| copy.object.size > 0).collect();
        let owner = |object: &Object| {
            let (time, id) = dated(&object.name, "owner-").filter(|(_, id)| is_hexadecimal(id))?;
            Some((object.clone(), time, id.into()))
        };
        let node_count =
            |object: &Object| Some((object.clone(), dated(&object.name, "nodes-")?.1.parse().ok()?));
        Self {
            cluster: cluster.into(),
            copies: copies(false),
            deleted: copies(true),
            marks: with(false).filter_map(Mark::of).collect(),
            node_counts: with(false).filter_map(node_count).collect(),
            owners: with(false).filter_map(owner).collect(),
        }
    }

    /// The backup with this name, with or without its folder. Without a name, the newest of the cluster or, without that, of the
    /// only cluster. A deleted backup counts if it is named, or if its cluster has no other.
    pub(super) fn choose<'a>(
        all: &'a [Self],
        (name, cluster): (Option<&str>, Option<&str>),
        place: &str,
        now: Timestamp,
    ) -> Result<&'a Copy, BackupError> {
        let candidates: Vec<&Self> =
            all.iter().filter(|it| cluster.is_none_or(|cluster| it.cluster == cluster)).collect();
        let found = match (name, candidates.as_slice()) {
            (Some(name), _) => {
                let mut copies =
                    candidates.iter().copied().chain(all).flat_map(|it| it.copies.iter().chain(&it.deleted));
                copies.find(|it| it.object.name == name || it.object.path() == name)
            }
            (None, []) => None,
            (None, [only]) => only.latest(now),
            (None, several) => {
                let newest = several.iter().map(|it| it.summary(now)).collect();
                return Err(BackupError::SeveralClusters { place: place.into(), newest });
            }
        };
        found.ok_or_else(|| BackupError::NoCopy {
            place: place.into(),
            name: name.map(String::from),
            elsewhere: Vec::new(),
        })
    }

    /// The newest backup that is not dated in the future.
    pub fn newest(&self, now: Timestamp) -> Option<&Copy> {
        self.copies.iter().rfind(|copy| !is_ahead(copy.time, now))
    }

    /// The backup that a restore takes unless one is named. This machine's clock may be the one that is wrong.
    pub fn latest(&self, now: Timestamp) -> Option<&Copy> {
        let is_wanted = |copy: &&Copy| !is_ahead(copy.time, now) && !self.is_discarded(copy);
        self.copies.iter().rfind(is_wanted).or(self.copies.last()).or(self.deleted.last())
    }

    /// The newest backup against which nothing is known.
    pub(super) fn newest_good(&self, now: Timestamp) -> Option<&Copy> {
        let is_good = |copy: &&Copy| {
            !is_ahead(copy.time, now) && self.has_passed(copy) != Some(false) && !self.is_discarded(copy)
        };
        self.copies.iter().rfind(is_good).or(self.latest(now))
    }

    /// The name of the latest backup, and what tells its cluster from others.
    pub fn summary(&self, now: Timestamp) -> String {
        let Some(Copy { object, .. }) = self.latest(now) else {
            return self.cluster.escape_debug().to_string();
        };
        let nodes = self.nodes().map(|count| format!(", nodes: {count}")).unwrap_or_default();
        let (path, count, mebibytes) = (object.path(), self.copies.len(), object.size.div_ceil(1 << 20));
        format!("{} ({mebibytes} MiB{nodes}, backups: {count})", path.escape_debug())
    }

    /// The number of Nodes in the newest backup, if its sender has noted it.
    pub fn nodes(&self) -> Option<usize> {
        self.node_counts.last().map(|(_, count)| *count)
    }

    /// The name that says how many Nodes the backups have from a time on.
    pub(super) fn count_of_nodes(count: usize, since: Timestamp) -> String {
        format!("nodes-{}-{count}", since.strftime(TIME))
    }

    pub(super) fn finding(&self, copy: &Copy) -> Option<Finding> {
        self.marks.iter().rfind(|mark| mark.copy == copy.time).map(|mark| mark.finding)
    }

    /// Whether a backup was taken right before a restore.
    pub(super) fn is_discarded(&self, copy: &Copy) -> bool {
        self.marks.iter().any(|mark| mark.copy == copy.time && mark.finding == Finding::Discarded)
    }

    /// Whether the last drill or check of a backup has passed; `None` if none is known.
    pub fn has_passed(&self, copy: &Copy) -> Option<bool> {
        self.finding(copy)
            .filter(|it| !matches!(it, Finding::Unchecked | Finding::Discarded))
            .map(|finding| finding == Finding::Passed)
    }

    /// The last drill of the newest backup that has had one.
    pub(super) fn standing_drill(&self, now: Timestamp) -> Option<&Mark> {
        let drills = self.marks.iter().filter(|mark| {
            matches!(mark.finding, Finding::Passed | Finding::Failed) && !is_ahead(mark.time, now)
        });
        drills.max_by_key(|mark| mark.copy.min(mark.time))
    }

    /// The newest backup that is younger than `age`, and has this state if one is given.
    pub(super) fn young(&self, age: Duration, state: Option<&str>, now: Timestamp) -> Option<&Copy> {
        self.copies
            .iter()
            .rfind(|copy| is_young(copy.time, age, now) && state.is_none_or(|state| copy.state == state))
    }

    /// The ID of the etcd cluster that sends copies here.
    pub(super) fn owner(&self) -> Option<&str> {
        self.owners.last().map(|(.., id)| id.as_str())
    }

    /// The name that makes an etcd cluster the owner, whatever the clocks say.
    pub(super) fn claim(&self, etcd: &str, now: Timestamp) -> String {
        let next =
            self.owners.last().and_then(|(_, time, _)| time.checked_add(SignedDuration::from_secs(1)).ok());
        format!("owner-{}-{etcd}", next.map_or(now, |next| next.max(now)).strftime(TIME))
    }

    /// The marks that say nothing once these backups are gone. The last drill of each other backup stays, and the standing one.
    pub(super) fn outdated_marks(&self, gone: &[&Copy], now: Timestamp) -> Vec<&Object> {
        let gone: BTreeSet<&Object> = gone.iter().map(|copy| &copy.object).collect();
        let staying: BTreeSet<Timestamp> =
            self.copies.iter().filter(|copy| !gone.contains(&copy.object)).map(|copy| copy.time).collect();
        let last: BTreeMap<Timestamp, &Mark> = self.marks.iter().map(|mark| (mark.copy, mark)).collect();
        let standing = self.standing_drill(now);
        let stays = |mark: &Mark| {
            standing == Some(mark) || staying.contains(&mark.copy) && last.get(&mark.copy) == Some(&mark)
        };
        let marks = self.marks.iter().filter(|mark| !stays(mark)).map(|mark| &mark.object);
        let owners = self.owners.iter().rev().skip(1).map(|(object, ..)| object);
        marks.chain(owners).chain(self.node_counts.iter().rev().skip(1).map(|(object, _)| object)).collect()
    }
}

/// Stores a file whose name is the message.
pub(super) async fn put_mark(
    context: Context<'_>,
    target: &Target<'_>,
    cluster: &str,
    name: String,
) -> Result<(), BackupError> {
    const TEXT: &[u8] = b"Kubewright reads only the name of this file.\n";
    let file = Path::new("/run").join(format!("kubewright-{name}"));
    context.host.write_file(&FileSpec::new(&file, 0o600, TEXT))?;
    let stored = target
        .put(&Object { folder: cluster.into(), name, size: TEXT.len() as u64, version: None }, &file)
        .await;
    context.host.remove_file(&file)?;
    Ok(stored?)
}

/// Whether something is younger than `age`, and not dated in the future.
pub(super) fn is_young(time: Timestamp, age: Duration, now: Timestamp) -> bool {
    !is_ahead(time, now) && now.duration_since(time).as_secs_f64() < age.as_secs_f64()
}

/// Whether a time is in the future, by more than clocks differ.
pub(super) fn is_ahead(time: Timestamp, now: Timestamp) -> bool {
    time.duration_since(now) > TOLERANCE
}

/// The time that follows a prefix, and the rest after a dash.
fn dated<'a>(name: &'a str, prefix: &str) -> Option<(Timestamp, &'a str)> {
    let (time, rest) = name.strip_prefix(prefix)?.split_once('-')?;
    Some((parse_time(time)?, rest))
}

fn parse_time(text: &str) -> Option<Timestamp> {
    let time = TimeZone::UTC.to_timestamp(DateTime::strptime(TIME, text).ok()?).ok()?;
    (time.strftime(TIME).to_string() == text).then_some(time)
}

fn is_hexadecimal(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    pub const KEY: &str = "aaaaaaaaaaaa";
    const STATE: &str = "000000ab";
    const HOUR: Duration = Duration::from_secs(3600);

    pub fn at(hour: i64) -> Timestamp {
        Timestamp::from_second(1_800_000_000 + hour * 3600).unwrap()
    }

    pub fn object(name: String) -> Object {
        Object { folder: "ours".into(), name, size: 1, version: None }
    }

    pub fn copy(hour: i64) -> Object {
        object(Copy::name(at(hour), STATE, KEY))
    }

    pub fn mark(hour: i64, has_passed: bool, copy: i64) -> Object {
        object(Mark::name(at(hour), if has_passed { Finding::Passed } else { Finding::Failed }, at(copy)))
    }

    pub fn folder(mut objects: Vec<Object>) -> Folder {
        objects.sort();
        Folder::of("ours", &objects)
    }

    #[test]
    fn marks_go_with_their_backups_but_a_failure_stands() {
        let marks = [mark(1, true, 1), mark(2, true, 2), mark(3, true, 3), mark(4, false, 3)];
        let found = folder([&marks[..], &[copy(1), copy(2), copy(3)]].concat());
        let gone = [&found.copies[0], &found.copies[2]];
        assert_eq!(found.outdated_marks(&gone, at(5)), [&marks[0], &marks[2]]);
    }

    #[test]
    fn a_copy_from_the_future_stops_nothing() {
        let found = folder(vec![copy(1), copy(5), copy(9000)]);
        assert_eq!(found.newest(at(7)).map(|it| it.time), Some(at(5)));
        assert_eq!(found.young(HOUR, None, at(7)), None);
    }

    #[test]
    fn another_state_makes_a_copy_due() {
        let found = folder(vec![copy(1)]);
        let is_young = |state| found.young(6 * HOUR, Some(state), at(2)).is_some();
        assert!(is_young(STATE) && !is_young("000000cd"));
    }

    #[test]
    fn a_new_owner_wins_even_if_its_clock_is_behind() {
        let first = object(Folder::default().claim("f1", at(9)));
        let second = object(folder(vec![first.clone()]).claim("02", at(1)));
        let found = folder(vec![first.clone(), second]);
        assert_eq!((found.owner(), found.outdated_marks(&[], at(1))), (Some("02"), vec![&first]));
    }

    #[test]
    fn of_several_clusters_none_is_guessed() {
        let theirs = Object { folder: "theirs".into(), ..copy(2) };
        let all = Folder::all(vec![copy(1), theirs.clone(), object(Folder::count_of_nodes(5, at(1)))]);
        let chosen = |wanted| Folder::choose(&all, wanted, "", at(3)).map(|copy| copy.time);
        assert!(chosen((None, None)).unwrap_err().to_string().contains("(1 MiB, nodes: 5, backups: 1)"));
        assert_eq!(chosen((None, Some("ours"))).unwrap(), at(1));
        assert_eq!(chosen((Some(&theirs.name), Some("ours"))).unwrap(), at(2));
        assert!(matches!(chosen((None, Some("lost"))), Err(BackupError::NoCopy { .. })));
    }

    #[test]
    fn a_deleted_backup_counts_only_if_it_is_named_or_alone() {
        let deleted = Object { version: Some("1".into()), ..copy(2) };
        let chosen =
            |objects, name| Folder::choose(&Folder::all(objects), (name, None), "", at(3)).unwrap().time;
        assert_eq!(chosen(vec![copy(1), deleted.clone()], None), at(1));
        assert_eq!(chosen(vec![copy(1), deleted.clone()], Some(&deleted.name)), at(2));
        assert_eq!(chosen(vec![deleted.clone()], None), at(2));
    }
}
