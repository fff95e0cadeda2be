//! Takes steps on a real cluster, and holds it against the model.

use std::collections::BTreeSet;
use std::panic::resume_unwind;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::{Duration, UNIX_EPOCH};

use dev::machine::Output;

use super::model::Model;
use super::rules::{Data, Operation, Rules, split};
use crate::commands::test::expect;
use crate::documents::{in_tree, read};
use crate::error::Error;
use crate::fixture::Fixture;

/// The machine that runs all scripts. It reaches the others by SSH.
const FIRST: &str = "cp1";
const WRITE_INTERVAL: Duration = Duration::from_secs(8);

/// A cluster, and what it must be like.
pub struct Life<'a> {
    pub fixture: Fixture<'a>,
    pub rules: &'a Rules,
    pub model: Model,
}

impl Life<'_> {
    /// Sets up what the checks need on a new cluster.
    pub fn begin(&self) -> Result<(), Error> {
        self.succeed("begin").map(drop)
    }

    /// Takes a step, which must succeed or be refused as its row says, and returns its output.
    pub fn take(&mut self, step: &str, row: &Operation) -> Result<String, Error> {
        expect("the step is possible", self.model.allows(step, row), &words(&self.model.now.facts))?;
        let (obstacles, next) = (self.model.obstacles(row), self.model.after(step, row));
        let script =
            format!("SNAPSHOT={}.db NEXT='{}'\n{}", split(step).1, words(&next.now.facts), row.script);
        let (said, written) = if !obstacles.is_empty() {
            (self.refuse(&script, &obstacles)?, Vec::new())
        } else if row.data == Data::Kept {
            self.while_writing(|| self.perform(row, &script))?
        } else {
            (self.perform(row, &script)?, Vec::new())
        };
        self.model = next;
        written.into_iter().for_each(|secret| self.model.acknowledge(secret));
        Ok(said)
    }

    fn perform(&self, row: &Operation, script: &str) -> Result<String, Error> {
        row.power_off.iter().try_for_each(|machine| self.fixture.power_off(machine))?;
        row.power_on.iter().try_for_each(|machine| self.fixture.power_on(machine))?;
        Ok(self.succeed(script)?.both())
    }

    fn refuse(&self, script: &str, obstacles: &[&String]) -> Result<String, Error> {
        let said = self.fixture.refused(
            FIRST,
            &self.script("each $NODES -- fingerprint")?,
            &self.script(script)?,
        )?;
        let advice: Vec<_> =
            obstacles.iter().filter_map(|it| Some(&self.rules.facts.get(*it)?.advice)).collect();
        let unwrapped = said.split_whitespace().collect::<Vec<_>>().join(" ");
        expect(
            &format!("advice with one of {advice:?}"),
            advice.iter().any(|it| unwrapped.contains(*it)),
            &said,
        )?;
        Ok(said)
    }

    /// Also returns the Secrets that the cluster has acknowledged during the work.
    fn while_writing<T>(&self, work: impl FnOnce() -> Result<T, Error>) -> Result<(T, Vec<String>), Error> {
        let (working, ended) = mpsc::channel::<()>();
        thread::scope(|scope| {
            let writer = scope.spawn(move || {
                let is_due = || ended.recv_timeout(WRITE_INTERVAL) == Err(RecvTimeoutError::Timeout);
                let write = |name: &String| {
                    self.fixture.run(FIRST, &format!("secret {name}")).is_ok_and(|it| it.success())
                };
                std::iter::from_fn(|| is_due().then(new_name)).filter(write).collect()
            });
            let result = work();
            drop(working);
            Ok((result?, writer.join().unwrap_or_else(|panic| resume_unwind(panic))))
        })
    }

    /// Checks everything that the model knows, after one more write.
    pub fn check(&mut self) -> Result<(), Error> {
        let name = new_name();
        self.wait_for("the cluster takes a write", &format!("secret {name} || readable {name}"))?;
        self.model.acknowledge(name.clone());
        let read = format!("read_on_each_server {}", words(&self.model.written));
        for line in self.wait_for("each API server reads the Secrets", &read)?.text().lines() {
            let wrong = self.model.judge(&line.split_whitespace().map(str::to_owned).collect());
            expect("the Secrets are those of the model", wrong.is_none(), &wrong.unwrap_or_default())?;
        }
        let facts = || self.rules.facts.iter().filter(|(name, _)| self.model.now.facts.contains(*name));
        for (fact, row) in facts().filter(|(_, row)| !row.holds.is_empty()) {
            self.wait_for(&format!("the fact {fact:?} holds"), &format!("NEWEST={name}\n{}", row.holds))?;
        }
        self.wait_for("a Pod starts, and its Service answers", &format!("serves {name}"))?;
        if !facts().any(|(_, row)| row.unwell) {
            self.wait_for("doctor is silent", "each $NODES -- doctor_is_silent")?;
        }
        Ok(())
    }

    fn succeed(&self, script: &str) -> Result<Output, Error> {
        self.fixture.succeed(FIRST, "success", &self.script(script)?)
    }

    fn wait_for(&self, fact: &str, script: &str) -> Result<Output, Error> {
        self.fixture.wait_for(FIRST, fact, &self.script(script)?)
    }

    fn script(&self, text: &str) -> Result<String, Error> {
        let functions = read(&in_tree("tests/years/functions.sh"))?;
        Ok(format!(
            "FACTS='{}' N={}\n{functions}\n{text}",
            words(&self.model.now.facts),
            self.model.steps.len()
        ))
    }
}

/// A name that no attempt has used, acknowledged or not.
fn new_name() -> String {
    format!("s{:x}", UNIX_EPOCH.elapsed().unwrap_or_default().as_millis())
}

fn words(set: &BTreeSet<String>) -> String {
    set.iter().map(String::as_str).collect::<Vec<_>>().join(" ")
}
