//! Tests single decisions, and then whole lives of a directory.

use std::collections::BTreeMap;

use super::*;

/// A path that sorts by time.
fn at(time: u64) -> PathBuf {
    format!("{time:012}").into()
}

fn listed(times: &[u64]) -> Vec<Listed> {
    let snapshot = |time: &u64| Listed {
        path: at(*time),
        size: 100,
        cluster: Some("own".into()),
        has_keys: true,
        is_opened: true,
    };
    times.iter().map(snapshot).collect()
}

fn times(chosen: Vec<&Listed>) -> Vec<u64> {
    chosen.iter().map(|it| it.path.to_str().unwrap().parse().unwrap()).collect()
}

fn outdated(listed: &[Listed], new: u64, keep: usize) -> Vec<u64> {
    times(Series::of(listed, "own", &at(new)).outdated(&at(new), keep))
}

#[test]
fn the_newest_stay() {
    let all = listed(&[1, 2, 3]);
    assert_eq!(outdated(&all, 3, 2), [1]);
    assert_eq!(outdated(&all, 3, 0), [1, 2]);
    assert!(outdated(&all, 3, 28).is_empty());
}

#[test]
fn snapshots_of_other_clusters_and_keys_neither_go_nor_count() {
    let mut all = listed(&[1, 2, 3, 4, 5, 6]);
    (all[0].cluster, all[1].cluster, all[3].is_opened) = (Some("former".into()), None, false);
    assert_eq!(outdated(&all, 6, 1), [3, 5]);
    assert!(outdated(&all, 6, 3).is_empty());
}

#[test]
fn a_clock_that_was_ahead_or_is_behind_costs_no_new_snapshot() {
    assert_eq!(outdated(&listed(&[20, 99]), 20, 1), [99]);
    assert_eq!(outdated(&listed(&[10, 20, 99]), 20, 2), [99]);
    // A machine without a clock battery starts in 1970.
    assert_eq!(outdated(&listed(&[1, 10, 20]), 1, 2), [10]);
    assert_eq!(outdated(&listed(&[1, 10, 20]), 20, 2), [1]);
}

#[test]
fn room_is_made_of_what_goes_anyway_if_that_is_enough() {
    let check = |present: &[u64], survivor, keep, missing, expected: &[u64]| {
        let all = listed(present);
        let chosen = Series::of(&all, "own", &at(9)).room(&at(survivor), keep, missing);
        assert_eq!(times(chosen), expected, "{present:?} {survivor} {keep} {missing}");
    };
    check(&[1, 2, 3], 3, 3, 80, &[1]);
    check(&[1, 2, 3], 3, 3, 101, &[]);
    check(&[1, 2, 3], 3, 2, 100, &[1]);
    check(&[1, 2, 3], 3, 2, 101, &[1, 2]);
    check(&[1, 2, 3], 3, 28, 1, &[]);
    // The only snapshot stays until there is another.
    check(&[1], 1, 1, 1, &[]);
    check(&[1, 2], 2, 1, 1, &[1]);
    // The newer ones are damaged.
    check(&[1, 2, 3], 1, 2, 101, &[2, 3]);
}

#[test]
fn the_survivor_of_a_full_disk_has_its_keys_and_is_the_last_that_was_saved() {
    let mut all = listed(&[1, 2, 3, 99]);
    all[2].has_keys = false;
    let series = Series::of(&all, "own", &at(9));
    assert_eq!(times(series.candidates(None, false)), [3, 2, 1, 99]);
    assert_eq!(times(series.candidates(Some(&at(99)), true)), [99, 2, 1, 3]);
}

/// A snapshot as it really is.
#[derive(Clone, Copy, Debug, PartialEq)]
struct File {
    cluster: u64,
    key: u64,
    size: u64,
    is_intact: bool,
}

/// A node with a directory. [`Self::save`] takes the steps of a real run, on files that exist only as values.
#[derive(Default)]
struct Node {
    dice: u64,
    files: BTreeMap<PathBuf, File>,
    last: Option<PathBuf>,
    clock: u64,
    cluster: u64,
    key: u64,
    keep: usize,
    capacity: u64,
}

