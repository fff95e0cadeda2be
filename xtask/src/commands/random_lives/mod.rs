//! `cargo xtask campaign random-lives`: clusters live through random sequences of operations and faults, and a model judges them.

mod coverage;
mod life;
mod model;
mod rules;

use std::collections::VecDeque;
use std::process::ExitCode;

use dev::machine::default_state_dir;
use fastrand::Rng;

use self::coverage::Coverage;
use self::life::Life;
use self::model::Model;
use self::rules::{Rules, Shape};
use super::{BUILD, KEEP, VERBOSE, build};
use crate::arguments::{Arguments, Flag};
use crate::documents::{read_toml, write_toml};
use crate::error::{Error, report};
use crate::fixture::{Fixture, Supplies};
use crate::jobs::{self, Job};
use crate::progress::Progress;

const SEED: Flag = Flag {
    name: "--seed",
    value: Some("NUMBER"),
    help: "of the first life; the others count on (default: 1)",
};
const STEPS: Flag = Flag {
    name: "--steps",
    value: Some("NUMBER"),
    help: "random steps of each life (default: 30, or 0 with --replay)",
};
const REPLAY: Flag =
    Flag { name: "--replay", value: Some("STEPS"), help: "begin with these steps, separated by commas" };
const RESUME: Flag =
    Flag { name: "--resume", value: None, help: "go on with the kept cluster of the same kind and seed" };
pub const FLAGS: &[Flag] = &[SEED, STEPS, REPLAY, KEEP, RESUME, VERBOSE, BUILD];

/// What all lives of a run share.
struct Run<'a> {
    arguments: &'a Arguments,
    rules: &'a Rules,
    supplies: Supplies,
    progress: Progress,
    random_steps: usize,
}

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let (rules, progress) = (Rules::read()?, Progress::begin());
    let find = |word: &String| {
        rules.clusters.get_key_value(word).ok_or_else(|| Error::UnexpectedWord { word: word.clone() })
    };
    let shapes: Vec<_> = match arguments.words.as_slice() {
        [] => rules.clusters.iter().collect(),
        words => words.iter().map(find).collect::<Result<_, _>>()?,
    };
    replayed(&arguments).iter().try_for_each(|step| rules.operation(step).map(drop))?;
    let needs: Vec<_> = shapes.iter().map(|(_, shape)| &shape.needs).collect();
    let seeds = arguments.number(SEED.name, 1_u32)?..=u32::MAX;
    let run = &Run {
        random_steps: arguments.number(STEPS.name, if arguments.has(REPLAY.name) { 0 } else { 30 })?,
        supplies: Supplies::provide(build::chosen(&arguments)?, &needs, &progress)?,
        arguments: &arguments,
        rules: &rules,
        progress,
    };
    let lives = shapes.into_iter().zip(seeds).map(|((kind, shape), seed)| {
        Job::new(shape.needs.control_planes(), move || {
            let passed = run.live(kind, shape, seed).inspect_err(report).is_ok();
            println!("{}: {kind} with the seed {seed}", if passed { "passed" } else { "failed" });
            passed
        })
    });
    let passed = jobs::run(lives.collect());
    Ok(if passed.contains(&false) { ExitCode::FAILURE } else { ExitCode::SUCCESS })
}

fn replayed(arguments: &Arguments) -> VecDeque<String> {
    arguments.text(REPLAY.name).unwrap_or_default().split_terminator(',').map(str::to_owned).collect()
}

impl Run<'_> {
    fn live(&self, kind: &str, shape: &Shape, seed: u32) -> Result<(), Error> {
        let (name, rules) = (format!("years-{kind}-{seed}"), self.rules);
        let kept = default_state_dir().join(&name).with_extension("toml");
        let mut life = if self.arguments.has(RESUME.name) {
            Life {
                model: read_toml(&kept)?,
                fixture: Fixture::open(&self.supplies, &name, &shape.needs)?,
                rules,
            }
        } else {
            let fixture = Fixture::new(&self.supplies, &name, &shape.needs)?;
            let life = Life { fixture, rules, model: Model::new(shape.facts.clone()) };
            life.begin()?;
            life
        };
        let mut tried = life.model.steps.clone();
        let Err(error) = self.walk(&name, &mut life, seed, &mut tried) else { return Ok(()) };
        if self.arguments.has(KEEP.name) {
            write_toml(&kept, &life.model)?;
            life.fixture.keep();
        }
        let place = format!(
            "the last of: cargo xtask campaign random-lives {kind} --seed {seed} --replay {}",
            tried.join(",")
        );
        Err(Error::Step { place, source: error.into() })
    }

    /// Takes the replayed steps, random ones, and an ending, up to the first failure.
    fn walk(&self, name: &str, life: &mut Life<'_>, seed: u32, tried: &mut Vec<String>) -> Result<(), Error> {
        let (mut random, mut due) = (Rng::with_seed(seed.into()), replayed(self.arguments));
        let mut coverage = Coverage::default();
        let end = tried.len() + due.len() + self.random_steps;
        if tried.is_empty() || due.is_empty() {
            life.check()?;
        }
        loop {
            if due.is_empty() && tried.len() < end {
                due = self.choose(&coverage, &life.model, &mut random)?;
            }
            if due.is_empty() {
                let endings = life.model.endings(self.rules);
                due = random.choice(endings).unwrap_or_default().into();
            }
            let Some(step) = due.pop_front() else { return Ok(()) };
            let (row, before) = (self.rules.operation(&step)?, life.model.clone());
            let is_refused = !before.obstacles(row).is_empty();
            tried.push(step.clone());
            let remark = if is_refused { ", to be refused" } else { "" };
            self.progress.tell(&format!("{name}:{} {step}{remark}", tried.len()));
            let said = life.take(&step, row)?;
            if self.arguments.has(VERBOSE.name) {
                self.progress.tell(&said);
            }
            life.check()?;
            coverage.add(&before, &step, row);
            if row.ending {
                return Ok(());
            }
        }
    }

    /// A random step. If it must be refused, it is followed by what the refusal advises, and by itself again.
    fn choose(
        &self,
        coverage: &Coverage,
        model: &Model,
        random: &mut Rng,
    ) -> Result<VecDeque<String>, Error> {
        let Some(chosen) = coverage.choose(model, self.rules, random) else {
            return Ok(VecDeque::new());
        };
        let obstacles = model.obstacles(self.rules.operation(&chosen)?);
        let ways_out = obstacles.iter().filter_map(|fact| self.rules.facts.get(*fact)?.way_out.as_ref());
        let (mut model, mut steps) = (model.clone(), VecDeque::new());
        for step in [&chosen].into_iter().chain(ways_out).chain(obstacles.first().map(|_| &chosen)) {
            let row = self.rules.operation(step)?;
            if model.allows(step, row) {
                model = model.after(step, row);
                steps.push_back(step.clone());
            }
        }
        Ok(steps)
    }
}
