//! A cluster's folder at the target. The names alone say what it holds, so one list answers every question.
//!
//! | name | meaning |
//! |---|---|
//! | `etcd-TIME-STATE.tar.age` | a copy. STATE changes with the version, the CAs, the keys, and a restore |
//! | `drill-TIME-passed-COPY`, `drill-TIME-failed-COPY` | a drill of the copy from the time COPY |
//! | `owner-TIME-ETCD` | the etcd cluster that sends copies here. A restore gives it another ID |
//!
//! The folder is named after the UID of the namespace `kube-system`, which survives restores and rotations.

use std::collections::BTreeMap;
use std::time::Duration;

use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};
use storage::Object;

use super::BackupError;

const TIME: &str = "%Y%m%dT%H%M%SZ";
const ENDING: &str = ".tar.age";
/// A name from a clock that is further ahead says nothing about its age.
const TOLERANCE: SignedDuration = SignedDuration::from_mins(10);

/// A backup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Copy {
    pub object: Object,
    pub time: Timestamp,
    pub(super) state: String,
}

/// The trace of a drill.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Mark {
    pub object: Object,
    pub time: Timestamp,
    pub has_passed: bool,
    pub copy: Timestamp,
}

/// What a folder holds, each kind with the oldest first. Other files are not ours, and are left out.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Folder {
    /// The UID of the cluster.
    pub cluster: String,
    pub copies: Vec<Copy>,
    marks: Vec<Mark>,
    /// With the time and the ID of each.
    owners: Vec<(Object, Timestamp, String)>,
}

impl Copy {
    pub(super) fn name(time: Timestamp, state: &str) -> String {
        format!("etcd-{}-{state}{ENDING}", time.strftime(TIME))
    }

    pub(super) fn of(object: &Object) -> Option<Self> {
        let (time, state) = Self::parse(&object.name)?;
        Some(Self { object: object.clone(), time, state: state.into() })
    }

    /// The time and the state in a name.
    pub(super) fn parse(name: &str) -> Option<(Timestamp, &str)> {
        let (time, state) = dated(name.strip_suffix(ENDING)?, "etcd-")?;
        is_hexadecimal(state).then_some((time, state))
    }
}

impl Mark {
    pub fn name(time: Timestamp, has_passed: bool, copy: Timestamp) -> String {
        format!(
            "drill-{}-{}-{}",
            time.strftime(TIME),
            if has_passed { "passed" } else { "failed" },
            copy.strftime(TIME)
        )
    }

    fn of(object: &Object) -> Option<Self> {
        let (time, rest) = dated(&object.name, "drill-")?;
        let (verdict, copy) =
            rest.split_once('-').filter(|(verdict, _)| matches!(*verdict, "passed" | "failed"))?;
        Some(Self { object: object.clone(), time, has_passed: verdict == "passed", copy: parse_time(copy)? })
    }
}

impl Folder {
    /// Sorts objects into the folders that have copies.
    pub fn all(objects: Vec<Object>) -> Vec<Self> {
        let mut by_cluster = BTreeMap::<String, Vec<Object>>::new();
        objects
            .into_iter()
            .for_each(|object| by_cluster.entry(object.folder.clone()).or_default().push(object));
        by_cluster
            .iter()
            .map(|(cluster, objects)| Self::of(cluster, objects))
            .filter(|it| !it.copies.is_empty())
            .collect()
    }

    /// `objects` are sorted by name.
    pub(super) fn of(cluster: &str, objects: &[Object]) -> Self {
        let own = || objects.iter().filter(|object| object.folder == cluster);
        let owner = |object: &Object| {
            let (time, id) = dated(&object.name, "owner-").filter(|(_, id)| is_hexadecimal(id))?;
            Some((object.clone(), time, id.into()))
        };
        Self {
            cluster: cluster.into(),
            copies: own().filter_map(Copy::of).filter(|copy| copy.object.size > 0).collect(),
            marks: own().filter_map(Mark::of).collect(),
            owners: own().filter_map(owner).collect(),
        }
    }