impl Node {
    /// A number below `limit`, from a linear congruential generator.
    fn roll(&mut self, limit: u64) -> u64 {
        self.dice = self.dice.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.dice >> 33) % limit
    }

    fn list(&self) -> Vec<Listed> {
        let listed = |(path, file): (&PathBuf, &File)| Listed {
            path: path.clone(),
            size: file.size,
            cluster: Some(file.cluster.to_string()),
            has_keys: true,
            is_opened: file.key == self.key,
        };
        self.files.iter().map(listed).collect()
    }

    fn missing(&self, size: u64) -> u64 {
        (self.files.values().map(|file| file.size).sum::<u64>() + size).saturating_sub(self.capacity)
    }

    /// Returns whether a snapshot was saved and read back.
    fn save(&mut self) -> bool {
        let new = (self.clock..).map(at).find(|path| !self.files.contains_key(path)).unwrap();
        let (size, cluster) = (50 + self.roll(100), self.cluster.to_string());
        let (listed, missing) = (self.list(), self.missing(size));
        let series = Series::of(&listed, &cluster, &new);
        let candidates = series.candidates(self.last.as_deref(), true);
        if let Some(survivor) = candidates.iter().find(|it| self.files[&it.path].is_intact) {
            series
                .room(&survivor.path, self.keep, missing)
                .iter()
                .for_each(|it| _ = self.files.remove(&it.path));
        }
        // The run may be killed, or the disk may return other bytes.
        if self.missing(size) > 0 || self.roll(5) == 0 {
            return false;
        }
        self.files.insert(new.clone(), File { cluster: self.cluster, key: self.key, size, is_intact: true });
        let listed = self.list();
        for snapshot in Series::of(&listed, &cluster, &new).outdated(&new, self.keep) {
            self.files.remove(&snapshot.path);
        }
        self.last = Some(new);
        true
    }
}

#[test]
fn after_any_sequence_a_snapshot_that_restores_is_left() {
    let mut rooms_made = 0;
    for seed in 0..300 {
        let mut node = Node { dice: seed, clock: 1000, keep: 3, capacity: 2000, ..Node::default() };
        for step in 0..80 {
            match node.roll(14) {
                0 => node.key = node.roll(3),
                // etcd starts empty, or an earlier cluster is restored.
                1 => node.cluster = node.roll(3),
                2 => node.clock = node.roll(3000),
                3 => node.keep = 1 + node.roll(4) as usize,
                4 => node.capacity = node.files.values().map(|it| it.size).sum::<u64>() + node.roll(400),
                5 | 6 => {
                    let place = node.roll(node.files.len() as u64 + 1) as usize;
                    node.files.values_mut().nth(place).into_iter().for_each(|file| file.is_intact = false);
                }
                _ => node.clock += node.roll(10),
            }
            let (before, last) = (node.files.clone(), node.last.clone());
            let is_saved = node.save();
            let is_current = |file: &&File| (file.cluster, file.key) == (node.cluster, node.key);
            let restores =
                |files: &BTreeMap<PathBuf, File>| files.values().filter(is_current).any(|it| it.is_intact);
            let place = format!("seed {seed}, step {step}");
            assert_eq!(restores(&node.files), is_saved || restores(&before), "{place}");
            for (path, file) in before.iter().filter(|(path, _)| !node.files.contains_key(*path)) {
                assert!(is_current(&file), "{place}: {file:?} is of another cluster or key");
                assert!(
                    is_saved || !file.is_intact || Some(path) != last.as_ref(),
                    "{place}: the newest is gone"
                );
                rooms_made += usize::from(!is_saved);
            }
            let count = |files: &BTreeMap<PathBuf, File>| files.values().filter(is_current).count();
            assert!(!is_saved || count(&node.files) == node.keep.min(count(&before) + 1), "{place}");
        }
    }
    assert!(rooms_made > 100, "only {rooms_made} runs have failed after making room");
}
