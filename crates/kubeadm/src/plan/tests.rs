//! Records that were cut off, and what is on disk at each moment of a run.

use std::collections::BTreeMap;
use std::path::Path;

use host::files::FileSpec;
use host::{Code, Explain, Host, Observe};
use serde_json::{Value, json};

use super::*;
use crate::plan::overlay::Overlay;
use crate::testbed::fake_host::FakeHost;
use crate::testbed::stored;

const STATE: &str = "/state";

fn record() -> Record {
    Record::of(Path::new(STATE), "init")
}

fn begin(name: &str) -> Entry {
    let intent = BTreeMap::from([("name".to_owned(), name.to_owned())]);
    Entry::Begin { time: "2026-11-20T12:00:00Z".into(), pid: 7, program: "0.1.0".into(), intent }
}

fn change(target: &str) -> Entry {
    Entry::Change { step: "s".into(), touch: Touch::new("write", target) }
}

#[test]
fn the_latest_run_tells_the_state_and_every_run_what_was_touched() {
    let check = |entries: &[Entry], state: RunState, intent: &str, touched: usize| {
        let machine = FakeHost::ready();
        let host = Overlay::over(&machine);
        entries.iter().for_each(|entry| record().append(&host, entry).unwrap());
        let fold = record().load(&host).unwrap();
        let found = fold.intent.get("name").map_or("", String::as_str);
        assert_eq!((fold.state, found, fold.touched.len()), (state, intent, touched));
    };
    check(&[], RunState::None, "", 0);
    check(&[begin("a"), change("/x")], RunState::Unfinished, "a", 1);
    check(&[begin("a"), change("/x"), Entry::End], RunState::Finished, "a", 1);
    check(&[begin("a"), change("/x"), begin("b"), change("/y")], RunState::Unfinished, "b", 2);
    let failed = Entry::Failed { step: "s".into(), code: "c".into() };
    check(&[begin("a"), failed], RunState::Unfinished, "a", 0);
}

#[test]
fn a_line_that_was_cut_off_counts_for_nothing_and_harms_no_other() {
    let machine = FakeHost::ready();
    let host = Overlay::over(&machine);
    record().append(&host, &begin("a")).unwrap();
    let whole = host.read(record().path()).unwrap().unwrap();
    // As if the second entry had been written up to each of its bytes.
    record().append(&host, &change("/x")).unwrap();
    let both = host.read(record().path()).unwrap().unwrap();
    for length in whole.len()..both.len() {
        host.write_file(&FileSpec::new(record().path(), 0o600, &both[..length])).unwrap();
        assert_eq!(record().load(&host).unwrap().touched, [], "{length}");
        record().append(&host, &change("/y")).unwrap();
        assert_eq!(record().load(&host).unwrap().touched, [Touch::new("write", "/y")], "{length}");
    }
}

#[test]
fn a_damaged_line_is_named() {
    let machine = FakeHost::ready();
    let host = Overlay::over(&machine);
    record().append(&host, &begin("a")).unwrap();
    host.append_synced(record().path(), b"{\n").unwrap();
    let refused = record().load(&host);
    assert!(matches!(refused, Err(RecordError::Damaged { line: 2, .. })), "{refused:?}");
}

/// Changes that are numbers: odd ones are done already, and 4 fails.
struct Numbers<'a> {
    host: &'a Overlay<'a>,
    /// The changes that the record had announced at the time of each change.
    announced: Vec<Vec<String>>,
}

#[derive(Debug, thiserror::Error)]
#[error("four")]
struct Four;

impl Explain for Four {
    fn code(&self) -> Code {
        Code("test.four")
    }
}

impl Interpreter for Numbers<'_> {
    type Change = u8;
    type Error = Four;

    fn touch(&self, change: &u8) -> Option<Touch> {
        Some(Touch::new("write", change.to_string()))
    }

    async fn survey(&mut self, change: &u8) -> Result<Survey, Four> {
        Ok(if change % 2 == 1 { Survey::Done } else { Survey::Needed })
    }

    async fn perform(&mut self, change: &u8) -> Result<(), Four> {
        let fold = record().load(self.host).unwrap();
        self.announced.push(fold.touched.into_iter().map(|touch| touch.target).collect());
        if *change == 4 { Err(Four) } else { Ok(()) }
    }

    fn enter(&mut self, _: &Step<u8>) {}

    fn leave(&mut self, _: &Step<u8>) {}
}

#[test]
fn a_change_is_announced_before_it_is_made_and_a_step_is_done_after_its_last() {
    let machine = FakeHost::ready();
    let host = Overlay::over(&machine);
    let step = |id: &str, changes: &[u8]| Step { id: id.into(), phase: "p", changes: changes.to_vec() };
    let steps = vec![step("a", &[1, 2, 6]), step("b", &[3]), step("c", &[4, 8])];
    let plan = Plan { operation: "init", steps };
    let mut numbers = Numbers { host: &host, announced: Vec::new() };
    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
    let ended = runtime.block_on(run(&mut numbers, &plan, Some((&host, &record()))));
    assert!(matches!(ended, Err(RunError::Step { step, .. }) if step == "c"));
    assert_eq!(numbers.announced, [vec!["2"], vec!["2", "6"], vec!["2", "6", "4"]]);
    assert_eq!(record().load(&host).unwrap().done, ["a"]);
}

#[test]
fn records_of_version_1_open_whole() {
    let check = |operation: &str, steps: usize, changes: usize| {
        let text = stored(&format!("records/{operation}.jsonl"));
        let mut machine = FakeHost::ready();
        machine.file(&format!("{STATE}/records/{operation}.jsonl"), &text);
        let fold = Record::of(Path::new(STATE), operation).load(&machine).unwrap();
        assert_eq!((&fold.state, fold.done.len(), fold.touched.len()), (&RunState::Finished, steps, changes));

        let text = String::from_utf8(text).unwrap();
        let lines: Vec<Value> = text.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
        let told = |entry: &str, fields: &[&str]| -> Vec<Value> {
            let lines = lines.iter().filter(|line| line["entry"] == entry);
            lines.flat_map(|line| fields.iter().map(|field| line[field].clone())).collect()
        };
        assert_eq!(json!(fold.done), json!(told("done", &["step"])));
        let touched = fold.touched.iter().flat_map(|touch| [&touch.verb, &touch.target]);
        assert_eq!(json!(touched.collect::<Vec<_>>()), json!(told("change", &["verb", "target"])));
        assert_eq!(json!([fold.began, fold.intent]), json!(told("begin", &["time", "intent"])));
        let before =
            fold.before.iter().map(|it| json!([it.places, it.existing, it.owners, it.mounts, it.services]));
        let expected = told("before", &["places", "existing", "owners", "mounts", "services"]);
        assert_eq!(before.flat_map(|it| it.as_array().cloned().unwrap()).collect::<Vec<_>>(), expected);
    };
    check("init", 30, 54);
    check("join", 4, 6);
    check("upgrade", 10, 27);
}