    /// The copy with this name, with or without its folder; or without a name, the newest of the only cluster.
    pub fn choose<'a>(
        all: &'a [Self],
        name: Option<&str>,
        place: &str,
        now: Timestamp,
    ) -> Result<&'a Copy, BackupError> {
        let found = match (name, all) {
            (Some(name), _) => all
                .iter()
                .flat_map(|it| &it.copies)
                .find(|it| it.object.name == name || it.object.path() == name),
            (None, []) => None,
            // This machine's clock may be the one that is wrong.
            (None, [only]) => only.newest(now).or(only.copies.last()),
            (None, several) => {
                let newest =
                    several.iter().filter_map(|it| Some(it.newest(now).or(it.copies.last())?.object.path()));
                return Err(BackupError::SeveralClusters { place: place.into(), newest: newest.collect() });
            }
        };
        found.ok_or_else(|| BackupError::NoCopy { place: place.into(), name: name.map(String::from) })
    }

    /// The newest copy that is not dated in the future.
    pub fn newest(&self, now: Timestamp) -> Option<&Copy> {
        self.copies.iter().rfind(|copy| !is_ahead(copy.time, now))
    }

    /// Whether the last drill of a copy has passed; `None` if none is known.
    pub fn has_passed(&self, copy: &Copy) -> Option<bool> {
        self.marks.iter().rfind(|mark| mark.copy == copy.time).map(|mark| mark.has_passed)
    }

    pub(super) fn last_drill(&self, now: Timestamp) -> Option<&Mark> {
        self.marks.iter().rfind(|mark| !is_ahead(mark.time, now))
    }

    /// Whether a copy is younger than `age`, and has this state if one is given.
    pub(super) fn has_young(&self, age: Duration, state: Option<&str>, now: Timestamp) -> bool {
        self.copies
            .iter()
            .any(|copy| is_young(copy.time, age, now) && state.is_none_or(|state| copy.state == state))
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

    /// What retention deletes: all but the newest `keep` copies, the one just `sent`, and the newest that has passed a drill. A copy
    /// from the future counts as the oldest.
    pub(super) fn outdated(&self, keep: usize, sent: &Object, now: Timestamp) -> Vec<&Object> {
        let mut copies: Vec<&Copy> = self.copies.iter().collect();
        copies.sort_by_key(|copy| !is_ahead(copy.time, now));
        let proven = copies.iter().rfind(|copy| self.has_passed(copy) == Some(true)).map(|copy| copy.time);
        copies.truncate(copies.len().saturating_sub(keep.max(1)));
        copies.retain(|copy| copy.object != *sent && Some(copy.time) != proven);
        // Of each copy that stays, the last drill stays; and the last of all.
        let stays = |time| self.copies.iter().any(|copy| copy.time == time && !copies.contains(&copy));
        let is_last = |mark: &Mark| self.marks.iter().rfind(|other| other.copy == mark.copy) == Some(mark);
        let marks = self
            .marks
            .iter()
            .filter(|mark| !(stays(mark.copy) && is_last(mark)) && self.last_drill(now) != Some(mark));
        let owners = self.owners.iter().rev().skip(1).map(|(object, ..)| object);
        let others: Vec<&Object> = marks.map(|mark| &mark.object).chain(owners).collect();
        copies.into_iter().map(|copy| &copy.object).chain(others).collect()
    }
}

/// Whether something is younger than `age`, and not dated in the future.
pub(super) fn is_young(time: Timestamp, age: Duration, now: Timestamp) -> bool {
    !is_ahead(time, now) && now.duration_since(time).as_secs_f64() < age.as_secs_f64()
}

fn is_ahead(time: Timestamp, now: Timestamp) -> bool {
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
mod tests {
    use super::*;

    const HOUR: Duration = Duration::from_secs(3600);

    fn at(hour: i64) -> Timestamp {
        Timestamp::from_second(1_800_000_000 + hour * 3600).unwrap()
    }

    fn object(name: String) -> Object {
        Object { folder: "ours".into(), name, size: 1, version: None }
    }

    fn copy(hour: i64) -> Object {
        object(Copy::name(at(hour), "ab"))
    }

    fn mark(hour: i64, has_passed: bool, copy: i64) -> Object {
        object(Mark::name(at(hour), has_passed, at(copy)))
    }

    fn folder(mut objects: Vec<Object>) -> Folder {
        objects.sort();
        Folder::of("ours", &objects)
    }

    #[test]
    fn retention_deletes_only_old_copies_of_this_cluster() {
        let strangers = ["notes.txt", "etcd-before-upgrade.tar.age", "etcd-20270115T080000Z-ab.tar.age.part"]
            .map(|it| object(it.into()));
        let of_another = Object { folder: "theirs".into(), ..copy(0) };
        let found = folder([&strangers[..], &[of_another, copy(1), copy(2), copy(3)]].concat());
        assert_eq!(found.outdated(2, &copy(3), at(3)), [&copy(1)]);
        // A copy that has waited on its node displaces none that is newer.
        assert_eq!(found.outdated(1, &copy(1), at(3)), [&copy(2)]);
    }

    #[test]
    fn the_newest_copy_that_has_passed_a_drill_stays() {
        let marks = [mark(1, true, 1), mark(2, true, 2), mark(3, true, 3), mark(4, false, 3)];
        let found = folder([&marks[..], &[copy(1), copy(2), copy(3), copy(4), copy(5)]].concat());
        assert_eq!(found.outdated(1, &copy(5), at(5)), [&copy(1), &copy(3), &copy(4), &marks[0], &marks[2]]);
    }

    #[test]
    fn a_copy_from_the_future_stops_and_displaces_nothing() {
        let found = folder(vec![copy(1), copy(5), copy(9000)]);
        assert_eq!(found.newest(at(7)).map(|it| it.time), Some(at(5)));
        assert!(!found.has_young(HOUR, None, at(7)));
        assert_eq!(found.outdated(2, &copy(5), at(5)), [&copy(9000)]);
    }

    #[test]
    fn another_state_makes_a_copy_due() {
        let found = folder(vec![copy(1)]);
        assert!(
            found.has_young(6 * HOUR, Some("ab"), at(2)) && !found.has_young(6 * HOUR, Some("cd"), at(2))
        );
    }

    #[test]
    fn a_new_owner_wins_even_if_its_clock_is_behind() {
        let first = object(Folder::default().claim("f1", at(9)));
        let second = object(folder(vec![first.clone()]).claim("02", at(1)));
        let found = folder(vec![first.clone(), second]);
        assert_eq!((found.owner(), found.outdated(1, &copy(1), at(1))), (Some("02"), vec![&first]));
    }

    #[test]
    fn of_several_clusters_none_is_guessed() {
        let all = Folder::all(vec![copy(1), Object { folder: "theirs".into(), ..copy(2) }]);
        assert!(matches!(Folder::choose(&all, None, "", at(3)), Err(BackupError::SeveralClusters { .. })));
        assert_eq!(Folder::choose(&all, Some(&copy(1).path()), "", at(3)).unwrap().time, at(1));
    }
}
