//! Takes steps on a real cluster, and holds it against the model.

use std::collections::BTreeSet;
use std::panic::resume_unwind;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::{Duration, UNIX_EPOCH};

use dev::machine::Output;

use super::model::{Model, Period};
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
        let variables = format!("SNAPSHOT={}.db NEXT='{}'", split(step).1, words(&next.now.facts));
        let [before, script] = [&row.before, &row.script].map(|it| format!("{variables}\n{it}"));
        let (said, written) = match row.data {
            _ if !obstacles.is_empty() => (self.refuse(&script, &obstacles)?, Vec::new()),
            Data::Kept => {
                self.while_writing(|| Ok(self.succeed(&before)?.both() + &self.perform(row, &script)?))?
            }
            Data::BackedUp => {
                let (said, mut written) = self.while_writing(|| self.succeed(&before))?;
                written.extend(self.write());
                (said.both() + &self.perform(row, &script)?, written)
            }
            _ => (self.succeed(&before)?.both() + &self.perform(row, &script)?, Vec::new()),
        };
        self.model = next;
        written.into_iter().for_each(|(secret, period)| self.model.acknowledge(secret, period));
        if row.data == Data::BackedUp {
            let times = self.succeed("cat newest-backup")?.text();
            let mut numbers = times.split_whitespace().filter_map(|it| it.parse().ok());
            let backup = numbers.next().zip(numbers.next()).map(|(begin, end)| Period { begin, end });
            expect("the times of the newest backup", backup.is_some(), &times)?;
            let readable = self.read_on_each_server()?.pop().unwrap_or_default();
            self.model.rewind(backup.unwrap_or_default(), &readable);
        }
        Ok(said)
    }

    fn perform(&self, row: &Operation, script: &str) -> Result<String, Error> {
        let replaced: Vec<_> =
            row.replace.iter().map(String::as_str).filter(|it| self.fixture.has(it)).collect();
        if !replaced.is_empty() {
            self.fixture.replace(&replaced)?;
        }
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
    fn while_writing<T>(
        &self,
        work: impl FnOnce() -> Result<T, Error>,
    ) -> Result<(T, Vec<(String, Period)>), Error> {
        let (working, ended) = mpsc::channel::<()>();
        thread::scope(|scope| {
            let writer = scope.spawn(move || {
                let is_due = || ended.recv_timeout(WRITE_INTERVAL) == Err(RecvTimeoutError::Timeout);
                std::iter::from_fn(|| is_due().then(|| self.write())).flatten().collect()
            });
            let result = work();
            drop(working);
            Ok((result?, writer.join().unwrap_or_else(|panic| resume_unwind(panic))))
        })
    }

    /// Tries once to write a Secret, and returns it if the cluster has acknowledged it.
    fn write(&self) -> Option<(String, Period)> {
        let begin = now();
        let output = self.fixture.run(FIRST, &format!("secret {}", name_at(begin))).ok()?;
        output.success().then(|| (name_at(begin), Period { begin, end: now() }))
    }

    /// For each API server, those of all acknowledged Secrets that it reads.
    fn read_on_each_server(&self) -> Result<Vec<BTreeSet<String>>, Error> {
        let read = format!("read_on_each_server {}", words(self.model.written.keys()));
        let text = self.wait_for("each API server reads the Secrets", &read)?.text();
        Ok(text.lines().map(|line| line.split_whitespace().map(str::to_owned).collect()).collect())
    }

    /// Checks everything that the model knows, after one more write.
    pub fn check(&mut self) -> Result<(), Error> {
        let begin = now();
        let name = name_at(begin);
        self.wait_for("the cluster takes a write", &format!("secret {name} || readable {name}"))?;
        self.model.acknowledge(name.clone(), Period { begin, end: now() });
        for readable in self.read_on_each_server()? {
            let wrong = self.model.judge(&readable);
            expect("the Secrets are those of the model", wrong.is_none(), &wrong.unwrap_or_default())?;
        }
        let facts = || self.rules.facts.iter().filter(|(name, _)| self.model.now.facts.contains(*name));
        for (fact, row) in facts().filter(|(_, row)| !row.holds.is_empty()) {
            self.wait_for(&format!("the fact {fact:?} holds"), &format!("NEWEST={name}\n{}", row.holds))?;
        }
        self.wait_for("a Pod starts, and its Service answers", &format!("serves {name}"))?;
        self.wait_for("the timers send backups, and delete only what they may", "backups_go_on")?;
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
        let functions = read(&in_tree("tests/random-lives/functions.sh"))?;
        Ok(format!(
            "FACTS='{}' N={}\n{functions}\n{text}",
            words(&self.model.now.facts),
            self.model.steps.len()
        ))
    }
}

/// The time, as a [`Period`] has it.
fn now() -> u64 {
    UNIX_EPOCH.elapsed().unwrap_or_default().as_millis().try_into().unwrap_or_default()
}

/// A name that no earlier attempt has used, acknowledged or not.
fn name_at(time: u64) -> String {
    format!("s{time:x}")
}

fn words<'a>(all: impl IntoIterator<Item = &'a String>) -> String {
    all.into_iter().map(String::as_str).collect::<Vec<_>>().join(" ")
}
