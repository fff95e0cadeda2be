//! Sets up a worker without kubeadm: its certificates, files and services, step by step.
//!
//! The steps are data. What the program does, the equivalent shell commands and the explanations are three
//! views of [`STEPS`], so they cannot disagree. None of the state that `init` and `join` keep in the cluster
//! or on a node is written.

#![allow(missing_docs, reason = "not published: a comment is there where a name does not say it")]

mod action;
mod certificate;
mod check;
mod error;
mod files;
mod perform;
mod programs;
mod steps;
mod worker;

use std::path::{Path, PathBuf};

use cluster::artifacts::layout;
use host::ShellWord;
use kubeadm::Context;
use kubeadm::context::event::Item;

pub use error::HardWayError;
pub use steps::{STEPS, Step};
pub use worker::WorkerRequest;

use kubeadm::situation::{Operation, Permit};
use steps::{Place, REMOVE};
use worker::Worker;

/// The steps to run or show.
#[derive(Clone, Copy, Debug)]
pub enum Chosen {
    /// A single step.
    One(&'static Step),
    /// All steps that set up a worker.
    All,
}

/// How far a run got.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Arrival {
    /// All requested steps are done.
    Complete,
    /// The remaining steps run on the worker's machine, which needs this directory.
    Elsewhere { directory: PathBuf, node: String },
}

impl Chosen {
    /// The steps, in order.
    pub fn steps(self) -> impl Iterator<Item = &'static Step> {
        STEPS.iter().filter(move |step| match self {
            Self::One(one) => one.name == step.name,
            Self::All => step.name != REMOVE,
        })
    }
}

/// Runs the steps, skipping those that are already done.
pub async fn run(
    context: Context<'_>,
    request: &WorkerRequest,
    chosen: Chosen,
) -> Result<Arrival, HardWayError> {
    let worker = Worker::resolve(context, request)?;
    let permit = Permit::on_host(context, Operation::HardWay)?;
    let tell = |step: &Step, outcome, message| {
        context.tell(Item::new("step", step.name, outcome, message).into());
    };
    for step in chosen.steps() {
        if step.place == Place::Worker {
            if !worker.is_here {
                return elsewhere(context, worker, chosen);
            }
            // Do not take over the kubelet of a node that `init` or `join` created.
            if context.host.info(Path::new(layout::KUBELET_KUBECONFIG))?.is_some() {
                return Err(HardWayError::IsNode);
            }
        }
        if let Some(made) = step.made
            && context.host.info(&made(&worker))?.is_some()
        {
            tell(step, "already-done", format!("{}: done before", step.title));
            continue;
        }
        tell(step, "started", step.title.to_owned());
        for action in (step.actions)(&worker)? {
            if let Some(found) = action.perform(context, &permit).await? {
                context.say(format!("  {found}"));
            }
        }
    }
    Ok(Arrival::Complete)
}

/// Handles a step that must run on the worker. A run of all steps is to be continued there, and a single step
/// is an error.
fn elsewhere(context: Context<'_>, worker: Worker, chosen: Chosen) -> Result<Arrival, HardWayError> {
    let Worker { name: node, directory, .. } = worker;
    match chosen {
        Chosen::All => Ok(Arrival::Elsewhere { directory, node }),
        Chosen::One(_) => Err(HardWayError::OtherHost { here: context.host.facts()?.host_name, node }),
    }
}

/// The equivalent shell commands. For all steps they form a script, which like [`run`] goes as far as it can
/// on one machine.
pub fn show(context: Context<'_>, request: &WorkerRequest, chosen: Chosen) -> Result<String, HardWayError> {
    let worker = Worker::resolve(context, request)?;
    let mut script = String::new();
    let is_script = matches!(chosen, Chosen::All);
    if is_script {
        script.push_str("#!/bin/sh\nset -eu\n");
    }
    let mut place = Place::Authority;
    for step in chosen.steps() {
        let Worker { name, directory, .. } = &worker;
        if is_script && step.place != place {
            place = step.place;
            let next = format!("Copy {} to {name}, and run this script there.", directory.display());
            script.push_str(&format!(
                "\n# The other steps run on the worker.\nif [ \"$(uname -n)\" != {name} ]; then\n    \
                 echo {}\n    exit\nfi\n",
                ShellWord::new(&next)
            ));
        }
        let commands: String = (step.actions)(&worker)?.iter().map(action::Action::shell).collect();
        let commands = match step.made {
            Some(made) if is_script => {
                format!("if [ ! -e {} ]; then\n{commands}fi\n", action::word(&made(&worker)))
            }
            _ => commands,
        };
        script.push_str(&format!("\n# {}\n{commands}", step.title));
    }
    Ok(script.trim_start().to_owned())
}

#[cfg(test)]
mod tests;
