//! What to do about a fault, as steps that a person or a test can follow.

use std::fmt;

use host::ShellWord;
use serde::{Deserialize, Serialize};

use super::look::Look;

const KUBECTL: &str = "kubectl";
/// The user has just run Kubewright, wherever it is installed, and every shell has `kill`.
const ALWAYS_THERE: [&str; 2] = ["kubewright", "kill"];

/// What following a step means.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum StepKind {
    /// The command changes something, and can be run as it is.
    Repair,
    /// The command shows more, and changes nothing.
    Inspection,
    /// A person has to judge or to supply something before the next step.
    Decision,
    /// Another way than the steps before, which a person may choose.
    Alternative,
}

/// The machine on which a step is carried out.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum StepPlace {
    /// The machine that was diagnosed.
    Here,
    /// Any control-plane node.
    ControlPlane,
    /// The node with this name.
    Node(String),
    /// Machines that only words can describe.
    Other(&'static str),
}

/// One step of the advice on a fault.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(bound(deserialize = "'de: 'static"))]
pub struct Step {
    pub kind: StepKind,
    pub place: StepPlace,
    /// What the step does, as an imperative phrase.
    pub text: String,
    /// A line for a shell.
    pub command: Option<String>,
    /// The words of the command that a person has to replace.
    pub placeholders: Vec<&'static str>,
    /// The command for a machine that lacks the program of the first one.
    fallback: Option<String>,
}

impl StepKind {
    /// The name in machine-readable output.
    pub fn name(self) -> &'static str {
        match self {
            Self::Repair => "repair",
            Self::Inspection => "inspection",
            Self::Decision => "decision",
            Self::Alternative => "alternative",
        }
    }
}

impl StepPlace {
    /// The place in words; `None` for the machine that was diagnosed.
    pub fn elsewhere(&self) -> Option<String> {
        match self {
            Self::Here => None,
            Self::ControlPlane => Some("a control-plane node".into()),
            Self::Node(name) => Some(format!("node {name}")),
            Self::Other(words) => Some((*words).into()),
        }
    }
}

impl Step {
    fn new(kind: StepKind, text: String) -> Self {
        Self { kind, place: StepPlace::Here, text, command: None, placeholders: Vec::new(), fallback: None }
    }

    pub(super) fn repair(text: impl Into<String>, command: impl Into<String>) -> Self {
        Self::new(StepKind::Repair, text.into()).running(command)
    }

    pub(super) fn inspection(text: impl Into<String>, command: impl Into<String>) -> Self {
        Self::new(StepKind::Inspection, text.into()).running(command)
    }

    pub(super) fn decision(text: impl Into<String>) -> Self {
        Self::new(StepKind::Decision, text.into())
    }

    pub(super) fn alternative(text: impl Into<String>) -> Self {
        Self::new(StepKind::Alternative, text.into())
    }

    pub(super) fn running(self, command: impl Into<String>) -> Self {
        Self { command: Some(command.into()), ..self }
    }

    pub(super) fn or_running(self, fallback: impl Into<String>) -> Self {
        Self { fallback: Some(fallback.into()), ..self }
    }

    /// Marks those of these words that the command has as placeholders. Such a command cannot be run as it is.
    pub(super) fn with_placeholders(self, words: &[&'static str]) -> Self {
        let command = self.command.as_deref().unwrap_or_default();
        let is_used = |word: &&str| command.split([' ', '=', '@']).any(|used| used == *word);
        let placeholders: Vec<_> = words.iter().copied().filter(is_used).collect();
        let is_kept = placeholders.is_empty() || self.kind == StepKind::Alternative;
        Self { placeholders, kind: if is_kept { self.kind } else { StepKind::Decision }, ..self }
    }

    pub(super) fn on(self, place: StepPlace) -> Self {
        Self { place, ..self }
    }

    /// Makes the command one that works on this machine: its programs exist, and `kubectl` talks to the cluster that was diagnosed.
    pub(super) fn fit_to(&mut self, look: &Look<'_>) {
        if self.place == StepPlace::ControlPlane && look.status.has_control_plane {
            self.place = StepPlace::Here;
        }
        // The commands of PowerShell are no programs.
        let is_checked = self.place == StepPlace::Here && look.host.windows().is_none();
        let Some(command) = self.command.clone().filter(|_| is_checked) else { return };
        let lacking = |command: &str| {
            let mut programs = pipeline(command).into_iter().map(program);
            programs
                .find(|name| !ALWAYS_THERE.contains(name) && look.host.find_program(name).is_none())
                .map(str::to_owned)
        };
        match lacking(&command) {
            None => self.command = Some(with_kubeconfig(&command, look)),
            Some(name) if name == KUBECTL => self.place = StepPlace::Other("a machine that has kubectl"),
            Some(name) => {
                self.command = self.fallback.take().filter(|fallback| lacking(fallback).is_none());
                if self.command.is_none() {
                    self.text += &format!(" ({name} is not installed here)");
                    self.placeholders.clear();
                    if self.kind != StepKind::Alternative {
                        self.kind = StepKind::Decision;
                    }
                }
            }
        }
    }
}

/// The command ends the line, so that it can be copied.
impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)?;
        self.place.elsewhere().iter().try_for_each(|place| write!(f, ", on {place}"))?;
        self.command.iter().try_for_each(|command| write!(f, ": {command}"))
    }
}

/// Renders steps, one on each line.
pub fn render_steps(steps: &[Step]) -> String {
    Vec::from_iter(steps.iter().map(ToString::to_string)).join("\n")
}

/// The commands of a pipeline. A bar in a quoted word separates nothing.
fn pipeline(line: &str) -> Vec<&str> {
    const BAR: &str = " | ";
    let is_unquoted = |at: &usize| line[..*at].replace(r"\'", "").matches('\'').count().is_multiple_of(2);
    let (mut commands, mut start) = (Vec::new(), 0);
    for at in line.match_indices(BAR).map(|(at, _)| at).filter(is_unquoted) {
        commands.push(&line[start..at]);
        start = at + BAR.len();
    }
    commands.push(&line[start..]);
    commands
}

fn program(command: &str) -> &str {
    command.split(' ').next().unwrap_or(command)
}

/// By itself, `kubectl` may have no credentials, or change another cluster.
fn with_kubeconfig(line: &str, look: &Look<'_>) -> String {
    let name_kubeconfig = |command: &str| match command.split_once(' ') {
        Some((KUBECTL, arguments)) if !look.kubectl_reaches_cluster => {
            format!("{KUBECTL} --kubeconfig {} {arguments}", ShellWord::of(&look.status.kubeconfig))
        }
        _ => command.to_owned(),
    };
    Vec::from_iter(pipeline(line).into_iter().map(name_kubeconfig)).join(" | ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quoted_bar_separates_no_commands() {
        assert_eq!(pipeline("du -x / | sort | tail"), ["du -x /", "sort", "tail"]);
        assert_eq!(pipeline(r"rm 'it'\''s | x' | tail"), [r"rm 'it'\''s | x'", "tail"]);
    }

    #[test]
    fn a_command_with_a_placeholder_takes_a_person() {
        let step = |command: &str| Step::repair("restore it", command).with_placeholders(&["FILE", "KEY"]);
        assert_eq!(step("x --file /FILES").kind, StepKind::Repair);
        let open = step("x --from FILE");
        assert_eq!((open.kind, open.placeholders), (StepKind::Decision, vec!["FILE"]));
    }
}
