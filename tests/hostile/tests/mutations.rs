//! Runs every corpus input unchanged and with every kind of mutation. A few kilobytes must never take long.
#![allow(clippy::disallowed_methods, clippy::unwrap_used, reason = "the corpora are test data")]

use std::fs;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

use hostile::READERS;
use hostile::mutation::{Dice, MUTATIONS};

/// The time allowed per input. It is far more than any needs, even unoptimized on a busy machine.
const MAX_TIME_PER_INPUT: Duration = Duration::from_secs(10);
/// The stack size of the program's main thread.
const STACK: usize = 8 << 20;

fn corpus(name: &str) -> Vec<PathBuf> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../fuzz/corpus").join(name);
    let mut files: Vec<PathBuf> = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).collect();
    files.sort();
    assert!(!files.is_empty(), "{name} has no corpus");
    files
}

/// Reads every input of a corpus, and `changes` mutated ones for each kind of mutation.
fn survive(name: &str, changes: usize) {
    let reader = READERS.iter().find(|reader| reader.name == name).unwrap();
    let attempt = |input: &[u8], origin: &str| {
        let start = Instant::now();
        let outcome = catch_unwind(AssertUnwindSafe(|| (reader.check)(input)));
        let shown = || String::from_utf8_lossy(input);
        assert!(outcome.is_ok(), "{name}: {origin}:\n{}", shown());
        assert!(
            start.elapsed() < MAX_TIME_PER_INPUT,
            "{name}: {origin} takes {:?}:\n{}",
            start.elapsed(),
            shown()
        );
    };
    let files = corpus(name);
    for file in &files {
        attempt(&fs::read(file).unwrap(), &file.display().to_string());
    }
    let mut dice = Dice::new(1);
    for (change, mutation) in MUTATIONS {
        for _ in 0..changes {
            let file = &files[dice.below(files.len())];
            attempt(&mutation(&mut dice, &fs::read(file).unwrap()), &format!("{} {change}", file.display()));
        }
    }
}

/// One test for each kind of input, so that they run side by side.
macro_rules! kinds {
    ($($name:ident: $changes:literal)*) => {
        $(#[test]
        fn $name() {
            let reading = thread::Builder::new().stack_size(STACK);
            reading.spawn(|| survive(stringify!($name), $changes)).unwrap().join().unwrap();
        })*

        #[test]
        fn no_kind_is_left_out() {
            let names: Vec<_> = READERS.iter().map(|reader| reader.name).collect();
            assert_eq!(names, [$(stringify!($name)),*]);
        }
    };
}

kinds! {
    configuration: 20
    corefile: 100
    der: 50
    discovery: 30
    documents: 100
    kubeconfig: 50
    patches: 100
    pem: 20
    snapshot: 30
    token: 200
}
